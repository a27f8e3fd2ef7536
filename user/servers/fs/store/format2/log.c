/* This file writes and replays the write-ahead log, which makes a sync durable without a checkpoint.
 *
 * A *group* holds the changes of one sync and the state of the store. Groups are numbered from 0 after each
 * checkpoint, and are valid only with that checkpoint's *salt* in their checksum. A write is *torn* if a power cut
 * interrupted it. A store is *in doubt* if it may have lost what it acknowledged (doubt.c).
 *
 * 1. A group starts on a new block and is written to both copies of the log, with one flush. One good copy is enough
 *    for the replay. If the group does not fit or a copy cannot be written, the caller takes a checkpoint instead.
 * 2. A group is written only after the one before it is durable. A group that is missing before a valid one was
 *    therefore synced, and puts the store in doubt. The store is also in doubt if neither copy of the block after
 *    the last group can be read. Anything else after the last group counts as a torn write. If both copies of the
 *    last group were in fact damaged later, only the store's mark can show it (mark.c).
 * 3. The data of a chunk shares the flush of its group. The last group's chunks may thus be torn, so the replay
 *    verifies them.
 * 4. Every mount ends with a checkpoint and a new salt, so no group is ever appended to a torn log. */
#include "store/chunks.h"
#include "store/format2/format2.h"
#include "store/upkeep.h"

/* The changes follow this header. Each is a byte that names its table, and then its cell. */
struct PACKED group {
    uint64_t checksum; /* of the rest and the changes, seeded with the salt */
    uint32_t number, bytes;
    struct store_state state;
};

static uint64_t group_checksum(const struct format2 *v2, const struct group *group)
{
    return checksum(slice_from((struct slice){group, group->bytes}, sizeof group->checksum), v2->super.salt);
}

void log_add(struct format2 *v2, enum table table, const struct cell *cell)
{
    uint8_t table_byte = (uint8_t)table;
    array_grow(&v2->group, sizeof(struct group));
    array_add(&v2->group, SLICE_OF(table_byte));
    array_add(&v2->group, cell_slice(cell));
}

bool log_write(struct store *s)
{
    struct format2 *v2 = s->v2;
    array_grow(&v2->group, sizeof(struct group));
    ASSERT(v2->log_groups <= v2->log_used && v2->log_used <= v2->super.log_blocks);
    uint64_t blocks = blocks_for(v2->group.bytes);
    if (v2->log_used + blocks > v2->super.log_blocks)
        return false;
    struct group *group = v2->group.at;
    *group = (struct group){0, v2->log_groups, (uint32_t)v2->group.bytes, s->state};
    group->checksum = group_checksum(v2, group);
    for (uint32_t copy = 0; copy < COPIES; copy++)
        if (medium_write(s, v2->super.log_first[copy] + v2->log_used, array_slice(&v2->group)) != E_OK)
            return false; /* a checkpoint needs neither block */
    medium_flush(s);
    v2->log_used += (uint32_t)blocks;
    v2->log_groups++;
    array_free(&v2->group);
    return true;
}

/* Counts for each block the copies that cannot be read. These stay zero. */
static uint8_t *read_log(struct store *s, uint32_t copy, uint8_t *unreadable)
{
    uint32_t blocks = s->v2->super.log_blocks;
    uint8_t *log = allocate((size_t)blocks * BLOCK_BYTES);
    if (medium_read(s, s->v2->super.log_first[copy], log, blocks) == E_CORRUPT)
        for (size_t i = 0; i < blocks; i++) {
            if (medium_read(s, s->v2->super.log_first[copy] + i, log + i * BLOCK_BYTES, 1) != E_OK) {
                memset(log + i * BLOCK_BYTES, 0, BLOCK_BYTES);
                unreadable[i]++;
            }
        }
    return log;
}

static const struct group *group_at(const struct format2 *v2, uint8_t *const logs[COPIES], size_t block)
{
    for (uint32_t copy = 0; copy < COPIES; copy++) {
        const struct group *group = (const struct group *)(logs[copy] + block * BLOCK_BYTES);
        if (group->bytes >= sizeof *group && block + blocks_for(group->bytes) <= v2->super.log_blocks &&
            group->checksum == group_checksum(v2, group))
            return group;
    }
    return NULL;
}

static bool is_torn(struct store *s, enum table table, const struct cell *cell)
{
    struct buffer *chunk = NULL;
    if (table != TABLE_CHUNKS || !cell_has_blocks(cell))
        return false;
    bool torn = cell_read(s, table, cell, &chunk) != E_OK || !chunk_is_valid(chunk, cell->id);
    buffer_drop(chunk);
    return torn;
}

/* A bad chunk in the last group may also have been acknowledged and damaged since, so it is fetched again. */
static void replay(struct store *s, const struct group *group, bool is_last)
{
    for (const uint8_t *at = (const uint8_t *)(group + 1); at < (const uint8_t *)group + group->bytes;) {
        enum table table = *at;
        const struct cell *cell = (const struct cell *)(at + 1);
        if (is_last && is_torn(s, table, cell))
            sweep_note_damage(s->fs, table, cell->id);
        else
            changes_apply(s, table, buffer_join(cell_slice(cell), NO_BYTES));
        at = cell->payload + cell->bytes;
    }
}

void log_replay(struct store *s)
{
    ASSERT(!s->v2->log_used && !s->v2->group.bytes && !s->v2->changed_bytes);
    uint8_t *unreadable = allocate(s->v2->super.log_blocks + 1);
    uint8_t *logs[COPIES] = {read_log(s, 0, unreadable), read_log(s, 1, unreadable)};
    size_t end = 0;
    const struct group *last = NULL;
    uint32_t count = 0;
    for (size_t block = 0; block < s->v2->super.log_blocks; block++) {
        const struct group *group = group_at(s->v2, logs, block);
        if (group) {
            last = group;
            end = block + blocks_for(group->bytes);
            count++;
        }
    }
    if (last)
        s->state = last->state;
    bool has_gap = last && last->number + 1 != count;
    if ((has_gap || unreadable[end] == COPIES) && !s->failed) {
        host_log_error(s->fs, "both copies of the log are damaged; recent changes must come from other stores");
        doubt_everything(s);
    }
    if (!bitmap_load(s))
        trees_rebuild_bitmap(s);
    for (size_t block = 0; block < s->v2->super.log_blocks; block++) {
        const struct group *group = group_at(s->v2, logs, block);
        if (group)
            replay(s, group, group == last);
    }
    release(unreadable);
    release(logs[0]);
    release(logs[1]);
}
