/* Large clusters, in which only the nodes of the roster do routine work. */
#include "mappings/kept_states.h"
#include "quorum/broadcast.h"
#include "quorum/garbage.h"
#include "sim.h"

#define DISK_BYTES   (16u << 20)
#define FILE_BYTES   (CHUNK_BYTES + 1000)
#define PART_BYTES   1000u
#define SPARES_ASKED 16u
#define SETTLING     (20 * NS_PER_S)

static struct traffic {
    uint32_t messages, of_op[UINT8_MAX + 1];
    uint32_t sent[CLUSTER_NODES_MAX + 1], received[CLUSTER_NODES_MAX + 1], questions[CLUSTER_NODES_MAX + 1];
} traffic;
static uint32_t running;

static uint64_t count(uint32_t from, const struct envelope *e)
{
    traffic.messages++;
    traffic.of_op[e->header.op]++;
    traffic.sent[from]++;
    traffic.received[e->node]++;
    if (e->header.op == RPC_IS_OPEN)
        traffic.questions[e->node]++;
    return 0;
}

static void begin_counting(void)
{
    traffic = (struct traffic){0};
    world.delay_of = count;
}

static uint32_t most(const uint32_t *by_node)
{
    uint32_t found = 0;
    for (uint32_t node = 1; node <= world.count; node++)
        found = (uint32_t)larger(found, by_node[node]);
    return found;
}

static uint32_t clients_reached(void)
{
    uint32_t reached = 0;
    for (uint32_t node = 1; node <= world.count; node++)
        if (traffic.received[node] && fs_is_client(on(1), node))
            reached++;
    return reached;
}

static void print_traffic(const char *cause)
{
    if (world.count == CLUSTER_NODES_MAX)
        printf("%s: %u messages, at most %u from one node; %u clients reached\n", cause, traffic.messages,
               most(traffic.sent), clients_reached());
}

static struct name file_of(uint32_t node)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "results/file%u", node);
    return name;
}

static void write_own(struct fs *fs)
{
    OK(write_file(fs, file_of(fs->node).text, 0, pattern(fs->node, FILE_BYTES)));
    running--;
}

static void remove_own(struct fs *fs)
{
    OK(path_remove(fs, file_of(fs->node).text, false));
    running--;
}

static void run_on_every(uint32_t stride, uint32_t first, void (*task)(struct fs *))
{
    for (uint32_t node = first; node <= world.count; node += stride, running++)
        spawn(on(node), task);
    while (running)
        pause_for(NS_PER_S / 10);
}

static void expect_own(uint32_t reader, uint32_t writer)
{
    expect_file(on(reader), file_of(writer).text, pattern(writer, FILE_BYTES));
}

static void reboot(uint32_t node, bool has_disk)
{
    power_off(node);
    pause_for(5 * NS_PER_S);
    world.nodes[node].disk.in_memory = !has_disk;
    power_on(node);
}

static uint64_t stored_chunks(void)
{
    struct fs_store_row sum;
    status_of(on(1), &sum);
    return sum.chunks;
}

static void client_reboots(uint32_t client)
{
    const uint32_t epoch = on(1)->roster->epoch;
    begin_counting();
    rpc_peer_failed(on(on(1)->roster->current.at[0].node), client); /* their connection breaks */
    reboot(client, false);
    pause_for(SETTLING + 5 * NS_PER_S);
    print_traffic("30 s with a client's reboot");
    EXPECT(!traffic.of_op[RPC_SWEEP] && on(1)->roster->epoch == epoch);
    EXPECT(clients_reached() <= (world.count > ROSTER_HOSTS_MAX ? SPARES_ASKED : 0) + 2);
    EXPECT(traffic.messages <= 6 * (members_hosts(&on(1)->roster->current) + clients_reached()));
}

/* ---- nine nodes that work as a large cluster ---- */

static void idle_reader_is_not_recalled(uint32_t reader, uint32_t writer)
{
    expect_own(reader, writer);
    pause_for(2 * SETTLING);
    begin_counting();
    OK(write_file(on(writer), file_of(writer).text, 0, pattern(0, 100)));
    EXPECT(!traffic.received[reader]);
    struct array data = {0};
    expect_own(reader, reader); /* which renews its term */
    OK(read_file(on(reader), file_of(writer).text, &data));
    EXPECT(!memcmp(data.at, pattern(0, 100).at, 100));
    array_free(&data);
    OK(write_file(on(writer), file_of(writer).text, 0, pattern(writer, FILE_BYTES)));
}

/* All nodes may write at once, so each admits only its part of a quota between two readings. */
static void quota_is_divided(uint32_t client)
{
    enum { LIMIT = 8 << 20, WRITTEN = 1 << 20 };
    limit_first_account(LIMIT);
    OK(write_as(on(client), OWNER_ACCOUNT_FIRST, "first", 0, 1));
    begin_counting();
    OK(write_as(on(client), OWNER_ACCOUNT_FIRST, "second", 0, WRITTEN));
    EXPECT(traffic.of_op[RPC_USAGE] / on(1)->roster->current.count >= WRITTEN / (LIMIT / NODES_MAX) - 1);
}

/* Nodes 8 and 9 hear nothing while all stores that they know are replaced. */
static void roster_is_replaced(void)
{
    struct fs_store_row sum;
    for (uint32_t node = 5; node <= 7; node++)
        reboot(node, true);
    pause_for(SETTLING);
    EXPECT(members_hosts(&on(1)->roster->target) == 6);
    for (uint32_t node = 2; node <= 4; node++)
        world.nodes[node].drained = true;
    begin_counting();
    await_health(on(1));
    for (uint32_t node = 2; node <= 4; node++) {
        EXPECT(fs_is_client(on(node), node));
        power_off(node);
    }
    EXPECT(!traffic.received[8] && !traffic.received[9]);
    expect_own(8, 9);
    EXPECT(status_of(on(9), &sum).health == FS_HEALTHY);
}

void scenario_clients(void)
{
    world.numbers = NULL;
    world.seems_large = true;
    start_cluster(9, DISK_BYTES, true);
    for (uint32_t node = 2; node <= 4; node++)
        world.nodes[node].disk.in_memory = false;
    OK(make_directory(on(1), "results"));
    run_on_every(1, 1, write_own);
    await_health(on(1));
    client_reboots(7);
    idle_reader_is_not_recalled(8, 9);
    quota_is_divided(9);
    pause_for(SETTLING);
    roster_is_replaced();
    for (uint32_t node = 1; node <= world.count; node++)
        expect_own(9, node);
}

/* ---- a thousand nodes, of which every fifth has a disk ---- */

static void files_are_deleted(void)
{
    enum { HOLDER = 997, DELETERS = 100 };
    const uint64_t before = stored_chunks(), each = before / world.count;
    struct opener o;
    begin_counting();
    OK(path_remove(on(999), file_of(999).text, false));
    reaper_flush(on(999));
    print_traffic("one deletion");
    EXPECT(most(traffic.questions) == 1 && traffic.sent[999] <= 40 && most(traffic.sent) <= 4 * GROUP_NODES);

    OK(opener_open(on(HOLDER), file_of(3).text, OPEN_READ, 0, NO_FENCE, &o));
    begin_counting();
    const uint64_t began_at = host_now();
    run_on_every(world.count / DELETERS, 3, remove_own);
    pause_for(2 * NS_PER_S);
    print_traffic("100 deletions on 100 nodes");
    EXPECT(most(traffic.questions) <= (host_now() - began_at) / POLL_INTERVAL);
    pause_for(SETTLING);
    EXPECT(stored_chunks() == before - DELETERS * each);

    static uint8_t data[FILE_BYTES];
    uint32_t bytes;
    OK(opener_read(&o, 0, data, FILE_BYTES, &bytes));
    EXPECT(slices_equal((struct slice){data, bytes}, pattern(3, FILE_BYTES)));
    OK(opener_close(&o));
    pause_for(SETTLING);
    EXPECT(stored_chunks() == before - (DELETERS + 1) * each);
}

static void run_on_all(const char *cause, void (*task)(struct fs *))
{
    const uint64_t began_at = host_now();
    begin_counting();
    run_on_every(1, 1, task);
    printf("%.1f simulated seconds for ", (double)(host_now() - began_at) / NS_PER_S);
    print_traffic(cause);
}

static void write_part(struct fs *fs)
{
    struct opener o;
    OK(opener_open(fs, "shared", OPEN_WRITE, 0, NO_FENCE, &o));
    OK(opener_write(&o, (fs->node - 1ull) * PART_BYTES, pattern(fs->node, PART_BYTES), NO_ORIGIN));
    OK(opener_close(&o));
    running--;
}

static void all_write_one_file(void)
{
    struct array expected = {0};
    OK(write_file(on(1), "shared", 0, NO_BYTES));
    run_on_all("writing one file from each node", write_part);
    for (uint32_t node = 1; node <= world.count; node++)
        array_add(&expected, pattern(node, PART_BYTES));
    expect_file(on(2), "shared", array_slice(&expected));
    array_free(&expected);
}

static void arbiter_is_lost(void)
{
    enum { ARBITER = 257, FIRST = 513, SECOND_WRITER = 769 };
    struct opener first, second;
    OK(write_file(on(ARBITER), "ordered", 0, pattern(0, 100)));
    OK(opener_open(on(FIRST), "ordered", OPEN_WRITE, 0, NO_FENCE, &first));
    OK(opener_open(on(SECOND_WRITER), "ordered", OPEN_WRITE, 0, NO_FENCE, &second));
    OK(opener_write(&first, 0, pattern(1, 100), NO_ORIGIN));
    power_off(ARBITER);
    power_on(ARBITER);
    begin_counting();
    OK(opener_write(&second, 0, pattern(2, 100), NO_ORIGIN));
    print_traffic("a write after its arbiter's restart");
    EXPECT(!first.file->commit_at && most(traffic.sent) <= 4 * GROUP_NODES);
    OK(opener_close(&second));
    OK(opener_close(&first));
    expect_file(on(1), "ordered", pattern(2, 100));
}

static void store_is_lost(void)
{
    const uint32_t epoch = on(1)->roster->epoch, victim = on(1)->roster->current.at[below(ROSTER_HOSTS_MAX)].node;
    begin_counting();
    reboot(victim, true);
    await_health(on(1));
    print_traffic("a store's reboot");
    EXPECT(on(1)->roster->epoch == epoch && traffic.of_op[RPC_SWEEP] && clients_reached() < ROSTER_HOSTS_MAX);
    power_off(victim);
    await_health(on(1));
    power_on(victim);
    await_health(on(1));
    EXPECT(members_hosts(&on(1)->roster->current) == ROSTER_HOSTS_MAX &&
           !members_on_node(&on(1)->roster->current, victim));
}

void scenario_thousand_nodes(void)
{
    world.numbers = NULL;
    world.seems_large = false;
    world.server_bytes = 8u << 20;
    start_cluster(CLUSTER_NODES_MAX, DISK_BYTES, true);
    for (uint32_t node = 5; node <= world.count; node += 5)
        world.nodes[node].disk.in_memory = false;
    OK(make_directory(on(1), "results"));
    EXPECT(members_hosts(&on(1)->roster->current) == ROSTER_HOSTS_MAX);
    run_on_all("creating a file on each node", write_own);
    await_health(on(1));
    pause_for(15 * SETTLING); /* until the manager has asked each node once */
    begin_counting();
    pause_for(30 * NS_PER_S);
    print_traffic("30 idle seconds");
    client_reboots(998);
    files_are_deleted();
    arbiter_is_lost();
    store_is_lost();
    for (uint32_t node = 1; node <= world.count; node++)
        if (node % 10 != 3 && node != 999)
            expect_own(world.count - 1 - node % 4, node);
    all_write_one_file();
}
