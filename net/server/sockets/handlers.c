/* The messages that a socket answers: the socket service and part of the file service. */
#include "socket.h"

#include <abi/file.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <os/syscall.h>

static err_t run_receive(struct request *r, uint32_t flags, uint64_t bytes)
{
    return operation_run(r, INPUT, &(struct operation){attempt_receive, .flags = flags, .bytes = (uint32_t)bytes});
}

static err_t run_send(struct request *r, struct operation op)
{
    op.attempt = attempt_send;
    return operation_run(r, OUTPUT, &op);
}

/* Returns NULL unless the bytes, which messages align to 8, are a valid address. */
static const struct socket_address *address_in(const void *bytes, uint32_t length)
{
    const struct socket_address *address = bytes;
    return length == sizeof *address && address->length <= SOCKET_NAME_BYTES ? address : NULL;
}

static err_t bind_socket(struct sock *s, const struct socket_address *address)
{
    if (!s || !address || s->bound)
        return E_INVALID;
    const err_t err = address->family == s->family ? s->protocol->bind(s, address) : E_SOCKET_FAMILY;
    s->serves |= err == E_OK && (s->family == SOCKET_UNIX || address->port);
    return err;
}

/* ---- the file service ---- */

static err_t handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    return run_receive(r, 0, LWIP_MIN(in->count, FILE_READ_DATA_MAX));
}

static err_t handle_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    return run_receive(r, 0, in->data_length);
}

static err_t handle_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    return run_send(r, (struct operation){.data = in->data, .bytes = in->data_length});
}

static err_t handle_write_bulk(struct request *r, const struct file_write_bulk_in *in, struct file_write_bulk_out *out)
{
    return run_send(r, (struct operation){.bytes = (uint32_t)in->data_length});
}

static err_t handle_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    const struct sock *s = sock_called(r);
    if (!s)
        return E_INVALID;
    *out = (struct file_stat_out){.kind = FILE_SOCKET, .mode = 0600, .bytes = s->input_bytes, .inode = s->inode};
    return E_OK;
}

static err_t handle_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    struct sock *s = sock_polled(r);
    ring_server_expect(r->badge, in->events, in->notification != HANDLE_NONE);
    if (!s)
        return E_INVALID;
    return waiting_poll(s, r, in, &out->ready);
}

static err_t handle_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out)
{
    struct sock *s = sock_polled(r);
    ring_server_expect(r->badge, in->events, true);
    if (!s)
        return E_NOT_SUPPORTED;
    return watch_serve(&s->watchers, r, in, out);
}

const struct file_server file_handlers = {.read = handle_read,
                                          .read_bulk = handle_read_bulk,
                                          .write = handle_write,
                                          .write_bulk = handle_write_bulk,
                                          .stat = handle_stat,
                                          .poll = handle_poll,
                                          .watch = handle_watch};

/* ---- messages with IPv4 addresses in words ---- */

static err_t handle_bind(struct request *r, const struct socket_bind_in *in, struct socket_bind_out *out)
{
    struct socket_address address = inet_ipv4_address(in->ipv4, (uint16_t)in->port);
    if (in->port > UINT16_MAX)
        return E_INVALID;
    return bind_socket(sock_called(r), &address);
}

static err_t handle_accept(struct request *r, const struct socket_accept_in *in, struct socket_accept_out *out)
{
    return operation_run(r, INPUT, &(struct operation){.attempt = attempt_accept});
}

static err_t handle_connect(struct request *r, const struct socket_connect_in *in, struct socket_connect_out *out)
{
    struct socket_address to = inet_ipv4_address(in->ipv4, (uint16_t)in->port);
    if (in->port > UINT16_MAX)
        return E_INVALID;
    return operation_run(r, OUTPUT, &(struct operation){attempt_connect, .to = &to});
}

static err_t handle_send_to(struct request *r, const struct socket_send_to_in *in, struct socket_send_to_out *out)
{
    const struct sock *s = sock_called(r);
    struct socket_address to = inet_ipv4_address(in->ipv4, (uint16_t)in->port);
    if (!s || s->type != SOCKET_DATAGRAM || in->port > UINT16_MAX)
        return E_NOT_CONNECTED;
    return run_send(r, (struct operation){.to = &to, .data = in->data, .bytes = in->data_length});
}

static err_t handle_receive_from(struct request *r, const struct socket_receive_from_in *in,
                                 struct socket_receive_from_out *out)
{
    return run_receive(r, 0, SOCKET_RECEIVE_FROM_DATA_MAX);
}

static err_t handle_names(struct request *r, const struct socket_names_in *in, struct socket_names_out *out)
{
    struct sock *s = sock_called(r);
    if (!s)
        return E_NOT_CONNECTED;
    s->port_is_unseen = false;
    *out = (struct socket_names_out){inet_ipv4_of(&s->local), s->local.port, inet_ipv4_of(&s->peer), s->peer.port};
    return E_OK;
}

static err_t handle_option(struct request *r, const struct socket_option_in *in, struct socket_option_out *out)
{
    struct sock *s = sock_called(r);
    if (s && in->which == SOCKET_BROADCAST) /* had no effect in release 0.1, whose programs send this message */
        return E_OK;
    if (!s || in->which >= SOCKET_BROADCAST)
        return E_NOT_SUPPORTED;
    return settings_set(s, in->which, in->value);
}

/* ---- messages for every family ---- */

static err_t handle_listen(struct request *r, const struct socket_listen_in *in, struct socket_listen_out *out)
{
    struct sock *s = sock_called(r);
    if (s && s->type == SOCKET_DATAGRAM)
        return E_NOT_SUPPORTED;
    if (!s || (s->state != SOCKET_NEW && s->state != SOCKET_LISTENING))
        return E_INVALID;
    err_t err = s->state == SOCKET_NEW ? s->protocol->listen(s) : E_OK;
    if (err != E_OK)
        return err;
    s->state = SOCKET_LISTENING;
    s->backlog = LWIP_MIN(in->backlog, SOCKET_BACKLOG_MAX) + 1;
    s->protocol->consumed(s, 0);
    return E_OK;
}

static err_t handle_shutdown(struct request *r, const struct socket_shutdown_in *in, struct socket_shutdown_out *out)
{
    enum { READING, WRITING, BOTH };
    struct sock *s = sock_called(r);
    if (!s || in->how > BOTH)
        return E_INVALID;
    if (s->state != SOCKET_CONNECTED && s->state != SOCKET_LISTENING)
        return E_NOT_CONNECTED;
    sock_touch(s);
    if (in->how != WRITING) {
        s->input_ended = true;
        if (s->protocol->consumed)
            s->protocol->consumed(s, 0);
    }
    if (in->how == READING || s->output_ended || s->state == SOCKET_LISTENING)
        return E_OK;
    err_t err = s->protocol->end_output ? s->protocol->end_output(s) : E_OK;
    s->output_ended = err == E_OK;
    return err;
}

static err_t handle_bind_to(struct request *r, const struct socket_bind_to_in *in, struct socket_bind_to_out *out)
{
    return bind_socket(sock_called(r), address_in(in->address, in->address_length));
}

static err_t handle_connect_to(struct request *r, const struct socket_connect_to_in *in,
                               struct socket_connect_to_out *out)
{
    struct operation op = {attempt_connect, .flags = in->flags, .to = address_in(in->address, in->address_length)};
    if (!op.to)
        return E_INVALID;
    return operation_run(r, OUTPUT, &op);
}

static err_t handle_accept_from(struct request *r, const struct socket_accept_from_in *in,
                                struct socket_accept_from_out *out)
{
    return operation_run(r, INPUT, &(struct operation){attempt_accept, .flags = in->flags});
}

static err_t handle_send(struct request *r, const struct socket_send_in *in, struct socket_send_out *out)
{
    struct operation op = {.flags = in->flags, .parcel = in->parcel, .data = in->data, .bytes = in->data_length};
    op.to = address_in(in->address, in->address_length);
    if (!op.to && in->address_length)
        return E_INVALID;
    return run_send(r, op);
}

static err_t handle_send_bulk(struct request *r, const struct socket_send_bulk_in *in, struct socket_send_bulk_out *out)
{
    struct operation op = {.flags = in->flags, .parcel = in->parcel, .bytes = (uint32_t)in->data_length};
    op.to = address_in(in->address, in->address_length);
    if (!op.to && in->address_length)
        return E_INVALID;
    return run_send(r, op);
}

static err_t handle_receive(struct request *r, const struct socket_receive_in *in, struct socket_receive_out *out)
{
    return run_receive(r, in->flags, LWIP_MIN(in->count, SOCKET_RECEIVE_DATA_MAX));
}

static err_t handle_receive_bulk(struct request *r, const struct socket_receive_bulk_in *in,
                                 struct socket_receive_bulk_out *out)
{
    return run_receive(r, in->flags, in->data_length);
}

static err_t handle_send_signed(struct request *r, const struct socket_send_signed_in *in,
                                struct socket_send_signed_out *out)
{
    const struct sock *s = sock_of(r->badge);
    struct operation op = {.flags = in->flags,
                           .parcel = in->parcel,
                           .bytes = in->count,
                           .to = address_in(in->address, in->address_length),
                           .sender = {in->pid, in->user, in->group, 0}};
    if (!s || s->family != SOCKET_UNIX || in->count > in->data_length || (!op.to && in->address_length))
        return E_INVALID;
    if (!sockets_user_of(in->proof, &op.sender.owner))
        return E_NOT_PERMITTED;
    return run_send(r, op);
}

static err_t handle_receive_signed(struct request *r, const struct socket_receive_signed_in *in,
                                   struct socket_receive_signed_out *out)
{
    struct operation op = {attempt_receive, .flags = in->flags, .bytes = in->count};
    if (in->count > in->data_length || in->earlier_length != sizeof op.sender)
        return E_INVALID;
    op.sender = *(const struct socket_sender *)(const void *)in->earlier;
    return operation_run(r, INPUT, &op);
}

static err_t handle_address_of(struct request *r, const struct socket_address_of_in *in,
                               struct socket_address_of_out *out)
{
    struct sock *s = sock_called(r);
    if (!s || (in->peer && s->state != SOCKET_CONNECTED))
        return E_NOT_CONNECTED;
    s->port_is_unseen = false;
    out->address = (const void *)(in->peer ? &s->peer : &s->local);
    out->address_length = sizeof s->local;
    socket_address_of_reply(request_keep(r), E_OK, out); /* at once: see `after` in main.c */
    return REPLY_LATER;
}

static err_t handle_set(struct request *r, const struct socket_set_in *in, struct socket_set_out *out)
{
    struct sock *s = sock_called(r);
    if (s && in->which == SOCKET_REUSE_PORT)
        s->share = os_control(r->reply, OP_REPLY_SHARE, 0, 0, 0, 0).value;
    if (!s)
        return E_INVALID;
    return settings_set(s, in->which, in->value);
}

static err_t handle_get(struct request *r, const struct socket_get_in *in, struct socket_get_out *out)
{
    struct sock *s = sock_called(r);
    if (!s)
        return E_INVALID;
    return settings_get(s, in->which, &out->value);
}

static err_t handle_take_report(struct request *r, const struct socket_take_report_in *in,
                                struct socket_take_report_out *out)
{
    struct socket_report report;
    struct sock *s = sock_called(r);
    const struct socket_take_report_out taken = {.report = (const void *)&report, .report_length = sizeof report};
    err_t err = E_INVALID;
    if (s)
        err = icmp_errors_take(s, &report);
    socket_take_report_reply(request_keep(r), err, &taken); /* at once: see `after` in main.c */
    return REPLY_LATER;
}

static err_t handle_tcp_status(struct request *r, const struct socket_tcp_status_in *in,
                               struct socket_tcp_status_out *out)
{
    const struct sock *s = sock_of(r->badge);
    if (!s || !sock_is_tcp(s))
        return E_NOT_SUPPORTED;
    const struct socket_tcp_status status = tcp_status(s);
    const struct socket_tcp_status_out answer = {.status = (const void *)&status, .status_length = sizeof status};
    socket_tcp_status_reply(request_keep(r), E_OK, &answer); /* at once: see `after` in main.c */
    return REPLY_LATER;
}

static err_t handle_reference(struct request *r, const struct socket_reference_in *in, struct socket_reference_out *out)
{
    struct sock *s = sock_called(r);
    out->reference_give = true;
    if (!s)
        return E_INVALID;
    return unix_reference(s, &out->reference);
}

static err_t handle_token(struct request *r, const struct socket_token_in *in, struct socket_token_out *out)
{
    return unix_token(r->badge, &out->token);
}

static err_t handle_attach(struct request *r, const struct socket_attach_in *in, struct socket_attach_out *out)
{
    struct sock *s = sock_called(r);
    out->number = in->parcel;
    err_t err = E_INVALID;
    if (s && s->family == SOCKET_UNIX)
        err = parcel_attach(s, &out->number, in->file, in->properties);
    if (err == E_OK)
        request_take(r, in->file);
    return err;
}

static err_t handle_detach(struct request *r, const struct socket_detach_in *in, struct socket_detach_out *out)
{
    struct sock *s = sock_called(r);
    out->file_give = true;
    if (!s)
        return E_INVALID;
    return parcel_detach(s, in->parcel, &out->file, &out->properties);
}

const struct socket_server socket_handlers = {.bind = handle_bind,
                                              .accept = handle_accept,
                                              .connect = handle_connect,
                                              .send_to = handle_send_to,
                                              .receive_from = handle_receive_from,
                                              .names = handle_names,
                                              .option = handle_option,
                                              .listen = handle_listen,
                                              .shutdown = handle_shutdown,
                                              .bind_to = handle_bind_to,
                                              .connect_to = handle_connect_to,
                                              .accept_from = handle_accept_from,
                                              .send = handle_send,
                                              .send_bulk = handle_send_bulk,
                                              .send_signed = handle_send_signed,
                                              .receive_signed = handle_receive_signed,
                                              .receive = handle_receive,
                                              .receive_bulk = handle_receive_bulk,
                                              .address_of = handle_address_of,
                                              .set = handle_set,
                                              .get = handle_get,
                                              .take_report = handle_take_report,
                                              .tcp_status = handle_tcp_status,
                                              .reference = handle_reference,
                                              .token = handle_token,
                                              .introduce = unix_introduce,
                                              .peer = unix_peer,
                                              .attach = handle_attach,
                                              .detach = handle_detach};
