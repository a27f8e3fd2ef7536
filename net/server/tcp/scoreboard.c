/* The list of runs. Its length is limited, since the peer's SACKs decide how it is cut. Half of the limit is kept for
 * cuts, which retransmissions need. */
#include <base/assert.h>

#include "state.h"

static uint32_t run_limit(void)
{
    return heap_is_low() ? 16 : 8192;
}

static struct run *insert(struct scoreboard *b, struct run *after, struct run value)
{
    struct run *run = heap_allocate(sizeof *run);
    if (!run)
        return NULL;
    *run = value;
    *(after ? &after->next : &b->first) = run;
    if (after == b->last)
        b->last = run;
    b->count++;
    return run;
}

struct run *scoreboard_append(struct scoreboard *b, uint32_t start, uint32_t end)
{
    ASSERT(TCP_SEQ_LT(start, end) && (!b->last || b->last->end == start));
    if (b->count >= run_limit() / 2)
        return NULL;
    struct run *run = insert(b, b->last, (struct run){.start = start, .end = end, .fate = IN_FLIGHT});
    if (run)
        b->bytes[IN_FLIGHT] += end - start;
    return run;
}

bool scoreboard_cut(struct scoreboard *b, struct run *run, uint32_t end)
{
    ASSERT(TCP_SEQ_LT(run->start, end));
    if (TCP_SEQ_LEQ(run->end, end))
        return true;
    if (b->count >= run_limit() || !insert(b, run, *run))
        return false;
    run->end = run->next->start = end;
    return true;
}

void scoreboard_mark(struct scoreboard *b, struct run *run, enum fate fate)
{
    ASSERT(b->bytes[run->fate] >= run->end - run->start);
    b->bytes[run->fate] -= run->end - run->start;
    b->bytes[fate] += run->end - run->start;
    run->fate = fate;
}

void scoreboard_join_next(struct scoreboard *b, struct run *run)
{
    struct run *next = run->next;
    scoreboard_mark(b, next, run->fate);
    run->end = next->end;
    run->next = next->next;
    if (b->last == next)
        b->last = run;
    b->count--;
    heap_free(next);
}

void scoreboard_release(struct scoreboard *b, uint32_t sequence)
{
    while (b->first && TCP_SEQ_LEQ(b->first->end, sequence)) {
        struct run *run = b->first;
        b->bytes[run->fate] -= run->end - run->start;
        b->first = run->next;
        b->count--;
        heap_free(run);
    }
    if (b->first) {
        b->bytes[b->first->fate] -= sequence - b->first->start;
        b->first->start = sequence;
        return;
    }
    ASSERT(!b->count && !b->bytes[IN_FLIGHT] && !b->bytes[LOST] && !b->bytes[SACKED]);
    b->last = NULL;
}
