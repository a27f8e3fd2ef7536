/* An operation on names is repeated only while that can help. */
#include "sim.h"

#define DEPTH       4200u
#define RACED_DEPTH 1000u /* a first climb from there outlasts a place at the front of the queue */

static bool is_racing, rival_has_ended;
static uint32_t rival_moves;

static uint64_t make_below(uint64_t parent, const char *name)
{
    struct inode inode;
    OK((path_create)(on(1), &(struct caller){.start = parent}, name, FILE_DIRECTORY, 0755, NO_BYTES, &inode));
    const uint64_t id = inode.value->id;
    value_drop(inode.value);
    return id;
}

static err_t move(uint32_t node, uint64_t from, uint64_t to, const char *name)
{
    return (path_rename)(on(node), &(struct caller){.start = from, .to_start = to}, name, name);
}

static void move_to_and_fro(struct fs *fs)
{
    for (; is_racing; rival_moves += 2) {
        OK(path_rename(fs, "restless", "other/restless"));
        OK(path_rename(fs, "other/restless", "restless"));
    }
    rival_has_ended = true;
}

static void move_at_depth(uint64_t bottom, uint32_t node)
{
    struct file_attributes attributes;
    OK(move(node, VFS_ROOT, bottom, "moved"));
    OK((path_describe)(on(1), &(struct caller){.start = bottom}, "moved", &attributes));
    EXPECT_ERROR(path_describe(on(1), "moved", &attributes), E_NO_ENTRY);
    EXPECT_ERROR(move(node, VFS_ROOT, bottom, "d"), E_INVALID);
    OK(move(node, bottom, VFS_ROOT, "moved"));
}

static void rename_in_a_deep_tree(void)
{
    uint64_t bottom = VFS_ROOT, raced = 0;
    for (uint32_t depth = 1; depth <= DEPTH; depth++) {
        bottom = make_below(bottom, "d");
        if (depth == RACED_DEPTH)
            raced = bottom;
    }
    OK(make_directory(on(1), "moved"));
    move_at_depth(bottom, 1);
    OK(make_directory(on(1), "restless"));
    OK(make_directory(on(1), "other"));
    is_racing = true;
    spawn(on(3), move_to_and_fro);
    move_at_depth(raced, 2);
    EXPECT(rival_moves);
    is_racing = false;
    while (!rival_has_ended)
        pause_for(NS_PER_MS);
}

static bool has_waiter(uint32_t count)
{
    return count > 0;
}

/* The move of a directory always takes a second attempt. */
static void leave_during_a_rename(void)
{
    struct file_attributes attributes;
    EXPECT_ERROR((path_rename)(on(1), &(struct caller){.reply = {has_waiter, 0}}, "moved", "other/moved"),
                 E_INTERRUPTED);
    EXPECT_ERROR(path_describe(on(2), "other/moved", &attributes), E_NO_ENTRY);
    OK((path_rename)(on(1), &(struct caller){.reply = {has_waiter, 1}}, "moved", "other/moved"));
    OK(path_rename(on(2), "other/moved", "moved"));
}

/* Only damage can make a directory its own ancestor. */
static void rename_into_a_stored_cycle(void)
{
    struct inode inode;
    const uint64_t top = make_below(VFS_ROOT, "top"), middle = make_below(top, "d"), bottom = make_below(middle, "d");
    const uint64_t below_cycle = make_below(bottom, "d");
    OK(inode_read(on(1), top, &inode));
    struct link link = *inode_first_visible_link(&inode);
    link.directory = bottom;
    inode.links = SLICE_OF(link);
    OK(inode_swap(on(1), &inode, HOUSEKEEPING, NULL));
    value_drop(inode.value);
    EXPECT_ERROR(move(2, VFS_ROOT, below_cycle, "moved"), E_CORRUPT);
}

/* Only damage can delete an inode before its entry. The newest entry of a directory also records the birth. */
static void use_an_entry_without_its_inode(void)
{
    struct inode inode;
    struct file_attributes attributes;
    const uint64_t id = make_below(make_below(VFS_ROOT, "damaged"), "newest");
    OK(inode_read(on(1), id, &inode));
    inode.fields.header.type = RECORD_NONE;
    OK(inode_swap(on(1), &inode, HOUSEKEEPING, NULL));
    value_drop(inode.value);
    EXPECT_ERROR(path_describe(on(2), "damaged/newest", &attributes), E_CORRUPT);
    OK(path_remove(on(2), "damaged/newest", true));
    OK(make_directory(on(2), "damaged/newest"));
}

void scenario_retries(void)
{
    start_cluster(3, 64 << 20, false);
    rename_in_a_deep_tree();
    leave_during_a_rename();
    world.may_lose_data = true;
    rename_into_a_stored_cycle();
    use_an_entry_without_its_inode();
}
