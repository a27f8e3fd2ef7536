/* What lwIP does not take from a received segment: its SACKs, whether it is a duplicate, and how soon to answer it.
 * The numbers in the header are in host byte order. */
#include "state.h"

#include <base/assert.h>
#include <string.h>

enum { OPTION_SACK = 5, OPTION_HEAD_BYTES = 2 };

static bool contains(struct range outer, struct range inner)
{
    return inner.start - outer.start < inner.end - outer.start && inner.end - outer.start <= outer.end - outer.start;
}

static void take_sacks(const struct tcp_pcb *pcb, const uint8_t *at, uint32_t count, struct arrival *a)
{
    const struct range old = {a->acknowledged - 2 * TCP_WND, a->acknowledged}, sent = {pcb->lastack, pcb->snd_nxt};
    struct range blocks[LWIP_ARRAYSIZE(a->sacks)] = {0};
    ASSERT(count <= LWIP_ARRAYSIZE(blocks)); /* a header has space for no more */
    memcpy(blocks, at, count * sizeof *blocks);
    for (uint32_t i = 0; i < count; i++)
        blocks[i] = (struct range){lwip_ntohl(blocks[i].start), lwip_ntohl(blocks[i].end)};
    if (contains(old, blocks[0]) || contains(blocks[1], blocks[0]))
        a->duplicate = blocks[0];
    for (uint32_t i = 0; i < count; i++) {
        if (!contains(sent, blocks[i]))
            continue;
        uint32_t place = a->sack_count++;
        for (; place > 0 && TCP_SEQ_GT(a->sacks[place - 1].start, blocks[i].start); place--)
            a->sacks[place] = a->sacks[place - 1];
        a->sacks[place] = blocks[i];
    }
}

static void read_options(const struct tcp_pcb *pcb, const uint8_t *options, uint32_t bytes, struct arrival *a)
{
    for (uint32_t at = 0; at + OPTION_HEAD_BYTES <= bytes && options[at] != LWIP_TCP_OPT_EOL;) {
        const uint32_t length = options[at + 1];
        if (options[at] == LWIP_TCP_OPT_NOP) {
            at++;
            continue;
        }
        if (length < OPTION_HEAD_BYTES || at + length > bytes)
            return;
        if (options[at] == OPTION_SACK) {
            take_sacks(pcb, options + at + OPTION_HEAD_BYTES, (length - OPTION_HEAD_BYTES) / sizeof(struct range), a);
            return;
        }
        at += length;
    }
}

/* RFC 2883: the sender learns that it need not have slowed down. */
static void report_duplicate(struct tcp_pcb *pcb, struct range data)
{
    struct tcp_sack_range usual[LWIP_TCP_MAX_SACK_NUM], report[LWIP_TCP_MAX_SACK_NUM] = {{data.start, data.end}};
    bool is_duplicate = TCP_SEQ_LT(data.start, pcb->rcv_nxt);
    if (is_duplicate && TCP_SEQ_GT(data.end, pcb->rcv_nxt))
        report[0].right = pcb->rcv_nxt;
    for (int i = 0; i < LWIP_TCP_MAX_SACK_NUM && !is_duplicate; i++) {
        report[1] = pcb->rcv_sacks[i];
        is_duplicate = contains((struct range){report[1].left, report[1].right}, data);
    }
    if (!is_duplicate)
        return;
    memcpy(usual, pcb->rcv_sacks, sizeof usual);
    memcpy(pcb->rcv_sacks, report, sizeof report);
    (void)tcp_send_empty_ack(pcb);
    memcpy(pcb->rcv_sacks, usual, sizeof usual);
}

bool arrival_inspect(struct tcp_pcb *pcb, const struct tcp_hdr *header, uint32_t option_bytes, uint32_t data_bytes,
                     struct arrival *out)
{
    const uint8_t flags = TCPH_FLAGS(header);
    const struct range data = {header->seqno, header->seqno + data_bytes};
    const uint32_t end = data.end + ((flags & TCP_FIN) != 0);
    const bool is_ordinary = (flags & (TCP_ACK | TCP_SYN | TCP_RST)) == TCP_ACK;
    /* lwIP would queue the part beyond the window too, and fail an assertion when the gap closes. */
    if (data.start != pcb->rcv_nxt && data.start - pcb->rcv_nxt < pcb->rcv_wnd && end - pcb->rcv_nxt > pcb->rcv_wnd) {
        (void)tcp_send_empty_ack(pcb);
        return false;
    }
    *out = (struct arrival){.sequence = data.start,
                            .acknowledged = header->ackno,
                            .bytes = end - data.start,
                            .window = SND_WND_SCALE(pcb, (uint32_t)header->wnd),
                            .window_before = pcb->snd_wnd};
    out->needs_answer = data_bytes > pcb->mss || (data_bytes && pcb->ooseq);
    /* lwIP answers an acknowledgement that meets a closed window. Two such ends would never stop. */
    out->needs_no_answer =
        is_ordinary && !out->bytes && TCP_SEQ_GEQ(data.start, pcb->rcv_nxt) && !(pcb->flags & TF_ACK_NOW);
    if (!is_ordinary || !(pcb->flags & TF_SACK) || pcb->snd_nxt - header->ackno > 2 * TCP_WND)
        return true;
    read_options(pcb, (const uint8_t *)(header + 1), option_bytes, out);
    if (data_bytes && data.start != pcb->rcv_nxt)
        report_duplicate(pcb, data);
    return true;
}
