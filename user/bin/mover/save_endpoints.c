/* Saves what servers keep for a frozen task. An Endpoint that is of no kind named here refuses the checkpoint. */
#include <abi/directory.h>
#include <abi/file_seals.h>
#include <abi/pipe_packets.h>
#include <abi/roles.h>
#include <abi/xattr.h>
#include <idl/file.h>
#include <idl/scratch.h>
#include <os/watch.h>
#include <string.h>
#include <unistd.h>

#include "connections.h"
#include "terminals.h"

#define PIPE_BYTES_MAX 65536u

static struct map pipe_ends, pipe_ends_found, layers;

void require_own(const struct object *o, const char *what)
{
    if (o->info.holders > o->references)
        try_again(what); /* a server may be about to close its own handle */
}

static void require_in_task(const struct object *o, uint64_t badge, const char *what)
{
    if (!map_get(&capture.index, o->info.serial, badge))
        refuse("%s", what);
}

static void save_all(const struct object *o, enum saved_kind what, enum record_kind kind, uint64_t owner)
{
    for (struct answer a = {0}; server_save(o->copy, what, mover.task, a.next, &a);)
        image_add(kind, owner, a.record, a.bytes);
}

static void claim_directory(const char *path)
{
    const err_t err = server_load(server_for(TO_NAMES, OWNER_ADMIN), SAVED_DIRECTORY, mover.task, path,
                                  strlen(path) + 1, HANDLE_NONE, NULL, NULL);
    must(err == E_NO_ENTRY ? E_OK : err, "find the task's files");
}

/* ---- files ---- */

static void save_pipe(const struct object *o, const struct saved_file *file)
{
    const uint64_t found = map_get(&pipe_ends_found, file->pipe, 0);
    if (file->count > (file->capacity ? file->capacity : PIPE_BYTES_MAX))
        try_again("has a pipe that is overfull");
    if (!found)
        save_all(o, SAVED_BYTES, RECORD_BYTES, ID_PIPE + file->pipe);
    struct answer packets;
    if (!found && server_save(o->copy, (enum saved_kind)SAVED_PACKETS, mover.task, 0, &packets))
        image_add(RECORD_PACKETS, ID_PIPE + file->pipe, packets.record, packets.bytes);
    map_set(&pipe_ends, file->pipe, 0, file->ends);
    map_set(&pipe_ends_found, file->pipe, 0, found + 1);
}

static void save_proxy(const struct object *o, handle_t asked, uint64_t socket)
{
    struct answer a;
    if (server_save(asked, (enum saved_kind)SAVED_PROXY, socket, 0, &a))
        image_add(RECORD_PROXY, o->id, a.record, a.bytes);
}

static void save_queue(const struct object *o)
{
    save_all(o, (enum saved_kind)SAVED_QUEUE_WATCH, RECORD_QUEUE_WATCH, o->id);
    save_all(o, (enum saved_kind)SAVED_QUEUE, RECORD_BYTES, o->id);
}

static void save_file_of_names(const struct object *o, struct saved_file *file)
{
    struct answer lock;
    if (!file->kind)
        refuse("has %.100s open, which it has not created", file->path[0] ? file->path : "a file in /tmp");
    if (file->kind == SAVED_AS_NODE)
        save_all(o, SAVED_LOCK, RECORD_LOCK, o->id);
    else if (server_save(o->copy, SAVED_LOCK, mover.task, 0, &lock))
        refuse("holds a lock on a file that it has not created");
    if (file->kind == SAVED_AS_PIPE)
        save_pipe(o, file);
    if ((file->kind == SAVED_AS_PIPE && file->node) || file->flags & OPEN_NAME_ONLY)
        save_proxy(o, o->copy, 0);
    if (file->counter_type == COUNTER_INOTIFY)
        save_queue(o);
    if (file->kind == SAVED_AS_COUNTER && file->deadline_ns != DEADLINE_NEVER)
        file->deadline_ns = os_clock(CLOCK_ID_REALTIME_NS) + (file->deadline_ns - os_clock(CLOCK_ID_MONOTONIC_NS));
    if (file->kind != SAVED_AS_COPY)
        return;
    must(file_stat(o->copy, DEADLINE_NEVER, NULL, &file->mode, &file->count, NULL, NULL), "read a file of the task");
    if (capture.final && file->flags & OPEN_READ)
        pages_save_file(o->copy, file->count, o->id);
}

/* Returns endpoint_record.inode. */
static uint64_t save_file(const struct object *o, enum server_kind server)
{
    struct answer a;
    struct saved_file *file = (void *)a.record;
    if (!server_save(o->copy, SAVED_FILE, mover.task, 0, &a))
        return 0; /* the root of an image */
    require_own(o, "shares an open file with a process outside the task");
    if (server == TO_NAMES)
        save_file_of_names(o, file);
    if (server == TO_IMAGES && !map_get(&layers, file->node, 0))
        refuse("has a file open in an image that it has left");
    IMAGE_ADD(RECORD_FILE, o->id, file);
    return a.next;
}

static void save_file_of_data(const struct object *o)
{
    require_own(o, "shares an open file with a process outside the task");
    data_file_save(o);
}

static void save_if_root(const struct object *o)
{
    struct answer a;
    const struct saved_layer *layer = (const void *)a.record;
    char path[64];
    if (server_save(o->copy, SAVED_FILE, mover.task, 0, &a))
        return;
    if (!mover.has_frozen_execs)
        require_own(o, "shares its image's files with a process outside the task");
    (void)server_save(o->copy, SAVED_LAYER, 0, 0, &a);
    IMAGE_ADD(RECORD_LAYER, o->id, layer);
    map_set(&layers, layer->number, 0, true);
    snprintf(path, sizeof path, LAYERS_DIRECTORY "/%llu", (unsigned long long)layer->number);
    claim_directory(path);
    save_all(o, SAVED_ENTRY, RECORD_ENTRIES, o->id);
}

/* The owner can read the checkpoint. */
static bool is_readable(const struct file_attributes *a)
{
    return mover.owner == OWNER_ADMIN || a->user == mover.owner || a->mode & (a->group == mover.owner ? 040 : 04) ||
           owner_reads_as_member(a);
}

static void save_xattrs(const struct saved_node *node, handle_t file)
{
    char set[XATTR_SET_MAX];
    uint32_t bytes;
    must(file_xattr(file, DEADLINE_NEVER, XATTR_ACTION_SAVE, "", 0, set, sizeof set, &bytes),
         "read a file of the task");
    if (bytes)
        image_add(RECORD_XATTRS, ID_NODE + node->id, set, bytes);
}

/* The new node holds a direct move's files in memory until the restore. */
static void check_spilled(const struct saved_node *node, uint64_t *total)
{
    enum { MEMORY_SHARE = 8 };
    uint64_t bytes;
    must(scratch_spilled(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, node->id, &bytes),
         "read a file of the task");
    if (bytes) {
        *total += bytes;
        if (*total / PAGE_BYTES > (uint64_t)sysconf(_SC_PHYS_PAGES) / MEMORY_SHARE)
            fail(MOVER_FAILED, "its scratch files are too large to pass through memory");
    }
}

void nodes_save(bool with_records, bool with_contents)
{
    static struct map saved;
    uint64_t spilled_bytes = 0;
    map_clear(&saved);
    for (struct answer a = {0}; server_save(server_for(TO_NAMES, OWNER_ADMIN), SAVED_NODE, mover.task, a.next, &a);) {
        struct saved_node *node = (void *)a.record;
        const uint64_t id = ID_NODE + node->id;
        char target[SAVED_PATH_BYTES];
        uint32_t length;
        if (!is_readable(&node->attributes))
            refuse("has a file of another user, %.80s, that its owner may not read", node->path);
        if (mover.stream && !capture.final && !map_get(&saved, id, 0))
            check_spilled(node, &spilled_bytes);
        if (with_records)
            image_add(RECORD_NODE, id, node, offsetof(struct saved_node, path) + strlen(node->path) + 1);
        if (with_records && node->memory)
            map_set(&capture.shown, node->memory, 0, true);
        if (with_contents && node->attributes.kind == FILE_REGULAR && !map_get(&saved, id, 0))
            pages_save_file(a.related, node->attributes.bytes, id);
        if (with_records && node->attributes.kind == FILE_SYMLINK) {
            must(file_read(a.related, DEADLINE_NEVER, 0, sizeof target - 1, target, sizeof target - 1, &length),
                 "read a link of the task");
            target[length] = 0;
            image_add(RECORD_BYTES, id, target, length + 1);
        }
        if (with_records && a.related && node->attributes.kind != FILE_SYMLINK && !map_get(&saved, id, 0))
            save_xattrs(node, a.related);
        map_set(&saved, id, 0, true);
        if (a.related)
            os_handle_close(a.related);
    }
}

/* ---- sockets and sets ---- */

static bool is_on_every_node(const struct socket_address *address)
{
    static const uint8_t any[16], loopback[16] = {[15] = 1};
    return address->family == SOCKET_UNIX || is_members_address(address) || memcmp(address->ip, any, sizeof any) == 0 ||
           (address->family == SOCKET_IPV4 ? address->ip[0] == 127
                                           : memcmp(address->ip, loopback, sizeof loopback) == 0);
}

/* Returns its inode number. */
static uint64_t save_socket(const struct object *o)
{
    struct answer a, message;
    struct saved_socket *s = (void *)a.record;
    (void)server_save(o->copy, SAVED_SOCKET, 0, 0, &a);
    require_own(o, "shares a socket with a process outside the task");
    const bool keeps_connections = s->has_connections && connections_save(o, s->listens);
    if (keeps_connections && !s->listens)
        return a.next;
    if (s->has_connections && !keeps_connections && !mover.force)
        refuse("has an open TCP connection that leads out of the task; --force would reset it");
    if (s->peer_badge)
        require_in_task(o, s->peer_badge, "has a Unix socket that is connected to a process outside the task");
    if (s->connected && !s->was_connection && s->family != SOCKET_UNIX)
        memset(s->local.ip, 0, sizeof s->local.ip);
    if (s->bound && !s->was_connection && !is_on_every_node(&s->local) && !listener_follows_node(s))
        refuse("has a socket that is bound to this node's own address");
    IMAGE_ADD(RECORD_SOCKET, o->id, s);
    if (s->bound && s->family == SOCKET_UNIX)
        save_proxy(o, server_for(TO_NAMES, OWNER_ADMIN), o->info.endpoint.badge);
    for (uint64_t number = 0; server_save(o->copy, SAVED_MESSAGE, number, 0, &message); number++) {
        do
            image_add(RECORD_MESSAGE, o->id, message.record, message.bytes);
        while (server_save(o->copy, SAVED_MESSAGE, number, message.next, &message));
        if (server_save(o->copy, (enum saved_kind)SAVED_SENDER, number, 0, &message))
            image_add(RECORD_SENDER, o->id, message.record, message.bytes);
    }
    return a.next;
}

static void save_set(const struct object *o)
{
    struct answer a;
    const struct saved_watch *watches = (const void *)a.record;
    (void)server_save(o->copy, (enum saved_kind)SAVED_SET, 0, 0, &a);
    image_add(RECORD_SET, o->id, a.record, a.bytes);
    for (a.next = 0; server_save(o->copy, (enum saved_kind)SAVED_WATCHES, 0, a.next, &a) && a.bytes;) {
        for (size_t i = 0; i < a.bytes / sizeof *watches; i++)
            require_in_task(o, watches[i].badge, "has an epoll instance that watches a file outside the task");
        image_add(RECORD_SET_WATCHES, o->id, watches, a.bytes);
    }
}

/* ---- all of them ---- */

static bool is_live_endpoint(const struct object *o)
{
    return o->info.type == OBJECT_ENDPOINT && !(o->info.traits & TRAIT_DEAD);
}

static bool is_socket(const struct object *o)
{
    const uint64_t badge = o->info.endpoint.badge;
    return is_live_endpoint(o) && badge && !(badge & (BADGE_USER_ROLE | WATCH_SET_BADGE)) &&
           server_of(o->info.serial, badge) == TO_NET;
}

static _Noreturn void refuse_endpoint(const struct object *o)
{
    if (o->info.traits & TRAIT_LOCK)
        refuse("holds a cluster lock");
    if (o->info.traits & TRAIT_REMOTE)
        refuse("has a handle to a process or file of another node");
    if (o->rights & RIGHT_RECV)
        refuse("serves an endpoint");
    refuse("has a handle to a terminal, or to another server that cannot save it");
}

/* Returns endpoint_record.inode. */
static uint64_t save_object_of(const struct object *o, enum server_kind server)
{
    const uint64_t badge = o->info.endpoint.badge;
    struct answer a;
    if (server == TO_PROCESSES && server_save(mover.control, SAVED_PROCESS_HANDLE, badge, 0, &a))
        image_add(RECORD_PROCESS_HANDLE, o->id, a.record, a.bytes);
    else if ((server == TO_NAMES || server == TO_NET || server == TO_TERMINALS) && badge & WATCH_SET_BADGE)
        save_set(o);
    else if (server == TO_TERMINALS)
        terminal_save(o);
    else if (server == TO_NET)
        return save_socket(o);
    else if (server == TO_DATA)
        save_file_of_data(o);
    else
        return save_file(o, server);
    return 0;
}

static void save_endpoint(const struct object *o)
{
    const uint64_t badge = o->info.endpoint.badge;
    const enum server_kind server = server_of(o->info.serial, badge);
    const bool has_objects = server < TO_PROCESSES || server == TO_TERMINALS;
    const bool is_service = has_objects ? !badge || badge & BADGE_USER_ROLE : server != TO_PROCESSES;
    if (server == SERVERS && nfs_endpoint_save(o))
        return;
    if (server == SERVERS)
        refuse_endpoint(o);
    const struct endpoint_record record = {server, is_service, badge, is_service ? 0 : save_object_of(o, server)};
    IMAGE_ADD(RECORD_ENDPOINT, o->id, &record);
}

/* Roots come first, because they decide which files are the task's. */
void endpoints_save(void)
{
    map_clear(&pipe_ends);
    map_clear(&pipe_ends_found);
    map_clear(&layers);
    terminals_clear();
    claim_directory(mover.scratch);
    EACH_OBJECT (o)
        if (is_live_endpoint(o) && o->info.endpoint.badge && server_of(o->info.serial, 0) == TO_IMAGES)
            save_if_root(o);
    connections_clear();
    EACH_OBJECT (o)
        if (is_socket(o))
            connections_find_queued(o);
    EACH_OBJECT (o)
        if (is_live_endpoint(o))
            save_endpoint(o);
    terminals_check();
    for (const struct map_entry *e = map_after(&pipe_ends, NULL); e; e = map_after(&pipe_ends, e))
        if (e->value && e->value != map_get(&pipe_ends_found, e->key[0], 0))
            try_again("has a pipe that leads out of the task");
}
