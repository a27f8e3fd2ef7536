/* A sweep visits every object of the local store. It copies the object to replicas that lack it, collects it if it is
 * garbage, and drops it if it belongs elsewhere. Repair, rebalancing and scrubbing are all sweeps. */
#include "heal/heal.h"
#include "quorum/chunk.h"

#define SWEEP_INTERVAL (SECOND * 3600 * 6)
#define SCRUB_INTERVAL (SECOND * 3600 * 24 * 7)
#define RETRY_DELAY    (3 * SECOND)

struct sweep {
    struct fs *fs;
    uint64_t store;
    uint32_t epoch;
    bool scrubs;
    bool leading; /* this pass visits the objects whose first replica is here, so that stores start on different ones */
    uint64_t incomplete, damaged;
};

static err_t ask_store(const struct sweep *s, enum rpc_op op, uint64_t object, struct slice body, struct buffer **reply)
{
    struct call call;
    struct event answered = {0};
    struct buffer *request = buffer_join(body, NO_BYTES);
    struct rpc_header header = {.op = (uint8_t)op, .epoch = s->epoch, .store = s->store, .object = object};
    rpc_start(s->fs, &call, &answered, s->fs->node, header, request);
    err_t err = rpc_wait(&call, host_now() + PATIENCE);
    if (!err && reply)
        *reply = buffer_hold(call.reply);
    rpc_end(s->fs, &call);
    buffer_drop(request);
    return err;
}

/* This store as a mask of the object's replicas; 0 if it is none. */
static uint32_t own_replica(const struct sweep *s, uint64_t id)
{
    struct placement placement = ring_place(s->fs->ring, id);
    for (uint32_t i = 0; i < placement.count; i++)
        if (placement.replicas[i].store == s->store)
            return 1u << i;
    return 0;
}

static err_t visit_register(struct sweep *s, uint64_t id)
{
    struct value *value;
    bool complete;
    struct paxos_ballot any = {s->epoch, UINT64_MAX, UINT64_MAX};
    if (!own_replica(s, id))
        return ask_store(s, RPC_PURGE, id, SLICE_OF(any), NULL);
    TRY(register_repair(s->fs, id, &value, &complete));
    s->incomplete += !complete;
    if (!ring_changing(s->fs->ring) && (s->leading || !value->payload.bytes))
        collect_register(s->fs, value);
    value_drop(value);
    return E_OK;
}

/* Returns the replicas that stored it. */
static uint32_t copy_chunk(struct sweep *s, uint64_t id, struct buffer *chunk, uint32_t replicas)
{
    struct fanout put;
    fanout_begin(&put, s->fs, RPC_PUT, id, chunk);
    fanout_send(&put, put.header.epoch == s->epoch ? replicas : 0);
    fanout_wait_all(&put);
    uint32_t stored = fanout_with(&put, E_OK);
    s->fs->sweep.progress.repaired += (uint64_t)__builtin_popcount(stored);
    fanout_end(&put);
    return stored;
}

/* Prefers the local copy, which may be the only one and need not be on a replica. */
static err_t good_copy(struct sweep *s, uint64_t id, struct buffer **chunk)
{
    *chunk = NULL;
    err_t err = ask_store(s, RPC_GET, id, NO_BYTES, chunk);
    if (!err && chunk_is_valid(*chunk, id))
        return E_OK;
    buffer_drop(*chunk);
    if (err && err != E_CORRUPT)
        return err;
    err = chunk_fetch(s->fs, id, chunk);
    return err == E_NOT_FOUND ? E_CORRUPT : err;
}

static err_t replicate_chunk(struct sweep *s, uint64_t id)
{
    struct fanout has;
    struct buffer *chunk;
    uint32_t own = own_replica(s, id);
    uint32_t corrupt = s->scrubs && ask_store(s, RPC_VERIFY, id, NO_BYTES, NULL) == E_CORRUPT ? own : 0;
    fanout_begin(&has, s->fs, own ? RPC_HAS : RPC_VERIFY, id, NULL);
    uint32_t target = has.placement.config.target;
    fanout_send(&has, target);
    fanout_wait_all(&has);
    uint32_t good = fanout_with(&has, E_OK) & ~corrupt;
    uint32_t lacking = fanout_with(&has, E_NOT_FOUND) | fanout_with(&has, E_CORRUPT) | corrupt;
    fanout_end(&has);
    if (lacking) {
        err_t err = good_copy(s, id, &chunk);
        s->damaged += err == E_CORRUPT;
        if (err)
            return err == E_CORRUPT || err == E_NOT_FOUND ? E_OK : err;
        good |= copy_chunk(s, id, chunk, lacking);
    }
    s->incomplete += (target & ~good) != 0;
    if (!own && !(target & ~good))
        return ask_store(s, RPC_DELETE, id, NO_BYTES, NULL);
    return paxos_is_quorum((struct paxos_config){target, target}, good) ? E_OK : E_IO;
}

static err_t visit_chunk(struct sweep *s, const struct chunk_header *chunk, struct inode *owner)
{
    bool is_garbage;
    if (collect_chunk(s->fs, chunk, owner, &is_garbage) == E_IO)
        return E_IO;
    if (!is_garbage)
        return replicate_chunk(s, chunk->id);
    s->fs->sweep.progress.collected++;
    return ask_store(s, RPC_DELETE, chunk->id, NO_BYTES, NULL);
}

static err_t visit_batch(struct sweep *s, bool chunks, struct slice rows, uint64_t *id)
{
    struct inode owner = {0};
    size_t row_bytes = chunks ? sizeof(struct chunk_header) : sizeof(struct packed_id);
    err_t err = E_OK;
    for (; !err && rows.bytes >= row_bytes; rows = slice_from(rows, row_bytes)) {
        *id = chunks ? ((const struct chunk_header *)rows.at)->id : ((const struct packed_id *)rows.at)->id;
        if (s->fs->ring->epoch != s->epoch) {
            err = E_STALE_FENCE;
        } else if ((own_replica(s, *id) == 1) == s->leading) {
            err = chunks ? visit_chunk(s, rows.at, &owner) : visit_register(s, *id);
            s->fs->sweep.progress.visited++;
        }
    }
    value_drop(owner.value);
    return err;
}

static err_t run_pass(struct sweep *s, bool chunks, bool leading)
{
    s->leading = leading;
    for (uint64_t id = 0, previous = 1; id != previous;) {
        struct buffer *rows;
        previous = id;
        TRY(ask_store(s, chunks ? RPC_SCAN_CHUNKS : RPC_SCAN_REGISTERS, id, NO_BYTES, &rows));
        err_t err = visit_batch(s, chunks, buffer_slice(rows), &id);
        buffer_drop(rows);
        TRY(err);
    }
    return E_OK;
}

/* The first scan makes the store close all earlier epochs, so nothing can arrive from them behind the sweep. */
static err_t run_sweep(struct fs *fs, bool scrubs)
{
    const struct member *member = members_on_node(&fs->ring->target, fs->node);
    member = member ? member : members_on_node(&fs->ring->current, fs->node);
    struct sweep s = {.fs = fs, .store = member ? member->store : 0, .epoch = fs->ring->epoch, .scrubs = scrubs};
    fs->sweep.progress.visited = 0;
    for (int pass = 0; s.store && pass < 4; pass++)
        TRY(run_pass(&s, pass >= 2, pass % 2 == 0));
    fs->sweep.swept_epoch = s.epoch;
    fs->sweep.progress.incomplete = s.incomplete;
    fs->sweep.progress.damaged = scrubs ? s.damaged : max64(s.damaged, fs->sweep.progress.damaged);
    return E_OK;
}

void sweep_request(struct fs *fs, enum fs_activity activity)
{
    if (activity > fs->sweep.wanted)
        fs->sweep.wanted = activity;
    host_wake(&fs->sweep.work);
}

err_t sweep_everywhere(struct fs *fs, enum fs_activity activity)
{
    struct array calls = {0};
    err_t err = rpc_broadcast(fs, (struct rpc_header){.op = RPC_SWEEP, .object = activity}, NULL, &calls);
    rpc_broadcast_end(fs, &calls);
    return err;
}

void sweep_task(struct fs *fs)
{
    uint64_t scrub_at = host_now() + SCRUB_INTERVAL, delay = RETRY_DELAY;
    for (;;) {
        bool scrubs = fs->sweep.wanted == FS_SCRUB || fs->sweep.progress.activity == FS_SCRUB || host_now() >= scrub_at;
        fs->sweep.wanted = FS_IDLE;
        fs->sweep.progress.activity = scrubs ? FS_SCRUB : FS_REPAIR;
        err_t err = run_sweep(fs, scrubs);
        if (!err) {
            fs->sweep.progress.activity = FS_IDLE;
            scrub_at = scrubs ? host_now() + SCRUB_INTERVAL : scrub_at;
        }
        bool clean = !err && !fs->sweep.progress.incomplete;
        uint64_t next = host_now() + (clean ? SWEEP_INTERVAL : delay);
        while (!fs->sweep.wanted && host_now() < next)
            host_wait(&fs->sweep.work, next);
        delay = clean || fs->sweep.wanted ? RETRY_DELAY : min64(delay * 2, err ? 20 * RETRY_DELAY : SWEEP_INTERVAL);
    }
}
