/* Open files, and the service of file.msg, which passes each request to the module that holds the file's contents.
 *
 * This module owns the table of open files, their positions and flags, and the locks on files.
 *
 * 1. An open file is an entry of the table. Its handles carry the entry's index plus 1 as their badge. Badge 0 stands
 *    for the name space itself.
 * 2. Only the closing of its last handle frees an entry. A module that wants to undo open_make closes the handle.
 * 3. An open file of the kind OPEN_MEMORY holds its node, so the contents outlast the file's last name.
 * 4. A lock belongs to the open file through which it was taken, and ends with that file at the latest. */
#pragma once

#include "counters/counters.h"
#include "names.h"

#include <abi/file_ids.h>
#include <bundle/tree.h>
#include <idl/capture.h>
#include <idl/name_limits.h>
#include <os/watch.h>

enum open_kind {
    OPEN_NONE = 0,
    OPEN_MEMORY,      /* index: memfs node */
    OPEN_PART,        /* index: bundle part */
    OPEN_BUNDLE_LIST, /* a directory of the bundle: path; index: the lower half of its id in nodes.h */
    OPEN_PIPE,        /* index: pipe; the flags tell which end */
    OPEN_COUNTER,
    OPEN_DEVICE /* index: memfs node, whose tag tells which */
};

struct open_file {
    uint8_t kind;
    uint16_t flags; /* enum open_flags */
    uint32_t user;  /* who opened it; 0: the admin role */
    uint32_t index;
    uint32_t name; /* of OPEN_MEMORY: the node by which it was opened; 0: it gives no events */
    uint64_t position;
    uint64_t opener; /* of OPEN_MEMORY: a user of tasks/users.c, or 0 */
    union {          /* Each member belongs to the module of the file's kind. */
        char path[BUNDLE_NAME_MAX + 1];
        struct counter counter;
        uint32_t granted; /* a proxy from special.granted_proxy: the flags with which it may be opened */
        struct {
            bool reads_ahead; /* a pipe end from pipe_ring.read_ahead */
            bool holds_input; /* its process may not have used all of its last read */
        };
    };
};

extern const struct file_server file_handlers;
extern const struct name_limits_server limits_handlers;
extern const struct watch_ops polls_ops;

void files_init(void);

/* ---- the table ---- */

/* Makes an open file of names.user, and the handle to give away for it. `file_out` may be NULL. */
err_t open_make(enum open_kind kind, uint32_t index, uint32_t flags, handle_t *handle_out, struct open_file **file_out);
/* The server calls this when the last handle with the badge is gone. */
void open_closed(uint64_t badge);
/* Returns NULL if no open file has the badge. */
struct open_file *open_of_badge(uint64_t badge);
uint32_t open_badge(const struct open_file *file);
/* Returns the highest badge that an open file can have. */
uint32_t open_badge_max(void);
/* Visits all open files. It begins and ends with NULL. */
const struct open_file *open_next(const struct open_file *file);

/* ---- attributes ---- */

struct file_attributes attributes_of_node(uint32_t node);
struct file_attributes attributes_seen_by(uint32_t user, uint32_t n); /* see memfs_is_nominal */
struct file_attributes attributes_of_part(const struct bundle_part *part);
struct file_attributes attributes_of_bundle_directory(const char *path);
struct file_attributes attributes_of_file(const struct open_file *file);
err_t attributes_change(uint32_t node, uint32_t which, struct file_attributes values, uint32_t user,
                        const struct file_ids *ids);
void attributes_before_write(uint32_t content, uint32_t user); /* clears the set-id bits */

/* ---- locks ---- */

/* Grants what can be granted, and drops waiters that have given up. */
void locks_advance(void);
/* Gives the open file's next lock from `index` on, as SAVED_LOCK. */
err_t locks_save(uint64_t badge, uint64_t index, struct capture_save_out *out);
