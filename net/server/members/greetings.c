/* Makes the carriers of streams: the calls to other nodes, and the ports on which theirs arrive. See members.h.
 *
 * A call goes to the port that its destination port selects. Two streams to one listener therefore never show the
 * same source, and two full nodes do not run out of ports. A listener's backlog does not limit streams, because a
 * handshake that waits would prevent checkpoints. */
#include "members.h"

#include "../tcp/bindings.h"

#include <abi/roles.h>
#include <base/try.h>
#include <string.h>

enum {
    HALF_OPEN_MAX = 255,
    ARRIVALS_MAX = 1024, /* that have not greeted yet; the oldest gives way */
    ARRIVAL_US = CONNECT_MS * 1000,
    CALLS_MAX = 64, /* of one member's restored streams, at a time */
    RETRY_US = 200000
};

/* A carrier that belongs to no stream yet. */
struct greeting {
    struct timer timer; /* of an arrival; first: its callback converts the pointer */
    struct chain in_arrivals;
    struct tcp_pcb *pcb;
    struct sock *caller; /* NULL: an arrival */
    uint32_t first_input, got;
    union {
        struct member_greeting greeting;
        struct member_answer answer;
    };
};

static struct share *own_share;
static struct tcp_pcb *listeners[MEMBER_PORTS];
static struct chain arrivals;
static uint32_t arrival_count;

static err_t fill(const void *from, void *to, uint32_t bytes)
{
    memcpy(to, from, bytes);
    return E_OK;
}

/* Returns its pcb, without callbacks, or NULL if lwIP has freed that. */
static struct tcp_pcb *finish(struct greeting *g)
{
    struct tcp_pcb *pcb = g->pcb;
    if (pcb) {
        tcp_arg(pcb, NULL);
        tcp_recv(pcb, NULL);
        tcp_err(pcb, NULL);
    }
    if (g->caller) {
        struct member *m = g->caller->in_job->member;
        ASSERT(g->caller->in_job->call == g && m->calls > 0);
        g->caller->in_job->call = NULL;
        m->calls--;
        if (m->to_call.next && !m->turn.link)
            timer_set(&m->turn, timer_now_us());
    } else {
        ASSERT(arrival_count > 0);
        chain_leave(&g->in_arrivals);
        arrival_count--;
    }
    timer_set(&g->timer, TIMER_NEVER);
    heap_free(g);
    return pcb;
}

/* For a callback of that pcb. */
static lwip_err_t reset(struct tcp_pcb *pcb)
{
    tcp_abort(pcb);
    return ERR_ABRT;
}

/* ---- calling ---- */

static void call_later(struct sock *s)
{
    struct member *m = s->in_job->member;
    chain_join(&m->to_call, &s->in_job->in_to_call);
    timer_set(&m->turn, timer_now_us() + RETRY_US);
}

static void call_failed(void *context, lwip_err_t err)
{
    struct greeting *g = context;
    struct sock *s = g->caller;
    g->pcb = NULL;
    finish(g);
    if (s->state == SOCKET_CONNECTING)
        stream_fail(s, err == ERR_ABRT ? E_TIMED_OUT : E_CONN_REFUSED);
    else
        call_later(s);
}

static lwip_err_t call_connected(void *context, struct tcp_pcb *pcb, lwip_err_t err)
{
    struct greeting *g = context;
    const struct sock *s = g->caller;
    const struct member_socket *j = s->in_job;
    const struct member *m = j->member;
    struct member_greeting greeting = {.magic = MEMBER_GREETING_MAGIC,
                                       .resumes = s->state == SOCKET_CONNECTED,
                                       .task = m->task - m->identity.rank + j->peer_rank,
                                       .stream = j->id,
                                       .rank = m->identity.rank,
                                       .received = j->received,
                                       .from_port = s->local.port,
                                       .to_port = j->peer_port};
    memcpy(greeting.secret, m->secret, sizeof greeting.secret);
    flow_establish(pcb, s->payer);
    g->first_input = pcb->rcv_nxt + sizeof g->answer;
    return flow_write(pcb, sizeof greeting, fill, &greeting) ? reset(pcb) : ERR_OK;
}

/* The peer's bytes can follow its answer in one segment. */
static lwip_err_t answer_received(void *context, struct tcp_pcb *pcb, struct pbuf *p, lwip_err_t err)
{
    struct greeting *g = context;
    struct sock *s = g->caller;
    if (!p)
        return reset(pcb);
    const uint16_t head = (uint16_t)LWIP_MIN(p->tot_len, sizeof g->answer - g->got), rest = p->tot_len - head;
    struct chunk *chunk = rest ? input_reserve(s, rest, false) : NULL;
    if (rest && !chunk)
        return ERR_MEM;
    g->got += pbuf_copy_partial(p, (uint8_t *)&g->answer + g->got, head, 0);
    const struct member_answer answer = g->answer;
    const uint32_t first_input = g->first_input;
    const bool is_whole = g->got == sizeof answer;
    if (is_whole &&
        (answer.magic != MEMBER_GREETING_MAGIC || !answer.accepts || !stream_can_continue(s, answer.received))) {
        if (chunk)
            input_abandon(s, chunk);
        pbuf_free(p);
        stream_fail(s, s->state == SOCKET_CONNECTING ? E_CONN_REFUSED : E_CONN_RESET); /* which resets the pcb */
        return ERR_ABRT;
    }
    if (chunk)
        input_commit(s, chunk, pbuf_copy_partial(p, chunk->data + chunk->end, rest, head));
    flow_received(pcb, p->tot_len, s->input_bytes);
    pbuf_free(p);
    if (is_whole) {
        tcp_ack_now(pcb); /* Nagle's algorithm may hold the peer's first bytes back */
        stream_attach(s, finish(g), first_input, answer.received);
    }
    return ERR_OK;
}

err_t greeting_call(struct sock *s)
{
    struct member_socket *j = s->in_job;
    const ip_addr_t to = IPADDR4_INIT(j->member->nodes[j->peer_rank].addr);
    const uint16_t port = MEMBER_FIRST_PORT + j->peer_port % MEMBER_PORTS;
    ASSERT(!s->tcp && !j->call); /* a stream has at most one carrier */
    if (ip_addr_isany(netif_ip_addr4(&net.netif)) || ip_addr_isany_val(to))
        return E_UNREACHABLE;
    struct greeting *g = heap_allocate(sizeof *g);
    if (!g)
        return E_FULL;
    *g = (struct greeting){.pcb = tcp_new(), .caller = s};
    j->call = g;
    j->member->calls++;
    err_t err = E_FULL;
    if (g->pcb)
        err = binding_connect(g->pcb, s->payer, netif_ip_addr4(&net.netif), &to, port, false);
    if (!err)
        err = port_error(tcp_connect(g->pcb, &to, port, call_connected));
    if (err) {
        greeting_cancel(s);
        return err;
    }
    if (!s->local.port)
        s->local.port = g->pcb->local_port;
    tcp_arg(g->pcb, g);
    tcp_recv(g->pcb, answer_received);
    tcp_err(g->pcb, call_failed);
    return E_OK;
}

void greeting_cancel(struct sock *s)
{
    chain_leave(&s->in_job->in_to_call);
    struct tcp_pcb *pcb = s->in_job->call ? finish(s->in_job->call) : NULL;
    if (pcb && pcb->state == CLOSED)
        tcp_close(pcb);
    else if (pcb)
        tcp_abort(pcb);
}

/* The peer's program may already have the connection. TCP would show it the end of the input, so a FIN goes first.
 * lwIP then resets the carrier when the answer arrives. */
void greeting_withdraw(struct sock *s)
{
    struct greeting *g = s->in_job->call;
    if (g && s->state == SOCKET_CONNECTING && g->pcb->state == ESTABLISHED) {
        struct tcp_pcb *pcb = finish(g);
        if (flow_close(pcb) != ERR_OK)
            tcp_abort(pcb);
    }
    greeting_cancel(s);
}

void greeting_enqueue(struct sock *s)
{
    chain_join(&s->in_job->member->to_call, &s->in_job->in_to_call);
}

void greetings_take_turns(struct timer *turn)
{
    struct member *m = (void *)((char *)turn - offsetof(struct member, turn));
    while (m->may_call && m->calls < CALLS_MAX) {
        const struct member_socket *j = CHAIN_TAKE(&m->to_call, struct member_socket, in_to_call);
        if (!j)
            return;
        if (greeting_call(j->sock) != E_OK) {
            call_later(j->sock);
            return;
        }
    }
}

/* ---- being called ---- */

static err_t send_answer(struct tcp_pcb *pcb, bool accepts, uint32_t received)
{
    const struct member_answer answer = {MEMBER_GREETING_MAGIC, accepts, received};
    return flow_write(pcb, sizeof answer, fill, &answer);
}

static lwip_err_t reject(struct tcp_pcb *pcb)
{
    return send_answer(pcb, false, 0) || flow_close(pcb) != ERR_OK ? reset(pcb) : ERR_OK;
}

/* The answer leaves only after this batch of input, so a reset still takes it back. */
static err_t accept_for(struct tcp_pcb *pcb, struct share *payer, uint32_t received)
{
    flow_change_payer(pcb, payer);
    TRY(binding_accept(pcb, payer, &pcb->local_ip, pcb->local_port));
    return send_answer(pcb, true, received);
}

static lwip_err_t begin_stream(struct member *m, struct tcp_pcb *pcb, const struct greeting *g)
{
    const ip_addr_t own = member_ip(m, m->identity.rank);
    struct sock *listener = member_has_left(m) ? NULL : member_listener(m, &own, g->greeting.to_port);
    if (!listener || g->greeting.received)
        return reject(pcb);
    struct sock *s = accept_for(pcb, listener->payer, 0) ? NULL : sock_add_connection(listener);
    if (!s)
        return reset(pcb);
    if (member_add_socket(m, s) != E_OK) {
        s->error = E_CONN_RESET;
        tcp_end(s);
        return reset(pcb);
    }
    inet_export(s, &own, g->greeting.to_port, &s->local);
    s->in_job->peer_port = g->greeting.from_port;
    stream_detach(s, g->greeting.stream, g->greeting.rank, false);
    stream_attach(s, pcb, g->first_input, 0);
    listener->protocol->consumed(listener, 0);
    return ERR_OK;
}

static lwip_err_t resume_stream(struct member *m, struct tcp_pcb *pcb, const struct greeting *g)
{
    const struct member_socket *j = member_next_keyed(m, KEY_STREAM, g->greeting.stream, NULL);
    if (!j || j->is_caller || j->peer_rank != g->greeting.rank || j->sock->protocol != &tcp_detached_protocol)
        return reject(pcb);
    if (!stream_can_continue(j->sock, g->greeting.received)) {
        stream_fail(j->sock, E_CONN_RESET);
        return reject(pcb);
    }
    if (accept_for(pcb, j->sock->payer, j->received) != E_OK)
        return reset(pcb); /* the peer calls again */
    stream_attach(j->sock, pcb, g->first_input, g->greeting.received);
    return ERR_OK;
}

/* A caller sends nothing more until it has the answer. */
static lwip_err_t greeting_received(void *context, struct tcp_pcb *pcb, struct pbuf *p, lwip_err_t err)
{
    struct greeting *g = context;
    if (!p)
        return reset(pcb);
    const uint16_t bytes = p->tot_len;
    const bool fits = bytes <= sizeof g->greeting - g->got;
    if (fits)
        g->got += pbuf_copy_partial(p, (uint8_t *)&g->greeting + g->got, bytes, 0);
    pbuf_free(p);
    if (!fits)
        return reset(pcb);
    flow_received(pcb, bytes, 0);
    if (g->got < sizeof g->greeting)
        return ERR_OK;
    const struct greeting whole = *g;
    finish(g);
    if (whole.greeting.magic != MEMBER_GREETING_MAGIC)
        return reset(pcb);
    struct member *m = member_of_greeting(&whole.greeting);
    if (!m)
        return reject(pcb);
    if (whole.greeting.resumes)
        return resume_stream(m, pcb, &whole);
    return begin_stream(m, pcb, &whole);
}

static void arrival_failed(void *context, lwip_err_t err)
{
    ((struct greeting *)context)->pcb = NULL;
    finish(context);
}

static void arrival_expired(struct timer *t)
{
    tcp_abort(finish((struct greeting *)t));
}

static lwip_err_t arrived(void *context, struct tcp_pcb *pcb, lwip_err_t err)
{
    struct greeting *g = pcb && err == ERR_OK ? heap_allocate(sizeof *g) : NULL;
    if (!g)
        return ERR_MEM; /* lwIP resets the connection */
    if (arrival_count == ARRIVALS_MAX)
        tcp_abort(finish(CHAIN_TAKE(&arrivals, struct greeting, in_arrivals)));
    *g = (struct greeting){
        .timer.expired = arrival_expired, .pcb = pcb, .first_input = pcb->rcv_nxt + sizeof g->greeting};
    chain_join(&arrivals, &g->in_arrivals);
    arrival_count++;
    timer_set(&g->timer, timer_now_us() + ARRIVAL_US);
    flow_establish(pcb, own_share);
    tcp_arg(pcb, g);
    tcp_recv(pcb, greeting_received);
    tcp_err(pcb, arrival_failed);
    return ERR_OK;
}

static err_t listen_on(uint16_t port, struct tcp_pcb **listener_out)
{
    struct tcp_pcb *pcb = tcp_new();
    if (!pcb)
        return E_FULL;
    err_t err = binding_bind(pcb, own_share, IP4_ADDR_ANY, port);
    if (!err)
        err = binding_listen(&pcb, HALF_OPEN_MAX);
    if (err) {
        tcp_close(pcb);
        return err;
    }
    tcp_accept(pcb, arrived);
    *listener_out = pcb;
    return E_OK;
}

/* The ports stay open after the last member has left, so that a late call learns that its peer is gone. */
err_t greetings_listen(void)
{
    if (!own_share)
        own_share = share_open(OWNER_ADMIN, sizeof listeners);
    if (!own_share)
        return E_FULL;
    for (uint32_t i = 0; i < MEMBER_PORTS; i++)
        if (!listeners[i])
            TRY(listen_on((uint16_t)(MEMBER_FIRST_PORT + i), &listeners[i]));
    return E_OK;
}
