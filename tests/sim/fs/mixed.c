/* The mixed workload: each byte is stored, or its writer is told. Programs on several nodes write, map, lock, truncate
 * and allocate the same files, beside snapshots and backups. A seed has three rounds:
 *
 * 1. There are no faults, so no call may fail. Then one program uses up the quota or the disks.
 * 2. Servers restart, nodes are cut off or lost, locks pass on, and the last free space comes and goes.
 * 3. The space is free again, and no call may fail. */
#include "mixed.h"
#include "files/accounts/reservations.h"
#include "mapper.h"
#include "mappings/mapped.h"

#include <abi/system_keys.h>

#define DISK_BYTES  (8u << 20)
#define FAULTS      7u
#define BACKUP_NODE 3u
#define SPARE_NODE  4u /* which may be lost with its disk */

struct mixed mixed;

static void start_client(uint32_t node, void (*client)(struct fs *))
{
    mixed.clients[node]++;
    spawn(on(node), client);
}

static void start_clients(uint32_t node)
{
    start_client(node, run_programs);
    if (node != SPARE_NODE)
        start_client(node, node == BACKUP_NODE ? run_backups : run_programs);
}

static void begin_round(bool is_calm)
{
    mixed.is_calm = is_calm;
    mixed.is_stopping = false;
    for (uint32_t node = 1; node <= world.count; node++)
        if (on(node))
            start_clients(node);
}

static void check_files(void)
{
    for (uint32_t node = 1; node <= 2; node++)
        for (uint32_t i = 0; i < MIXED_FILES; i++)
            OK(check_file(on(node), &mixed.files[i]));
}

static void end_round(void)
{
    mixed.is_stopping = true;
    for (uint32_t node = 1; node <= world.count; node++)
        while (mixed.clients[node])
            pause_for(NS_PER_S);
    if (!mixed.is_calm) /* a resumed mapping keeps even a lost lock until the server has ended it */
        pause_for(MAPPING_COMMIT_PERIOD + 2 * NS_PER_S);
    check_files();
}

/* ---- faults ---- */

static void fence(const struct fs *server)
{
    for (uint32_t i = 0; i < MIXED_FILES; i++)
        history_fence(&mixed.files[i], server);
}

static void stop_server(uint32_t node)
{
    const struct fs *server = on(node);
    power_off(node);
    mixed.clients[node] = 0;
    fence(server);
}

static void restart(uint32_t node)
{
    stop_server(node);
    pause_for(below(3 * NS_PER_S));
    power_on(node);
    start_clients(node);
}

static void end_lease(uint32_t node)
{
    const struct lock_name lease = fs_lock_name("node", 0, number_of(node));
    EXPECT(strncmp(lease.text, FILE_LEASE_PREFIX, strlen(FILE_LEASE_PREFIX)) == 0); /* the tables keep a reserve */
    if (count_grants(lease.text))
        fence(on(node));
    revoke_lease(node);
}

static void cut_off(uint32_t node)
{
    isolate(node, true);
    pause_for(3 * NS_PER_S);
    end_lease(node);
    pause_for(below(below(3) ? 5 * NS_PER_S : PATIENCE + 5 * NS_PER_S));
    isolate(node, false);
}

static void freeze(uint32_t node)
{
    const uint64_t duration = below(8 * NS_PER_S);
    pause_node(node, duration);
    end_lease(node);
    pause_for(duration);
}

static uint32_t deaf_node;
static uint64_t deaf_until;

static uint64_t lose_replies(uint32_t from, const struct envelope *envelope)
{
    const bool is_swap = envelope->header.op == RPC_ACCEPT || envelope->header.op == RPC_ACCEPT_GROWTH;
    EACH_OPEN_FILE (file, on(deaf_node))
        if (!deaf_until && from == deaf_node && is_swap && file->id == envelope->header.object && file->counts.pinned &&
            file->counts.changed)
            deaf_until = host_now() + PATIENCE + NS_PER_S;
    return envelope->node == deaf_node && host_now() < deaf_until ? DEADLINE_NEVER : 0;
}

/* The next commit of a mapped file reaches the replicas, but the node does not learn that. */
static void hide_an_outcome(uint32_t node)
{
    deaf_node = node;
    deaf_until = 0;
    world.delay_of = lose_replies;
    pause_for(3 * NS_PER_S);
    pause_for(larger(deaf_until, host_now()) - host_now());
    world.delay_of = NULL;
}

static void take_locks_away(uint32_t node)
{
    revoke_grants(below(2) ? "flock" : "fcntl");
}

static void change_space(uint32_t node)
{
    static bool is_taken;
    is_taken = !is_taken;
    if (mixed.is_crowded)
        start_client(node, is_taken ? take_the_rest : give_back_the_rest);
}

static void lose_the_spare(uint32_t node)
{
    if (on(SPARE_NODE))
        stop_server(SPARE_NODE);
}

static void inject_fault(void)
{
    static void (*const faults[])(uint32_t) = {restart,         cut_off,      freeze,       hide_an_outcome,
                                               take_locks_away, change_space, change_space, lose_the_spare};
    const uint32_t node = 1 + (uint32_t)below(3), fault = (uint32_t)below(sizeof faults / sizeof *faults);
    host_log(on(node), "fault %u begins", fault);
    faults[fault](node);
    host_log(on(node), "fault %u ends", fault);
}

/* ---- the rounds ---- */

/* Files of these sizes lie in the inode, in one chunk, and in several. */
static void create_file(struct modeled_file *file, const char *path)
{
    static const uint64_t spans[] = {1000, 3 * PAGE_BYTES, 6 * PAGE_BYTES, CHUNK_BYTES + PAGE_BYTES, SPAN_BYTES_MAX};
    const uint64_t span = spans[below(sizeof spans / sizeof *spans)] - below(2) * below(500);
    struct opener o;
    history_create(file, path, span);
    OK(open_for(on(1), ACCOUNT, path, OPEN_WRITE | OPEN_CREATE, &o));
    OK(opener_truncate(&o, span, NO_ORIGIN));
    OK(opener_close(&o));
}

static void expect_nothing_held(void)
{
    pause_for(3 * NS_PER_S);
    for (uint32_t node = 1; node <= world.count; node++)
        EXPECT(!on(node)->mappings->count && !on(node)->files->pinned_blocks && !on(node)->space->reserving_files &&
               !on(node)->files->buffered_bytes);
}

static void run_calm_round(uint64_t duration)
{
    begin_round(true);
    pause_for(duration);
    end_round();
    expect_nothing_held();
}

static void run_faulty_round(void)
{
    begin_round(false);
    for (uint32_t i = 0; i < FAULTS; i++) {
        inject_fault();
        pause_for(below(5 * NS_PER_S));
    }
    end_round();
    if (mixed.is_crowded && !below(8)) /* long enough for a repair, and for snapshots to expire */
        pause_for(11 * MINUTE);
    check_bystanders();
    end_backups(on(1));
}

static void recover(void)
{
    give_back_all();
    if (world.count == SPARE_NODE && !on(SPARE_NODE)) {
        if (below(2))
            blank_disk(SPARE_NODE);
        power_on(SPARE_NODE);
    }
    await_health(on(1));
    check_files();
}

void scenario_mixed(void)
{
    world.keeps_order = below(2);
    pinnable_bytes = 1ull << (19 + below(8));
    start_cluster(below(3) ? 3 : SPARE_NODE, DISK_BYTES, false);
    create_bystanders();
    create_file(&mixed.files[0], "first");
    create_file(&mixed.files[1], "second");
    limit_first_account(below(2) * below(2ull * SPAN_BYTES_MAX));
    run_calm_round(6 * NS_PER_S);
    use_up_space();
    run_faulty_round();
    recover();
    run_calm_round(NS_PER_S);
}
