/* The rows of abi/idl/transfer.msg. Backups store struct transfer_entry, so a change needs a new version of those. */
#pragma once

#include <abi/types.h>

#define TRANSFER_ROOT      1u /* the inode of /data */
#define TRANSFER_MARKS_MAX 7000u
#define TRANSFER_DATA_MAX  12288u

/* Where an entry's marks have its set of extended attributes (abi/xattr.h). The two bytes before are the set's length.
 */
#define TRANSFER_XATTRS_OFFSET 61u

/* The 64-bit numbers of the volumes from which this one was restored with its ids, and then its own. */
#define TRANSFER_ORIGINS "/.jobs/origins"

enum transfer_flags {
    TRANSFER_IS_ADDED = 1,   /* the base lacks the entry */
    TRANSFER_IS_NEW = 2,     /* and the inode */
    TRANSFER_IS_CHANGED = 4, /* the base has the inode, maybe with other contents or attributes */
    TRANSFER_IS_SHARED = 8   /* the inode may have other entries */
};

enum transfer_change {
    TRANSFER_LINK = 1, /* add the entry for an inode that exists; a directory moves */
    TRANSFER_UNLINK,   /* move the entry, if it exists, to the directory `trash`; with 0, remove it */
    TRANSFER_SET       /* set the inode's length, attributes and marks */
};

/* A directory entry and its inode. The name, the marks and the data follow. The marks are what the file server keeps in
 * an inode for checkpoints, and its extended attributes. The data is all of a small new file or a symbolic link, or
 * nothing. */
struct __attribute__((packed)) transfer_entry {
    uint64_t directory, link, inode;
    uint64_t bytes, accessed_ns, modified_ns, changed_ns;
    uint32_t user, group;
    uint16_t mode, marks_bytes, data_bytes;
    uint8_t kind; /* enum file_kind */
    uint8_t flags, name_bytes;
};

struct transfer_extent {
    uint64_t offset, bytes;
};

static inline const char *transfer_name(const struct transfer_entry *e)
{
    return (const char *)(e + 1);
}

static inline uint32_t transfer_data_offset(const struct transfer_entry *e)
{
    return (uint32_t)sizeof *e + e->name_bytes + e->marks_bytes;
}

static inline uint32_t transfer_entry_bytes(const struct transfer_entry *e)
{
    return transfer_data_offset(e) + e->data_bytes;
}
