/* Asks for permits, and serves their recalls. permits.h has the rules. */
#include "files/file.h"
#include "files/joint/joint.h"
#include "quorum/lease.h"

#define READER_REST  4u                      /* times its last wait */
#define CLOSING_TIME (SILENCE + PERMIT_TIME) /* that a new arbiter gets to begin its term */

/* ---- asking ---- */

static bool is_same(struct arbitration a, struct arbitration b)
{
    return memcmp(&a, &b, sizeof a) == 0;
}

static err_t try_become_arbiter(struct file *file, void *context)
{
    const struct arbitration *replaced = context;
    const struct arbitration closing = {file->fs->runs->own, replaced->term, true};
    struct inode next = file->inode;
    if (!is_same(arbitration_of(&next), *replaced))
        return E_OK;
    next.arbiter = SLICE_OF(file->fs->runs->own);
    if (replaced->arbiter.node) {
        arbiter_take_over(file->fs, file->id);
        next.arbiter = SLICE_OF(closing);
    }
    return file_swap(file, &next, UNSEEN);
}

/* Blocks. Another server may be first. */
static err_t become_arbiter(struct file *file, struct arbitration replaced)
{
    mutex_lock(&file->mutex);
    const err_t err = file_retry(file, try_become_arbiter, &replaced);
    mutex_unlock(&file->mutex);
    return err;
}

/* Blocks. */
static err_t find_arbiter(struct file *file)
{
    const uint64_t began_at = host_now();
    const uint32_t recalls = file->permits.recalls;
    if (began_at >= file->permits.arbiter_until) {
        mutex_lock(&file->mutex);
        const err_t err = file_follow(file);
        mutex_unlock(&file->mutex);
        TRY(err);
        if (recalls == file->permits.recalls)
            file->permits.arbiter_until = began_at + PERMIT_TIME;
    }
    if (file->inode.arbiter.bytes)
        return E_OK;
    return become_arbiter(file, arbitration_of(&file->inode));
}

static void keep_whole(struct file *file, uint8_t whole, uint32_t term, uint64_t asked_at)
{
    file->permits.whole = whole;
    file->permits.whole_until = asked_at + PERMIT_TIME;
    file->permits.lease = file->fs->lease->tenure;
    file->permits.term = term;
}

/* Blocks. E_UNREACHABLE: the arbiter is lost or slow. E_TIMED_OUT: it is suspected. Another may have replaced it by
 * then. */
static err_t await_arbiter(struct fs *fs, struct call *call, struct rpc_header header, struct buffer *body)
{
    for (;;) {
        const enum verdict verdict = probes_await(fs, call, header.object);
        if (call->err == E_OK || call->err == E_CONFLICT)
            return call->err;
        if (verdict != SERVER_WORKS)
            return verdict == SERVER_LOST ? E_UNREACHABLE : E_TIMED_OUT;
        if (!call->pending)
            return E_BUSY;
        if (rpc_is_slow(fs, call->node, header.object))
            return E_UNREACHABLE;
        rpc_repeat(fs, call, header, body);
    }
}

/* Blocks. */
static err_t ask(struct file *file, struct arbitration known, struct permit_request request, struct permit_reply *reply)
{
    struct fs *fs = file->fs;
    struct permits *permits = &file->permits;
    const uint64_t asked_at = host_now();
    struct call call;
    struct event answered = {0};
    if (!permits->batch)
        permits->batch = fs_token(fs);
    permits->arbiter = known.arbiter.node;
    request.batch = permits->batch;
    request.run = known.arbiter.run;
    request.term = known.term;
    request.is_closing = known.is_closing;
    struct buffer *body = buffer_join(SLICE_OF(request), NO_BYTES);
    const struct rpc_header header = {.op = RPC_PERMIT, .object = file->id};
    fs->order->requests++;
    rpc_start(fs, &call, &answered, permits->arbiter, header, body);
    const err_t err = await_arbiter(fs, &call, header, body);
    *reply = (struct permit_reply){.term = known.term};
    if (!err)
        (void)slice_get(buffer_slice(call.reply), reply, sizeof *reply);
    permits->reads_from = 0;
    if (request.access == PERMIT_READ && reply->has_waited)
        permits->reads_from = host_now() + smaller(READER_REST * (host_now() - asked_at), HEDGE_DELAY);
    rpc_end(fs, &call);
    buffer_drop(body);
    return err;
}

/* Blocks. */
static err_t refresh(struct file *file)
{
    mutex_lock(&file->mutex);
    const err_t err = file_refresh(file);
    mutex_unlock(&file->mutex);
    return err;
}

/* Blocks. Afterwards file->inode is at least of the permit's term. `whole` is kept only if no recall came meanwhile. */
static err_t take_reply(struct file *file, struct permit_reply reply, uint32_t recalls, uint64_t asked_at)
{
    if (reply.is_recalled)
        file->permits.recalls++;
    if (arbitration_of(&file->inode).term < reply.term)
        TRY(refresh(file));
    const bool is_current = !arbitration_of(&file->inode).is_closing && !term_has_ended(&file->inode, reply.term);
    if (reply.whole && is_current && recalls == file->permits.recalls) {
        keep_whole(file, reply.whole, reply.term, asked_at);
        file->permits.is_sole_writer = reply.is_sole_writer;
    }
    return E_OK;
}

/* Two servers that cannot reach each other would otherwise keep replacing each other before either has its term. */
static bool may_be_replaced(struct arbitration known, uint64_t known_since)
{
    return !known.is_closing || host_now() >= known_since + CLOSING_TIME;
}

/* Blocks. A reader that has held up a writer rests, or polling would turn each write into a commit. The time for
 * which an arbiter works on the request does not count. */
static err_t obtain(struct file *file, struct permit_request request, uint32_t *term)
{
    struct arbitration known = {0};
    struct retry retry = {0};
    uint64_t known_since = 0;
    err_t err = E_OK;
    if (request.access == PERMIT_READ && host_now() < file->permits.reads_from)
        pause_for(file->permits.reads_from - host_now());
    for (;;) {
        struct permit_reply reply;
        TRY(find_arbiter(file));
        const uint64_t asked_at = host_now();
        const uint32_t recalls = file->permits.recalls;
        if (!is_same(known, arbitration_of(&file->inode))) {
            known = arbitration_of(&file->inode);
            known_since = asked_at;
            if (err != E_TIMED_OUT) /* which may be due to this server itself */
                retry.attempts = 0;
        }
        err = ask(file, known, request, &reply);
        *term = reply.term;
        if (!err)
            return take_reply(file, reply, recalls, asked_at);
        if (!retry.attempts)
            retry = retry_for(PATIENCE);
        if (err == E_CONFLICT)
            TRY(refresh(file));
        if (err != E_TIMED_OUT && !is_same(known, arbitration_of(&file->inode)))
            continue;
        if (err == E_UNREACHABLE && known.arbiter.node != file->fs->node && may_be_replaced(known, known_since)) {
            err = become_arbiter(file, known);
            if (!err)
                continue;
            if (err != E_IO) /* which a swap also gives if too many writers have followed it */
                return err;
        }
        if (!retry_again(&retry))
            return E_IO;
    }
}

bool permits_has_whole(const struct file *file, enum permit_access access)
{
    const struct permits *permits = &file->permits;
    return (permits->whole & access) == access && permits->lease == file->fs->lease->tenure &&
           host_now() < permits->whole_until;
}

err_t permit_begin(struct file *file, enum permit_access access, struct permit_range range, struct permit *permit)
{
    ASSERT(access != PERMIT_NONE && range.first <= range.last);
    *permit = (struct permit){file->permits.recalls, file->permits.term};
    file->permits.calls++;
    if (permits_has_whole(file, access))
        return E_OK;
    permit->term = NO_TERM;
    const err_t err = obtain(file, (struct permit_request){.range = range, .access = (uint8_t)access}, &permit->term);
    if (err == E_NO_ENTRY) { /* the inode is gone, and has no writes to order */
        permit->term = NO_TERM;
        return E_OK;
    }
    if (err)
        file->permits.calls--;
    return err;
}

bool permit_end(struct file *file, struct permit permit)
{
    ASSERT(file->permits.calls > 0);
    file->permits.calls--;
    return permit.recalls == file->permits.recalls;
}

void permits_close(struct file *file)
{
    ASSERT(!file->permits.calls && !file->permits.recallers.first);
    if (!file->permits.arbiter)
        return;
    const struct permit_request request = {.batch = fs_token(file->fs), .access = PERMIT_NONE};
    struct buffer *body = buffer_join(SLICE_OF(request), NO_BYTES);
    rpc_notify(file->fs, file->permits.arbiter, (struct rpc_header){.op = RPC_PERMIT, .object = file->id}, body);
    buffer_drop(body);
}

void permits_note_inode(struct file *file, const struct inode *next)
{
    if (!slices_equal(file->inode.arbiter, next->arbiter))
        file->permits.whole = PERMIT_NONE;
}

/* ---- recalls ---- */

/* Rule 4: a call in progress may yet buffer a write under a permit of this batch. */
void permits_end_batch(struct file *file)
{
    if (!file->permits.calls)
        file->permits.batch = 0;
    file->permits.is_declined = false;
    if (file->permits.recallers.first)
        ids_set(&file->fs->queues->awaited, file->id, false);
    for (;;) {
        struct envelope *request = queue_pop(&file->permits.recallers);
        if (!request)
            break;
        rpc_reply(file->fs, request, E_OK, NULL);
    }
}

static void recall_task(struct fs *fs, void *argument)
{
    struct file *file = argument;
    mutex_lock(&file->mutex);
    if (file->permits.recallers.first)
        file_commit(file); /* a failure reaches the writers through `failures` */
    mutex_unlock(&file->mutex);
    file_put(file);
}

static void give_up_permits(struct file *file)
{
    file->permits.recalls++;
    file->permits.whole = PERMIT_NONE;
    file->permits.arbiter_until = 0; /* the recall may be that of a new one */
}

/* Files that the present run has given a term of its own are not concerned. */
static err_t end_earlier_runs(struct fs *fs, uint32_t node, uint32_t run)
{
    err_t err = E_OK;
    EACH_OPEN_FILE (file, fs) {
        const struct arbiter_name arbiter = arbitration_of(&file->inode).arbiter;
        if (arbiter.node != node || arbiter.run == run)
            continue;
        give_up_permits(file);
        if (file->commit_at)
            err = E_BUSY;
    }
    return err;
}

void permits_serve_recall(struct fs *fs, struct envelope *request)
{
    const uint64_t object = request->header.object;
    if (request->header.epoch == RECALL_OF_EARLIER_RUNS) {
        rpc_reply(fs, request, end_earlier_runs(fs, (uint32_t)(object >> 32), (uint32_t)object), NULL);
        return;
    }
    struct file *file = file_find(fs, object);
    fs->order->recalls++;
    if (file)
        give_up_permits(file);
    if (!file || !file->commit_at) {
        rpc_reply(fs, request, E_OK, NULL);
        return;
    }
    const bool has_task = file->permits.recallers.first;
    queue_push(&file->permits.recallers, request);
    if (offer_is_urgent(file)) /* its own offer may be among them */
        combiner_return_offers(fs, file->id);
    if (has_task)
        return;
    ids_set(&fs->queues->awaited, file->id, true);
    file->refs++;
    host_spawn(fs, recall_task, file);
}
