/* The members of one step, their links, and what srun does with its events. */
#include "member.h"

#include <abi/info.h>
#include <abi/signal.h>
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>

#define MESSAGE_BYTES_MAX 65536u

uint64_t seed;
const struct scenario *scenario;
struct outcome outcome;

static struct member *members;
static uint32_t member_count;
static uint32_t *lines_seen; /* by rank */
static bool is_root_busy, is_root_done;
static struct random chance;

uint32_t number_of(const struct member *m)
{
    return (uint32_t)(m - members);
}

uint64_t work(struct member *m, uint64_t ns)
{
    if (number_of(m) && number_of(m) - 1 == scenario->slow_position)
        ns *= scenario->slowness;
    m->busy_until_ns = larger(m->busy_until_ns, now_ns) + ns;
    return m->busy_until_ns;
}

static void after(uint64_t ns, enum action action, uint32_t member, uint32_t number)
{
    schedule((struct happening){.at_ns = now_ns + ns, .action = action, .member = member, .number = number});
}

/* ---- agents begin and end ---- */

static uint32_t position_of(uint32_t node)
{
    uint32_t position = 0;
    while (scenario->nodes[position] != node)
        position++;
    return position;
}

static void start_children(struct member *m)
{
    for (uint32_t link = 0; link < agent_children(m->agent); link++) {
        const uint32_t position = position_of(agent_child_site(m->agent, link)->node);
        struct member *child = &members[position + 1];
        REQUIRE(!child->busy_until_ns, "two members start the agent at position %u", position);
        m->children[link] = position + 1;
        child->parent = number_of(m);
        child->link = link;
        const uint64_t ready_ns = work(child, scenario->prices.agent_ns) + 2 * scenario->prices.latency_ns;
        after(ready_ns - now_ns, AGENT_STARTS, position + 1, 0);
    }
}

/* An agent whose parent has ended is killed once its node knows that. */
static void end_member(struct member *m, uint64_t known_after_ns)
{
    for (uint32_t link = 0; link < agent_children(m->agent); link++)
        after(known_after_ns, NODE_DIES, m->children[link], 0);
    if (number_of(m) != ROOT) {
        after(known_after_ns, CHILD_HAS_ENDED, number_of(m), 0);
        ranks_free(m);
    }
    agent_free(m->agent);
    m->agent = NULL;
}

static void start_agent(struct member *m)
{
    struct member *parent = &members[m->parent];
    is_root_allocating = m->parent == ROOT;
    if (parent->agent && (m->is_lost || number_of(m) - 1 == scenario->unstartable_position))
        agent_child_not_started(parent->agent, m->link, E_NOT_DELIVERED);
    is_root_allocating = false;
    if (parent->agent && !m->is_lost && number_of(m) - 1 != scenario->unstartable_position)
        m->agent = agent_new();
}

/* ---- links ---- */

/* A write waits while its receiver is congested, and bytes for an agent wait until it has started. */
static void send_on(struct member *m, uint32_t link)
{
    const uint32_t to = link == AGENT_PARENT ? m->parent : m->children[link];
    const struct agent *receiver = members[to].agent;
    if (m->is_sending[link] || !receiver || !agent_has_output(m->agent, link) ||
        (link == AGENT_PARENT && agent_is_congested(receiver)))
        return;
    size_t bytes = scenario->message_bytes;
    if (bytes < MESSAGE_BYTES_MAX)
        bytes = 1 + random_below(&chance, (uint32_t)bytes);
    void *data = malloc(bytes);
    ASSERT(data);
    bytes = agent_take_output(m->agent, link, data, bytes);
    if (number_of(m) == ROOT)
        outcome.root_sent_bytes += bytes;
    m->is_sending[link] = true;
    const uint64_t arrival_ns = work(m, bytes * scenario->prices.byte_ns) + scenario->prices.latency_ns;
    schedule((struct happening){arrival_ns, 0, MESSAGE_ARRIVES, number_of(m), link, data, bytes});
}

static struct member *deliver(const struct happening *message)
{
    const struct member *from = &members[message->member];
    const bool goes_up = message->number == AGENT_PARENT;
    struct member *to = &members[goes_up ? from->parent : from->children[message->number]];
    is_root_allocating = number_of(to) == ROOT;
    if (to->agent && from->agent)
        REQUIRE(agent_receive(to->agent, goes_up ? from->link : AGENT_PARENT, message->data, message->bytes),
                "member %u refuses the bytes of member %u", number_of(to), message->member);
    free(message->data);
    after(scenario->prices.latency_ns, LINK_IS_FREE, message->member, message->number);
    return to;
}

/* ---- events ---- */

static void check_line(const struct agent_event *output)
{
    char expected[AGENT_PMI_VALUE_BYTES];
    const uint32_t rank = output->end.rank;
    REQUIRE(rank < scenario->layout.ranks && lines_seen[rank] != UINT32_MAX, "output follows the end of rank %u", rank);
    const size_t bytes = ranks_line(rank, lines_seen[rank]++, expected);
    REQUIRE(bytes == output->bytes && memcmp(expected, output->data, bytes) == 0, "a line of rank %u is wrong", rank);
    is_root_busy = true;
    after(scenario->prices.line_ns, ROOT_IS_FREE, ROOT, 0);
}

static void take_root_event(const struct agent_event *event)
{
    outcome.root_events++;
    outcome.cpu_ns += event->end.cpu_ns;
    if (event->kind == AGENT_OUTPUT) {
        check_line(event);
    } else if (event->kind == AGENT_SUCCEEDED) {
        outcome.succeeded += event->number;
    } else if (event->kind == AGENT_DONE) {
        is_root_done = true;
        outcome.done_ns = now_ns;
    } else if (!outcome.first_failure.kind) {
        outcome.first_failure = *event;
    }
    if (event->kind == AGENT_FAILED) {
        outcome.failed++;
        lines_seen[event->end.rank] = UINT32_MAX;
    }
}

static void take_events(struct member *m)
{
    struct agent_event event;
    while (!(number_of(m) == ROOT && (is_root_busy || is_root_done)) && agent_next(m->agent, &event)) {
        if (number_of(m) == ROOT) {
            take_root_event(&event);
        } else if (event.kind == AGENT_PLAN) {
            m->has_plan = true;
            start_children(m);
            ranks_start(m);
        } else {
            ranks_notice(m, &event);
        }
    }
}

/* Does all that a change of this member allows. */
static void pump(struct member *m)
{
    if (!m->agent)
        return;
    is_root_allocating = number_of(m) == ROOT;
    take_events(m);
    if (number_of(m) != ROOT)
        send_on(m, AGENT_PARENT);
    for (uint32_t link = 0; link < agent_children(m->agent); link++)
        send_on(m, link);
    is_root_allocating = false;
    for (uint32_t link = 0; !agent_is_congested(m->agent) && link < agent_children(m->agent); link++)
        if (members[m->children[link]].agent)
            send_on(&members[m->children[link]], AGENT_PARENT);
    if (!agent_is_congested(m->agent))
        ranks_resume(m);
    if (number_of(m) == ROOT ? is_root_done : agent_may_exit(m->agent) && !m->is_sending[AGENT_PARENT])
        end_member(m, scenario->prices.latency_ns);
}

/* Returns the member that has changed. */
static struct member *happen(const struct happening *h)
{
    struct member *m = &members[h->member], *parent = &members[m->parent];
    is_root_allocating = false;
    switch (h->action) {
    case AGENT_STARTS:
        start_agent(m);
        return parent;
    case MESSAGE_ARRIVES:
        return deliver(h);
    case LINK_IS_FREE:
        m->is_sending[h->number] = false;
        return m;
    case RANK_ACTS:
        if (m->agent)
            ranks_act(m, h->number);
        return m;
    case ROOT_IS_FREE:
        is_root_busy = false;
        return m;
    case CHILD_HAS_ENDED:
        if (parent->agent)
            agent_child_ended(parent->agent, m->link, &(struct agent_end){.err = E_UNKNOWN});
        return parent;
    case NODE_DIES:
        m->is_lost = true;
        if (m->agent)
            end_member(m, h->number ? scenario->prices.loss_ns : scenario->prices.latency_ns);
        return m;
    default:
        if (m->agent)
            agent_signal(m->agent, SIGNAL_KILL, AGENT_ALL);
        return m;
    }
}

/* ---- one step ---- */

static void start_root(void)
{
    struct agent_plan plan = {
        .layout = scenario->layout, .branches = scenario->branches, .count = scenario->layout.positions};
    plan.sites = calloc(plan.count, sizeof *plan.sites);
    ASSERT(plan.sites);
    for (uint32_t i = 0; i < plan.count; i++)
        plan.sites[i].node = scenario->nodes[i];
    is_root_allocating = true;
    members[ROOT].agent = agent_new_root(&plan);
    is_root_allocating = false;
    free(plan.sites);
    start_children(&members[ROOT]);
}

static void check_end(uint64_t allocated_before)
{
    const uint32_t ranks = scenario->layout.ranks;
    const enum agent_kind failure = outcome.first_failure.kind;
    REQUIRE(is_root_done, "the step hangs");
    for (uint32_t i = 0; i < member_count; i++)
        REQUIRE(!members[i].agent, "the agent at position %u runs on", i - 1);
    REQUIRE(allocated_bytes == allocated_before, "memory was not freed");
    REQUIRE(outcome.cpu_ns == (uint64_t)(outcome.succeeded + outcome.failed) * RANK_CPU_NS, "CPU time is missing");
    if (scenario->lost_at_ns || scenario->unstartable_position != NO_FAULT)
        REQUIRE(failure || outcome.succeeded == ranks, "the step succeeds without all its ranks");
    else
        REQUIRE(outcome.succeeded + outcome.failed == ranks, "the ends of some ranks are missing");
    for (uint32_t rank = 0; !failure && rank < ranks; rank++)
        REQUIRE(lines_seen[rank] == scenario->lines || rank == scenario->faulty_rank, "rank %u lacks lines", rank);
}

struct outcome run_step(const struct scenario *given)
{
    const uint64_t allocated_before = allocated_bytes;
    struct happening next;
    scenario = given;
    outcome = (struct outcome){0};
    chance = (struct random){seed};
    now_ns = root_peak_bytes = 0;
    is_root_busy = is_root_done = false;
    member_count = given->layout.positions + 1;
    members = calloc(member_count, sizeof *members);
    lines_seen = calloc(given->layout.ranks, sizeof *lines_seen);
    ASSERT(members && lines_seen);
    start_root();
    if (given->lost_at_ns)
        after(given->lost_at_ns, NODE_DIES, given->lost_position + 1, true);
    if (given->cancel_at_ns)
        after(given->cancel_at_ns, CANCEL, ROOT, 0);
    while (take_next(&next))
        pump(happen(&next));
    check_end(allocated_before);
    outcome.root_peak_bytes = root_peak_bytes;
    free(members);
    free(lines_seen);
    return outcome;
}
