/* TCP connections within a task: each end is a socket of the task, is in the queue of one of its listeners, or has
 * closed. They need version 2 of the format. */
#include <abi/roles.h>
#include <idl/net.h>

#include "connections.h"

static struct map queued; /* by badge: the connections that wait in the queues of the task's listeners */

/* ---- saving ---- */

void connections_clear(void)
{
    map_clear(&queued);
    streams_begin();
}

void connections_find_queued(const struct object *socket)
{
    struct answer a;
    for (uint64_t place = 1; server_save(socket->copy, SAVED_CONNECTION, place, 0, &a); place++)
        map_set(&queued, ((const struct saved_connection *)a.record)->badge, 0, true);
}

static bool is_in_task(const struct object *socket, uint64_t badge)
{
    return map_get(&capture.index, socket->info.serial, badge) || map_get(&queued, badge, 0);
}

/* False: it leads out of the task, and is not saved. */
static bool save_connection(const struct object *socket, uint64_t place, const struct answer *described)
{
    const struct saved_connection *c = (const void *)described->record;
    if (described->bytes == sizeof(struct saved_stream)) {
        stream_save(socket->copy, place, socket->id, (const void *)described->record);
        return true;
    }
    if (!c->is_local || !is_in_task(socket, c->badge) ||
        (c->socket.peer_badge && !is_in_task(socket, c->socket.peer_badge)))
        return false;
    IMAGE_ADD(RECORD_CONNECTION, socket->id, c);
    for (struct answer a = {0}; capture.final && server_save(socket->copy, SAVED_STREAM, place, a.next, &a);)
        image_add(RECORD_BYTES, ID_STREAM + c->badge, a.record, a.bytes);
    return true;
}

bool connections_save(const struct object *socket, bool listens)
{
    struct answer a;
    if (!listens)
        return server_save(socket->copy, SAVED_CONNECTION, 0, 0, &a) && save_connection(socket, 0, &a);
    bool has_all = true;
    for (uint64_t place = 1; server_save(socket->copy, SAVED_CONNECTION, place, 0, &a); place++)
        has_all &= save_connection(socket, place, &a);
    return has_all;
}

/* ---- restoring ---- */

static void load(handle_t socket, enum saved_kind what, const void *record, size_t bytes, handle_t related)
{
    must(server_load(socket, what, 0, record, bytes, related, NULL, NULL), "restore a TCP connection");
}

static handle_t socket_of(const struct map *by_badge, uint64_t badge)
{
    return badge ? (handle_t)map_get(by_badge, TO_NET, badge) : HANDLE_NONE;
}

void connections_restore(struct map *by_badge)
{
    IMAGE_EACH (const struct saved_connection, c, RECORD_CONNECTION, ANY_OWNER) {
        handle_t socket;
        must(net_open(server_for(TO_NET, mover.owner), DEADLINE_NEVER, c->socket.family, SOCKET_STREAM, &socket),
             "restore a TCP connection");
        if (record_of(c)->bytes == sizeof(struct saved_stream))
            streams_claim(socket);
        map_set(by_badge, TO_NET, c->badge, socket);
        if (!c->is_queued)
            restored_set(record_of(c)->owner, socket);
    }
    IMAGE_EACH (const struct saved_connection, c, RECORD_CONNECTION, ANY_OWNER) {
        const handle_t socket = socket_of(by_badge, c->badge);
        load(socket, SAVED_CONNECTION, c, record_of(c)->bytes, socket_of(by_badge, c->socket.peer_badge));
        stream_restore_unsent(socket, c->badge);
        IMAGE_EACH (const uint8_t, bytes, RECORD_BYTES, ID_STREAM + c->badge)
            load(socket, SAVED_STREAM, bytes, record_of(bytes)->bytes, HANDLE_NONE);
    }
}

void connections_start(const struct map *by_badge)
{
    IMAGE_EACH (const struct saved_connection, c, RECORD_CONNECTION, ANY_OWNER)
        load(socket_of(by_badge, c->badge), SAVED_CONNECTED, NULL, 0,
             c->is_queued ? restored(record_of(c)->owner) : HANDLE_NONE);
}
