/* Restores a task's layers, its files in /tmp and /dev/shm, and its open files. Every file is created and opened with
 * the owner's rights. Modes and owners are set last, so that a file can be opened as it was before its mode changed.
 * Times follow every other change of a file or its directory. */
#include <abi/directory.h>
#include <abi/file_seals.h>
#include <abi/mounts.h>
#include <abi/pipe_packets.h>
#include <abi/roles.h>
#include <abi/xattr.h>
#include <base/vector.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/file.h>
#include <idl/images.h>
#include <idl/names.h>
#include <idl/process.h>
#include <idl/special.h>
#include <os/memory.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mover.h"

#define REOPEN_FLAGS (OPEN_READ | OPEN_WRITE | OPEN_APPEND | OPEN_DIRECTORY | OPEN_NAME_ONLY)

static struct map layers; /* by their old number: the new one << 32 | the root */
static const struct saved_node **nodes;
static size_t node_count;
static struct map first_names, kept_directories, inputs; /* by id */
static uint64_t file_bytes;                              /* of the file that is being filled */

static handle_t names(void)
{
    return server_for(TO_NAMES, mover.owner);
}

static void must_for(err_t err, const char *path)
{
    if (err)
        fail(MOVER_FAILED, "cannot restore %.100s: %s", path, os_error_text(err));
}

void layers_restore(void)
{
    IMAGE_EACH (const struct saved_layer, layer, RECORD_LAYER, ANY_OWNER) {
        handle_t root;
        uint64_t number;
        must(images_mount(server_for(TO_IMAGES, mover.owner), DEADLINE_NEVER, layer->hash, names(), &root),
             "mount the task's image");
        must(server_load(root, SAVED_LAYER, 0, layer, sizeof *layer, HANDLE_NONE, &number, NULL),
             "restore the task's layer");
        IMAGE_EACH (const struct saved_entry, entries, RECORD_ENTRIES, record_of(layer)->owner)
            for (size_t i = 0; i < record_of(entries)->bytes / sizeof *entries; i++)
                must(server_load(root, SAVED_ENTRY, 0, &entries[i], sizeof *entries, HANDLE_NONE, NULL, NULL),
                     "restore the task's layer");
        map_set(&layers, layer->number, 0, number << 32 | root);
        restored_set(record_of(layer)->owner, root);
    }
}

/* ---- nodes ---- */

/* A file without a name has one until the end. */
static void temporary_path(uint64_t id, char path[SAVED_PATH_BYTES])
{
    snprintf(path, SAVED_PATH_BYTES, "%s/.restoring-%llx", mover.scratch, (unsigned long long)id);
}

static char *path_of(const struct saved_node *node, char path[SAVED_PATH_BYTES])
{
    char *rest;
    const bool is_stored = strncmp(node->path, LAYERS_DIRECTORY "/", sizeof LAYERS_DIRECTORY) == 0;
    const uint64_t layer =
        is_stored ? map_get(&layers, strtoull(node->path + sizeof LAYERS_DIRECTORY, &rest, 10), 0) : 0;
    if (layer)
        snprintf(path, SAVED_PATH_BYTES, LAYERS_DIRECTORY "/%u%s", (unsigned)(layer >> 32), rest);
    else if (node->path[0] && !is_stored)
        strlcpy(path, node->path, SAVED_PATH_BYTES);
    else
        temporary_path(node->id, path);
    return path;
}

static bool is_temporary(const char *path)
{
    return strncmp(path, mover.scratch, strlen(mover.scratch)) == 0 &&
           strncmp(path + strlen(mover.scratch), "/.restoring-", 12) == 0;
}

static char *path_of_id(uint64_t id, char path[SAVED_PATH_BYTES])
{
    if (!map_get(&first_names, id, 0))
        fail(MOVER_DAMAGED, "its image lacks a file");
    return path_of(nodes[map_get(&first_names, id, 0) - 1], path);
}

static err_t write_to_file(handle_t file, uint64_t at, const void *bytes, uint32_t pages)
{
    static struct os_memory lent;
    err_t err = E_OK;
    if (!lent.at)
        err = os_memory_create(IPC_LENT_MAX, 0, &lent);
    uint32_t written = 0;
    const uint64_t end = file_bytes < at + pages * PAGE_BYTES ? file_bytes : at + pages * PAGE_BYTES;
    for (uint64_t done = at; !err && done < end; done += written) {
        const uint64_t count = end - done < IPC_LENT_MAX ? end - done : IPC_LENT_MAX;
        memcpy(lent.at, (const uint8_t *)bytes + (done - at), count);
        err = file_write_bulk(file, DEADLINE_NEVER, done, lent.handle, 0, count, &written);
        if (!err && !written)
            err = E_IO;
    }
    return err;
}

static err_t create_file(const char *path, uint64_t id, uint64_t bytes)
{
    handle_t file;
    const err_t err =
        names_open(names(), DEADLINE_NEVER, OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, 0600, path, &file, NULL, NULL);
    if (err)
        return err;
    file_bytes = bytes;
    pages_load(id, write_to_file, file);
    must_for(file_truncate(file, DEADLINE_NEVER, bytes), path);
    return os_handle_close(file);
}

static err_t create_node(const struct saved_node *node, const char *path)
{
    char first[SAVED_PATH_BYTES];
    if (map_get(&first_names, node->id, 0))
        return names_link(names(), DEADLINE_NEVER, path_of_id(node->id, first), path);
    temporary_path(node->id, first);
    if (map_get(&inputs, node->id, 0)) {
        if (strcmp(first, path) == 0)
            return E_OK;
        return names_rename(names(), DEADLINE_NEVER, first, path);
    }
    switch (node->attributes.kind) {
    case FILE_REGULAR:
        return create_file(path, ID_NODE + node->id, node->attributes.bytes);
    case FILE_DIRECTORY:
        return names_mkdir(names(), DEADLINE_NEVER, 0700, path);
    case FILE_SYMLINK:
        return names_symlink(names(), DEADLINE_NEVER, image_find(RECORD_BYTES, ID_NODE + node->id), path);
    default:
        return names_mknod(names(), DEADLINE_NEVER, node->attributes.kind, 0600, path,
                           node->attributes.kind == FILE_SOCKET ? socket_reference_for(node->reference) : HANDLE_NONE);
    }
}

/* Others may have made them on the old node. */
static void create_parents(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        (void)names_mkdir(names(), DEADLINE_NEVER, 0755, path);
        *slash = '/';
    }
}

static bool is_owners(const struct saved_node *node)
{
    return mover.owner == OWNER_ADMIN || !map_get(&inputs, node->id, 0) || node->attributes.user == mover.owner;
}

/* Until it is finished, a file belongs to the task's owner and has no seals, so that it can be opened and mapped. */
static err_t mark_node(const struct saved_node *node, bool is_finished)
{
    struct saved_node here = {0};
    memcpy(&here, node, offsetof(struct saved_node, path));
    path_of(node, here.path);
    if (!is_finished)
        here.attributes.user = here.attributes.group = mover.owner;
    if (!is_finished && here.attributes.kind == FILE_REGULAR)
        here.reference &= ~SAVED_SEALS_MASK;
    return server_load(names(), SAVED_NODE, mover.task, &here, sizeof here, HANDLE_NONE, NULL, NULL);
}

static bool is_left_over(const char *path)
{
    uint64_t share;
    struct answer a;
    return !server_load(names(), SAVED_LEFTOVER, mover.task, path, strlen(path) + 1, HANDLE_NONE, &share, NULL) &&
           (!share || !server_save(mover.control, SAVED_SHARE, share, 0, &a));
}

/* A file that a task has left when it ended gets a numbered name, as far as the owner may rename it. */
static bool set_aside(const char *path)
{
    char aside[SAVED_PATH_BYTES + 16];
    struct stat status;
    if (!is_left_over(path))
        return false;
    unsigned number = 0;
    do
        snprintf(aside, sizeof aside, "%s.~%u~", path, ++number);
    while (lstat(aside, &status) == 0);
    if (names_rename(names(), DEADLINE_NEVER, path, aside))
        return false;
    log_note("an ended task has left %.100s on this node; that file now ends in .~%u~", path, number);
    return true;
}

static void restore_node(size_t index)
{
    const struct saved_node *node = nodes[index];
    char path[SAVED_PATH_BYTES];
    err_t err = create_node(node, path_of(node, path));
    if (err == E_NO_ENTRY) {
        create_parents(path);
        err = create_node(node, path);
    }
    if (err == E_EXISTS && set_aside(path))
        err = create_node(node, path);
    if (!map_get(&first_names, node->id, 0))
        map_set(&first_names, node->id, 0, index + 1);
    uint32_t kind = 0;
    if (err && node->attributes.kind == FILE_DIRECTORY &&
        !names_stat(names(), DEADLINE_NEVER, path, &kind, NULL, NULL, NULL, NULL) && kind == FILE_DIRECTORY) {
        map_set(&kept_directories, node->id, 0, true);
        return;
    }
    must_for(err || !is_owners(node) ? err : mark_node(node, false), path);
}

static size_t directory_bytes(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? (size_t)(slash - path) : 0;
}

/* Parents come first, and the names of a directory follow each other in the order of its listing. */
static int compare(const void *left, const void *right)
{
    const struct saved_node *a = *(const struct saved_node *const *)left, *b = *(const struct saved_node *const *)right;
    const size_t of_a = directory_bytes(a->path), of_b = directory_bytes(b->path);
    if (!a->path[0] != !b->path[0])
        return a->path[0] ? -1 : 1;
    if (of_a != of_b)
        return of_a < of_b ? -1 : 1;
    const int directories = memcmp(a->path, b->path, of_a);
    return directories ? directories : (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

/* The job server has put the inputs into the scratch directory. They share their memory with other tasks and do not
 * count in the task's limit, so one that the task still has is used in place of its saved copy. */
static int sort_out_input(const char *path, void *context)
{
    char kept[SAVED_PATH_BYTES] = "";
    struct stat status;
    const int fd = is_temporary(path) ? -1 : open(path, O_RDONLY | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &status) != 0)
        return is_temporary(path) ? 0 : errno;
    for (const struct saved_node **n = nodes; n < nodes + node_count && !kept[0]; n++) {
        const struct file_attributes *a = &(*n)->attributes;
        if (a->kind == FILE_REGULAR && a->bytes && a->bytes == (uint64_t)status.st_size && a->user == status.st_uid &&
            !(*n)->memory && !map_get(&inputs, (*n)->id, 0) && pages_are_those_of(ID_NODE + (*n)->id, fd, a->bytes)) {
            map_set(&inputs, (*n)->id, 0, true);
            temporary_path((*n)->id, kept);
        }
    }
    close(fd);
    must_for(kept[0] ? names_rename(names(), DEADLINE_NEVER, path, kept)
                     : names_unlink(names(), DEADLINE_NEVER, false, path),
             path);
    return 0;
}

void nodes_restore(void)
{
    IMAGE_EACH (const struct saved_node, node, RECORD_NODE, ANY_OWNER) {
        must(GROW_ARRAY(&nodes, node_count, 1, resize) ? E_OK : E_NO_MEMORY, "restore the task's files");
        nodes[node_count++] = node;
    }
    if (node_count)
        qsort(nodes, node_count, sizeof(struct saved_node *), compare);
    const int error = store_each_entry(mover.scratch, sort_out_input, NULL);
    if (error)
        fail_with_errno(error, "read the task's inputs");
    for (size_t i = 0; i < node_count; i++)
        restore_node(i);
}

/* How far the mappings reach into the file, which decides whether it may grow on disk. */
static uint64_t mapped_end(uint64_t serial)
{
    uint64_t end = MOUNT_MEMORY_OFFSET;
    IMAGE_EACH (const struct captured_region, r, RECORD_REGION, ANY_OWNER)
        if (r->memory.serial == serial && r->offset + (r->end - r->start) > end)
            end = r->offset + (r->end - r->start);
    return end - MOUNT_MEMORY_OFFSET;
}

handle_t node_memory(uint64_t serial)
{
    char path[SAVED_PATH_BYTES] = "a mapped file";
    handle_t file = HANDLE_NONE, memory;
    for (size_t i = 0; i < node_count && !file; i++)
        if (nodes[i]->memory == serial)
            must_for(names_open(names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, path_of(nodes[i], path), &file,
                                NULL, NULL),
                     path);
    must_for(file_memory(file, DEADLINE_NEVER, FILE_MAP_SHARED, 0, mapped_end(serial), &memory, NULL, NULL), path);
    os_handle_close(file);
    return memory;
}

/* An input that was kept may be read-only. */
static void restore_xattrs(uint64_t id, const char *path)
{
    IMAGE_EACH (const char, set, RECORD_XATTRS, ID_NODE + id) {
        handle_t file;
        char answer;
        must_for(names_open(names(), DEADLINE_NEVER, OPEN_NAME_ONLY, 0, path, &file, NULL, NULL), path);
        must_for(file_change(file, DEADLINE_NEVER, CHANGE_MODE, 0700, 0, 0, 0, 0), path);
        must_for(file_xattr(file, DEADLINE_NEVER, XATTR_ACTION_LOAD, set, record_of(set)->bytes, &answer, 0, NULL),
                 path);
        os_handle_close(file);
    }
}

static void restore_mode(const struct saved_node *node, const char *path)
{
    restore_xattrs(node->id, path);
    must_for(names_change(names(), DEADLINE_NEVER, CHANGE_MODE | CHANGE_LINK, node->attributes.mode, 0, 0, 0, 0, path),
             path);
}

static handle_t open_name(const char *path)
{
    handle_t file;
    must_for(directory_open_at(names(), DEADLINE_NEVER, OPEN_NAME_ONLY, 0, false, path, names(), &file, NULL, NULL),
             path);
    return file;
}

static err_t load_status(handle_t file, const struct saved_node *node, uint64_t sequence, handle_t scratch)
{
    const struct saved_status status = {node->attributes, sequence};
    return server_load(file, SAVED_STATUS, mover.task, &status, sizeof status, scratch, NULL, NULL);
}

/* For what mark_node cannot finish: an input of another owner, and a file whose times change as it loses its name. */
static void finish_in_scratch(const struct saved_node *node, const char *path, handle_t scratch)
{
    const handle_t file = open_name(path);
    if (is_temporary(path))
        (void)names_unlink(names(), DEADLINE_NEVER, node->attributes.kind == FILE_DIRECTORY, path);
    const err_t err = load_status(file, node, node->sequence, scratch);
    must_for(err == E_ACCESS ? E_OK : err, path); /* it is another link to a file that was made elsewhere */
    os_handle_close(file);
}

void nodes_finish(void)
{
    const handle_t scratch = open_name(mover.scratch);
    const struct saved_node *saved_scratch = NULL;
    char path[SAVED_PATH_BYTES];
    for (size_t i = node_count; i-- > 0;) {
        if (strcmp(path_of(nodes[i], path), mover.scratch) == 0)
            saved_scratch = nodes[i];
        if (!is_owners(nodes[i]) && !is_temporary(path))
            finish_in_scratch(nodes[i], path, scratch);
        if (map_get(&kept_directories, nodes[i]->id, 0) || map_get(&first_names, nodes[i]->id, 0) != i + 1 ||
            !is_owners(nodes[i]))
            continue;
        restore_mode(nodes[i], path);
        must_for(mark_node(nodes[i], true), path);
    }
    for (size_t i = node_count; i-- > 0;)
        if (is_temporary(path_of(nodes[i], path)))
            finish_in_scratch(nodes[i], path, scratch);
    if (saved_scratch) {
        restore_mode(saved_scratch, mover.scratch);
        must_for(load_status(scratch, saved_scratch, 0, scratch), mover.scratch);
    }
    must(server_load(names(), SAVED_ARRIVAL, mover.task, NULL, 0, HANDLE_NONE, NULL, NULL), "restore the task's files");
}

/* ---- open files ---- */

static handle_t open_at(handle_t server, const char *path, const struct saved_file *saved)
{
    handle_t file;
    must_for(
        names_open(server, DEADLINE_NEVER, (saved->flags & REOPEN_FLAGS) | OPEN_NO_WAIT, 0, path, &file, NULL, NULL),
        path);
    if (saved->position)
        must_for(file_seek(file, DEADLINE_NEVER, (int64_t)saved->position, 0, NULL), path);
    return file;
}

static handle_t open_copy(uint64_t id, const struct saved_file *saved)
{
    char path[SAVED_PATH_BYTES];
    temporary_path(id, path);
    must_for(create_file(path, id, saved->count), path);
    const handle_t file = open_at(names(), path, saved);
    must_for(file_change(file, DEADLINE_NEVER, CHANGE_MODE, saved->mode, 0, 0, 0, 0), path);
    must_for(names_unlink(names(), DEADLINE_NEVER, false, path), path);
    return file;
}

/* The task's server has checked the permissions for an open end already. */
handle_t proxy_restore(uint64_t id, handle_t reference)
{
    const struct file_attributes *a = image_find(RECORD_PROXY, id);
    const struct saved_file *file = image_find(RECORD_FILE, id);
    const uint32_t user = file && file->kind == SAVED_AS_PIPE ? OWNER_ADMIN : mover.owner;
    handle_t proxy = HANDLE_NONE;
    if (a && record_of(a)->bytes == sizeof(struct saved_net_proxy))
        return nfs_proxy_restore((const struct saved_net_proxy *)a, file && file->kind == SAVED_AS_PIPE, reference);
    if (a)
        must(special_proxy(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, user, a, sizeof *a, reference, &proxy),
             "restore a named pipe or socket in /data");
    return proxy;
}

static handle_t open_named_pipe(const struct saved_file *saved, uint32_t flags)
{
    char path[SAVED_PATH_BYTES];
    const handle_t proxy = proxy_restore(record_of(saved)->owner, HANDLE_NONE);
    handle_t end;
    if (!proxy)
        return open_at(names(), path_of_id(saved->node, path), &(struct saved_file){.flags = flags});
    must(special_open(proxy, DEADLINE_NEVER, flags | OPEN_NO_WAIT, &end, NULL, NULL), "restore a named pipe");
    os_handle_close(proxy);
    return end;
}

/* The mover holds both ends until it ends, so that each of the task's can be opened without waiting. */
static handle_t open_pipe(const struct saved_file *saved)
{
    static struct map pipes; /* the write end << 32 | the read end */
    const char *const path = "a pipe";
    uint64_t ends = map_get(&pipes, saved->pipe, 0);
    if (!ends && saved->had_writer) {
        handle_t read_end = HANDLE_NONE, write_end;
        if (saved->node)
            write_end = open_named_pipe(saved, OPEN_READ | OPEN_WRITE);
        else
            must_for(names_pipe(names(), DEADLINE_NEVER, &read_end, &write_end), path);
        if (saved->capacity)
            must_for(file_capacity(write_end, DEADLINE_NEVER, saved->capacity, NULL), path);
        IMAGE_EACH (const uint8_t, bytes, RECORD_BYTES, ID_PIPE + saved->pipe) {
            uint32_t written = 0;
            for (uint32_t done = 0; done < record_of(bytes)->bytes; done += written)
                must_for(file_write(write_end, DEADLINE_NEVER, FILE_OFFSET_NO_WAIT, bytes + done,
                                    record_of(bytes)->bytes - done, &written),
                         path);
        }
        IMAGE_EACH (const struct pipe_packet, list, RECORD_PACKETS, ID_PIPE + saved->pipe)
            must_for(server_load(write_end, (enum saved_kind)SAVED_PACKETS, mover.task, list, record_of(list)->bytes,
                                 HANDLE_NONE, NULL, NULL),
                     path);
        map_set(&pipes, saved->pipe, 0, ends = (uint64_t)write_end << 32 | read_end);
    }
    handle_t end = (handle_t)(saved->flags & OPEN_READ ? ends : ends >> 32);
    if (saved->node)
        end = open_named_pipe(saved, saved->flags & ~OPEN_DIRECT);
    if (saved->flags & OPEN_DIRECT)
        must_for(file_flags(end, DEADLINE_NEVER, OPEN_DIRECT, OPEN_DIRECT, NULL), path);
    return end;
}

static err_t arm_timer(handle_t timer, const struct saved_file *saved, uint64_t now)
{
    enum timer_action action = TIMER_SET_AFTER;
    uint64_t time_ns = saved->deadline_ns - now;
    if (saved->mode & SAVED_FOLLOWS_DATE) {
        action = saved->mode & SAVED_REPORTS_STEPS ? TIMER_SET_AT_UNTIL_STEP : TIMER_SET_AT;
        time_ns = saved->deadline_ns;
    }
    return file_timer(timer, DEADLINE_NEVER, action, time_ns, saved->interval_ns, NULL, NULL);
}

/* A timer has expired as often as it would have without the pause. */
static handle_t open_counter(struct saved_file saved)
{
    const uint64_t real_ns = os_clock(CLOCK_ID_REALTIME_NS),
                   now = real_ns > mover.header.realtime_ns ? real_ns : mover.header.realtime_ns;
    handle_t counter;
    must(names_counter(names(), DEADLINE_NEVER, saved.counter_type, 0, &counter), "restore a counter");
    if (saved.deadline_ns <= now) {
        const uint64_t expiries = saved.interval_ns ? (now - saved.deadline_ns) / saved.interval_ns + 1 : 1;
        saved.count += expiries;
        saved.deadline_ns = saved.interval_ns ? saved.deadline_ns + expiries * saved.interval_ns : DEADLINE_NEVER;
    }
    if (saved.deadline_ns != DEADLINE_NEVER)
        must(arm_timer(counter, &saved, now), "restore a timer");
    must(server_load(counter, SAVED_FILE, mover.task, &saved, sizeof saved, HANDLE_NONE, NULL, NULL),
         "restore a counter");
    return counter;
}

void lock_guard(handle_t file, const struct saved_lock *lock)
{
    if (lock->owner == FILE_LOCK_FLOCK)
        must(process_flock_needed(mover.control, DEADLINE_NEVER, file), "guard a flock");
}

handle_t file_restore(const struct endpoint_record *endpoint, const struct saved_file *saved)
{
    char path[SAVED_PATH_BYTES];
    const uint64_t id = record_of(saved)->owner;
    if (endpoint->server == TO_IMAGES)
        return open_at((handle_t)map_get(&layers, saved->node, 0), saved->path, saved);
    switch (saved->kind) {
    case SAVED_AS_PATH:
        return open_at(names(), saved->path, saved);
    case SAVED_AS_COPY:
        return open_copy(id, saved);
    case SAVED_AS_PIPE:
        return open_pipe(saved);
    case SAVED_AS_COUNTER:
        if (saved->counter_type == COUNTER_INOTIFY)
            return queue_restore(saved);
        return open_counter(*saved);
    case SAVED_AS_INODE:
        return restored(id); /* data_files_restore() has opened it */
    default:
        break;
    }
    if (image_find(RECORD_PROXY, id))
        return proxy_restore(id, HANDLE_NONE);
    const handle_t file = open_at(names(), path_of_id(saved->node, path), saved);
    if (saved->flags & OPEN_UNNAMED)
        must_for(server_load(file, SAVED_FILE, mover.task, saved, sizeof *saved, HANDLE_NONE, NULL, NULL), path);
    IMAGE_EACH (const struct saved_lock, lock, RECORD_LOCK, id) {
        must_for(file_lock(file, DEADLINE_NEVER, (uint32_t)lock->type, false, lock->owner, lock->first, lock->last),
                 path);
        lock_guard(file, lock);
    }
    return file;
}
