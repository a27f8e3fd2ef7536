/* The steps of a commit, for mapped writes. commit.c has the rules. */
#pragma once

#include "files/journaling.h"

#define COMMIT_BLOCKS_MAX 256u

struct commit {
    uint32_t lease;
    bool resizes;
    uint64_t bytes;     /* the new size */
    uint64_t only_from; /* unless 0, the size that the file must have for it */
    struct origin origin;
    struct claim_attempts claims;
    const struct attribute_change *change; /* may be NULL */
    bool changed, maybe_applied;
    uint32_t joint_epoch; /* as in struct conditions */
    bool keeps_tenure;    /* the offering servers have recorded it */
    bool was_stale;       /* an attempt began on an old inode */
    bool is_alone;        /* no combiner takes its writes */
};

err_t commit_try(struct file *file, void *commit); /* an attempt for file_retry */
/* Failed writes are dropped, and every writer of the file is told. */
err_t commit_end(struct file *file, err_t err, bool maybe_applied);
