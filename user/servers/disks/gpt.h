/* GUID partition tables (UEFI specification, chapter 5) with Shoal's partition types. A log and a data partition each
 * have a second type for encrypted ones, so that earlier releases leave those alone. */
#pragma once

#include "medium.h"

#define GPT_ENTRIES_BYTES 16384u
#define GUID_BYTES        16u

struct extent {
    uint64_t offset, bytes;
};

struct gpt {
    struct extent partitions[DISK_ROLES]; /* the first of each type; 0 bytes: none */
    uint8_t guid[GUID_BYTES];             /* of the disk, as it was read */
    bool is_encrypted[DISK_ROLES];
    bool has_others;   /* partitions that are not Shoal's, such as one to boot from */
    bool data_pending; /* the log partition is the only one, and the rest of the disk is still to be checked */
};

/* Reads the primary table, or else the backup. E_NOT_FOUND: neither is valid. */
err_t gpt_read(const struct medium *m, struct gpt *gpt_out);

/* Replaces both tables, one after the other, and then sector 0. */
err_t gpt_write(const struct medium *m, const struct gpt *gpt);

/* Gives Shoal's partitions their encrypted types where `is_encrypted` says so, in both tables. All else stays. */
err_t gpt_retype(const struct medium *m, const struct gpt *gpt);

/* The space that one table takes at either end of the disk, without sector 0. */
static inline uint64_t gpt_table_bytes(const struct medium *m)
{
    return m->sector_bytes + GPT_ENTRIES_BYTES;
}
