/* Restores a task's handles to servers: services, processes, sockets and epoll sets. restore_files.c has the open
 * files. */
#include <abi/roles.h>
#include <idl/file.h>
#include <idl/net.h>
#include <idl/socket.h>

#include "connections.h"
#include "terminals.h"

static struct map by_badge; /* the new handles, by server and old badge */

static handle_t new_socket(uint32_t family, uint32_t type)
{
    handle_t socket;
    must(net_open(server_for(TO_NET, mover.owner), DEADLINE_NEVER, family, type, &socket), "restore a socket");
    if (family != SOCKET_UNIX)
        streams_claim(socket);
    return socket;
}

static void note(const struct endpoint_record *endpoint, handle_t handle)
{
    restored_set(record_of(endpoint)->owner, handle);
    map_set(&by_badge, endpoint->server, endpoint->badge, handle);
}

/* ---- sockets ---- */

/* They are bound only after their names have been made. */
void sockets_create(void)
{
    streams_restore_identity();
    IMAGE_EACH (const struct saved_socket, s, RECORD_SOCKET, ANY_OWNER)
        note(image_find(RECORD_ENDPOINT, record_of(s)->owner), new_socket(s->family, s->type));
}

/* The name of a socket that was closed gets one that closes with the mover. */
handle_t socket_reference_for(uint64_t badge)
{
    handle_t reference, socket = badge ? (handle_t)map_get(&by_badge, TO_NET, badge) : HANDLE_NONE;
    must(socket_reference(socket ? socket : new_socket(SOCKET_UNIX, SOCKET_STREAM), DEADLINE_NEVER, &reference),
         "restore a socket");
    return reference;
}

static uint32_t own_ipv4(void)
{
    uint32_t ipv4 = 0;
    must(net_status(server_for(TO_NET, mover.owner), DEADLINE_NEVER, &ipv4, NULL, NULL, NULL, NULL),
         "read the node's address");
    must(ipv4 ? E_OK : E_UNREACHABLE, "listen on the node's address");
    return ipv4;
}

/* The port may still have connections of the task that are closing. */
static void bind_socket(handle_t socket, const struct saved_socket *s)
{
    if (s->listens)
        (void)socket_set(socket, DEADLINE_NEVER, SOCKET_REUSE_ADDRESS, true);
    err_t err;
    if (listener_follows_node(s))
        err = socket_bind(socket, DEADLINE_NEVER, own_ipv4(), s->local.port);
    else
        err = socket_bind_to(socket, DEADLINE_NEVER, &s->local, sizeof s->local);
    if (err == E_ADDR_IN_USE && s->type == SOCKET_STREAM && s->family != SOCKET_UNIX && !listener_follows_node(s) &&
        streams_bind_without_node(socket, &s->local))
        err = E_OK;
    if (!err && s->listens)
        err = socket_listen(socket, DEADLINE_NEVER, s->backlog);
    if (err && s->family != SOCKET_UNIX)
        fail(MOVER_FAILED, "cannot bind port %u: %s", s->local.port, os_error_text(err));
    must(err, "bind a Unix socket");
    (void)socket_set(socket, DEADLINE_NEVER, SOCKET_REUSE_ADDRESS, s->settings[SOCKET_REUSE_ADDRESS]);
}

static void restore_socket(const struct saved_socket *s)
{
    const uint64_t id = record_of(s)->owner;
    const handle_t socket = restored(id);
    const bool is_stream_end = s->was_connection || (s->connected && s->type != SOCKET_DATAGRAM);
    for (uint32_t which = 1; which < SAVED_SETTINGS; which++) /* a socket refuses those that it does not have */
        (void)socket_set(socket, DEADLINE_NEVER, which, s->settings[which]);
    if (image_find(RECORD_PROXY, id)) {
        const struct endpoint_record *endpoint = image_find(RECORD_ENDPOINT, id);
        os_handle_close(proxy_restore(id, socket_reference_for(endpoint->badge)));
    }
    if (s->bound && !is_stream_end)
        bind_socket(socket, s);
    if (s->connected && !s->was_connection && s->family != SOCKET_UNIX)
        must(socket_connect_to(socket, DEADLINE_NEVER, 0, &s->peer, sizeof s->peer), "connect a UDP socket");
    const handle_t peer = s->peer_badge ? (handle_t)map_get(&by_badge, TO_NET, s->peer_badge) : HANDLE_NONE;
    must(server_load(socket, SAVED_SOCKET, mover.task, s, sizeof *s, peer, NULL, NULL), "restore a socket");
    IMAGE_EACH (const struct saved_message, m, RECORD_MESSAGE, id)
        must(server_load(socket, SAVED_MESSAGE, 0, m, record_of(m)->bytes, HANDLE_NONE, NULL, NULL),
             "restore a socket's input");
    IMAGE_EACH (const struct saved_sender, sender, RECORD_SENDER, id)
        must(server_load(socket, (enum saved_kind)SAVED_SENDER, 0, sender, record_of(sender)->bytes, HANDLE_NONE, NULL,
                         NULL),
             "restore the senders of a socket's input");
}

void sockets_note_pause(void)
{
    IMAGE_EACH (const struct saved_socket, s, RECORD_SOCKET, ANY_OWNER) {
        if (s->type == SOCKET_DATAGRAM && s->family != SOCKET_UNIX && s->local.port) {
            log_note("any UDP datagrams that were sent to this task between its save and its restore are lost");
            return;
        }
    }
}

/* ---- the rest ---- */

static void restore_set(const struct saved_set *saved)
{
    const struct endpoint_record *endpoint = image_find(RECORD_ENDPOINT, record_of(saved)->owner);
    handle_t set;
    must(server_load(server_for(endpoint->server, mover.owner), (enum saved_kind)SAVED_SET, 0, saved, sizeof *saved,
                     HANDLE_NONE, NULL, &set),
         "restore an epoll instance");
    note(endpoint, set);
    IMAGE_EACH (const struct saved_watch, watches, RECORD_SET_WATCHES, record_of(saved)->owner) {
        for (const struct saved_watch *w = watches; w < watches + record_of(watches)->bytes / sizeof *w; w++) {
            const handle_t file = (handle_t)map_get(&by_badge, endpoint->server, w->badge);
            err_t err =
                file_watch(file, DEADLINE_NEVER, WATCH_ADD, saved->token, w->key, w->events, w->data, NULL, NULL);
            if (!err)
                err = server_load(set, (enum saved_kind)SAVED_WATCHES, 0, w, sizeof *w, HANDLE_NONE, NULL, NULL);
            must(err, "restore an epoll instance");
        }
    }
}

static handle_t restore_process_handle(struct saved_process_handle saved, const struct map *members)
{
    handle_t handle;
    saved.member = (uint32_t)map_get(members, saved.member, 0);
    must(server_load(mover.control, SAVED_PROCESS_HANDLE, 0, &saved, sizeof saved, HANDLE_NONE, NULL, &handle),
         "restore a handle to a process");
    return handle;
}

/* Only an admin's task can have had the rights of another user. */
static handle_t restore_service(const struct endpoint_record *e)
{
    const uint32_t task_user = mover.owner == OWNER_ADMIN ? badge_user(e->badge) : mover.owner;
    if (e->server >= TO_FIRST_MOUNT)
        return nfs_client_restore(e->server - TO_FIRST_MOUNT, task_user);
    const uint32_t user = e->server > TO_PROCESSES ? OWNER_ADMIN : task_user;
    const handle_t service = server_for(e->server, user);
    must(service ? E_OK : E_NOT_FOUND, "find a server that the task uses");
    return service;
}

static void restore_inode(const struct endpoint_record *e)
{
    if (record_of(e)->bytes < sizeof *e || !e->inode)
        return;
    const struct saved_status status = {.attributes.inode = e->inode};
    must(server_load(restored(record_of(e)->owner), SAVED_STATUS, mover.task, &status, sizeof status, HANDLE_NONE, NULL,
                     NULL),
         "restore the inode number of a pipe or a socket");
}

void endpoints_restore(const struct map *members)
{
    IMAGE_EACH (const struct saved_socket, s, RECORD_SOCKET, ANY_OWNER)
        restore_socket(s);
    connections_restore(&by_badge);
    IMAGE_EACH (const struct endpoint_record, e, RECORD_ENDPOINT, ANY_OWNER) {
        const struct saved_file *file = image_find(RECORD_FILE, record_of(e)->owner);
        const struct saved_process_handle *process = image_find(RECORD_PROCESS_HANDLE, record_of(e)->owner);
        const struct saved_terminal *terminal = image_find(RECORD_TERMINAL, record_of(e)->owner);
        if (e->is_service)
            restored_set(record_of(e)->owner, restore_service(e));
        else if (terminal)
            note(e, terminal_restore(terminal));
        else if (file || process)
            note(e, file ? file_restore(e, file) : restore_process_handle(*process, members));
        restore_inode(e);
    }
    IMAGE_EACH (const struct saved_set, set, RECORD_SET, ANY_OWNER)
        restore_set(set);
    connections_start(&by_badge);
}
