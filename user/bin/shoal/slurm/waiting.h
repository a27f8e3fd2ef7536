/* The options of sbatch, salloc and srun that decide when a job may start. */
#pragma once

#include "slurm.h"

extern const struct cli_option sbatch_waiting_options[];

/* The draft already has its indices and time limit, but not its partition. */
void waiting_translate(struct sched_draft *draft);
