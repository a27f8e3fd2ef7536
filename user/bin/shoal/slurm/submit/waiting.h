/* The options of sbatch, salloc and srun that decide when a job may start. */
#pragma once

#include "slurm/slurm.h"

extern const struct cli_option sbatch_waiting_options[];

/* The draft already has its indices and time limit, but not its partition. */
void waiting_translate(struct sched_draft *draft);

#define DEFAULT_NICE "100"

void request_add_deadline(struct sched_draft *draft, const char *text);
/* As --dependency takes them; empty if there are none. It is a brief_text(). */
const char *slurm_dependency_text(const struct sched_spec *spec);

/* partitions.c: the first partition of a job's list that has the node. */
const char *slurm_partition_on(const char *names, uint32_t node);
