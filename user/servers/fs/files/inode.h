/* Inodes and directory shards, which share one format. inode_read, inode_swap and inode_create block. */
#pragma once

#include "files/record.h"

#include <abi/changes.h>
#include <abi/file.h>
#include <abi/roles.h>

#define INLINE_BYTES_MAX 3000u       /* of file data or directory entries in the register itself */
#define WHOLE_BYTES_MAX  (12u << 10) /* of a file that got all its data in one commit */

struct PACKED inode_fields {
    struct record_header header;
    uint8_t level; /* of the chunks in `roots` */
    uint16_t mode;
    uint32_t user, group;
    uint32_t generation; /* chunks written for an earlier one can no longer be committed */
    uint64_t bytes, chunks;
    uint64_t accessed_ns, modified_ns, changed_ns;
    uint64_t parent;   /* of a shard */
    uint64_t children; /* of a split directory or shard: the first of consecutive ids */
};

#define LINK_HIDDEN CHANGE_LINK_HIDDEN /* see links.h */

/* Leads back to a directory entry, so that garbage collection can check an inode by itself. */
struct PACKED link {
    uint64_t id, directory, name_hash;
};

struct PACKED range_lock {
    uint64_t server; /* its incarnation */
    uint64_t grant;  /* the fence of the cluster lock under which it is held */
    uint16_t node;
    uint64_t owner; /* a process id, FILE_LOCK_FLOCK or FS_LOCK_MAPPING */
    uint64_t opener;
    uint64_t first, last;
    uint8_t type; /* enum file_lock_type */
};

/* The highest fencing token of a cluster lock under which the file was written. */
struct PACKED fence {
    uint64_t lock, token;
};

/* The task that makes a change, if it is movable. */
struct writer {
    uint64_t task, journal; /* as in struct task_mark. With JOURNAL_OF_JOB, the task is member 0 */
    uint64_t undone_token;  /* not 0: an undo makes the change, and only while the inode has this token */
};

struct origin {
    struct fence fence;
    struct writer writer;
    uint16_t clears_set_ids; /* a boolean without padding, since origins are compared as bytes */
    uint16_t foreign_losses; /* how many of the node's locks on the file were lost that are not this writer's */
    uint32_t term;           /* of its permit; see order/terms.h */
};

/* Only one task has changed the inode since the record that has this token; see journal/contents.c. */
struct PACKED tenure {
    uint64_t journal; /* the inode of that record's journal, or 0 after an undo */
    uint64_t token;
    uint64_t base;  /* the task has added all bytes from here on under that journal */
    uint8_t is_new; /* and it has created the inode */
};

/* How often exclusive locks on bytes from `first` to `last` have passed to another program. Those span all locks that
 * checkpoints have saved. */
struct PACKED lock_count {
    uint64_t task; /* that took the last one, or 0 */
    uint64_t count;
    uint64_t first, last;
};

/* Stored as the fields, then each part as a 16-bit length and its bytes. From `patches` on, empty parts at the end are
 * left out. */
struct inode {
    struct value *value; /* from which it was decoded */
    struct inode_fields fields;
    union {
        struct {
            struct slice links, locks, fences;
            struct slice roots; /* chunk ids; 0 is a hole */
            struct slice data;  /* a small file, a link's target, or directory entries */
            union {
                struct slice patches; /* of a file; see patch.h */
                struct slice birth;   /* of a directory or shard; see birth.c */
            };
            struct slice tenure, lock_count;
            struct slice xattrs;     /* a set of abi/xattr.h */
            struct slice arbiter;    /* see order/terms.h */
            struct slice receipts;   /* see joint/joint.h */
            struct slice placements; /* likewise */
        };
        struct slice parts[12];
    };
};

struct file_ids;

/* A request to set the attributes that `which` selects (enum file_change). */
struct attribute_change {
    uint32_t user; /* who asks */
    uint32_t which;
    const struct file_attributes *values;
    const struct file_ids *ids; /* that came with the request, or NULL */
};

struct inode inode_new(uint32_t type, uint32_t mode);
/* Borrows from `value`. E_GONE if the inode does not exist. */
err_t inode_decode(struct value *value, struct inode *inode);
struct buffer *inode_encode(const struct inode *inode); /* NULL if its type is RECORD_NONE */
/* On success the caller drops inode->value. */
err_t inode_read(struct fs *fs, uint64_t id, struct inode *inode);
/* Replaces inode->value in its register. */
err_t inode_swap(struct fs *fs, const struct inode *inode, struct conditions conditions, struct value **result);
err_t inode_create(struct fs *fs, uint64_t id, const struct inode *inode, struct value **result);
/* These move no time back, although another node may have committed a later write, or have a clock that is ahead. */
void inode_mark_written(struct inode_fields *fields, uint64_t written_ns);
void inode_mark_modified(struct inode *inode);
void inode_mark_changed(struct inode *inode);
/* An error leaves the inode as it is. The swap that follows compares the owner that was checked. */
err_t inode_change(struct inode *inode, const struct attribute_change *change);
const struct link *inode_find_link(const struct inode *inode, uint64_t link);
struct tenure inode_tenure(const struct inode *inode);                  /* zeroed if it has none */
const struct link *inode_first_visible_link(const struct inode *inode); /* NULL if it has none */
uint32_t inode_visible_links(const struct inode *inode);
bool inode_has_contents_of(const struct inode *inode, const struct inode *other);
bool inode_is_removed(const struct inode *inode);
struct file_attributes inode_attributes(const struct inode *inode);
