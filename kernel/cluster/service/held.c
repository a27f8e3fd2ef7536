/* Handles of locks. Each is an endpoint of the kernel:
 *
 *   - closing the last one releases the lock;
 *   - a call that names it (TAG_FENCED) is stamped with its fence, while the lock is surely still held;
 *   - a call *to* it (CLUSTER_HELD_WAIT) is answered when the lock is lost (E_STALE_FENCE) or given back (E_GONE);
 *   - CLUSTER_HELD_UNTIL tells until when the lease is sure.
 *
 * A lock is lost when the tables say so: the lease of this node ended. This node learns that late, or while it was cut
 * off not at all; but it knows until when its lease was sure. From then on the processes that hold locks are frozen:
 * until the lease is renewed, and they go on as if nothing had been, or until the loss is known, which is the first
 * that they are told. */
#include <abi/held_until.h>
#include <base/compare.h>
#include <base/sha256.h>

#include "../cluster.h"

#define RECHECK_PAUSE_NS 2000000ull

void cluster_lock_id(struct tables_text name, uint64_t id_out[2])
{
    struct sha256 s;
    uint8_t digest[SHA256_BYTES];
    sha256_begin(&s);
    sha256_add(&s, name.at, name.bytes);
    sha256_end(&s, digest);
    memcpy(id_out, digest, 16);
}

/* ---- the endpoint; kernel lock held ---- */

static err_t held_called(struct endpoint *e, struct call *c)
{
    struct held *h = e->context;
    if (TAG_OP(c->tag) != CLUSTER_HELD_WAIT && TAG_OP(c->tag) != CLUSTER_HELD_UNTIL)
        return E_BAD_SYSCALL;
    if (h->over)
        return h->over;
    if (TAG_OP(c->tag) == CLUSTER_HELD_WAIT)
        list_append(&h->waiters, &c->node);
    else
        (void)call_answer(c, &(struct ipc_message){.tag = TAG(E_OK, 1, 0, 0), .words = {cluster.lease_until_ns}});
    return E_OK;
}

static bool held_cancelled(struct endpoint *e, struct call *c)
{
    list_remove(&c->node);
    return true;
}

static void held_closed(struct endpoint *e)
{
    struct held *h = e->context;
    struct list *node;
    while ((node = list_pop(&h->waiters))) /* calls outlive the handles they came by */
        call_fail(container_of(node, struct call, node), E_GONE);
    if (!h->over)
        tree_remove(&cluster.held, &h->by_fence);
    object_drop(&e->object);
    /* What is over needs no release. What an ending process holds was not let go of on purpose: the tables delay it. */
    if (h->over || (h->serial && cluster_process_ending(h->serial))) {
        kfree(h, sizeof(*h));
        return;
    }
    list_append(&cluster.inbox.dropped, &h->node);
    cluster_wake();
}

static err_t held_fence(struct endpoint *e, struct ipc_fence *out)
{
    const struct held *h = e->context;
    *out = h->fence;
    return h->over ? E_STALE_FENCE : time_now_ns() < cluster.lease_until_ns ? E_OK : E_NO_SESSION;
}

static bool held_freezes(struct endpoint *e)
{
    const struct held *h = e->context;
    return cluster.frozen && !h->over;
}

static const struct endpoint_handler handler = {.request = held_called,
                                                .cancelled = held_cancelled,
                                                .unused = held_closed,
                                                .fence = held_fence,
                                                .freezes = held_freezes};

err_t cluster_held_make(struct request *r, const struct ipc_fence *fence, struct handle_ref *out)
{
    struct held *h = r->held;
    err_t err = endpoint_create_kernel(cluster.budget, &handler, h, false, &h->endpoint);
    if (err != E_OK)
        return err;
    r->held = NULL;
    list_init(&h->waiters);
    h->number = tree_number(fence->value);
    h->by_fence = (struct tree_node){.name = h->number.bytes, .name_bytes = sizeof(h->number)};
    tree_insert(&cluster.held, &h->by_fence);
    tree_mark(&cluster.held, &h->by_fence, !h->for_clients);
    h->ticket = r->ticket;
    h->fence = *fence;
    h->serial = r->serial;
    cluster.held_since = true;
    *out = handle_ref_make(&h->endpoint->object, NULL, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO);
    return E_OK;
}

/* ---- freezing; kernel lock held ---- */

/* Who acts under the lock: the process that acquired it, and those it was given to before they started. Servers that a
 * handle merely passes through go on. */
static bool acts_under(const struct process *p, const struct object *o)
{
    const struct endpoint *e = container_of(o, struct endpoint, object);
    if (o->type != OBJECT_ENDPOINT || e->handler != &handler)
        return false;
    const struct held *h = e->context;
    return !h->over && !h->for_clients && (p->given_lock || (h->serial && p->object.serial == h->serial));
}

static void freeze(struct process *p)
{
    if (handle_any(p, acts_under))
        process_freeze(p);
}

/* One walk however many locks there are. All that are frozen go on, whatever became of their handles meanwhile. */
static void set_frozen(bool frozen)
{
    cluster.frozen = frozen;
    trees_lease_uncertain(frozen);
    budget_each_process(frozen ? freeze : process_thaw);
}

static bool any_held(void)
{
    return (cluster.held.root && cluster.held.root->any_marked) || trees_leased();
}

/* ---- from the cluster thread ---- */

/* The losses of a round share one line of the log, because a lease can end with very many locks. */
static unsigned long long lost_count, last_lost_fence;

static bool is_lost_lock(const struct process *p, const struct object *o)
{
    const struct endpoint *e = container_of(o, struct endpoint, object);
    return o->type == OBJECT_ENDPOINT && e->handler == &handler &&
           ((const struct held *)e->context)->over == E_STALE_FENCE &&
           ((const struct held *)e->context)->serial != p->object.serial;
}

/* A contained tree does not run again after the lock that it was given is lost. */
static void fence_tree(struct process *p)
{
    if ((p->object.budget->flags & BUDGET_CONTAINED) && p->given_lock && handle_any(p, is_lost_lock))
        tree_kill(p->object.budget, EXIT_FENCED, 0);
}

static void end(struct held *h, err_t why)
{
    struct list *node;
    h->over = why;
    tree_remove(&cluster.held, &h->by_fence);
    while ((node = list_pop(&h->waiters)))
        call_fail(container_of(node, struct call, node), why);
    if (why != E_STALE_FENCE)
        return;
    lost_count++;
    last_lost_fence = h->fence.value;
    budget_each_process(fence_tree);
}

void cluster_held_end(uint64_t fence, err_t why)
{
    uint64_t flags = cluster_enter();
    struct tree_node *node = tree_find_number(&cluster.held, fence);
    if (node)
        end(container_of(node, struct held, by_fence), why);
    cluster_leave(flags);
}

/* The locks above this fence have yet to be looked up in the tables. Losing one may close the handles of others, so
 * this is no pointer. */
#define ALL_CHECKED UINT64_MAX
static uint64_t checked_fence = ALL_CHECKED;

static void recheck_slice(void)
{
    const struct tables *t = node_tables(cluster.node); /* NULL: its log is read anew */
    struct tables_request_view view;
    for (uint32_t rows = 0; rows < TABLES_SLICE_ROWS && checked_fence != ALL_CHECKED; rows++) {
        struct tree_node *node = tree_above_number(&cluster.held, checked_fence);
        struct held *h = node ? container_of(node, struct held, by_fence) : NULL;
        checked_fence = h ? h->fence.value : ALL_CHECKED;
        if (h && (!t || node_superseded(cluster.node) || !tables_request(t, h->ticket, &view)))
            end(h, E_STALE_FENCE);
    }
}

void cluster_held_recheck(void)
{
    uint64_t flags = cluster_enter();
    checked_fence = 0;
    recheck_slice();
    cluster_leave(flags);
}

void cluster_held_run(void)
{
    uint64_t until = node_lease_until(cluster.node);
    uint64_t flags = cluster_enter();
    if (node_superseded(cluster.node))
        checked_fence = 0;
    recheck_slice();
    if (checked_fence != ALL_CHECKED) /* a renewed lease does not cover the locks that were lost before it */
        until = smaller(until, cluster.lease_until_ns);
    if (lost_count)
        klog_error(
            "cluster: this node lost a lock: its lease expired, or the lock was revoked (fence %llu; %llu in all)",
            last_lost_fence, lost_count);
    lost_count = 0;
    cluster.lease_until_ns = until;
    bool unsure = any_held() && time_now_ns() >= until;
    if (unsure != cluster.frozen) {
        klog_event(LOG_EVENT_NONE, unsure ? LOG_SEVERITY_WARNING : LOG_SEVERITY_INFO,
                   unsure ? "cluster: the lease may have expired: processes that hold locks are frozen"
                          : "cluster: frozen processes resume");
        set_frozen(unsure);
    } else if (unsure && cluster.held_since) {
        set_frozen(true);
    }
    cluster.held_since = false;
    cluster_leave(flags);
}

uint64_t cluster_held_deadline(void)
{
    uint64_t flags = cluster_enter();
    bool waits = !cluster.frozen && any_held();
    cluster_leave(flags);
    if (checked_fence != ALL_CHECKED)
        return time_now_ns() + RECHECK_PAUSE_NS;
    return waits ? cluster.lease_until_ns : DEADLINE_NEVER;
}
