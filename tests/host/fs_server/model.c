#include "model.h"

uint32_t home = 1;
uint8_t fresh = FIRST_BYTE;
struct tree saved, lost, now;
struct touched touched[ITEMS];
uint32_t touched_count;

void trace(const char *who, const char *what, const char *path, const char *to, err_t err)
{
    if (world.trace)
        printf("%9.3f %s: %s %s %s -> %u\n", (double)host_now() / NS_PER_S, who, what, path, to, err);
}

struct fs *elsewhere(void)
{
    return on(home % 3 + 1);
}

/* ---- looking ---- */

void read_item(const char *path, struct item *n)
{
    struct array bytes = {0};
    struct file_attributes a;
    OK(path_describe(elsewhere(), path, &a));
    *n = (struct item){.inode = a.inode, .kind = a.kind, .mode = a.mode};
    struct inode inode;
    OK(path_lookup(elsewhere(), path, &inode));
    n->xattrs_sum = checksum(inode.xattrs, 0);
    value_drop(inode.value);
    if (a.kind != FILE_REGULAR)
        return;
    OK(read_file(elsewhere(), path, &bytes));
    n->bytes = bytes.bytes;
    n->modified_ns = a.modified_ns;
    n->sum = checksum(array_slice(&bytes), 0);
    EACH (const uint8_t, byte, bytes) {
        if (*byte == fresh)
            n->fresh_bytes++;
    }
    array_free(&bytes);
}

static void read_directory(struct tree *tree, const char *path, bool is_kept)
{
    struct array names = {0};
    struct file_attributes directory;
    if (path_describe(elsewhere(), path, &directory) != E_OK)
        return;
    list_names(elsewhere(), path, &names);
    EACH (const struct name, name, names) {
        char child[PATH_BYTES];
        EXPECT(tree->count < ITEMS && snprintf(child, sizeof child, "%s/%s", path, name->text) < (int)sizeof child);
        struct item *n = &tree->at[tree->count++];
        read_item(child, n);
        n->directory = directory.inode;
        n->is_kept = is_kept;
        snprintf(n->name, sizeof n->name, "%.31s", name->text);
        memcpy(n->path, child, sizeof child);
        if (n->kind == FILE_DIRECTORY)
            read_directory(tree, child, is_kept);
    }
    array_free(&names);
}

void read_tree(struct tree *tree)
{
    tree->count = 0;
    read_directory(tree, WORK, false);
    read_directory(tree, "/.jobs/undone", true);
}

const struct item *in_place(const struct tree *tree, uint64_t inode)
{
    EACH_ITEM (n, tree)
        if (n->inode == inode && !n->is_kept)
            return n;
    return NULL;
}

const struct item *named(const struct tree *tree, uint64_t directory, const char *name, uint64_t inode)
{
    EACH_ITEM (n, tree)
        if (n->directory == directory && n->inode == inode && strcmp(n->name, name) == 0)
            return n;
    return NULL;
}

struct touched *touch_of(uint64_t inode)
{
    for (struct touched *t = touched; t < touched + touched_count; t++)
        if (t->inode == inode)
            return t;
    return NULL;
}

/* ---- the files ---- */

uint64_t pick_offset(void)
{
    static const uint64_t limits[] = {1, 100, 5000, 300000};
    return below(limits[below(4)]);
}

void create_files(void)
{
    struct opener sparse;
    char *letters = memset(allocate(200000), 'o', 200000);
    OK(make_directory(on(1), WORK));
    OK(make_directory(on(1), WORK "/d"));
    OK(write_file(on(1), WORK "/a", 0, (struct slice){letters, 10}));
    OK(write_file(on(1), WORK "/b", 0, (struct slice){letters, 9000}));
    OK(write_file(on(1), WORK "/d/a", 0, (struct slice){letters, 70000}));
    OK(write_file(on(1), WORK "/large", 0, (struct slice){letters, 200000}));
    OK(opener_open(on(1), WORK "/sparse", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &sparse));
    OK(opener_write(&sparse, 250000, (struct slice){letters, 100}, NO_ORIGIN));
    OK(opener_close(&sparse));
}

/* ---- the rules ---- */

bool is_alike(const struct item *a, const struct item *b)
{
    return a && b && a->sum == b->sum && a->xattrs_sum == b->xattrs_sum && a->bytes == b->bytes && a->mode == b->mode &&
           a->modified_ns == b->modified_ns;
}

void check_unchanged(void)
{
    EACH_ITEM (n, &lost)
        if (!is_alike(n, named(&now, n->directory, n->name, n->inode)))
            fail("%s has changed, although the undo was not to change anything", n->path);
    EXPECT(now.count == lost.count);
}

void check_exact(void)
{
    EACH_ITEM (n, &saved) {
        const struct touched *t = touch_of(n->inode);
        const struct item *found = named(&now, n->directory, n->name, n->inode);
        if (!n->is_kept && !found && !(t && t->has_lost_older_name))
            fail("%s is missing", n->path);
        if (!n->is_kept && found && !(t && t->is_written) && !is_alike(n, found))
            fail("%s is not as at the checkpoint", n->path);
    }
    EACH_ITEM (n, &now) {
        const struct touched *t = touch_of(n->inode);
        const bool is_theirs = t && t->is_moved, is_older = in_place(&saved, n->inode);
        if (n->is_kept)
            continue;
        if (n->fresh_bytes && (is_older || !is_theirs))
            fail("%s still has bytes that the task wrote after its checkpoint", n->path);
        if (!is_theirs && !named(&saved, n->directory, n->name, n->inode))
            fail("%s is left over", n->path);
    }
}

uint64_t count_fresh_bytes(const struct tree *tree)
{
    uint64_t count = 0;
    EACH_ITEM (n, tree) {
        const struct item *first = tree->at;
        while (first->inode != n->inode)
            first++;
        count += first == n ? n->fresh_bytes : 0;
    }
    return count;
}
