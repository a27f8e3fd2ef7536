/* One case for each rule of files/joint/joint.h. Node 1 combines, and the others offer. */
#include "files/joint/joint.h"
#include "heal/heal.h"
#include "quorum/handover.h"
#include "quorum/lease.h"
#include "sim.h"

#define NODES 3u

static struct opener openers[NODES + 1];
static err_t results[NODES + 1];
static uint32_t syncs_running, offers_sent;
static uint64_t offer_call;
static struct delays {
    uint64_t offer, verdict; /* of the first */
    uint64_t puts;           /* by the combiner */
    uint64_t swaps;          /* by node 2 */
} delays;

static uint64_t take_delay(uint64_t *delay)
{
    const uint64_t taken = *delay;
    *delay = 0;
    return taken;
}

static uint64_t delay_of(uint32_t from, const struct envelope *e)
{
    const enum rpc_op op = e->header.op;
    if (op == RPC_OFFER) {
        offers_sent++;
        offer_call = e->header.call;
        return take_delay(&delays.offer);
    }
    if (op == RPC_REPLY && e->header.call == offer_call)
        return take_delay(&delays.verdict);
    if (op == RPC_PUT && from == 1)
        return delays.puts;
    if ((op == RPC_PREPARE || op == RPC_ACCEPT || op == RPC_ACCEPT_GROWTH) && from == 2)
        return delays.swaps;
    return 0;
}

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static void begin_case(uint32_t flags)
{
    world.nodes[1].unaware = world.nodes[2].unaware = false;
    delays = (struct delays){0};
    path_remove(on(1), "file", false);
    pause_for(NS_PER_S);
    for (uint32_t node = 1; node <= NODES; node++)
        OK(opener_open(on(node), "file", OPEN_READ | OPEN_WRITE | OPEN_CREATE | flags, 0644, NO_FENCE, &openers[node]));
    await_health(on(1));
    OK(opener_write(&openers[1], FILE_OFFSET_OWN, text("first"), NO_ORIGIN));
    OK(opener_sync(&openers[1]));
    offers_sent = 0;
}

static void end_case(struct slice expected)
{
    pause_for(2 * RPC_PATIENCE); /* for late offers, and for the reapers */
    EXPECT(offers_sent && !syncs_running);
    for (uint32_t node = 1; node <= NODES; node++) {
        opener_close(&openers[node]);
        expect_file(on(node), "file", expected);
        EXPECT(!on(node)->joint->combiners && !on(node)->joint->offered_bytes);
    }
}

static void sync_task(struct fs *fs)
{
    results[machine_of(fs->node)] = opener_sync(&openers[machine_of(fs->node)]);
    syncs_running--;
}

/* The node has the newest inode, and believes that so many nodes are writing. No permit orders its write. */
static void start_offer(uint32_t node, uint32_t expected, uint64_t offset, struct slice data, struct origin origin)
{
    struct file_attributes attributes;
    struct permits *permits = &openers[node].file->permits;
    permits->whole = PERMIT_WRITE;
    permits->whole_until = host_now() + PERMIT_TIME;
    permits->lease = on(node)->lease->tenure;
    permits->term = arbitration_of(&openers[node].file->inode).term;
    OK(opener_attributes(&openers[node], &attributes));
    OK(opener_write(&openers[node], offset, data, origin));
    openers[node].file->nodes = (struct gathering){expected, expected, HEDGE_DELAY};
    syncs_running++;
    spawn(on(node), sync_task);
}

static void await_syncs(void)
{
    while (syncs_running)
        pause_for(NS_PER_MS);
}

static void await_offer(void)
{
    while (!offers_sent)
        pause_for(NS_PER_MS);
}

static void append_once(struct delays wanted)
{
    begin_case(OPEN_APPEND);
    delays = wanted;
    start_offer(2, 2, FILE_OFFSET_OWN, text("+second"), NO_ORIGIN);
    await_syncs();
    OK(results[2]);
    end_case(text("first+second"));
}

static void late_offer_undoes_nothing(void)
{
    begin_case(0);
    delays.offer = RPC_PATIENCE + 3 * NS_PER_S;
    start_offer(2, 2, 0, text("older"), NO_ORIGIN);
    await_syncs();
    OK(results[2]);
    OK(write_file(on(1), "file", 0, text("newer")));
    end_case(text("newer"));
}

static void become_next_writer(uint32_t node, struct queue_places *places, uint64_t id)
{
    struct value *value;
    EXPECT(queues_await_front(on(node), places, id));
    OK(register_read(on(node), id, &value));
    OK(handover_request(on(node), value));
    value_drop(value);
}

/* Node 3 replaces the base while the combiner waits behind it, and then queues again. */
static void combiner_keeps_its_place(void)
{
    struct queue_places places = {0};
    begin_case(OPEN_APPEND);
    const uint64_t id = openers[1].file->id;
    become_next_writer(3, &places, id);
    start_offer(2, 1, FILE_OFFSET_OWN, text("+second"), NO_ORIGIN);
    openers[2].file->nodes = (struct gathering){2, 2, 0};
    await_offer();
    pause_for(10 * NS_PER_MS);
    OK(path_link(on(3), "file", "other name"));
    EXPECT(syncs_running);
    queues_leave(on(3), &places);
    become_next_writer(3, &places, id);
    pause_for(HEDGE_DELAY);
    EXPECT(!syncs_running && !results[2]);
    queues_leave(on(3), &places);
    OK(path_remove(on(3), "other name", false));
    end_case(text("first+second"));
}

static void depose(uint32_t node)
{
    world.nodes[node].unaware = true;
    revoke_lease(node);
}

/* The epoch begins before the offer arrives, or while the combiner stores its chunk. */
static void new_epoch_fences_offer(struct delays wanted)
{
    begin_case(0);
    delays = wanted;
    start_offer(2, 2, 0, pattern(1, 20000), NO_ORIGIN);
    await_offer();
    pause_for(2 * HEDGE_DELAY);
    depose(2);
    OK(lease_fence_others(on(3)));
    expect_file(on(3), "file", text("first"));
    await_syncs();
    EXPECT_ERROR(results[2], E_IO);
    end_case(text("first"));
}

static void successor_fences_offer(void)
{
    begin_case(0);
    start_offer(2, 2, 0, text("owner"), NO_ORIGIN);
    await_syncs();
    depose(2);
    OK(write_file(on(1), "file", 0, text("newer")));
    start_offer(2, 2, 0, text("older"), NO_ORIGIN);
    await_syncs();
    EXPECT_ERROR(results[2], E_IO);
    end_case(text("newer"));
}

/* The combiner has written the inode last, but with its successor's data. */
static void successor_fences_combiner(void)
{
    begin_case(0);
    depose(1);
    start_offer(2, 2, 0, text("newer"), NO_ORIGIN);
    await_syncs();
    OK(results[2]);
    openers[1].file->nodes = (struct gathering){0};
    OK(opener_write(&openers[1], 0, text("older"), NO_ORIGIN));
    EXPECT_ERROR(opener_sync(&openers[1]), E_IO);
    end_case(text("newer"));
}

static void tokens_fence_offers(void)
{
    begin_case(0);
    start_offer(2, 2, 0, text("newer"), (struct origin){.fence = {9, 6}});
    await_offer();
    start_offer(3, 2, 0, text("older"), (struct origin){.fence = {9, 5}});
    await_syncs();
    OK(results[2]);
    EXPECT_ERROR(results[3], E_STALE_FENCE);
    end_case(text("newer"));
}

static void lost_lock_fences_offer(void)
{
    begin_case(0);
    start_offer(2, 2, 0, text("owner"), NO_ORIGIN);
    await_syncs();
    OK(lock_range(&openers[2], FILE_LOCK_EXCLUSIVE, 0, 9));
    revoke_grants("fcntl");
    OK(lock_range(&openers[1], FILE_LOCK_EXCLUSIVE, 0, 9));
    start_offer(2, 2, 0, text("older"), NO_ORIGIN);
    await_syncs();
    EXPECT_ERROR(results[2], E_STALE_FENCE);
    end_case(text("owner"));
}

static void offer_clears_set_ids(void)
{
    struct file_attributes attributes = {.mode = 06777};
    begin_case(0);
    OK(opener_change(&openers[1], CHANGE_MODE, &attributes, (struct writer){0}, NULL));
    openers[2].user = 1000;
    start_offer(2, 2, 0, text("other"), NO_ORIGIN);
    await_syncs();
    OK(path_describe(on(3), "file", &attributes));
    EXPECT(attributes.mode == 0777);
    end_case(text("other"));
}

static uint64_t count_chunks(void)
{
    struct fs_store_row sum;
    status_of(on(1), &sum);
    return sum.chunks / NODES;
}

/* Node 3 overwrites one of node 2's two chunks, and a part of the other. The first swap fails. */
static void offers_overlap(void)
{
    const struct slice lower = pattern(1, 2 * CHUNK_BYTES), upper = pattern(2, CHUNK_BYTES + 100);
    struct array expected = {0};
    array_add(&expected, upper);
    array_add(&expected, slice_from(lower, upper.bytes));
    begin_case(0);
    const uint64_t chunks = count_chunks();
    delays.puts = 2 * NS_PER_S;
    start_offer(2, 2, 0, lower, NO_ORIGIN);
    await_offer();
    start_offer(3, 2, 0, upper, NO_ORIGIN);
    pause_for(NS_PER_S);
    delays = (struct delays){0};
    OK(path_link(on(1), "file", "second name"));
    await_syncs();
    OK(results[2]);
    OK(results[3]);
    OK(path_remove(on(1), "second name", false));
    struct array found = {0};
    OK(read_file(on(1), "file", &found));
    end_case(slices_equal(array_slice(&found), lower) ? lower : array_slice(&expected));
    EXPECT(count_chunks() == chunks + 2);
    array_free(&expected);
    array_free(&found);
}

/* Each block has a gap, so none is uploaded whole. */
static void long_offer(void)
{
    const struct slice data = pattern(3, 5 * CHUNK_BYTES);
    struct array expected = {0};
    array_add(&expected, data);
    begin_case(0);
    for (uint64_t at = 0; at < data.bytes; at += CHUNK_BYTES) {
        OK(opener_write(&openers[2], at + 10, (struct slice){slice_from(data, at + 10).at, CHUNK_BYTES - 10},
                        NO_ORIGIN));
        memset((uint8_t *)expected.at + at, 0, 10);
    }
    memcpy(expected.at, "again", 5);
    start_offer(2, 2, 0, text("again"), NO_ORIGIN);
    await_syncs();
    OK(results[2]);
    EXPECT(offers_sent == 6); /* the heads need another part */
    end_case(array_slice(&expected));
    array_free(&expected);
}

void scenario_joint_commits(void)
{
    start_cluster(NODES, 16 << 20, false);
    world.delay_of = delay_of;
    world.keeps_order = world.forges_permits = true;
    append_once((struct delays){0});
    append_once((struct delays){.offer = DEADLINE_NEVER});
    append_once((struct delays){.verdict = DEADLINE_NEVER});
    append_once((struct delays){.offer = RPC_PATIENCE + NS_PER_S / 10, .swaps = NS_PER_S});
    late_offer_undoes_nothing();
    new_epoch_fences_offer((struct delays){.offer = 2 * NS_PER_S});
    new_epoch_fences_offer((struct delays){.puts = 2 * NS_PER_S});
    successor_fences_offer();
    successor_fences_combiner();
    tokens_fence_offers();
    lost_lock_fences_offer();
    offer_clears_set_ids();
    offers_overlap();
    long_offer();
    combiner_keeps_its_place();
    expect_no_garbage(on(1), 0);
}
