/* File modes for a process that has changed its ids. Servers know only its role, so the C library checks them before it
 * sends a request. That is no security boundary. All functions block.
 *
 * - A process that has dropped the user id 0 (ids_are_dropped) gets all of Linux's checks. One that was started with
 * other ids gets only those of opening and of chown, because nothing has prepared its directories.
 * - Without the admin role, only the process's own files are checked here. The servers check the others.
 * - A check only refuses. If a path has another error, the request is sent and its server reports that. */
#pragma once

#include <idl/file.h>

#include "files/files.h"
#include "process/ids.h"

/* ---- search.c ---- */

/* Where a path ends. */
struct found {
    bool exists;
    struct file_attributes file;
    int directory;
    size_t name_at;
    char text[LONG_PATH_BYTES + 1]; /* with links replaced by their targets */
};

/* These return E_ACCESS for a directory that may not be searched. After any other error, nothing is to be checked. */
err_t search_path(struct path_at path, struct found *found_out);
err_t search_directories(struct path_at path);                                /* without the last name */
err_t search_parent(struct found *found, struct file_attributes *parent_out); /* overwrites the last name */
/* After a change that may make a path lead through a directory with other permissions. */
void search_forget(void);

/* ---- permissions.c ---- */

/* A file that is about to be created. */
struct creation {
    uint32_t mode, mark; /* the mode to send, and the bit that was added to it */
    bool keeps_group;
};

extern bool ids_are_dropped;  /* it or an ancestor has given up root's rights; never cleared */
bool permissions_apply(void); /* it gets all checks now */
bool permissions_allow(const struct file_attributes *file, int wanted); /* R_OK, W_OK and X_OK */
/* An account can change a file that is not stored as its own only in a layer, which takes ids as they are. */
bool permissions_are_nominal(const struct file_attributes *file);
uint64_t permissions_identity(void); /* equal for equal rights */
err_t permissions_check(struct path_at path, int wanted);
/* The kind of the file is 0 if it does not exist. */
err_t permissions_open(struct path_at path, int flags, struct creation *creation, struct file_attributes *file_out);
err_t permissions_create(struct path_at path, struct creation *creation);
err_t permissions_remove(struct path_at path);
err_t permissions_rename(struct path_at from, struct path_at to, unsigned flags);
/* `is_touch`: it sets both times to the present. May adjust the change. */
err_t permissions_change(struct path_at path, bool is_touch, struct file_change_in *change);
/* Makes the process's ids the owners of the file that it has created. */
void permissions_give(struct path_at path, const struct creation *creation);
/* After an existing file was opened for writing. */
void permissions_written(int fd, const struct file_attributes *file);

/* ---- attributes.c: without a check. They take PATH_OF_FD too. ---- */
err_t attributes_get(struct path_at path, struct file_attributes *attributes_out);
err_t attributes_set(struct path_at path, struct file_change_in change);
