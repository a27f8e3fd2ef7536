/* An accept leaves its proposer with a quorum's promise for the next ballot. The next writer can ask for that promise.
 *
 * 1. At most one server has the promise. It forgets the promise before it uses it or hands it over, so no ballot gets
 *    two values. If the answer is lost, nobody has it.
 * 2. The ballot still names its first proposer, which never chooses that round itself (register.c).
 * 3. The promise may have been overtaken. The accept then fails, as it would for the first proposer.
 * 4. A request marks the register as *wanted*, so that its last writer queues for the next change (queues.h).
 * 5. A promise is *taken* once a server has begun a change with it. Others then wait briefly for that change. */
#include "quorum/handover.h"

/* NULL unless the cached value has that ballot. */
static struct value *cached_under(struct fs *fs, uint64_t id, struct paxos_ballot ballot)
{
    struct value *cached = register_cached(fs, id);
    if (cached && paxos_compare(cached->ballot, ballot) == 0)
        return cached;
    value_drop(cached);
    return NULL;
}

static err_t ask(struct fs *fs, uint32_t node, const struct value *value)
{
    ASSERT(node != fs->node);
    struct call call;
    struct event answered = {0};
    const struct handover request = {value->ballot, value->history.version};
    struct buffer *body = buffer_join(SLICE_OF(request), NO_BYTES);
    rpc_start(fs, &call, &answered, node, (struct rpc_header){.op = RPC_HAND_OVER, .object = value->id}, body);
    const err_t err = rpc_wait(&call, host_now() + rpc_patience(fs, node));
    rpc_end(fs, &call);
    buffer_drop(body);
    if (err == E_TIMED_OUT)
        node_set_add(&fs->rpc->suspects, node);
    return err;
}

/* Blocks while another task of this server proposes, as a swap would. */
static err_t check_here(struct fs *fs, const struct value *value, bool *has_promise)
{
    const uint64_t deadline = host_now() + HEDGE_DELAY;
    while (register_is_claimed(fs, value->id) && host_now() < deadline)
        host_wait(&fs->registers->unclaimed, deadline);
    struct value *cached = register_cached(fs, value->id);
    if (!cached)
        return E_OK;
    const bool is_own = value_writer(value) == fs->node;
    err_t err = E_OK;
    *has_promise = cached->promised && value_same(cached, value);
    if (cached->history.version > value->history.version)
        err = E_CONFLICT;
    else if (is_own && (cached->is_wanted || (cached->is_taken && !cached->promised)))
        err = E_BUSY;
    else if (*has_promise)
        cached->is_taken = true;
    value_drop(cached);
    return err;
}

err_t handover_request(struct fs *fs, const struct value *value)
{
    const uint32_t writer = value_writer(value);
    bool has_promise = false;
    TRY(check_here(fs, value, &has_promise));
    if (has_promise || !writer || writer == fs->node || value->ballot.epoch != fs->roster->epoch)
        return E_OK;
    if (rpc_lags(fs, writer, value->id))
        return E_OK;
    const err_t err = ask(fs, writer, value);
    struct value *cached = err ? NULL : cached_under(fs, value->id, value->ballot);
    if (cached) {
        cached->promised = true;
        cached->promised_at = host_now();
    }
    value_drop(cached);
    return err == E_CONFLICT || err == E_BUSY ? err : E_OK;
}

static err_t hand_over(struct fs *fs, struct value *cached, struct handover request)
{
    cached->is_wanted = true;
    if (cached->history.version > request.version)
        return E_CONFLICT;
    if (register_is_claimed(fs, cached->id) || (cached->is_taken && cached->history.version == request.version))
        return E_BUSY;
    if (!cached->promised || paxos_compare(cached->ballot, request.accepted) != 0)
        return E_NOT_FOUND;
    cached->promised = false;
    cached->is_taken = true;
    return E_OK;
}

err_t handover_serve(struct fs *fs, const struct envelope *request)
{
    struct handover body;
    if (!slice_get(buffer_slice(request->body), &body, sizeof body))
        return E_BAD_MESSAGE;
    node_set_remove(&fs->rpc->suspects, request->node);
    struct value *cached = register_cached(fs, request->header.object);
    err_t err = E_NOT_FOUND;
    if (cached)
        err = hand_over(fs, cached, body);
    value_drop(cached);
    return err;
}
