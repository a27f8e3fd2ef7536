/* The receive window. It grows to four times what the program reads in a round trip, so that it never limits a sender
 * whose rate doubles. It stays fully open until TCP_BASE_WINDOW_BYTES are unread.
 *
 * Together the windows may offer more than the heap holds. When it fills, they return to their base size, and what was
 * offered to the peer of a program that does not read is taken back. The peer then waits, and loses nothing. */
#include "state.h"

#include <base/assert.h>
#include <port/hooks.h>

enum { ROUND_LEAST_US = 4000, HEAP_SHARE = 8, LEAST_SEGMENTS = 2 };

uint32_t window_limit(bool is_tight)
{
    if (is_tight)
        return TCP_BASE_WINDOW_BYTES;
    return (uint32_t)LWIP_MAX(LWIP_MIN(heap_bytes() / HEAP_SHARE, TCP_WND), TCP_BASE_WINDOW_BYTES);
}

uint16_t flow_reassembly_limit(void)
{
    if (heap_is_low())
        return LEAST_SEGMENTS;
    return (uint16_t)(heap_is_tight() ? 16 : 2 * window_limit(false) / TCP_USUAL_MSS);
}

static uint32_t least_bytes(const struct flow *f)
{
    return LEAST_SEGMENTS * LWIP_MAX(f->pcb->mss, TCP_USUAL_MSS);
}

static uint32_t wanted_bytes(struct flow *f)
{
    struct window *w = &f->window;
    const uint32_t limit = window_limit(share_is_tight(f->payer));
    w->size = LWIP_MIN(w->size, LWIP_MIN(limit, TCP_WND_MAX(f->pcb)));
    if (share_is_low(f->payer))
        return w->unread ? 0 : least_bytes(f);
    return w->size - LWIP_MIN(w->size, w->unread - LWIP_MIN(w->unread, TCP_BASE_WINDOW_BYTES));
}

static void open_window(struct flow *f)
{
    const uint32_t wanted = wanted_bytes(f);
    if (wanted <= f->window.offered)
        return;
    f->pcb->rcv_wnd += wanted - f->window.offered;
    f->window.offered = wanted;
    const uint32_t gained = tcp_update_rcv_ann_wnd(f->pcb);
    if (gained && gained >= LWIP_MIN(TCP_WND_UPDATE_THRESHOLD, wanted / 2)) {
        tcp_ack_now(f->pcb);
        tcp_output(f->pcb);
    }
}

static void offer_only(struct flow *f, uint32_t bytes)
{
    f->window.offered = f->pcb->rcv_wnd = f->pcb->rcv_ann_wnd = bytes;
    f->pcb->rcv_ann_right_edge = f->pcb->rcv_nxt + bytes;
}

void window_start(struct flow *f)
{
    f->window.size = LWIP_MIN(TCP_BASE_WINDOW_BYTES, TCP_WND_MAX(f->pcb));
    offer_only(f, f->window.size);
}

void window_before_input(struct flow *f)
{
    if (f->pcb->refused_data || (f->pcb->flags & TF_RXCLOSED))
        return;
    if (share_is_tight(f->payer) && f->window.offered > least_bytes(f) &&
        (share_is_low(f->payer) || !wanted_bytes(f))) {
        tcp_free_ooseq(f->pcb);
        offer_only(f, least_bytes(f));
    }
    open_window(f);
}

void flow_received(struct tcp_pcb *pcb, uint32_t bytes, uint32_t unread)
{
    struct flow *f = flow_of(pcb);
    ASSERT(bytes <= f->window.offered);
    f->window.offered -= bytes;
    f->window.unread = unread;
    open_window(f);
}

void flow_read(struct tcp_pcb *pcb, uint32_t bytes, uint32_t unread)
{
    struct flow *f = flow_of(pcb);
    struct window *w = &f->window;
    w->unread = unread;
    w->read = LWIP_MIN(w->read + bytes, TCP_WND);
    if (4 * w->read > w->size) {
        const uint64_t now_us = timer_now_us();
        if (now_us - w->round_us > LWIP_MAX(f->recovery.smooth_us, ROUND_LEAST_US)) {
            w->round_us = now_us;
            w->read = 0;
        } else if (unread <= w->size / 2) {
            w->size = 4 * w->read;
        }
    }
    open_window(f);
}

uint32_t flow_window(const struct tcp_pcb *pcb)
{
    return flow_of(pcb)->window.size;
}
