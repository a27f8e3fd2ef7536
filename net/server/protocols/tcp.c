/* TCP sockets on lwIP's raw interface. lwIP frees a pcb by itself before it calls `failed`. */
#include "../interface/floating.h"
#include "../interface/residents.h"
#include "../members/members.h"
#include "../tcp/bindings.h"

#include <base/try.h>

enum { HALF_OPEN_MAX = 255 };

static void forget_pcb(struct sock *s)
{
    tcp_arg(s->tcp, NULL);
    if (s->tcp->state == LISTEN) {
        tcp_accept(s->tcp, NULL);
        return;
    }
    tcp_recv(s->tcp, NULL);
    tcp_sent(s->tcp, NULL);
    tcp_poll(s->tcp, NULL, 0);
    tcp_err(s->tcp, NULL);
}

void tcp_end(struct sock *s)
{
    s->state = SOCKET_ENDED;
    s->input_ended = s->output_ended = true;
    sock_unname(s);
    chain_leave(&s->in_awaiting);
    timer_set(&s->timer, TIMER_NEVER);
    sock_touch(s);
}

static void failed(void *context, lwip_err_t err)
{
    struct sock *s = context;
    if (err == ERR_ABRT)
        s->error = E_TIMED_OUT;
    else if (s->state == SOCKET_CONNECTING)
        s->error = E_CONN_REFUSED;
    else if (err != ERR_CLSD && !s->input_ended)
        s->error = port_error(err);
    s->tcp = NULL;
    tcp_end(s);
}

static void peer_finished(struct sock *s)
{
    s->input_ended = true;
    sock_touch(s);
    if (s->tcp->state == CLOSING && sock_is_stream(s)) { /* a checkpoint needs its unacknowledged bytes */
        s->in_job->awaits_last_ack = true;
    } else if (s->tcp->state == CLOSING || s->tcp->state == TIME_WAIT) { /* lwIP will free it without a callback */
        forget_pcb(s);
        failed(s, ERR_CLSD);
    }
}

static lwip_err_t received(void *context, struct tcp_pcb *pcb, struct pbuf *p, lwip_err_t err)
{
    struct sock *s = context;
    if (!p) {
        peer_finished(s);
        return ERR_OK;
    }
    struct pbuf *data = p->len ? p : p->next; /* the headers may have had a pbuf of their own */
    if (data && !data->next && feed_write(s, data->payload, data->len)) {
        flow_received(pcb, p->tot_len, 0);
        flow_read(pcb, p->tot_len, 0);
        pbuf_free(p);
        return ERR_OK;
    }
    if (data && input_adopt(s, data)) {
        resident_follow(data, &s->input_last->data);
        flow_received(pcb, p->tot_len, s->input_bytes);
        pbuf_ref(data);
        pbuf_free(p);
        return ERR_OK;
    }
    const bool offered_again = pcb->state <= CLOSE_WAIT;
    struct chunk *chunk = input_reserve(s, p->tot_len, false);
    if (chunk)
        input_commit(s, chunk, pbuf_copy_partial(p, chunk->data + chunk->end, p->tot_len, 0));
    else if (offered_again)
        return ERR_MEM;
    else
        s->error = E_FULL;
    flow_received(pcb, p->tot_len, s->input_bytes);
    pbuf_free(p);
    return ERR_OK;
}

/* How long the peer has left data or a keep-alive probe unanswered, at least. */
static uint64_t silence_ms(struct sock *s, const struct tcp_pcb *pcb)
{
    if (flow_queued(pcb))
        return (uint64_t)s->stalled_polls++ * TCP_SLOW_INTERVAL;
    s->stalled_polls = 0;
    return pcb->keep_cnt_sent ? (uint64_t)(tcp_ticks - pcb->tmr) * TCP_SLOW_INTERVAL : 0;
}

/* A writer may wait for memory with nothing of its own in flight. */
static lwip_err_t polled(void *context, struct tcp_pcb *pcb)
{
    struct sock *s = context;
    const uint32_t limit_ms = s->settings[SOCKET_USER_TIMEOUT_MS];
    if (limit_ms && silence_ms(s, pcb) >= limit_ms) {
        tcp_abort(pcb);
        return ERR_ABRT;
    }
    sock_touch(s);
    return ERR_OK;
}

static lwip_err_t acknowledged(void *context, struct tcp_pcb *pcb, u16_t bytes)
{
    struct sock *s = context;
    s->stalled_polls = 0;
    sock_touch(s);
    if (s->in_job && s->in_job->awaits_last_ack && pcb->state == TIME_WAIT)
        peer_finished(s);
    return ERR_OK;
}

static void configure(struct sock *s)
{
    if (!s->tcp)
        return;
    inet_configure(s, (struct ip_pcb *)s->tcp);
    binding_review(s->tcp);
    if (s->tcp->state == LISTEN) /* a shorter structure */
        return;
    if (s->settings[SOCKET_NO_DELAY])
        tcp_nagle_disable(s->tcp);
    else
        tcp_nagle_enable(s->tcp);
    s->tcp->keep_idle = s->settings[SOCKET_KEEP_IDLE_S] * 1000;
    s->tcp->keep_intvl = s->settings[SOCKET_KEEP_INTERVAL_S] * 1000;
    s->tcp->keep_cnt = s->settings[SOCKET_KEEP_COUNT];
    tcp_wake(s->tcp);
}

void tcp_adopt(struct sock *s, struct tcp_pcb *pcb)
{
    s->tcp = pcb;
    tcp_arg(pcb, s);
    tcp_recv(pcb, received);
    tcp_sent(pcb, acknowledged);
    tcp_poll(pcb, polled, 1);
    tcp_err(pcb, failed);
    configure(s);
}

static void note_local(struct sock *s)
{
    inet_export(s, &s->tcp->local_ip, s->tcp->local_port, &s->local);
    s->bound = true;
}

static err_t open_socket(struct sock *s)
{
    struct tcp_pcb *pcb = tcp_new_ip_type(s->family == SOCKET_IPV4 ? IPADDR_TYPE_V4 : IPADDR_TYPE_ANY);
    if (!pcb)
        return E_FULL;
    tcp_adopt(s, pcb);
    return E_OK;
}

static void close_socket(struct sock *s)
{
    sock_unname(s);
    if (s->state == SOCKET_LISTENING) {
        s->input_ended = true;
        tcp_local_admit(s);
    }
    if (!s->tcp)
        return;
    forget_pcb(s);
    const bool unread = s->input_bytes > 0 && (s->tcp->state == ESTABLISHED || s->tcp->state == CLOSE_WAIT);
    const bool reset = s->state == SOCKET_CONNECTED && (unread || s->settings[SOCKET_LINGER] == 1);
    if (reset || flow_close(s->tcp) != ERR_OK)
        tcp_abort(s->tcp);
}

err_t tcp_bind_on_node(struct sock *s, const struct socket_address *address)
{
    ip_addr_t ip;
    err_t err = inet_local(s, address, &ip);
    if (err == E_OK)
        err = ports_check(s, &ip, address->port);
    if (err == E_OK && listeners_exclude(s, &ip, address->port))
        err = E_ADDR_IN_USE;
    if (err == E_OK)
        err = binding_bind(s->tcp, s->payer, &ip, address->port);
    if (err != E_OK)
        return err;
    note_local(s);
    sock_name(s, s->local.port);
    s->port_is_unseen = !address->port;
    return E_OK;
}

static err_t bind_socket(struct sock *s, const struct socket_address *address)
{
    return s->in_job ? member_bind(s, address) : tcp_bind_on_node(s, address);
}

static lwip_err_t connected(void *context, struct tcp_pcb *pcb, lwip_err_t err)
{
    struct sock *s = context;
    flow_establish(pcb, s->payer);
    s->state = SOCKET_CONNECTED;
    note_local(s);
    inet_export(s, &pcb->remote_ip, pcb->remote_port, &s->peer);
    sock_touch(s);
    return ERR_OK;
}

/* A socket whose handshake failed may try again. */
static err_t renew(struct sock *s)
{
    err_t err = s->error ? sock_take_error(s) : open_socket(s);
    if (err == E_OK) {
        s->state = SOCKET_NEW;
        s->input_ended = s->output_ended = false;
    }
    return err;
}

/* The connection then gets an ephemeral port, so a client that does not depend on its port keeps working. */
void tcp_give_up_port(struct sock *s)
{
    sock_unname(s);
    binding_drop(s->tcp);
    note_local(s);
}

static err_t choose_source(const struct tcp_pcb *pcb, const ip_addr_t *to, bool is_local, ip_addr_t *from_out)
{
    struct netif *route = is_local ? NULL : ip_route(&pcb->local_ip, to);
    if (!is_local && !route)
        return E_UNREACHABLE;
    const ip_addr_t *from = &pcb->local_ip;
    if (ip_addr_isany(from))
        from = is_local ? to : ip_netif_get_local_ip(route, to);
    if (!from)
        return E_UNREACHABLE;
    *from_out = *from;
    if (from == to && ip_addr_isloopback(to))
        ip_addr_set_loopback_val(IP_IS_V6(to), *from_out);
    return E_OK;
}

/* Programs such as Open MPI bind port 0 only to choose their address. Their connections can share ports too. */
static err_t bind_for(struct sock *s, const ip_addr_t *to, uint16_t port, bool is_local)
{
    ip_addr_t from;
    TRY(choose_source(s->tcp, to, is_local, &from));
    TRY(binding_connect(s->tcp, s->payer, &from, to, port, s->port_is_unseen));
    s->port_is_unseen = false;
    note_local(s);
    sock_name(s, s->local.port); /* it may still listen if lwIP has no memory for the SYN */
    return E_OK;
}

static err_t connect_socket(struct sock *s, struct operation *op)
{
    ip_addr_t ip;
    op->started |= (op->flags & SOCKET_RESUME) != 0;
    if (s->state == SOCKET_CONNECTING)
        return op->started ? E_AGAIN : E_SOCKET_CONNECTING;
    if (s->peer.family)
        return op->started ? E_OK : E_SOCKET_CONNECTED;
    err_t err = inet_destination(s, op->to, &ip);
    if (err == E_OK)
        listeners_follow_moved(op, &ip);
    if (err == E_OK && (ip_addr_ismulticast(&ip) || ip_addr_isbroadcast(&ip, &net.netif)))
        err = E_UNREACHABLE;
    if (err == E_OK && s->state == SOCKET_ENDED)
        err = renew(s);
    if (err == E_OK && !IP_ADDR_PCB_VERSION_MATCH(s->tcp, &ip))
        err = E_UNREACHABLE;
    if (err == E_OK && s->tcp->state == CLOSED && ports_would_vouch(s, s->tcp->local_port))
        tcp_give_up_port(s);
    if (err == E_OK && member_range_has(s, &ip) && !member_address_is(s, &ip))
        return stream_connect(s, op, &ip);
    if (err == E_OK && s->in_job)
        member_unbind(s);
    const bool is_local = err == E_OK && (inet_is_own(&ip) || floating_is_held(&ip) || member_address_is(s, &ip));
    if (err == E_OK)
        err = bind_for(s, &ip, op->to->port, is_local);
    if (err == E_OK && !is_local)
        err = port_error(tcp_connect(s->tcp, &ip, op->to->port, connected));
    if (err != E_OK)
        return err;
    s->state = SOCKET_CONNECTING;
    sock_unname(s);
    op->started = true;
    if (is_local)
        tcp_local_connect(s, &ip, op->to->port);
    return E_AGAIN;
}

/* While the queue is full lwIP ignores SYNs, and clients retry. */
static void regulate(struct sock *listener)
{
    if (listener->tcp->state != LISTEN) /* a member's, without the node's port */
        return;
    ((struct tcp_pcb_listen *)listener->tcp)->backlog =
        listener->unaccepted_count < listener->backlog ? HALF_OPEN_MAX : 0;
}

static lwip_err_t accepted(void *context, struct tcp_pcb *pcb, lwip_err_t err)
{
    struct sock *listener = listeners_take_turn(context);
    if (!pcb || err != ERR_OK || listener->input_ended)
        return ERR_MEM; /* lwIP resets the connection */
    struct sock *s = NULL;
    if (binding_accept(pcb, listener->payer, &pcb->local_ip, pcb->local_port) == E_OK)
        s = sock_add_connection(listener);
    if (!s)
        return ERR_MEM;
    s->origin = clients_origin(NULL);
    tcp_adopt(s, pcb);
    regulate(listener);
    return connected(s, pcb, ERR_OK);
}

static err_t listen_socket(struct sock *s)
{
    if (s->in_job && s->in_job->lacks_node_port)
        return E_OK;
    if (!s->tcp->local_port && bind_socket(s, &s->local) != E_OK)
        return E_ADDR_IN_USE;
    if (s->settings[SOCKET_REUSE_PORT] && listeners_exclude(s, &s->tcp->local_ip, s->tcp->local_port))
        return E_ADDR_IN_USE;
    if (s->settings[SOCKET_REUSE_PORT]) /* with this option, lwIP rejects a second listener */
        ip_reset_option(s->tcp, SOF_REUSEADDR);
    const err_t err = binding_listen(&s->tcp, HALF_OPEN_MAX);
    configure(s);
    if (err == E_OK)
        tcp_accept(s->tcp, accepted);
    return err;
}

static void consumed(struct sock *s, uint32_t bytes)
{
    if (s->state == SOCKET_LISTENING) {
        tcp_local_admit(s);
        regulate(s);
    } else if (s->state == SOCKET_CONNECTED) {
        flow_read(s->tcp, bytes, s->input_bytes);
    }
}

bool tcp_delays_ack(const struct sock *s)
{
    return s->state == SOCKET_CONNECTED && (s->tcp->flags & (TF_ACK_DELAY | TF_ACK_NOW)) == TF_ACK_DELAY &&
           !s->settings[SOCKET_LATE_ACK];
}

/* The program wants more and has not answered, so a delayed ACK would only stall a peer that uses Nagle's algorithm. */
static void starved(struct sock *s)
{
    if (tcp_delays_ack(s)) {
        tcp_ack_now(s->tcp);
        tcp_output(s->tcp);
    }
}

/* A buffer that the program has made smaller does not grow. */
static uint32_t send_space(const struct sock *s)
{
    const uint32_t queued = flow_queued(s->tcp), chosen = s->settings[SOCKET_SEND_BYTES];
    const uint32_t limit = chosen < TCP_BASE_SEND_BYTES ? chosen : flow_queue_limit(s->tcp);
    if (share_is_low(s->payer))
        return queued ? 0 : TCP_USUAL_MSS;
    return queued < limit ? limit - queued : 0;
}

static bool writable(struct sock *s)
{
    return send_space(s) >= s->settings[SOCKET_SEND_BYTES] / 3 || !flow_queued(s->tcp);
}

static err_t fill(const void *operation, void *to, uint32_t bytes)
{
    return operation_data(operation, to, bytes);
}

static err_t send_stream(struct sock *s, struct operation *op, uint32_t *sent_out)
{
    const uint32_t space = send_space(s);
    if (space < op->bytes && !writable(s))
        return E_AGAIN;
    *sent_out = LWIP_MIN(op->bytes, space);
    if (!flow_queued(s->tcp)) /* nothing holds this data back */
        feed_note_ack(s);
    const err_t err = flow_write(s->tcp, *sent_out, fill, op);
    if (err != E_FULL)
        return err;
    tcp_wake(s->tcp); /* for `polled` */
    return E_AGAIN;
}

static err_t end_output(struct sock *s)
{
    return port_error(tcp_shutdown(s->tcp, 0, 1));
}

const struct protocol tcp_protocol = {.open = open_socket,
                                      .close = close_socket,
                                      .bind = bind_socket,
                                      .connect = connect_socket,
                                      .send = send_stream,
                                      .writable = writable,
                                      .listen = listen_socket,
                                      .end_output = end_output,
                                      .consumed = consumed,
                                      .starved = starved,
                                      .configure = configure};
