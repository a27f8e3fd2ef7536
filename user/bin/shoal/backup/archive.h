/* A backup of the whole cluster. It is a tar archive that consists of segments:
 *
 * 1. A segment is the member ARCHIVE_INDEX and a body of other members. The index has a header and records.
 * 2. A restore follows the records alone. Each says how much of the body to skip, and some take data from it. So the
 *    tar headers serve only other programs. That of an index is always one block.
 * 3. An index has the checksum of all that precedes it, and its own.
 * 4. The first record is RECORD_BEGIN. RECORD_END is alone in the last segment, whose body is tar's end mark.
 *
 * All functions end the program on an error. */
#pragma once

#include "backup_file.h"
#include "support.h"

#include <abi/snapshots.h>
#include <tar/tar_writer.h>

#define ARCHIVE_INDEX   "shoal/index"
#define ARCHIVE_MAGIC   "SHOALALL"
#define ARCHIVE_VERSION 1u
#define TAR_BLOCK       512u
#define TAR_END_BYTES   1024u

struct index_header {
    [[gnu::nonstring]] char magic[8];
    uint64_t version, records_bytes, body_bytes;
    uint64_t records_checksum;
    uint64_t checksum; /* XXH64 of the archive up to this field */
};

enum record_kind {
    RECORD_BEGIN = 1, /* struct archive_label */
    RECORD_KEY,       /* a key, a zero byte and the value */
    RECORD_KEY_GONE,  /* the checksum of the base's RECORD_KEY */
    RECORD_CREATE,    /* struct transfer_entry; the data of a regular file is in the body */
    RECORD_LINK,      /* these three: struct transfer_entry without data */
    RECORD_UNLINK,
    RECORD_SET,
    RECORD_EXTENT, /* struct file_range, whose data is in the body */
    RECORD_WRITE,  /* struct file_range, and its data */
    RECORD_CUT,    /* struct file_range: the file is truncated at the offset */
    RECORD_END,    /* struct backup_summary */
    RECORD_GAP     /* a byte of enum gap, a path and a zero byte */
};

struct __attribute__((packed)) record {
    uint8_t kind;
    uint32_t skip, bytes;
};

struct __attribute__((packed)) file_range {
    uint64_t inode, offset, bytes;
};

struct archive_label {
    uint64_t volume;
    struct fs_snapshot snapshot, base; /* the base of a full backup is all zeros */
    uint32_t last_range;               /* of transfer.volume */
    uint32_t level, hourly, daily;     /* the writer's format level, and the schedule of snapshots */
};

static inline uint32_t tar_padding(uint64_t bytes)
{
    return (uint32_t)(-bytes % TAR_BLOCK);
}

uint64_t archive_checksum(const void *at, size_t bytes, uint64_t seed);

/* ---- member.c ---- */

struct member {
    const char *path;
    const struct transfer_entry *entry;
    const char *first_path;                /* not NULL: it is a hard link */
    const struct transfer_extent *extents; /* of a regular file */
    size_t extent_count;
    uint64_t data_bytes;
};

void member_describe(const struct member *member, struct archive_entry *to);

/* ---- archive.c: writing. A member is archive_member(), its records, archive_data() and archive_member_end(). ---- */

void archive_create(FILE *out, const struct archive_label *label);
void archive_record(enum record_kind kind, const void *head, size_t head_bytes, const void *tail, size_t tail_bytes);
void archive_member(const struct member *member);
void archive_data(uint64_t offset, const void *at, size_t bytes);
void archive_member_end(void);
void archive_finish(const struct backup_summary *summary);

/* ---- archive.c: reading ---- */

void archive_open(FILE *in);
/* Its bytes follow it, and are verified. The body is verified only by a later call. */
const struct record *archive_next(void);
void archive_read(void *to, size_t bytes); /* from the body */
void archive_close(void);                  /* after RECORD_END */
void archive_require(bool is_valid);
