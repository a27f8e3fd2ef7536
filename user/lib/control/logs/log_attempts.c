/* An attempt that writes nothing stores nothing. So only the tables and the history can tell that a rank's newest
 * stored output is not that of its last attempt.
 *
 * A task that moves, or goes back to a checkpoint, gets another allocation but keeps the number of its attempt. */
#include "log_reader.h"

#include <base/vector.h>

struct rank_end {
    uint32_t rank;
    uint32_t stored, stored_attempt; /* the newest allocation with stored output */
    uint32_t last, last_attempt;     /* the newest allocation that is known */
    bool has_row;                    /* so `last` is certain */
    bool stored_was_final;           /* only `job retry` can follow it, which may count from the start again */
};

struct rank_ends {
    VECTOR(struct rank_end) ranks; /* in ascending order */
    bool has_history;
};

static int compare_rank(const void *rank, const void *end)
{
    const uint32_t a = *(const uint32_t *)rank, b = ((const struct rank_end *)end)->rank;
    return (a > b) - (a < b);
}

static struct rank_end *find(const struct rank_ends *all, uint32_t rank)
{
    return bsearch(&rank, all->ranks.at, all->ranks.count, sizeof all->ranks.at[0], compare_rank);
}

static void note_allocation(struct rank_end *end, uint32_t allocation, uint32_t attempt)
{
    if (allocation <= end->last)
        return;
    end->last = allocation;
    end->last_attempt = attempt;
}

static void note_row(const struct task_row *task, void *all)
{
    struct rank_end *end = find(all, task->rank);
    if (!end)
        return;
    end->has_row = true;
    note_allocation(end, task->allocation, task->attempt);
}

static void note_attempt(const struct task_attempt *attempt, void *context)
{
    struct rank_ends *all = context;
    struct rank_end *end = find(all, attempt->rank);
    all->has_history = true;
    if (!end)
        return;
    note_allocation(end, attempt->allocation, attempt->attempt);
    if (attempt->allocation == end->stored) {
        end->stored_attempt = attempt->attempt;
        end->stored_was_final = attempt->outcome != ATTEMPT_REPEATED;
    }
}

/* Leaves out the ranks whose newest allocation runs, since the index has that one. */
static bool list_ranks(const struct reader *r, struct rank_ends *all)
{
    for (size_t i = 0; i < r->count; i++) {
        const struct extent *e = &r->extents[i];
        if (!e->segment || (i + 1 < r->count && r->extents[i + 1].rank == e->rank))
            continue;
        struct rank_end *end = VECTOR_ADD(&all->ranks, realloc);
        if (!end)
            return false;
        *end = (struct rank_end){.rank = e->rank, .stored = e->allocation, .stored_attempt = 1, .last = e->allocation};
    }
    return true;
}

static void find_last_attempts(struct reader *r, struct rank_ends *all)
{
    bool lacks_rows = false, has_later = false;
    if (r->job.in_tables) /* without its rows, the history answers */
        (void)table_tasks_each(r->control, r->job.row.id, note_row, all);
    for (size_t i = 0; i < all->ranks.count; i++) {
        lacks_rows |= !all->ranks.at[i].has_row;
        has_later |= all->ranks.at[i].last > all->ranks.at[i].stored;
    }
    if (!lacks_rows && !has_later)
        return;
    const err_t err = control_attempts_each(r->control, &r->job, r->query->rank, note_attempt, all);
    if (err && lacks_rows && !all->has_history)
        print_gap(r, NULL, "this may be the output of earlier attempts: %s", r->control->error);
}

static bool is_superseded(const struct rank_end *end)
{
    return end && end->last > end->stored && (end->stored_was_final || end->last_attempt != end->stored_attempt);
}

void attempts_drop_superseded(struct reader *r)
{
    struct rank_ends all = {0};
    if (r->job.allocations <= r->job.ranks_begun) /* none was repeated */
        return;
    if (!list_ranks(r, &all)) {
        r->out_of_memory = true;
    } else if (all.ranks.count) {
        size_t kept = 0;
        find_last_attempts(r, &all);
        for (size_t i = 0; i < r->count; i++) {
            const struct extent e = r->extents[i];
            if (!e.segment || !is_superseded(find(&all, e.rank)))
                r->extents[kept++] = e;
        }
        r->count = kept;
    }
    free(all.ranks.at);
}
