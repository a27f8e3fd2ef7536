/* Serves requests in batches, with one commit for each batch. A reply waits until what it reports is durable. */
#include "store/replica.h"
#include "store/store.h"

#define BATCH_REQUESTS 32u
#define REMOUNT_DELAY  SECOND

struct replica {
    struct store store;
    uint64_t mount_after;
    err_t mount_error;
};

static const char *explain(err_t err)
{
    switch (err) {
    case E_CORRUPT:
        return "its index is corrupt";
    case E_NOT_SUPPORTED:
        return "it has a newer format";
    case E_RANGE:
        return "it is too small";
    default:
        return "the disk reports errors";
    }
}

/* A finished ring change has copied all data to the remaining members. A store that it left out can start again as an
 * empty one with a new identity. */
static bool is_obsolete(const struct store *s)
{
    const struct ring *ring = s->fs->ring;
    if (!ring || ring_changing(ring) || ring_has_store(ring, s->id))
        return false;
    if (s->volume)
        return s->volume == ring->volume && s->epoch < ring->epoch;
    return s->corrupt && !members_on_node(&ring->current, s->fs->node);
}

static void prepare_store(struct replica *r)
{
    struct store *s = &r->store;
    if (host_now() < r->mount_after)
        return;
    err_t err = s->db ? E_OK : store_mount(s);
    if (is_obsolete(s))
        err = store_erase(s);
    if (err && err != E_AGAIN && err != r->mount_error)
        host_log(s->fs, "cannot use the data partition: %s", explain(err));
    r->mount_error = err;
    r->mount_after = err ? host_now() + REMOUNT_DELAY : 0;
}

/* Saving an epoch closes the earlier ones: the store rejects their requests from then on, also after a crash. */
static void synchronize_ring(struct store *s)
{
    const struct ring *ring = s->fs->ring;
    if (!ring || !s->db || (s->volume ? s->volume != ring->volume : !ring_has_store(ring, s->id)))
        return;
    if (ring->epoch > s->epoch && ring_has_store(ring, s->id)) {
        store_save_ring(s, ring);
    } else if (ring->epoch < s->epoch) {
        struct buffer *saved = store_load_ring(s);
        ring_learn(s->fs, buffer_slice(saved), false);
        buffer_drop(saved);
    }
}

static struct buffer *make_report(struct store *s)
{
    struct fs *fs = s->fs;
    struct buffer *ring = s->db ? store_load_ring(s) : NULL;
    struct report report = {s->id, s->volume, 0, fs->sweep.swept_epoch, fs->sweep.progress};
    report.flags =
        (s->db ? REPORT_MOUNTED : 0) | (s->in_memory ? REPORT_IN_MEMORY : 0) | (s->corrupt ? REPORT_CORRUPT : 0);
    report.row.node = fs->node;
    report.row.activity = (uint32_t)max64(report.row.activity, fs->sweep.wanted);
    if (fs->rpc.missed_write && !report.row.activity)
        report.row.activity = FS_REPAIR;
    memcpy(report.row.domain, fs->domain, sizeof fs->domain);
    if (s->db) {
        report.row.total_bytes = space_total(s);
        report.row.free_bytes = space_free(s);
        report.row.registers = s->totals.registers;
        report.row.chunks = s->totals.chunks;
    }
    struct buffer *reply = buffer_join(SLICE_OF(report), buffer_slice(ring));
    buffer_drop(ring);
    return reply;
}

static err_t serve(struct store *s, const struct envelope *request, struct buffer **reply)
{
    synchronize_ring(s);
    const struct ring *ring = s->fs->ring;
    if (request->header.op == RPC_REPORT) {
        *reply = make_report(s);
        return E_OK;
    }
    if (!ring || request->header.epoch != ring->epoch) {
        *reply = ring ? ring_encode(ring) : NULL;
        return E_STALE_FENCE;
    }
    if (!s->db)
        return E_IO;
    if (request->header.store != s->id || s->epoch != ring->epoch)
        return E_GONE;
    return request->header.op < RPC_PUT ? acceptor_serve(s, request, reply) : chunks_serve(s, request, reply);
}

static void serve_batch(struct store *s)
{
    struct fs *fs = s->fs;
    struct queue held = {0};
    struct envelope *envelope;
    for (uint32_t i = 0; i < BATCH_REQUESTS && !s->failed && (envelope = queue_pop(&fs->replica.inbox)); i++) {
        struct buffer *reply = NULL;
        host_wake(&fs->replica.drained);
        err_t err = serve(s, envelope, &reply);
        rpc_make_reply(envelope, err, reply);
        if (s->in_transaction || s->failed)
            queue_push(&held, envelope);
        else
            rpc_send(fs, envelope);
    }
    if (s->db)
        store_commit(s);
    while ((envelope = queue_pop(&held))) {
        if (s->failed)
            rpc_make_reply(envelope, E_IO, NULL);
        rpc_send(fs, envelope);
    }
}

static void replica_task(struct fs *fs)
{
    struct replica r = {.store.fs = fs};
    for (;;) {
        while (!fs->replica.inbox.first)
            host_wait(&fs->replica.arrived, DEADLINE_NEVER);
        prepare_store(&r);
        serve_batch(&r.store);
        if (r.store.failed) {
            store_close(&r.store);
            r.mount_after = host_now() + REMOUNT_DELAY;
        }
    }
}

void replica_submit(struct fs *fs, struct envelope *request)
{
    if (fs->replica.inbox.bytes > 2ull * INBOX_BYTES_MAX) {
        rpc_make_reply(request, E_IO, NULL);
        rpc_send(fs, request);
        return;
    }
    if (!fs->replica.started)
        host_spawn(fs, replica_task);
    fs->replica.started = true;
    queue_push(&fs->replica.inbox, request);
    host_wake(&fs->replica.arrived);
}
