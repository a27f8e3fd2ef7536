/* Store format 2. Each table is a copy-on-write B-tree. Changes since the last checkpoint are in memory and in a log.
 *
 *     | 2 superblocks | log | bitmap, pages and bodies, in any order | second log | third superblock |
 *
 * A store that was converted from format 1 has the second log after the first, and no third superblock.
 *
 * 1. No write touches a block that the last checkpoint or an acknowledged sync needs. Blocks that a change releases
 *    become free with the next checkpoint.
 * 2. Superblocks, pages and the log have two copies. A bad sector therefore costs at most the bodies on it.
 * 3. A page's checksum is in its parent, so a lost or misplaced write is noticed. The parent also knows which ids a
 *    page covers. If both copies are bad, only those ids are in doubt.
 * 4. The bitmap is only a cache, which can be rebuilt from the trees. Format 3 differs only there; see bitmap.h.
 * 5. A change is admitted only if the free blocks suffice for the checkpoint that will contain it.
 * 6. A checkpoint reads back the pages, bodies and tails that it writes, so it never puts a good copy on a bad sector.
 */
#pragma once

#include "store/store.h"

#define FORMAT_WITH_SUMMARY 3u

#define COPIES      2u
#define EXTENTS_MAX 17u /* the blocks of the largest body */
#define CELL_MAX    ((BLOCK_BYTES - sizeof(uint16_t)) / 3)

#define CACHE_WAYS 4u /* see page_cache.c */

#define LEAF_TAIL_BLOCKS 16u /* that the tails of one leaf may take */
#define TAIL_PIECES      2u  /* a tail can cross into a second block */

/* A page is the length of its cells, in 16 bits, and the cells in the order of their ids. */
enum cell_kind {
    CELL_REMOVED, /* not in pages */
    CELL_INLINE,  /* head, body. One above CELL_MAX is only in the log; the checkpoint places its body */
    CELL_PLACED,  /* head, struct body */
    CELL_CHILD,   /* struct child. It covers the ids up to the next cell's; the first one also all lower ids */
    CELL_PACKED,  /* head, struct body, and the tail: the end of the body that does not fill a block */
    CELL_SHARED   /* head, struct body, struct shared_tail. A checkpoint turns a packed cell into this */
};

struct PACKED cell {
    uint64_t id;
    uint64_t stamp; /* of a child: the highest below it */
    uint32_t bytes;
    uint8_t kind;
    uint8_t payload[];
};

struct PACKED extent {
    uint64_t first;
    uint8_t count;
};

/* Only the extents in use are stored. */
struct PACKED body {
    uint64_t checksum; /* 0 for a chunk, whose head has one */
    uint32_t bytes;
    struct extent extents[EXTENTS_MAX];
};

struct PACKED shared_tail {
    uint64_t blocks[TAIL_PIECES];
    uint16_t offset; /* in the first */
};

struct PACKED child {
    uint64_t blocks[COPIES];
    uint64_t checksum, records;
};

struct PACKED tree {
    uint8_t height; /* 0: empty; 1: the root is a leaf */
    struct child root;
};

struct PACKED superblock2 {
    struct superblock common;
    uint64_t checkpoint; /* counts them */
    uint64_t salt;       /* random; seeds the checksums of the log that follows this checkpoint */
    uint32_t log_blocks;
    uint64_t log_first[COPIES];
    uint64_t third_superblock; /* 0: none */
    uint64_t bitmap_first, bitmap_checksum;
    struct tree trees[TABLE_COUNT];
    struct store_state state;
};

struct run {
    uint64_t first, count;
};

struct cached_page {
    uint64_t block, checksum;
    struct buffer *page;
};

struct change {
    uint64_t id;
    struct buffer *cell;
};

/* A record that leads to a page with a bad copy. */
struct flaw {
    enum table table;
    uint64_t id;
};

/* Nothing is free below the first cursor, no aligned run of TRANSFER_BLOCKS below the second, nothing from the third
 * on, and no aligned run from the fourth on. The last two are the same bounds for half a run. */
enum { LOWEST_BLOCK, LOWEST_RUN, HIGHEST_END, HIGHEST_RUN_END, LOWEST_HALF, HIGHEST_HALF_END, CURSORS };

/* See slots.h. */
struct lent_slots {
    uint8_t **pages; /* for each page of the bitmap, NULL or a bit for each slot */
    uint64_t blocks, next_rank;
    bool lacks_slots;   /* the last search has failed, and nothing was freed since */
    bool is_incomplete; /* the mount could not learn which slots scratch files have */
};

/* See discards.h. */
struct discards {
    uint8_t **pages;            /* for each page of the bitmap, NULL or a bit for each noted slot */
    uint64_t page_count, noted; /* the pages that are not NULL; their bits that are set */
    uint64_t cursor;            /* the slot that the batch has reached */
    uint64_t due_at;            /* 0: no batch is planned */
    uint64_t pages_to_note;     /* the last so many pages are noted whole when a batch reaches them */
    bool is_unsupported;
};

/* Of the merge in progress; see new_pages.c. */
struct new_pages {
    struct array pages;
    size_t unwritten;
    size_t replaced_leaves; /* less the new ones that have taken their place */
};

struct format2 {
    struct store *store;
    struct superblock2 super; /* as the next checkpoint will write it */
    uint64_t blocks;

    struct bitmap *bitmap;
    uint64_t free_blocks; /* without the released ones */
    uint64_t cursors[CURSORS];
    struct lent_slots lent;
    struct discards discards;
    struct array released; /* struct run */
    uint64_t released_blocks;
    struct array unreadable; /* struct run: never reused */
    bool releases_bad_run;   /* a released run is unreadable */

    struct array changes[TABLE_COUNT]; /* ordered by id */
    int64_t added[TABLE_COUNT];        /* records, by the changes */
    uint64_t changed_bytes;            /* of the cells in `changes` */
    int64_t growth_bytes;              /* an estimate of what the checkpoint will add */
    uint64_t budgeted_blocks;          /* more than the checkpoint can need */
    struct array flaws;
    struct array lost; /* struct child: pages of which both copies are bad */

    struct array group; /* the changes since the last sync, as they will be logged */
    uint32_t log_used, log_groups;

    struct new_pages new_pages;
    struct cached_page *cache;
    size_t cache_pages;
};

/* The free blocks that are not lent to scratch files. */
static inline uint64_t blocks_available(const struct format2 *v2)
{
    return v2->free_blocks - smaller(v2->free_blocks, v2->lent.blocks);
}

static inline struct slice cell_slice(const struct cell *cell)
{
    return (struct slice){cell, sizeof *cell + cell->bytes};
}

static inline struct slice page_cells(const struct buffer *page)
{
    uint16_t bytes = 0;
    slice_get(buffer_slice(page), &bytes, sizeof bytes);
    return (struct slice){slice_from(buffer_slice(page), sizeof bytes).at, bytes};
}

static inline bool cell_has_blocks(const struct cell *cell)
{
    return cell->kind == CELL_PLACED || cell->kind == CELL_PACKED || cell->kind == CELL_SHARED;
}

static inline bool cell_is_unplaced(const struct cell *cell)
{
    return cell->kind == CELL_INLINE && cell_slice(cell).bytes > CELL_MAX;
}

#define EACH_CELL(item, cells)                                                                                         \
    for (const struct cell *item = (cells).at;                                                                         \
         item && (size_t)((const char *)item - (const char *)(cells).at) < (cells).bytes;                              \
         item = (const struct cell *)(item->payload + item->bytes))

/* bitmap.c; the last two block. */
uint64_t bitmap_capacity(uint32_t version);       /* the blocks that this node's memory suffices for */
uint64_t bitmap_blocks(const struct format2 *v2); /* all that it takes on the disk */
void bitmap_open(struct format2 *v2);
void bitmap_close(struct format2 *v2);
bool bitmap_load(struct store *s);
void bitmap_save(struct store *s);

/* blocks.c; all but blocks_release and cursors_include block. */
enum placing {
    PLACE_BODY,
    PLACE_LOW,     /* the first copy of pages, in the lowest free blocks */
    PLACE_HIGH,    /* the second copy, far from the first */
    PLACE_LOW_RUN, /* the same two, but in a run if one is near */
    PLACE_HIGH_RUN
};
void bitmap_reset(struct format2 *v2);
bool block_is_used(struct format2 *v2, uint64_t block);
bool run_is_free(struct format2 *v2, uint64_t first); /* an aligned one of TRANSFER_BLOCKS */
void cursors_include(struct format2 *v2, struct run run);
void blocks_claim(struct format2 *v2, struct run run);
void blocks_release(struct format2 *v2, struct run run);
void blocks_free_released(struct format2 *v2); /* no superblock may need them when the next block is allocated */
uint64_t blocks_find_run(struct format2 *v2, uint64_t count); /* 0: none */
/* Write to free blocks, and return how many extents that took. 0: `failed` is set. */
size_t blocks_write_new(struct store *s, struct slice bytes, enum placing placing, struct extent *extents);
/* The same, and reads them back. Lists each block. */
void blocks_write_verified(struct store *s, struct slice bytes, enum placing placing, uint64_t *blocks);
err_t blocks_read_extent(struct store *s, struct extent extent, void *to);
err_t blocks_read_run(struct store *s, struct run run, uint8_t *to); /* goes on past a bad block */

/* cells.c */
struct buffer *cell_new(struct cell cell, struct slice first, struct slice second);
size_t cell_tail_bytes(enum table table, const struct cell *cell);
size_t cell_bytes_before_tail(enum table table, const struct cell *cell);
struct listed cell_describe(enum table table, const struct cell *cell);
struct buffer *cell_place(struct store *s, enum table table, uint64_t id, uint64_t stamp, struct slice record);
void cells_place_logged(struct store *s, enum table table, struct array *changes); /* those that are unplaced */
err_t cell_read(struct store *s, enum table table, const struct cell *cell, struct buffer **record);
void cell_each_run(struct format2 *v2, enum table table, const struct cell *cell,
                   void (*action)(struct format2 *, struct run));

/* tails.c */
/* Cells fit in one page if this is at most the page's room. It also bounds their tails. */
size_t cells_weight(enum table table, struct slice cells);
void tails_each_run(struct format2 *v2, enum table table, struct slice cells,
                    void (*action)(struct format2 *, struct run));
/* Blocks. Copies the cells' tails one after another. */
err_t tails_read(struct store *s, enum table table, struct slice cells, uint8_t *to);
/* Blocks. Writes the tails of a new page, and adds its cells to `stored`. */
void tails_share(struct store *s, enum table table, struct slice cells, struct array *stored);

/* page_cache.c */
struct buffer *page_cache_get(struct format2 *v2, const struct child *child); /* a reference, or NULL */
void page_cache_put(struct format2 *v2, const struct child *child, struct buffer *page);
void page_cache_forget(struct format2 *v2, const struct child *child);

/* new_pages.c; these block. */
/* Takes the page. The result stands for it, in another new page or as the root. */
struct child new_pages_add(struct store *s, struct buffer *page, uint64_t records);
void new_pages_finish(struct store *s, struct child *root); /* writes the rest, and fills in the root */

/* tree.c; these block. */
struct buffer *tree_get(struct store *s, enum table table, uint64_t id); /* the cell, or NULL */
/* Calls `visit` for the selected cells until it returns false. `until` and `limit` are left to it. */
void tree_walk(struct store *s, struct selection selection, bool (*visit)(void *, const struct cell *), void *context);
void trees_rebuild_bitmap(struct store *s); /* as of the last checkpoint */
void tree_merge(struct store *s, enum table table, struct slice changes);

/* log.c; these block. */
void log_add(struct format2 *v2, enum table table, const struct cell *cell);
bool log_write(struct store *s); /* false if the log has no room */
void log_replay(struct store *s);

/* records.c; these block. */
extern const struct format format2;
void changes_apply(struct store *s, enum table table, struct buffer *cell); /* takes the cell */
bool changes_have_room(const struct format2 *v2, uint64_t body_blocks);

/* checkpoint.c; these block. */
err_t format2_open(struct store *s, const struct superblock2 *super);
struct superblock2 format2_layout(const struct store *s); /* of an empty store, with both logs at the start */
void format2_close(struct store *s);
void changes_merge(struct store *s);
void checkpoint(struct store *s);
void mend_flaws(struct store *s);
