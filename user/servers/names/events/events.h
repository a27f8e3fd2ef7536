/* Change events: the node's inotify queues, and the events of this server's own files.
 *
 * This module owns the queues and the watches of all file systems of the node. They live here so that fork and exec
 * share them, and so that they outlast the server of /data. Other servers report their events through inotify.msg.
 *
 * 1. A module that changes or uses a file reports that here before it answers the request. A queue therefore has the
 *    events in the order in which they happened.
 * 2. A report never fails and never waits for a reader. While the node has no watch, it does nothing.
 * 3. Unread events take pages from the pool of the memory files, up to a fixed share of it.
 * 4. No watch outlasts its node, because another file will get the node's number.
 *
 * A `name` below is a node, which may be a further hard link to its file. A `mask` has the IN_ bits of inotify. */
#pragma once

#include "files/files.h"
#include "memory/memfs.h"

#include <idl/inotify.h>
#include <vfs/change_events.h>
#include <vfs/serve.h>

/* ---- reports ---- */

void events_created(uint32_t name);
/* These two come before the change, and do nothing if that will fail. `replaced` may be MEMFS_NONE. */
void events_removing(uint32_t name);
void events_renaming(uint32_t name, const struct vfs_place *to, uint32_t replaced);
void events_freed(const struct memfs_node *node);
/* Accepts MEMFS_NONE. */
void events_of_node(uint32_t name, uint32_t mask);
/* Accepts any open file. One that was opened with OPEN_NAME_ONLY gives no events. */
bool events_may_watch(const struct open_file *file); /* its reads must be reported */
void events_of_file(const struct open_file *file, uint32_t mask);
/* Reports a change of extended attributes, which also such a file can make. */
void events_of_xattrs(const struct open_file *file);

/* ---- queues ---- */

extern const struct inotify_server inotify_handlers;
/* The argument is the struct service of those handlers. */
err_t queues_dispatch(const void *service, struct request *r);
uint32_t queues_watch_limit(void);

/* Each function below takes an open file for which counters_is_queue holds. */
err_t queues_read(struct open_file *file, uint32_t bytes, struct file_read_out *out);
bool queues_have_events(const struct open_file *file);
void queues_closed(const struct open_file *file);
/* These three serve checkpoints. */
uint32_t queues_last_watch(const struct open_file *file);
err_t queues_save(const struct open_file *file, const struct capture_save_in *in, struct capture_save_out *out);
err_t queues_load(const struct open_file *file, const struct capture_load_in *in);
