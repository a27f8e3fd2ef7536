/* The node's inotify queues, and the events of this server's own files. */
#pragma once

#include "names.h"

#include <idl/inotify.h>
#include <vfs/change_events.h>

/* ---- queues.c. A queue is a counter of the type COUNTER_INOTIFY. ---- */

extern struct vfs_events *events; /* NULL before the first queue */
extern const struct inotify_server inotify_handlers;
err_t queues_dispatch(const void *service, struct request *r);
struct vfs_queue *queue_of(const struct open_file *file); /* NULL: it is no queue, or NULL itself */
err_t queues_read(struct open_file *file, uint32_t bytes, struct file_read_out *out);
err_t queues_save(const struct vfs_queue *q, const struct capture_save_in *in, struct capture_save_out *out);
err_t queues_load(struct vfs_queue *q, const struct capture_load_in *in);

static inline bool events_are_wanted(void)
{
    return events && events->by_file.count;
}

/* ---- events.c. A `name` is a node, which may be a further link. ---- */

err_t events_label(struct request *r, const struct inotify_label_in *in, struct inotify_label_out *out);
void events_report_use(uint32_t content, uint32_t name, uint32_t mask);
void events_created(uint32_t name);
/* These two come before the change, and do nothing if that will fail. `replaced` may be MEMFS_NONE. */
void events_removing(uint32_t name);
void events_renaming(uint32_t name, const struct vfs_place *to, uint32_t replaced);
void events_freed(const struct memfs_node *node);

static inline void events_of_node(uint32_t name, uint32_t mask)
{
    if (events_are_wanted() && name != MEMFS_NONE)
        events_report_use(memfs_content(&names.fs, name), name, mask);
}

static inline void events_of_file(const struct open_file *file, uint32_t mask)
{
    if (events_are_wanted() && file->kind == OPEN_MEMORY && file->name && !(file->flags & OPEN_NAME_ONLY))
        events_report_use(file->index, file->name, mask);
}

uint32_t queues_watch_limit(void);
