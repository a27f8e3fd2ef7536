/* The wires: delay, loss, duplication, reordering, cuts (also one way). */
#include "sim.h"

static uint64_t draw_delay(void)
{
    bool slow = w.formed && !w.calm && rng_chance(w.p.slow_packet);
    w.s.slowed += slow;
    if (slow)
        return rng_below(w.p.slow_packet_ns + 1);
    return rng_between(w.p.delay_low_ns, w.p.delay_high_ns);
}

static void deliver_later(const struct machine *from, const struct machine *to, const void *bytes, size_t count)
{
    void *copy = malloc(count);
    memcpy(copy, bytes, count);
    uint64_t delay = draw_delay() + w.distance_ns[from->number] + w.distance_ns[to->number];
    uint64_t *newest = &w.newest_ns[from->number][to->number];
    w.s.reordered += w.now_ns + delay < *newest;
    if (w.now_ns + delay > *newest)
        *newest = w.now_ns + delay;
    event_add(delay, EVENT_PACKET, to->number, from->number, copy, count);
}

void network_send(const struct machine *from, const struct machine *to, const void *bytes, size_t count)
{
    w.s.packets++;
    if (w.cut[from->number][to->number]) {
        w.s.cut++;
        return;
    }
    if (w.formed && !w.calm && rng_chance(w.p.loss)) {
        w.s.lost++;
        return;
    }
    deliver_later(from, to, bytes, count);
    if (!w.calm && rng_chance(w.p.duplication)) {
        w.s.duplicated++;
        deliver_later(from, to, bytes, count);
    }
}
