/* Imports the jobs that still wait in the kernel's job table, which releases 0.1 and 0.2 filled.
 *
 * Each runs once. Only the scheduler's node imports, and ends a job in the old table after the scheduler has it. If the
 * node is lost between the two, the job's token tells the scheduler that it has this job already. */
#include <base/assert.h>
#include <base/try.h>
#include <os/job.h>

#include "server.h"

#define TOKENS   0x6f6c642d00000000ull /* plus the job's number */
#define PAUSE_MS 2000u

struct old_job {
    uint64_t id;
    uint32_t waiting, classes;
    char prefix[CLUSTER_OLD_JOB_NEXT_PREFIX_MAX + 1], command[CLUSTER_OLD_JOB_NEXT_COMMAND_MAX + 1];
};

static err_t read_next(uint64_t after, struct old_job *job)
{
    return cluster_old_job_next(job_server.cluster, DEADLINE_NEVER, after, &job->id, &job->waiting, &job->classes,
                                job->prefix, job->command);
}

static uint32_t encode(const struct old_job *job, uint8_t spec[JOB_SPEC_MAX])
{
    struct sched_draft draft;
    char name[sizeof "old-18446744073709551615"];
    snprintf(name, sizeof name, "old-%llu", (unsigned long long)job->id);
    sched_draft_init(&draft);
    draft.spec.count = job->waiting;
    draft.spec.token = TOKENS + job->id;
    const bool fits = sched_draft_add(&draft, SCHED_NAME, name) && sched_draft_add(&draft, SCHED_ARG, "sh") &&
                      sched_draft_add(&draft, SCHED_ARG, "-c") && sched_draft_add(&draft, SCHED_ARG, job->command) &&
                      sched_draft_add(&draft, SCHED_DIRECTORY, "/tmp");
    ASSERT(fits);
    return sched_spec_encode(&draft.spec, spec);
}

/* E_CONFLICT: the scheduler has refused it, for example because its queue is full. */
static err_t import(handle_t scheduler, const struct old_job *job)
{
    static uint64_t highest_refused;
    uint8_t spec[JOB_SPEC_MAX];
    char refusal[JOB_TEXT_MAX + 1];
    uint64_t id;
    handle_t submitter;
    TRY(cluster_narrow(job_server.cluster, DEADLINE_NEVER, job->classes, job->prefix, &submitter));
    const err_t err = scheduler_submit(scheduler, DEADLINE_NEVER, spec, encode(job, spec), submitter, &id, refusal);
    os_handle_close(submitter);
    TRY(err);
    if (refusal[0]) {
        if (job->id > highest_refused)
            os_log_warning("jobs: job %llu of the old table has to wait: %s", (unsigned long long)job->id, refusal);
        highest_refused = larger(highest_refused, job->id);
        return E_CONFLICT;
    }
    os_log("jobs: job %llu of the old table is now job %llu", (unsigned long long)job->id, (unsigned long long)id);
    return cluster_old_job_end(job_server.cluster, DEADLINE_NEVER, job->id);
}

/* Connecting also starts a scheduler in a cluster that has never had one. */
static void import_all(void)
{
    struct old_job job = {0};
    handle_t scheduler;
    if (os_scheduler_connect(job_server.cluster, JOB_INTENT_CHANGE, os_deadline_ms(CONNECT_MS), &scheduler))
        return;
    while (job_server.scheduler_node == job_server.node && read_next(job.id, &job) == E_OK)
        (void)import(scheduler, &job); /* the next round tries again */
    os_handle_close(scheduler);
}

void import_thread(void)
{
    await_finalized();
    for (struct old_job job; read_next(0, &job) != E_NOT_FOUND; pause_ms(PAUSE_MS)) {
        if (format_level() > LEVEL_PREVIOUS_RELEASE) /* a leader of release 0.8 still places such jobs itself */
            import_all();
    }
}
