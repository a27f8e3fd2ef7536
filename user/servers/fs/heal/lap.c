/* A store saves the position of its full pass only up to the first incomplete object. Each new epoch ends the run, and
 * each snapshot begins one. The server therefore remembers the rest, so that the pass ends however long it takes.
 *
 * 1. The first *lap* goes from the saved position to the end. It notes the batches with incomplete objects as *gaps*.
 * 2. A run continues the lap of the run before it, with its counts. It repeats only the batch that was interrupted.
 * 3. The next lap visits only the gaps. While it finds nothing incomplete, its position may be saved.
 * 4. All is forgotten with the saved position, and when the store may have lost records. */
#include "heal/lap.h"
#include "heal/stretches.h"
#include "store/drives.h"

static const struct sweep_state the_end = {.pass = PASSES};

/* Moves the position to what is due next. */
static void seek(struct lap *lap, struct sweep_state *position)
{
    const struct stretch *first = stretches_cut(&lap->due, *position);
    const struct sweep_state next = first ? first->from : the_end;
    position->pass = next.pass;
    position->after = next.after;
}

bool lap_resume(struct lap *lap, struct sweep *s, struct sweep_state *position)
{
    const uint32_t doubts_raised = s->drive->replica.store->doubts_raised;
    if (lap->store != s->store || lap->doubts_raised != doubts_raised) {
        const struct stretch rest = {*position, the_end};
        lap->store = s->store;
        lap->doubts_raised = doubts_raised;
        lap->due.bytes = lap->gaps.bytes = 0;
        array_add(&lap->gaps, SLICE_OF(rest));
    }
    const bool continues = lap->due.bytes > 0;
    if (!continues) {
        array_free(&lap->due);
        lap->due = lap->gaps;
        lap->gaps = (struct array){0};
        lap->counted = (struct sweep){0};
    }
    sweep_add_counts(s, &lap->counted);
    seek(lap, position);
    return continues;
}

void lap_advance(struct lap *lap, const struct sweep *s, struct sweep_state *position)
{
    const struct stretch *first = lap->due.at;
    ASSERT(lap->due.bytes);
    if (s->incomplete > lap->counted.incomplete)
        stretches_add(&lap->gaps, (struct stretch){first->from, *position});
    lap->counted = (struct sweep){0};
    sweep_add_counts(&lap->counted, s);
    seek(lap, position);
}
