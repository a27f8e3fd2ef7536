/* Saves and loads TCP connections whose other end is on this node too. The mover decides whether that is in the task.
 *
 * A connection is saved as its *stream*: all that the peer has written and this end has not read, and whether the peer
 * has finished. A connection between members is saved in the same way, with the longer record of saved_members.c. */
#include "../members/members.h"

#include <abi/file.h>
#include <abi/saved.h>
#include <base/try.h>
#include <os/capture.h>
#include <string.h>

/* The socket itself for place 0, or else one in its queue. */
static const struct sock *connection_at(const struct sock *s, uint64_t place)
{
    if (!sock_is_tcp(s) || (place && s->state != SOCKET_LISTENING))
        return NULL;
    for (; s && place; place--)
        s = s->unaccepted;
    return s;
}

err_t saved_tcp_describe(const struct sock *holder, uint64_t place, struct capture_save_out *out)
{
    static struct saved_connection saved;
    static struct saved_stream stream;
    const struct sock *s = connection_at(holder, place);
    if (!s)
        return E_NOT_FOUND;
    if (sock_is_stream(s)) {
        saved_stream_describe(s, &stream);
        CAPTURE_RECORD(out, &stream);
        return E_OK;
    }
    const struct sock *peer = tcp_pair_peer(s);
    const bool is_local = s->protocol == &tcp_pair_protocol || s->state == SOCKET_ENDED;
    saved = (struct saved_connection){.badge = s->badge, .is_local = is_local, .is_queued = place != 0};
    saved_describe(s, &saved.socket);
    saved.socket.peer_badge = peer ? peer->badge : 0;
    saved.socket.input_ended |= !peer || peer->output_ended;
    CAPTURE_RECORD(out, &saved);
    return E_OK;
}

/* Returns how many bytes it has copied: 0 only at the end. */
static uint32_t copy_stream(const struct sock *s, uint64_t offset, uint8_t *to, uint16_t capacity)
{
    for (const struct chunk *chunk = s->input; chunk; chunk = chunk->next) {
        const uint32_t bytes = chunk->end - chunk->start;
        if (offset < bytes) {
            const uint32_t count = LWIP_MIN(bytes - (uint32_t)offset, capacity);
            memcpy(to, chunk->data + chunk->start + offset, count);
            return count;
        }
        offset -= bytes;
    }
    for (const struct pbuf *p = sock_is_stream(s) && s->tcp ? s->tcp->refused_data : NULL; p; p = p->next) {
        if (offset < p->len) {
            const uint32_t count = LWIP_MIN(p->len - (uint32_t)offset, capacity);
            memcpy(to, (const uint8_t *)p->payload + offset, count);
            return count;
        }
        offset -= p->len;
    }
    return 0;
}

err_t saved_tcp_read(const struct sock *holder, uint64_t place, uint64_t offset, struct capture_save_out *out)
{
    static uint8_t bytes[CAPTURE_SAVE_RECORD_MAX];
    const struct sock *s = connection_at(holder, place);
    out->record = bytes;
    out->record_length = s ? copy_stream(s, offset, bytes, sizeof bytes) : 0;
    out->next = offset + out->record_length;
    return out->record_length ? E_OK : E_NOT_FOUND;
}

/* ---- loading ---- */

static struct sock *socket_behind(handle_t handle)
{
    struct handle_info info;
    return handle && os_handle_info(handle, &info) == E_OK ? sock_of(info.badge) : NULL;
}

static err_t load_connection(struct sock *s, const struct saved_socket *saved, const struct sock *peer)
{
    if (s->protocol != &tcp_protocol || s->state != SOCKET_NEW)
        return E_BAD_MESSAGE;
    for (uint32_t which = 1; which < SOCKET_SETTINGS; which++)
        (void)settings_set(s, which, saved->settings[which]);
    s->protocol->close(s);
    s->tcp = NULL;
    tcp_pair_begin(s, peer);
    s->state = saved->connected ? SOCKET_CONNECTED : SOCKET_ENDED;
    s->local = saved->local;
    s->peer = saved->peer;
    s->bound = true;
    s->error = saved->error;
    s->input_ended = saved->input_ended;
    s->output_ended = saved->output_ended;
    return E_OK;
}

static err_t load_stream(struct sock *s, const void *bytes, uint32_t count)
{
    struct chunk *chunk = input_reserve(s, count, false);
    if (!chunk)
        return E_FULL;
    memcpy(chunk->data + chunk->end, bytes, count);
    input_commit(s, chunk, count);
    return E_OK;
}

/* Bytes that were in flight have arrived without an event, so watchers that wait for edges get one. */
static err_t start(struct sock *s, struct sock *listener)
{
    s->edges |= POLL_READABLE | POLL_WRITABLE;
    sock_touch(s);
    if (!listener)
        return E_OK;
    if (listener->protocol != &tcp_protocol || listener->state != SOCKET_LISTENING || s->outlives_handle)
        return E_BAD_MESSAGE;
    s->outlives_handle = true;
    sock_queue_connection(listener, s);
    listener->protocol->consumed(listener, 0);
    return E_OK;
}

err_t saved_tcp_load(struct sock *s, const struct capture_load_in *in)
{
    const struct saved_connection *saved = in->record;
    if (in->what == SAVED_CONNECTION && in->record_length == sizeof *saved)
        return load_connection(s, &saved->socket, socket_behind(in->related));
    if (in->what == SAVED_CONNECTION && in->record_length == sizeof(struct saved_stream)) {
        TRY(load_connection(s, &saved->socket, NULL));
        return saved_stream_load(s, in->record);
    }
    if (s->protocol != &tcp_pair_protocol && s->protocol != &tcp_detached_protocol)
        return E_BAD_MESSAGE;
    if (in->what == SAVED_STREAM && in->record_length)
        return load_stream(s, in->record, in->record_length);
    if (in->what != SAVED_CONNECTED)
        return E_BAD_MESSAGE;
    return start(s, socket_behind(in->related));
}
