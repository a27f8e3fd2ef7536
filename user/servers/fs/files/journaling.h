/* What a change must tell the journal of its task. journal/journal.h has the rules. */
#pragma once

#include "files/names/directory.h"

struct file;

/* What the attempts of one change of an inode have recorded. It starts out zeroed. */
struct claim_attempts {
    uint64_t digest;
    struct tenure tenure;
    uint32_t count;  /* of those that have claimed the inode */
    bool is_retried; /* one of them has tried to */
};

struct journaling {
    err_t (*contents)(struct file *file, struct inode *next, bool writes, struct writer writer,
                      struct claim_attempts *attempts);
    err_t (*watch_space)(struct fs *fs, struct writer writer, uint64_t written_bytes, uint64_t kept_bytes);
    bool (*give_way)(struct fs *fs, struct writer writer, err_t refusal);
};

/* The records of one request that changes names. Its attempts use the same link ids, so one that only repeats the
 * last needs no new record, and is as likely to win a race as any other program's. */
struct naming {
    struct writer writer;
    bool undoes;             /* it claims no inode */
    struct journal *journal; /* of this attempt; NULL: nothing is recorded */
    uint64_t link, hidden_link;
    struct array pending, recorded;
    uint64_t pending_claims, recorded_claims; /* checksums of the claims among those */
    uint32_t count;
    uint64_t creates_in; /* the directory, if it only creates an inode */
    uint64_t kept_bytes; /* of the file that it removes */
};

struct naming_hooks {
    /* Once the attempt knows that it will change something, and before it does. */
    err_t (*begin)(struct view *view, struct naming *c);
    uint64_t (*link_id)(struct fs *fs, struct naming *c);
    /* These note a change. `inode` gets a tenure, which borrows from `storage` or the view. */
    err_t (*create)(struct naming *c, const struct slot *to, struct inode *inode, struct tenure *storage);
    err_t (*create_unnamed)(struct fs *fs, struct writer writer, struct inode *inode, struct tenure *storage);
    err_t (*link)(struct view *view, struct naming *c, const struct slot *to, struct inode *inode);
    err_t (*rename)(struct view *view, struct naming *c, const struct slot *from, const struct slot *to,
                    struct inode *inode);
    /* Call it before changing anything else. *is_kept: it has moved the inode's link to the journal's directory. */
    err_t (*remove)(struct view *view, struct naming *c, const struct slot *from, struct inode *inode, bool *is_kept);
    /* Before the attempt commits. */
    err_t (*record)(struct naming *c);
    /* After the last attempt. Blocks. */
    void (*end)(struct naming *c, err_t outcome);
};
