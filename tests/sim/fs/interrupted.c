/* Operations on names whose server stops halfway, or whose messages arrive late. */
#include "files/names/birth.h"
#include "quorum/fanout.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "sim.h"
#include "snapshots/transfer.h"

#define ROUNDS 40u

static struct name current;
static bool acknowledged;

static struct name numbered(const char *directory, uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "%s/%0150u", directory, number); /* long, so that directories split */
    return name;
}

static void restart_node_1(void)
{
    power_off(1);
    power_on(1);
}

/* As if node 1 had stopped when only the entry was written. */
static err_t add_entry_alone(struct view *view, void *context)
{
    struct inode *root, inode = inode_new(FILE_REGULAR, 0640);
    struct value *created = NULL;
    struct slot slot;
    TRY(view_get(view, ROOT_INODE, &root));
    TRY(directory_find(view, root, (struct slice){current.text, strlen(current.text)}, &slot));
    TRY(directory_make_room(view, &slot));
    TRY(birth_end(view, slot.shard));
    TRY(view_validate(view));
    world.lost_object = fs_take_ids(view->fs, 1);
    struct link link = directory_set(view, &slot, world.lost_object, FILE_REGULAR, fs_token(view->fs));
    inode.links = SLICE_OF(link);
    return birth_commit(view, slot.shard, world.lost_object, &inode, &created);
}

static void create_task(struct fs *fs)
{
    view_run(fs, add_entry_alone, NULL);
}

/* Returns the inode that was not written. */
static uint64_t leave_entry_alone(uint32_t number)
{
    snprintf(current.text, sizeof current.text, "%0200u", number);
    world.nodes[1].disk.broken = true;
    spawn(on(1), create_task);
    while (!world.lost_object)
        pause_for(NS_PER_S / 10);
    pause_for(2 * RPC_PATIENCE);
    restart_node_1();
    world.nodes[1].disk.broken = false;
    uint64_t id = world.lost_object;
    world.lost_object = 0;
    return id;
}

static struct inode stale_shard;

static err_t complete_from_stale_shard(struct view *view, void *context)
{
    struct inode *inode;
    view->uncached = true;
    err_t err = birth_get(view, &stale_shard, birth_inode(&stale_shard), &inode);
    return err == E_CONFLICT ? E_OK : err;
}

/* A server that read the birth long ago must not bring back the inode, which was deleted since. */
static void delete_under_a_slow_reader(void)
{
    struct inode inode;
    OK(write_file(on(1), "brief", 0, pattern(1, 100)));
    OK(inode_read(on(2), ROOT_INODE, &stale_shard));
    OK(path_remove(on(1), "brief", false));
    reaper_flush(on(1));
    pause_for(2 * NS_PER_S);
    OK(view_run(on(2), complete_from_stale_shard, NULL));
    EXPECT_ERROR(inode_read(on(3), birth_inode(&stale_shard), &inode), E_GONE);
}

/* The creator's own write of the inode arrives after another node has created the inode and written to it. */
static void deliver_first_write_late(void)
{
    struct inode root;
    struct paxos_ballot ballot;
    struct paxos_history history = paxos_history_extend(&(struct paxos_history){0}, (struct paxos_change){1, 1});
    OK(volume_open(on(1)));
    on(1)->registers->round += 1u << 20;
    uint64_t id = leave_entry_alone(1000);
    OK(inode_read(on(2), ROOT_INODE, &root));
    on(2)->registers->round = 0;
    slice_get(slice_from(root.birth, sizeof id), &ballot, sizeof ballot);
    OK(write_file(on(2), current.text, 0, pattern(2, 100)));
    struct buffer *head = buffer_join(SLICE_OF(ballot), (struct slice){&history, paxos_history_bytes(&history)});
    struct fanout late;
    fanout_begin(&late, on(2), RPC_ACCEPT, id,
                 buffer_join(buffer_slice(head), slice_from(root.birth, sizeof id + sizeof ballot)));
    fanout_send(&late, fanout_all(&late));
    fanout_wait_all(&late);
    fanout_end(&late);
    expect_file(on(3), current.text, pattern(2, 100));
}

/* A restore lists only the names in a directory, and then goes on by their ids. */
static void list_entry_alone(void)
{
    struct inode inode;
    struct comparison c = {.inode = ROOT_INODE, .rows_bytes_max = 1u << 20, .only_added = true};
    const uint64_t id = leave_entry_alone(1001);
    OK(export_entries(on(2), &c));
    array_free(&c.rows);
    OK(inode_read(on(3), id, &inode));
    value_drop(inode.value);
    OK(path_remove(on(2), current.text, false));
}

void scenario_births(void)
{
    struct file_attributes attributes;
    struct array names = {0};
    start_cluster(3, 16 << 20, false);
    delete_under_a_slow_reader();
    deliver_first_write_late();
    list_entry_alone();
    for (uint32_t i = 0; i < ROUNDS; i++) { /* each birth ends in a lookup, in the next birth, or in a split */
        leave_entry_alone(i);
        if (!below(3))
            OK(path_describe(on(2), current.text, &attributes));
    }
    EXPECT(list_names(on(3), "", &names) == ROUNDS + 1);
    EACH (const struct name, name, names) {
        OK(path_describe(on(3), name->text, &attributes));
        EXPECT(attributes.mode == 0640 && attributes.links == 1);
    }
    leave_entry_alone(ROUNDS);
    expect_no_garbage(on(2), SHARD_FANOUT); /* the root stays split */
}

static uint32_t moved;

static void rename_task(struct fs *fs)
{
    acknowledged = path_rename(fs, numbered("from", moved).text, numbered("to", moved).text) == E_OK;
}

/* The server stops at any step of a rename, or lives on and collects garbage while its intents are in place. */
void scenario_interrupted_renames(void)
{
    struct file_attributes old, new;
    start_cluster(3, 16 << 20, false);
    OK(make_directory(on(1), "from"));
    OK(make_directory(on(1), "to"));
    for (moved = 0; moved < ROUNDS; moved++) {
        OK(write_file(on(1), numbered("from", moved).text, 0, pattern(moved, 100)));
        acknowledged = false;
        spawn(on(1), rename_task);
        pause_for(below(below(2) ? 80 * NS_PER_MS : NS_PER_S));
        if (below(2))
            restart_node_1();
        else
            pause_for(NS_PER_S / 4);
        if (below(2))
            OK(sweep_everywhere(on(2), FS_REPAIR));
        pause_for(below(2) ? 0 : 4 * NS_PER_S);
        bool was_acknowledged = acknowledged;
        bool is_old = path_describe(on(2), numbered("from", moved).text, &old) == E_OK;
        bool is_new = path_describe(on(3), numbered("to", moved).text, &new) == E_OK;
        EXPECT(was_acknowledged ? is_new && !is_old : is_old || is_new);
        pause_for(3 * NS_PER_S);
        EXPECT(!path_describe(on(2), numbered("from", moved).text, &old) !=
               !path_describe(on(3), numbered("to", moved).text, &new));
    }
    expect_no_garbage(on(2), 0);
}
