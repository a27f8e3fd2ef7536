/* The indices of an array's tasks: rising ranges such as 1-7:2,10,20-30. Rank n has the n-th index.
 *
 * The ids that follow that of such a job are not given to other jobs, so each of its tasks has an id of its own. */
#pragma once

#include <abi/job.h>

#define SCHED_INDEX_MAX 4000000u

struct sched_range {
    uint32_t first, last, step; /* `last` is one of its indices */
};

static inline bool sched_range_has(struct sched_range range, uint32_t index)
{
    return index >= range.first && index <= range.last && (index - range.first) % range.step == 0;
}

/* Reads the range at *list, and moves past it and its comma. False: there is none, or it is invalid. */
bool sched_range_next(const char **list, struct sched_range *range_out);

/* 0: the list is invalid, does not rise, or has more than JOB_TASKS_MAX indices. */
uint32_t sched_indices_count(const char *list);
/* A rank beyond the list gets its own number. So does any if `list` is NULL. */
uint32_t sched_rank_index(const char *list, uint32_t rank);
/* False: the list does not have the index. */
bool sched_index_rank(const char *list, uint32_t index, uint32_t *rank_out);

static inline uint64_t sched_task_id(uint64_t job, uint32_t rank)
{
    return job + 1 + rank;
}
