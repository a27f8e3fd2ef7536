/* Reading a job's output: log_index.c finds the stored records, log_print.c writes text and gaps, and logs.c drives
 * them. <jobs/log.h> has the format. */
#pragma once

#include <cli/lines.h>
#include <jobs/log.h>

#include "../private.h"

struct segment {
    struct segment *next;
    FILE *file;
    long scanned; /* up to here, its records are in the index */
    char path[];
};

/* The records of one attempt that lie between two positions of a segment, perhaps among those of others. */
struct extent {
    uint32_t rank, allocation;
    uint64_t offset;         /* in the attempt's output */
    struct segment *segment; /* NULL: this stands for the running attempt */
    union {
        long from;
        struct {
            uint32_t node;
            bool may_lack_resumption;
        };
    };
    long to;
};

/* How much of an attempt's output has been printed. */
struct cursor {
    uint64_t offset;
    char *held; /* the start of a line, while several tasks are followed; in JSON, of a character */
    uint32_t rank;
    uint16_t held_bytes;
    uint64_t end; /* if `is_cut`: a checkpoint was taken here, and a later allocation has the rest */
    bool is_cut;
    bool has_text; /* some of it has been printed */
    bool skipped;  /* a later attempt was shown instead */
    bool open;     /* it has stored records, but not its last */
};

struct reader {
    struct control *control;
    const struct control_log_query *query;
    struct job_summary job;
    struct log_files *files;
    struct segment *segments;
    uint32_t open_files;
    struct extent *extents;
    size_t count;
    size_t sorted;          /* the extents of this round; those after them were found during it */
    struct cursor *cursors; /* by allocation, if it follows */
    size_t cursor_count;
    struct resumed {
        struct log_resumption from;
        uint32_t rank;
    } *resumptions; /* by allocation */
    size_t resumption_count;
    uint32_t newest_listed; /* the highest allocation in the tables when the round began */
    uint64_t rounds;
    struct node_set silent_nodes;
    struct lines lines;
    bool rank_was_lost; /* the one that the query names */
    bool trimmed;       /* a service's oldest segments were removed */
    bool incomplete, denied, out_of_memory;
};

/* log_index.c. These return errno values. */
void index_add(struct reader *r, const struct extent *extent);
/* Adds the records that have been stored since the last call. */
int index_scan(struct reader *r);
int index_read(struct reader *r, struct segment *segment, long position, void *to, size_t bytes);
void index_close_files(struct reader *r);
/* The allocation that this one continues, or 0, and where. */
struct log_resumption index_resumption(const struct reader *r, uint32_t allocation);
/* The allocation whose checkpoint the rank has next continued from, after this one. UINT32_MAX: it has not. */
uint32_t index_next_origin(const struct reader *r, uint32_t rank, uint32_t allocation);

/* log_attempts.c. Removes the ranks whose last attempt has written nothing from the index, which must be sorted. */
void attempts_drop_superseded(struct reader *r);

/* log_files.c. Each round prints what is new. */
void log_files_open(struct reader *r);
err_t log_files_print(struct reader *r);
void log_files_close(struct reader *r);

/* log_print.c. Text before the cursor is skipped, and text after it is a gap. */
void print_text(struct reader *r, struct cursor *cursor, uint32_t allocation, enum log_stream stream, uint64_t offset,
                const char *text, size_t bytes);
void print_held(struct reader *r, struct cursor *cursor, uint32_t allocation);
/* Says that output is missing. `cursor` is NULL if it is not known where. */
void print_gap(struct reader *r, const struct cursor *cursor, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
