/* Replicated settings: the length of leases, and the counters that a restore raises. */
#include "state.h"

#define FENCE_FLOOR_END  (1ull << 63)
#define COUNTER_END      500000000000ull /* half of what TABLES_SEQUENCE_DIGITS can show */
#define FENCES_PER_ENTRY (1ull << FENCE_INDEX_SHIFT)

static bool lease_valid(uint64_t length_ns)
{
    return length_ns >= TABLES_LEASE_MIN_NS && length_ns <= TABLES_DELAY_MAX_NS;
}

bool settings_present(const struct tables *t)
{
    return t->settings.fence_offset || t->settings.lease_ns;
}

bool settings_valid(const struct settings *s)
{
    return s->fence_offset <= FENCE_FLOOR_END && s->fence_offset % FENCES_PER_ENTRY == 0 &&
           (!s->lease_ns || lease_valid(s->lease_ns));
}

uint64_t tables_lease_ns(const struct tables *t)
{
    return t->settings.lease_ns ? t->settings.lease_ns : TABLES_LEASE_NS;
}

uint64_t tables_lease_end(const struct tables *t, const struct tables_node *node)
{
    return larger(node->renewed_ns + tables_lease_ns(t), t->settings.lease_grace_ns);
}

uint64_t settings_longest_lease(const struct tables *t)
{
    return larger(tables_lease_ns(t), larger(t->settings.lease_grace_ns, t->now_ns) - t->now_ns);
}

/* A partitioned node does not learn of a shorter lease, so no lease ends before the previous length has passed. */
void settings_apply_lease(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    if (!lease_valid(op->lease.length_ns)) {
        result->err = E_RANGE;
        return;
    }
    t->settings.lease_grace_ns = t->now_ns + settings_longest_lease(t);
    t->settings.lease_ns = op->lease.length_ns;
}

uint64_t tables_next_fence(const struct tables *t)
{
    return locks_next_fence(t);
}

void settings_apply_counters(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    if (op->counters.fence >= FENCE_FLOOR_END || op->counters.sequence >= COUNTER_END ||
        op->counters.job >= COUNTER_END) {
        result->err = E_RANGE;
        return;
    }
    uint64_t next = locks_next_fence(t), wanted = (op->counters.fence / FENCES_PER_ENTRY + 1) * FENCES_PER_ENTRY;
    t->settings.fence_offset += larger(wanted, next) - next;
    t->next_sequence = larger(t->next_sequence, op->counters.sequence);
    t->next_job = larger(t->next_job, op->counters.job);
}
