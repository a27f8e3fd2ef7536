/* The ranges of ids in which the store may have forgotten something. It does not vote on a register in such a range
 * until heal/refetch.c has fetched the range from the other replicas. */
#include "store/store.h"

static bool overlap(struct doubt a, struct doubt b)
{
    return a.table == b.table && a.first <= b.last && b.first <= a.last;
}

static struct doubt span(struct doubt a, struct doubt b)
{
    return (struct doubt){a.table, smaller(a.first, b.first), larger(a.last, b.last)};
}

bool doubt_overlaps(const struct store *s, struct doubt range)
{
    for (uint32_t i = 0; i < s->state.doubt_count; i++)
        if (overlap(s->state.doubts[i], range))
            return true;
    return false;
}

/* A full list is collapsed to one range for each table. Doubting too much is safe. */
void doubt_add(struct store *s, struct doubt doubt)
{
    struct store_state *state = &s->state;
    bool full = state->doubt_count >= DOUBTS_MAX - 1;
    uint8_t kept = 0;
    doubt.first = larger(doubt.first, 1); /* 0 is no id */
    if (doubt.table == TABLE_ROSTER || doubt.first > doubt.last)
        return;
    for (uint32_t i = 0; i < state->doubt_count; i++) {
        if (overlap(state->doubts[i], doubt) || (full && state->doubts[i].table == doubt.table))
            doubt = span(doubt, state->doubts[i]);
        else
            state->doubts[kept++] = state->doubts[i];
    }
    ASSERT(kept < DOUBTS_MAX);
    state->doubts[kept] = doubt;
    state->doubt_count = kept + 1;
    s->doubts_raised++;
    store_change_state(s);
}

void doubt_everything(struct store *s)
{
    doubt_add(s, (struct doubt){TABLE_REGISTERS, 1, UINT64_MAX});
    doubt_add(s, (struct doubt){TABLE_CHUNKS, 1, UINT64_MAX});
}

/* Leaves a doubt alone if the list has no room for its two ends. */
void doubt_remove(struct store *s, struct doubt range)
{
    struct store_state *state = &s->state;
    for (uint32_t i = 0; i < state->doubt_count; i++) {
        struct doubt *doubt = &state->doubts[i];
        if (range.table != doubt->table || range.first < doubt->first || range.last > doubt->last)
            continue;
        if (range.first == doubt->first && range.last == doubt->last) {
            *doubt = state->doubts[--state->doubt_count];
        } else if (range.first == doubt->first) {
            doubt->first = range.last + 1;
        } else if (range.last == doubt->last) {
            doubt->last = range.first - 1;
        } else if (state->doubt_count < DOUBTS_MAX - 2) {
            state->doubts[state->doubt_count++] = (struct doubt){range.table, range.last + 1, doubt->last};
            doubt->last = range.first - 1;
        }
        return;
    }
}
