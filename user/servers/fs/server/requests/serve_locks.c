/* The lock calls of file.msg. Those that must wait go to lock_waiters.c.
 *
 * A lock counts as free once the last handle of its open file is closed, in whatever way. Its server learns of that
 * later, and then needs round trips to release the lock. So no call reports a conflict at its first attempt:
 *   - It waits until this server and those of the holders have finished the file's closes, and tries again.
 *   - A flock leaves the inode before its grant ends. If the inode names no holder for a refusal, all servers are
 * asked.
 *   - A server that does not answer keeps its locks. */
#include "files/uses.h"
#include "journal/journal.h"
#include "server/server.h"

#define QUERIES_MAX 128u /* of other servers, that wait for closes */

static uint32_t query_count;

/* ---- locks of closed files ---- */

static void await_local_closes(uint64_t inode, uint64_t caller, uint64_t deadline)
{
    workers_catch_up(deadline);
    badges_await_closes(inode, caller, deadline);
}

/* 0: it is another message. */
static uint64_t inode_to_await(const struct envelope *envelope)
{
    uint64_t inode = 0;
    if (envelope->header.op == RPC_IS_OPEN && envelope->header.epoch == QUERY_AFTER_CLOSES)
        (void)slice_get(buffer_slice(envelope->body), &inode, sizeof inode);
    return inode;
}

static void query_task(void *envelope)
{
    await_local_closes(inode_to_await(envelope), 0, host_now() + RPC_PATIENCE);
    query_count--;
    rpc_receive(&the_fs, envelope);
}

void serve_peer(struct envelope *envelope)
{
    const uint64_t inode = inode_to_await(envelope);
    if (inode && file_find(&the_fs, inode) && query_count < QUERIES_MAX && task_start(query_task, envelope) == E_OK)
        query_count++;
    else
        rpc_receive(&the_fs, envelope);
}

static void await_remote_closes(uint64_t inode, const struct array *nodes)
{
    const struct rpc_header header = {.op = RPC_IS_OPEN, .epoch = QUERY_AFTER_CLOSES};
    struct buffer *body = buffer_join(SLICE_OF(inode), NO_BYTES);
    struct array calls = {0};
    struct node_set others = {0};
    EACH (const uint32_t, node, *nodes) {
        if (*node != the_fs.node)
            node_set_add(&others, *node);
    }
    rpc_wait_nodes(&the_fs, header, body, &others, RPC_PATIENCE, &calls);
    rpc_end_each(&the_fs, &calls);
    buffer_drop(body);
}

static err_t find_holders(const struct opener *o, struct range_lock wanted, struct array *nodes)
{
    wanted.server = the_fs.incarnation;
    wanted.opener = o->id;
    mutex_lock(&o->file->mutex);
    const err_t err = locks_holders(o->file, &wanted, nodes);
    mutex_unlock(&o->file->mutex);
    return err;
}

static err_t await_holders(const struct opener *o, struct range_lock wanted)
{
    struct array nodes = {0};
    await_local_closes(o->file->id, o->id, host_now() + PATIENCE);
    const err_t err = find_holders(o, wanted, &nodes);
    await_remote_closes(o->file->id, &nodes);
    array_free(&nodes);
    return err;
}

static bool has_no_holder(const struct opener *o, struct range_lock wanted)
{
    struct array nodes = {0};
    const bool has_none = find_holders(o, wanted, &nodes) == E_OK && !nodes.bytes;
    array_free(&nodes);
    return has_none;
}

static err_t try_after_closes(struct opener *o, struct range_lock lock, uint64_t task)
{
    uint64_t unused;
    if (await_holders(o, lock) != E_OK)
        return E_AGAIN;
    const err_t err = opener_lock(o, &lock, LOCK_TRY, task);
    if (err != E_AGAIN || lock.owner != FILE_LOCK_FLOCK || !has_no_holder(o, lock))
        return err;
    (void)uses_find(&the_fs, QUERY_AFTER_CLOSES, task, SLICE_OF(o->file->id), &unused);
    return opener_lock(o, &lock, LOCK_TRY, task);
}

/* ---- the calls ---- */

static struct range_lock make_lock(uint32_t type, uint64_t owner, uint64_t first, uint64_t last)
{
    return (struct range_lock){
        .owner = owner, .first = first, .last = last, .type = (uint8_t)smaller(vfs_lock_type(type), UINT8_MAX)};
}

err_t serve_lock(struct request *r, const struct file_lock_in *in, struct file_lock_out *out)
{
    struct range_lock lock = make_lock(in->type, in->owner, in->first, in->last);
    struct writer writer;
    TRY(request_writer(r, lock.type == FILE_LOCK_EXCLUSIVE, &writer));
    const uint64_t task = writer.task;
    struct opener *o = badge_opener(r->badge);
    if (lock.type == FILE_LOCK_EXCLUSIVE && in->owner != FS_LOCK_MAPPING && !o->file->inode.value->snapshot)
        TRY(journal_lock(&the_fs, writer, o->file->id));
    TRY(badge_note_lock(r->badge, &lock));
    badges_await_closes(o->file->id, o->id, host_now() + PATIENCE); /* saves a refused attempt */
    err_t err = opener_lock(o, &lock, LOCK_TRY, task);
    if (err == E_AGAIN && !in->wait)
        err = try_after_closes(o, lock, task);
    if (!err && vfs_lock_type(in->type) != FILE_LOCK_EXCLUSIVE)
        lock_waiters_wake();
    if (err != E_AGAIN || !in->wait)
        return err;
    return lock_waiters_add(r, lock, task);
}

err_t serve_lock_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out)
{
    const struct range_lock wanted = make_lock(in->type, in->owner, in->first, in->last);
    struct writer writer;
    TRY(request_writer(r, false, &writer));
    const uint64_t task = writer.task;
    struct opener *o = badge_opener(r->badge);
    struct range_lock lock = wanted;
    TRY(opener_lock(o, &lock, LOCK_TEST, task));
    if (lock.type != FILE_UNLOCKED && await_holders(o, wanted) == E_OK) {
        lock = wanted;
        TRY(opener_lock(o, &lock, LOCK_TEST, task));
    }
    *out = (struct file_lock_test_out){lock.type, lock.owner, lock.first, lock.last};
    return E_OK;
}
