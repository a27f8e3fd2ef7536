/* Scenarios for locks, and for holders whose lock or lease has passed to another node. */
#include "quorum/lease.h"
#include "sim.h"

void scenario_fencing(void)
{
    struct opener a, b;
    struct file_attributes attributes;
    struct slice stale = pattern(1, 100), fresh = pattern(2, 100);
    start_cluster(3, 16 << 20, false);
    OK(opener_open(on(1), "file", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &a));
    OK(opener_open(on(2), "file", OPEN_WRITE, 0, NO_FENCE, &b));
    OK(lock_range(&a, FILE_LOCK_EXCLUSIVE, 0, 99));
    OK(lock_range(&a, FILE_LOCK_SHARED, 40, 59));
    OK(lock_range(&b, FILE_LOCK_SHARED, 40, 59));
    OK(lock_range(&b, FILE_LOCK_EXCLUSIVE, 100, 200));
    EXPECT_ERROR(lock_range(&b, FILE_LOCK_SHARED, 40, 60), E_AGAIN);

    isolate(1, true);
    uint64_t started = host_now();
    EXPECT_ERROR(path_describe(on(1), "file", &attributes), E_IO);
    EXPECT(host_now() - started < 31 * NS_PER_S);
    OK(lock_range(&b, FILE_LOCK_EXCLUSIVE, 0, 99));
    OK(opener_write(&b, 0, fresh, NO_ORIGIN));
    OK(lock_range(&b, FILE_UNLOCKED, 0, UINT64_MAX));
    isolate(1, false);
    pause_for(NS_PER_S); /* it learns that its lease has ended, so only the lock stands in the way */
    OK(opener_write(&a, 0, stale, NO_ORIGIN));
    EXPECT_ERROR(opener_sync(&a), E_STALE_FENCE);
    expect_file(on(3), "file", fresh);
    OK(lock_range(&a, FILE_UNLOCKED, 0, UINT64_MAX));

    OK(opener_write(&b, 0, fresh, (struct origin){.fence = {9, 6}}));
    OK(opener_write(&a, 0, stale, (struct origin){.fence = {9, 5}}));
    OK(opener_sync(&b));
    EXPECT_ERROR(opener_sync(&a), E_STALE_FENCE);
    expect_file(on(3), "file", fresh);

    OK(opener_write(&a, 0, stale, NO_ORIGIN)); /* a task's last write, before the task restarts on another node */
    isolate(1, true);
    pause_for(5 * NS_PER_S);
    OK(write_file(on(2), "file", 0, fresh));
    isolate(1, false);
    EXPECT_ERROR(opener_sync(&a), E_IO);
    expect_file(on(3), "file", fresh);

    struct slice both = pattern(3, 20000); /* two nodes write halves of one chunk */
    OK(opener_write(&a, 0, (struct slice){both.at, 10000}, NO_ORIGIN));
    OK(opener_write(&b, 10000, slice_from(both, 10000), NO_ORIGIN));
    OK(opener_close(&b));
    OK(opener_close(&a));
    expect_file(on(3), "file", both);
}

void scenario_locks(void)
{
    struct opener a, b, c;
    struct slice fresh = pattern(2, 100);
    start_cluster(3, 16 << 20, false);
    OK(opener_open(on(1), "file", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &a));
    OK(opener_open(on(2), "file", OPEN_WRITE, 0, NO_FENCE, &b));
    OK(opener_open(on(2), "file", OPEN_WRITE, 0, NO_FENCE, &c));
    OK(lock_whole(&a, FILE_LOCK_SHARED, LOCK_TRY));
    OK(lock_whole(&b, FILE_LOCK_SHARED, LOCK_TRY));
    OK(lock_range(&a, FILE_LOCK_EXCLUSIVE, 0, 9)); /* the two kinds do not conflict */
    OK(lock_range(&a, FILE_LOCK_EXCLUSIVE, 20, 29));
    EXPECT(count_grants("flock") == 2 && count_grants("fcntl") == 1);
    EXPECT_ERROR(lock_whole(&c, FILE_LOCK_EXCLUSIVE, LOCK_TRY), E_AGAIN);
    EXPECT_ERROR(lock_whole(&b, FILE_LOCK_EXCLUSIVE, LOCK_TRY), E_AGAIN);
    EXPECT(count_grants("flock") == 1);

    struct range_lock mapping = {.owner = FS_LOCK_MAPPING, .last = UINT64_MAX, .type = FILE_LOCK_EXCLUSIVE};
    OK(opener_lock(&b, &mapping, LOCK_TRY, 0));
    OK(opener_lock(&c, &mapping, LOCK_TRY, 0));
    EXPECT_ERROR(opener_lock(&a, &mapping, LOCK_TRY, 0), E_AGAIN);

    revoke_grants("flock"); /* as an administrator can */
    OK(lock_whole(&b, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    OK(opener_write(&a, 0, pattern(1, 200), NO_ORIGIN));
    EXPECT_ERROR(opener_sync(&a), E_STALE_FENCE);
    OK(lock_range(&a, FILE_UNLOCKED, 20, 29)); /* does not bring the flock back, nor drop the other range */
    EXPECT_ERROR(opener_truncate(&a, 5, NO_ORIGIN), E_STALE_FENCE);
    EXPECT_ERROR(lock_range(&b, FILE_LOCK_SHARED, 0, 9), E_AGAIN);
    OK(opener_close(&a));
    OK(opener_write(&b, 0, fresh, NO_ORIGIN));
    OK(opener_close(&b));
    OK(opener_close(&c));
    EXPECT(count_grants("flock") + count_grants("fcntl") == 0);
    expect_file(on(3), "file", fresh);
}

/* Ends the lease of node 1 without telling it, as if it had been paused. No time passes for it. */
static void depose(void)
{
    world.nodes[1].unaware = false;
    pause_for(NS_PER_S);
    OK(write_file(on(1), "file", 0, pattern(2, 100))); /* it is now the last writer, and its lease is confirmed */
    await_health(on(1));
    OK(write_file(on(1), "file", 0, pattern(2, 100)));
    world.nodes[1].unaware = true;
    revoke_lease(1);
}

/* Node 1 gets no lock for its lease, and buffers a write. */
static void write_without_lock(struct opener *o, struct slice data)
{
    world.nodes[1].unaware = false;
    world.has_full_lock_table = true;
    revoke_lease(1);
    while (!on(1)->lease->unavailable)
        pause_for(NS_PER_S);
    OK(write_file(on(1), "file", 0, pattern(2, 100)));
    OK(opener_open(on(1), "file", OPEN_WRITE, 0, NO_FENCE, o));
    OK(opener_write(o, 0, data, NO_ORIGIN));
}

static void free_lock_table(void)
{
    world.has_full_lock_table = false;
    while (!on(1)->lease->grant.fence)
        pause_for(NS_PER_S);
}

static void succeed_with_full_lock_table(void)
{
    struct slice buffered = pattern(1, 100), fresh = pattern(3, 100);
    struct opener o;
    for (uint32_t variant = 0; variant < 4; variant++) {
        const bool gets_lock = variant & 1, has_new_term = variant & 2; /* which a successor that writes begins */
        write_without_lock(&o, buffered);
        isolate(1, true);
        OK(lease_fence_others(on(2)));
        if (has_new_term)
            OK(write_file(on(2), "file", 0, fresh));
        isolate(1, false);
        if (gets_lock)
            free_lock_table();
        const err_t err = opener_close(&o);
        if (has_new_term) /* otherwise the failed write may take effect from its own node's replica */
            expect_file(on(3), "file", fresh);
        EXPECT_ERROR(err, E_IO);
    }
    write_without_lock(&o, buffered); /* without a successor, nothing fails */
    free_lock_table();
    OK(opener_close(&o));
    expect_file(on(3), "file", buffered);
}

void scenario_succession(void)
{
    struct slice stale = pattern(1, 100), committed = pattern(2, 100), fresh = pattern(3, 100);
    struct file_attributes attributes;
    struct opener o;
    start_cluster(3, 16 << 20, false);

    depose(); /* the successor only reads, and the old holder's own replica has not heard of it */
    OK(opener_open(on(1), "file", OPEN_WRITE, 0, NO_FENCE, &o));
    isolate(1, true);
    OK(lease_fence_others(on(2)));
    expect_file(on(2), "file", committed);
    isolate(1, false);
    OK(opener_write(&o, 0, stale, NO_ORIGIN));
    EXPECT_ERROR(opener_close(&o), E_IO);
    OK(sweep_everywhere(on(1), FS_REPAIR));
    await_health(on(2));
    expect_file(on(3), "file", committed);

    depose(); /* the successor starts no epoch, but writes */
    OK(write_file(on(2), "file", 0, fresh));
    EXPECT_ERROR(write_file(on(1), "file", OPEN_APPEND, stale), E_IO);
    expect_file(on(3), "file", fresh);

    depose();
    OK(lease_fence_others(on(2)));
    expect_file(on(2), "file", committed);
    EXPECT_ERROR(path_rename(on(1), "file", "other"), E_IO);
    EXPECT_ERROR(path_describe(on(3), "other", &attributes), E_NO_ENTRY);

    succeed_with_full_lock_table();
}
