/* The life of a flow, lwIP's hooks, and the order in which connections send.
 *   - A flow is made before the SYN is sent, and freed with its pcb. lwIP sends the handshake and in TIME-WAIT.
 *   - In between, tcp_output only marks the flow as due. flows_send runs after each batch of input, so one
 *     acknowledgement covers the batch.
 *   - Flows that find their link busy take turns, a frame each. Their acknowledgements do not wait.
 *
 * Bulk data enters the driver's ring only while that is less than half full, so other frames always find space. */
#include "../server.h"
#include "bindings.h"
#include "state.h"

#include <abi/bond_link.h>
#include <base/assert.h>
#include <port/hooks.h>

enum { ACK_DELAY_US = 40000, TIME_WAIT_MAX = 256 };
enum { SYN_FIRST_TICKS = 1000 / TCP_SLOW_INTERVAL, SYN_DOUBLINGS = 2 };

struct flow_list {
    struct flow *first, **end; /* `end` counts only with `first` */
};

static struct flow_list due, waiting[BOND_LINKS_MAX];
static bool some_may_wait;
static struct flow *arrived; /* `arrival` is for this flow */
static struct arrival arrival;
static bool time_wait_has_grown;

static void leave(struct flow *f)
{
    if (!f->list)
        return;
    *f->link = f->next;
    *(f->next ? &f->next->link : &f->list->end) = f->link;
    f->list = NULL;
}

static void join(struct flow *f, struct flow_list *list)
{
    ASSERT(!f->list);
    f->list = list;
    f->next = NULL;
    f->link = list->first ? list->end : &list->first;
    *f->link = f;
    list->end = &f->next;
}

/* Sends or schedules the acknowledgement that no data has carried, and sets the timer. */
static void conclude(struct flow *f, uint64_t now_us)
{
    if (f->pcb->flags & TF_ACK_NOW)
        (void)tcp_send_empty_ack(f->pcb);
    if (!(f->pcb->flags & TF_ACK_DELAY))
        f->ack_us = TIMER_NEVER;
    else if (f->ack_us == TIMER_NEVER)
        f->ack_us = now_us + ACK_DELAY_US;
    recovery_set_alarm(f, now_us);
    timer_set(&f->timer, LWIP_MIN(f->ack_us, f->recovery.alarm_us));
}

static void schedule(struct flow *f)
{
    if (!f->list)
        join(f, &due);
    else if (f->list != &due)
        conclude(f, timer_now_us());
}

static void wait_for(struct flow *f, uint32_t link)
{
    join(f, &waiting[link]);
    some_may_wait = true;
}

/* A flow may have got another link while it waited. */
static bool take_turns(uint32_t link, uint64_t now_us)
{
    bool any = false;
    while (waiting[link].first) {
        struct flow *f = waiting[link].first;
        if (card_link_of(f->pcb) != link) {
            leave(f);
            join(f, &due);
            continue;
        }
        const enum sending result = sender_next(f, link, false, now_us);
        if (result == NIC_IS_BUSY) {
            some_may_wait = true;
            break;
        }
        leave(f);
        if (result == SENT_FRAME)
            join(f, &waiting[link]);
        conclude(f, now_us);
        any = true;
    }
    return any;
}

static __attribute__((noinline)) bool send_listed(void)
{
    const uint64_t now_us = timer_now_us();
    bool any = false;
    if (some_may_wait) {
        some_may_wait = false;
        for (uint32_t link = 0; link < net.link_count; link++)
            any |= take_turns(link, now_us);
    }
    while (due.first) {
        struct flow *f = due.first;
        const uint32_t link = card_link_of(f->pcb);
        leave(f);
        const enum sending result = sender_next(f, link, flows_wait_for_link(link), now_us);
        if (result == SENT_FRAME)
            join(f, &due);
        else if (result == NIC_IS_BUSY)
            wait_for(f, link);
        if (result != SENT_FRAME)
            conclude(f, now_us);
        any = true;
    }
    return any;
}

/* lwIP would let this list fill the heap, and its timer visits all of it. The newest come first. */
static void trim_time_wait(void)
{
    struct tcp_pcb *last = tcp_tw_pcbs;
    for (uint32_t n = 1; last && n < TIME_WAIT_MAX; n++)
        last = last->next;
    while (last && last->next)
        tcp_abort(last->next);
    time_wait_has_grown = false;
}

bool flows_send(void)
{
    if (time_wait_has_grown)
        trim_time_wait();
    return (due.first || some_may_wait) && send_listed();
}

bool flows_wait_for_link(uint32_t link)
{
    return waiting[link].first != NULL;
}

static void expired(struct timer *t)
{
    struct flow *f = (struct flow *)t;
    const uint64_t now_us = timer_now_us();
    if (f->list == &due) /* its times are out of date, and are about to be set */
        return;
    if (f->pcb->state == LAST_ACK && flow_queued(f->pcb) > 1) /* lwIP would drop the data after two silent minutes */
        f->pcb->tmr = tcp_ticks;
    if (f->ack_us <= now_us) {
        f->ack_us = TIMER_NEVER;
        tcp_ack_now(f->pcb);
    }
    if (f->recovery.alarm_us <= now_us && !recovery_alarm(f, now_us))
        tcp_abort(f->pcb);
    else
        schedule(f);
}

static void stop(struct flow *f)
{
    leave(f);
    timer_set(&f->timer, TIMER_NEVER);
    queue_release(&f->queue, f->payer, f->pcb->snd_lbb);
    scoreboard_release(&f->board, f->pcb->snd_nxt);
    f->established = false;
    if (arrived == f)
        arrived = NULL;
}

static void destroy(u8_t argument, void *flow)
{
    struct flow *f = flow;
    stop(f);
    if (f->payer)
        share_refund(f->payer, heap_block_bytes(sizeof *f));
    heap_free(f);
}

/* lwIP would give up after six repeats, which take 20 to 30 s. That stays the limit for an absent neighbour, which
 * Linux gives up early too. */
static void limit_syn_repeats(struct tcp_pcb *pcb, const struct flow *f)
{
    if (pcb->state != SYN_SENT || pcb->nrtx <= SYN_DOUBLINGS)
        return;
    if (timer_now_us() - f->sent_us >= CONNECT_MS * 1000ull)
        pcb->nrtx = TCP_SYNMAXRTX;
    else if (!IP_IS_V4(&pcb->remote_ip) || !routes_lack_neighbour(ip_2_ip4(&pcb->remote_ip)))
        pcb->nrtx = SYN_DOUBLINGS;
}

/* False: without memory, the SYN waits for lwIP's next timer. */
static bool prepare_handshake(struct tcp_pcb *pcb)
{
    static const struct tcp_ext_arg_callbacks callbacks = {.destroy = destroy};
    pcb->rto = (s16_t)(SYN_FIRST_TICKS << LWIP_MIN(pcb->nrtx, SYN_DOUBLINGS));
    if (flow_of(pcb)) {
        limit_syn_repeats(pcb, flow_of(pcb));
        return true;
    }
    struct flow *f = heap_allocate(sizeof *f);
    if (!f)
        return false;
    *f = (struct flow){.timer.expired = expired, .pcb = pcb, .sent_us = timer_now_us(), .ack_us = TIMER_NEVER};
    tcp_ext_arg_set(pcb, FLOW_ARGUMENT, f);
    tcp_ext_arg_set_callbacks(pcb, FLOW_ARGUMENT, &callbacks);
    return true;
}

void flow_establish(struct tcp_pcb *pcb, struct share *payer)
{
    struct flow *f = flow_of(pcb);
    ASSERT(!f->established && pcb->snd_nxt == pcb->snd_lbb);
    f->established = true;
    f->payer = payer;
    share_charge(payer, heap_block_bytes(sizeof *f));
    f->small_end = pcb->snd_nxt;
    recovery_start(f, timer_now_us());
    window_start(f);
}

void flow_change_payer(struct tcp_pcb *pcb, struct share *payer)
{
    struct flow *f = flow_of(pcb);
    ASSERT(f->established && !f->queue.first);
    share_charge(payer, heap_block_bytes(sizeof *f));
    share_refund(f->payer, heap_block_bytes(sizeof *f));
    f->payer = payer;
}

lwip_err_t flow_close(struct tcp_pcb *pcb)
{
    if (pcb->state >= ESTABLISHED) /* lwIP takes a smaller window for a sign of unread data */
        pcb->rcv_wnd = TCP_WND_MAX(pcb);
    return tcp_close(pcb);
}

bool flow_input(struct tcp_pcb *pcb, struct tcp_hdr *header, uint16_t option_bytes, uint16_t data_bytes)
{
    if (pcb->state == LISTEN)
        return true;
    struct flow *f = flow_of(pcb);
    arrived = NULL;
    if (!f || pcb->state == TIME_WAIT)
        return f != NULL;
    /* A FIN can end the pcb, and with it the data for which the socket had no memory. The peer will repeat it. */
    if (heap_is_low() && TCP_SEQ_GT(header->seqno + data_bytes, pcb->rcv_nxt))
        TCPH_UNSET_FLAG(header, TCP_FIN);
    if (!f->established) /* data may end the handshake; the check of arrival_inspect needs the final window */
        return !data_bytes || (TCPH_FLAGS(header) & TCP_SYN) ||
               header->seqno - pcb->rcv_nxt + 0ull + data_bytes < UINT16_MAX;
    window_before_input(f);
    if (arrival_inspect(pcb, header, option_bytes, data_bytes, &arrival))
        arrived = f;
    return arrived != NULL;
}

/* lwIP ignores the window in a repeated segment, and one that is taken back. A closed window would then pass for a
 * silent peer. */
static void take_window(struct tcp_pcb *pcb, bool advances)
{
    const bool closes = !arrival.window && arrival.sequence == pcb->snd_wl1;
    if (arrival.acknowledged != pcb->lastack || !(advances || closes))
        return;
    pcb->snd_wl2 = pcb->lastack;
    pcb->snd_wnd = arrival.window;
}

static void after_input(struct flow *f)
{
    struct tcp_pcb *pcb = f->pcb;
    const bool advances = pcb->lastack != f->recovery.unacknowledged;
    arrived = NULL;
    if (arrival.needs_answer)
        tcp_ack_now(pcb);
    if (arrival.needs_no_answer)
        tcp_clear_flags(pcb, TF_ACK_NOW);
    if (advances || flow_queued(pcb)) /* lwIP would end a closed connection while its peer is still reading */
        pcb->tmr = tcp_ticks;
    take_window(pcb, advances);
    recovery_acknowledged(f, &arrival, timer_now_us());
    if (advances && pcb->sent)
        (void)pcb->sent(pcb->callback_arg, pcb, 0);
}

bool flow_output(struct tcp_pcb *pcb)
{
    struct flow *f = flow_of(pcb);
    if (pcb->state == SYN_SENT || pcb->state == SYN_RCVD)
        return !prepare_handshake(pcb);
    if (f && pcb->state == TIME_WAIT) {
        stop(f);
        binding_review(pcb);
        time_wait_has_grown = true;
        if (pcb->sent) /* the FIN is acknowledged */
            (void)pcb->sent(pcb->callback_arg, pcb, 0);
    }
    if (!f || !f->established)
        return false;
    if (arrived == f && tcp_input_pcb != pcb)
        after_input(f);
    schedule(f);
    return true;
}
