/* The operations that may wait, for every protocol: receive, send, accept and connect. */
#include "socket.h"

#include <base/try.h>
#include <idl/file.h>
#include <idl/socket.h>

/* Returns E_OK if the answer reached the caller. */
static err_t answer_receive(const struct sock *s, const struct operation *op, const uint8_t *data, uint32_t whole,
                            uint32_t parcel)
{
    static const struct socket_address nowhere;
    const struct socket_address *from = s->input && s->input->from ? s->input->from : &nowhere;
    const uint32_t bytes = LWIP_MIN(whole, op->bytes), from_bytes = from->family ? sizeof *from : 0;
    switch (op->message) {
    case FILE_OP_READ:
        return file_read_reply(op->reply, E_OK, &(struct file_read_out){.data = data, .data_length = bytes});
    case FILE_OP_READ_BULK:
        return file_read_bulk_reply(op->reply, E_OK, &(struct file_read_bulk_out){bytes});
    case SOCKET_OP_RECEIVE_FROM: {
        struct socket_receive_from_out out = {
            .ipv4 = inet_ipv4_of(from), .port = from->port, .data = data, .data_length = bytes};
        return socket_receive_from_reply(op->reply, E_OK, &out);
    }
    case SOCKET_OP_RECEIVE: {
        struct socket_receive_out out = {.whole = whole,
                                         .parcel = parcel,
                                         .address = (const void *)from,
                                         .address_length = from_bytes,
                                         .data = data,
                                         .data_length = bytes};
        return socket_receive_reply(op->reply, E_OK, &out);
    }
    case SOCKET_OP_RECEIVE_SIGNED: {
        const struct socket_sender sender = s->input ? unix_next_sender(s) : op->sender;
        struct socket_receive_signed_out out = {.whole = whole,
                                                .parcel = parcel,
                                                .address = (const void *)from,
                                                .address_length = from_bytes,
                                                .sender = (const void *)&sender,
                                                .sender_length = sizeof sender};
        return socket_receive_signed_reply(op->reply, E_OK, &out);
    }
    default: {
        struct socket_receive_bulk_out out = {
            .whole = whole, .parcel = parcel, .address = (const void *)from, .address_length = from_bytes};
        return socket_receive_bulk_reply(op->reply, E_OK, &out);
    }
    }
}

static err_t may_receive(struct sock *s, const struct operation *op)
{
    if (s->rings[INPUT]) /* it has opened while the caller waited */
        return E_BUSY;
    if (s->input) {
        if (op->flags & SOCKET_MAY_SIGN && s->settings[SOCKET_PASS_SENDER])
            return E_SOCKET_SIGNED;
        if (op->message == SOCKET_OP_RECEIVE_SIGNED && op->flags & SOCKET_PARTIAL &&
            senders_differ(op->sender, unix_next_sender(s)))
            return E_SOCKET_SIGNED;
        bool wants_more =
            (op->flags & (SOCKET_WAIT_ALL | SOCKET_NO_WAIT)) == SOCKET_WAIT_ALL && s->input_bytes < op->bytes;
        return wants_more && s->type == SOCKET_STREAM && !s->input_ended ? E_AGAIN : E_OK;
    }
    if (s->error || s->input_ended) /* the rest of a receive leaves the error to the next one */
        return op->flags & SOCKET_PARTIAL ? s->error : sock_take_error(s);
    if (s->type != SOCKET_DATAGRAM && (s->state == SOCKET_NEW || s->state == SOCKET_LISTENING))
        return E_NOT_CONNECTED;
    return op->bytes == 0 && s->type == SOCKET_STREAM ? E_OK : E_AGAIN;
}

err_t attempt_receive(struct sock *s, struct operation *op)
{
    static uint8_t data[FILE_READ_DATA_MAX];
    const bool is_bulk = op->message == SOCKET_OP_RECEIVE_BULK || op->message == SOCKET_OP_RECEIVE_SIGNED;
    const bool lent = op->message == FILE_OP_READ_BULK || is_bulk;
    const uint32_t whole = input_span(s, op->bytes);
    err_t err = may_receive(s, op);
    if (err == E_OK && (op->flags & SOCKET_IF_FITS) && input_span(s, op->bytes + 1) > op->bytes)
        err = E_TOO_LONG;
    if (err == E_OK && !clients_may_receive(s, op))
        err = E_INTERRUPTED;
    if (err == E_OK)
        err = input_copy(s, lent ? NULL : data, op->reply, LWIP_MIN(whole, op->bytes));
    if (err != E_OK)
        return err;
    const bool consumes = s->input && !(op->flags & SOCKET_PEEK);
    struct parcel *parcel = consumes ? s->input->parcel : NULL;
    if (answer_receive(s, op, data, whole, parcel ? parcel_number(parcel) : 0) != E_OK || !consumes)
        return E_OK;
    s->input->parcel = NULL;
    if (parcel && (op->message == SOCKET_OP_RECEIVE || is_bulk))
        parcel_give(s, parcel);
    else
        parcels_free(parcel);
    input_consume(s, whole);
    /* The program may have asked for more than one message holds. With EPOLLET it may wait after that short read. */
    if (s->input && whole == IPC_LENT_MAX)
        sock_note_input(s);
    return E_OK;
}

err_t attempt_send(struct sock *s, struct operation *op)
{
    uint32_t sent = 0;
    if (s->rings[OUTPUT]) /* it has opened while the caller waited */
        return E_BUSY;
    if (sock_is_held(s))
        return E_AGAIN;
    if (s->error) /* the rest of a send leaves the error to the next call */
        return op->flags & SOCKET_RESUME ? s->error : sock_take_error(s);
    if ((op->flags & SOCKET_PARTIAL) && s->type != SOCKET_STREAM)
        return E_TOO_LONG;
    if (s->output_ended)
        return E_PIPE;
    if (s->state != SOCKET_CONNECTED && s->type != SOCKET_DATAGRAM)
        return s->state == SOCKET_CONNECTING ? E_AGAIN : E_NOT_CONNECTED;
    if (s->state != SOCKET_CONNECTED && !op->to)
        return (op->message & 0xff00) == FILE_SERVICE ? E_NOT_CONNECTED : E_SOCKET_NO_DESTINATION;
    if (s->type == SOCKET_DATAGRAM)
        clients_note_sender(s, op);
    err_t err = op->bytes > 0 || s->type != SOCKET_STREAM ? s->protocol->send(s, op, &sent) : E_OK;
    if (err != E_OK)
        return err;
    if (op->message == SOCKET_OP_SEND_TO)
        socket_send_to_reply(op->reply, E_OK, NULL);
    else /* every other kind of write is answered with one count */
        socket_send_reply(op->reply, E_OK, &(struct socket_send_out){sent});
    return E_OK;
}

err_t attempt_accept(struct sock *s, struct operation *op)
{
    handle_t handle;
    if (s->state != SOCKET_LISTENING || s->input_ended)
        return s->type == SOCKET_DATAGRAM ? E_NOT_SUPPORTED : E_INVALID;
    if (s->unaccepted_count > 0 && !clients_may_accept(s, op))
        return E_INTERRUPTED;
    if (!s->unaccepted_count)
        return E_AGAIN;
    TRY(sock_mint(s->unaccepted->badge, &handle));
    const struct socket_address *peer = &sock_take_connection(s)->peer;
    if (op->message == SOCKET_OP_ACCEPT) {
        struct socket_accept_out out = {
            .connection = handle, .connection_give = true, .ipv4 = inet_ipv4_of(peer), .port = peer->port};
        socket_accept_reply(op->reply, E_OK, &out);
    } else {
        struct socket_accept_from_out out = {.connection = handle,
                                             .connection_give = true,
                                             .address = (const void *)peer,
                                             .address_length = sizeof *peer};
        socket_accept_from_reply(op->reply, E_OK, &out);
    }
    s->protocol->consumed(s, 0);
    return E_OK;
}

err_t attempt_connect(struct sock *s, struct operation *op)
{
    if (s->type != SOCKET_DATAGRAM)
        clients_note_sender(s, op);
    err_t err = s->state == SOCKET_LISTENING ? E_NOT_SUPPORTED : s->protocol->connect(s, op);
    if (err == E_OK)
        socket_connect_reply(op->reply, E_OK, NULL);
    return err;
}
