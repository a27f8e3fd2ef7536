/* The flow of data on a TCP connection. lwIP has the states, the handshakes and the reassembly. Through its hooks, this
 * folder decides what is sent and when, and how large the windows are.
 *
 * A flow belongs to a pcb, and so outlives its socket until all data is acknowledged. */
#pragma once

#include "../sockets/shares.h"

#include <port/lwip.h>

/* What every connection has. Both grow while the path needs more and the heap has space. */
#define TCP_BASE_WINDOW_BYTES (72u * TCP_USUAL_MSS)
#define TCP_BASE_SEND_BYTES   (132u * TCP_USUAL_MSS)

/* Call this when the handshake has ended, and before the others that take a pcb. */
void flow_establish(struct tcp_pcb *pcb, struct share *payer);
void flow_change_payer(struct tcp_pcb *pcb, struct share *payer); /* before anything is written */
/* In place of tcp_close, for a pcb in any state. */
lwip_err_t flow_close(struct tcp_pcb *pcb);
/* Sends what is due on all connections, as far as the NIC has space. False if nothing was. */
bool flows_send(void);
bool flows_wait_for_link(uint32_t link);

/* Queues `bytes` that `fill` copies. Their acknowledgement is reported to the pcb's `sent` callback. */
typedef err_t flow_fill(const void *context, void *to, uint32_t bytes);
err_t flow_write(struct tcp_pcb *pcb, uint32_t bytes, flow_fill *fill, const void *context);
uint32_t flow_queued(const struct tcp_pcb *pcb);      /* written and not acknowledged */
uint32_t flow_queue_limit(const struct tcp_pcb *pcb); /* that keeps the path full */
/* The queued bytes from a sequence number on that are adjacent in memory; 0 at the end. */
uint32_t flow_peek(const struct tcp_pcb *pcb, uint32_t sequence, const uint8_t **bytes_out);

struct queue {
    struct queue_block *first, *last, *recent;
};

/* Bytes to send that wait for a connection, between two offsets of their stream. All zero is an empty one. */
struct flow_backlog {
    struct queue queue;
    uint32_t start, end;
};

err_t flow_backlog_append(struct flow_backlog *b, struct share *payer, const void *bytes, uint32_t count);
uint32_t flow_backlog_peek(struct flow_backlog *b, uint32_t offset, const uint8_t **bytes_out); /* as flow_peek */
void flow_backlog_free(struct flow_backlog *b, struct share *payer);
/* Queues its bytes from an offset on, and empties it. That needs no memory. The flow must have the same payer. */
void flow_write_backlog(struct tcp_pcb *pcb, struct flow_backlog *b, uint32_t offset);

/* In place of tcp_recved. `unread` is what the socket holds afterwards. */
void flow_received(struct tcp_pcb *pcb, uint32_t bytes, uint32_t unread);
void flow_read(struct tcp_pcb *pcb, uint32_t bytes, uint32_t unread);
uint32_t flow_window(const struct tcp_pcb *pcb);

/* For TCP_INFO. Sizes are in bytes. */
struct flow_report {
    uint32_t round_trip_us, variation_us, timeout_us, congestion_window, threshold, in_flight, repeated_segments;
};

struct flow_report flow_report(const struct tcp_pcb *pcb);
