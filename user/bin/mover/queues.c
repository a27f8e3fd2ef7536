/* Restores a task's inotify queues, with their unread events and the numbers of their watches.
 *
 * - Watches are added last, so the restore itself gives no events.
 * - A file that does not move with the task may have changed meanwhile. Its watch therefore starts with IN_Q_OVERFLOW.
 * - A watch whose file this node lacks ends as if the file had been deleted. */
#include <abi/file_event.h>
#include <abi/net_mounts.h>
#include <abi/roles.h>
#include <idl/inotify.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mover.h"

struct layer_file {
    const struct layer_file *parent; /* NULL: the root */
    const struct saved_entry *entry;
    handle_t root;
};

static struct map by_inode, by_stored; /* struct layer_file, by the old number of its layer */

static void load(handle_t queue, uint32_t what, const void *record, size_t bytes)
{
    must(server_load(queue, (enum saved_kind)what, mover.task, record, bytes, HANDLE_NONE, NULL, NULL),
         "restore an inotify instance");
}

handle_t queue_restore(const struct saved_file *saved)
{
    handle_t queue;
    must(inotify_create(server_for(TO_NAMES, mover.owner), DEADLINE_NEVER, NULL, &queue),
         "restore an inotify instance");
    load(queue, SAVED_FILE, saved, sizeof *saved);
    IMAGE_EACH (const uint8_t, events, RECORD_BYTES, record_of(saved)->owner)
        load(queue, SAVED_QUEUE, events, record_of(events)->bytes);
    return queue;
}

static void index_layer(const struct saved_layer *layer)
{
    const struct layer_file *last = NULL;
    IMAGE_EACH (const struct saved_entry, entries, RECORD_ENTRIES, record_of(layer)->owner) {
        for (const struct saved_entry *e = entries; e < entries + record_of(entries)->bytes / sizeof *e; e++) {
            struct layer_file *file = resize(NULL, sizeof *file);
            while (last && last->entry->depth >= e->depth)
                last = last->parent;
            *file = (struct layer_file){last, e, restored(record_of(layer)->owner)};
            map_set(e->stored ? &by_stored : &by_inode, layer->number, e->stored ? e->stored : e->attributes.inode,
                    (uintptr_t)file);
            last = file;
        }
    }
}

static const struct layer_file *layer_file_of(const struct saved_queue_watch *w)
{
    char *rest;
    if ((uint32_t)w->file.space >= SPACE_LAYERS)
        return (const void *)map_get(&by_inode, (uint32_t)w->file.space - SPACE_LAYERS, w->file.id);
    if (strncmp(w->path, LAYERS_DIRECTORY "/", sizeof LAYERS_DIRECTORY) != 0)
        return NULL;
    const uint64_t layer = strtoull(w->path + sizeof LAYERS_DIRECTORY, &rest, 10);
    return *rest ? (const void *)map_get(&by_stored, layer, strtoull(rest + 1, NULL, 10)) : NULL;
}

static err_t watch_path(const struct saved_queue_watch *w, handle_t server, const char *path, uint32_t gap)
{
    return inotify_watch_at(server, DEADLINE_NEVER, w->mask | gap, w->number, false, path, server,
                            restored(record_of(w)->owner), NULL);
}

static err_t watch_in_layer(const struct saved_queue_watch *w, const struct layer_file *file)
{
    char path[INOTIFY_WATCH_AT_PATH_MAX + 1], *at = path + sizeof path - 1;
    for (*at = 0; file->parent; file = file->parent) {
        const size_t length = strlen(file->entry->name);
        if ((size_t)(at - path) <= length)
            return E_TOO_LONG;
        at = memcpy(at - length, file->entry->name, length);
        *--at = '/';
    }
    return watch_path(w, file->root, *at ? at : "/", 0);
}

static bool is_in_mount(const struct saved_queue_watch *w)
{
    const uint32_t device = (uint32_t)(w->file.space >> 32);
    return file_device_is_net(device) && w->file.space == file_space_of_mount(device);
}

/* A file of /data or of a mount has the same id on every node. The server of /data finds out itself whether it is gone.
 */
static err_t add_watch(const struct saved_queue_watch *w)
{
    const struct layer_file *file = layer_file_of(w);
    if (file)
        return watch_in_layer(w, file);
    if (w->file.space == SPACE_DATA || is_in_mount(w))
        return inotify_attach(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, w->mask | IN_Q_OVERFLOW, w->number,
                              w->file.space, w->file.id, restored(record_of(w)->owner), NULL);
    if (!w->path[0])
        return E_NO_ENTRY;
    return watch_path(w, server_for(TO_NAMES, mover.owner), w->path, w->is_tasks ? 0 : IN_Q_OVERFLOW);
}

static void add_event(const struct saved_queue_watch *w, uint32_t mask)
{
    const struct inotify_event event = {.wd = (int32_t)w->number, .mask = mask};
    load(restored(record_of(w)->owner), SAVED_QUEUE, &event, sizeof event);
}

void queues_finish(void)
{
    bool watches_data = false, watches_mount = false;
    if (!image_find(RECORD_QUEUE_WATCH, ANY_OWNER))
        return;
    IMAGE_EACH (const struct saved_layer, layer, RECORD_LAYER, ANY_OWNER)
        index_layer(layer);
    IMAGE_EACH (const struct saved_queue_watch, w, RECORD_QUEUE_WATCH, ANY_OWNER) {
        const err_t err = add_watch(w);
        must(err == E_FULL || err == E_NO_MEMORY || err == E_IO ? err : E_OK, "restore an inotify watch");
        watches_data |= w->file.space == SPACE_DATA;
        watches_mount |= is_in_mount(w);
        if (err && w->mask & IN_DELETE_SELF)
            add_event(w, IN_DELETE_SELF);
        if (err)
            add_event(w, IN_IGNORED);
    }
    if (watches_mount)
        nfs_watches_resume();
    if (watches_data)
        must(inotify_resume(server_for(TO_DATA, OWNER_ADMIN), DEADLINE_NEVER), "restore an inotify watch");
}
