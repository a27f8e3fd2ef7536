/* Operations on locks, and what becomes of those that wait for one. */
#include <base/compare.h>

#include "service_private.h"

_Static_assert((int)CLUSTER_EXCLUSIVE == TABLES_EXCLUSIVE && (int)CLUSTER_SHARED == TABLES_SHARED &&
                   (int)CLUSTER_SEMAPHORE == TABLES_PERMIT && (int)CLUSTER_ELECTION == TABLES_CANDIDATE &&
                   (int)CLUSTER_BARRIER == TABLES_PARTY,
               "the modes are the tables' own");

static uint32_t lock_mode(const struct request *r, uint32_t asked)
{
    return r->permitted.classes & CLUSTER_MAY_SERVE ? asked & ~CLUSTER_FOR_CLIENTS : asked;
}

static void begin_lock(struct request *r)
{
    DECODE(lock, r)
    if (in.delay_ms > TABLES_DELAY_MAX_NS / 1000000) {
        cluster_answer(r, E_RANGE, NULL);
        return;
    }
    if (!cluster_take_held(r)) {
        cluster_answer(r, E_NO_MEMORY, NULL);
        return;
    }
    r->held->for_clients = in.mode & CLUSTER_FOR_CLIENTS;
    service_propose(r, &(struct tables_op){.kind = TABLES_LOCK,
                                           .lock = {.mode = lock_mode(r, in.mode),
                                                    .try_only = in.try_only != 0,
                                                    .process_id = r->process_id,
                                                    .name = text_of(in.name, in.name_length),
                                                    .permits = in.permits,
                                                    .delay_ns = in.delay_ms * 1000000,
                                                    .under = in.under,
                                                    .value = {in.value, in.value_length}}});
}

static void begin_unlock(struct request *r)
{
    DECODE(unlock, r)
    service_propose(
        r, &(struct tables_op){.kind = TABLES_UNLOCK,
                               .unlock = {in.fence, r->process_id, (r->permitted.classes & CLUSTER_MAY_ADMIN) != 0,
                                          text_of(in.name, in.name_length)}});
}

static void finish_unlock(struct request *r, const struct tables_result *result)
{
    DECODE(unlock, r)
    cluster_held_end(in.fence, E_GONE);
    cluster_answer(r, E_OK, NULL);
}

/* What was granted may be lost again already, unknown to this node: it is told once its lease stands. */
static void granted(struct request *r, uint64_t fence)
{
    if (r->call && time_now_ns() >= cluster.lease_until_ns) {
        r->phase = PHASE_QUEUED;
        r->granted = fence;
        return;
    }
    struct handle_ref ref = {0};
    struct cluster_lock_in in;
    err_t err = cluster_lock_in_decode(&r->in, &in);
    assert(err == E_OK); /* it was when the lock was asked for */
    uint32_t mode = lock_mode(r, in.mode);
    struct ipc_fence stamp = {.value = fence, .shared = mode != TABLES_EXCLUSIVE && mode != TABLES_CANDIDATE};
    cluster_lock_id(text_of(in.name, in.name_length), stamp.lock);
    cluster_guards_see(&stamp);
    uint64_t flags = cluster_enter();
    err = r->call ? cluster_held_make(r, &stamp, &ref) : E_GONE;
    cluster_leave(flags);
    if (err == E_OK) {
        ANSWER_HANDLE(r, lock, ref, .fence = fence, .held = 1);
        return;
    }
    cluster_release_ticket(r, r->ticket);
    cluster_answer(r, err, NULL);
}

static void finish_lock(struct request *r, const struct tables_result *result)
{
    if (result->value) {
        r->ticket = result->ticket;
        granted(r, result->value);
    } else if (!r->call) {
        cluster_release_ticket(r, result->ticket);
        cluster_answer(r, E_OK, NULL);
    } else {
        r->ticket = result->ticket;
        r->phase = PHASE_QUEUED;
    }
}

static bool put_lock(const struct tables_lock_view *lock, uint32_t *used)
{
    struct cluster_lock row = {.fence = lock->fence,
                               .mode = lock->mode,
                               .holders = lock->holders,
                               .waiters = lock->waiters,
                               .node = lock->node,
                               .process_id = lock->process_id,
                               .permits = lock->permits,
                               .delayed = lock->delayed};
    if (*used + sizeof(row) > CLUSTER_LOCK_LIST_ROWS_MAX)
        return false;
    service_copy_text(row.name, sizeof(row.name), lock->name, lock->name_bytes);
    memcpy(service_rows + *used, &row, sizeof(row));
    *used += sizeof(row);
    return true;
}

static void read_lock_list(struct request *r, const struct tables *t)
{
    DECODE(lock_list, r)
    struct tables_lock_view lock;
    struct tables_text at = text_of(in.after, in.after_length), last = at;
    uint32_t used = 0;
    for (; tables_lock_next(t, at, &lock); at = text_of(lock.name, lock.name_bytes)) {
        if (memcmp(lock.name, r->permitted.prefix, smaller(lock.name_bytes, r->permitted.prefix_bytes)) > 0)
            break; /* no later name has the prefix */
        if (!permissions_cover(&r->permitted, lock.name, lock.name_bytes))
            continue;
        if (!put_lock(&lock, &used))
            break;
        last = text_of(lock.name, lock.name_bytes);
    }
    ANSWER(r, lock_list, .last = last.at, .last_length = last.bytes, .rows = service_rows, .rows_length = used);
}

static struct cluster_lock_request request_row(const struct tables_request_view *v)
{
    struct cluster_lock_request row = {.ticket = v->ticket,
                                       .fence = v->fence,
                                       .process_id = v->process_id,
                                       .lock = v->lock,
                                       .under = v->under,
                                       .mode = v->mode,
                                       .node = v->node};
    service_copy_text(row.name, sizeof(row.name), v->lock_name.at, v->lock_name.bytes);
    return row;
}

static void read_request_list(struct request *r, const struct tables *t)
{
    DECODE(request_list, r)
    struct tables_request_view v;
    uint32_t used = 0, room = (uint32_t)(in.rows_length / sizeof(struct cluster_lock_request)), count = 0;
    uint64_t written = 0;
    err_t err = E_OK;
    for (uint64_t at = in.after; !err && count < room && tables_request_next(t, at, &v); at = v.ticket) {
        if (!permissions_cover(&r->permitted, v.lock_name.at, v.lock_name.bytes))
            continue;
        struct cluster_lock_request row = request_row(&v);
        memcpy(service_rows + used, &row, sizeof(row));
        used += sizeof(row);
        count++;
        if (used + sizeof(row) <= ROWS_MAX)
            continue;
        err = service_lend(r, written, (struct tables_text){service_rows, used});
        written += used;
        used = 0;
    }
    if (!err && used)
        err = service_lend(r, written, (struct tables_text){service_rows, used});
    if (err)
        cluster_answer(r, err, NULL);
    else
        ANSWER(r, request_list, .count = count, .revision = tables_requests_revision(t));
}

static void begin_elected_set(struct request *r)
{
    DECODE(elected_set, r)
    service_propose(
        r,
        &(struct tables_op){
            .kind = TABLES_ELECTED_SET,
            .elected_set = {in.fence, r->process_id, text_of(in.name, in.name_length), {in.value, in.value_length}}});
}

static void read_elected(struct request *r, const struct tables *t)
{
    DECODE(elected, r)
    struct tables_lock_view lock;
    if (!tables_lock(t, text_of(in.name, in.name_length), &lock))
        cluster_answer(r, E_NOT_FOUND, NULL);
    else if (lock.mode != TABLES_CANDIDATE)
        cluster_answer(r, E_WRONG_TYPE, NULL);
    else if (!lock.holders)
        cluster_answer(r, E_NOT_FOUND, NULL);
    else
        ANSWER(r, elected, .fence = lock.fence, .process_id = lock.process_id, .revision = tables_applied_index(t) + 1,
               .value = lock.value.at, .value_length = lock.value.bytes);
}

/* Given back or taken away before it was told. */
static bool is_over(const struct request *r)
{
    const struct tables *t = node_tables(cluster.node);
    struct tables_request_view view;
    return r->granted && !(t && tables_request(t, r->ticket, &view));
}

void cluster_locks_run(void)
{
    bool stopped = node_stopped(cluster.node); /* it will hear of no grant any more */
    list_for_each_safe(node, &cluster.requests)
    {
        struct request *r = container_of(node, struct request, node);
        if (r->phase != PHASE_QUEUED)
            continue;
        if (stopped || is_over(r))
            cluster_answer(r, E_NO_SESSION, NULL);
        else if (r->granted)
            granted(r, r->granted);
    }
}

/* ---- events of the tables ---- */

static struct request *waiting_with(uint64_t ticket)
{
    list_for_each(node, &cluster.requests)
    {
        struct request *r = container_of(node, struct request, node);
        if (r->phase == PHASE_QUEUED && r->ticket == ticket)
            return r;
    }
    return NULL;
}

void cluster_event(void *context, const struct tables_event *event)
{
    struct request *r;
    if (event->node != cluster.own_number)
        return;
    if (event->kind == TABLES_EVENT_NAME_GONE) {
        cluster_name_gone(event->ticket);
    } else if (event->kind == TABLES_EVENT_GRANTED && (r = waiting_with(event->ticket))) {
        granted(r, event->fence);
    } else if (event->kind == TABLES_EVENT_LOST && (r = waiting_with(event->ticket))) {
        cluster_answer(r, E_NO_SESSION, NULL);
    } else if (event->kind == TABLES_EVENT_LOST) {
        cluster_held_end(event->fence, E_STALE_FENCE);
    }
}

/* The tables came from a snapshot: what became of those that wait? Who asked for leave to read may not get it any more,
 * and asks again. */
void cluster_replaced(void *context)
{
    const struct tables *t = node_tables(cluster.node); /* NULL: its log is read anew */
    cluster_held_recheck();
    cluster_names_recheck();
    list_for_each_safe(node, &cluster.requests)
    {
        struct request *r = container_of(node, struct request, node);
        struct tables_request_view view;
        if (r->phase == PHASE_READ)
            r->phase = PHASE_ASK_READ;
        if (r->phase != PHASE_QUEUED)
            continue;
        if (!t || !tables_request(t, r->ticket, &view))
            cluster_answer(r, E_NO_SESSION, NULL);
        else if (view.fence)
            granted(r, view.fence);
    }
}

static void begin_lock_limit(struct request *r)
{
    const struct tables *t = cluster.node ? node_tables(cluster.node) : NULL;
    if (t)
        ANSWER(r, lock_limit, .requests = tables_owner_limit(t));
    else
        cluster_answer(r, E_NOT_DELIVERED, NULL);
}

const struct service_op service_lock_limit_op = {.begin = begin_lock_limit};
const struct service_op service_lock_op = {.begin = begin_lock, .finish = finish_lock};
const struct service_op service_unlock_op = {.begin = begin_unlock, .finish = finish_unlock};
const struct service_op service_lock_list_op = {.begin = service_ask_read, .read = read_lock_list};
const struct service_op service_request_list_op = {.begin = service_ask_read, .read = read_request_list};
const struct service_op service_elected_set_op = {.begin = begin_elected_set};
const struct service_op service_elected_op = {.begin = service_ask_read, .read = read_elected};
