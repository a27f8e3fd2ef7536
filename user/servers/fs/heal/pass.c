/* A full pass over the local store, in batches, and the figures that show how far it has come. */
#include "heal/sweep.h"
#include "store/drives.h"

/* Records to list. A store leads a third of them. */
#define REPAIR_BATCH 1024u
#define SCRUB_BATCH  256u

struct pace pace_from(uint64_t visited)
{
    return (struct pace){.visited = visited, .first = visited, .since = host_now()};
}

static void pace_show(struct drive *drive, const struct pace *pace)
{
    struct store *store = drive->replica.store;
    const struct usage usage =
        store && store->format && store->format->version > 1 ? store->format->usage(store) : (struct usage){0};
    const uint64_t total = larger(usage.registers + usage.chunks, pace->visited), done = pace->visited - pace->first;
    const uint64_t each_us = done ? (host_now() - pace->since) / 1000 / done : 0;
    drive->sweep.progress.visited = pace->visited;
    drive->sweep.progress.seconds_left = (uint32_t)smaller((total - pace->visited) * each_us / 1000000, UINT32_MAX);
}

static uint32_t batch_size(const struct sweep *s, enum table table)
{
    if (!s->is_audit)
        return table == TABLE_CHUNKS ? REPAIR_BATCH : SCRUB_BATCH;
    return s->scrubs && table == TABLE_CHUNKS ? SCRUB_BATCH : SCAN_BATCH;
}

err_t pass_advance(struct sweep *s, struct sweep_state *position, struct pace *pace)
{
    struct buffer *rows;
    struct array chosen = {0};
    const enum table table = position->pass >= LEADING_CHUNKS ? TABLE_CHUNKS : TABLE_REGISTERS;
    const bool leading = position->pass == LEADING_REGISTERS || position->pass == LEADING_CHUNKS;
    const struct selection selection = {position->after,     0, UINT64_MAX, batch_size(s, table), (uint8_t)table,
                                        s->scrubs && leading};
    uint64_t last = 0;
    pace_show(s->drive, pace);
    TRY(sweep_ask(s, RPC_LIST, 0, SLICE_OF(selection), &rows));
    const struct slice listed = buffer_slice(rows);
    EACH (const struct listed, object, listed) {
        if (sweep_leads(s, object->id) == leading)
            array_add(&chosen, SLICE_OF(*object));
        last = object->id;
    }
    buffer_drop(rows);
    s->collects_registers = leading || s->collects_all;
    visit(s, table, array_slice(&chosen));
    const uint64_t count = chosen.bytes / sizeof(struct listed);
    array_free(&chosen);
    TRY(sweep_check_epoch(s));
    pace->visited += count;
    position->after = last;
    if (!last)
        position->pass++;
    return E_OK;
}

/* Otherwise a fast store would send what a slower one is about to send. Nothing depends on this wait. */
void pass_await_leaders(const struct sweep *s)
{
    uint64_t most_visited = 0;
    for (uint64_t deadline = host_now() + PATIENCE; host_now() < deadline && !sweep_check_epoch(s);
         pause_for(NS_PER_S)) {
        struct array survey = {0};
        uint64_t visited = 0;
        bool has_leader = false;
        (void)survey_take(s->fs, &survey);
        EACH (const struct surveyed, row, survey) {
            visited += row->report.row.visited;
            has_leader |= (row->report.flags & REPORT_LEADING) != 0;
        }
        array_free(&survey);
        if (!has_leader)
            return;
        if (visited > most_visited)
            deadline = host_now() + PATIENCE;
        most_visited = larger(most_visited, visited);
    }
}
