/* The files of a job's --output and --error. `pattern` is the name of one; see <jobs/pattern.h>. */
#pragma once

#include <jobs/pattern.h>
#include <sched/spec.h>

static inline bool output_file_names_task(const struct sched_spec *spec, const char *pattern)
{
    return pattern_uses(pattern, sched_item_next(spec, SCHED_INDICES, NULL) ? "ajJ" : "at");
}

/* Whether several tasks write the file. `count` is the job's number of tasks at present. */
static inline bool output_file_is_shared(const struct sched_spec *spec, uint32_t count, const char *pattern)
{
    return pattern && (spec->count > 1 || count > 1) && !spec->allocation && !output_file_names_task(spec, pattern);
}

/* Whether the file goes back with its task after a loss even if it is on NFS. That needs a file which the task begins
 * empty, and which no other task of the job writes. A service may get further tasks later. */
static inline bool output_file_goes_back(const struct sched_spec *spec, const char *pattern)
{
    const bool is_alone = spec->count == 1 && spec->restart != JOB_RESTART_ALWAYS;
    return pattern && spec->checkpoint_ms && spec->undo != SCHED_UNDO_NEVER && !spec->append &&
           (is_alone || output_file_names_task(spec, pattern));
}
