/* A TCP connection within the node. It needs no packets: a sender writes straight into the receiver's input queue.
 *
 * An end's pcb only holds its port. One that was restored from a checkpoint has none, and keeps the addresses that it
 * had on any node. */
#include "../sockets/socket.h"
#include "../tcp/bindings.h"

#define RECEIVE_BYTES (2 * TCP_BASE_WINDOW_BYTES) /* input beyond this stands for the sender's buffer */

struct sock *tcp_pair_peer(const struct sock *s)
{
    struct sock *peer = sock_of(s->peer_badge);
    return peer && peer->protocol == &tcp_pair_protocol && peer->state == SOCKET_CONNECTED ? peer : NULL;
}

static void reset(struct sock *s)
{
    if (!s->input_ended)
        s->error = E_CONN_RESET;
    tcp_end(s);
}

static void timed_out(struct timer *t)
{
    struct sock *s = sock_of_timer(t), *peer = tcp_pair_peer(s);
    if (peer)
        reset(peer);
    s->error = E_TIMED_OUT;
    tcp_end(s);
}

/* TCP_USER_TIMEOUT runs while the receiver is full and reads nothing. */
static void watch_stall(struct sock *s, const struct sock *peer)
{
    const uint32_t limit_ms = s->settings[SOCKET_USER_TIMEOUT_MS];
    if (!limit_ms || !peer || peer->input_bytes <= RECEIVE_BYTES)
        timer_set(&s->timer, TIMER_NEVER);
    else if (!s->timer.link)
        timer_set(&s->timer, timer_now_us() + limit_ms * 1000ull);
}

static void configure(struct sock *s)
{
    if (s->tcp) {
        inet_configure(s, (struct ip_pcb *)s->tcp);
        binding_review(s->tcp);
    }
    watch_stall(s, tcp_pair_peer(s));
}

/* lwIP has freed the pcb, because the node has lost its address. */
static void lost_port(void *context, lwip_err_t err)
{
    ((struct sock *)context)->tcp = NULL;
}

void tcp_pair_begin(struct sock *s, const struct sock *peer)
{
    s->protocol = &tcp_pair_protocol;
    s->state = SOCKET_CONNECTED;
    s->peer_badge = peer ? peer->badge : 0;
    s->timer.expired = timed_out;
    if (s->tcp) {
        tcp_arg(s->tcp, s);
        tcp_err(s->tcp, lost_port);
    }
    configure(s);
    sock_touch(s);
}

static err_t end_output(struct sock *s)
{
    struct sock *peer = tcp_pair_peer(s);
    if (!peer || peer->output_ended)
        tcp_end(s);
    if (!peer)
        return E_OK;
    peer->input_ended = true;
    sock_touch(peer);
    if (peer->output_ended)
        tcp_end(peer);
    return E_OK;
}

static void close_socket(struct sock *s)
{
    struct sock *peer = tcp_pair_peer(s);
    if (peer && (s->input || s->settings[SOCKET_LINGER] == 1))
        reset(peer);
    else
        (void)end_output(s);
    if (s->tcp)
        tcp_close(s->tcp);
}

static err_t connect_socket(struct sock *s, struct operation *op)
{
    return op->started || op->flags & SOCKET_RESUME ? E_OK : E_SOCKET_CONNECTED;
}

/* As much as the send buffer and the receiver's window would hold. A program may write that before anyone reads. */
static uint32_t send_space(const struct sock *s, const struct sock *peer)
{
    const uint32_t limit = s->settings[SOCKET_SEND_BYTES] + RECEIVE_BYTES;
    if (share_is_low(peer->payer))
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
    watch_stall(s, peer);
    *sent_out = bytes;
    return E_OK;
}

static void consumed(struct sock *s, uint32_t bytes)
{
    struct sock *peer = tcp_pair_peer(s);
    if (!peer)
        return;
    timer_set(&peer->timer, TIMER_NEVER);
    watch_stall(peer, s);
    sock_touch(peer);
}

/* It is never opened or bound: it was a socket of tcp.c until tcp_pair_begin. */
const struct protocol tcp_pair_protocol = {.close = close_socket,
                                           .connect = connect_socket,
                                           .send = send_stream,
                                           .writable = writable,
                                           .end_output = end_output,
                                           .consumed = consumed,
                                           .configure = configure};
