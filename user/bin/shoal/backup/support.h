/* What the backup and the restore of a whole cluster share. All functions end the program on an error. */
#pragma once

#include "../shoal.h"

#include <abi/file.h>
#include <abi/transfer.h>
#include <base/compare.h>
#include <base/hash_table.h>
#include <idl/transfer.h>
#include <os/memory.h>
#include <stdlib.h>
#include <string.h>

#define DIE(...)    exit(fail(__VA_ARGS__))
#define DATA_CALL   data_server(), DEADLINE_NEVER
#define BLOCK_BYTES 65536u

struct bytes {
    uint8_t *at;
    size_t count, capacity;
};

void *bytes_extend(struct bytes *b, size_t count); /* by zeros, which it returns */
void bytes_add(struct bytes *b, const void *at, size_t count);

/* Of a table that maps numbers to bytes. */
struct item {
    struct hash_link link;
    size_t bytes;
    char at[];
};

struct item *item_find(const struct hash_table *t, uint64_t number);
void item_set(struct hash_table *t, uint64_t number, const void *at, size_t bytes);
bool item_remove(struct hash_table *t, uint64_t number);
#define EACH_ITEM(i, t) for (const struct item *i = NULL; ((i) = (const void *)hash_after(t, (const void *)(i)));)

extern struct progress {
    uint64_t files, bytes, gaps;
    bool is_quiet;
} progress;
void progress_show(void); /* every few seconds */

/* What a backup could not read of a file. Backups store these numbers. */
enum gap { GAP_INODE, GAP_ENTRIES, GAP_DATA, GAP_KINDS };

void gap_report(enum gap gap, const char *path);
int fail_for_gaps(const char *outcome); /* returns the exit status */

/* ---- calls to the file server ---- */

struct listing {
    uint32_t snapshot, base;
    uint64_t directory;
    bool only_added;
};

handle_t data_server(void);
void data_require(err_t err, const char *action, const char *subject);
bool data_is_available(void);
/* Gives it BLOCK_BYTES at the first call. */
struct os_memory *data_block(struct os_memory *block);
/* Returns an error of transfer.list. */
err_t data_visit(struct listing listing, void (*visit)(const struct transfer_entry *, void *), void *context);
bool entry_is_named(const struct transfer_entry *e, const char *name);
