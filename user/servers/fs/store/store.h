/* This node's store: registers and chunks on the data partition, indexed by SQLite. Only the replica task uses it.
 *
 *     | 2 superblocks | write-ahead log | index, growing up ... chunk slots, growing down |
 *
 * Changes are durable after store_commit. An index error sets `failed`; the store must then be closed. */
#pragma once

#include "fs.h"

#include <sqlite3.h>

#define BLOCK_BYTES 4096u
#define SLOT_BLOCKS (CHUNK_BYTES / BLOCK_BYTES)
#define LOG_OFFSET  (2ull * BLOCK_BYTES)

enum statement {
#define STATEMENT(name, sql) SQL_##name,
#include "statements.def"
#undef STATEMENT
    STATEMENT_COUNT
};

struct PACKED store_totals {
    uint64_t slots, used_blocks, registers, chunks;
    struct paxos_ballot floor; /* promised for every register that has no row */
};

/* SQLite's view of the partition. */
struct partition {
    sqlite3_vfs vfs;
    char name[24];
    uint64_t log_bytes, index_bytes;
    bool log_exists;
    /* Gathers small sequential writes. It starts on a block boundary. */
    uint8_t *window;
    uint64_t window_offset;
    size_t window_bytes;
    bool window_dirty;
};

/* A register's row without its value. */
struct register_state {
    uint64_t id; /* 0: free */
    struct paxos_acceptor acceptor;
};

struct store {
    struct fs *fs;
    uint64_t id, bytes;
    uint64_t volume; /* of the ring on the disk; 0: never a member */
    uint32_t epoch;
    bool in_memory, failed, corrupt;
    struct partition partition;
    sqlite3 *db; /* NULL unless mounted */
    sqlite3_stmt *statements[STATEMENT_COUNT];
    struct store_totals totals, committed_totals;
    struct register_state *states; /* see acceptor.c; NULL unless mounted */
    size_t state_count;
    bool in_transaction, wrote_chunks, freed_blocks;
};

enum meta_key { META_TOTALS = 1, META_RING = 2 };

/* store.c. Mounting formats a blank partition. */
err_t store_mount(struct store *s);
void store_close(struct store *s);
err_t store_erase(struct store *s);
void store_commit(struct store *s);
struct buffer *store_load_ring(struct store *s);
void store_save_ring(struct store *s, const struct ring *ring);

/* index.c: runs a statement with parameters ?1 = key, ?2 = bytes, ?3 = number. */
void index_open(struct store *s, bool create);
void index_close(struct store *s);
void index_run(struct store *s, enum statement statement);
void index_change(struct store *s, enum statement statement, uint64_t key, struct slice bytes, uint64_t number);
/* The first column of all rows, joined; integers take 8 bytes. NULL if there is no row. */
struct buffer *index_query(struct store *s, enum statement statement, uint64_t key);
bool index_get(struct store *s, enum statement statement, uint64_t key, void *to, size_t bytes);

/* partition.c */
void partition_attach(struct store *s, bool blank);
void partition_detach(struct store *s);

/* space.c: blocks are numbered from the end of the partition, by slot. */
uint64_t space_index_start(const struct store *s);
uint64_t space_index_end(const struct store *s);
bool space_index_has_room(struct store *s, bool use_reserve);
uint64_t space_total(const struct store *s);
uint64_t space_free(const struct store *s);
uint64_t space_offset(const struct store *s, uint64_t block);
err_t space_allocate(struct store *s, uint32_t blocks, uint64_t *first);
void space_release(struct store *s, uint64_t first, uint32_t blocks);

/* acceptor.c and chunks.c: one request each, as described in protocol.h. */
err_t acceptor_serve(struct store *s, const struct envelope *request, struct buffer **reply);
err_t chunks_serve(struct store *s, const struct envelope *request, struct buffer **reply);
