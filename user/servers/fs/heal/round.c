/* A store saves the position of its full pass only up to the first incomplete object. Each new epoch ends the run, and
 * each snapshot begins one. The server therefore remembers the rest, so that the pass ends however long it takes.
 *
 * 1. The first *round* goes from the saved position to the end. It notes the batches with incomplete objects as *gaps*.
 * 2. A run continues the round of the run before it, with its counts. It repeats only the batch that was interrupted.
 * 3. The next round visits only the gaps. While it finds nothing incomplete, its position may be saved.
 * 4. All is forgotten with the saved position, and when the store may have lost records. */
#include "heal/round.h"
#include "heal/stretches.h"
#include "store/drives.h"

static const struct sweep_state the_end = {.pass = PASSES};

/* Moves the position to what is due next. */
static void seek(struct round *r, struct sweep_state *position)
{
    const struct stretch *first = stretches_cut(&r->due, *position);
    const struct sweep_state next = first ? first->from : the_end;
    position->pass = next.pass;
    position->after = next.after;
}

bool round_resume(struct round *r, struct sweep *s, struct sweep_state *position)
{
    const uint32_t doubts_raised = s->drive->replica.store->doubts_raised;
    if (r->store != s->store || r->doubts_raised != doubts_raised) {
        const struct stretch rest = {*position, the_end};
        r->store = s->store;
        r->doubts_raised = doubts_raised;
        r->due.bytes = r->gaps.bytes = 0;
        array_add(&r->gaps, SLICE_OF(rest));
    }
    const bool continues = r->due.bytes > 0;
    if (!continues) {
        array_free(&r->due);
        r->due = r->gaps;
        r->gaps = (struct array){0};
        r->counted = (struct sweep){0};
    }
    sweep_add_counts(s, &r->counted);
    seek(r, position);
    return continues;
}

void round_advance(struct round *r, const struct sweep *s, struct sweep_state *position)
{
    const struct stretch *first = r->due.at;
    ASSERT(r->due.bytes);
    if (s->incomplete > r->counted.incomplete)
        stretches_add(&r->gaps, (struct stretch){first->from, *position});
    r->counted = (struct sweep){0};
    sweep_add_counts(&r->counted, s);
    seek(r, position);
}
