/* A TCP connection that was restored from a checkpoint. Both ends were in one task, so it needs no packets: a sender
 * writes straight into the receiver's input queue. It uses no port, and keeps the addresses that it had on any node.
 * To a program it behaves as tcp.c does over loopback. */
#include "../sockets/socket.h"

struct sock *tcp_pair_peer(const struct sock *s)
{
    struct sock *peer = sock_of(s->peer_badge);
    return peer && peer->protocol == &tcp_pair_protocol && peer->state == SOCKET_CONNECTED ? peer : NULL;
}

static void reset(struct sock *s)
{
    if (!s->input_ended)
        s->error = E_CONN_RESET;
    s->state = SOCKET_ENDED;
    s->input_ended = s->output_ended = true;
    sock_touch(s);
}

static err_t end_output(struct sock *s)
{
    struct sock *peer = tcp_pair_peer(s);
    if (peer) {
        peer->input_ended = true;
        sock_touch(peer);
    }
    return E_OK;
}

static void close_socket(struct sock *s)
{
    struct sock *peer = tcp_pair_peer(s);
    if (peer && ((s->input && !s->output_ended) || s->settings[SOCKET_LINGER] == 1))
        reset(peer);
    else
        (void)end_output(s);
}

static err_t connect_socket(struct sock *s, struct operation *op)
{
    return op->flags & SOCKET_RESUME ? E_OK : E_SOCKET_CONNECTED;
}

/* As much as the send buffer and the receiver's window would hold. A program may write that before anyone reads. */
static uint32_t send_space(const struct sock *s, const struct sock *peer)
{
    const uint32_t limit = s->settings[SOCKET_SEND_BYTES] + 2 * TCP_BASE_WINDOW_BYTES;
    if (heap_is_low())
        return peer->input ? 0 : TCP_USUAL_MSS;
    return peer->input_bytes < limit ? limit - peer->input_bytes : 0;
}

static bool writable(struct sock *s)
{
    const struct sock *peer = tcp_pair_peer(s);
    return !peer || !peer->input || send_space(s, peer) >= s->settings[SOCKET_SEND_BYTES] / 3;
}

/* The first write after the peer has closed succeeds, and is answered with a reset. */
static err_t send_stream(struct sock *s, struct operation *op, uint32_t *sent_out)
{
    struct sock *peer = tcp_pair_peer(s);
    if (!peer) {
        *sent_out = op->bytes;
        reset(s);
        return E_OK;
    }
    const uint32_t bytes = LWIP_MIN(op->bytes, send_space(s, peer));
    if (bytes < op->bytes && !writable(s))
        return E_AGAIN;
    struct chunk *chunk = input_reserve(peer, bytes, false);
    if (!chunk)
        return peer->input ? E_AGAIN : E_FULL;
    const err_t err = operation_data(op, chunk->data + chunk->end, bytes);
    if (err != E_OK) {
        input_abandon(peer, chunk);
        return err;
    }
    input_commit(peer, chunk, bytes);
    *sent_out = bytes;
    return E_OK;
}

static void consumed(struct sock *s, uint32_t bytes)
{
    struct sock *peer = tcp_pair_peer(s);
    if (peer)
        sock_touch(peer);
}

/* It is never opened or bound: it was a socket of tcp.c until it was loaded. */
const struct protocol tcp_pair_protocol = {.close = close_socket,
                                           .connect = connect_socket,
                                           .send = send_stream,
                                           .writable = writable,
                                           .end_output = end_output,
                                           .consumed = consumed};
