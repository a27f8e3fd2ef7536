/* The model of the mixed workload: which values each byte of a file may have. byte_history.c has the rules. */
#pragma once

#include "sim.h"

#define CELLS_MAX      80u
#define SPAN_BYTES_MAX (3 * CHUNK_BYTES + 2 * PAGE_BYTES)
#define NEVER          UINT64_MAX

/* A file is divided into cells, each within one page. A change fills whole cells, each with one value. Bytes beyond the
 * end of the file count as zeros. */
struct modeled_file {
    const char *path;
    uint32_t cells;
    uint64_t starts[CELLS_MAX + 1];
    struct array changes[CELLS_MAX];
};

struct cells {
    uint32_t first, end;
};

/* A program with an open file. All times are from history_tick. */
struct actor {
    struct modeled_file *file;
    const struct fs *server; /* NULL: it sees only committed data */
    uint64_t id;             /* when it opened the file */
    uint64_t fetched_at;     /* when it last asked for the newest data */
    uint64_t tenure;         /* rises with each holder of the file's lock; 0: it has no lock */
};

enum change_method { BY_WRITE, BY_STORE, BY_PUNCH, BY_TRUNCATION };

uint64_t history_tick(void);
void history_create(struct modeled_file *file, const char *path, uint64_t span_bytes);
uint8_t history_new_value(const struct modeled_file *file, uint32_t cell);
uint8_t history_recent_value(const struct modeled_file *file, uint32_t cell);

/* A call begins a change to each of its cells, and then returns. */
void history_begin(const struct actor *a, enum change_method kind, uint32_t cell, uint8_t value);
void history_return(const struct actor *a, err_t result);
/* These are about the actor's changes that await a commit. */
void history_confirm(const struct actor *a);
void history_confirm_stores(const struct actor *a);
void history_report_loss(const struct actor *a);
/* The server has ended, or lost its lease. */
void history_fence(struct modeled_file *file, const struct fs *server);

/* `data` begins with the first cell. Changes on the reader's server between its open and `coherent_at` must show even
 * without a commit, and none that began after `until` may. */
void history_check(const struct actor *reader, struct cells cells, const uint8_t *data, uint64_t coherent_at,
                   uint64_t until);
