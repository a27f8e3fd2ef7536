/* A connection's queue of bytes to send. They stay until they are acknowledged. */
#include <base/assert.h>
#include <string.h>

#include "../interface/send_pool.h"
#include "state.h"

enum { BLOCK_BYTES_MAX = 64 * 1024, SHARED_BYTES_MIN = 16 * 1024 };

struct queue_block {
    struct queue_block *next;
    uint32_t start, bytes, capacity;
    uint8_t *data; /* it follows the block, or is in the driver's pool */
};

static struct queue_block *new_block(uint32_t start, uint32_t capacity)
{
    struct queue_block *block = heap_allocate(sizeof *block + capacity);
    if (block)
        *block = (struct queue_block){.start = start, .capacity = capacity, .data = (uint8_t *)(block + 1)};
    return block;
}

static void add_block(struct queue *q, struct share *payer, struct queue_block *block)
{
    *(q->last ? &q->last->next : &q->first) = block;
    q->last = block;
    share_charge(payer, sizeof *block + block->capacity);
}

static void free_block(struct queue_block *block)
{
    send_pool_return(block->data);
    heap_free(block);
}

uint32_t flow_queued(const struct tcp_pcb *pcb)
{
    return pcb->snd_lbb - pcb->lastack;
}

/* After a loss, nothing is acknowledged for two round trips. */
uint32_t flow_queue_limit(const struct tcp_pcb *pcb)
{
    const struct congestion *c = &flow_of(pcb)->congestion;
    const uint32_t useful = 3 * LWIP_MIN(LWIP_MAX(c->window, c->peak), pcb->snd_wnd_max);
    return LWIP_MAX(TCP_BASE_SEND_BYTES, LWIP_MIN(useful, window_limit(share_is_tight(flow_of(pcb)->payer)) / 2 * 3));
}

err_t flow_write(struct tcp_pcb *pcb, uint32_t bytes, flow_fill *fill, const void *context)
{
    struct queue *q = &flow_of(pcb)->queue;
    struct queue_block *block = q->last;
    ASSERT(bytes > 0 && !(pcb->flags & TF_FIN));
    if (!block || block->capacity - block->bytes < bytes) { /* blocks grow with the backlog */
        const uint32_t capacity = LWIP_MAX(bytes, LWIP_MIN(2 * flow_queued(pcb), BLOCK_BYTES_MAX));
        block = new_block(pcb->snd_lbb, capacity);
        if (!block)
            return E_FULL;
        if (capacity >= SHARED_BYTES_MIN && sender_uses_nic(pcb))
            send_pool_borrow(&block->data, capacity);
    }
    const err_t err = fill(context, block->data + block->bytes, bytes);
    if (err != E_OK) {
        if (block != q->last)
            free_block(block);
        return err;
    }
    if (block != q->last)
        add_block(q, flow_of(pcb)->payer, block);
    block->bytes += bytes;
    pcb->snd_lbb += bytes;
    tcp_output(pcb);
    return E_OK;
}

static inline uint32_t peek(struct queue *q, uint32_t sequence, const uint8_t **bytes_out)
{
    struct queue_block *block = q->recent && TCP_SEQ_LEQ(q->recent->start, sequence) ? q->recent : q->first;
    while (block && sequence - block->start >= block->bytes)
        block = block->next;
    if (!block)
        return 0;
    q->recent = block;
    *bytes_out = block->data + (sequence - block->start);
    return block->start + block->bytes - sequence;
}

uint32_t flow_peek(const struct tcp_pcb *pcb, uint32_t sequence, const uint8_t **bytes_out)
{
    return peek(&flow_of(pcb)->queue, sequence, bytes_out);
}

void queue_release(struct queue *q, struct share *payer, uint32_t sequence)
{
    while (q->first && TCP_SEQ_LEQ(q->first->start + q->first->bytes, sequence)) {
        struct queue_block *block = q->first;
        q->first = block->next;
        if (q->recent == block)
            q->recent = NULL;
        if (q->last == block)
            q->last = NULL;
        share_refund(payer, sizeof *block + block->capacity);
        free_block(block);
    }
}

/* ---- backlogs ---- */

err_t flow_backlog_append(struct flow_backlog *b, struct share *payer, const void *bytes, uint32_t count)
{
    struct queue_block *block = b->queue.last;
    if (!block || block->capacity - block->bytes < count) {
        block = new_block(b->end, LWIP_MAX(count, LWIP_MIN(b->end - b->start, BLOCK_BYTES_MAX)));
        if (!block)
            return E_FULL;
        add_block(&b->queue, payer, block);
    }
    memcpy(block->data + block->bytes, bytes, count);
    block->bytes += count;
    b->end += count;
    return E_OK;
}

uint32_t flow_backlog_peek(struct flow_backlog *b, uint32_t offset, const uint8_t **bytes_out)
{
    return peek(&b->queue, offset, bytes_out);
}

void flow_backlog_free(struct flow_backlog *b, struct share *payer)
{
    queue_release(&b->queue, payer, b->end);
    *b = (struct flow_backlog){0};
}

void flow_write_backlog(struct tcp_pcb *pcb, struct flow_backlog *b, uint32_t offset)
{
    struct queue *q = &flow_of(pcb)->queue;
    ASSERT(offset - b->start <= b->end - b->start && !(pcb->flags & TF_FIN));
    queue_release(&b->queue, flow_of(pcb)->payer, offset);
    struct queue_block *first = b->queue.first;
    if (first) {
        const uint32_t skipped = offset - first->start;
        first->bytes -= skipped;
        first->start = offset;
        memmove(first->data, first->data + skipped, first->bytes);
        for (struct queue_block *block = first; block; block = block->next)
            block->start += pcb->snd_lbb - offset;
        *(q->last ? &q->last->next : &q->first) = first;
        q->last = b->queue.last;
        pcb->snd_lbb += b->end - offset;
    }
    *b = (struct flow_backlog){0};
    tcp_output(pcb);
}
