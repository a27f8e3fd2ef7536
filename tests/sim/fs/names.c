/* Operations on names: who may make them while others rename, and their largest inode. */
#include "sim.h"

#define USER 65534u

static bool racing;

/* Only the owner may open a file. The pause lets a rename come between the check and the use. */
static err_t permit_owner(const struct caller *caller, struct view *view)
{
    struct file_attributes attributes;
    TRY(path_attributes_in(view, caller->request, &attributes));
    pause_for(below(20 * MILLISECOND));
    return attributes.user == caller->user ? E_OK : E_ACCESS;
}

static void swap_names(struct fs *fs)
{
    const struct caller user = {.user = USER, .owner = USER};
    while (racing) {
        (path_create)(fs, &user, "f", FILE_REGULAR, 0600, NO_BYTES, NULL);
        pause_for(below(20 * MILLISECOND));
        path_rename(fs, "secret", "f");
        pause_for(below(20 * MILLISECOND));
        path_rename(fs, "f", "secret");
    }
}

static void open_during_renames(void)
{
    const struct caller user = {.user = USER, .permit = permit_owner, .request = "f"};
    uint32_t opened = 0, refused = 0;
    OK(write_file(on(1), "secret", 0, pattern(1, 100)));
    racing = true;
    host_spawn(on(1), swap_names);
    for (uint32_t i = 0; i < 300; i++) {
        struct opener o;
        err_t err = (opener_open)(on(1 + i % 2), &user, "f", OPEN_READ, 0, NO_FENCE, &o);
        refused += err == E_ACCESS;
        if (err)
            continue;
        EXPECT(o.file->inode.fields.user == USER);
        opener_close(&o);
        opened++;
    }
    racing = false;
    pause_for(SECOND);
    EXPECT(opened && refused);
}

static void rename_the_largest_inode(void)
{
    struct opener o;
    struct name name;
    struct file_attributes attributes;
    OK(write_file(on(1), "0", 0, pattern(1, INLINE_BYTES_MAX)));
    OK(opener_open(on(1), "0", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &o));
    for (uint64_t range = 0; range < 256; range++)
        OK(lock_range(&o, FILE_LOCK_EXCLUSIVE, 2 * range, 2 * range));
    for (uint32_t links = 1; links < 1000; links++) {
        snprintf(name.text, sizeof name.text, "%u", links);
        OK(path_link(on(1), "0", name.text));
    }
    OK(path_rename(on(2), "0", "renamed"));
    OK(path_describe(on(3), "renamed", &attributes));
    EXPECT(attributes.links == 1000);
    EXPECT_ERROR(path_describe(on(3), "0", &attributes), E_NO_ENTRY);
    OK(opener_close(&o));
}

void scenario_names(void)
{
    start_cluster(3, 16 << 20, false);
    open_during_renames();
    rename_the_largest_inode();
}
