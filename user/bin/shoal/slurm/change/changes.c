/* Applies a change to the jobs and elements that a query selects, for scancel and scontrol. */
#include "changes.h"

#define RANGES_BYTES 64 /* that one more rank can add to a list */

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

struct action {
    err_t (*apply)(struct target *target, const struct action *action);
    slurm_change *each;
    slurm_list_change *lists;
    void *context;
    bool only_pending;
};

static err_t apply_to_each(struct target *target, const struct action *action)
{
    err_t err = E_OK;
    if (!target->is_part)
        return action->each(&target->job, ANY_RANK, action->context);
    for (uint32_t i = target->count; i-- && !err;) /* from the last, which is least likely to start */
        err = action->each(&target->job, target->ranks[i], action->context);
    return err;
}

static err_t apply_to_lists(struct target *target, const struct action *action)
{
    err_t err = E_OK;
    if (!target->is_part)
        return action->lists(&target->job, NULL, action->context);
    for (uint32_t i = 0; i < target->count && !err;) {
        struct slurm_ranges ranges = {.out = collect_begin()};
        while (i < target->count && ftell(ranges.out) < (long)SCHEDULER_SET_RANKS_RANKS_MAX - RANGES_BYTES)
            slurm_ranges_add(&ranges, target->ranks[i++]);
        slurm_ranges_end(&ranges);
        err = action->lists(&target->job, text_of("%s", collect_end(ranges.out)), action->context);
    }
    return err;
}

/* A job may have started since the query listed it. */
static err_t cancel(struct target *target, const struct action *action)
{
    struct job_row *job = &target->job.row;
    if (target->is_part)
        return control_ranks_stop(control(), job, target->ranks, target->count, action->only_pending);
    err_t err = E_OK;
    if (action->only_pending)
        err = control_job_refresh(control(), job, 0);
    if (err || (action->only_pending && job->running))
        return err;
    return control_job_stop(control(), job);
}

static struct slurm_outcome change_all(struct slurm_query query, const struct action *action)
{
    struct targets targets = {0};
    query.splits_parts = true;
    struct slurm_outcome outcome = {.missing = slurm_rows_each(&query, add_row, &targets)};
    for (struct target *target = targets.list; target < targets.list + targets.count; target++) {
        const err_t err = action->apply(target, action);
        if (err)
            slurm_error("job %llu: %s", (unsigned long long)target->job.row.id,
                        err == E_NO_RIGHT ? "Access/permission denied" : control()->error);
        if (!err)
            outcome.changed++;
        if (err != E_OK)
            outcome.refused++;
        free(target->ranks);
    }
    free(targets.list);
    return outcome;
}

struct slurm_outcome slurm_change_each(struct slurm_query query, slurm_change *change, void *context)
{
    return change_all(query, &(struct action){.apply = apply_to_each, .each = change, .context = context});
}

struct slurm_outcome slurm_change_lists(struct slurm_query query, slurm_list_change *change, void *context)
{
    return change_all(query, &(struct action){.apply = apply_to_lists, .lists = change, .context = context});
}

struct slurm_outcome slurm_cancel(struct slurm_query query)
{
    return change_all(query, &(struct action){.apply = cancel, .only_pending = query.states == 1u << STATE_PENDING});
}
