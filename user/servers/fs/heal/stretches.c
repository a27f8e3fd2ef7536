/* See stretches.h. */
#include "heal/stretches.h"

#define STRETCHES_MAX 1024u

bool position_precedes(struct sweep_state a, struct sweep_state b)
{
    return a.pass == b.pass ? a.after < b.after : a.pass < b.pass;
}

void stretches_add(struct array *stretches, struct stretch stretch)
{
    const size_t count = stretches->bytes / sizeof stretch;
    struct stretch *last = count ? (struct stretch *)stretches->at + count - 1 : NULL;
    ASSERT(position_precedes(stretch.from, stretch.to));
    if (last && (count == STRETCHES_MAX || !position_precedes(last->to, stretch.from)))
        last->to = stretch.to;
    else
        array_add(stretches, SLICE_OF(stretch));
}

const struct stretch *stretches_cut(struct array *stretches, struct sweep_state position)
{
    struct stretch *first = stretches->at;
    while (stretches->bytes && !position_precedes(position, first->to)) {
        stretches->bytes -= sizeof *first;
        memmove(first, first + 1, stretches->bytes);
    }
    if (!stretches->bytes)
        return NULL;
    if (position_precedes(first->from, position))
        first->from = position;
    return first;
}
