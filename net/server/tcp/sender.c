/* Chooses the next bytes to send, lost ones first, and makes a frame of them. The driver cuts it into segments.
 * A frame that cannot leave, for lack of a route or of memory, counts as sent and lost on the way. */
#include <base/assert.h>

#include "../server.h"
#include "state.h"

enum { FRAME_BYTES_MAX = 44 * TCP_USUAL_MSS, FRAME_SEGMENTS_MAX = 64 };

struct path {
    uint32_t mss, frame_bytes;
    bool uses_nic;
};

static struct path path_of(const struct tcp_pcb *pcb)
{
    struct netif *netif = ip_route(&pcb->local_ip, &pcb->remote_ip);
    struct path path = {.uses_nic = netif == &net.netif && !ip_addr_eq(&pcb->local_ip, &pcb->remote_ip)};
    const uint32_t allowed = tcp_eff_send_mss_netif(pcb->mss, netif, &pcb->remote_ip); /* the MTU may have fallen */
    path.mss = path.frame_bytes = LWIP_MAX(allowed, 1);
    if (net.offloads)
        path.frame_bytes *= LWIP_MIN(FRAME_BYTES_MAX / path.mss, FRAME_SEGMENTS_MAX);
    return path;
}

bool sender_uses_nic(const struct tcp_pcb *pcb)
{
    return path_of(pcb).uses_nic;
}

static struct pbuf *refer_to(const struct tcp_pcb *pcb, uint32_t start, uint32_t end)
{
    struct pbuf *chain = NULL;
    while (start != end) {
        const uint8_t *data = NULL;
        const uint32_t adjacent = flow_peek(pcb, start, &data);
        ASSERT(adjacent > 0);
        struct pbuf *part = pbuf_alloc_reference((void *)data, (u16_t)LWIP_MIN(adjacent, end - start), PBUF_REF);
        if (!part)
            break;
        start += part->len;
        if (chain)
            pbuf_cat(chain, part);
        else
            chain = part;
    }
    return chain;
}

static void transmit(struct flow *f, struct run *run, const struct path *path, uint64_t now_us)
{
    struct tcp_pcb *pcb = f->pcb;
    const bool is_last = run->end == pcb->snd_lbb, has_fin = is_last && (pcb->flags & TF_FIN);
    const uint32_t bytes = run->end - run->start - (has_fin ? 1 : 0);
    struct pbuf *data = refer_to(pcb, run->start, run->start + bytes);
    if (data && bytes > path->mss)
        data->tso_mss = (u16_t)path->mss;
    if (bytes == (data ? data->tot_len : 0))
        (void)tcp_output_data(pcb, run->start, (is_last && bytes ? TCP_PSH : 0) | (has_fin ? TCP_FIN : 0), data);
    if (data)
        pbuf_free(data);
    recovery_sent(f, run, now_us);
}

static uint32_t window_from(const struct tcp_pcb *pcb, uint32_t start)
{
    const uint32_t edge = pcb->snd_wl2 + pcb->snd_wnd;
    return TCP_SEQ_LT(start, edge) ? edge - start : 0;
}

static bool send_new(struct flow *f, uint32_t bytes, const struct path *path, uint64_t now_us)
{
    struct run *run = scoreboard_append(&f->board, f->pcb->snd_nxt, f->pcb->snd_nxt + bytes);
    if (!run)
        return false;
    f->pcb->snd_nxt = run->end;
    if (bytes < path->mss)
        f->small_end = run->end;
    transmit(f, run, path, now_us);
    return true;
}

static bool send_again(struct flow *f, struct run *run, uint32_t bytes, const struct path *path, uint64_t now_us)
{
    if (!scoreboard_cut(&f->board, run, run->start + bytes))
        return false;
    run->resent = true;
    transmit(f, run, path, now_us);
    return true;
}

/* Nagle's algorithm in Minshall's form: only a small segment holds back the next one. */
static bool waits_for_more(const struct flow *f, uint32_t bytes, uint32_t mss)
{
    return bytes < mss && !(f->pcb->flags & (TF_NODELAY | TF_FIN)) && TCP_SEQ_GT(f->small_end, f->pcb->lastack);
}

static __attribute__((noinline)) enum sending send_frame(struct flow *f, uint32_t link, bool others_wait,
                                                         uint64_t now_us)
{
    const struct tcp_pcb *pcb = f->pcb;
    struct run *lost = f->board.bytes[LOST] ? f->board.first : NULL;
    while (lost && lost->fate != LOST)
        lost = lost->next;
    const uint32_t start = lost ? lost->start : pcb->snd_nxt, waiting = (lost ? lost->end : pcb->snd_lbb) - start;
    const struct path path = path_of(pcb);
    const uint32_t allowed = recovery_allowance(f, now_us), offered = window_from(pcb, start);
    uint32_t bytes = LWIP_MIN(LWIP_MIN(waiting, path.frame_bytes), LWIP_MIN(allowed, offered));
    if (bytes < waiting && (bytes > path.mss || f->board.bytes[IN_FLIGHT])) /* an acknowledgement will allow more */
        bytes -= bytes % path.mss;
    if (!bytes || (!lost && waits_for_more(f, bytes, path.mss)))
        return SENT_NOTHING;
    const bool is_bulk = flow_queued(pcb) > path.mss;
    if (path.uses_nic && ((is_bulk && others_wait) || !card_has_space(link, is_bulk ? TRAFFIC_BULK : TRAFFIC_USUAL)))
        return NIC_IS_BUSY;
    const bool sent = lost ? send_again(f, lost, bytes, &path, now_us) : send_new(f, bytes, &path, now_us);
    return sent ? SENT_FRAME : SENT_NOTHING;
}

enum sending sender_next(struct flow *f, uint32_t link, bool others_wait, uint64_t now_us)
{
    const bool has_data = f->board.bytes[LOST] || f->pcb->snd_nxt != f->pcb->snd_lbb;
    return has_data ? send_frame(f, link, others_wait, now_us) : SENT_NOTHING;
}

bool sender_probe(struct flow *f, uint64_t now_us)
{
    const struct path path = path_of(f->pcb);
    const uint32_t fresh = LWIP_MIN(f->pcb->snd_lbb - f->pcb->snd_nxt, path.mss);
    if (fresh && fresh <= window_from(f->pcb, f->pcb->snd_nxt) && send_new(f, fresh, &path, now_us))
        return false;
    struct run *last = NULL;
    for (struct run *run = f->board.first; run; run = run->next)
        if (run->fate != SACKED)
            last = run;
    if (last && last->end - last->start > path.mss)
        last = scoreboard_cut(&f->board, last, last->end - path.mss) ? last->next : NULL;
    return last && send_again(f, last, path.mss, &path, now_us);
}
