/* Writes chunks to a quorum and reads them from the nearest good replica.
 *
 * 1. An id is used for one content only. Any copy whose checksum is right is therefore current, and a read needs no
 *    quorum.
 * 2. A chunk is durable on a quorum before an inode names it.
 * 3. A chunk is deleted only when no inode names it or ever can (heal/collect.c). */
#include "quorum/chunk.h"
#include "quorum/fanout.h"
#include "quorum/garbage.h"
#include "store/chunks.h"
#include "store/drives.h"

#define UPLOAD_TIME        (HEDGE_DELAY / 2)
#define PREFETCH_KEPT      SECOND /* at least, so that many readers do not displace each other's */
#define STRAGGLER_PATIENCE (2 * SECOND)

struct upload {
    struct upload *next;
    struct fanout put;
    bool lingers; /* its replicas wait for another request before they flush */
};

static uint64_t id_of(const struct buffer *chunk)
{
    return ((const struct chunk_header *)chunk->data)->id;
}

uint64_t delta_base(const struct buffer *delta)
{
    uint64_t base = 0;
    slice_get(chunk_data(delta), &base, sizeof base);
    return base;
}

struct slice delta_patches(const struct buffer *delta)
{
    return slice_from(chunk_data(delta), sizeof(uint64_t));
}

/* Puts the chunk first, and evicts the entry at `slot`. */
static void cache_promote(struct fs *fs, struct buffer *chunk, uint32_t slot)
{
    struct buffer **cache = fs->chunks->cache;
    buffer_hold(chunk);
    buffer_drop(cache[slot]);
    for (; slot > 0; slot--)
        cache[slot] = cache[slot - 1];
    cache[0] = chunk;
}

static void start_put(struct fanout *put, struct fs *fs, struct buffer *chunk, bool lingers)
{
    fanout_begin(put, fs, RPC_PUT, id_of(chunk), chunk);
    put->header.err = lingers ? E_AGAIN : AS_GROWTH;
    fanout_send(put, fanout_all(put));
}

static void restart_put(struct fanout *put)
{
    struct buffer *chunk = buffer_hold(put->body);
    fanout_end(put);
    start_put(put, put->fs, chunk, false);
}

/* Also waits briefly for the last replica, so that a slower disk sets the pace instead of falling behind. */
static err_t finish_put(struct fanout *put)
{
    struct retry retry = retry_for(PATIENCE);
    err_t err = fanout_wait_quorum(put);
    put->fs->chunks->stuck_uploads++;
    while (err == E_AGAIN && retry_again(&retry)) {
        restart_put(put);
        err = fanout_wait_quorum(put);
    }
    put->fs->chunks->stuck_uploads--;
    if (err)
        return err == E_AGAIN ? E_IO : err;
    fanout_wait_responsive(put, host_now() + STRAGGLER_PATIENCE);
    return fanout_with(put, E_FULL) & put->placement.config.current ? E_FULL : E_OK;
}

/* Any request will do. */
static void end_lingering(struct fs *fs, const struct uploads *uploads)
{
    struct array told = {0};
    for (struct upload *upload = uploads->first; upload; upload = upload->next) {
        struct rpc_header header = {
            .op = RPC_HAS, .epoch = upload->put.header.epoch, .object = upload->put.header.object};
        for (uint32_t i = 0; upload->lingers && i < upload->put.placement.count; i++) {
            header.store = upload->put.placement.replicas[i].store;
            if (ids_contain(array_slice(&told), header.store))
                continue;
            array_add(&told, SLICE_OF(header.store));
            rpc_notify(fs, upload->put.placement.replicas[i].node, header, NULL);
        }
        upload->lingers = false;
    }
    array_free(&told);
}

static void finish_oldest(struct fs *fs, struct uploads *uploads)
{
    struct upload *upload = uploads->first;
    if (upload->lingers)
        end_lingering(fs, uploads);
    if (!uploads->err) {
        uploads->err = finish_put(&upload->put);
        if (uploads->err == E_FULL && !uploads->is_impatient) {
            reaper_flush(fs);
            restart_put(&upload->put);
            uploads->err = finish_put(&upload->put);
        }
    }
    uploads->first = upload->next;
    fs->chunks->uploading--;
    fanout_end(&upload->put);
    release(upload);
}

/* Other requests queue behind the uploads. So more may be in flight only while each is done within UPLOAD_TIME. */
static void make_room(struct fs *fs, struct uploads *uploads)
{
    uint32_t *extra = &fs->chunks->extra_uploads;
    while (uploads->first && fs->chunks->uploading > UPLOADS_MIN + *extra) {
        const uint64_t started = uploads->first->put.started;
        finish_oldest(fs, uploads);
        if (host_now() - started > UPLOAD_TIME) {
            if (*extra > 0)
                (*extra)--;
        } else if (UPLOADS_MIN + *extra < uploads_max()) {
            ++*extra;
        }
    }
}

void uploads_add(struct fs *fs, struct uploads *uploads, struct buffer *chunk)
{
    struct upload **link = &uploads->first;
    uint32_t lingering = 1;
    for (; *link; link = &(*link)->next)
        lingering += (*link)->lingers;
    *link = allocate(sizeof **link);
    (*link)->lingers = true;
    fs->chunks->uploading++;
    cache_promote(fs, chunk, CACHED_CHUNKS - 1);
    start_put(&(*link)->put, fs, chunk, true);
    if (lingering >= (UPLOADS_MIN + fs->chunks->extra_uploads) / 2)
        end_lingering(fs, uploads);
    make_room(fs, uploads);
}

err_t uploads_wait(struct fs *fs, struct uploads *uploads)
{
    end_lingering(fs, uploads);
    while (uploads->first)
        finish_oldest(fs, uploads);
    return uploads->err;
}

static struct buffer *good_reply(struct fanout *get)
{
    while (fanout_with(get, E_OK)) { /* more can arrive during a check */
        const int i = __builtin_ctz(fanout_with(get, E_OK));
        if (chunk_is_valid(get->calls[i].reply, get->header.object))
            return buffer_hold(get->calls[i].reply);
        get->calls[i].err = E_CORRUPT;
        get->fs->drives[0].sweep.progress.corrupt++;
    }
    return NULL;
}

static void rewrite(const struct fanout *get, uint32_t replicas, struct buffer *chunk)
{
    for (uint32_t i = 0; i < get->placement.count; i++) {
        const struct member *replica = &get->placement.replicas[i];
        struct rpc_header put = {
            .op = RPC_PUT, .epoch = get->header.epoch, .store = replica->store, .object = id_of(chunk)};
        if (replicas >> i & 1) {
            rpc_notify(get->fs, replica->node, put, chunk);
            get->fs->drives[0].sweep.progress.repaired++;
        }
    }
}

static err_t try_fetch(struct fanout *get, bool repairs, struct buffer **chunk)
{
    *chunk = NULL;
    for (bool asked = get->sent != 0; !*chunk && (asked || fanout_send_next(get)); asked = false) {
        uint64_t deadline = host_now() + (get->sent == fanout_all(get) ? RPC_PATIENCE : fanout_patience(get));
        for (*chunk = good_reply(get); !*chunk && fanout_wait(get, deadline); *chunk = good_reply(get))
            continue;
    }
    uint32_t missing = fanout_with(get, E_NOT_FOUND), bad = missing | fanout_with(get, E_CORRUPT);
    if (*chunk) {
        rewrite(get, repairs ? bad : 0, *chunk);
        return E_OK;
    }
    if (bad == fanout_all(get))
        return E_CORRUPT;
    return paxos_is_quorum(get->placement.config, missing) ? E_NOT_FOUND : E_AGAIN;
}

static err_t fetch(struct fs *fs, uint64_t id, bool repairs, struct buffer **chunk)
{
    struct retry retry = retry_for(PATIENCE);
    err_t err;
    do {
        struct fanout get;
        fanout_begin(&get, fs, RPC_GET, id, NULL);
        err = try_fetch(&get, repairs, chunk);
        fanout_end(&get);
    } while (err == E_AGAIN && retry_again(&retry));
    return err == E_AGAIN ? E_IO : err;
}

err_t chunk_fetch(struct fs *fs, uint64_t id, struct buffer **chunk)
{
    return fetch(fs, id, true, chunk);
}

err_t chunk_fetch_garbage(struct fs *fs, uint64_t id, struct buffer **chunk)
{
    return fetch(fs, id, false, chunk);
}

static size_t prefetched_count(const struct fs *fs)
{
    return fs->chunks->prefetched.bytes / sizeof(struct fanout *);
}

/* Its index, or else the count. */
static size_t find_prefetch(const struct fs *fs, uint64_t id)
{
    struct fanout *const *all = fs->chunks->prefetched.at;
    size_t index = 0;
    while (index < prefetched_count(fs) && all[index]->header.object != id)
        index++;
    return index;
}

static struct fanout *remove_prefetch(struct fs *fs, size_t index)
{
    struct fanout **all = fs->chunks->prefetched.at, *get = all[index];
    fs->chunks->prefetched.bytes -= sizeof(struct fanout *);
    memmove(all + index, all + index + 1, (prefetched_count(fs) - index) * sizeof(struct fanout *));
    return get;
}

static void end_prefetch(struct fanout *get)
{
    fanout_end(get);
    release(get);
}

/* All of them may come from one peer, whose queue of replies takes twice as many. */
bool chunk_prefetch(struct fs *fs, uint64_t id)
{
    if (host_cache_has(fs, id) || find_prefetch(fs, id) < prefetched_count(fs))
        return true;
    if (prefetched_count(fs) >= 2ull * uploads_max()) {
        if (host_now() - (*(struct fanout **)fs->chunks->prefetched.at)->started < PREFETCH_KEPT)
            return false;
        end_prefetch(remove_prefetch(fs, 0));
    }
    struct fanout *get = allocate(sizeof *get);
    array_add(&fs->chunks->prefetched, (struct slice){&get, sizeof(struct fanout *)});
    fs->chunks->prefetches++;
    fanout_begin(get, fs, RPC_GET, id, NULL);
    fanout_send_next(get);
    return true;
}

static bool take_prefetched(struct fs *fs, uint64_t id, struct buffer **chunk)
{
    const size_t index = find_prefetch(fs, id);
    if (index == prefetched_count(fs))
        return false;
    struct fanout *get = remove_prefetch(fs, index);
    const err_t err = try_fetch(get, true, chunk);
    end_prefetch(get);
    return err == E_OK;
}

err_t chunk_read(struct fs *fs, uint64_t id, struct buffer **chunk)
{
    for (uint32_t i = 0; i < CACHED_CHUNKS && fs->chunks->cache[i]; i++) {
        if (id_of(fs->chunks->cache[i]) == id) {
            *chunk = buffer_hold(fs->chunks->cache[i]);
            cache_promote(fs, *chunk, i);
            return E_OK;
        }
    }
    *chunk = host_cache_get(fs, id);
    if (!*chunk) {
        if (!take_prefetched(fs, id, chunk))
            TRY(chunk_fetch(fs, id, chunk));
        host_cache_put(fs, id, *chunk);
    }
    cache_promote(fs, *chunk, CACHED_CHUNKS - 1);
    return E_OK;
}

err_t chunk_base(struct fs *fs, uint64_t reference, uint64_t *base)
{
    struct buffer *delta = NULL;
    if (reference & CHUNK_DELTA)
        TRY(chunk_read(fs, chunk_id(reference), &delta));
    *base = delta_base(delta);
    buffer_drop(delta);
    return E_OK;
}

static void note_missed_deletes(const struct fanout *f)
{
    for (uint32_t i = 0; i < f->placement.count; i++)
        if (f->sent >> i & 1 && f->calls[i].err)
            node_set_add(&f->fs->rpc->missed_deletes, f->placement.replicas[i].node);
}

static void delete_chunks(struct fs *fs, struct slice ids)
{
    struct fanout *deletes = allocate(SCAN_BATCH * sizeof *deletes);
    const struct packed_id *next = ids.at;
    for (size_t left = ids.bytes / sizeof *next, count; left; left -= count, next += count) {
        count = smaller(left, SCAN_BATCH);
        for (size_t i = 0; i < count; i++) {
            fanout_begin(&deletes[i], fs, RPC_DELETE, chunk_id(next[i].id), NULL);
            fanout_send(&deletes[i], next[i].id ? fanout_all(&deletes[i]) : 0);
        }
        for (size_t i = 0; i < count; i++) {
            fanout_wait_responsive(&deletes[i], deletes[i].started + RPC_PATIENCE);
            note_missed_deletes(&deletes[i]);
            fanout_end(&deletes[i]);
        }
    }
    release(deletes);
}

void chunks_delete(struct fs *fs, struct slice ids)
{
    struct array bases = {0};
    EACH (const struct packed_id, reference, ids) {
        uint64_t base;
        err_t err = chunk_base(fs, reference->id, &base);
        if (err == E_IO)
            break;
        if (!err && base)
            array_add(&bases, SLICE_OF(base));
    }
    delete_chunks(fs, array_slice(&bases));
    delete_chunks(fs, ids);
    array_free(&bases);
}
