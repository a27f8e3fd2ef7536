/* CPU affinity by the handle of a thread. Sets are as for sched_setaffinity, and results are 0 or an errno value. */
#pragma once

#include <abi/types.h>

uint32_t shoal_cpu_count(void); /* it may change when the task moves */
int shoal_get_affinity(handle_t thread, size_t bytes, void *set_out);
int shoal_set_affinity(handle_t thread, size_t bytes, const void *set);
