/* Describes sockets for a checkpoint. They are made, bound and configured again with ordinary requests; this adds their
 * input and what they know of their peers. saved_tcp.c has the TCP connections within a task. saved_members.c has
 * those between the members of a job. Any other is restored as one that was reset. */
#include "../members/members.h"

#include <abi/saved.h>
#include <os/capture.h>
#include <string.h>

/* The last settings of a Unix socket are the credentials of who listens on it, or of its peer. */
enum { SAVED_PID = SAVED_SETTINGS - 4, SAVED_USER, SAVED_GROUP, SAVED_OWNER /* plus 1 */ };
static_assert(SOCKET_SETTINGS <= SAVED_PID, "struct saved_socket has all settings");

static bool has_descriptors(const struct sock *s)
{
    const struct chunk *chunk = s->input;
    while (chunk && !chunk->parcel)
        chunk = chunk->next;
    return chunk || s->parcels;
}

void saved_describe(const struct sock *s, struct saved_socket *saved)
{
    const bool is_unix = s->protocol == &unix_protocol;
    const bool is_connection = sock_is_tcp(s) && s->state != SOCKET_NEW && s->state != SOCKET_LISTENING;
    *saved =
        (struct saved_socket){.local = s->local,
                              .peer = s->peer,
                              .peer_badge = is_unix && sock_of(s->peer_badge) ? s->peer_badge : 0,
                              .family = s->family,
                              .type = s->type,
                              .error = s->error,
                              .backlog = s->backlog,
                              .bound = s->bound,
                              .listens = s->state == SOCKET_LISTENING,
                              .connected = s->state == SOCKET_CONNECTED,
                              .input_ended = s->input_ended,
                              .output_ended = s->output_ended,
                              .end_told = s->end_told,
                              .has_connections = (is_connection && s->state != SOCKET_ENDED) || s->unaccepted_count,
                              .was_connection = is_connection};
    memcpy(saved->settings, s->settings, sizeof s->settings);
    if (is_unix) {
        const struct socket_sender *c = saved->listens ? &s->own : &s->other;
        memcpy(saved->settings + SAVED_PID, (uint32_t[]){c->pid, c->user, c->group, c->owner + 1},
               4 * sizeof(uint32_t));
    }
}

static err_t save_socket(const struct sock *s, struct capture_save_out *out)
{
    static struct saved_socket saved;
    const bool is_unix = s->protocol == &unix_protocol;
    if (!sock_is_tcp(s) && !is_unix && s->protocol != &udp_protocol)
        return CAPTURE_REFUSE(out, "has a socket of a kind that cannot be saved");
    if (has_descriptors(s))
        return CAPTURE_REFUSE(out, "has descriptors in flight on a Unix socket");
    if (s->reports || (is_unix && s->unaccepted_count))
        return CAPTURE_REFUSE(out, "has a Unix connection that is not accepted yet, or unread ICMP errors");
    saved_describe(s, &saved);
    CAPTURE_RECORD(out, &saved);
    out->next = s->inode;
    return E_OK;
}

static struct chunk *piece_of(const struct sock *s, uint64_t number)
{
    struct chunk *chunk = s->input;
    for (; chunk && number; number--)
        chunk = chunk->next;
    return chunk;
}

static err_t save_sender(const struct sock *s, uint64_t number, struct capture_save_out *out)
{
    static struct saved_sender saved;
    const struct chunk *chunk = piece_of(s, number);
    if (!chunk || !chunk->sender.pid)
        return E_NOT_FOUND;
    saved = (struct saved_sender){number, chunk->sender};
    CAPTURE_RECORD(out, &saved);
    return E_OK;
}

static err_t save_message(const struct sock *s, uint64_t number, uint64_t offset, struct capture_save_out *out)
{
    static struct saved_message saved;
    const struct chunk *chunk = piece_of(s, number);
    if (!chunk || (offset && offset >= chunk->end - chunk->start))
        return E_NOT_FOUND;
    saved = (struct saved_message){.offset = (uint32_t)offset, .bytes = chunk->end - chunk->start};
    if (chunk->from)
        saved.from = *chunk->from;
    const uint32_t count = LWIP_MIN(saved.bytes - saved.offset, sizeof saved.data);
    memcpy(saved.data, chunk->data + chunk->start + offset, count);
    out->record = (const void *)&saved;
    out->record_length = (uint32_t)offsetof(struct saved_message, data) + count;
    out->next = offset + sizeof saved.data;
    return E_OK;
}

static bool concerns_members(uint32_t what)
{
    return what >= SAVED_IDENTITY && what <= SAVED_JOB_PORT;
}

/* It answers at once, because the server's `after` uses the IPC buffer. */
static err_t serve_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    const struct sock *s = sock_called(r);
    err_t err = !capture_is_permitted(in->authority) ? E_NO_RIGHT : E_OK;
    if (!err && s)
        view_close(s->view);
    if (!err && concerns_members(in->what)) {
        err = saved_members_save(in, out);
    } else if (!err && !s) {
        err = CAPTURE_REFUSE(out, "has a handle of the network server that cannot be saved");
    } else if (!err && in->what == SAVED_CONNECTION) {
        err = saved_tcp_describe(s, in->subject, out);
    } else if (!err && in->what == SAVED_STREAM) {
        err = saved_tcp_read(s, in->subject, in->index, out);
    } else if (!err && in->what == SAVED_SENDER) {
        err = save_sender(s, in->subject, out);
    } else if (!err) {
        if (in->what == SAVED_SOCKET)
            err = save_socket(s, out);
        else
            err = save_message(s, in->subject, in->index, out);
    }
    capture_save_reply(request_keep(r), err, out);
    return REPLY_LATER;
}

static void load_socket(struct sock *s, const struct saved_socket *saved, handle_t peer, uint64_t task)
{
    struct handle_info info = {0};
    if (saved->listens && s->family == SOCKET_IPV4 && inet_ipv4_of(&s->local) != inet_ipv4_of(&saved->local)) {
        s->local = saved->local;
        s->moved_task = task;
    }
    if (s->protocol == &unix_protocol || saved->was_connection) {
        s->local = saved->local;
        s->peer = saved->peer;
        s->bound = saved->bound;
    }
    if (s->protocol == &unix_protocol) {
        const uint32_t *kept = saved->settings, owner = kept[SAVED_OWNER] ? kept[SAVED_OWNER] - 1 : s->user;
        *(saved->listens ? &s->own : &s->other) =
            (struct socket_sender){kept[SAVED_PID], kept[SAVED_USER], kept[SAVED_GROUP], owner};
    }
    s->error = saved->error;
    s->input_ended = saved->input_ended;
    s->output_ended = saved->output_ended;
    s->end_told = saved->end_told;
    if (s->protocol == &unix_protocol && saved->connected) {
        (void)os_handle_info(peer, &info);
        s->state = SOCKET_CONNECTED;
        s->peer_badge = peer ? info.badge : UINT64_MAX; /* no socket ever has that one */
    } else if (saved->was_connection) {
        s->protocol->close(s);
        s->tcp = NULL;
        s->state = SOCKET_ENDED;
        if (saved->has_connections)
            s->error = E_CONN_RESET;
        s->input_ended = s->output_ended = true;
    }
}

static err_t load_message(struct sock *s, const struct saved_message *saved, uint32_t count)
{
    struct chunk *chunk = saved->offset ? s->input_last : input_reserve(s, saved->bytes, true);
    if (!chunk)
        return E_FULL;
    if (!saved->offset)
        input_commit(s, chunk, saved->bytes);
    if (saved->offset > chunk->end || count > chunk->end - saved->offset)
        return E_BAD_MESSAGE;
    if (chunk->from)
        *chunk->from = saved->from;
    memcpy(chunk->data + saved->offset, saved->data, count);
    return E_OK;
}

static err_t load_sender(const struct sock *s, const struct saved_sender *saved, uint32_t bytes)
{
    struct chunk *chunk = bytes == sizeof *saved ? piece_of(s, saved->piece) : NULL;
    if (!chunk)
        return E_BAD_MESSAGE;
    chunk->sender = saved->sender;
    return E_OK;
}

static err_t serve_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    const uint32_t head = offsetof(struct saved_message, data);
    struct sock *s = sock_called(r);
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (concerns_members(in->what))
        return saved_members_load(s, in);
    if (!s)
        return E_NO_RIGHT;
    if (in->what == SAVED_MESSAGE && in->record_length >= head)
        return load_message(s, in->record, in->record_length - head);
    if (in->what == SAVED_SENDER)
        return load_sender(s, in->record, in->record_length);
    if (in->what == SAVED_STATUS && in->record_length == sizeof(struct saved_status)) {
        s->inode = ((const struct saved_status *)in->record)->attributes.inode;
        return E_OK;
    }
    if (in->what != SAVED_SOCKET)
        return saved_tcp_load(s, in);
    if (in->record_length != sizeof(struct saved_socket))
        return E_BAD_MESSAGE;
    load_socket(s, in->record, in->related, in->subject);
    return E_OK;
}

const struct capture_server capture_handlers = {.save = serve_save, .load = serve_load};
