#include "lease.h"

#include <string.h>

/* ---- the leader ---- */

uint64_t lease_renew_ns(const struct tables *t)
{
    uint64_t interval_ns = tables_lease_ns(t) / 5 * 2;
    return interval_ns < LEASE_RENEW_NS ? interval_ns : LEASE_RENEW_NS;
}

uint64_t lease_renew_over(const struct tables *t, uint64_t round_trip_ns)
{
    const uint64_t interval_ns = lease_renew_ns(t);
    if (round_trip_ns > tables_lease_ns(t) / 20)
        return interval_ns / 2;
    return interval_ns;
}

void lease_clock_follow(struct lease_clock *clock, const struct tables *t, uint64_t now_ns)
{
    if (clock->begun && clock->base_ns == tables_time_ns(t))
        return;
    *clock = (struct lease_clock){.begun = true, .since_ns = now_ns, .base_ns = tables_time_ns(t)};
}

/* After a long time without a leader, who is there gets time to be heard. The very first begins time: at 1, since a
 * time of 0 is none to count from. */
void lease_clock_begin(struct lease_clock *clock, const struct tables *t, uint64_t now_ns)
{
    lease_clock_follow(clock, t, now_ns);
    if (now_ns - clock->since_ns > lease_renew_ns(t))
        clock->since_ns = now_ns - lease_renew_ns(t);
    if (tables_time_ns(t) == 0)
        *clock = (struct lease_clock){.begun = true, .since_ns = now_ns, .base_ns = 1};
}

uint64_t lease_clock_now(struct lease_clock *clock, const struct tables *t, uint64_t now_ns)
{
    uint64_t elapsed = now_ns - clock->since_ns, known = tables_time_ns(t);
    if (known > clock->base_ns + elapsed)
        clock->base_ns = known - elapsed;
    return clock->base_ns + elapsed;
}

void lease_renewal(const struct tables *t, const struct node_set *present, uint64_t cluster_ns, struct tables_op *op)
{
    *op = (struct tables_op){.kind = TABLES_RENEW, .renew = {.now_ns = cluster_ns, .renewed = *present}};
    node_set_intersect(&op->renew.renewed, &tables_node_sets(t)->live);
    if (!node_set_fits_mask(&op->renew.renewed))
        op->kind = TABLES_RENEW_WIDE;
}

/* The end of its lease, unless it is renewed; UINT64_MAX: it has none that may end. */
static uint64_t end_of_lease(const struct tables *t, const struct node_set *present, uint32_t number)
{
    const struct tables_node *row = tables_node(t, number);
    return row && row->live && !node_set_has(present, number) ? tables_lease_end(t, row) : UINT64_MAX;
}

uint64_t lease_renew_after(const struct tables *t, const struct node_set *present, uint64_t cluster_ns)
{
    uint64_t after = lease_renew_ns(t);
    EACH_NODE_OF (i, &tables_node_sets(t)->live) {
        uint64_t end = end_of_lease(t, present, i);
        if (end > cluster_ns && end - cluster_ns < after)
            after = end - cluster_ns;
    }
    return after;
}

uint32_t lease_expiry(const struct tables *t, const struct node_set *present, uint64_t cluster_ns, uint64_t term,
                      uint32_t after, struct tables_op *op)
{
    for (const struct tables_node *row = tables_node_after(t, after); row; row = tables_node_after(t, row->number)) {
        const uint32_t i = row->number;
        if (end_of_lease(t, present, i) > cluster_ns)
            continue;
        *op = (struct tables_op){.kind = TABLES_EXPIRE, .expire = {.node = i, .renewal = row->renewal, .term = term}};
        memcpy(op->expire.boot_id, row->boot_id, sizeof(op->expire.boot_id));
        return i;
    }
    return 0;
}

/* ---- who relies on one ---- */

static uint64_t end_of(uint64_t stamp_ns, uint64_t length_ns)
{
    return stamp_ns + length_ns - length_ns / 1000000 * LEASE_DRIFT_PPM - LEASE_MARGIN_NS;
}

void lease_note(struct lease *lease, uint64_t index, uint64_t term, uint64_t stamp_ns)
{
    lease->notes[lease->noted++ % LEASE_NOTES] = (struct lease_note){index, term, stamp_ns};
}

void lease_stands(struct lease *lease, uint64_t index, uint64_t term, uint64_t length_ns)
{
    for (uint32_t i = 0; i < LEASE_NOTES; i++) {
        const struct lease_note *note = &lease->notes[i];
        if (note->index == index && note->term == term && end_of(note->stamp_ns, length_ns) > lease->until_ns)
            lease->until_ns = end_of(note->stamp_ns, length_ns);
    }
}
