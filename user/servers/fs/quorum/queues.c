#include "quorum/queues.h"
#include "quorum/handover.h"
#include "quorum/lease.h"

#define WAIT_LIMIT    (RPC_PATIENCE / 2) /* of one request */
#define CHANGE_PHASES 5u                 /* that a change takes, each within the patience with a replica */
#define STARVED_TIME  (PATIENCE / 2)
#define KEEPER_TICK   (NS_PER_S / 4)
#define COURTESY      (3 * NS_PER_S) /* for which an operation waits for starved servers, in all its queues */
#define MOVED_TIME    (PATIENCE / 2)
#define PASSED_OVER   0u /* in place of the call that a server gives up */

static_assert(WAIT_LIMIT + 2 * KEEPER_TICK < RPC_PATIENCE, "a keeper answers in time");

struct PACKED queue_request {
    uint64_t front_time;
    uint64_t age; /* of its operation */
};

struct waiter {
    struct envelope *request;
    uint64_t front_time, rejected_at;
    int64_t since; /* when its operation first queued, which may be before this server started */
};

struct place {
    uint64_t id, until;
    uint64_t call; /* that was granted */
    uint32_t keeper;
};

struct kept_queue {
    uint64_t id;
    uint32_t front; /* the node, or 0 */
    uint64_t front_call, front_until;
    struct waiter granted;   /* without its request */
    struct array waiters;    /* the oldest operation last */
    uint32_t passed_over_by; /* the last server that has said so */
    uint64_t moved_until;    /* another replica keeps it until then */
};

/* ---- the caller ---- */

static void tell_keeper(struct fs *fs, uint32_t keeper, uint64_t id, uint64_t call)
{
    struct buffer *body = buffer_join(SLICE_OF(call), NO_BYTES);
    rpc_notify(fs, keeper, (struct rpc_header){.op = RPC_QUEUE, .object = id}, body);
    buffer_drop(body);
}

static err_t ask(struct fs *fs, uint32_t keeper, uint64_t id, struct queue_places *places)
{
    struct call call;
    struct event answered = {0};
    const uint64_t phase = larger(rpc_quorum_patience(fs, id), 2 * rpc_quorum_peak(fs, id));
    struct queue_request request = {CHANGE_PHASES * phase, host_now() - places->since};
    if (places->is_starved || (rpc_is_distant(fs, id) && ids_contain(array_slice(&fs->queues->awaited), id)))
        request.age += STARVED_TIME;
    struct buffer *body = buffer_join(SLICE_OF(request), NO_BYTES);
    rpc_start(fs, &call, &answered, keeper, (struct rpc_header){.op = RPC_QUEUE, .object = id}, body);
    buffer_drop(body);
    const err_t err = rpc_wait_unless_lagging(fs, &call, id);
    const struct place place = {id, host_now() + FRONT_TIME, call.id, keeper};
    if (!err) {
        array_add(&places->held, SLICE_OF(place));
        ids_set(&fs->queues->fronts, id, true);
    }
    if (call.pending) /* or the others would wait for a front that nobody uses */
        tell_keeper(fs, keeper, id, call.id);
    rpc_end(fs, &call);
    return err;
}

/* Rule 4. Leaves the queues of that id and all higher ones. */
static void leave_from(struct fs *fs, struct queue_places *places, uint64_t id)
{
    while (places->held.bytes) {
        const struct place last = ((const struct place *)places->held.at)[places->held.bytes / sizeof last - 1];
        if (last.id < id)
            return;
        tell_keeper(fs, last.keeper, last.id, last.call);
        ids_set(&fs->queues->fronts, last.id, false);
        places->held.bytes -= sizeof last;
    }
}

void queues_leave(struct fs *fs, struct queue_places *places)
{
    leave_from(fs, places, 0);
    array_free(&places->held);
    *places = (struct queue_places){0};
}

bool queues_has_others(const struct fs *fs, const struct queue_places *places)
{
    return fs->queues->fronts.bytes / sizeof(uint64_t) > places->held.bytes / sizeof(struct place);
}

bool queues_await_front(struct fs *fs, struct queue_places *places, uint64_t id)
{
    EACH (const struct place, place, places->held) {
        if (place->id == id && host_now() < place->until)
            return false;
    }
    leave_from(fs, places, id);
    if (ids_contain(array_slice(&fs->queues->fronts), id) || fs->lease->is_cut_off)
        return false;
    const struct placement placement = rpc_place(fs, id);
    if (!places->since)
        places->since = host_now();
    for (uint32_t i = 0; i < placement.count; i++) {
        const uint32_t keeper = placement.replicas[i].node;
        err_t err = E_AGAIN;
        while (err == E_AGAIN && !rpc_lags(fs, keeper, id)) {
            err = ask(fs, keeper, id, places);
            if (err == E_AGAIN && !register_reaches_majority(fs, id))
                return false;
        }
        if (!err)
            return true;
        if (i + 1 < placement.count && rpc_is_slow(fs, keeper, id))
            tell_keeper(fs, keeper, id, PASSED_OVER);
    }
    return false;
}

/* Blocks. E_CONFLICT: the value is stale. Without the promise only a read tells that, and it costs less than a prepare
 * phase in vain. */
static err_t check_current(struct fs *fs, const struct value *value)
{
    struct value *newest = register_cached(fs, value->id);
    if (!newest || !newest->promised) {
        value_drop(newest);
        TRY(register_read(fs, value->id, &newest));
    }
    const bool is_current = value_same(newest, value);
    value_drop(newest);
    return is_current ? E_OK : E_CONFLICT;
}

err_t queues_admit(struct fs *fs, struct queue_places *places, const struct value *value)
{
    if (!value_writer(value) || value_writer(value) == fs->node) {
        const err_t rival = handover_request(fs, value);
        if (!rival || rival == E_CONFLICT)
            return rival;
    }
    (void)queues_await_front(fs, places, value->id);
    for (struct retry retry = retry_for(rpc_patience(fs, value_writer(value)));
         ;) { /* for a change that another server has begun */
        struct value *cached = register_cached(fs, value->id);
        if (cached)
            cached->is_wanted = false;
        value_drop(cached);
        const err_t rival = handover_request(fs, value);
        if (rival == E_CONFLICT)
            return rival;
        TRY(check_current(fs, value));
        if (!rival || !retry_again(&retry))
            return E_OK;
    }
}

/* ---- the keeper ---- */

static struct waiter waiter_of(struct envelope *envelope)
{
    struct queue_request request = {0};
    (void)slice_get(buffer_slice(envelope->body), &request, sizeof request);
    return (struct waiter){envelope, smaller(request.front_time, FRONT_TIME), host_now() + WAIT_LIMIT,
                           (int64_t)(host_now() - request.age)};
}

static const struct waiter *next_waiter(const struct kept_queue *q)
{
    return (const struct waiter *)q->waiters.at + q->waiters.bytes / sizeof(struct waiter) - 1;
}

static uint64_t age_of(const struct waiter *waiter)
{
    return host_now() - (uint64_t)waiter->since;
}

/* Rule 2. */
static void shorten_front_time(struct fs *fs, struct kept_queue *q, const struct waiter *waiter)
{
    uint64_t time = waiter->front_time;
    if (!q->front)
        return;
    if (q->granted.front_time > 2 * time || rpc_is_slow(fs, q->front, q->id)) {
        time = HEDGE_DELAY;
        if (age_of(&q->granted) > STARVED_TIME)
            time = larger(time, COURTESY - smaller(age_of(waiter), COURTESY));
    }
    q->front_until = smaller(q->front_until, host_now() + time);
}

static void advance(struct fs *fs, struct kept_queue *q)
{
    if (q->front && host_now() >= q->front_until && q->front != fs->node)
        node_set_add(&fs->rpc->suspects, q->front);
    if (host_now() >= q->front_until || node_set_has(&fs->rpc->suspects, q->front))
        q->front = 0;
    while (!q->front && q->waiters.bytes) {
        const struct waiter *next = next_waiter(q);
        q->waiters.bytes -= sizeof *next;
        if (!node_set_has(&fs->rpc->suspects, next->request->node)) {
            q->front = next->request->node;
            q->front_call = next->request->header.call;
            q->front_until = host_now() + FRONT_TIME;
            q->granted = *next;
        }
        if (q->waiters.bytes)
            shorten_front_time(fs, q, next_waiter(q));
        rpc_reply(fs, next->request, q->front ? E_OK : E_AGAIN, NULL);
    }
}

/* Rules 1 and 5. `given_up` is a call that its server no longer waits for, or 0. */
static void reject_waiters(struct fs *fs, struct kept_queue *q, uint64_t given_up)
{
    struct waiter *kept = q->waiters.at;
    EACH (const struct waiter, waiter, q->waiters) {
        if (host_now() < q->moved_until)
            rpc_reply(fs, waiter->request, E_NOT_FOUND, NULL);
        else if (host_now() >= waiter->rejected_at || waiter->request->header.call == given_up)
            rpc_reply(fs, waiter->request, E_AGAIN, NULL);
        else
            *kept++ = *waiter;
    }
    q->waiters.bytes = (size_t)(kept - (struct waiter *)q->waiters.at) * sizeof *kept;
}

static void drop_unused(struct array *queues)
{
    struct kept_queue *kept = queues->at;
    EACH (struct kept_queue, q, *queues) {
        if (q->front || host_now() < q->moved_until)
            *kept++ = *q;
        else
            array_free(&q->waiters);
    }
    queues->bytes = (size_t)(kept - (struct kept_queue *)queues->at) * sizeof *kept;
}

static void keeper_task(struct fs *fs, void *unused)
{
    for (uint64_t idle_until = host_now() + PATIENCE; fs->queues->kept.bytes || host_now() < idle_until;
         pause_for(KEEPER_TICK)) {
        EACH (struct kept_queue, q, fs->queues->kept) {
            if (q->front && q->waiters.bytes) { /* it may only now turn out to be slow */
                rpc_ping(fs, q->front);
                shorten_front_time(fs, q, next_waiter(q));
            }
            advance(fs, q);
            reject_waiters(fs, q, 0);
            idle_until = host_now() + PATIENCE;
        }
        drop_unused(&fs->queues->kept);
    }
    fs->queues->has_task = false;
}

static struct kept_queue *find_queue(struct fs *fs, uint64_t id)
{
    const struct kept_queue first = {.id = id};
    EACH (struct kept_queue, q, fs->queues->kept) {
        if (q->id == id)
            return q;
    }
    return array_add(&fs->queues->kept, SLICE_OF(first));
}

/* Rule 1. One such server may be slow itself. */
static void note_passed_over(struct kept_queue *q, uint32_t node)
{
    if (q->passed_over_by && q->passed_over_by != node)
        q->moved_until = host_now() + MOVED_TIME;
    q->passed_over_by = node;
}

void queues_serve(struct fs *fs, struct envelope *request)
{
    struct kept_queue *q = find_queue(fs, request->header.object);
    uint64_t given_up = 0;
    node_set_remove(&fs->rpc->suspects, request->node);
    if (request->header.call && request->header.call == fs_peer(fs, request->node)->withdrawn_call) {
        envelope_free(request);
    } else if (request->header.call) {
        const struct waiter waiter = waiter_of(request), *others = q->waiters.at;
        size_t younger = 0;
        while (younger < q->waiters.bytes / sizeof waiter && others[younger].since > waiter.since)
            younger++;
        array_insert(&q->waiters, younger * sizeof waiter, SLICE_OF(waiter));
        shorten_front_time(fs, q, &waiter);
    } else {
        (void)slice_get(buffer_slice(request->body), &given_up, sizeof given_up);
        if (given_up == q->front_call)
            q->front = 0;
        if (given_up == PASSED_OVER)
            note_passed_over(q, request->node);
        else
            fs_peer(fs, request->node)->withdrawn_call = given_up;
        envelope_free(request);
    }
    if ((given_up && given_up != q->front_call) || host_now() < q->moved_until)
        reject_waiters(fs, q, given_up);
    advance(fs, q);
    if (!fs->queues->has_task)
        host_spawn(fs, keeper_task, NULL);
    fs->queues->has_task = true;
}
