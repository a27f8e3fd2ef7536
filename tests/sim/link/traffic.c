/* What was sent, and what may arrive. */
#include "sim.h"

#define DATAGRAMS 100000u /* of a seed */
#define BURST     200u    /* messages: more than there is room for among the events */

/* A datagram is this alone, on a channel that is none. */
struct head {
    uint64_t secret;
    uint32_t session; /* a number over all, so a later one has a higher */
    uint32_t number, bytes, log;
    uint16_t from, to, channel, boot;
};

static uint32_t last_session, last_datagram;
static bool datagrams_seen[DATAGRAMS];
static struct sender { /* by from and to */
    uint32_t own;      /* the sender's number of the session; 0: none yet */
    uint32_t session, next[LINK_CHANNELS];
    uint32_t queued[LINK_CHANNELS];     /* bytes, if none was acknowledged */
    uint64_t moved_ns[LINK_CHANNELS];   /* since then */
    uint32_t ended, end[LINK_CHANNELS]; /* the last one that ended, and what did not leave in it */
} senders[NODES][NODES];
static struct receiver { /* by to and from */
    uint32_t own, session, next[LINK_CHANNELS];
    uint64_t arrived_ns[LINK_CHANNELS];
} receivers[NODES][NODES];
static uint64_t stalls[NODES]; /* that were looked into */

static void fill(const struct head *h, uint8_t *to)
{
    memcpy(to, h, sizeof(*h));
    for (uint32_t i = sizeof(*h); i < h->bytes; i++)
        to[i] = (uint8_t)(h->number * 31 + h->channel * 7 + i * 13);
}

static struct head check_whole(uint32_t from, uint32_t to, const struct link_event *event)
{
    static uint8_t expected[LINK_MESSAGE_MAX];
    struct head h = {0};
    memcpy(&h, event->data, event->bytes < sizeof(h) ? event->bytes : sizeof(h));
    uint32_t channel = event->kind == LINK_DATAGRAM ? LINK_CHANNELS : event->channel;
    MUST(h.secret == SECRET && h.from == from && h.to == to && h.channel == channel && h.bytes == event->bytes,
         "node %u gets what %u did not send it", to, from);
    fill(&h, expected);
    MUST(!memcmp(expected, event->data, h.bytes), "node %u gets an altered message", to);
    return h;
}

/* No two of the receiver's sessions are one of the sender's, nor the other way round. */
static void check_session(const struct head *h, uint32_t own)
{
    struct receiver *r = &receivers[h->to][h->from];
    struct link_peer_view view = view_of(h->to, h->from);
    if (r->own != own && h->session > r->session)
        *r = (struct receiver){.own = own, .session = h->session};
    MUST(r->own == own && r->session == h->session, "node %u gets something of another session", h->to);
    MUST(view.identity.log_id[0] == h->log && view.identity.boot_id[1] == h->boot,
         "node %u takes %u for another log or boot than it is", h->to, h->from);
}

static void take_arrival(struct node *n, uint32_t from, const struct link_event *event)
{
    struct head h = check_whole(from, n->index, event);
    const struct sender *s = &senders[from][h.to];
    check_session(&h, event->session);
    if (event->kind == LINK_DATAGRAM) {
        MUST(h.number < last_datagram && !datagrams_seen[h.number], "node %u gets a datagram twice", h.to);
        datagrams_seen[h.number] = true;
        total.datagrams++;
        return;
    }
    MUST(h.number == receivers[h.to][from].next[h.channel]++, "node %u gets message %u out of turn", h.to, h.number);
    MUST(h.session != s->ended || h.number < s->end[h.channel], "node %u gets what was said not to be sent", h.to);
    receivers[h.to][from].arrived_ns[h.channel] = net.now_ns;
    total.arrived++;
}

/* For half of a stall's time nothing of a channel was acknowledged, or nothing came of one that owes something; what a
 * sender owed in a session that it has left is not kept. */
static bool has_waited(uint32_t node, uint32_t other, uint32_t channel)
{
    const struct sender *out = &senders[node][other], *in = &senders[other][node];
    const struct receiver *r = &receivers[node][other];
    bool owed = r->session == in->session ? r->next[channel] < in->next[channel] : in->next[channel] || in->ended;
    return (out->queued[channel] && is_over(out->moved_ns[channel], STALL_MS / 2)) ||
           (owed && is_over(r->arrived_ns[channel], STALL_MS / 2));
}

static void check_stall(const struct node *n)
{
    struct link_statistics s;
    link_statistics(n->l, &s);
    bool right = s.stalls == stalls[n->index];
    for (uint32_t other = 0; other < net.node_count; other++)
        for (uint32_t c = 0; c < LINK_CHANNELS; c++)
            right = right || has_waited(n->index, other, c);
    MUST(right, "node %u says that a channel stands still, and all move", n->index);
    stalls[n->index] = s.stalls;
}

static void take_end(struct node *n, uint32_t with, const struct link_event *event)
{
    struct sender *s = &senders[n->index][with];
    const struct receiver *r = &receivers[with][n->index];
    say("node %u: session with %u ended", n->index, with);
    check_stall(n);
    if (s->own != event->session)
        return;
    s->ended = s->session;
    for (uint32_t c = 0; c < LINK_CHANNELS; c++) {
        s->end[c] = event->unsent_from[c];
        MUST(s->end[c] <= s->next[c] && (r->session != s->session || r->next[c] <= s->end[c]),
             "node %u is told that it did not send what has arrived", n->index);
        total.unsent += s->next[c] - s->end[c];
    }
}

static struct sender *sender_now(uint32_t from, uint32_t to)
{
    struct sender *s = &senders[from][to];
    if (s->own == net.nodes[from].session[to])
        return s;
    s->own = net.nodes[from].session[to];
    s->session = ++last_session;
    memset(s->next, 0, sizeof(s->next));
    memset(s->queued, 0, sizeof(s->queued));
    return s;
}

static struct head head_of(uint32_t from, uint32_t to, uint32_t channel, uint32_t number, uint32_t bytes)
{
    return (struct head){SECRET,  senders[from][to].session, number, bytes, net.log_id[from], from, to,
                         channel, net.nodes[from].boot};
}

static void send_message(uint32_t from, uint32_t to, uint32_t channel, uint32_t bytes)
{
    static uint8_t message[LINK_MESSAGE_MAX];
    struct sender *s = sender_now(from, to);
    struct head h = head_of(from, to, channel, s->next[channel], bytes);
    uint32_t number;
    fill(&h, message);
    if (network_send(from, to, channel, message, bytes, &number) != E_OK)
        return;
    MUST(number == s->next[channel]++, "node %u is told a wrong number of its message", from);
    if (!s->queued[channel])
        s->moved_ns[channel] = net.now_ns;
    s->queued[channel] += bytes;
    total.sent++;
}

void traffic_send(void)
{
    uint32_t from = below(net.node_count), to = other_than(from), channel = below(LINK_CHANNELS), kind = below(100);
    uint32_t most = kind < 80 ? 300 : kind < 98 ? 5000 : LINK_MESSAGE_MAX;
    struct node *n = &net.nodes[from];
    if (n->asleep || !n->session[to])
        return;
    send_message(from, to, channel, sizeof(struct head) + below(most - sizeof(struct head) + 1));
    for (uint32_t i = 0; kind == 0 && i < BURST; i++)
        send_message(from, to, channel, sizeof(struct head));
    CHECK(last_datagram < DATAGRAMS);
    struct head h = head_of(from, to, LINK_CHANNELS, last_datagram++, sizeof(h));
    link_send_datagram(n->l, n->peer[to], n->session[to], &h, sizeof(h));
}

void traffic_beat(uint32_t from, uint32_t to)
{
    send_message(from, to, LINK_RAFT, sizeof(struct head));
}

uint32_t traffic_beats_in_flight(uint32_t from, uint32_t to)
{
    const struct sender *s = sender_now(from, to);
    const struct receiver *r = &receivers[to][from];
    return s->next[LINK_RAFT] - (r->session == s->session ? r->next[LINK_RAFT] : 0);
}

/* Each of the two looks that find a stall may be late by a sleep that was too short to end the session. */
void traffic_check(uint32_t from, uint32_t to)
{
    struct sender *s = sender_now(from, to);
    struct link_peer_view view = view_of(from, to);
    for (uint32_t c = 0; c < LINK_CHANNELS; c++) {
        if (!s->queued[c] || s->queued[c] != view.queued_bytes[c])
            s->moved_ns[c] = net.now_ns;
        s->queued[c] = view.queued_bytes[c];
        if (is_over(s->moved_ns[c], 2 * (STALL_MS + SILENCE_MS)))
            fail(NOT_LIVE, "a channel from node %u to %u stands still, and its session goes on", from, to);
    }
}

bool traffic_has_arrived(uint32_t from, uint32_t to)
{
    const struct sender *s = sender_now(from, to);
    const struct receiver *r = &receivers[to][from];
    bool all = true;
    for (uint32_t c = 0; c < LINK_CHANNELS; c++)
        all = all && (s->next[c] == 0 || (r->session == s->session && r->next[c] == s->next[c]));
    return all;
}

void traffic_forget(uint32_t node)
{
    for (uint32_t i = 0; i < NODES; i++)
        senders[node][i].own = receivers[node][i].own = 0;
    stalls[node] = 0;
}

void traffic_begin(void)
{
    memset(senders, 0, sizeof(senders));
    memset(receivers, 0, sizeof(receivers));
    memset(datagrams_seen, 0, sizeof(datagrams_seen));
    last_session = last_datagram = 0;
    for (uint32_t i = 0; i < net.node_count; i++) {
        net.nodes[i].message = take_arrival;
        net.nodes[i].ended = take_end;
    }
}
