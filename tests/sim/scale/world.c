/* Time, events and the network. */
#include <stdarg.h>

#include "scale.h"

#define LATENCY_NS   (50 * US)
#define INTERRUPT_NS (10 * US)
#define RING_BYTES   (256u << 10)
#define RECORD_BYTES 16u /* of the ring, beside a frame */

struct event {
    uint64_t at_ns, order, life;
    enum event_kind kind;
    uint32_t number;
    struct packet *packet;
};

struct world world;
static struct event *heap;
static size_t event_count, event_capacity;

uint64_t rng(void)
{
    uint64_t z = world.random += 0x9e3779b97f4a7c15ull;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9ull;
    z = (z ^ z >> 27) * 0x94d049bb133111ebull;
    return z ^ z >> 31;
}

void fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    printf("FAILED at %.3f s: ", (double)world.now_ns / SECOND);
    vprintf(format, arguments);
    va_end(arguments);
    printf("\n0 passed, 1 failed\n");
    exit(1);
}

void base_assert_failed(const char *condition, const char *file, int line)
{
    fail("%s:%d: %s", file, line, condition);
}

static bool precedes(const struct event *a, const struct event *b)
{
    return a->at_ns != b->at_ns ? a->at_ns < b->at_ns : a->order < b->order;
}

void event_add(uint64_t at_ns, enum event_kind kind, const struct machine *m, struct packet *packet)
{
    static uint64_t order;
    const struct event e = {at_ns, order++, m->life, kind, m->number, packet};
    if (event_count == event_capacity) {
        event_capacity = 2 * event_capacity + 1024;
        heap = realloc(heap, event_capacity * sizeof(*heap));
        MUST(heap, "the host has no memory");
    }
    size_t at = event_count++;
    for (; at && precedes(&e, &heap[(at - 1) / 2]); at = (at - 1) / 2)
        heap[at] = heap[(at - 1) / 2];
    heap[at] = e;
}

static struct event take_first(void)
{
    const struct event first = heap[0], last = heap[--event_count];
    size_t at = 0;
    for (size_t child = 2 * at + 1; child < event_count; child = 2 * at + 1) {
        if (child + 1 < event_count && precedes(&heap[child + 1], &heap[child]))
            child++;
        if (!precedes(&heap[child], &last))
            break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = last;
    return first;
}

void network_send(const struct machine *from, uint32_t to, uint64_t at_ns, const void *frame, size_t bytes)
{
    if (to == LINK_BROADCAST) {
        for (uint32_t number = 1; number <= world.count; number++)
            network_send(from, number, at_ns, frame, bytes);
        return;
    }
    if (to == from->number || !world.machines[to].node || (world.loss && rng() % 1000000 < world.loss))
        return;
    if (from->is_cut_off || world.machines[to].is_cut_off)
        return;
    struct packet *p = malloc(sizeof(*p) + bytes);
    *p = (struct packet){.from = from->number, .bytes = (uint32_t)bytes};
    memcpy(p->data, frame, bytes);
    event_add(at_ns + LATENCY_NS, EVENT_PACKET, &world.machines[to], p);
}

static void receive(struct machine *m, struct packet *p)
{
    if (!m->ring) {
        m->ring_end = &m->ring;
        m->ring_bytes = 0;
    }
    if (m->ring_bytes + p->bytes + RECORD_BYTES > RING_BYTES) {
        m->costs.dropped++;
        free(p);
        return;
    }
    *m->ring_end = p;
    m->ring_end = &p->next;
    m->ring_bytes += p->bytes + RECORD_BYTES;
    machine_wake(m, world.now_ns + INTERRUPT_NS);
}

struct packet *network_take(struct machine *m)
{
    struct packet *p = m->ring;
    if (p) {
        m->ring = p->next;
        m->ring_bytes -= p->bytes + RECORD_BYTES;
    }
    return p;
}

static void deliver(const struct event *e)
{
    struct machine *m = &world.machines[e->number];
    if (e->kind == EVENT_BOOT) {
        machine_boot(m);
    } else if (e->life != m->life) {
        free(e->packet);
    } else if (e->kind == EVENT_PACKET) {
        receive(m, e->packet);
    } else if (e->kind == EVENT_DISK) {
        m->disk_is_done = true;
        machine_wake(m, world.now_ns);
    } else if (e->at_ns == m->wake_ns) {
        m->wake_ns = UINT64_MAX;
        machine_round(m);
    }
}

void run_for(uint64_t ns)
{
    const uint64_t end_ns = world.now_ns + ns;
    while (event_count && heap[0].at_ns <= end_ns) {
        const struct event e = take_first();
        world.now_ns = e.at_ns;
        deliver(&e);
    }
    world.now_ns = end_ns;
}
