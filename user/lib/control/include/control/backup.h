/* Backups of the tables. A backup is this header, a snapshot, and the SHA-256 of both; see docs/reference/formats.md.
 */
#pragma once

#include <control/control.h>

#define BACKUP_MAGIC   "SHOALBAK"
#define BACKUP_VERSION 1u

struct backup_header {
    char magic[8];
    uint64_t version, snapshot_bytes;
};

struct control_backup {
    uint64_t revision, snapshot_bytes;
    uint64_t bytes; /* of the whole backup */
};

/* Takes a snapshot. A `local` one has what this node has applied, and needs no quorum. */
err_t control_backup_begin(struct control *c, bool local, struct control_backup *out);
/* The caller checks the stream for errors. */
err_t control_backup_write(struct control *c, const struct control_backup *backup, FILE *out);
