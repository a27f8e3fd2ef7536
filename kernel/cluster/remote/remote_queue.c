/* Messages that wait for the cluster thread to hand them to the link. */
#include "remote_private.h"

#define HEADER_ROOM      512u /* the longest message without inline bytes and data */
#define RELEASE_DELAY_NS 2000000ull

static size_t size_of(const struct remote_message *m)
{
    size_t bytes = HEADER_ROOM;
    if (m->kind == REMOTE_CANCEL || m->kind == REMOTE_INTERRUPT || m->kind == REMOTE_SIGNAL ||
        m->kind == REMOTE_RELEASE)
        return REMOTE_SPARE_BYTES;
    if (m->kind == REMOTE_CALL || m->kind == REMOTE_ANSWER || m->kind == REMOTE_REPLY)
        bytes += TAG_BYTES(m->tag) + m->data_bytes + (m->written ? lent_map_bytes(m->data_bytes) : 0);
    return bytes;
}

static struct remote_queued *refused(struct remote_peer *p, bool always)
{
    if (!always || !p->up || p->broken)
        return NULL;
    klog_warning("cluster: the send queue to node %u is full; closing the link", p->node);
    p->broken = true;
    remote_wake_thread(p);
    return NULL;
}

static void wake_for_releases(struct timer *timer)
{
    remote_wake_thread(container_of(timer, struct remote_peer, release_delay));
}

/* A release is usually followed by a call or an answer, and waits briefly to share its frame. */
static struct remote_queued *append(struct remote_peer *p, struct remote_queued *q, enum remote_kind kind)
{
    if (kind != REMOTE_RELEASE) {
        if (p->release_delay.armed)
            timer_disarm(&p->release_delay);
        remote_wake_thread(p);
    } else if (list_empty(&p->queue)) {
        timer_arm(&p->release_delay, time_now_ns() + RELEASE_DELAY_NS, wake_for_releases);
    }
    list_append(&p->queue, &q->node);
    p->queued_bytes += q->room;
    return q;
}

/* NULL: no session, or no memory. */
static struct remote_queued *try(struct remote_peer *p, const struct remote_message *m)
{
    size_t room = size_of(m);
    struct remote_queued *q = p->up ? remote_alloc(sizeof *q + room) : NULL;
    if (!q)
        return NULL;
    q->room = room;
    q->data = (uint8_t *)(q + 1);
    q->bytes = remote_encode(m, q->data, room);
    assert(q->bytes > 0);
    return append(p, q, m->kind);
}

static bool is_spare(const struct remote_peer *p, const struct remote_queued *q)
{
    return (uintptr_t)q >= (uintptr_t)p->spares && (uintptr_t)q < (uintptr_t)(p->spares + REMOTE_SPARES);
}

static struct remote_queued *try_spare(struct remote_peer *p, const struct remote_message *m)
{
    struct remote_spare *s = p->spares;
    while (s < p->spares + REMOTE_SPARES && s->queued.data)
        s++;
    size_t bytes = s < p->spares + REMOTE_SPARES ? remote_encode(m, s->data, sizeof s->data) : 0;
    if (!p->up || !bytes)
        return NULL;
    s->queued = (struct remote_queued){.bytes = bytes, .room = sizeof s->data, .data = s->data};
    return append(p, &s->queued, m->kind);
}

struct remote_queued *remote_enqueue(struct remote_peer *p, const struct remote_message *m, bool always)
{
    if (always && p->vital_bytes >= REMOTE_QUEUE_MOST)
        return refused(p, always);
    struct remote_queued *q = try(p, m);
    if (!q && always)
        q = try_spare(p, m);
    if (!q)
        return refused(p, always);
    q->vital = always;
    p->vital_bytes += always ? q->room : 0;
    return q;
}

bool remote_enqueue_answer(struct remote_peer *p, const struct remote_message *m)
{
    bool queued = try(p, m) != NULL;
    if (!queued)
        remote_unexport(p, m->handles, TAG_HANDLES(m->tag));
    return queued;
}

static void forget(struct remote_queued *q)
{
    if (q->call)
        q->call->queued = NULL;
    if (q->signal)
        q->signal->signal = NULL;
    q->call = NULL;
    q->signal = NULL;
}

static void release(struct remote_peer *p, struct remote_queued *q)
{
    forget(q);
    if (p->queued_bytes >= REMOTE_QUEUE_BYTES)
        remote_capacity_grew(p);
    p->queued_bytes -= q->room;
    p->vital_bytes -= q->vital ? q->room : 0;
    if (is_spare(p, q))
        q->data = NULL;
    else
        remote_free(q, sizeof *q + q->room);
}

void remote_dequeue(struct remote_peer *p, struct remote_queued *q)
{
    list_remove(&q->node);
    release(p, q);
}

void remote_queue_clear(struct remote_peer *p)
{
    for (struct list *node; (node = list_pop(&p->queue)) != NULL;)
        release(p, container_of(node, struct remote_queued, node));
    if (p->fetched)
        release(p, p->fetched);
    p->fetched = NULL;
}

const uint8_t *remote_next_outgoing(uint32_t node, size_t *bytes_out)
{
    struct remote_peer *p = remote_peer_get(node);
    *bytes_out = 0;
    if (!p || !p->up)
        return NULL;
    if (p->broken)
        return (const uint8_t *)"";
    remote_calls_admit(p);
    if (!p->fetched) {
        struct list *first = p->release_delay.armed ? NULL : list_pop(&p->queue);
        if (!first)
            return NULL;
        p->fetched = container_of(first, struct remote_queued, node);
        forget(p->fetched);
    }
    *bytes_out = p->fetched->bytes;
    return p->fetched->data;
}

void remote_outgoing_sent(uint32_t node)
{
    struct remote_peer *p = remote_peer_get(node);
    assert(p);
    if (p->fetched) /* the session may have ended meanwhile */
        release(p, p->fetched);
    p->fetched = NULL;
}
