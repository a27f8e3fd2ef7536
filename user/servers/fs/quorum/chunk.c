/* Writes chunks to a quorum and reads them from the nearest good replica.
 *
 * 1. An id is used for one content only. Any copy whose checksum is right is therefore current, and a read needs no
 *    quorum.
 * 2. A chunk is durable on a quorum before an inode names it.
 * 3. A chunk is deleted only when no inode names it or ever can (heal/collect.c).
 * 4. The uploads of all tasks share one *window*, which bounds the queues of the links and the stores. They are sent in
 *    *bursts* that share a flush: when half a window is unsent, or when a task waits for its own and no earlier burst
 * of others is in flight.
 * 5. An upload *lands* when its replicas have answered or are late. Any task may see to that. Only its owner repeats
 *    one that has failed. */
#include "quorum/chunk.h"
#include "quorum/fanout.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "store/chunks.h"
#include "store/drives.h"

#define UPLOAD_TIME        (HEDGE_DELAY / 2)
#define FETCHES_MAX        32u      /* beside the prefetches; the replies must fit the queue of the smallest peer */
#define PREFETCH_KEPT      NS_PER_S /* at least, so that many readers do not displace each other's */
#define ID_CHOICES         8u
#define STRAGGLER_PATIENCE (2 * NS_PER_S)

struct upload {
    struct upload *next;   /* of its owner */
    struct uploads *owner; /* NULL: it is finished */
    struct list place;     /* in the window; unlinked once it has landed */
    uint32_t refs;
    struct fanout put; /* only its body until it is sent */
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

static bool hears_quorum(struct fs *fs, uint64_t id)
{
    const struct placement placement = rpc_place(fs, id);
    uint32_t heard = 0;
    for (uint32_t i = 0; i < placement.count; i++) {
        if (!rpc_is_silent(fs, placement.replicas[i].node))
            heard |= 1u << i;
    }
    return paxos_is_quorum(placement.config, heard);
}

uint64_t chunk_choose_id(struct fs *fs)
{
    uint64_t id = fs_take_ids(fs, 1);
    for (uint32_t choice = 1; choice < ID_CHOICES && !hears_quorum(fs, id); choice++)
        id = fs_take_ids(fs, 1);
    return id;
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

static uint32_t window_size(const struct fs *fs)
{
    return UPLOADS_MIN + fs->chunks->extra_uploads;
}

/* A replica lingers after each upload, and flushes once any other request follows. */
static void send_burst(struct fs *fs)
{
    struct list *window = &fs->chunks->window, *first = window;
    struct array told = {0};
    for (; fs->chunks->unsent; fs->chunks->unsent--)
        first = first->prev;
    for (struct list *place = first; place != window; place = place->next) {
        struct fanout *put = &container_of(place, struct upload, place)->put;
        start_put(put, fs, put->body, true);
    }
    for (struct list *place = first; place != window; place = place->next) {
        const struct fanout *put = &container_of(place, struct upload, place)->put;
        struct rpc_header header = {.op = RPC_HAS, .epoch = put->header.epoch, .object = put->header.object};
        for (uint32_t i = 0; i < put->placement.count; i++) {
            header.store = put->placement.replicas[i].store;
            if (ids_contain(array_slice(&told), header.store))
                continue;
            array_add(&told, SLICE_OF(header.store));
            rpc_notify(fs, put->placement.replicas[i].node, header, NULL);
        }
    }
    array_free(&told);
}

static void upload_drop(struct upload *upload)
{
    if (--upload->refs)
        return;
    fanout_end(&upload->put);
    release(upload);
}

static void disown(struct upload *upload)
{
    if (!upload->owner)
        return;
    struct upload **link = &upload->owner->first;
    while (*link != upload)
        link = &(*link)->next;
    *link = upload->next;
    upload->owner = NULL;
    ASSERT(upload->refs > 1);
    upload->refs--;
}

/* Other requests queue behind the uploads. So the window grows only while none is awaited beyond UPLOAD_TIME. The
 * caller has a reference. */
static void land(struct fs *fs, struct upload *upload)
{
    struct chunks *chunks = fs->chunks;
    struct fanout *put = &upload->put;
    if (!put->sent)
        send_burst(fs);
    const uint32_t pending = fanout_pending(put);
    const err_t err = fanout_wait_quorum(put);
    if (!err)
        fanout_wait_responsive(put, host_now() + STRAGGLER_PATIENCE);
    if (fanout_pending(put) != pending)
        chunks->waited_at = host_now();
    if (!list_linked(&upload->place))
        return;
    list_remove(&upload->place);
    chunks->uploading--;
    if (err || chunks->waited_at > put->started + UPLOAD_TIME)
        chunks->extra_uploads -= smaller(chunks->extra_uploads, 1);
    else if (window_size(fs) < uploads_max())
        chunks->extra_uploads++;
    if (!err && !(fanout_with(put, E_FULL) & put->placement.config.current))
        disown(upload);
}

static void finish_oldest(struct fs *fs, struct uploads *uploads)
{
    struct upload *upload = uploads->first;
    upload->refs++;
    if (list_linked(&upload->place))
        land(fs, upload);
    if (upload->owner && !uploads->err) {
        uploads->err = finish_put(&upload->put);
        if (uploads->err == E_FULL && !uploads->is_impatient) {
            reaper_flush(fs);
            restart_put(&upload->put);
            uploads->err = finish_put(&upload->put);
        }
    }
    disown(upload);
    upload_drop(upload);
}

static struct upload *oldest_upload(const struct fs *fs)
{
    ASSERT(fs->chunks->uploading > 0);
    return container_of(fs->chunks->window.next, struct upload, place);
}

static void land_oldest(struct fs *fs)
{
    struct upload *oldest = oldest_upload(fs);
    oldest->refs++;
    land(fs, oldest);
    upload_drop(oldest);
}

static void make_room(struct fs *fs, struct uploads *uploads)
{
    for (;;) {
        while (uploads->first && !list_linked(&uploads->first->place))
            finish_oldest(fs, uploads);
        if (fs->chunks->uploading < window_size(fs))
            return;
        land_oldest(fs);
    }
}

static bool has_unsent(const struct uploads *uploads)
{
    const struct upload *upload = uploads->first;
    while (upload && upload->put.sent)
        upload = upload->next;
    return upload != NULL;
}

void uploads_add(struct fs *fs, struct uploads *uploads, struct buffer *chunk)
{
    struct upload *upload = allocate(sizeof *upload), **link = &uploads->first;
    make_room(fs, uploads);
    while (*link)
        link = &(*link)->next;
    *link = upload;
    upload->owner = uploads;
    upload->refs = 1;
    upload->put.body = chunk;
    list_append(&fs->chunks->window, &upload->place);
    fs->chunks->uploading++;
    cache_promote(fs, chunk, CACHED_CHUNKS - 1);
    if (chunk_data(chunk).bytes < CHUNK_BYTES) /* the file's next commit is likely to read it */
        host_cache_put(fs, id_of(chunk), chunk);
    if (++fs->chunks->unsent >= window_size(fs) / 2 || uploads->is_impatient)
        send_burst(fs);
}

err_t uploads_wait(struct fs *fs, struct uploads *uploads)
{
    while (has_unsent(uploads) && oldest_upload(fs)->put.sent && oldest_upload(fs)->owner != uploads)
        land_oldest(fs);
    if (has_unsent(uploads))
        send_burst(fs);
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
        while (fs->chunks->fetching >= FETCHES_MAX)
            host_wait(&fs->chunks->fetched, DEADLINE_NEVER);
        fs->chunks->fetching++;
        fanout_begin(&get, fs, RPC_GET, id, NULL);
        err = try_fetch(&get, repairs, chunk);
        fanout_end(&get);
        fs->chunks->fetching--;
        host_wake(&fs->chunks->fetched);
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

/* Returns the ids whose deletion a new epoch has overtaken. */
static struct array delete_in_epoch(struct fs *fs, struct slice ids)
{
    struct array overtaken = {0};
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
            if (fanout_with(&deletes[i], E_STALE_FENCE) && deletes[i].header.epoch != fs->roster->epoch)
                array_add(&overtaken, SLICE_OF(next[i].id));
            else
                note_missed_deletes(&deletes[i]);
            fanout_end(&deletes[i]);
        }
    }
    release(deletes);
    return overtaken;
}

static void delete_chunks(struct fs *fs, struct slice ids)
{
    struct array left = delete_in_epoch(fs, ids);
    while (left.bytes) {
        const struct array overtaken = delete_in_epoch(fs, array_slice(&left));
        array_free(&left);
        left = overtaken;
    }
    array_free(&left);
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
