/* Ranks on several nodes write their own parts of one file, and sync it, as MPI programs do. No sync fails, and
 * no part is lost. With --trace, it prints the rate against that with a file for each rank. */
#include "sim.h"

#include <string.h>

#define RANKS_PER_NODE 2u
#define ROUNDS         12u

enum style { FREE, IN_STEP /* a barrier follows each sync */, LOCKED /* each part, as ROMIO does */, STYLES };

static struct {
    uint32_t ranks, started, ended;
    uint32_t syncs; /* that have returned */
    struct event synced;
    size_t part_bytes;
    enum style style;
    bool is_shared;
    uint64_t longest_sync;
} job;

static struct name file_of(uint32_t rank)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "file%u", job.is_shared ? 0 : rank);
    return name;
}

static uint64_t offset_of(uint32_t rank, uint32_t round)
{
    return (job.is_shared ? round * job.ranks + rank : round) * job.part_bytes;
}

static void fill_part(uint8_t *part, uint32_t rank, uint32_t round)
{
    memset(part, (int)(1 + (round * job.ranks + rank) % UINT8_MAX), job.part_bytes);
}

static void pass_barrier(uint32_t round)
{
    job.syncs++;
    host_wake(&job.synced);
    while (job.syncs < (round + 1) * job.ranks)
        host_wait(&job.synced, DEADLINE_NEVER);
}

/* Between two calls of a program, the server's other tasks run. */
static void return_to_program(void)
{
    pause_for(below(NS_PER_MS / 10));
}

static void write_part(struct opener *o, uint64_t offset, struct slice part)
{
    if (job.style == LOCKED)
        OK(lock_range(o, FILE_LOCK_EXCLUSIVE, offset, offset + part.bytes - 1));
    OK(opener_write(o, offset, part, NO_ORIGIN));
    if (job.style == LOCKED)
        OK(lock_range(o, FILE_UNLOCKED, offset, offset + part.bytes - 1));
}

static void rank_task(struct fs *fs)
{
    const uint32_t rank = job.started++;
    uint8_t *part = allocate(job.part_bytes);
    struct opener o;
    OK(opener_open(fs, file_of(rank).text, OPEN_WRITE, 0, NO_FENCE, &o));
    for (uint32_t round = 0; round < ROUNDS; round++) {
        const uint64_t began = host_now();
        fill_part(part, rank, round);
        write_part(&o, offset_of(rank, round), (struct slice){part, job.part_bytes});
        return_to_program();
        OK(opener_sync_and_refresh(&o));
        job.longest_sync = larger(job.longest_sync, host_now() - began);
        if (job.style == IN_STEP)
            pass_barrier(round);
        return_to_program();
    }
    OK(opener_close(&o));
    release(part);
    job.ended++;
}

static void check_parts(uint32_t rank)
{
    uint8_t *expected = allocate(job.part_bytes), *found = allocate(job.part_bytes);
    struct opener o;
    uint32_t count;
    OK(opener_open(on(1), file_of(rank).text, OPEN_READ, 0, NO_FENCE, &o));
    for (uint32_t round = 0; round < ROUNDS; round++) {
        fill_part(expected, rank, round);
        OK(opener_read(&o, offset_of(rank, round), found, (uint32_t)job.part_bytes, &count));
        EXPECT(count == job.part_bytes && memcmp(found, expected, count) == 0);
    }
    OK(opener_close(&o));
    release(expected);
    release(found);
}

/* Returns the simulated time. */
static uint64_t run_job(size_t part_bytes, enum style style, bool is_shared)
{
    job = (__typeof__(job)){
        .ranks = world.count * RANKS_PER_NODE, .part_bytes = part_bytes, .style = style, .is_shared = is_shared};
    for (uint32_t rank = 0; rank < job.ranks; rank++)
        OK(write_file(on(1), file_of(rank).text, OPEN_CREATE | OPEN_TRUNCATE, NO_BYTES));
    await_health(on(1));
    const uint64_t began = host_now();
    for (uint32_t rank = 0; rank < job.ranks; rank++)
        spawn(on(1 + rank % world.count), rank_task);
    while (job.ended < job.ranks)
        pause_for(NS_PER_MS);
    const uint64_t taken = host_now() - began;
    for (uint32_t rank = 0; rank < job.ranks; rank++)
        check_parts(rank);
    return taken;
}

static void compare_jobs(size_t part_bytes, enum style style)
{
    static const char *const names[STYLES] = {"free", "in step", "locked"};
    const uint64_t apart = run_job(part_bytes, style, false);
    const uint64_t shared = run_job(part_bytes, style, true);
    if (world.trace)
        printf("parts of %zu bytes, %s, %u nodes: rate %.2f, longest sync %llu ms\n", part_bytes, names[style],
               world.count, (double)apart / (double)shared, job.longest_sync / NS_PER_MS);
}

void scenario_shared_writes(void)
{
    static const size_t sizes[] = {1000, 16384, CHUNK_BYTES, 3 * CHUNK_BYTES + 1000};
    start_cluster(below(3) ? 3 : FEW_MACHINES, 96 << 20, false);
    world.keeps_order = true;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        compare_jobs(sizes[i], FREE);
        compare_jobs(sizes[i], IN_STEP);
    }
    compare_jobs(sizes[0], LOCKED);
}
