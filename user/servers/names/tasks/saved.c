/* Describes a movable task's files and open files for a checkpoint. They are restored with ordinary requests, under the
 * owner's rights; this adds only what those cannot set.
 *
 * users.c decides which files are a task's. A task that has written to any other file cannot be saved. */
#include "counters/counters.h"
#include "events/events.h"
#include "files/files.h"
#include "memory/memory.h"
#include "paths/paths.h"
#include "pipes/pipes.h"
#include "private.h"

#include <abi/pipe_packets.h>
#include <abi/saved.h>
#include <base/try.h>
#include <os/capture.h>
#include <os/ration.h>
#include <string.h>
#include <vfs/serve.h>

/* Any file can become a task's. Those that the server makes before its first request have the same numbers on all
 * nodes. */
void saved_note_creation(uint32_t n)
{
    (void)users_note(n, USE_CREATES);
    if (names.request)
        memfs.nodes[n].inode = names_new_inode();
}

/* Also if only another of its names is the task's. */
static bool content_belongs_to(uint32_t content, uint64_t task)
{
    if (users_is_tasks(content, task))
        return true;
    for (uint32_t n = 0; n < memfs.next_new; n++)
        if (memfs.nodes[n].kind && memfs_content(&memfs, n) == content && users_is_tasks(n, task))
            return true;
    return false;
}

/* False: it has none, or one that is too long. */
static bool copy_path(uint32_t n, char to[SAVED_PATH_BYTES])
{
    const char *path = memfs.nodes[n].linked ? memfs_path(&memfs, n, (char *)names_bulk) : NULL;
    if (path && strlen(path) < SAVED_PATH_BYTES)
        strcpy(to, path);
    return to[0];
}

static struct handle_info info_of(handle_t handle)
{
    struct handle_info info = {0};
    (void)os_handle_info(handle, &info);
    return info;
}

/* ---- saving ---- */

static err_t save_node(uint64_t task, uint64_t index, struct capture_save_out *out)
{
    static struct saved_node saved;
    for (; index < memfs.next_new && !users_is_tasks((uint32_t)index, task); index++) {
        const struct memfs_node *other = &memfs.nodes[index];
        if (other->kind && other->users.writer == task && other->links && !content_belongs_to((uint32_t)index, task))
            return CAPTURE_REFUSE(out, "has written to a file in /tmp or /dev/shm that it has not created");
    }
    if (index >= memfs.next_new)
        return E_NOT_FOUND;
    const uint32_t n = (uint32_t)index, id = memfs_content(&memfs, n);
    const struct memfs_node *content = &memfs.nodes[id];
    saved = (struct saved_node){.attributes = attributes_of_node(n),
                                .id = id,
                                .sequence = memfs.nodes[n].sequence,
                                .memory = content->shared ? info_of(content->memory).serial : 0,
                                .reference =
                                    content->kind == FILE_SOCKET ? info_of(content->tag).badge & ~REFERENCE_BITS : 0};
    if (content->page_cache)
        saved.memory = info_of(content->page_cache).serial;
    if (content->kind == FILE_REGULAR)
        saved.reference = content->origin | (uint64_t)content->seals << SAVED_SEALS_SHIFT;
    if (!copy_path(n, saved.path) && (memfs.nodes[n].linked || content->kind != FILE_REGULAR))
        return CAPTURE_REFUSE(out, "has a directory or named pipe in /tmp that was removed, or too long a path there");
    if (content->kind == FILE_ENDPOINT)
        return CAPTURE_REFUSE(out, "has bound an endpoint to a path");
    if (users_others_write(n, task))
        return CAPTURE_REFUSE(out, "has a file in /tmp or /dev/shm that another program has open for writing");
    CAPTURE_RECORD(out, &saved);
    out->next = index + 1;
    out->related_give = true;
    if (content->kind != FILE_REGULAR && content->kind != FILE_SYMLINK && !content->xattrs)
        return E_OK;
    return open_make(OPEN_MEMORY, id, OPEN_READ, &out->related, NULL);
}

/* A file without a name is the task's, since no other can reach it. */
static void describe_memory_file(struct open_file *file, uint64_t task, struct saved_file *saved)
{
    struct memfs_node *node = &memfs.nodes[file->index];
    if (!node->links && !node->users.task && !node->is_proxy)
        node->users.task = task;
    if (!node->links && node->users.task == task) /* the image server may have opened it for the task */
        file->opener = 0;
    const bool has_path = copy_path(file->index, saved->path);
    if (node->is_proxy || content_belongs_to(file->index, task))
        saved->kind = SAVED_AS_NODE;
    else if (has_path && node->kind != FILE_REGULAR)
        saved->kind = SAVED_AS_PATH;
}

static void describe_pipe(const struct open_file *file, uint64_t task, struct saved_file *saved)
{
    const uint32_t node = pipes_node(file);
    pipes_describe(file, saved);
    if (node == MEMFS_NONE || memfs.nodes[node].is_proxy || content_belongs_to(node, task))
        saved->kind = SAVED_AS_PIPE;
    if (node != MEMFS_NONE)
        (void)copy_path(node, saved->path);
}

/* The kind stays 0 for a file that is the node's. */
static err_t save_file(struct open_file *file, uint64_t task, struct capture_save_out *out)
{
    static struct saved_file saved;
    saved =
        (struct saved_file){.flags = file->flags, .user = file->user, .node = file->index, .position = file->position};
    if (file->kind == OPEN_MEMORY || file->kind == OPEN_DEVICE) {
        describe_memory_file(file, task, &saved);
    } else if (file->kind == OPEN_PIPE) {
        describe_pipe(file, task, &saved);
        out->next = saved.node ? 0 : pipes_inode(file);
    } else if (file->kind == OPEN_PART) {
        saved.kind = SAVED_AS_COPY;
    } else if (file->kind == OPEN_BUNDLE_LIST) {
        saved.kind = SAVED_AS_PATH;
        strcpy(saved.path, file->path);
    } else if (file->kind == OPEN_COUNTER) {
        saved.kind = SAVED_AS_COUNTER;
        counters_describe(file, &saved);
        out->next = counters_inode(file);
    } else {
        return CAPTURE_REFUSE(out, "has an open file of a kind that cannot be saved");
    }
    CAPTURE_RECORD(out, &saved);
    return E_OK;
}

static bool admit(struct request *r, handle_t authority)
{
    ration_serves(r);
    names.user = 0;
    return capture_is_permitted(authority);
}

static err_t serve_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    if (!admit(r, in->authority))
        return E_NO_RIGHT;
    if (in->what == SAVED_NODE && in->subject)
        return save_node(in->subject, in->index, out);
    if (in->what == SAVED_FILE && file && in->subject)
        return save_file(file, in->subject, out);
    if ((in->what == SAVED_QUEUE || in->what == SAVED_QUEUE_WATCH) && counters_is_queue(file))
        return queues_save(file, in, out);
    if (in->what == SAVED_PROXY)
        return proxies_save(file, in->subject, out);
    if (in->what == SAVED_BYTES && file && file->kind == OPEN_PIPE)
        return pipes_save_bytes(file, in->index, out);
    if (in->what == SAVED_PACKETS && file && file->kind == OPEN_PIPE)
        return pipes_save_packets(file, out);
    if (in->what != SAVED_LOCK || !file)
        return E_BAD_MESSAGE;
    return locks_save(r->badge, in->index, out);
}

/* ---- loading ---- */

/* A number that is not portable comes from release 0.8 or earlier, and another task may bring the same one. So only
 * files in a scratch directory or a layer keep it, where no program sees both. */
static void set_number_and_times(struct memfs_node *content, const struct file_attributes *a)
{
    if (a->inode & PORTABLE_INODE || content->area)
        content->inode = a->inode;
    mapping_note_stores(content); /* or those of the restore would set the times later */
    content->accessed_ns = a->accessed_ns;
    content->modified_ns = a->modified_ns;
    content->changed_ns = a->changed_ns;
}

/* With its old place in its directory, a listing that was in progress continues where it was. The
 * file must be the user's, whose other processes could have put another at its path. */
static err_t load_node(const struct request *r, uint64_t task, const struct saved_node *saved)
{
    const uint32_t user = badge_user(r->badge);
    uint32_t n;
    if (!memchr(saved->path, 0, sizeof saved->path))
        return E_BAD_MESSAGE;
    TRY(tree_find_node(saved->path, E_NO_ENTRY, &n));
    struct memfs_node *content = &memfs.nodes[memfs_content(&memfs, n)];
    if (n == MEMFS_ROOT || (user && content->user != user))
        return E_ACCESS;
    users_restore(r, content->content, task);
    memfs_set_owner(&memfs, content->content, saved->attributes.user);
    content->group = saved->attributes.group;
    if (content->kind == FILE_REGULAR && (saved->reference & ~SAVED_SEALS_MASK) <= ORIGIN_APPENDED) {
        content->origin = (uint8_t)saved->reference;
        content->seals |= (uint8_t)(saved->reference >> SAVED_SEALS_SHIFT);
    }
    set_number_and_times(content, &saved->attributes);
    memfs_place(&memfs, n, saved->sequence);
    return E_OK;
}

/* The mover has opened the file by a path that the owner's other processes could have changed. It need not be the
 * owner's, but it must have been made in the scratch directory. */
static err_t load_status_in_scratch(const struct open_file *file, const struct open_file *scratch,
                                    const struct saved_status *saved)
{
    struct memfs_node *content = &memfs.nodes[file->index];
    if (!scratch || scratch->kind != OPEN_MEMORY || !content->area || content->area != memfs.nodes[scratch->index].area)
        return E_ACCESS;
    set_number_and_times(content, &saved->attributes);
    const struct memfs_node *name = &memfs.nodes[file->name];
    if (saved->sequence && name->linked && name->content == file->index)
        memfs_place(&memfs, file->name, saved->sequence);
    return E_OK;
}

static err_t load_status(const struct request *r, struct open_file *file, const struct capture_load_in *in)
{
    const struct saved_status *saved = in->record;
    if (!file || in->record_length != sizeof *saved)
        return E_BAD_MESSAGE;
    if (file->kind == OPEN_MEMORY)
        return load_status_in_scratch(file, open_of_badge(vfs_badge_of(r, in->related)), saved);
    if (file->kind == OPEN_PIPE)
        pipes_set_inode(file, saved->attributes.inode);
    else if (file->kind == OPEN_COUNTER)
        counters_set_inode(file, saved->attributes.inode);
    else
        return E_BAD_MESSAGE;
    return E_OK;
}

/* A directory is no copy: the task uses it again. */
static void renumber_left_copies(uint64_t task)
{
    for (uint32_t n = 0; n < memfs.next_new; n++)
        if (memfs.nodes[n].kind && memfs.nodes[n].kind != FILE_DIRECTORY && users_is_left_copy(n, task))
            memfs.nodes[n].inode = names_new_inode();
}

static err_t load_directory(uint64_t task, const char *path)
{
    uint32_t n;
    const err_t err = tree_find_node(path, E_NO_ENTRY, &n);
    if (err)
        return err;
    memfs.nodes[n].users.task = task;
    memfs.nodes[n].users.with_all = true;
    return E_OK;
}

static err_t check_leftover(const char *path, uint64_t *share_out)
{
    uint32_t n;
    const err_t err = tree_find_node(path, E_NO_ENTRY, &n);
    return err || users_is_left_over(n, share_out) ? err : E_BUSY;
}

static err_t serve_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    if (!admit(r, in->authority))
        return E_NO_RIGHT;
    if (in->what == SAVED_END && in->record_length == sizeof(struct saved_end)) {
        out->number = users_task_ended(in->record);
        return E_OK;
    }
    if (in->what == SAVED_DISK_ERRORS && in->record_length == sizeof(struct saved_end)) {
        out->number = disk_errors_of(users_of_end(in->record));
        return E_OK;
    }
    if (in->what == SAVED_CHANGES && in->record_length == sizeof(struct saved_end)) {
        out->number = users_has_changed_files(users_of_end(in->record), in->subject != 0);
        return E_OK;
    }
    if (!in->subject)
        return E_NO_RIGHT;
    if (in->what == SAVED_STATUS)
        return load_status(r, file, in);
    if (counters_is_queue(file))
        return queues_load(file, in);
    if (in->what == SAVED_LEFTOVER && memchr(in->record, 0, in->record_length))
        return check_leftover(in->record, &out->number);
    if (in->what == SAVED_NODE && in->record_length == sizeof(struct saved_node))
        return load_node(r, in->subject, in->record);
    if (in->what == SAVED_DIRECTORY && memchr(in->record, 0, in->record_length))
        return load_directory(in->subject, in->record);
    if (in->what == SAVED_PACKETS && file && file->kind == OPEN_PIPE)
        return pipes_load_packets(file, in);
    if (in->what == SAVED_REMOVAL)
        users_remove_files(in->subject);
    else if (in->what == SAVED_ARRIVAL)
        renumber_left_copies(in->subject);
    else if (in->what == SAVED_FILE && in->record_length == sizeof(struct saved_file) && file &&
             file->kind == OPEN_COUNTER)
        counters_load(file, in->record);
    else if (in->what == SAVED_FILE && in->record_length == sizeof(struct saved_file) && file &&
             file->kind == OPEN_MEMORY)
        file->flags |= ((const struct saved_file *)in->record)->flags & (OPEN_UNNAMED | OPEN_EXCLUSIVE);
    else
        return E_BAD_MESSAGE;
    return E_OK;
}

const struct capture_server capture_handlers = {.save = serve_save, .load = serve_load};
