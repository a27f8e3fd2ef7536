/* The files that this client knows, and their cached attributes.
 *
 * 1. Attributes are trusted for 3 to 60 s, those of a directory for 30 to 60 s. The time doubles while they stay equal.
 * 2. A change that none of this client's calls explains raises the inode's version. That ends the validity of its
 *    cached pages or names.
 * 3. Replies can overtake each other. Attributes are ignored if they are older than those of a concurrent call.
 * 4. The server decides every permission. All users share the caches, but each needs the server's own answer (ACCESS)
 *    to use them.
 * 5. Linux's server does not tell a file's attributes from before a WRITE or COMMIT. As on Linux, the change then
 * counts as this client's, unless the file has grown by more. The attributes are fetched before each run of writes to a
 * file with cached pages, so only another client's change during that run can go unnoticed. */
#pragma once

#include <abi/file.h>
#include <base/hash_table.h>

#include "rpc.h"

#define PERMISSION_SLOTS 4u

struct permission {
    const struct identity *who;
    uint32_t granted; /* ACCESS3_* */
    uint64_t until_ns;
};

/* What a directory's default ACL leaves of a new file's mode, at one version of the directory. */
struct default_acl {
    uint64_t version;
    uint32_t mode;
    bool is_known, exists;
};

struct inode {
    struct hash_link by_handle;
    uint32_t references;
    uint32_t uses;    /* open files and mappings */
    uint32_t writers; /* open files that may write */
    uint32_t handle_bytes;
    char handle[NFS3_FHSIZE];

    fattr3 attributes; /* the server's */
    uint64_t bytes;    /* with this client's writes */
    uint64_t heard_ns, trust_ns;
    uint64_t heard_number; /* of the first call that began after the attributes arrived */
    uint64_t version;
    uint64_t changes; /* counts this client's own */
    struct permission permissions[PERMISSION_SLOTS];
    bool is_expired, is_stale;
    bool is_removed; /* a directory, by this client */

    struct default_acl default_acl; /* acls.c */

    struct inode *parent; /* where it was last seen. NULL for a root */
    char *name;
    char *target; /* of a symbolic link, once it was read */

    struct mutex mutex; /* for writing, flushing and changing attributes */
    pthread_cond_t progress;
    struct pages *pages;
    struct list in_cached, fetches; /* reads.c */
    struct writes *writes;          /* writes.c; NULL while the server has everything durably */
    struct batch *batch;            /* appends.c: the one that still grows */
    uint64_t appended_bytes, placed_bytes;
    bool is_placing;
    bool is_mapped; /* by a shared mapping */
    err_t write_error;
    uint32_t write_errors, reported_errors;
    const struct identity *storer; /* a shared mapping of this user may have pinned pages */
    uint32_t pins;                 /* since the stores were last collected */
    struct orphan *orphan;         /* orphans.c */
    struct locks *locks;           /* locks.c */
};

/* Limits that follow from the machine's memory. */
struct limits {
    uint64_t unwritten_bytes;
    uint32_t names, cached_files;
};

struct mount {
    const char *host, *export;
    uint32_t device;
    const struct arbiter *arbiter;
    uint32_t lock_id; /* at the server. No other client of the cluster has its bits above LOCK_ID_BITS */
    struct limits limits;
    /* Known once it is mounted: */
    struct inode *root;
    uint32_t read_bytes, write_bytes, listing_bytes;
    uint64_t file_bytes_max;
    bool omits_attributes; /* see rule 5 */
    struct link link;
    uint64_t expired_ns; /* older attributes must be fetched again */
};

extern struct mount the_mount;

/* ---- mount.c ---- */

/* After the first fields of the_mount are set. False without memory. */
bool mount_start(void);
/* Blocks until the export is mounted, or fails if the server refuses that. */
err_t mount_await(void);
/* Blocks. Asks the server, and reports the mount's state. */
void mount_probe(void);
/* Once a second. Does not block. */
void mount_tick(void);

/* ---- inodes.c ---- */

bool inodes_start(void);
/* Returns the inode with a reference, or NULL without memory. `number` is that of the call that got the attributes. */
struct inode *inode_find(const nfs_fh3 *handle, const fattr3 *attributes, uint64_t number);
struct inode *inode_hold(struct inode *inode);
void inode_release(struct inode *inode);
void inode_use(struct inode *inode);
void inode_end_use(struct inode *inode);
void inode_mark_removed(struct inode *directory);

static inline nfs_fh3 handle_of(struct inode *inode)
{
    return (nfs_fh3){{inode->handle_bytes, inode->handle}};
}

static inline bool inode_is_directory(const struct inode *inode)
{
    return inode->attributes.type == NF3DIR;
}

static inline struct call_text inode_call_text(const struct inode *inode, const struct identity *who,
                                               const struct procedure *procedure, void *arguments)
{
    return (struct call_text){
        .procedure = procedure, .arguments = arguments, .who = who, .group = inode->attributes.gid};
}

/* Blocks. Makes a call about an inode. Returns the error of the call or of the result's status. After the first kind,
 * the result is zeroed. */
err_t inode_call(struct inode *inode, const struct identity *who, const struct procedure *procedure, void *arguments,
                 struct call **call_out, void *result_out);
/* The same for a call that has its reply. */
err_t inode_result(struct inode *inode, struct call *call, void *result_out);

/* Take the attributes of a reply: to a call that has changed nothing, and to one that may have changed the inode. */
void inode_observe(struct inode *inode, const post_op_attr *attributes, const struct call *call);
void inode_changed(struct inode *inode, const wcc_data *change, const struct call *call);
/* The same for a WRITE or COMMIT, by rule 5. */
void inode_written(struct inode *inode, const wcc_data *change, const struct call *call);
void inode_set_bytes(struct inode *inode, uint64_t bytes);
/* Its attributes and contents must be fetched again. */
void inode_distrust(struct inode *inode);
/* The same for its attributes alone. */
void inode_expire(struct inode *inode);

bool inode_is_fresh(const struct inode *inode);
uint64_t inode_fresh_until(const struct inode *inode); /* 0 if its attributes have expired early */
/* These three block. */
err_t inode_fetch_attributes(struct inode *inode, const struct identity *who);
err_t inode_refresh(struct inode *inode, const struct identity *who); /* unless it is fresh */
/* `wanted` is ACCESS3_*. E_ACCESS. */
err_t inode_permits(struct inode *inode, const struct identity *who, uint32_t wanted);

uint32_t kind_of_type(ftype3 type);
uint64_t inode_number_of(uint64_t fsid, uint64_t fileid);
struct file_attributes inode_describe(const struct inode *inode);
