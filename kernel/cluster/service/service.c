/* The endpoint behind abi/idl/cluster.msg: calls come in under the kernel lock, are worked on by the cluster thread,
 * and answered when what they asked for has happened. */
#include <idl/cluster_codec.h>

#include "../cluster.h"
#include "reach.h"

/* ---- calls, in the caller's context ---- */

static void free_request(struct request *r)
{
    for (uint32_t i = 0; i < IPC_HANDLES_MAX; i++)
        handle_ref_drop(&r->refs[i]);
    if (r->held)
        kfree(r->held, sizeof(*r->held));
    list_remove(&r->node);
    list_remove(&r->cancel_node);
    if (r->op == CLUSTER_OP_KEY)
        memset(r->bytes, 0, TAG_BYTES(r->in.tag)); /* also one that was refused as it came */
    kfree(r, sizeof(*r) + TAG_BYTES(r->in.tag));
}

/* All but the handles, which stay the caller's until nothing can refuse the call. */
static void copy_message(struct request *r, const struct call *c)
{
    r->in.tag = c->tag & ~(uint64_t)(TAG_REMOTE | TAG_FENCED);
    r->in.lent_direction = c->lent_direction;
    r->in.lent_length = c->lent_length;
    memcpy(r->in.words, c->words, sizeof(r->in.words));
    memcpy(r->bytes, call_bytes(c), TAG_BYTES(c->tag));
    r->in.bytes = r->bytes;
    r->in.handles = r->in_handles;
    for (uint32_t i = 0; i < TAG_HANDLES(c->tag); i++)
        r->in_handles[i] = i + 1;
}

static bool binds_to_process(uint32_t op)
{
    return op == CLUSTER_OP_LOCK || op == CLUSTER_OP_SESSION_OPEN || op == CLUSTER_OP_NAME_REGISTER ||
           op == CLUSTER_OP_NODE_OFFER;
}

static bool is_write(uint32_t op)
{
    return op == CLUSTER_OP_PUT || op == CLUSTER_OP_PUT_OWNED || op == CLUSTER_OP_DEL || op == CLUSTER_OP_APPEND ||
           op == CLUSTER_OP_TXN || op == CLUSTER_OP_LOCK || op == CLUSTER_OP_UNLOCK;
}

/* The check of permissions, the only one: what is refused here has done nothing. */
static err_t check_request(struct request *r, struct call *c)
{
    err_t err = permissions_check(&r->permitted, r->op, &r->in);
    if (err == E_OK && binds_to_process(r->op))
        err = cluster_own(c);
    if (err == E_OK && TAG_HANDLES(c->tag))
        err = call_take_handles(c, r->refs);
    return err;
}

static err_t call_came(struct endpoint *e, struct call *c)
{
    const struct permissions *permitted = authority_permissions(&e->object);
    if (!permitted || !c->thread)
        return E_GONE; /* no other node has a handle to this one's service: each has its own */
    if (!call_may_reach(c))
        return E_INTERRUPTED;
    struct request *r = kalloc(sizeof(*r) + TAG_BYTES(c->tag));
    if (!r)
        return E_NO_MEMORY;
    list_init(&r->node);
    list_init(&r->cancel_node);
    r->op = TAG_OP(c->tag);
    r->permitted = *permitted;
    r->serial = c->thread->process->object.serial;
    copy_message(r, c);
    err_t err = check_request(r, c);
    if (err != E_OK) {
        free_request(r);
        return err;
    }
    r->call = c;
    c->context = r;
    if (r->op == CLUSTER_OP_GET && cluster.inbox.gathering) {
        list_append(&cluster.inbox.gathered, &r->node);
        return E_OK;
    }
    list_append(&cluster.inbox.requests, &r->node);
    if (!cluster.inbox.writes_wait || !is_write(r->op))
        cluster_wake();
    return E_OK;
}

static bool call_gave_up(struct endpoint *e, struct call *c)
{
    struct request *r = c->context;
    bool begun = r->taken ? !r->unsent : !is_write(r->op); /* a write in the inbox has done nothing */
    r->call = NULL;
    if (!r->taken) {
        free_request(r);
        return begun;
    }
    list_append(&cluster.inbox.cancelled, &r->cancel_node);
    cluster_wake();
    return begun;
}

static const struct endpoint_handler handler = {
    .request = call_came, .cancelled = call_gave_up, .unused = authority_unused};

void cluster_service_init(void)
{
    list_init(&cluster.inbox.gathered);
    cluster.budget = &root_budget;
    cluster.answer_bytes = kalloc(IPC_BYTES_MAX);
    cluster.log_bytes = phys_to_virt(page_alloc_contiguous(20, 0));
    err_t err = authority_init(cluster.budget, &handler, &cluster.service);
    if (err != E_OK || !cluster.answer_bytes)
        panic("cluster: no memory for the service");
}

/* ---- requests ---- */

struct request *cluster_request(uint64_t token)
{
    list_for_each(node, &cluster.requests)
    {
        struct request *r = container_of(node, struct request, node);
        if (r->token == token)
            return r;
    }
    return NULL;
}

static struct request *next_request(void)
{
    uint64_t flags = cluster_enter();
    struct list *node = list_pop(&cluster.inbox.requests);
    struct request *r = node ? container_of(node, struct request, node) : NULL;
    if (r) {
        r->taken = true;
        r->process_id = PROCESS_ID(cluster.own_number, r->serial); /* not before: the number may be new */
        r->token = ++cluster.next_token;
        list_append(&cluster.requests, &r->node);
    }
    cluster_leave(flags);
    return r;
}

static struct request *next_cancelled(void)
{
    uint64_t flags = cluster_enter();
    struct list *node = list_pop(&cluster.inbox.cancelled);
    cluster_leave(flags);
    return node ? container_of(node, struct request, cancel_node) : NULL;
}

/* Handles in the answer are indices + 1 into its refs; what is not sent is let go of. */
static bool send_answer(struct request *r, struct answer *a)
{
    struct ipc_message m = {.tag = a->msg.tag, .bytes = a->msg.bytes};
    memcpy(m.words, a->msg.words, sizeof(m.words));
    for (uint32_t i = 0; i < TAG_HANDLES(m.tag); i++) {
        m.handles[i] = a->refs[a->handles[i] - 1];
        a->refs[a->handles[i] - 1] = (struct handle_ref){0};
    }
    return call_answer(r->call, &m) == E_OK;
}

bool cluster_answer(struct request *r, err_t err, struct answer *a)
{
    struct answer failed = {.msg = {.tag = TAG(err, 0, 0, 0), .bytes = cluster.answer_bytes}};
    uint64_t flags = cluster_enter();
    bool heard = r->call && send_answer(r, err == E_OK && a ? a : &failed);
    for (uint32_t i = 0; a && i < IPC_HANDLES_MAX; i++)
        handle_ref_drop(&a->refs[i]);
    free_request(r);
    cluster_leave(flags);
    return heard;
}

/* ---- from the node ---- */

void cluster_proposed(void *context, uint64_t token, const struct tables_result *result)
{
    struct request *r = cluster_request(token);
    if (r)
        cluster_finish(r, result);
    else if (!cluster_owner_proposed(token))
        cluster_name_proposed(token);
}

bool cluster_sending(void *context, uint64_t token, bool sends)
{
    struct request *r = cluster_request(token);
    if (!r) /* an owner's */
        return true;
    uint64_t flags = cluster_enter();
    bool wanted = r->call != NULL;
    r->unsent = !sends || !wanted;
    cluster_leave(flags);
    return wanted;
}

/* In the next round, which begins at once. */
static void ask_read_again(struct request *r)
{
    uint64_t flags = cluster_enter();
    r->phase = PHASE_ASK_READ;
    cluster_wake();
    cluster_leave(flags);
}

/* Gets that arrive during a read-index round wait for its end without waking the thread, and then share one. */
static void gather_gets(bool on)
{
    if (cluster.inbox.gathering == on)
        return;
    uint64_t flags = cluster_enter();
    cluster.inbox.gathering = on;
    for (struct list *node; (node = list_pop(&cluster.inbox.gathered));) {
        list_append(&cluster.inbox.requests, node);
        cluster_wake();
    }
    cluster_leave(flags);
}

static bool read_in_flight(void)
{
    for (struct list *node = cluster.requests.prev; node != &cluster.requests; node = node->prev)
        if (container_of(node, struct request, node)->phase == PHASE_READ)
            return true;
    return false;
}

void cluster_readable(void *context, uint64_t token, err_t err)
{
    gather_gets(false);
    struct request *r = cluster_request(token);
    if (r && err == E_OK)
        cluster_read(r);
    else if (r)
        ask_read_again(r);
}

/* ---- a round ---- */

/* This round has sent a write on its way, so the log disk, a peer or a link's timeout will soon cause another. Writes
 * that arrive until then do not wake the thread. They share that round, its frames and its flush. */
bool cluster_round_follows(void)
{
    if (list_empty(&cluster.requests))
        return false;
    const struct request *newest = container_of(cluster.requests.prev, struct request, node);
    return newest->token > cluster.token_before_round && is_write(newest->op) && newest->phase == PHASE_PROPOSED &&
           !newest->unsent;
}

void cluster_service_run(void)
{
    struct request *r;
    cluster.token_before_round = cluster.next_token;
    while ((r = next_cancelled()))
        cluster_cancel(r);
    while ((r = next_request()))
        cluster_begin(r);
    list_for_each_safe(node, &cluster.requests) cluster_recheck(container_of(node, struct request, node));
    gather_gets(read_in_flight());
}
