/* One node writes many files at once. */
#include "files/accounts/usage.h"
#include "sim.h"
#include "store/replica.h"

#define MIB        (1ull << 20)
#define PIECE      4096u
#define RANKS      128u
#define FILES      200u
#define SMALL_NODE (38 * MIB) /* the server's memory on a node of 128 MiB */
#define LARGE_NODE (300 * MIB)
#define CHUNK_TIME (7 * NS_PER_MS) /* on a narrow link */
#define ALICE      OWNER_ACCOUNT_FIRST
#define BOB        (OWNER_ACCOUNT_FIRST + 1)

static struct opener openers[FILES];
static uint32_t running;
static uint64_t bytes_each, piece_time;
static struct slice contents;
static size_t fullest_inbox;

static struct name name_of(uint32_t user, uint64_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "%u-%lu", user, number);
    return name;
}

static void open_as(uint32_t user, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end; i++)
        OK((opener_open)(on(1), &(struct caller){.user = user}, name_of(user, i).text, OPEN_WRITE | OPEN_CREATE, 0644,
                         NO_FENCE, &openers[i]));
}

static void close_all(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        OK(opener_close(&openers[i]));
}

static void write_and_close(struct fs *fs, void *opener)
{
    pause_for(below(piece_time + 1));
    for (uint64_t at = 0; at < bytes_each; at += PIECE) {
        OK(opener_write(opener, at, (struct slice){slice_from(contents, at).at, PIECE}, NO_ORIGIN));
        pause_for(piece_time);
    }
    OK(opener_close(opener));
    running--;
}

/* The ranks take turns on one CPU, which takes `time` for each piece. */
static uint64_t flushes_for(uint32_t ranks, uint64_t bytes, uint64_t time)
{
    bytes_each = bytes / ranks;
    piece_time = time * ranks;
    open_as(OWNER_ADMIN, 0, ranks);
    const uint64_t before = world.nodes[2].disk.flushes;
    for (; running < ranks; running++)
        host_spawn(on(1), write_and_close, &openers[running]);
    for (; running; pause_for(NS_PER_MS))
        fullest_inbox = larger(fullest_inbox, on(2)->drives->replica.inbox.bytes);
    const uint64_t flushes = world.nodes[2].disk.flushes - before;
    for (uint32_t i = 0; i < ranks; i++) {
        expect_file(on(3), name_of(OWNER_ADMIN, i).text, (struct slice){contents.at, bytes_each});
        OK(path_remove(on(1), name_of(OWNER_ADMIN, i).text, false));
    }
    pause_for(5 * NS_PER_S);
    host_log(on(1), "%u writers took %lu flushes", ranks, flushes);
    return flushes;
}

static void set_transfer_time(uint64_t time)
{
    for (uint32_t node = 1; node <= world.count; node++)
        world.nodes[node].disk.transfer_time = time;
}

static void expect_shared_flushes(void)
{
    const uint64_t one = flushes_for(1, 32 * MIB, NS_PER_MS / 2);
    EXPECT(one <= 64);
    EXPECT(flushes_for(RANKS, 32 * MIB, NS_PER_MS / 2) <= 3 * one);
}

static uint64_t delay_of_narrow_link(uint32_t from, const struct envelope *envelope)
{
    static uint64_t free_at;
    if (from != 1 || envelope->node != 2)
        return 0;
    free_at = larger(free_at, true_now()) + buffer_slice(envelope->body).bytes * CHUNK_TIME / CHUNK_BYTES;
    return free_at - true_now();
}

/* A burst takes longer to arrive than a store lingers for one upload, and still shares one flush. */
static void expect_shared_flushes_over_a_narrow_link(void)
{
    const uint64_t usual = flushes_for(1, 16 * MIB, NS_PER_MS / 2);
    world.delay_of = delay_of_narrow_link;
    EXPECT(flushes_for(1, 16 * MIB, NS_PER_MS / 2) <= usual + 2);
    world.delay_of = NULL;
}

static void close_one(struct fs *fs, void *opener)
{
    OK(opener_close(opener));
    running--;
}

static uint64_t time_to_close(uint32_t index)
{
    const uint64_t began_at = host_now();
    OK(opener_close(&openers[index]));
    return host_now() - began_at;
}

/* The ranks of a job end one after another, each while the commit of the previous one is in flight. */
static void expect_gathered_closes(void)
{
    enum { ALONE = 8 };
    open_as(OWNER_ADMIN, 0, RANKS + ALONE);
    for (uint32_t i = 0; i < RANKS + ALONE; i++)
        OK(opener_write(&openers[i], 0, (struct slice){contents.at, 2 * PIECE}, NO_ORIGIN));
    uint64_t lone_time = 0;
    for (uint32_t i = RANKS; i < RANKS + ALONE; i++)
        lone_time += time_to_close(i) / ALONE;
    EXPECT(on(1)->files->rounds.number == 0);
    const uint64_t before = world.nodes[2].disk.flushes;
    for (uint32_t i = 0; i < RANKS; i++, pause_for(lone_time / 2)) {
        running++;
        host_spawn(on(1), close_one, &openers[i]);
    }
    while (running)
        pause_for(NS_PER_MS);
    host_log(on(1), "the closes took %lu flushes; one alone takes %lu ns", world.nodes[2].disk.flushes - before,
             lone_time);
    EXPECT(world.nodes[2].disk.flushes - before <= RANKS / 4);
    for (uint32_t i = 0; i < RANKS + ALONE; i++) {
        expect_file(on(3), name_of(OWNER_ADMIN, i).text, (struct slice){contents.at, 2 * PIECE});
        OK(path_remove(on(1), name_of(OWNER_ADMIN, i).text, false));
    }
    pause_for(5 * NS_PER_S);
}

static void expect_bounded_queues(void)
{
    fullest_inbox = 0;
    (void)flushes_for(RANKS, 16 * MIB, 0);
    EXPECT(fullest_inbox <= inbox_bytes_max());
}

/* One file is busy throughout. */
static void expect_timely_write_back(void)
{
    open_as(OWNER_ADMIN, 0, FILES);
    set_transfer_time(20 * NS_PER_MS);
    for (uint32_t i = 0; i < FILES; i++)
        OK(opener_write(&openers[i], 0, pattern(i, 8), NO_ORIGIN));
    mutex_lock(&openers[0].file->mutex);
    pause_for(5 * NS_PER_S);
    for (uint32_t i = 1; i < FILES; i++)
        EXPECT(!openers[i].file->commit_at);
    mutex_unlock(&openers[0].file->mutex);
    set_transfer_time(0);
    for (uint32_t i = 1; i < FILES; i++)
        expect_file(on(3), name_of(OWNER_ADMIN, i).text, pattern(i, 8));
    close_all(FILES);
}

static void read_all_over(struct fs *fs, void *opener)
{
    const uint64_t until = host_now() + 5 * NS_PER_S;
    while (host_now() < until) {
        uint8_t byte;
        uint32_t count;
        OK(opener_read(opener, below(contents.bytes), &byte, 1, &count));
        pause_for(NS_PER_MS / 10);
    }
    running--;
}

/* The readers wait for the disks in turn, so one of them nearly always has the file's mutex. */
static void expect_write_back_beside_readers(void)
{
    struct opener o;
    contents = pattern(1, 8 * MIB);
    OK(opener_open(on(1), "read", OPEN_READ | OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o));
    OK(opener_write(&o, 0, contents, NO_ORIGIN));
    OK(opener_sync(&o));
    o.flags |= OPEN_DIRECT;
    OK(opener_open(on(1), "read", OPEN_WRITE, 0, NO_FENCE, &openers[0]));
    OK(opener_write(&openers[0], 0, pattern(2, 8), NO_ORIGIN));
    set_transfer_time(20 * NS_PER_MS);
    for (; running < 4; running++)
        host_spawn(on(1), read_all_over, &o);
    pause_for(4 * NS_PER_S);
    EXPECT(!o.file->commit_at);
    while (running)
        pause_for(NS_PER_MS);
    set_transfer_time(0);
    OK(opener_close(&o));
    close_all(1);
}

static void expect_shared_buffers(void)
{
    open_as(ALICE, 0, FILES - 1);
    open_as(BOB, FILES - 1, FILES);
    for (uint32_t i = 0; i < FILES - 1; i++) {
        OK(opener_write(&openers[i], 0, (struct slice){contents.at, CHUNK_BYTES - 1}, NO_ORIGIN));
        EXPECT(on(1)->files->buffered_bytes <= world.server_bytes / 4);
        if (!openers[i].file->commit_at)
            break;
        EXPECT(i < FILES - 2);
    }
    EXPECT(on(1)->files->buffered_bytes > 6 * MIB);
    OK(opener_write(&openers[FILES - 1], 0, pattern(1, PIECE), NO_ORIGIN));
    EXPECT(openers[FILES - 1].file->commit_at);
    close_all(FILES);
    EXPECT(!on(1)->files->buffered_bytes && !on(1)->accounts->holdings.bytes);
}

static void start_with_disks_of(uint64_t bytes)
{
    world.seems_large = false; /* a thousand servers would share the space for buffered writes */
    world.keeps_order = true;
    start_cluster(3, bytes, false);
    OK(volume_open(on(1)));
    await_health(on(1));
}

void scenario_many_writers(void)
{
    contents = pattern(1, 32 * MIB);
    world.server_bytes = LARGE_NODE;
    start_with_disks_of(1024 * MIB);
    expect_gathered_closes();
    expect_shared_flushes();
    expect_shared_flushes_over_a_narrow_link();
}

void scenario_many_writers_on_a_small_node(void)
{
    contents = pattern(1, MIB);
    world.server_bytes = SMALL_NODE;
    start_with_disks_of(1024 * MIB);
    expect_bounded_queues();
    expect_timely_write_back();
    expect_shared_buffers();
    expect_write_back_beside_readers();
}

/* All that an account was allowed to write fits, although the server's memory could buffer more than the disks hold. */
void scenario_many_writers_on_small_disks(void)
{
    contents = pattern(1, CHUNK_BYTES);
    world.server_bytes = 16 * LARGE_NODE;
    start_with_disks_of(64 * MIB);
    limit_all_accounts(QUOTA_NONE);
    open_as(ALICE, 0, FILES);
    err_t err = E_OK;
    for (uint64_t i = 0; !err; i++)
        err = opener_write(&openers[i % FILES], i / FILES * CHUNK_BYTES + 1, slice_from(contents, 2), NO_ORIGIN);
    EXPECT_ERROR(err, E_FULL);
    close_all(FILES);
}
