/* A repair changes the registers that it copies, so the catch-up after a long pass is long too. Like that pass
 * (lap.c), it must end although each snapshot interrupts it.
 *
 * 1. A *lap* goes over both tables, up to a fixed stamp. It notes the batches with incomplete objects as *gaps*.
 * 2. It compares what has changed since the last lap. Within the gaps of that lap, it compares all since the saved
 * stamp.
 * 3. A run first ends an interrupted lap. Only a lap that it has begun itself gives its result. */
#include "heal/catch_up.h"
#include "heal/stretches.h"
#include "store/drives.h"

#define COMPARISON_BATCH 256u
#define TABLES           2u

static struct slice rows_up_to(struct slice rows, uint64_t last)
{
    size_t bytes = 0;
    EACH (const struct listed, row, rows) {
        bytes += row->id <= last ? sizeof *row : 0;
    }
    return (struct slice){rows.at, bytes};
}

static err_t compare_batch(struct catch_up *c, const struct sweep *run, uint64_t clean)
{
    struct sweep s = {.fs = run->fs, .drive = run->drive, .store = run->store, .epoch = run->epoch};
    struct buffer *rows;
    const struct stretch *gap = stretches_cut(&c->old_gaps, c->position);
    const bool is_in_gap = gap && !position_precedes(c->position, gap->from);
    const enum table table = c->position.pass ? TABLE_CHUNKS : TABLE_REGISTERS;
    const struct selection selection = {
        c->position.after, is_in_gap ? clean : c->settled, c->until, COMPARISON_BATCH, (uint8_t)table, false};
    TRY(sweep_ask(&s, RPC_LIST, 0, SLICE_OF(selection), &rows));
    struct slice listed = buffer_slice(rows);
    struct sweep_state next = {.pass = c->position.pass};
    if (listed.bytes == COMPARISON_BATCH * sizeof(struct listed))
        next.after = ((const struct listed *)listed.at)[COMPARISON_BATCH - 1].id;
    else
        next.pass++;
    if (gap && !is_in_gap && position_precedes(gap->from, next)) {
        next = gap->from;
        listed = rows_up_to(listed, next.after);
    }
    visit_differing(&s, table, listed);
    buffer_drop(rows);
    TRY(sweep_check_epoch(&s));
    if (s.incomplete)
        stretches_add(&c->gaps, (struct stretch){c->position, next});
    sweep_add_counts(&c->counted, &s);
    c->position = next;
    return E_OK;
}

static void begin_lap(struct catch_up *c, uint64_t until)
{
    ASSERT(!c->is_under_way);
    array_free(&c->old_gaps);
    c->old_gaps = c->gaps;
    c->gaps = (struct array){0};
    c->is_under_way = true;
    c->until = larger(until, c->settled);
    c->position = (struct sweep_state){0};
    c->counted = (struct sweep){0};
}

static err_t end_lap(struct catch_up *c, const struct sweep *s, uint64_t clean)
{
    while (c->position.pass < TABLES) {
        TRY(compare_batch(c, s, clean));
        if (s->drive->sweep.wanted && (s->failed || c->counted.failed))
            return E_AGAIN; /* what failed may succeed after the event that led to a new request */
    }
    c->settled = c->until;
    c->is_under_way = false;
    return E_OK;
}

err_t catch_up_run(struct catch_up *c, struct sweep *s, uint64_t clean, uint64_t until)
{
    const uint32_t doubts_raised = s->drive->replica.store->doubts_raised;
    if (c->store != s->store || c->doubts_raised != doubts_raised) {
        array_free(&c->gaps);
        array_free(&c->old_gaps);
        *c = (struct catch_up){.store = s->store, .doubts_raised = doubts_raised, .settled = clean};
    }
    if (c->is_under_way)
        TRY(end_lap(c, s, clean));
    begin_lap(c, until);
    TRY(end_lap(c, s, clean));
    sweep_add_counts(s, &c->counted);
    return E_OK;
}
