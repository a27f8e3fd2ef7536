/* A task's CPU and memory use over time. */
#pragma once

#include <control/jobs.h>
#include <jobs/usage_series.h>

/* From the task's node. E_NOT_FOUND: it does not run there. */
err_t control_samples_live(struct control *c, uint64_t job, uint32_t rank, uint32_t node, struct usage_series *out);
/* Those of the running task, or else the stored ones. There may be none. */
err_t control_samples_write(struct control *c, struct json *j, const struct job_summary *job, uint32_t rank);
