/* The records of NFS mounts. Pure.
 *
 * One cluster key holds them all, so that a node can read them without a quorum. Its first line
 * is "mounts 1". Each further line is "ID NUMBER OPTIONS NAME HOST EXPORT". OPTIONS is "ro" or "rw".
 * Further options may follow, each after a comma: "at=PATH" is the site path, and
 * "locks=cluster" stands for NET_MOUNT_CLUSTER_LOCKS. */
#pragma once

#include <abi/net_mounts.h>

#define MOUNTS_KEY        ".shoal/fs/mounts" /* where the names server can read it */
#define MOUNT_TABLE_BYTES 3800u

struct mount_record {
    char name[NET_MOUNT_NAME_MAX + 1];
    char host[NET_MOUNT_HOST_MAX + 1];     /* a DNS name or an address */
    char export[NET_MOUNT_EXPORT_MAX + 1]; /* an absolute path on the host */
    char site_path[NET_SITE_PATH_MAX + 1]; /* where the mount also appears, or empty */
    uint32_t number;                       /* below NET_MOUNTS_MAX; no other mount has it */
    uint32_t flags;                        /* enum net_mount_flags */
    uint64_t id;                           /* no earlier mount of this name had it */
};

/* It is empty with 0 bytes. */
struct mount_table {
    uint32_t bytes;
    char text[MOUNT_TABLE_BYTES];
};

static inline uint32_t mount_device(const struct mount_record *record)
{
    return FILE_DEVICE_NET_FIRST + record->number;
}

/* Reads the record at `*position`, which starts at 0. False: there are no more, or the rest cannot be read. */
bool mount_table_next(const struct mount_table *table, uint32_t *position, struct mount_record *record_out);
bool mount_table_find(const struct mount_table *table, const char *name, struct mount_record *record_out);
/* False if a later release has written it, or it is damaged. The next three need a readable table. */
bool mount_table_is_readable(const struct mount_table *table);
/* Chooses the record's number. E_EXISTS, E_FULL. */
err_t mount_table_add(struct mount_table *table, struct mount_record *record);
/* E_NOT_FOUND. */
err_t mount_table_remove(struct mount_table *table, const char *name);
/* Stores a changed site path in the record that has this one's name and id. E_NOT_FOUND, E_FULL. */
err_t mount_table_update(struct mount_table *table, const struct mount_record *record);
/* Finds another mount whose site path equals that of `record`, contains it or lies in it. */
bool mount_table_find_overlap(const struct mount_table *table, const struct mount_record *record,
                              struct mount_record *other_out);

/* What follows the directory in the path. NULL: the path lies elsewhere, or the directory is empty. */
const char *mount_path_below(const char *path, const char *directory);

/* Final slashes do not count. Returns NULL, or what is wrong with the path; the record is then unchanged. */
const char *mount_record_set_site_path(struct mount_record *record, const char *path);

/* Fills in the name, and the host and export of "HOST:/PATH". Returns NULL, or what is wrong with them. */
const char *mount_record_begin(struct mount_record *record, const char *name, const char *source);

/* Returns `path_out`, with "/net/NAME". */
char *mount_record_path(const struct mount_record *record, char path_out[NET_MOUNT_PATH_BYTES]);

#define MOUNT_SOURCE_BYTES (NET_MOUNT_HOST_MAX + NET_MOUNT_EXPORT_MAX + sizeof "[]:")
/* Returns `source_out`, with "HOST:/PATH". */
char *mount_record_source(const struct mount_record *record, char source_out[MOUNT_SOURCE_BYTES]);

#define MOUNT_ARGUMENT_BYTES (NET_MOUNT_NAME_MAX + sizeof ".18446744073709551615")
/* Returns `argument_out`, with "NAME.ID". That is the argument of the mount's client process. */
char *mount_record_argument(const struct mount_record *record, char argument_out[MOUNT_ARGUMENT_BYTES]);
