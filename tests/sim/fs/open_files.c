/* A file that stays open on one node shows what another node has committed. read_leases.c has the leases' own rules. */
#include "mapper.h"
#include "store/grantor.h"

#define NODES  4u
#define WRITER 1u
#define READER 4u /* has no store, so that its faults leave the replicas alone */

static struct opener writer, reader;
static uint64_t offset;    /* of a number in the file */
static uint64_t committed; /* the number, as of the last sync that has returned */
static uint32_t reads_sent, polls, pollers;
static bool is_polling;

static uint64_t count_reads(uint32_t from, const struct envelope *envelope)
{
    if (from == READER && (envelope->header.op == RPC_READ || envelope->header.op == RPC_READ_LEASED))
        reads_sent++;
    return 0;
}

static void commit_next(void)
{
    const uint64_t next = committed + 1;
    OK(opener_write(&writer, offset, SLICE_OF(next), NO_ORIGIN));
    OK(opener_sync_and_refresh(&writer));
    committed = next;
}

/* The guarantee: a read fails, or has at least what was committed when it began. */
static err_t check_read(struct opener *o)
{
    const uint64_t least = committed;
    uint64_t number = 0;
    uint32_t count;
    TRY(opener_read(o, offset, &number, sizeof number, &count));
    EXPECT(count == sizeof number && number >= least && number <= committed + 1);
    return E_OK;
}

/* In every other round the reader has an uncommitted write of its own. */
static void reads_see_each_commit(void)
{
    for (uint32_t round = 0; round < 6; round++) {
        if (round % 2)
            OK(opener_write(&reader, offset + sizeof committed, SLICE_OF(round), NO_ORIGIN));
        commit_next();
        OK(check_read(&reader));
    }
    OK(opener_sync(&reader));
}

static void sizes_follow(uint64_t bytes)
{
    struct file_attributes attributes;
    OK(opener_truncate(&writer, bytes + 1, NO_ORIGIN));
    OK(opener_attributes(&reader, &attributes));
    EXPECT(attributes.bytes == bytes + 1);
    OK(opener_truncate(&writer, bytes, NO_ORIGIN));
    OK(opener_seek(&reader, 0, SEEK_END));
    EXPECT(reader.position == bytes);
}

/* A rename to another directory leaves an intent in the inode's register. */
static void a_renamed_file_follows(void)
{
    OK(path_rename(on(WRITER), "file", "folder/file"));
    OK(check_read(&reader));
    commit_next();
    OK(path_rename(on(WRITER), "folder/file", "file"));
    OK(check_read(&reader));
}

static void expect_mapped(const struct mapper *m)
{
    uint64_t number;
    OK(map_load(m, offset, &number, sizeof number));
    EXPECT(number == committed);
}

static void a_mapping_follows(void)
{
    struct opener viewer;
    struct mapper m;
    OK(opener_open(on(3), "file", OPEN_READ, 0, NO_FENCE, &viewer));
    OK(map_file(&viewer, NO_ORIGIN, &m));
    expect_mapped(&m);
    commit_next();
    OK(opener_sync_and_refresh(&viewer));
    expect_mapped(&m);
    commit_next();
    pause_for(NS_PER_S);
    expect_mapped(&m);
    commit_next();
    OK(check_read(&viewer)); /* the file has the new inode before its mapping has looked */
    pause_for(NS_PER_S);
    expect_mapped(&m);
    OK(map_unmap(&m));
    OK(opener_close(&viewer));
}

/* Each renewal of the leases asks a majority of the replicas. */
static void an_unchanged_file_needs_only_renewals(void)
{
    const uint64_t end = host_now() + 60 * NS_PER_S;
    OK(check_read(&reader));
    for (reads_sent = 0; host_now() < end; pause_for(20 * NS_PER_MS))
        OK(check_read(&reader));
    EXPECT(reads_sent <= 2 * (60 / (LEASE_HELD_S - 1)));
}

static void lose_reader(struct opener *o)
{
    commit_next();
    OK(check_read(o));
    isolate(READER, true);
    uint64_t started = host_now();
    commit_next();
    EXPECT(host_now() - started < LEASE_GRANTED + NS_PER_S);
    started = host_now();
    commit_next();
    EXPECT(host_now() - started < NS_PER_S / 4);
    EXPECT_ERROR(check_read(o), E_IO);
    isolate(READER, false);
    await_health(on(WRITER));
    OK(check_read(o));
}

/* The second reader has a permit beside its leases. */
static void a_lost_reader_delays_the_writer_once(void)
{
    OK(opener_close(&reader));
    OK(opener_open(on(READER), "file", OPEN_READ, 0, NO_FENCE, &reader));
    lose_reader(&reader);
    OK(opener_close(&reader));
    OK(opener_open(on(READER), "file", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &reader));
    lose_reader(&reader);
}

static void a_paused_reader_asks_again(void)
{
    OK(check_read(&reader));
    isolate(READER, true); /* so that no recall waits for it */
    pause_node(READER, LEASE_GRANTED + NS_PER_S);
    commit_next();
    pause_for(world.nodes[READER].resumes_at - host_now());
    isolate(READER, false);
    OK(check_read(&reader));
}

static void poll_task(struct fs *fs)
{
    struct opener o;
    OK(opener_open(fs, "file", OPEN_READ, 0, NO_FENCE, &o));
    for (pollers++; is_polling; pause_for(NS_PER_MS / 4))
        if (check_read(&o) == E_OK)
            polls++;
    OK(opener_close(&o));
    pollers--;
}

static void start_pollers(void)
{
    is_polling = true;
    polls = 0;
    spawn(on(2), poll_task);
    spawn(on(READER), poll_task);
    while (pollers < 2)
        pause_for(NS_PER_MS);
}

static void stop_pollers(void)
{
    for (is_polling = false; pollers;)
        pause_for(NS_PER_MS);
    EXPECT(polls > 0);
}

/* Returns the simulated time. */
static uint64_t commit_many(void)
{
    const uint64_t started = host_now();
    for (uint32_t i = 0; i < 100; i++)
        commit_next();
    return host_now() - started;
}

static void pollers_do_not_starve_the_writer(void)
{
    const uint64_t alone = commit_many();
    start_pollers();
    const uint64_t polled = commit_many();
    stop_pollers();
    EXPECT(polled < 4 * alone);
}

static void pollers_meet_faults(void)
{
    start_pollers();
    world.delay_percent = 5;
    for (uint32_t round = 0; round < 8; round++) {
        const uint32_t victim = below(2) ? 2 : READER;
        isolate(victim, below(2));
        if (below(2))
            pause_node(victim, below(2 * LEASE_GRANTED));
        for (uint64_t left = 1 + below(3); left; left--, pause_for(below(100 * NS_PER_MS)))
            commit_next();
        isolate(victim, false);
        pause_for(larger(world.nodes[victim].resumes_at, host_now()) - host_now() + 50 * NS_PER_MS);
    }
    world.delay_percent = 0;
    stop_pollers();
    pause_for(10 * NS_PER_S); /* for which a reader that was slow to release a lease gets none */
    await_health(on(WRITER));
}

void scenario_open_files(void)
{
    static const size_t sizes[] = {100, 8000, 3 * CHUNK_BYTES};
    world.delay_of = count_reads;
    world.nodes[READER].drained = true;
    start_cluster(NODES, 16 << 20, false);
    OK(make_directory(on(WRITER), "folder"));
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        offset = i * sizes[i] / 3;
        OK(write_file(on(WRITER), "file", OPEN_CREATE | OPEN_TRUNCATE, pattern(i, sizes[i])));
        OK(opener_open(on(WRITER), "file", OPEN_WRITE, 0, NO_FENCE, &writer));
        OK(opener_open(on(READER), "file", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &reader));
        reads_see_each_commit();
        sizes_follow(sizes[i]);
        a_renamed_file_follows();
        a_mapping_follows();
        an_unchanged_file_needs_only_renewals();
        a_lost_reader_delays_the_writer_once();
        a_paused_reader_asks_again();
        pollers_do_not_starve_the_writer();
        pollers_meet_faults();
        OK(opener_close(&reader));
        OK(opener_close(&writer));
        OK(path_remove(on(WRITER), "file", false)); /* the faults may have given it another arbiter */
    }
}
