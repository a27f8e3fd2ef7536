/* Read leases: what they save, and one case for each rule of quorum/read_leases.c. */
#include "quorum/lease.h"
#include "sim.h"
#include "store/grantor.h"
#include "store/replica.h"

#define WRITER 1u
#define HOLDER 4u /* has no store, and asks nodes 1 and 2 */
#define FILES  100u
#define QUICK  (NS_PER_S / 4)

struct PACKED counter {
    struct record_header header;
    uint64_t count;
};

static uint64_t watched = 100, other; /* registers */
static uint32_t sent[UINT8_MAX + 1];
static uint64_t delays[UINT8_MAX + 1]; /* by operation, of messages to and from the holder */

static uint64_t delay_of(uint32_t from, const struct envelope *envelope)
{
    if (from != HOLDER && envelope->node != HOLDER)
        return 0;
    sent[envelope->header.op]++;
    return delays[envelope->header.op];
}

static uint64_t count_of(const struct value *value)
{
    struct counter counter = {0};
    slice_get(value->payload, &counter, sizeof counter);
    return counter.count;
}

/* 0 after an error. */
static uint64_t look(uint64_t id)
{
    struct value *value;
    const uint64_t count = register_read_leased(on(HOLDER), &id, 1, &value) ? 0 : count_of(value);
    value_drop(value);
    return count;
}

/* Returns the time that it took. */
static uint64_t increment(uint32_t node, uint64_t id)
{
    const uint64_t started = host_now();
    struct value *value;
    OK(volume_open(on(node)));
    OK(register_read(on(node), id, &value));
    const struct counter next = {{RECORD_VERSION, RECORD_COUNTER}, count_of(value) + 1};
    OK(register_swap(on(node), value, SLICE_OF(next), HOUSEKEEPING, NULL));
    value_drop(value);
    return host_now() - started;
}

/* Makes two registers with the count 1. */
static void begin_case(void)
{
    memset(delays, 0, sizeof delays);
    isolate(HOLDER, false);
    pause_for(LEASE_GRANTED + HOLDER_REST_TIME);
    await_health(on(HOLDER));
    watched += 2;
    other = watched + 1;
    increment(WRITER, watched);
    increment(WRITER, other);
    memset(sent, 0, sizeof sent);
}

static void begin_with_leases(void)
{
    begin_case();
    EXPECT(look(watched) == 1 && look(other) == 1);
    const uint32_t reads = sent[RPC_READ_LEASED];
    EXPECT(look(watched) == 1 && look(other) == 1 && sent[RPC_READ_LEASED] == reads);
}

static struct name file_name(uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "tree/%040u", number);
    return name;
}

static void write_tree(uint32_t node, uint64_t seed)
{
    for (uint32_t i = 0; i < FILES; i++)
        OK(write_file(on(node), file_name(i).text, 0, pattern(seed + i, 100)));
}

/* Returns how many requests that took. */
static uint32_t read_tree(uint64_t seed)
{
    struct file_attributes attributes;
    struct array names = {0};
    memset(sent, 0, sizeof sent);
    EXPECT(list_names(on(HOLDER), "tree", &names) == FILES);
    OK(path_describe(on(HOLDER), "tree", &attributes));
    for (uint32_t i = 0; i < FILES; i++) {
        expect_file(on(HOLDER), file_name(i).text, pattern(seed + i, 100));
        EXPECT_ERROR(path_describe(on(HOLDER), file_name(FILES + i).text, &attributes), E_NO_ENTRY);
    }
    array_free(&names);
    return sent[RPC_READ] + sent[RPC_READ_LEASED];
}

static void check_savings(void)
{
    OK(make_directory(on(WRITER), "tree"));
    write_tree(WRITER, 1000);
    begin_case();
    EXPECT(read_tree(1000) > FILES);
    EXPECT(read_tree(1000) == 0);
    pause_for(60 * NS_PER_S);
    EXPECT(read_tree(1000) <= 6);
    write_tree(HOLDER, 2000);
    EXPECT(!sent[RPC_RECALL]);
    read_tree(2000);
    write_tree(WRITER, 3000);
    read_tree(3000);
}

static void check_recall(void)
{
    begin_with_leases();
    EXPECT(increment(WRITER, watched) < QUICK && look(watched) == 2);
    delays[RPC_RECALL] = QUICK;
    increment(WRITER, watched);
    EXPECT(look(watched) == 3);
}

static void check_lost_holder(void)
{
    begin_with_leases();
    isolate(HOLDER, true);
    EXPECT(increment(WRITER, watched) < LEASE_GRANTED + QUICK && increment(WRITER, other) < QUICK);
    EXPECT(look(watched) == 0);
}

static void check_lost_release(void)
{
    begin_with_leases();
    delays[RPC_RELEASE] = DEADLINE_NEVER;
    EXPECT(increment(WRITER, watched) > QUICK && look(watched) == 2);
    EXPECT(increment(WRITER, watched) < QUICK);
}

static void check_pause(void)
{
    begin_with_leases();
    pause_node(HOLDER, LEASE_GRANTED + NS_PER_S);
    increment(WRITER, watched);
    pause_for(world.nodes[HOLDER].resumes_at - host_now());
    EXPECT(look(watched) == 2);
}

static void check_lost_recall(bool another_arrives)
{
    begin_with_leases();
    delays[RPC_RECALL] = DEADLINE_NEVER;
    increment(WRITER, watched);
    delays[RPC_RECALL] = 0;
    if (another_arrives)
        increment(WRITER, other);
    pause_for(HOLDER_REST_TIME + QUICK);
    EXPECT(look(other) == (another_arrives ? 2u : 1u) && look(watched) == 2);
}

static void look_task(struct fs *fs)
{
    look(watched);
}

static void increment_task(struct fs *fs)
{
    increment(machine_of(fs->node), watched);
}

static void check_overtaken_grant(uint32_t writer)
{
    begin_case();
    delays[RPC_REPLY] = QUICK;
    spawn(on(HOLDER), look_task);
    pause_for(10 * NS_PER_MS);
    delays[RPC_REPLY] = 0;
    increment(writer, watched);
    pause_for(QUICK);
    EXPECT(look(watched) == 2);
}

/* The holder's own change is chosen, but it has not heard so. */
static void check_own_change(bool reads_meanwhile)
{
    begin_with_leases();
    delays[RPC_ACCEPT] = QUICK;
    spawn(on(HOLDER), increment_task);
    pause_for(QUICK / 2);
    EXPECT(!reads_meanwhile || look(watched) == 1);
    delays[RPC_REPLY] = NS_PER_S;
    pause_for(2 * QUICK);
    delays[RPC_REPLY] = 0;
    EXPECT(look(watched) == 2);
}

static void check_restart(void)
{
    begin_with_leases();
    for (uint32_t node = 1; node < HOLDER; node++) {
        power_off(node);
        power_on(node);
    }
    increment(WRITER, watched);
    EXPECT(look(other) == 1 && look(watched) == 2);
}

/* A successor's read must make the replicas reject the old epoch. */
static void check_new_epoch(void)
{
    begin_with_leases();
    OK(lease_fence_others(on(HOLDER)));
    sent[RPC_READ_LEASED] = 0;
    EXPECT(look(watched) == 1 && sent[RPC_READ_LEASED]);
}

static void check_forgotten_holder(void)
{
    const uint64_t bytes = world.server_bytes;
    begin_with_leases();
    for (uint64_t id = 1000; id < 2000; id++) {
        world.server_bytes = 256u << 10;
        look(id);
        EXPECT(on(1)->granted->bytes <= world.server_bytes / 8);
    }
    world.server_bytes = bytes;
    increment(WRITER, watched);
    EXPECT(look(other) == 1 && look(watched) == 2);
}

static void check_new_snapshot(void)
{
    struct file_attributes attributes;
    begin_case();
    OK(path_describe(on(HOLDER), "tree", &attributes));
    take_snapshot(on(WRITER), "new");
    OK(path_describe(on(HOLDER), ".snapshots/new", &attributes));
}

/* The holder's last term begins just before the roster changes. */
static void check_new_members(void)
{
    uint64_t renewed_at = 0;
    begin_with_leases();
    world.nodes[HOLDER].drained = false;
    for (uint64_t id = 2000; !roster_changing(on(1)->roster); pause_for(10 * NS_PER_MS)) {
        renewed_at = host_now();
        look(id++);
    }
    for (struct report report = {0}; report.swept_epoch != on(1)->roster->epoch; pause_for(10 * NS_PER_MS)) {
        struct buffer *reply;
        OK(replica_call(on(1), (struct rpc_header){.op = RPC_REPORT}, NO_BYTES, &reply));
        EXPECT(slice_get(buffer_slice(reply), &report, sizeof report));
        buffer_drop(reply);
    }
    EXPECT(host_now() > renewed_at + LEASE_HELD_S * NS_PER_S);
    world.nodes[HOLDER].drained = true;
    pause_for(PATIENCE);
}

void scenario_read_leases(void)
{
    world.server_bytes = 16u << 20;
    world.delay_of = delay_of;
    world.nodes[HOLDER].drained = true;
    start_cluster(HOLDER, 24 << 20, false);
    OK(volume_open(on(WRITER)));
    pause_for(PATIENCE);
    check_new_members();
    check_savings();
    check_recall();
    check_lost_holder();
    check_lost_release();
    check_pause();
    check_lost_recall(false);
    check_lost_recall(true);
    check_overtaken_grant(WRITER);
    check_overtaken_grant(HOLDER);
    check_own_change(false);
    check_own_change(true);
    check_restart();
    check_new_epoch();
    check_forgotten_holder();
    check_new_snapshot();
}
