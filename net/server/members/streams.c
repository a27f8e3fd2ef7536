/* The life of one end of a stream between members. With a carrier it is a socket of tcp.c. See members.h. */
#include "members.h"

#include <abi/file.h>
#include <os/log.h>

/* ---- without a carrier ---- */

static void close_detached(struct sock *s) {}

static err_t connect_detached(struct sock *s, struct operation *op)
{
    return tcp_protocol.connect(s, op); /* which only reports the state */
}

static err_t send_detached(struct sock *s, struct operation *op, uint32_t *sent_out)
{
    return E_AGAIN;
}

static bool is_writable_detached(struct sock *s)
{
    return false;
}

const struct protocol tcp_detached_protocol = {
    .close = close_detached, .connect = connect_detached, .send = send_detached, .writable = is_writable_detached};

void stream_detach(struct sock *s, uint64_t id, uint32_t peer_rank, bool is_caller)
{
    struct member_socket *j = s->in_job;
    ASSERT(!s->tcp && !j->call);
    s->protocol = &tcp_detached_protocol;
    j->id = id;
    j->peer_rank = peer_rank;
    j->is_caller = is_caller;
    member_set_key(j, KEY_STREAM, id);
}

void stream_fail(struct sock *s, err_t err)
{
    ASSERT(s->protocol == &tcp_detached_protocol);
    greeting_cancel(s);
    member_set_key(s->in_job, KEY_NONE, 0);
    flow_backlog_free(&s->in_job->unsent, s->payer);
    s->protocol = &tcp_protocol;
    if (!s->input_ended)
        s->error = err;
    tcp_end(s);
}

/* Unless the program knows its port, the stream shows that of its first carrier. */
err_t stream_connect(struct sock *s, struct operation *op, const ip_addr_t *ip)
{
    struct member_socket *j = s->in_job;
    const struct member *m = j->member;
    const uint32_t rank = lwip_ntohl(ip_2_ip4(ip)->addr) - member_address(&m->identity, 0);
    if (rank >= m->identity.count || member_has_left(m))
        return E_UNREACHABLE;
    const ip_addr_t own = member_ip(m, m->identity.rank);
    inet_export(s, &own, j->key == KEY_PORT && !s->port_is_unseen ? s->local.port : 0, &s->local);
    member_unbind(s);
    s->protocol->close(s);
    s->tcp = NULL;
    s->bound = op->started = true;
    s->state = SOCKET_CONNECTING;
    j->peer_port = op->to->port;
    stream_detach(s, (uint64_t)port_random() << 32 | port_random(), rank, true);
    const err_t err = greeting_call(s);
    if (!err)
        return E_AGAIN;
    stream_fail(s, E_OK);
    return err;
}

/* ---- getting one ---- */

bool stream_can_continue(const struct sock *s, uint32_t peer_received)
{
    const struct flow_backlog *unsent = &s->in_job->unsent;
    if (peer_received - unsent->start <= unsent->end - unsent->start)
        return true;
    os_log_warning("net: resetting a connection of task %llx, whose peer needs bytes that its checkpoint lacks",
                   (unsigned long long)s->in_job->member->task);
    return false;
}

void stream_attach(struct sock *s, struct tcp_pcb *carrier, uint32_t first_input, uint32_t peer_received)
{
    struct member_socket *j = s->in_job;
    const ip_addr_t peer = member_ip(j->member, j->peer_rank);
    ASSERT(s->protocol == &tcp_detached_protocol && !j->call);
    s->protocol = &tcp_protocol;
    s->state = SOCKET_CONNECTED;
    inet_export(s, &peer, j->peer_port, &s->peer);
    j->receive_base = first_input - j->received;
    j->send_base = carrier->snd_lbb - peer_received;
    tcp_adopt(s, carrier);
    flow_write_backlog(carrier, &j->unsent, peer_received);
    if (s->output_ended)
        (void)s->protocol->end_output(s); /* without memory, lwIP's timer sends the FIN */
    s->edges |= POLL_WRITABLE;
    sock_touch(s);
}

/* ---- after the socket is closed ---- */

/* Input that nobody will read resets the stream, which a detached end can tell its peer only later. */
static bool is_needed(struct sock *s)
{
    const struct member *m = s->in_job->member;
    if (!sock_is_stream(s) || s->state != SOCKET_CONNECTED)
        return false;
    if (s->input)
        s->settings[SOCKET_LINGER] = 1;
    if (s->protocol == &tcp_detached_protocol)
        return !member_has_left(m) || m->may_call;
    return !member_has_left(m) && s->settings[SOCKET_LINGER] != 1;
}

bool stream_lingers(struct sock *s)
{
    if (!is_needed(s))
        return false;
    if (!s->output_ended && s->protocol->end_output && s->protocol->end_output(s) != E_OK)
        return false;
    s->output_ended = s->in_job->is_closed = true;
    return true;
}

void stream_review(struct sock *s)
{
    if (s->in_job->is_closed && !is_needed(s))
        sock_close(s);
}
