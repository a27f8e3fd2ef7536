/* Why and until when a job waits. */
#include "fields.h"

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

static const char *job_reason(const struct job_row *job)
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
                                          [JOB_WAIT_SCHEDULE] = "BeginTime",
                                          [JOB_WAIT_SUSPENDED] = "JobHeldAdmin",
                                          [JOB_WAIT_LICENSES] = "Licenses",
                                          [JOB_WAIT_MAINTENANCE] = "ReqNodeNotAvail, Reserved for maintenance",
                                          [JOB_WAIT_PARTITION_DOWN] = "PartitionDown"};
    const uint32_t cause = wait_row(job)->cause;
    return reasons[cause < sizeof reasons / sizeof *reasons ? cause : JOB_WAIT_NONE];
}

const char *get_wait_reason(const struct slurm_row *row)
{
    const struct sched_spec own = slurm_own_spec(row);
    if (own.hold)
        return own.hold == SCHED_HOLD_ADMIN ? "JobHeldAdmin" : "JobHeldUser";
    if (own.begin_s != row->job->brief.spec.begin_s && own.begin_s > time(NULL))
        return "BeginTime";
    return job_reason(&row->job->summary.row);
}

uint64_t slurm_forecast_s(const struct slurm_row *row)
{
    const struct sched_spec own = slurm_own_spec(row);
    const uint64_t start_s = wait_row(&row->job->summary.row)->start_s;
    if (own.hold)
        return 0;
    return own.begin_s > start_s && own.begin_s > time(NULL) ? own.begin_s : start_s;
}
