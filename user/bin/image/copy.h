/* Copies files with their modes and modification times. Holes stay holes. Sockets, pipes and devices are left out, and
 * each name of a file becomes a file of its own. A copy replaces what has its name. */
#pragma once

#include <stdbool.h>

#define COPY_PATH_BYTES 1024u

struct copy {
    char from[COPY_PATH_BYTES], to[COPY_PATH_BYTES];
    bool keeps_owners;
    const char *left_out; /* the name of directories that a tree's copy lacks, or NULL */
    /* The first failure. The copy goes on, unless /data is full or unavailable. */
    int error;
    bool may_pass; /* it is of that kind */
    char failed[COPY_PATH_BYTES];
};

/* Records a failure to write this path. */
void copy_fail(struct copy *c, const char *path, int error);
/* Both create the missing directories above `to`. The first copies a directory without its contents. */
void copy_entry(struct copy *c);
void copy_tree(struct copy *c);
/* Whether copy_tree() would copy more than directories. After an error it would. */
bool copy_finds_file(struct copy *c);
