/* Store format 1, as release 0.2 made it. A store is used in it until it has been converted (format2/convert.c).
 *
 *     | 2 superblocks | write-ahead log | SQLite index, growing up ... chunk slots, growing down |
 *
 * It has one copy of its index. A bad page sets `corrupt`, and the roster then replaces the whole store. */
#pragma once

#include "store/store.h"

#include <sqlite3.h>

#define SLOT_BLOCKS TRANSFER_BLOCKS
#define LOG_OFFSET  ((uint64_t)SUPERBLOCKS * BLOCK_BYTES)

enum statement {
#define STATEMENT(name, sql) SQL_##name,
#include "statements.def"
#undef STATEMENT
    STATEMENT_COUNT
};

/* Release 0.2 ignores META_STATE, and may have changed the other two since it was written. */
enum meta_key { META_TOTALS = 1, META_ROSTER = 2, META_STATE = 3 };

struct PACKED store_totals {
    uint64_t slots, used_blocks, registers, chunks;
    struct paxos_ballot floor;
};

/* SQLite's view of the partition. */
struct partition {
    sqlite3_vfs vfs;
    char name[24];
    uint64_t log_bytes, index_bytes;
    /* Coalesces small sequential writes. It starts on a block boundary. */
    uint8_t *window;
    uint64_t window_offset;
    size_t window_bytes;
    bool window_dirty;
};

struct format1 {
    struct partition partition;
    sqlite3 *db;
    sqlite3_stmt *statements[STATEMENT_COUNT];
    struct store_totals totals, synced_totals;
    bool in_transaction, wrote_chunks, freed_blocks;
};

/* records.c */
void format1_sync(struct store *s);
/* Where a chunk's data is, as a block of the partition. */
uint64_t format1_locate(struct store *s, uint64_t chunk);

/* index.c: runs a statement with parameters ?1 = key, ?2 = bytes, ?3 = number. */
void index_open(struct store *s);
void index_restart_log(struct store *s);
void index_close(struct store *s);
void index_run(struct store *s, enum statement statement);
void index_change(struct store *s, enum statement statement, uint64_t key, struct slice bytes, uint64_t number);
/* The first column of all rows, joined; integers take 8 bytes. NULL if there is no row. */
struct buffer *index_query(struct store *s, enum statement statement, uint64_t key);
bool index_get(struct store *s, enum statement statement, uint64_t key, void *to, size_t bytes);

/* partition.c */
void partition_attach(struct store *s);
void partition_detach(struct store *s);

/* space.c: blocks are numbered from the end of the partition, by slot. */
uint64_t space_index_start(const struct store *s);
uint64_t space_index_end(const struct store *s);
uint64_t space_index_used_end(struct store *s);
bool space_index_has_room(struct store *s, bool use_reserve);
uint64_t space_total(const struct store *s);
uint64_t space_free(const struct store *s);
uint64_t space_offset(const struct store *s, uint64_t block);
err_t space_allocate(struct store *s, uint32_t blocks, uint64_t *first);
void space_release(struct store *s, uint64_t first, uint32_t blocks);
