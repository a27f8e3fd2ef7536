/* What the files of this folder share. Positions are sequence numbers, and a FIN counts as a byte. */
#pragma once

#include "flow.h"

#include <os/log.h>
#include <port/heap.h>
#include <port/timer.h>

struct range {
    uint32_t start, end;
};

/* What a received segment said, kept while lwIP processes it. */
struct arrival {
    uint32_t sequence, acknowledged, bytes, window, window_before, sack_count;
    struct range sacks[4], duplicate; /* in ascending order; bytes that the peer got twice */
    bool needs_answer, needs_no_answer;
};

/* ---- queue.c: the bytes that are not acknowledged ---- */

/* Frees the blocks that end at or before `sequence`. */
void queue_release(struct queue *q, struct share *payer, uint32_t sequence);

/* ---- scoreboard.c: what became of the bytes that were sent ---- */

enum fate { IN_FLIGHT, LOST, SACKED, FATES };

/* Adjacent bytes that were last sent together. */
struct run {
    struct run *next;
    uint32_t start, end;
    uint64_t sent_us;
    uint32_t serial; /* of that transmission */
    uint8_t fate;
    bool resent;
};

/* The runs cover everything from the first unacknowledged byte to snd_nxt, in order. */
struct scoreboard {
    struct run *first, *last;
    uint32_t count, serial, bytes[FATES];
};

struct run *scoreboard_append(struct scoreboard *b, uint32_t start, uint32_t end); /* NULL: no memory */
/* Makes `run` end no later than `end`; the rest becomes a run of its own. False: no memory. */
bool scoreboard_cut(struct scoreboard *b, struct run *run, uint32_t end);
void scoreboard_mark(struct scoreboard *b, struct run *run, enum fate fate);
void scoreboard_join_next(struct scoreboard *b, struct run *run); /* which gets the fate of `run` */
void scoreboard_release(struct scoreboard *b, uint32_t sequence);

/* ---- congestion.c: all sizes are in bytes ---- */

struct congestion {
    uint32_t mss, window, threshold;
    uint32_t peak, reno_window, peak_ms; /* the curve returns to `peak` after peak_ms */
    uint64_t elapsed_us, credit, reno_credit;
};

void congestion_start(struct congestion *c, uint32_t mss);
void congestion_grow(struct congestion *c, uint32_t delivered, uint64_t elapsed_us, uint32_t round_trip_us);
void congestion_reduce(struct congestion *c); /* sets `threshold`; the caller brings the window there */
void congestion_after_idle(struct congestion *c, uint64_t timeouts);

/* ---- recovery.c ---- */

enum phase { PHASE_OPEN, PHASE_RECOVERY, PHASE_TIMEOUT };
enum alarm { ALARM_TIMEOUT, ALARM_PROBE, ALARM_REORDER };

struct recovery {
    enum phase phase;
    enum alarm alarm;
    uint64_t alarm_us, progress_us; /* progress_us: the retransmission timeout counts from then */
    uint64_t grown_us;
    uint32_t unacknowledged;                               /* the first such byte */
    uint32_t smooth_us, variation_us, least_us, latest_us; /* round trips */
    uint32_t newest_serial, newest_end, highest_end;       /* of what was delivered */
    uint32_t reorder_quarters, reorder_round;              /* of a round trip; 0: no reordering was seen */
    uint32_t duplicates, backoff, unanswered, repeated_segments;
    uint32_t limited_until; /* the congestion window held back data when this was the next byte to send */
    uint32_t probe_end;
    bool has_probed, probe_repeated;
    struct { /* the latest reduction of the congestion window */
        struct range range;
        struct congestion before;
        uint32_t delivered, sent, repeated;
        bool may_undo;
    } episode;
};

/* ---- window.c ---- */

struct window {
    uint32_t size, unread;
    uint32_t offered; /* lwIP's rcv_wnd, and what it has accepted but not handed over */
    uint32_t read;    /* since round_us */
    uint64_t round_us;
};

struct flow {
    struct timer timer; /* first: its callback converts the pointer */
    struct tcp_pcb *pcb;
    struct flow *next, **link;
    struct flow_list *list; /* that it is in, or NULL */
    struct share *payer;    /* NULL during the handshake */
    bool established;
    uint64_t sent_us, ack_us; /* when data or the SYN was last sent; when a delayed acknowledgement is due */
    uint32_t small_end;       /* of the latest segment that was not full */
    struct queue queue;
    struct scoreboard board;
    struct congestion congestion;
    struct recovery recovery;
    struct window window;
};

enum { FLOW_ARGUMENT, BINDING_ARGUMENT };

static inline struct flow *flow_of(const struct tcp_pcb *pcb)
{
    return pcb->ext_args[FLOW_ARGUMENT].data;
}

void recovery_start(struct flow *f, uint64_t now_us);
void recovery_acknowledged(struct flow *f, const struct arrival *a, uint64_t now_us);
uint32_t recovery_allowance(struct flow *f, uint64_t now_us); /* what the congestion window lets out */
void recovery_sent(struct flow *f, struct run *run, uint64_t now_us);
void recovery_set_alarm(struct flow *f, uint64_t now_us); /* after sending */
bool recovery_alarm(struct flow *f, uint64_t now_us);     /* false: the peer is given up */

void window_start(struct flow *f);
void window_before_input(struct flow *f);
uint32_t window_limit(bool is_tight);

/* ---- sender.c ---- */

enum sending { SENT_NOTHING, SENT_FRAME, NIC_IS_BUSY };

bool sender_uses_nic(const struct tcp_pcb *pcb);
/* Sends one frame. While `others_wait` for its link, only a connection without bulk data passes them. */
enum sending sender_next(struct flow *f, uint32_t link, bool others_wait, uint64_t now_us);
bool sender_probe(struct flow *f, uint64_t now_us); /* one segment beyond the congestion window; true: a repeated one */

/* ---- arrival.c ---- */

/* Looks at a segment before lwIP does. False: it is to be dropped. */
bool arrival_inspect(struct tcp_pcb *pcb, const struct tcp_hdr *header, uint32_t option_bytes, uint32_t data_bytes,
                     struct arrival *out);
