/* Stores chunks: the header in the index, the data in blocks of its own. */
#include "quorum/chunk.h"
#include "store/store.h"

struct PACKED chunk_row {
    struct chunk_header header;
    uint64_t first_block;
    uint32_t bytes;
};

static uint32_t blocks_of(const struct chunk_row *row)
{
    return (row->bytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
}

static void write_data(struct store *s, const struct chunk_row *row, struct slice data)
{
    size_t span = (size_t)blocks_of(row) * BLOCK_BYTES;
    void *padded = span == data.bytes ? NULL : memcpy(allocate(span), data.at, data.bytes);
    if (!s->failed && host_disk_write(s->fs, space_offset(s, row->first_block), padded ? padded : data.at, span))
        s->failed = true;
    s->wrote_chunks = true;
    release(padded);
}

/* A chunk that is already here is rewritten in place. That repairs a bad copy, and cannot harm a good one. */
static err_t put(struct store *s, const struct envelope *request, const struct chunk_row *old)
{
    struct slice data = chunk_data(request->body);
    struct chunk_row row = {.bytes = (uint32_t)data.bytes};
    uint64_t first_block = old ? old->first_block : 0;
    if (!data.bytes || data.bytes > CHUNK_BYTES || (old && old->bytes != data.bytes))
        return E_BAD_MESSAGE;
    if (!old)
        TRY(space_allocate(s, blocks_of(&row), &first_block));
    row.first_block = first_block;
    memcpy(&row.header, request->body->data, sizeof row.header);
    write_data(s, &row, data);
    index_change(s, SQL_CHUNK_PUT, request->header.object, SLICE_OF(row), 0);
    s->totals.chunks += !old;
    return E_OK;
}

/* `reply` NULL: verify the chunk here. Otherwise the reader does. */
static err_t get(struct store *s, const struct chunk_row *row, struct buffer **reply)
{
    size_t span = (size_t)blocks_of(row) * BLOCK_BYTES;
    struct buffer *chunk = buffer_new(sizeof row->header + span);
    memcpy(chunk->data, &row->header, sizeof row->header);
    chunk->bytes = sizeof row->header + row->bytes;
    err_t err = host_disk_read(s->fs, space_offset(s, row->first_block), chunk->data + sizeof row->header, span);
    s->failed |= err && err != E_IO;
    bool good = !err && (reply || chunk_is_valid(chunk, row->header.id));
    if (good && reply)
        *reply = chunk;
    else
        buffer_drop(chunk);
    s->fs->sweep.progress.corrupt += !good;
    return good ? E_OK : E_CORRUPT;
}

static struct buffer *scan(struct store *s, uint64_t after)
{
    struct buffer *rows = index_query(s, SQL_CHUNK_SCAN, after);
    size_t count = buffer_slice(rows).bytes / sizeof(struct chunk_row);
    struct buffer *headers = buffer_new(count * sizeof(struct chunk_header));
    for (size_t i = 0; i < count; i++)
        ((struct chunk_header *)headers->data)[i] = ((struct chunk_row *)rows->data)[i].header;
    buffer_drop(rows);
    return headers;
}

err_t chunks_serve(struct store *s, const struct envelope *request, struct buffer **reply)
{
    struct chunk_row row;
    uint64_t id = request->header.object;
    bool found = index_get(s, SQL_CHUNK_GET, id, &row, sizeof row);
    switch (request->header.op) {
    case RPC_PUT:
        return put(s, request, found ? &row : NULL);
    case RPC_GET:
        return found ? get(s, &row, reply) : E_NOT_FOUND;
    case RPC_VERIFY:
        return found ? get(s, &row, NULL) : E_NOT_FOUND;
    case RPC_HAS:
        return found ? E_OK : E_NOT_FOUND;
    case RPC_DELETE:
        if (found) {
            index_change(s, SQL_CHUNK_DELETE, id, NO_BYTES, 0);
            space_release(s, row.first_block, blocks_of(&row));
            s->totals.chunks--;
        }
        return E_OK;
    case RPC_SCAN_CHUNKS:
        *reply = scan(s, id);
        return E_OK;
    default:
        return E_NOT_SUPPORTED;
    }
}
