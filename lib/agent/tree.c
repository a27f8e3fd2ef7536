/* One member of a step's tree. The rules are in <agent/agent.h>.
 *
 * The root has no parent, so what it would send up becomes its events. What a member only has to summarize (ranks that
 * have succeeded, the limit, the demand, and that it is done) becomes a frame when the host asks for output. A busy
 * link therefore carries fewer of those, and they never overtake the output or the failure that came before them. */
#include "frames.h"

#include <abi/info.h>
#include <abi/signal.h>
#include <agent/host.h>
#include <base/compare.h>
#include <string.h>

#define PART_BYTES      (60u << 10) /* with its header, it fits one message between nodes */
#define CONGESTED_BYTES (128u << 10)

/* What this agent or a child's subtree has brought to the current round. */
struct arrival {
    struct frame_queue parts;
    uint32_t purpose;
    bool is_complete;
};

struct child {
    uint32_t first, count;
    struct frame_reader reader;
    struct frame_queue output;
    struct arrival arrival;
    struct agent_demand demand;
    bool is_gone; /* done or lost */
};

struct agent {
    struct agent_plan plan;
    bool is_root, has_plan, is_killed, is_in_round, has_finished, has_said_done;
    struct frame_reader reader; /* of the parent's bytes */
    struct frame_queue up, events;
    struct frame *current; /* of the last event */
    struct child *children;
    uint32_t child_count, gone_count, arrived_count;
    struct arrival arrival;
    struct agent_event succeeded;
    struct agent_limit limit;
    struct agent_demand demand; /* of its own ranks */
    uint32_t continuations;     /* how often SIGCONT has come */
    bool is_stopped;            /* the root has sent or reported a stop since then */
    bool has_new_limit, has_new_demand;
};

/* ---- sending ---- */

static void add_event(struct frame_queue *queue, const struct agent_event *event)
{
    struct frame *frame = frame_of_event(event);
    frame_queue_add(queue, frame);
    frame_release(frame);
}

static bool is_input(enum agent_kind kind)
{
    return kind == AGENT_INPUT || kind == AGENT_INPUT_END || kind == AGENT_INPUT_LATE;
}

static bool concerns(const struct agent_event *event, uint32_t first, uint32_t count, const struct agent_demand *demand)
{
    if (event->kind == AGENT_SIGNAL && event->position != AGENT_ALL)
        return event->position >= first && event->position - first < count;
    return !is_input(event->kind) || demand->slowest != AGENT_NO_READER;
}

static void note_signal(struct agent *a, uint32_t number)
{
    if (number == SIGNAL_KILL) {
        a->is_killed = true;
    } else if (number == SIGNAL_CONT) {
        a->continuations++;
        a->is_stopped = false;
    } else if (number == SIGNAL_TSTP || number == SIGNAL_TTIN || number == SIGNAL_TTOU) {
        a->is_stopped = true;
    }
}

static void pass_down(struct agent *a, struct frame *frame, const struct agent_event *event)
{
    if (event->kind == AGENT_SIGNAL && event->position == AGENT_ALL)
        note_signal(a, event->number);
    for (struct child *c = a->children; c < a->children + a->child_count; c++)
        if (!c->is_gone && concerns(event, c->first, c->count, &c->demand))
            frame_queue_add(&c->output, frame);
    if (!a->is_root && !a->has_finished && concerns(event, a->plan.first, 1, &a->demand))
        frame_queue_add(&a->events, frame);
}

static void broadcast(struct agent *a, const struct agent_event *event)
{
    struct frame *frame = frame_of_event(event);
    ASSERT(a->is_root);
    pass_down(a, frame, event);
    frame_release(frame);
}

static bool is_done(const struct agent *a)
{
    return a->has_finished && a->gone_count == a->child_count;
}

static bool has_summary(const struct agent *a)
{
    return !a->has_said_done && (a->succeeded.number || a->has_new_limit || a->has_new_demand || is_done(a));
}

static void summarize(struct agent *a)
{
    if (!has_summary(a))
        return;
    if (a->succeeded.number)
        add_event(&a->up, &a->succeeded);
    a->succeeded = (struct agent_event){.kind = AGENT_SUCCEEDED};
    if (a->has_new_limit)
        add_event(&a->up, &(struct agent_event){.kind = AGENT_LIMIT, .limit = a->limit});
    if (a->has_new_demand)
        add_event(&a->up, &(struct agent_event){.kind = AGENT_DEMAND, .demand = agent_demand(a)});
    a->has_new_limit = a->has_new_demand = false;
    a->has_said_done = is_done(a);
    if (a->has_said_done)
        add_event(&a->up, &(struct agent_event){.kind = AGENT_DONE});
}

bool agent_has_output(const struct agent *a, uint32_t link)
{
    if (link == AGENT_PARENT)
        return a->up.bytes || has_summary(a);
    ASSERT(link < a->child_count);
    return a->children[link].output.bytes;
}

size_t agent_take_output(struct agent *a, uint32_t link, void *to, size_t capacity)
{
    ASSERT(link == AGENT_PARENT ? !a->is_root : link < a->child_count);
    if (link != AGENT_PARENT)
        return frame_queue_take(&a->children[link].output, to, capacity);
    summarize(a);
    return frame_queue_take(&a->up, to, capacity);
}

bool agent_is_congested(const struct agent *a)
{
    return a->up.bytes >= CONGESTED_BYTES;
}

bool agent_has_event(const struct agent *a)
{
    return a->is_root ? agent_has_output(a, AGENT_PARENT) : a->events.bytes != 0;
}

/* The terminal stops ranks on many nodes at once, and the root must stop only once for that. */
static bool is_stale_stop(struct agent *a, const struct agent_event *event)
{
    if (event->kind != AGENT_STOPPED)
        return false;
    if (a->is_stopped || event->position != a->continuations)
        return true;
    note_signal(a, event->number);
    return false;
}

bool agent_next(struct agent *a, struct agent_event *event_out)
{
    do {
        frame_release(a->current);
        if (a->is_root && !a->up.bytes)
            summarize(a);
        a->current = frame_queue_pop(a->is_root ? &a->up : &a->events);
        if (!a->current || !frame_decode(a->current, event_out))
            return false;
    } while (is_stale_stop(a, event_out));
    return true;
}

/* ---- the tree ---- */

/* The ranges differ by at most one position, and the first child's begins with the lowest. */
static void make_children(struct agent *a)
{
    uint32_t first = a->plan.first, left = a->plan.count;
    if (!a->is_root) {
        first++;
        left--;
    }
    a->child_count = (uint32_t)smaller(left, a->plan.branches);
    a->children = agent_host_resize(NULL, (a->child_count + 1) * sizeof *a->children);
    for (uint32_t i = 0; i < a->child_count; i++) {
        const uint32_t count = left / (a->child_count - i);
        struct frame *plan = frame_of_plan(&a->plan, first, count);
        a->children[i] = (struct child){.first = first, .count = count};
        frame_queue_add(&a->children[i].output, plan);
        frame_release(plan);
        first += count;
        left -= count;
    }
    ASSERT(!left);
    a->has_plan = true;
}

struct agent *agent_new(void)
{
    struct agent *a = agent_host_resize(NULL, sizeof *a);
    *a = (struct agent){.succeeded = {.kind = AGENT_SUCCEEDED}, .limit = {.phase = AGENT_NO_LIMIT}};
    return a;
}

struct agent *agent_new_root(const struct agent_plan *plan)
{
    struct agent *a = agent_new();
    struct agent_event event;
    ASSERT(plan->first == 0 && plan->count == plan->layout.positions);
    struct frame *frame = frame_of_plan(plan, 0, plan->count);
    const bool is_valid = frame_decode(frame, &event) && frame_decode_plan(&event, &a->plan);
    ASSERT(is_valid);
    frame_release(frame);
    a->is_root = a->has_finished = true;
    a->demand.slowest = AGENT_NO_READER;
    make_children(a);
    return a;
}

static void drop_queues(struct child *c)
{
    frame_queue_clear(&c->output);
    frame_release(c->reader.frame);
    c->reader.frame = NULL;
}

void agent_free(struct agent *a)
{
    for (uint32_t i = 0; i < a->child_count; i++) {
        drop_queues(&a->children[i]);
        frame_queue_clear(&a->children[i].arrival.parts);
    }
    frame_queue_clear(&a->up);
    frame_queue_clear(&a->events);
    frame_queue_clear(&a->arrival.parts);
    frame_release(a->reader.frame);
    frame_release(a->current);
    agent_layout_free(&a->plan.layout);
    agent_host_free(a->plan.sites);
    agent_host_free(a->plan.details);
    agent_host_free(a->children);
    agent_host_free(a);
}

const struct agent_plan *agent_plan(const struct agent *a)
{
    ASSERT(a->has_plan);
    return &a->plan;
}

uint32_t agent_children(const struct agent *a)
{
    return a->child_count;
}

const struct agent_site *agent_child_site(const struct agent *a, uint32_t child)
{
    ASSERT(child < a->child_count);
    return &a->plan.sites[a->children[child].first - a->plan.first];
}

/* ---- signals and faults ---- */

void agent_signal(struct agent *a, uint32_t number, uint32_t position)
{
    broadcast(a, &(struct agent_event){.kind = AGENT_SIGNAL, .number = number, .position = position});
}

bool agent_is_killed(const struct agent *a)
{
    return a->is_killed;
}

static void report_fault(struct agent *a, const struct agent_event *fault)
{
    add_event(&a->up, fault);
    if (a->is_root && !a->is_killed)
        agent_signal(a, SIGNAL_KILL, AGENT_ALL);
}

static void note_demand(struct agent *a, struct agent_demand *of, struct agent_demand demand)
{
    const bool differs = of->at != demand.at || of->bytes != demand.bytes || of->slowest != demand.slowest;
    *of = demand;
    if (differs && !a->is_root)
        a->has_new_demand = true;
}

static void forget_child(struct agent *a, struct child *c)
{
    ASSERT(!c->is_gone && a->gone_count < a->child_count);
    c->is_gone = true;
    a->gone_count++;
    drop_queues(c);
    note_demand(a, &c->demand, (struct agent_demand){.slowest = AGENT_NO_READER});
}

static void lose_child(struct agent *a, uint32_t child, struct agent_event fault)
{
    fault.end.node = agent_child_site(a, child)->node;
    if (a->children[child].is_gone)
        return;
    forget_child(a, &a->children[child]);
    report_fault(a, &fault);
}

void agent_child_ended(struct agent *a, uint32_t child, const struct agent_end *end)
{
    lose_child(a, child, (struct agent_event){.kind = AGENT_LOST, .end = *end});
}

void agent_child_not_started(struct agent *a, uint32_t child, err_t err)
{
    lose_child(a, child, (struct agent_event){.kind = AGENT_NOT_STARTED, .end = {.err = err}});
}

/* ---- rounds ---- */

static void pass_parts(struct agent *a, struct arrival *arrival, uint32_t *purpose)
{
    const struct agent_event part = {.kind = AGENT_PART};
    ASSERT(arrival->is_complete);
    while (arrival->parts.bytes) {
        struct frame *frame = frame_queue_pop(&arrival->parts);
        if (a->is_root)
            pass_down(a, frame, &part);
        else
            frame_queue_add(&a->up, frame);
        frame_release(frame);
    }
    if (arrival->purpose != *purpose)
        *purpose = AGENT_PURPOSES_MIX;
    arrival->is_complete = false;
}

static void arrive(struct agent *a, struct arrival *arrival, uint32_t purpose)
{
    ASSERT(!arrival->is_complete);
    arrival->is_complete = true;
    arrival->purpose = purpose;
    if (++a->arrived_count < (a->is_root ? a->child_count : a->child_count + 1))
        return;
    a->arrived_count = 0;
    if (!a->is_root)
        pass_parts(a, &a->arrival, &purpose);
    for (uint32_t i = 0; i < a->child_count; i++)
        pass_parts(a, &a->children[i].arrival, &purpose);
    const struct agent_event round = {.kind = AGENT_ROUND, .number = purpose};
    if (a->is_root)
        broadcast(a, &round);
    else
        add_event(&a->up, &round);
}

bool agent_enter_round(struct agent *a, uint32_t purpose, const void *data, size_t bytes)
{
    ASSERT(purpose != AGENT_PURPOSES_MIX && a->has_plan && !a->is_root);
    if (a->is_in_round)
        return false;
    a->is_in_round = true;
    for (size_t at = 0; at < bytes; at += PART_BYTES)
        add_event(&a->arrival.parts, &(struct agent_event){.kind = AGENT_PART,
                                                           .data = (const char *)data + at,
                                                           .bytes = smaller(bytes - at, PART_BYTES)});
    arrive(a, &a->arrival, purpose);
    return true;
}

/* ---- input ---- */

struct agent_demand agent_demand(const struct agent *a)
{
    struct agent_demand all = a->demand;
    for (uint32_t i = 0; i < a->child_count; i++) {
        const struct agent_demand *one = &a->children[i].demand;
        all.slowest = smaller(all.slowest, one->slowest);
        if (one->bytes && (!all.bytes || one->at > all.at || (one->at == all.at && one->bytes > all.bytes))) {
            all.at = one->at;
            all.bytes = one->bytes;
        }
    }
    return all;
}

void agent_supply_input(struct agent *a, const void *data, size_t bytes)
{
    broadcast(a, &(struct agent_event){.kind = AGENT_INPUT, .data = data, .bytes = bytes});
}

void agent_end_input(struct agent *a, err_t err)
{
    broadcast(a, &(struct agent_event){.kind = AGENT_INPUT_END, .number = err});
}

void agent_leave_late_readers(struct agent *a)
{
    broadcast(a, &(struct agent_event){.kind = AGENT_INPUT_LATE});
}

/* ---- an agent's reports ---- */

static void count_successes(struct agent *a, uint32_t count, const struct agent_end *usage)
{
    a->succeeded.number += count;
    a->succeeded.end.cpu_ns += usage->cpu_ns;
    a->succeeded.end.peak_bytes = larger(a->succeeded.end.peak_bytes, usage->peak_bytes);
}

void agent_report_output(struct agent *a, uint32_t rank, uint32_t fd, const void *data, size_t bytes)
{
    ASSERT(!a->has_finished);
    add_event(&a->up, &(struct agent_event){
                          .kind = AGENT_OUTPUT, .number = fd, .end = {.rank = rank}, .data = data, .bytes = bytes});
}

void agent_report_end(struct agent *a, const struct agent_end *end)
{
    ASSERT(!a->has_finished);
    if (!end->err && end->cause == EXIT_EXITED && !(end->code & UINT8_MAX))
        count_successes(a, 1, end);
    else
        add_event(&a->up, &(struct agent_event){.kind = AGENT_FAILED, .end = *end});
}

void agent_report_stop(struct agent *a, uint32_t number)
{
    if (!a->has_finished)
        add_event(&a->up, &(struct agent_event){.kind = AGENT_STOPPED, .number = number, .position = a->continuations});
}

void agent_report_notice(struct agent *a)
{
    ASSERT(!a->has_finished);
    add_event(&a->up, &(struct agent_event){.kind = AGENT_NOTICE, .end = {.node = a->plan.sites->node}});
}

void agent_report_not_started(struct agent *a, err_t err)
{
    ASSERT(err && !a->has_finished);
    report_fault(a, &(struct agent_event){.kind = AGENT_NOT_STARTED, .end = {.node = a->plan.sites->node, .err = err}});
}

void agent_report_limit(struct agent *a, struct agent_limit limit)
{
    if (limit.phase >= a->limit.phase)
        return;
    a->limit = limit;
    if (a->is_root)
        broadcast(a, &(struct agent_event){.kind = AGENT_LIMIT, .limit = limit});
    else
        a->has_new_limit = true;
}

void agent_report_demand(struct agent *a, struct agent_demand demand)
{
    if (!a->has_finished)
        note_demand(a, &a->demand, demand);
}

void agent_finish(struct agent *a)
{
    agent_report_demand(a, (struct agent_demand){.slowest = AGENT_NO_READER});
    a->has_finished = true;
    frame_queue_clear(&a->events);
}

bool agent_may_exit(const struct agent *a)
{
    return a->has_said_done && !a->up.bytes;
}

/* ---- receiving ---- */

static bool receive_from_parent(struct agent *a, struct frame *frame, const struct agent_event *event)
{
    if (!a->has_plan) {
        if (event->kind != AGENT_PLAN || !frame_decode_plan(event, &a->plan))
            return false;
        make_children(a);
        frame_queue_add(&a->events, frame);
        return true;
    }
    if (event->kind == AGENT_PLAN || event->kind > AGENT_LIMIT)
        return false;
    if (event->kind == AGENT_ROUND) {
        if (!a->is_in_round || a->arrival.is_complete)
            return false;
        a->is_in_round = false;
    }
    pass_down(a, frame, event);
    return true;
}

static bool receive_from_child(struct agent *a, struct child *c, struct frame *frame, const struct agent_event *event)
{
    switch (event->kind) {
    case AGENT_PART:
    case AGENT_ROUND:
        if (c->arrival.is_complete)
            return false;
        if (event->kind == AGENT_PART)
            frame_queue_add(&c->arrival.parts, frame);
        else
            arrive(a, &c->arrival, event->number);
        return true;
    case AGENT_LIMIT:
        agent_report_limit(a, event->limit);
        return true;
    case AGENT_DEMAND:
        note_demand(a, &c->demand, event->demand);
        return true;
    case AGENT_SUCCEEDED:
        count_successes(a, event->number, &event->end);
        return true;
    case AGENT_OUTPUT:
    case AGENT_FAILED:
    case AGENT_STOPPED:
    case AGENT_NOTICE:
        frame_queue_add(&a->up, frame);
        return true;
    case AGENT_NOT_STARTED:
    case AGENT_LOST:
        report_fault(a, event);
        return true;
    case AGENT_DONE:
        forget_child(a, c);
        return true;
    default:
        return false;
    }
}

bool agent_receive(struct agent *a, uint32_t link, const void *data, size_t bytes)
{
    ASSERT(link == AGENT_PARENT ? !a->is_root : link < a->child_count);
    struct child *c = link == AGENT_PARENT ? NULL : &a->children[link];
    struct frame_reader *reader = c ? &c->reader : &a->reader;
    const uint8_t *at = data;
    while (!(c && c->is_gone)) { /* the bytes of a lost child can arrive after the news of its loss */
        struct agent_event event;
        struct frame *frame = frame_read(reader, &at, &bytes);
        if (!frame)
            break;
        bool is_valid = frame_decode(frame, &event);
        if (is_valid)
            is_valid = c ? receive_from_child(a, c, frame, &event) : receive_from_parent(a, frame, &event);
        reader->has_failed = !is_valid;
        frame_release(frame);
    }
    return !reader->has_failed;
}
