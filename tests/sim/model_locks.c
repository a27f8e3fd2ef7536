/* The model's locks, semaphores, elections and barriers. All requests stand in one queue, by ticket. */
#include "model.h"

static struct model_lock *lock_named(struct tables_text name)
{
    EACH (lock, model.locks) {
        if (is_named(lock->name, name))
            return lock;
    }
    struct model_lock *lock = ADD(model.locks);
    model_copy_name(lock->name, name);
    return lock;
}

static uint32_t count_requests(const struct model_lock *lock, bool holding)
{
    uint32_t count = 0;
    EACH (r, model.requests) {
        if (r->lock == lock && (r->fence != 0) == holding)
            count++;
    }
    return count;
}

static bool may_hold(const struct model_request *r)
{
    uint32_t conflicts = 0;
    EACH (other, model.requests) {
        if (other->lock != r->lock || other->ticket >= r->ticket)
            continue;
        if (other->fence == 0)
            return false;
        if (other->mode != TABLES_SHARED || r->mode != TABLES_SHARED)
            conflicts++;
    }
    return r->lock->delay_ns == 0 && conflicts < (r->mode == TABLES_PERMIT ? r->lock->permits : 1);
}

static void grant_all_possible(struct model_lock *lock)
{
    bool complete = count_requests(lock, false) >= lock->permits;
    lock->exists = lock->delay_ns != 0;
    EACH (r, model.requests) {
        lock->exists |= r->lock == lock;
        if (r->lock == lock && r->fence == 0 && (r->mode == TABLES_PARTY ? complete : may_hold(r))) {
            r->fence = lock->newest_fence = model.next_fence++;
            if (r->ticket != model.index)
                w.s.grants_in_line++;
        }
    }
    if (!lock->exists)
        lock->newest_fence = 0;
}

static struct tables_result remove_request(struct model_request *r)
{
    struct model_lock *lock = r->lock;
    REMOVE(model.requests, r);
    grant_all_possible(lock);
    return succeed(0);
}

static uint64_t kind_of(uint64_t mode)
{
    return mode == TABLES_SHARED ? TABLES_EXCLUSIVE : mode;
}

struct tables_result model_acquire(const struct tables_op *op)
{
    struct model_lock *lock = lock_named(op->lock.name);
    struct model_request r = {.lock = lock,
                              .owner = {op->node, op->lock.process_id},
                              .ticket = model.index,
                              .mode = op->lock.mode,
                              .delay_ns = op->lock.delay_ns};
    uint32_t waiting = count_requests(lock, false);
    if (lock->exists && lock->mode != kind_of(r.mode))
        return refuse(E_WRONG_TYPE);
    if (lock->exists && lock->permits != op->lock.permits && (r.mode != TABLES_PARTY || waiting > 0))
        return refuse(E_CONFLICT);
    lock->mode = kind_of(r.mode);
    lock->permits = op->lock.permits;
    if (op->lock.try_only && !(r.mode == TABLES_PARTY ? waiting + 1 >= lock->permits : may_hold(&r)))
        return refuse(E_BUSY);
    if (model_is_full(7))
        return refuse(E_FULL);
    model_copy_name(r.value, op->lock.value);
    struct model_request *added = ADD(model.requests);
    *added = r;
    grant_all_possible(lock);
    return (struct tables_result){.value = added->fence, .ticket = added->ticket};
}

struct tables_result model_cancel(const struct tables_op *op)
{
    EACH (r, model.requests) {
        if (r->ticket == op->lock_cancel.ticket && r->owner.node == op->node)
            return remove_request(r);
    }
    return refuse(E_NOT_FOUND);
}

struct model_request *model_holder(struct tables_text name, uint64_t fence)
{
    EACH (r, model.requests) {
        if (fence != 0 && r->fence == fence && is_named(r->lock->name, name))
            return r;
    }
    return NULL;
}

static struct tables_result no_holder(struct tables_text name, uint64_t fence)
{
    return refuse(lock_named(name)->newest_fence > fence ? E_STALE_FENCE : E_NOT_FOUND);
}

struct tables_result model_unlock(const struct tables_op *op)
{
    struct model_request *r = model_holder(op->unlock.name, op->unlock.fence);
    if (r == NULL)
        return no_holder(op->unlock.name, op->unlock.fence);
    if (op->unlock.any || is_owner(r->owner, op->node, op->unlock.process_id))
        return remove_request(r);
    return refuse(E_NO_RIGHT);
}

struct tables_result model_elected_set(const struct tables_op *op)
{
    struct model_request *r = model_holder(op->elected_set.name, op->elected_set.fence);
    if (r == NULL)
        return no_holder(op->elected_set.name, op->elected_set.fence);
    if (r->mode != TABLES_CANDIDATE)
        return refuse(E_WRONG_TYPE);
    if (!is_owner(r->owner, op->node, op->elected_set.process_id))
        return refuse(E_NO_RIGHT);
    model_copy_name(r->value, op->elected_set.value);
    return succeed(model.index);
}

static void lose(struct model_request *r, uint64_t least_delay_ns)
{
    uint64_t delay_ns = r->delay_ns > least_delay_ns ? r->delay_ns : least_delay_ns;
    if (r->fence != 0 && delay_ns != 0 && r->mode != TABLES_PARTY) {
        if (r->lock->delay_ns <= delay_ns)
            r->lock->delay_ns = delay_ns;
        r->lock->delayed_until_ns = 0;
        w.s.delays++;
    }
    recorded_request_lost(r);
    remove_request(r);
}

/* By process and then by ticket; at earlier levels by ticket alone. */
static struct model_request *first_request(uint32_t node, uint64_t process, bool holding)
{
    struct model_request *first = NULL;
    EACH (r, model.requests) {
        if (is_owner(r->owner, node, process) && (r->fence != 0) == holding &&
            (first == NULL || (model.level >= LEVEL_SLICED_RELEASE && r->owner.process < first->owner.process)))
            first = r;
    }
    return first;
}

void model_end_requests(uint32_t node, uint64_t process, bool holding, uint64_t least_delay_ns)
{
    for (;;) {
        struct model_request *r = first_request(node, process, holding);
        if (r == NULL || !model_take_from_slice())
            break;
        lose(r, least_delay_ns);
    }
}

static struct model_lock *next_delayed(const char *after)
{
    struct model_lock *next = NULL;
    EACH (lock, model.locks) {
        if (lock->delay_ns != 0 && strcmp(lock->name, after) > 0 &&
            (next == NULL || strcmp(lock->name, next->name) < 0))
            next = lock;
    }
    return next;
}

/* A delay starts at the first renewal after the holder's death. */
void model_run_delays(void)
{
    for (struct model_lock *lock = next_delayed(""); lock != NULL; lock = next_delayed(lock->name)) {
        if (lock->delayed_until_ns == 0) {
            lock->delayed_until_ns = model.now_ns + lock->delay_ns;
        } else if (model.now_ns >= lock->delayed_until_ns) {
            lock->delay_ns = 0;
            grant_all_possible(lock);
        }
    }
}
