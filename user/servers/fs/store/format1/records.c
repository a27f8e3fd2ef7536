/* The records of format 1: rows of the index. A chunk's data has blocks of its own. */
#include "peers/roster.h"
#include "store/format1/format1.h"

struct PACKED superblock1 {
    struct superblock common;
    uint64_t log_bytes;
};

struct PACKED chunk_row {
    struct chunk_header header;
    uint64_t first_block;
    uint32_t bytes;
};

/* A register's row is a checksum, seeded with the id, and then the record. */
static err_t get_register(struct store *s, uint64_t id, struct listed *found, struct buffer **record)
{
    uint64_t sum;
    struct buffer *row = index_query(s, SQL_REGISTER_GET, id);
    struct slice rest = slice_from(buffer_slice(row), sizeof sum);
    if (!row)
        return E_NOT_FOUND;
    if (!slice_get(buffer_slice(row), &sum, sizeof sum) || sum != checksum(rest, id) ||
        !slice_get(rest, &found->head, sizeof found->head.acceptor))
        s->failed = s->corrupt = true;
    else if (record)
        *record = buffer_join(rest, NO_BYTES);
    found->body_bytes = (uint32_t)slice_from(rest, sizeof found->head.acceptor).bytes;
    buffer_drop(row);
    return E_OK;
}

static err_t get_chunk(struct store *s, uint64_t id, struct listed *found, struct buffer **record)
{
    struct chunk_row row;
    if (!index_get(s, SQL_CHUNK_GET, id, &row, sizeof row))
        return E_NOT_FOUND;
    found->head.chunk = row.header;
    found->body_bytes = row.bytes;
    if (!record)
        return E_OK;
    if (!row.bytes || row.bytes > CHUNK_BYTES || row.first_block / SLOT_BLOCKS >= s->v1->totals.slots)
        return E_CORRUPT;
    struct buffer *chunk = buffer_new(sizeof row.header + blocks_for(row.bytes) * BLOCK_BYTES);
    memcpy(chunk->data, &row.header, sizeof row.header);
    chunk->bytes = sizeof row.header + row.bytes;
    err_t err = medium_read(s, space_offset(s, row.first_block) / BLOCK_BYTES, chunk->data + sizeof row.header,
                            blocks_for(row.bytes));
    if (err)
        buffer_drop(chunk);
    else
        *record = chunk;
    return err;
}

static err_t get(struct store *s, enum table table, uint64_t id, struct listed *found, struct buffer **record)
{
    *found = (struct listed){.id = id};
    if (table == TABLE_ROSTER) {
        *record = index_query(s, SQL_META_GET, META_ROSTER);
        return *record ? E_OK : E_NOT_FOUND;
    }
    err_t err;
    if (table == TABLE_REGISTERS)
        err = get_register(s, id, found, record);
    else
        err = get_chunk(s, id, found, record);
    return s->failed ? E_IO : err;
}

uint64_t format1_locate(struct store *s, uint64_t chunk)
{
    struct chunk_row row = {0};
    index_get(s, SQL_CHUNK_GET, chunk, &row, sizeof row);
    return space_offset(s, row.first_block) / BLOCK_BYTES;
}

static err_t put_register(struct store *s, uint64_t id, struct slice record, enum room room)
{
    struct listed old = {0};
    bool exists = get_register(s, id, &old, NULL) == E_OK;
    bool grows = !exists || record.bytes > sizeof old.head.acceptor + old.body_bytes;
    if (grows && !space_index_has_room(s, room == ROOM_RESERVE))
        return E_FULL;
    uint64_t sum = checksum(record, id);
    struct buffer *row = buffer_join(SLICE_OF(sum), record);
    index_change(s, SQL_REGISTER_PUT, id, buffer_slice(row), 0);
    buffer_drop(row);
    if (!exists)
        s->v1->totals.registers++;
    return E_OK;
}

/* A chunk that is already here is a bad copy, and is rewritten in place. */
static err_t put_chunk(struct store *s, uint64_t id, struct slice record)
{
    struct chunk_row row = {0};
    struct slice data = slice_from(record, sizeof row.header);
    bool exists = index_get(s, SQL_CHUNK_GET, id, &row, sizeof row);
    uint64_t first_block = row.first_block;
    if (exists && row.bytes != data.bytes)
        return E_BAD_MESSAGE;
    if (!exists)
        TRY(space_allocate(s, (uint32_t)blocks_for(data.bytes), &first_block));
    row = (struct chunk_row){*(const struct chunk_header *)record.at, first_block, (uint32_t)data.bytes};
    if (medium_write(s, space_offset(s, first_block) / BLOCK_BYTES, data) != E_OK)
        s->failed = true;
    s->v1->wrote_chunks = true;
    index_change(s, SQL_CHUNK_PUT, id, SLICE_OF(row), 0);
    if (!exists)
        s->v1->totals.chunks++;
    return E_OK;
}

static err_t put(struct store *s, enum table table, uint64_t id, struct slice record, enum room room)
{
    if (table != TABLE_ROSTER) {
        if (table == TABLE_REGISTERS)
            return put_register(s, id, record, room);
        return put_chunk(s, id, record);
    }
    index_change(s, SQL_META_PUT, META_ROSTER, record, 0);
    return E_OK;
}

static void remove_record(struct store *s, enum table table, uint64_t id)
{
    struct chunk_row row;
    if (table == TABLE_REGISTERS) {
        index_change(s, SQL_REGISTER_DELETE, id, NO_BYTES, 0);
        s->v1->totals.registers--;
    } else if (index_get(s, SQL_CHUNK_GET, id, &row, sizeof row)) {
        index_change(s, SQL_CHUNK_DELETE, id, NO_BYTES, 0);
        space_release(s, row.first_block, (uint32_t)blocks_for(row.bytes));
        s->v1->totals.chunks--;
    }
}

static void list(struct store *s, struct selection selection, struct array *listed)
{
    for (uint64_t previous = UINT64_MAX; selection.after != previous && selection.after < INT64_MAX;) {
        enum statement scan = selection.table == TABLE_CHUNKS ? SQL_CHUNK_SCAN : SQL_REGISTER_SCAN;
        struct buffer *ids = index_query(s, scan, previous = selection.after);
        struct slice rest = buffer_slice(ids);
        EACH (const struct packed_id, next, rest) {
            struct listed found;
            if (listed->bytes / sizeof found == selection.limit)
                break;
            selection.after = next->id;
            if (get(s, selection.table, next->id, &found, NULL) == E_OK)
                array_add(listed, SLICE_OF(found));
        }
        buffer_drop(ids);
    }
}

static struct usage usage(struct store *s)
{
    return (struct usage){space_total(s), space_free(s), s->v1->totals.registers, s->v1->totals.chunks};
}

/* Chunk data reaches the medium before the index rows that name it. */
void format1_sync(struct store *s)
{
    struct format1 *v1 = s->v1;
    if (v1->wrote_chunks)
        medium_flush(s);
    v1->totals.floor = s->state.floor;
    if (memcmp(&v1->totals, &v1->synced_totals, sizeof v1->totals) != 0)
        index_change(s, SQL_META_PUT, META_TOTALS, SLICE_OF(v1->totals), 0);
    struct store_state state = s->state; /* other tasks may change it meanwhile */
    index_change(s, SQL_META_PUT, META_STATE, SLICE_OF(state), 0);
    index_run(s, SQL_COMMIT);
    v1->synced_totals = v1->totals;
    v1->in_transaction = v1->wrote_chunks = v1->freed_blocks = false;
}

static void close_format(struct store *s)
{
    index_close(s);
    release(s->v1);
    s->v1 = NULL;
}

static void open_format(struct store *s, uint64_t log_bytes)
{
    static const struct format format = {1, get, put, remove_record, list, usage, format1_sync, close_format, NULL};
    s->format = &format;
    s->v1 = allocate(sizeof *s->v1);
    s->v1->partition.log_bytes = log_bytes;
    index_open(s);
}

err_t format1_load(struct store *s, const uint8_t *blocks)
{
    const struct superblock1 *super = (const void *)blocks;
    if (!superblock_is_valid(super, sizeof *super))
        super = (const void *)(blocks + BLOCK_BYTES);
    if (!superblock_is_valid(super, sizeof *super) || super->common.version != 1)
        return E_NOT_FOUND;
    s->id = super->common.id;
    if (super->common.bytes > s->bytes)
        return E_RANGE;
    s->bytes = super->common.bytes;
    s->state = (struct store_state){0};
    open_format(s, super->log_bytes);
    if (!index_get(s, SQL_META_GET, META_TOTALS, &s->v1->totals, sizeof s->v1->totals))
        return s->failed && !s->corrupt ? E_IO : E_CORRUPT;
    s->v1->synced_totals = s->v1->totals;
    s->v1->partition.index_bytes =
        smaller(s->v1->partition.index_bytes, space_index_used_end(s) - space_index_start(s));
    index_restart_log(s);
    index_get(s, SQL_META_GET, META_STATE, &s->state, sizeof s->state);
    struct buffer *encoded = store_load_roster(s);
    struct roster *roster = roster_decode(buffer_slice(encoded));
    s->state.floor = s->v1->totals.floor;
    s->state.volume = roster ? roster->volume : 0;
    s->state.epoch = roster ? roster->epoch : 0;
    err_t err = encoded && !roster ? E_NOT_SUPPORTED : E_OK;
    release(roster);
    buffer_drop(encoded);
    return s->failed ? E_IO : err;
}
