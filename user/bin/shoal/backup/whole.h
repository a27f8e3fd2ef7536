/* The steps of the backup and the restore of a whole cluster. Those that return no error end the program on one. */
#pragma once

#include "archive.h"

#include <jobs/store.h>

/* Has a file for each kept snapshot, with the checksums of the keys in its backup. No backup includes those. */
#define KEY_LISTS STORE_ROOT "/backups"

/* ---- moment.c: the tables and /data at one moment ---- */

/* Returns the snapshot's epoch. Unless it is kept, it is removed at exit, or expires after a kill. */
uint32_t moment_take(void);
void moment_check_name(const char *name);
void moment_keep(const char *name);
void moment_visit_keys(backup_visitor *visit, void *context, struct backup_summary *summary_out); /* once */

/* ---- pack.c, pack_files.c ---- */

/* Both names of snapshots may be NULL. */
void pack_cluster(FILE *out, const char *keep, const char *since);
void pack_files(uint32_t snapshot, uint32_t base);

/* ---- unpack.c ---- */

/* Reads a backup and the incremental ones that follow it. Unless it only `checks`, it stages their files. Returns the
 * last one's label. */
const struct archive_label *unpack(FILE *in, bool checks, struct backup_summary *summary_out);
const char *unpack_visit_keys(backup_visitor *visit, void *context);
const char *snapshot_text(const struct fs_snapshot *snapshot); /* valid for two calls */

/* ---- staging.c ---- */

void staging_begin(void);
void staging_reserve(const struct archive_label *label);
/* The entry comes with its data. */
void staging_apply(enum record_kind kind, struct transfer_entry *entry);
void staging_write(uint64_t inode, uint64_t offset, const struct os_memory *data, size_t bytes);
void staging_cut(uint64_t inode, uint64_t bytes);
void staging_settle(void); /* after each backup */
void staging_publish(const struct archive_label *label);
void staging_end(void);
