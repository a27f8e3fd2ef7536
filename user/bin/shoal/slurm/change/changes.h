/* Changes that take many elements of an array at once. */
#pragma once

#include "slurm/slurm.h"

/* `ranks` is a list for control_ranks_set(), or NULL for a whole job. */
typedef err_t slurm_list_change(struct job_summary *job, const char *ranks, void *context);

/* As slurm_change_each(). */
struct slurm_outcome slurm_change_lists(struct slurm_query query, slurm_list_change *change, void *context);
struct slurm_outcome slurm_cancel(struct slurm_query query);

/* Slurm's words may be cut short. */
static inline bool means(const char *word, const char *whole, size_t least)
{
    return strlen(word) >= least && strncasecmp(word, whole, strlen(word)) == 0;
}

/* amend.c. They return an exit status. */
int slurm_hold_for_owner(const char *jobs);
int slurm_suspend(const char *jobs, bool suspended);
