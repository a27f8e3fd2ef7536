/* A store: the registers and chunks on a data partition. Only its replica task uses the disk.
 *
 * A format keeps records in tables, and one struct store_state. It obeys these rules:
 *
 * 1. A change is durable after store_sync. A power cut may garble all that was written since the last flush.
 * 2. A record comes back as it was written, or with E_CORRUPT. If the format may have lost records, it calls doubt_add
 *    before it returns, and no sync hides the loss without also saving the doubt.
 * 3. An error of the whole disk sets `failed`. The store must then be closed, and nothing since the last sync may be
 *    acknowledged. */
#pragma once

#include "fs.h"

#define BLOCK_BYTES     4096u
#define TRANSFER_BLOCKS (CHUNK_BYTES / BLOCK_BYTES)
#define DOUBTS_MAX      16u
#define STORE_MAGIC     "SHOALDAT"
#define ROSTER_ID       1u /* in TABLE_ROSTER */
#define NOTES_ID        2u /* the same; a struct pass_notes */
#define DRAIN_ID        3u /* the same; exists while the operator wants the store out of the roster */
#define SUPERBLOCKS     2u /* at the start of the partition, in every format */

enum table { TABLE_ROSTER, TABLE_REGISTERS, TABLE_CHUNKS, TABLE_COUNT };

/* The ids from `first` to `last`, of which the store may have forgotten some. */
struct PACKED doubt {
    uint8_t table;
    uint64_t first, last;
};

/* How far repair has come; see heal/sweep.c. */
struct PACKED sweep_state {
    uint64_t members; /* a digest of the roster's members, for which the rest holds */
    uint64_t clean;   /* records up to this stamp are on all their replicas, as far as `pass` and `after` have come */
    uint64_t after;
    uint8_t pass;
};

struct PACKED store_state {
    uint64_t stamp;  /* of the last sync; rises with every sync that changes a record */
    uint64_t volume; /* 0: never a member */
    uint32_t epoch;
    uint32_t left_epoch;       /* the roster last went on without this store in this epoch; older registers are void */
    struct paxos_ballot floor; /* promised for every register that has no record */
    struct sweep_state sweep;
    uint8_t doubt_count;
    struct doubt doubts[DOUBTS_MAX];
};

/* A record is a head, whose size depends on the table, and a body. */
union record_head {
    struct paxos_acceptor acceptor;
    struct chunk_header chunk;
};

struct PACKED listed {
    uint64_t id;
    uint32_t body_bytes;
    union record_head head;
};

/* Selects up to `limit` records above `after` whose stamps are above `since`, up to `until`. A format without stamps
 * takes all records as that recent. */
struct PACKED selection {
    uint64_t after, since, until;
    uint32_t limit;
    uint8_t table;
    uint8_t scrubs; /* read and repair every copy of the index on the way */
};

struct usage {
    uint64_t total_bytes, free_bytes, registers, chunks;
};

enum room {
    ROOM_ORDINARY,
    ROOM_HALF_RESERVE,
    ROOM_RESERVE /* may use the space that is kept for deleting */
};

struct store;

/* All of these block. */
struct format {
    uint32_t version;
    /* E_NOT_FOUND, or the head. The body too, unless `record` is NULL; E_CORRUPT if only the head is readable. The
     * caller checks the body of a chunk. */
    err_t (*get)(struct store *s, enum table table, uint64_t id, struct listed *found, struct buffer **record);
    err_t (*put)(struct store *s, enum table table, uint64_t id, struct slice record, enum room room); /* or E_FULL */
    void (*remove)(struct store *s, enum table table, uint64_t id);
    void (*list)(struct store *s, struct selection selection, struct array *listed);
    struct usage (*usage)(struct store *s);
    void (*sync)(struct store *s);
    void (*close)(struct store *s);
    void (*read_ahead)(struct store *s, uint64_t chunk); /* NULL: it uses no I/O workers */
};

/* The start of each superblock. The checksum covers the rest of the format's superblock. */
struct PACKED superblock {
    uint64_t checksum;
    char magic[8];
    uint32_t version;
    uint64_t id, bytes;
};

/* A register's record without its value. */
struct register_state {
    uint64_t id; /* 0: free */
    struct paxos_acceptor acceptor;
};

struct store {
    struct fs *fs;
    struct drive *drive;
    uint64_t id, bytes;
    const struct format *format; /* NULL unless mounted */
    struct format1 *v1;
    struct format2 *v2;
    struct store_state state;
    uint64_t durable_stamp;
    bool is_suspect;        /* its disk may have been erased, so a test read is due */
    uint64_t last_transfer; /* when it ended; I/O workers do not count */
    uint32_t doubts_raised; /* rises with each new doubt and each mount */
    bool in_memory, failed;
    uint64_t mark_revision; /* as last seen */
    bool cannot_mark, is_drained;
    bool inherited;                /* an earlier server formatted it */
    bool unmountable;              /* its superblocks are bad */
    bool corrupt;                  /* it is of format 1 and has a bad page */
    bool has_bad_bitmap;           /* the next mount rebuilds it */
    bool changed;                  /* there is something to sync */
    bool urgent;                   /* replies must wait for that sync */
    struct register_state *states; /* see acceptor.c */
    size_t state_count;
    struct io_pool *io_pool; /* may be NULL */
    struct buffer *source;   /* what is written from here may take an I/O worker; or NULL */
    uint64_t avoids_io_pool_until;
    struct ledger *ledger;    /* may be NULL */
    struct array unconfirmed; /* ids of chunks that were answered before their sync */
    struct array bad_chunks;  /* ids of copies that were found bad, so that repair does not count them */
};

static inline size_t head_bytes(enum table table)
{
    if (table == TABLE_REGISTERS)
        return sizeof(struct paxos_acceptor);
    return table == TABLE_CHUNKS ? sizeof(struct chunk_header) : 0;
}

static inline uint64_t blocks_for(uint64_t bytes)
{
    return (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
}

/* medium.c; these block. Transfers are retried. E_CORRUPT: the sectors are bad, but the disk works. E_IO: it does not,
 * and `failed` is set. A write pads its last block with zeros. */
err_t medium_read(struct store *s, uint64_t block, void *to, size_t blocks);
err_t medium_write(struct store *s, uint64_t block, struct slice bytes);
err_t medium_flush(struct store *s);
err_t medium_discard(struct store *s, uint64_t block, uint64_t blocks); /* tries once; a refusal sets no `failed` */
void medium_test_read(struct store *s);                  /* only a transfer shows that an idle disk has failed */
uint64_t medium_test_read_due_at(const struct store *s); /* does not block */

/* io_pool.c; all but the last block. */
/* Takes these blocks out of the I/O workers. True if one had read exactly those; `to`, unless NULL, then has them. */
bool io_pool_settle(struct store *s, uint64_t block, uint64_t count, void *to);
void io_pool_finish_writes(struct store *s);
bool io_pool_write(struct store *s, uint64_t block, uint64_t count, const void *from); /* false: the caller must */
void io_pool_start_read(struct store *s, uint64_t block, uint64_t count);              /* if an I/O worker is free */
void io_pool_drop_reads(struct store *s);
void io_pool_read_ahead(struct store *s, struct envelope *first);   /* for the requests of a queue */
void io_pool_read(struct store *s, uint64_t block, uint64_t count); /* for the format's read_ahead */

/* store.c; these block. Mounting formats a blank partition. */
err_t store_mount(struct store *s);
void store_close(struct store *s);
err_t store_erase(struct store *s);
void store_upgrade(struct store *s); /* to format 2; heal/upgrade.c decides when */
err_t store_put(struct store *s, enum table table, uint64_t id, struct slice record, enum room room);
void store_remove(struct store *s, enum table table, uint64_t id); /* no reply waits for it to be durable */
void store_change_state(struct store *s);                          /* after `state` was changed; does not block */
void store_sync(struct store *s);
struct buffer *store_load_roster(struct store *s);
void store_save_roster(struct store *s, const struct roster *roster);
bool superblock_is_valid(const void *block, size_t bytes);
void superblock_seal(struct store *s, struct superblock *super, uint32_t version, size_t bytes);

/* The formats; these block. `blocks` holds the superblocks. E_NOT_FOUND: none of them is of this format. */
err_t format1_load(struct store *s, const uint8_t *blocks);
err_t format2_create(struct store *s);
err_t format2_load(struct store *s, const uint8_t *blocks);
err_t format2_load_third(struct store *s, const uint8_t *blocks); /* if those are bad; E_CORRUPT if it is too */
err_t format2_convert(struct store *s);

/* doubt.c */
void doubt_add(struct store *s, struct doubt doubt);
void doubt_everything(struct store *s);
bool doubt_overlaps(const struct store *s, struct doubt range);
void doubt_remove(struct store *s, struct doubt range);

/* mark.c */
#define SERIES_BITS 40 /* the low bits of a stamp count the syncs of one mount */
/* Blocks. `revision` is the one that the last call has left, or 0. */
err_t mark_raise(struct fs *fs, uint64_t store, uint64_t stamp, uint64_t *revision);
err_t mark_check(struct store *s); /* blocks */
void mark_task(struct fs *fs, void *drive);
void mark_then_reply(struct drive *drive, struct envelope *reply); /* takes the reply */

/* acceptor.c and chunks.c: one request each, as described in protocol.h. */
err_t acceptor_serve(struct store *s, const struct envelope *request, struct buffer **reply);
bool acceptor_has(struct store *s, uint64_t id, struct paxos_ballot accepted);
/* False if it is unreadable. `value` borrows from `record`, which the caller drops. */
bool acceptor_peek(struct store *s, uint64_t id, struct buffer **record, struct slice *value);
err_t chunks_have(struct store *s, uint64_t id); /* without reading its data */
err_t chunks_serve(struct store *s, const struct envelope *request, struct buffer **reply);
