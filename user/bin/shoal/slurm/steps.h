/* The steps that srun has started, for the commands that list and signal them. */
#pragma once

#include <jobs/step_table.h>

#include "slurm.h"
#include "step_changes.h"

struct slurm_step {
    uint32_t id;
    const char *name;
    enum slurm_state state; /* STATE_RUNNING or a final one */
    uint32_t status, signal;
    uint32_t tasks, cpus;
    uint64_t start_s, end_s, limit_s; /* 0: none */
    uint64_t cpu_ms, peak_bytes;      /* of all tasks and of the largest, once it has ended */
    const uint32_t *nodes;
    uint32_t node_count;
};

typedef void slurm_step_visit(const struct slurm_row *row, const struct slurm_step *step, void *context);
/* Visits the steps of a job or an element in the order of their ids. The batch step is not among them, and an account
 * sees only its own. Unless `only_running`, it reads one file in /data for each job. */
void slurm_steps_each(const struct slurm_row *row, bool only_running, slurm_step_visit *visit, void *context);

/* SIGKILL cancels the step. E_NO_ENTRY: it does not run. */
err_t slurm_step_signal(const struct slurm_row *row, uint32_t id, uint32_t number);

/* For srun too. Node 0 is this one. The caller does not close the name space, and `changes_out` may be NULL. */
err_t slurm_names_of(uint32_t node, handle_t *names_out);
err_t slurm_open_steps(uint32_t node, const char *scratch, uint32_t flags, struct step_table *table,
                       struct step_changes *changes_out);
const char *slurm_scratch_of(const struct task_row *task, bool is_movable); /* a brief_text() */
