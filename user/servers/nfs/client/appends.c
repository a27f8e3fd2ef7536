/* Appends. NFS has none: each WRITE names its offset, so two nodes would write at the same end. Appended bytes
 * therefore wait in a *batch*, which has no offset until it is *placed*.
 *
 * 1. A batch is placed under a lock of the cluster. Its holder asks the server for the file's end, writes there, and
 *    releases the lock only when the bytes are durable. A restart of the server so cannot move the end back.
 * 2. A file's batches are placed in order, and each is one user's. A request's bytes are never split between two.
 * 3. Any other use of the file's size or contents first waits for the bytes that were appended before it.
 * 4. Threads of a pool place the batches, so a caller that leaves cannot leave a lock behind.
 * 5. The lock ends with the node's lease, and the server checks no fencing token. So the holder writes only if the lock
 *    is still sure when it knows the end. A WRITE that is delayed beyond the lease can still replace another node's
 *    append. A holder that has lost the lock by the time its bytes are durable therefore reports an error. */
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>

#include "host.h"
#include "opened.h"

#define DELAY_NS    NS_PER_S
#define PLACERS_MAX 32u
#define BATCH_SHARE 8u /* of the limit of unwritten bytes */
#define TOTAL_SHARE 2u

struct batch {
    struct list in_queue;
    struct list files; /* whose position is in it */
    struct inode *inode;
    const struct identity *who;
    uint64_t since_ns;
    uint32_t bytes, capacity;
    bool is_due;
    char *data;
};

static struct list young = LIST_INIT(young), due = LIST_INIT(due); /* each has the oldest first */
static pthread_cond_t has_work = PTHREAD_COND_INITIALIZER, has_placed = PTHREAD_COND_INITIALIZER;
static uint32_t placers, idle_placers;
static uint64_t held_bytes;

static struct batch *batch_of(const struct list *item)
{
    return container_of(item, struct batch, in_queue);
}

/* ---- placing ---- */

static struct batch *next_to_place(void)
{
    list_for_each(item, &due)
    {
        if (!batch_of(item)->inode->is_placing)
            return batch_of(item);
    }
    return NULL;
}

static void placing_thread(void *unused);

/* If no thread can start, the next tick tries again. */
static void wake_placer(void)
{
    if (!next_to_place())
        return;
    if (idle_placers)
        pthread_cond_signal(&has_work);
    else if (placers < PLACERS_MAX && host_start_thread(placing_thread, NULL))
        placers++;
}

/* With the inode's mutex. E_NO_SESSION: the lock may be lost, and nothing is written. */
static err_t write_at_end(const struct batch *b, const struct end_lock *lock, uint64_t *offset_out)
{
    struct inode *inode = b->inode;
    uint32_t count;
    const err_t err = inode_fetch_attributes(inode, b->who);
    *offset_out = inode->bytes;
    TRY(err);
    if (!host_end_is_sure(lock))
        return E_NO_SESSION;
    TRY(writes_add(inode, b->who, *offset_out, b->data, b->bytes, &count));
    TRY(writes_commit(inode));
    return count == b->bytes ? E_OK : E_NO_MEMORY;
}

/* The batch still grows while it first waits for the lock. */
static err_t try_to_place(struct batch *b, uint64_t *offset_out)
{
    struct inode *inode = b->inode;
    const uint64_t fsid = inode->attributes.fsid, fileid = inode->attributes.fileid;
    struct end_lock lock;
    client_leave();
    host_lock_end(fsid, fileid, &lock);
    client_enter();
    if (inode->batch == b) {
        ASSERT(inode->placed_bytes + b->bytes == inode->appended_bytes);
        inode->batch = NULL;
        pthread_cond_broadcast(&has_placed);
    }
    (void)mutex_lock(&inode->mutex);
    const err_t err = write_at_end(b, &lock, offset_out);
    mutex_unlock(&inode->mutex);
    client_leave();
    const bool was_held = host_unlock_end(&lock);
    client_enter();
    if (err || was_held)
        return err;
    host_warn("this node lost its lease during an append, which may have replaced that of another node");
    return E_IO;
}

static void place(struct batch *b)
{
    struct inode *inode = b->inode;
    uint64_t offset;
    err_t err;
    do
        err = try_to_place(b, &offset);
    while (err == E_NO_SESSION);
    if (err)
        writes_note_error(inode, err);
    while (!list_empty(&b->files)) {
        struct opened *o = container_of(list_pop(&b->files), struct opened, in_batch);
        o->position = offset + o->end_in_batch;
    }
    inode->placed_bytes += b->bytes;
}

static void placing_thread(void *unused)
{
    for (client_enter();;) {
        struct batch *b;
        idle_placers++;
        for (b = next_to_place(); !b; b = next_to_place())
            (void)client_wait(&has_work);
        idle_placers--;
        list_remove(&b->in_queue);
        b->inode->is_placing = true;
        wake_placer();
        place(b);
        b->inode->is_placing = false;
        pthread_cond_broadcast(&has_placed);
        held_bytes -= b->capacity;
        inode_release(b->inode);
        free(b->data);
        free(b);
    }
}

void appends_hurry(struct inode *inode)
{
    struct batch *b = inode->batch;
    if (!b || b->is_due)
        return;
    b->is_due = true;
    list_remove(&b->in_queue);
    list_append(&due, &b->in_queue);
    wake_placer();
}

static void hurry_older_than(uint64_t ns)
{
    while (!list_empty(&young) && host_now() - batch_of(young.next)->since_ns >= ns)
        appends_hurry(batch_of(young.next)->inode);
}

void appends_tick(void)
{
    hurry_older_than(DELAY_NS);
    wake_placer();
}

/* ---- waiting ---- */

err_t appends_settle(struct inode *inode)
{
    const uint64_t wanted = inode->appended_bytes;
    appends_hurry(inode);
    while (inode->placed_bytes < wanted)
        TRY(client_wait(&has_placed));
    return E_OK;
}

err_t appends_settle_all(void)
{
    while (held_bytes) {
        hurry_older_than(0);
        TRY(client_wait(&has_placed));
    }
    return E_OK;
}

/* ---- adding ---- */

static uint64_t batch_bytes_max(void)
{
    return the_mount.limits.unwritten_bytes / BATCH_SHARE;
}

static err_t await_capacity(struct inode *inode, const struct identity *who, uint32_t bytes)
{
    for (;;) {
        const struct batch *b = inode->batch;
        if (held_bytes >= the_mount.limits.unwritten_bytes / TOTAL_SHARE)
            hurry_older_than(0);
        else if (b && (b->who != who || b->bytes + bytes > batch_bytes_max()))
            appends_hurry(inode);
        else
            return E_OK;
        TRY(client_wait(&has_placed));
    }
}

static bool reserve(struct batch *b, uint32_t bytes)
{
    if (bytes <= b->capacity)
        return true;
    const uint32_t capacity = (uint32_t)larger(smaller(4ull * b->capacity, batch_bytes_max()), bytes);
    char *data = realloc(b->data, capacity);
    if (!data)
        return false;
    held_bytes += capacity - b->capacity;
    b->data = data;
    b->capacity = capacity;
    return true;
}

static bool begin_batch(struct inode *inode, const struct identity *who, uint32_t capacity)
{
    struct batch *b = calloc(1, sizeof *b);
    if (!b || !reserve(b, capacity)) {
        free(b);
        return false;
    }
    b->inode = inode_hold(inode);
    b->who = who;
    b->since_ns = host_now();
    list_init(&b->files);
    list_append(&young, &b->in_queue);
    inode->batch = b;
    return true;
}

err_t appends_add(struct opened *o, const void *from, uint32_t bytes)
{
    struct inode *inode = o->inode;
    if (!bytes)
        return E_OK;
    TRY(await_capacity(inode, o->who, bytes));
    bool failed;
    if (inode->batch)
        failed = !reserve(inode->batch, inode->batch->bytes + bytes);
    else
        failed = !begin_batch(inode, o->who, bytes);
    if (failed)
        return E_NO_MEMORY;
    struct batch *b = inode->batch;
    memcpy(b->data + b->bytes, from, bytes);
    o->end_in_batch = b->bytes += bytes;
    inode->appended_bytes += bytes;
    list_remove(&o->in_batch);
    list_append(&b->files, &o->in_batch);
    if (b->bytes >= batch_bytes_max() / 2)
        appends_hurry(inode);
    return E_OK;
}
