/* A job's steps as rows, for sacct and `squeue --steps`. */
#include "fields.h"

#include <signal.h>

const char *slurm_step_text(const struct slurm_step *step)
{
    return step->id == STEP_BATCH ? "batch" : number_text(step->id);
}

static void visit_step(const struct slurm_row *job, const struct slurm_step *step, void *context)
{
    slurm_row_visit **visit = context;
    struct slurm_row row = {.job = job->job,
                            .rank = job->rank,
                            .step = step,
                            .state = step->state,
                            .status = step->status,
                            .signal = step->signal,
                            .start_s = step->start_s,
                            .end_s = step->end_s,
                            .cpu_ms = step->cpu_ms,
                            .peak_bytes = step->peak_bytes,
                            .nodes = step->nodes,
                            .node_count = step->node_count};
    if (slurm_row_is_named(&row))
        (*visit)(&row, NULL);
}

static void visit_script(struct slurm_row row, slurm_row_visit *visit)
{
    static const struct slurm_step script = {.id = STEP_BATCH, .name = "batch", .tasks = 1};
    row.step = &script;
    row.nodes = slurm_single_node(row.node_count ? row.nodes[0] : 0);
    row.node_count = row.node_count != 0;
    if (row.state == STATE_CANCELLED || row.state == STATE_TIMEOUT)
        row.signal = SIGTERM;
    if (row.signal && row.state != STATE_OUT_OF_MEMORY)
        row.state = STATE_CANCELLED;
    if (slurm_row_is_named(&row))
        visit(&row, NULL);
}

static bool has_started(const struct slurm_row *row)
{
    return row->start_s && row->state != STATE_PENDING;
}

void slurm_step_rows_each(const struct slurm_row *row, bool only_running, slurm_row_visit *visit)
{
    if (!has_started(row) || (only_running && row->state >= STATE_COMPLETED))
        return;
    if (slurm_has_script(row))
        visit_script(*row, visit);
    slurm_steps_each(row, only_running, visit_step, &visit);
}

static void keep_worst(const struct slurm_row *job, const struct slurm_step *step, void *context)
{
    struct slurm_row *worst = context;
    if (step->status > worst->status || (step->status == worst->status && step->signal > worst->signal)) {
        worst->status = step->status;
        worst->signal = step->signal;
    }
}

const char *get_derived_exit_code(const struct slurm_row *row)
{
    struct slurm_row worst = {0};
    if (has_started(row))
        slurm_steps_each(row, false, keep_worst, &worst);
    return get_exit_code(&worst);
}
