/* Questions to all servers of a large cluster, with a merger and a forwarder that are slow, lost or cut off.
 * Queues for a register, with a lost keeper, a server that never leaves, and one whose request comes late. */
#include "files/uses.h"
#include "mappings/kept_states.h"
#include "quorum/broadcast.h"
#include "quorum/queues.h"
#include "sim.h"

enum { FORWARDER = 1, ASKER, OTHER_ASKER, HOLDER, BYSTANDER, MERGER };

static const uint32_t numbers[FEW_MACHINES] = {995, 996, 997, 998, 999, 1000};
static uint32_t questions[FEW_MACHINES + 1]; /* that each node was sent */
static uint32_t deaf_to;                     /* bits of the nodes whose messages do not reach the holder */
static uint8_t lost_op;
static uint64_t answer_delay; /* of the bystander */
static uint64_t queue_delay;  /* of the next request for a place */
static uint64_t inodes[2];
static bool is_done, has_found;

static uint64_t delay_of(uint32_t from, const struct envelope *e)
{
    struct node_set group;
    if (e->header.op == RPC_FORWARD && slice_get(buffer_slice(e->body), &group, sizeof group))
        EXPECT(!node_set_has(&group, number_of(e->node)));
    if ((lost_op && e->header.op == lost_op) || (e->node == HOLDER && deaf_to >> from & 1))
        return DEADLINE_NEVER;
    if (e->header.op == RPC_QUEUE && e->header.call && queue_delay) {
        const uint64_t delay = queue_delay;
        queue_delay = 0;
        return delay;
    }
    if (e->header.op == RPC_IS_OPEN)
        questions[e->node]++;
    return from == BYSTANDER && e->header.op == RPC_REPLY && !e->header.store ? answer_delay : 0;
}

static bool is_open(struct fs *fs, uint64_t inode)
{
    struct array open = {0};
    find_open_inodes(fs, SLICE_OF(inode), &open);
    const bool is_found = ids_contain(array_slice(&open), inode);
    EXPECT(is_found || !open.bytes);
    array_free(&open);
    return is_found;
}

static void ask_about_first(struct fs *fs)
{
    has_found = is_open(fs, inodes[0]);
    is_done = true;
}

static void begin_other_question(void)
{
    pause_for(NS_PER_S);
    memset(questions, 0, sizeof questions);
    is_done = false;
    spawn(on(OTHER_ASKER), ask_about_first);
}

static bool end_other_question(void)
{
    while (!is_done)
        pause_for(NS_PER_MS);
    return has_found;
}

static struct opener hold(const char *path)
{
    struct opener o;
    OK(opener_open(on(HOLDER), path, OPEN_READ, 0, NO_FENCE, &o));
    return o;
}

static void recall_kept_state(struct fs *fs)
{
    struct array staying = {0};
    const struct kept_state_recall recall = {inodes[1], 1};
    kept_states_recall(fs, SLICE_OF(recall), &staying);
    EXPECT(!staying.bytes);
}

static void questions_share_a_round(void)
{
    struct opener o = hold("b");
    EXPECT(!is_open(on(ASKER), inodes[0])); /* the next round must wait */
    memset(questions, 0, sizeof questions);
    is_done = false;
    spawn(on(OTHER_ASKER), ask_about_first);
    spawn(on(BYSTANDER), recall_kept_state);
    EXPECT(is_open(on(ASKER), inodes[1]) && !end_other_question());
    EXPECT(questions[HOLDER] == 1 && questions[BYSTANDER] == 1);
    OK(opener_close(&o));
}

static void late_question_gets_its_own_round(void)
{
    answer_delay = RELAY_PATIENCE * 3 / 4;
    begin_other_question();
    while (!questions[HOLDER])
        pause_for(NS_PER_MS);
    pause_for(10 * NS_PER_MS);
    struct opener o = hold("a");
    EXPECT(!is_done && is_open(on(ASKER), inodes[0]) && !end_other_question());
    OK(opener_close(&o));
    answer_delay = 0;
}

/* For longer than a silent server is waited for. */
static void expect_exact_answers(void)
{
    for (uint64_t end = host_now() + 2 * RESTART_PATIENCE; host_now() < end; pause_for(RESTART_PATIENCE / 2))
        EXPECT(is_open(on(ASKER), inodes[0]) && !is_open(on(ASKER), inodes[1]));
}

static void relays_fail(void)
{
    struct opener o = hold("a");
    lost_op = RPC_FORWARD;
    expect_exact_answers();
    lost_op = 0;
    deaf_to = ~(1u << ASKER);
    expect_exact_answers();
    deaf_to = 1u << ASKER | 1u << MERGER | 1u << FORWARDER;
    expect_exact_answers();
    deaf_to = 0;
    lost_op = RPC_MERGE;
    expect_exact_answers();
    lost_op = 0;
    OK(opener_close(&o));
    await_health(on(ASKER));
}

static void silent_server_is_awaited(void)
{
    uint64_t used;
    deaf_to = ~0u;
    EXPECT(is_open(on(ASKER), inodes[1]));
    EXPECT_ERROR(uses_find(on(ASKER), QUERY_USED, 1, SLICE_OF(inodes), &used), E_IO);
    pause_for(RESTART_PATIENCE);
    EXPECT(is_open(on(ASKER), inodes[1])); /* for as long as it holds its lease */
    world.nodes[HOLDER].lacks_raft = true;
    revoke_lease(HOLDER);
    EXPECT(!is_open(on(ASKER), inodes[1]));
    world.nodes[HOLDER].lacks_raft = false;
    deaf_to = 0;
}

static uint32_t at_front, served;

static void stand_in_queue(struct fs *fs)
{
    struct queue_places places = {0};
    EXPECT(queues_await_front(fs, &places, inodes[0]) && !at_front++);
    pause_for(NS_PER_S); /* the last ones wait for longer than one request may */
    at_front--;
    served++;
    queues_leave(fs, &places);
}

static void withdrawal_overtakes_request(void)
{
    struct queue_places places = {0};
    const uint32_t keeper = machine_of(roster_place(on(ASKER)->roster, inodes[0]).replicas[0].node);
    const uint32_t other = keeper % FEW_MACHINES + 1;
    const uint64_t arrives_at = host_now() + 2 * RPC_PATIENCE;
    queue_delay = arrives_at - host_now();
    EXPECT(queues_await_front(on(other), &places, inodes[0]));
    queues_leave(on(other), &places);
    pause_for(arrives_at + HEDGE_DELAY - host_now());
    const uint64_t began_at = host_now();
    EXPECT(queues_await_front(on(keeper), &places, inodes[0]) && host_now() < began_at + HEDGE_DELAY);
    queues_leave(on(keeper), &places);
    EXPECT(register_reaches_majority(on(other), inodes[0])); /* it no longer avoids the keeper */
}

static void servers_queue(void)
{
    struct queue_places places = {0};
    const uint32_t keeper = machine_of(roster_place(on(ASKER)->roster, inodes[0]).replicas[0].node);
    const uint32_t other = keeper % FEW_MACHINES + 1;
    EXPECT(queues_await_front(on(other), &places, inodes[0]) && on(keeper)->queues->kept.bytes);
    power_off(other);
    for (uint32_t node = 1; node <= FEW_MACHINES; node++)
        if (node != other)
            spawn(on(node), stand_in_queue);
    pause_for(FEW_MACHINES * FRONT_TIME);
    EXPECT(served == FEW_MACHINES - 1);
    power_on(other);
    await_health(on(keeper));
    power_off(keeper);
    stand_in_queue(on(other));
    power_on(keeper);
    await_health(on(other));
    for (uint32_t node = 1; node <= FEW_MACHINES; node++) /* or one may still avoid a merger that was off */
        EXPECT(register_reaches_majority(on(node), inodes[0]));
    pause_for(NS_PER_S);
}

static void expect_refusal(enum rpc_op op, uint32_t epoch, uint64_t inner_op, size_t bytes)
{
    struct call call;
    struct event answered = {0};
    const struct relayed_question question = {.op = inner_op};
    struct buffer *body = buffer_join(SLICE_OF(question), pattern(0, bytes));
    rpc_start(on(ASKER), &call, &answered, number_of(MERGER), (struct rpc_header){.op = op, .epoch = epoch}, body);
    EXPECT_ERROR(rpc_wait(&call, host_now() + RPC_PATIENCE), E_BAD_MESSAGE);
    rpc_end(on(ASKER), &call);
    buffer_drop(body);
}

void scenario_relays(void)
{
    struct file_attributes attributes;
    world.numbers = numbers;
    world.seems_large = true;
    start_cluster(FEW_MACHINES, 16 << 20, false);
    for (uint32_t i = 0; i < 2; i++) {
        OK(write_file(on(ASKER), i ? "b" : "a", 0, pattern(i, 100)));
        OK(path_describe(on(ASKER), i ? "b" : "a", &attributes));
        inodes[i] = attributes.inode;
    }
    await_health(on(ASKER));
    world.delay_of = delay_of;
    servers_queue();
    withdrawal_overtakes_request();
    questions_share_a_round();
    late_question_gets_its_own_round();
    relays_fail();
    silent_server_is_awaited();
    expect_refusal(RPC_FORWARD, 0, RPC_FORWARD, 8);
    expect_refusal(RPC_FORWARD, 0, RPC_RECALL_KEPT_STATES, 8);
    expect_refusal(RPC_MERGE, QUERY_USED_OR_RETIRE, RPC_IS_OPEN, 8);
    expect_refusal(RPC_MERGE, 0, RPC_IS_OPEN, CHUNK_BYTES + 8);
}
