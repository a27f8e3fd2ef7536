/* Counts the frames and bytes in a transmit ring that completes in order. */
#pragma once

#include <driver/netdev.h>

enum { SEND_QUEUE_ENTRIES = 128 };

struct send_queue {
    uint32_t queued, sent;                     /* running counts of frames */
    uint32_t bytes_before[SEND_QUEUE_ENTRIES]; /* a running count at each frame, up to the next one to be queued */
};

static inline uint32_t send_queue_bytes(const struct send_queue *q)
{
    return q->bytes_before[q->queued % SEND_QUEUE_ENTRIES] - q->bytes_before[q->sent % SEND_QUEUE_ENTRIES];
}

static inline bool send_queue_has_space(const struct send_queue *q)
{
    return q->queued - q->sent < SEND_QUEUE_ENTRIES - 1 && send_queue_bytes(q) < NETDEV_QUEUED_BYTES_MAX;
}

/* Returns the frame's running number. */
static inline uint32_t send_queue_add(struct send_queue *q, uint32_t bytes)
{
    q->bytes_before[(q->queued + 1) % SEND_QUEUE_ENTRIES] = q->bytes_before[q->queued % SEND_QUEUE_ENTRIES] + bytes;
    return q->queued++;
}
