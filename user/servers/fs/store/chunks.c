/* Stores chunks.
 *
 * 1. A good copy is never written over, because a power cut could garble it.
 * 2. A copy that was found corrupt counts as bad until a new one is synced and read back.
 * 3. A copy for a repair is *unconfirmed* until the next sync. An answer that counts it waits for that sync. */
#include "store/chunks.h"
#include "store/drives.h"
#include "store/store.h"

#define BAD_CHUNKS_MAX  4096u
#define UNCONFIRMED_MAX 1024u

static uint64_t checksum_of(const struct buffer *chunk)
{
    const struct slice summed = slice_from(buffer_slice(chunk), sizeof(uint64_t));
    if (summed.bytes < CHUNK_BYTES)
        return checksum(summed, 0);
    return host_checksum(summed);
}

struct buffer *chunk_make(struct chunk_header header, struct slice data)
{
    ASSERT(data.bytes > 0 && data.bytes <= CHUNK_BYTES);
    header.version = CHUNK_VERSION;
    struct buffer *chunk = buffer_join(SLICE_OF(header), data);
    ((struct chunk_header *)chunk->data)->checksum = checksum_of(chunk);
    return chunk;
}

bool chunk_is_valid(const struct buffer *chunk, uint64_t id)
{
    struct chunk_header header;
    return slice_get(buffer_slice(chunk), &header, sizeof header) && header.version == CHUNK_VERSION &&
           header.id == id && chunk_data(chunk).bytes <= CHUNK_BYTES && header.checksum == checksum_of(chunk);
}

struct slice chunk_data(const struct buffer *chunk)
{
    return slice_from(buffer_slice(chunk), sizeof(struct chunk_header));
}

static void set_bad(struct store *s, uint64_t id, bool is_bad)
{
    if (!is_bad || s->bad_chunks.bytes < BAD_CHUNKS_MAX * sizeof id)
        ids_set(&s->bad_chunks, id, is_bad);
}

/* An answer that counts as a copy waits for that copy's sync. */
static void confirm(struct store *s, uint64_t id)
{
    s->urgent |= ids_contain(array_slice(&s->unconfirmed), id);
    ASSERT(s->changed || !s->urgent);
}

err_t chunks_have(struct store *s, uint64_t id)
{
    struct listed found;
    confirm(s, id);
    TRY(s->format->get(s, TABLE_CHUNKS, id, &found, NULL));
    return ids_contain(array_slice(&s->bad_chunks), id) ? E_CORRUPT : E_OK;
}

/* `reply` NULL: verify the chunk here. Otherwise the reader does. */
static err_t get(struct store *s, uint64_t id, struct buffer **reply)
{
    struct listed found;
    struct buffer *chunk = NULL;
    if (!reply)
        confirm(s, id);
    err_t err = s->format->get(s, TABLE_CHUNKS, id, &found, &chunk);
    if (!err && !reply && !chunk_is_valid(chunk, id))
        err = E_CORRUPT;
    if (!err && reply)
        *reply = chunk;
    else
        buffer_drop(chunk);
    if (err == E_CORRUPT || (!err && !reply))
        set_bad(s, id, err == E_CORRUPT);
    if (err == E_CORRUPT)
        s->drive->sweep.progress.corrupt++;
    return err;
}

/* The chunk counts as bad until its new copy is synced and read back. Repair does not read chunks, so it would
 * otherwise miss a new copy on a bad sector, and an old one that returns when the store fails before the sync. */
static err_t replace_bad(struct store *s, uint64_t id, const struct buffer *chunk)
{
    s->source = NULL; /* in the background, a write to a bad sector would fail the store */
    TRY(store_put(s, TABLE_CHUNKS, id, buffer_slice(chunk), ROOM_RESERVE));
    store_sync(s);
    if (s->failed)
        return E_IO;
    if (s->format->version > 1)
        return get(s, id, NULL);
    set_bad(s, id, false); /* format 1 rewrites in place, so another repair could not avoid a bad sector */
    return E_OK;
}

/* With fewer replicas, a full store gets its space back only after it has taken the chunks that it missed. */
static enum room room_for_repair(const struct store *s)
{
    const struct roster *roster = s->drive->fs->roster;
    return members_replicas(&roster->target) < members_replicas(&roster->current) ? ROOM_HALF_RESERVE : ROOM_ORDINARY;
}

static err_t put(struct store *s, uint64_t id, const struct buffer *chunk, enum room room)
{
    if (!id || !chunk_data(chunk).bytes || chunk_data(chunk).bytes > CHUNK_BYTES)
        return E_BAD_MESSAGE;
    err_t old = get(s, id, NULL);
    if (old == E_CORRUPT)
        return replace_bad(s, id, chunk);
    if (old != E_NOT_FOUND)
        return old;
    const bool is_needed = ((const struct chunk_header *)chunk->data)->level == RESERVE_LEVEL;
    err_t err = store_put(s, TABLE_CHUNKS, id, buffer_slice(chunk), is_needed ? ROOM_RESERVE : room);
    if (!err)
        set_bad(s, id, false);
    return err;
}

static err_t put_unconfirmed(struct store *s, uint64_t id, const struct buffer *chunk)
{
    const bool was_urgent = s->urgent;
    TRY(put(s, id, chunk, room_for_repair(s)));
    if (s->urgent && !was_urgent && s->unconfirmed.bytes < UNCONFIRMED_MAX * sizeof id) {
        array_add(&s->unconfirmed, SLICE_OF(id));
        s->urgent = false;
    }
    return E_OK;
}

static struct buffer *scan(struct store *s, uint64_t after)
{
    struct array rows = {0}, headers = {0};
    s->format->list(s, (struct selection){after, 0, UINT64_MAX, SCAN_BATCH, TABLE_CHUNKS, false}, &rows);
    EACH (const struct listed, row, rows) {
        array_add(&headers, SLICE_OF(row->head.chunk));
    }
    struct buffer *reply = buffer_join(array_slice(&headers), NO_BYTES);
    array_free(&rows);
    array_free(&headers);
    return reply;
}

err_t chunks_serve(struct store *s, const struct envelope *request, struct buffer **reply)
{
    struct listed found;
    uint64_t id = request->header.object;
    ASSERT(s->format);
    switch (request->header.op) {
    case RPC_PUT:
        if (request->header.err == IN_BACKGROUND)
            return put_unconfirmed(s, id, request->body);
        return put(s, id, request->body, ROOM_ORDINARY);
    case RPC_GET:
        return get(s, id, reply);
    case RPC_VERIFY:
        return get(s, id, NULL);
    case RPC_HAS:
        return chunks_have(s, id);
    case RPC_DELETE:
        if (s->format->get(s, TABLE_CHUNKS, id, &found, NULL) == E_OK)
            store_remove(s, TABLE_CHUNKS, id);
        set_bad(s, id, false);
        return E_OK;
    case RPC_SCAN_CHUNKS:
        *reply = scan(s, id);
        return E_OK;
    default:
        return E_NOT_SUPPORTED;
    }
}
