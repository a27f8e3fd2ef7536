/* Why and until when a job waits. */
#include "slurm.h"

const struct slurm_dependency slurm_dependencies[] = {{"afterok", "after", SCHED_AFTER},
                                                      {"afterany", "after-any", SCHED_AFTER_ANY},
                                                      {"after", "after-start", SCHED_AFTER_START},
                                                      {"afternotok", "after-failure", SCHED_AFTER_FAILURE},
                                                      {"aftercorr", "after-rank", SCHED_AFTER_RANK},
                                                      {0}};

static const struct job_wait_row *wait_row(const struct job_row *job)
{
    static struct control_waits waits;
    const struct job_wait_row *row = control_job_wait_row(control(), &waits, job);
    slurm_check(waits.err);
    return row;
}

const char *slurm_wait_reason(const struct job_row *job)
{
    static const char *const reasons[] = {[JOB_WAIT_NONE] = "None",
                                          [JOB_WAIT_HELD] = "JobHeldUser",
                                          [JOB_WAIT_HELD_BY_ADMIN] = "JobHeldAdmin",
                                          [JOB_WAIT_BEGIN] = "BeginTime",
                                          [JOB_WAIT_DEPENDENCY] = "Dependency",
                                          [JOB_WAIT_RESOURCES] = "Resources",
                                          [JOB_WAIT_PRIORITY] = "Priority",
                                          [JOB_WAIT_TASK_LIMIT] = "JobArrayTaskLimit",
                                          [JOB_WAIT_ACCOUNT_LIMIT] = "AssociationResourceLimit",
                                          [JOB_WAIT_SCHEDULE] = "BeginTime"};
    const uint32_t cause = wait_row(job)->cause;
    return reasons[cause < sizeof reasons / sizeof *reasons ? cause : JOB_WAIT_NONE];
}

uint64_t slurm_expected_start_s(const struct job_row *job)
{
    return wait_row(job)->start_s;
}
