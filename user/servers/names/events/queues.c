/* Serves inotify.msg, and stores the queues and watches. events.h has the rules. */
#include "counters/counters.h"
#include "files/files.h"
#include "memory/memory.h"
#include "paths/paths.h"
#include "private.h"
#include "tasks/tasks.h"

#include <base/assert.h>
#include <base/try.h>
#include <os/capture.h>
#include <os/memory.h>
#include <string.h>

#define WATCHES_MIN 16384u
#define POOL_SHARE  16u /* unread events take at most this fraction of the page pool */

struct vfs_events *events;
static struct vfs_queue *queues; /* by the badge of their open file, minus 1 */

static void *take_page(void)
{
    const uint32_t page = pages_take_leaving(&page_pool, memfs.memory_pages + memfs.reserve / 2);
    return page == PAGE_REF_NONE ? NULL : pages_at(&page_pool, page);
}

static void give_page(void *page)
{
    pages_give(&page_pool, (uint32_t)((size_t)((uint8_t *)page - page_pool.base) / PAGE_BYTES));
}

static void wake_readers(struct vfs_queue *q)
{
    struct open_file *file = open_of_badge((uint64_t)(q - queues) + 1);
    ASSERT(counters_is_queue(file));
    watch_changed(counters_watchers(file), POLL_READABLE);
}

static err_t start(void)
{
    static const struct vfs_events_ops ops = {take_page, give_page, wake_readers};
    const uint32_t watches = queues_watch_limit();
    void *storage;
    if (os_pages(VFS_EVENTS_BYTES(watches) + open_badge_max() * sizeof *queues, &storage))
        return E_FULL;
    events = storage;
    queues = (void *)((uint8_t *)storage + VFS_EVENTS_BYTES(watches));
    vfs_events_init(events, &ops, watches, page_pool.limit / POOL_SHARE);
    return E_OK;
}

static struct vfs_queue *queue_of(const struct open_file *file)
{
    ASSERT(counters_is_queue(file));
    return &queues[open_badge(file) - 1];
}

bool queues_have_events(const struct open_file *file)
{
    return vfs_queue_bytes(queue_of(file)) > 0;
}

void queues_closed(const struct open_file *file)
{
    vfs_queue_close(events, queue_of(file));
}

/* ---- for programs ---- */

static err_t serve_create(struct request *r, const struct inotify_create_in *in, struct inotify_create_out *out)
{
    struct open_file *file;
    if (!events)
        TRY(start());
    TRY(counters_open_queue(&out->queue, &file));
    *queue_of(file) = (struct vfs_queue){.user = names.user};
    out->is_movable = request_mark(r).task != 0;
    out->queue_give = true;
    return E_OK;
}

/* The image server calls with the admin role, so the queue's user counts for a stored file. */
static err_t add_watch(handle_t queue, struct file_key file, uint32_t mask, uint32_t *number)
{
    struct handle_info given, own;
    if (os_handle_info(queue, &given) || os_handle_info(names.endpoint, &own) || given.remote)
        return E_NOT_SUPPORTED;
    const struct open_file *opened =
        given.serial == own.serial && given.rights & RIGHT_CALL ? open_of_badge(given.badge) : NULL;
    if (!counters_is_queue(opened) || !file.space)
        return E_INVALID;
    struct vfs_queue *q = queue_of(opened);
    if (file.space != SPACE_NAMES)
        return vfs_watch_add(events, q, file, mask, number);
    const struct vfs_node node = nodes_describe(&name_space, file.id);
    const err_t err = vfs_watch_check(names.user ? names.user : q->user, &node, &mask);
    if (err)
        return err;
    if (mask & IN_ACCESS && node_is_in_memory(file.id))
        events_before_watch((uint32_t)file.id);
    return vfs_watch_add(events, q, file, mask, number);
}

static err_t serve_watch(struct request *r, const struct inotify_watch_at_in *in, struct inotify_watch_at_out *out)
{
    struct vfs_place p;
    const err_t err = tree_look(r, in->directory, in->path, in->follow, &p);
    if (err)
        return err;
    if (node_is_in_memory(p.node.id))
        p.node.id = views_scratch(memfs_content(&memfs, (uint32_t)p.node.id));
    out->watch = in->wanted;
    return add_watch(in->queue, (struct file_key){SPACE_NAMES, p.node.id}, in->mask, &out->watch);
}

static err_t serve_remove(struct request *r, const struct inotify_remove_in *in, struct inotify_remove_out *out)
{
    return vfs_watch_remove(events, queue_of(open_of_badge(r->badge)), in->watch);
}

static err_t serve_pending(struct request *r, const struct inotify_pending_in *in, struct inotify_pending_out *out)
{
    out->bytes = vfs_queue_bytes(queue_of(open_of_badge(r->badge)));
    return E_OK;
}

err_t queues_read(struct open_file *file, uint32_t bytes, struct file_read_out *out)
{
    struct vfs_queue *q = queue_of(file);
    out->data = names_bulk;
    out->data_length = vfs_queue_peek(q, 0, names_bulk, bytes < FILE_READ_DATA_MAX ? bytes : FILE_READ_DATA_MAX);
    if (!out->data_length)
        return vfs_queue_bytes(q) ? E_INVALID : E_AGAIN;
    vfs_queue_drop(events, q, out->data_length);
    watch_changed(counters_watchers(file), 0);
    return E_OK;
}

/* ---- for other servers ---- */

static err_t serve_attach(struct request *r, const struct inotify_attach_in *in, struct inotify_attach_out *out)
{
    if (in->space == SPACE_NAMES && (in->id >= memfs.next_new || !memfs.nodes[in->id].kind))
        return E_NO_ENTRY;
    out->watch = in->wanted;
    return add_watch(in->queue, (struct file_key){in->space, in->id}, in->mask, &out->watch);
}

static err_t serve_report(struct request *r, const struct inotify_report_in *in, struct inotify_report_out *out)
{
    struct file_event e;
    if (in->event_length != sizeof e)
        return E_BAD_MESSAGE;
    memcpy(&e, in->event, sizeof e);
    e.name.text[VFS_NAME_MAX] = e.new_name.text[VFS_NAME_MAX] = 0;
    if (events)
        vfs_report(events, &e);
    return E_OK;
}

static err_t serve_watched_files(struct request *r, const struct inotify_watched_files_in *in,
                                 struct inotify_watched_files_out *out)
{
    *out = (struct inotify_watched_files_out){.next = in->index, .files = names_bulk};
    while (events && out->next < events->end &&
           out->files_length + sizeof(struct watched_file) <= INOTIFY_WATCHED_FILES_FILES_MAX) {
        const struct vfs_watch *w = &events->watches[out->next++];
        const struct watched_file row = {w->file.id, w->mask};
        if (w->file.space != in->space)
            continue;
        memcpy(names_bulk + out->files_length, &row, sizeof row);
        out->files_length += sizeof row;
    }
    return E_OK;
}

static err_t serve_watched(struct request *r, const struct inotify_watched_in *in, struct inotify_watched_out *out)
{
    struct inotify_watched_files_out found;
    TRY(serve_watched_files(r, &(struct inotify_watched_files_in){.space = SPACE_DATA, .index = in->index}, &found));
    *out = (struct inotify_watched_out){.next = found.next, .files = found.files, .files_length = found.files_length};
    return E_OK;
}

const struct inotify_server inotify_handlers = {.create = serve_create,
                                                .watch_at = serve_watch,
                                                .remove = serve_remove,
                                                .pending = serve_pending,
                                                .attach = serve_attach,
                                                .report = serve_report,
                                                .watched = serve_watched,
                                                .watched_files = serve_watched_files,
                                                .label = events_label};

err_t queues_dispatch(const void *service, struct request *r)
{
    const struct service *inner = service;
    const uint32_t op = TAG_OP(r->in.tag) & ~FILE_IDS_OP;
    if (op == INOTIFY_OP_REMOVE || op == INOTIFY_OP_PENDING)
        return counters_is_queue(open_of_badge(r->badge)) ? inner->dispatch(inner->handlers, r) : E_INVALID;
    if (op >= INOTIFY_OP_ATTACH && r->badge)
        return E_NO_RIGHT;
    return tree_dispatch(service, r);
}

/* ---- for the mover ---- */

/* The path stays empty if the file has none that fits. */
static void locate(struct saved_queue_watch *saved, uint64_t task)
{
    const uint32_t content = (uint32_t)saved->file.id;
    uint32_t name = content;
    if (!node_is_in_memory(saved->file.id)) {
        (void)nodes_in_bundle(&name_space, saved->file.id, saved->path);
        return;
    }
    for (uint32_t n = 0; !memfs.nodes[name].linked && n < memfs.next_new; n++)
        if (memfs.nodes[n].linked && memfs_content(&memfs, n) == content)
            name = n;
    const char *path = memfs_path(&memfs, name, (char *)names_bulk);
    if (path && strlen(path) < sizeof saved->path)
        strcpy(saved->path, path);
    saved->is_tasks = users_is_tasks(name, task);
}

uint32_t queues_last_watch(const struct open_file *file)
{
    return queue_of(file)->last_number;
}

err_t queues_save(const struct open_file *file, const struct capture_save_in *in, struct capture_save_out *out)
{
    static struct saved_queue_watch saved;
    const struct vfs_queue *q = queue_of(file);
    if (in->what == SAVED_QUEUE) {
        out->record = names_bulk;
        out->record_length = vfs_queue_peek(q, (uint32_t)in->index, names_bulk, CAPTURE_SAVE_RECORD_MAX);
        out->next = in->index + out->record_length;
        return out->record_length ? E_OK : E_NOT_FOUND;
    }
    for (out->next = in->index; out->next < events->end;) {
        const struct vfs_watch *w = &events->watches[out->next++];
        if (w->queue != q)
            continue;
        saved = (struct saved_queue_watch){.file = w->file, .number = w->number, .mask = w->mask};
        if (w->file.space == SPACE_NAMES)
            locate(&saved, in->subject);
        out->record = (const void *)&saved;
        out->record_length = (uint32_t)(offsetof(struct saved_queue_watch, path) + strlen(saved.path) + 1);
        return E_OK;
    }
    return E_NOT_FOUND;
}

err_t queues_load(const struct open_file *file, const struct capture_load_in *in)
{
    struct vfs_queue *q = queue_of(file);
    struct inotify_event head;
    if (in->what == SAVED_FILE && in->record_length == sizeof(struct saved_file)) {
        q->last_number = ((const struct saved_file *)in->record)->count & INT32_MAX;
        return E_OK;
    }
    if (in->what != SAVED_QUEUE)
        return E_BAD_MESSAGE;
    for (size_t at = 0; at + sizeof head <= in->record_length; at += sizeof head + head.len) {
        const char *name = (const char *)in->record + at + sizeof head;
        memcpy(&head, name - sizeof head, sizeof head);
        if (head.len > VFS_NAME_MAX + 1 || at + sizeof head + head.len > in->record_length ||
            (head.len && name[head.len - 1]))
            return E_BAD_MESSAGE;
        vfs_queue_add(events, q, head, head.len ? name : "");
    }
    return E_OK;
}

uint32_t queues_watch_limit(void)
{
    return memfs.node_limit > WATCHES_MIN ? memfs.node_limit : WATCHES_MIN;
}
