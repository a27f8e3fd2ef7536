/* Applies a change to the jobs and elements that a query selects, for scancel and scontrol. */
#include "slurm.h"

struct target {
    struct job_summary job;
    bool is_part;
    uint32_t *ranks, count;
};

struct targets {
    struct target *list;
    size_t count;
};

static void add_row(const struct slurm_row *row, void *context)
{
    struct targets *t = context;
    const uint32_t step = 256;
    if (!t->count || t->list[t->count - 1].job.row.id != row->job->summary.row.id) {
        t->list = resize(t->list, (t->count + 1) * sizeof *t->list);
        t->list[t->count++] = (struct target){.job = row->job->summary, .is_part = row->job->is_part};
    }
    struct target *target = &t->list[t->count - 1];
    if (target->count % step == 0)
        target->ranks = resize(target->ranks, (target->count + step) * sizeof *target->ranks);
    target->ranks[target->count++] = row->rank;
}

static bool apply(struct target *target, bool is_whole, slurm_change *change, void *context)
{
    err_t err = E_OK;
    for (uint32_t i = is_whole ? 1 : target->count; i-- && !err;) /* from the last, which is least likely to start */
        err = change(&target->job, is_whole ? ANY_RANK : target->ranks[i], context);
    if (err)
        slurm_error("job %llu: %s", (unsigned long long)target->job.row.id,
                    err == E_NO_RIGHT ? "Access/permission denied" : control()->error);
    return !err;
}

struct slurm_outcome slurm_change_each(struct slurm_query query, slurm_change *change, void *context)
{
    struct targets targets = {0};
    query.splits_parts = true;
    struct slurm_outcome outcome = {.missing = slurm_rows_each(&query, add_row, &targets)};
    for (struct target *target = targets.list; target < targets.list + targets.count; target++) {
        const bool is_changed = apply(target, !target->is_part, change, context);
        outcome.changed += is_changed;
        outcome.refused += !is_changed;
        free(target->ranks);
    }
    free(targets.list);
    return outcome;
}
