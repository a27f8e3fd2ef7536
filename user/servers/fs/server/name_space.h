/* What the file server does together with the node's name space: change events, named pipes, sockets and scratch files.
 */
#pragma once

#include "files/names/observer.h"
#include "server/server.h"

#include <idl/inotify.h>
#include <idl/special.h>
#include <vfs/change_events.h>

/* ---- name_space.c ---- */

/* Makes a call to it, and another after its restart. That server never waits for this one, so the task keeps the lock,
 * and reports stay in order. */
#define NAMES_CALL(op, ...)                                                                                            \
    ({                                                                                                                 \
        err_t names_err = op(name_space(false), os_deadline_ms(NAMES_CALL_MS), __VA_ARGS__);                           \
        names_err == E_GONE ? op(name_space(true), os_deadline_ms(NAMES_CALL_MS), __VA_ARGS__) : names_err;            \
    })
#define NAMES_CALL_MS 5000u
handle_t name_space(bool has_restarted);

extern const struct special_server special_handlers;
/* Both block. The second closes the opener. */
err_t special_make(const struct caller *caller, const char *path, const struct directory_make_at_in *in);
err_t special_redirect(struct opener *o, struct directory_open_at_out *out);

/* ---- spilling.c ---- */

err_t spilling_add_task(void);

/* ---- events.c: changes that this node makes ---- */

extern const struct inotify_server inotify_handlers;
void events_of_name(const struct name_change *change);
void events_report_use(const struct file *file, uint32_t mask); /* may block */
void events_of_change(const struct file *file, uint32_t which); /* the same */
void events_closed(uint64_t inode);

/* ---- watched.c: the watched inodes, and changes that other nodes make ---- */

struct watched {
    struct hash_link link; /* its hash is the inode */
    uint32_t mask;         /* of all its watches; 0: it has none */
    uint32_t holds;
    struct mutex reading;
    bool is_known, is_removed;
    bool has_gap; /* its watches are owed IN_Q_OVERFLOW */
    /* As last read: */
    struct file_attributes attributes;
    uint64_t version, foreign_changes, first_link;
    /* Of a directory: */
    struct hash_table names;
    uint32_t scans_due;
    bool is_scanned, is_too_large;
};

extern struct hash_table watched_inodes;

static inline struct watched *watched_find(uint64_t inode)
{
    return HASH_ITEM(hash_find(&watched_inodes, inode), struct watched, link);
}

/* Blocks. Unless the caller sets its mask before it blocks again, the inode is forgotten. */
err_t watched_add(uint64_t inode, struct watched **watched_out);
/* Takes on the watches that the name space has. `has_gap`: they have missed changes. Otherwise it blocks. */
void watched_resume(bool has_gap);
void watched_report(const struct file_event *event);
/* This node has changed a name. `inode` 0: it is gone. */
void watched_set_name(const struct file_name *name, uint64_t inode, uint32_t kind);
const char *watched_name(const struct watched *directory, uint64_t hash, uint64_t inode); /* NULL: it is not known */

/* Returns `err`, and reports only if that is E_OK. */
static inline err_t events_after(err_t err, const struct opener *o, uint32_t mask)
{
    if (watched_inodes.count && !err && !(o->flags & OPEN_NAME_ONLY))
        events_report_use(o->file, mask);
    return err;
}
