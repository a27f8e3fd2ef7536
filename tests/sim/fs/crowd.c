/* All nodes of a job use one directory or file at the same moment, and a change takes long. */
#include "sim.h"

#define DISK_BYTES (16u << 20)
#define STORES     5u
#define LINE_BYTES 10u
#define SYNCS      5u

static uint32_t running;

static uint64_t slow_network(uint32_t from, const struct envelope *e)
{
    return from == e->node ? 0 : below(200 * NS_PER_MS);
}

static struct name file_of(uint32_t node)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "results/file%u", node);
    return name;
}

static void create_own(struct fs *fs)
{
    OK(write_file(fs, file_of(fs->node).text, 0, pattern(fs->node, LINE_BYTES)));
    running--;
}

static void append_line(struct fs *fs)
{
    OK(write_file(fs, "log", OPEN_APPEND, pattern(fs->node, LINE_BYTES)));
    running--;
}

static void write_part(struct fs *fs)
{
    struct opener o;
    OK(opener_open(fs, "shared", OPEN_WRITE, 0, NO_FENCE, &o));
    for (uint32_t i = 0; i < SYNCS; i++) {
        OK(opener_write(&o, (fs->node - 1ull) * LINE_BYTES, pattern(fs->node, LINE_BYTES), NO_ORIGIN));
        OK(file_commit(opener_enter(&o)));
        mutex_unlock(&o.file->mutex);
    }
    OK(opener_close(&o));
    running--;
}

static void run_on_all(void (*task)(struct fs *))
{
    for (uint32_t node = 1; node <= world.count; node++, running++)
        spawn(on(node), task);
    while (running)
        pause_for(NS_PER_S / 10);
}

static void expect_each_line_once(const char *path)
{
    struct array data = {0};
    OK(read_file(on(1), path, &data));
    EXPECT(data.bytes == (size_t)world.count * LINE_BYTES);
    for (uint32_t node = 1; node <= world.count; node++)
        EXPECT(memmem(data.at, data.bytes, pattern(node, LINE_BYTES).at, LINE_BYTES));
    array_free(&data);
}

static void start_crowd(uint32_t nodes)
{
    world.numbers = NULL;
    world.seems_large = false;
    world.server_bytes = 8u << 20;
    start_cluster(nodes, DISK_BYTES, true);
    for (uint32_t node = 1; node <= STORES; node++)
        world.nodes[node].disk.in_memory = false;
    OK(make_directory(on(1), "results"));
    OK(write_file(on(1), "shared", 0, NO_BYTES));
    await_health(on(1));
}

static void create_and_append(void)
{
    run_on_all(create_own);
    run_on_all(append_line);
    world.delay_of = NULL;
    for (uint32_t node = 1; node <= world.count; node++)
        expect_file(on(1), file_of(node).text, pattern(node, LINE_BYTES));
    expect_each_line_once("log");
}

void scenario_crowd_on_slow_disks(void)
{
    start_crowd(NODES_MAX);
    for (uint32_t node = 1; node <= STORES; node++)
        world.nodes[node].disk.transfer_time = 10 * NS_PER_MS;
    create_and_append();
    run_on_all(write_part);
    expect_each_line_once("shared");
}

void scenario_crowd_on_slow_network(void)
{
    start_crowd(NODES_MAX / 2);
    world.delay_of = slow_network;
    create_and_append();
}

static void read_input(struct fs *fs)
{
    expect_file(fs, "input", pattern(0, LINE_BYTES));
    running--;
}

static uint32_t prepares, missed_by;

static uint64_t lose_accepts(uint32_t from, const struct envelope *e)
{
    return e->node == missed_by && (e->header.op == RPC_ACCEPT || e->header.op == RPC_ACCEPT_GROWTH) ? DEADLINE_NEVER
                                                                                                     : 0;
}

static uint64_t count_prepares(uint32_t from, const struct envelope *e)
{
    if (e->header.op == RPC_PREPARE)
        prepares++;
    return 5 * slow_network(from, e);
}

/* One replica has missed the last write, and answers come too late for a reader to wait for all. */
void scenario_crowd_of_readers(void)
{
    start_crowd(NODES_MAX / 2);
    missed_by = roster_place(on(1)->roster, ROOT_INODE).replicas[0].node;
    world.delay_of = lose_accepts;
    OK(write_file(on(world.count), "input", 0, pattern(0, LINE_BYTES)));
    world.delay_of = count_prepares;
    run_on_all(read_input);
    EXPECT(prepares < world.count);
}
