/* Asks for permits, and serves their recalls. permits.h has the rules. */
#include "files/file.h"

#define READER_REST 4u /* times its last wait */

struct slice permits_arbiter_part(struct fs *fs)
{
    return fs_has_level(fs, LEVEL_WRITE_PERMITS) ? SLICE_OF(fs->files.as_arbiter) : NO_BYTES;
}

/* ---- asking ---- */

static struct arbiter_name arbiter_of(const struct file *file)
{
    struct arbiter_name name = {0};
    slice_get(file->inode.arbiter, &name, sizeof name);
    return name;
}

static err_t try_become_arbiter(struct file *file, void *replaced)
{
    struct inode next = file->inode;
    if (arbiter_of(file).node != *(const uint32_t *)replaced)
        return E_OK;
    if (next.arbiter.bytes)
        arbiter_take_over(file->fs, file->id);
    next.arbiter = SLICE_OF(file->fs->files.as_arbiter);
    return file_swap(file, &next, UNSEEN);
}

/* Blocks. `replaced` is 0 for a file that has no arbiter. Another server may be first. */
static err_t become_arbiter(struct file *file, uint32_t replaced)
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
            file->permits.arbiter_until = began_at + PERMIT_TERM;
    }
    if (arbiter_of(file).node)
        return E_OK;
    return become_arbiter(file, 0);
}

static void keep_whole(struct file *file, uint8_t whole, uint64_t asked_at)
{
    file->permits.whole = whole;
    file->permits.whole_until = asked_at + PERMIT_TERM;
    file->permits.lease = file->fs->lease.generation;
}

/* Blocks. */
static err_t ask(struct file *file, struct arbiter_name arbiter, struct permit_request request)
{
    struct fs *fs = file->fs;
    struct permits *permits = &file->permits;
    const uint64_t asked_at = host_now();
    const uint32_t recalls = permits->recalls;
    struct call call;
    struct event answered = {0};
    struct permit_reply reply = {0};
    if (!permits->batch)
        permits->batch = fs_token(fs);
    permits->arbiter = arbiter.node;
    request.batch = permits->batch;
    request.run = arbiter.run;
    struct buffer *body = buffer_join(SLICE_OF(request), NO_BYTES);
    rpc_start(fs, &call, &answered, arbiter.node, (struct rpc_header){.op = RPC_PERMIT, .object = file->id}, body);
    const err_t err = rpc_wait(&call, asked_at + PATIENCE);
    if (!err && slice_get(buffer_slice(call.reply), &reply, sizeof reply) && reply.whole && recalls == permits->recalls)
        keep_whole(file, reply.whole, asked_at);
    permits->reads_from = 0;
    if (request.access == PERMIT_READ && reply.has_waited)
        permits->reads_from = host_now() + smaller(READER_REST * (host_now() - asked_at), HEDGE_DELAY);
    rpc_end(fs, &call);
    buffer_drop(body);
    return err;
}

/* Any message from the node ends its silence. */
static bool has_been_silent(struct fs *fs, uint32_t node, uint64_t asked_at)
{
    uint64_t *since = &fs_peer(fs, node)->silent_since;
    if (!*since)
        *since = asked_at;
    return host_now() >= *since + SILENCE;
}

/* Blocks. A reader that has held up a writer rests, or polling would turn each write into a commit. An arbiter is
 * replaced after PATIENCE in any case, since a node can keep sending while its answers are lost. */
static err_t obtain(struct file *file, struct permit_request request)
{
    struct retry retry = retry_for(PATIENCE);
    if (request.access == PERMIT_READ && host_now() < file->permits.reads_from)
        pause_for(file->permits.reads_from - host_now());
    for (;;) {
        TRY(find_arbiter(file));
        const struct arbiter_name arbiter = arbiter_of(file);
        const uint64_t asked_at = host_now();
        const err_t err = ask(file, arbiter, request);
        if (!err)
            return E_OK;
        if (err == E_BUSY || arbiter.node == file->fs->node) {
            if (!retry_again(&retry))
                return E_IO;
        } else if (has_been_silent(file->fs, arbiter.node, asked_at) || !retry_again(&retry)) {
            TRY(become_arbiter(file, arbiter.node));
        }
    }
}

bool permits_has_whole(const struct file *file, enum permit_access access)
{
    const struct permits *permits = &file->permits;
    return (permits->whole & access) == access && permits->lease == file->fs->lease.generation &&
           host_now() < permits->whole_until;
}

err_t permit_begin(struct file *file, enum permit_access access, struct permit_range range, struct permit *permit)
{
    ASSERT(access != PERMIT_NONE && range.first <= range.last);
    err_t err = E_OK;
    *permit = (struct permit){file->permits.recalls};
    file->permits.calls++;
    if (permits_has_whole(file, access))
        return E_OK;
    if (fs_has_level(file->fs, LEVEL_WRITE_PERMITS))
        err = obtain(file, (struct permit_request){.range = range, .access = (uint8_t)access});
    else
        keep_whole(file, PERMIT_WRITE, host_now());
    if (err == E_NO_ENTRY) /* the inode is gone, and has no writes to order */
        return E_OK;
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

/* ---- recalls ---- */

/* Rule 4: a call in progress may yet buffer a write under a permit of this batch. */
void permits_end_batch(struct file *file)
{
    if (!file->permits.calls)
        file->permits.batch = 0;
    for (;;) {
        struct envelope *request = queue_pop(&file->permits.recallers);
        if (!request)
            break;
        rpc_reply(file->fs, request, E_OK, NULL);
    }
}

static void recall_task(struct fs *fs)
{
    struct file *file = fs->files.open;
    while (!file->permits.needs_task)
        file = file->next;
    file->permits.needs_task = false;
    mutex_lock(&file->mutex);
    if (file->permits.recallers.first)
        file_commit(file); /* a failure reaches the writers through `failures` */
    mutex_unlock(&file->mutex);
    file_put(file);
}

void permits_serve_recall(struct fs *fs, struct envelope *request)
{
    struct file *file = file_find(fs, request->header.object);
    if (file) {
        file->permits.recalls++;
        file->permits.whole = PERMIT_NONE;
        file->permits.arbiter_until = 0; /* the recall may be that of a new one */
    }
    if (!file || !file->commit_at) {
        rpc_reply(fs, request, E_OK, NULL);
        return;
    }
    const bool has_task = file->permits.needs_task || file->permits.recallers.first;
    queue_push(&file->permits.recallers, request);
    if (has_task)
        return;
    file->permits.needs_task = true;
    file->refs++;
    host_spawn(fs, recall_task);
}
