/* Every node holds a shared flock on one file, as the image servers of a large job do. */
#include "sim.h"

#define DISK_BYTES  (16u << 20)
#define ON_ONE_NODE 300u

static struct opener holders[CLUSTER_NODES_MAX + 1];
static uint32_t running;

static struct opener open_pin(struct fs *fs)
{
    struct opener o;
    OK(opener_open(fs, "pin", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &o));
    return o;
}

static void take(struct fs *fs)
{
    holders[fs->node] = open_pin(fs);
    OK(lock_whole(&holders[fs->node], FILE_LOCK_SHARED, LOCK_TRY));
    running--;
}

static void close_holder(struct fs *fs)
{
    OK(opener_close(&holders[fs->node]));
    running--;
}

static uint64_t changes_of(struct opener *o)
{
    OK(file_refresh(opener_enter(o)));
    mutex_unlock(&o->file->mutex);
    return o->file->inode.value->history.version;
}

/* Returns how often the inode has changed. */
static uint64_t run_on_all(const char *action, void (*task)(struct fs *), struct opener *observer)
{
    const uint64_t before = changes_of(observer), start = true_now();
    for (uint32_t node = 1; node <= world.count; node++, running++)
        spawn(on(node), task);
    while (running)
        pause_for(10 * NS_PER_MS);
    const uint64_t changes = changes_of(observer) - before;
    if (world.count == CLUSTER_NODES_MAX)
        printf("%s: %lu ms, %lu changes of the inode\n", action, (unsigned long)((true_now() - start) / NS_PER_MS),
               (unsigned long)changes);
    return changes;
}

static err_t read_through(struct opener *o)
{
    uint8_t byte;
    uint32_t count;
    return opener_read(o, 0, &byte, 1, &count);
}

/* The last one to unlock has joined, and it alone keeps the writer out. */
static void many_lock_on_one_node(struct opener *writer)
{
    static struct opener ranks[ON_ONE_NODE];
    for (uint32_t i = 0; i < ON_ONE_NODE; i++) {
        ranks[i] = open_pin(on(2));
        OK(lock_whole(&ranks[i], FILE_LOCK_SHARED, LOCK_TRY));
    }
    OK(lock_range(&ranks[0], FILE_LOCK_EXCLUSIVE, 0, 9));
    OK(lock_range(&ranks[0], FILE_UNLOCKED, 4, 5));
    for (uint32_t i = 0; i < ON_ONE_NODE - 1; i++)
        OK(opener_close(&ranks[i]));
    struct opener *last = &ranks[ON_ONE_NODE - 1];
    OK(read_through(last));
    EXPECT_ERROR(lock_whole(writer, FILE_LOCK_EXCLUSIVE, LOCK_TRY), E_AGAIN);
    OK(lock_whole(last, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    OK(opener_close(last));
}

/* A later joint entry must not give the lost locks back. */
static void lost_locks_are_fenced(struct opener *writer)
{
    static struct opener later[ON_ONE_NODE];
    OK(lock_whole(&holders[1], FILE_UNLOCKED, LOCK_TRY)); /* on the writer's node */
    revoke_grants("flock");
    OK(lock_whole(writer, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    OK(opener_write(writer, 0, pattern(2, 1), NO_ORIGIN));
    OK(lock_whole(writer, FILE_UNLOCKED, LOCK_TRY));
    for (uint32_t i = 0; i < ON_ONE_NODE; i++) {
        later[i] = open_pin(on(3));
        OK(lock_whole(&later[i], FILE_LOCK_SHARED, LOCK_TRY));
    }
    for (uint32_t node = 2; node <= world.count; node++)
        EXPECT_ERROR(read_through(&holders[node]), E_STALE_FENCE);
    for (uint32_t i = 0; i < ON_ONE_NODE; i++) {
        OK(read_through(&later[i]));
        OK(opener_close(&later[i]));
    }
}

static void share_one_flock(uint32_t nodes)
{
    world.numbers = NULL;
    world.seems_large = false;
    world.server_bytes = 8u << 20;
    start_cluster(nodes, DISK_BYTES, true);
    for (uint32_t node = 1; node <= 5; node++)
        world.nodes[node].disk.in_memory = false;
    OK(write_file(on(1), "pin", 0, pattern(1, 1)));
    await_health(on(1));
    struct opener writer = open_pin(on(1));
    EXPECT(run_on_all("locking", take, &writer) <= 16);
    EXPECT_ERROR(lock_whole(&writer, FILE_LOCK_EXCLUSIVE, LOCK_TRY), E_AGAIN);
    for (uint32_t node = 1; node <= nodes; node++)
        OK(read_through(&holders[node]));
    EXPECT(run_on_all("unlocking", close_holder, &writer) <= 16);
    many_lock_on_one_node(&writer);
    run_on_all("locking again", take, &writer);
    lost_locks_are_fenced(&writer);
    run_on_all("closing the lost locks", close_holder, &writer);
    OK(lock_whole(&writer, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    EXPECT(writer.file->inode.locks.bytes == sizeof(struct range_lock));
    OK(opener_close(&writer));
}

void scenario_shared_flocks(void)
{
    share_one_flock(100);
}

void scenario_thousand_flocks(void)
{
    share_one_flock(CLUSTER_NODES_MAX);
}
