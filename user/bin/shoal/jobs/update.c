/* job update and job restart. */
#include <control/queue.h>
#include <jobs/store.h>
#include <libgen.h>
#include <unistd.h>

#include "jobs.h"

#define POLL_US 250000u

/* `before`: the last allocation before the update. Only the first failure after it is shown. */
static void report_failure(const struct task_attempt *attempt, void *before)
{
    const struct task_row task = control_attempt_row(attempt);
    char why[CONTROL_TEXT_BYTES];
    if (attempt->allocation <= *(uint32_t *)before || attempt->stop || control_task_status(&task) == 0)
        return;
    fail("rank %u, node %u: %s", task.rank, task.node, control_task_why_text(&task, why));
    *(uint32_t *)before = UINT32_MAX;
}

static int await_update(struct job_summary *job, uint32_t before, bool json, bool no_wait)
{
    err_t err = E_OK;
    while (!err && !no_wait && control_job_is_updating(job)) {
        usleep(POLL_US);
        err = control_summary_refresh(control(), job);
    }
    if (!err && json)
        err = control_summary_write(control(), &(struct json){.out = stdout}, job);
    if (err)
        return report(err);
    if (!json)
        job_print_summary(&job->row, false);
    if (no_wait || job->update == JOB_UPDATE_DONE || job->row.restart != JOB_RESTART_ALWAYS)
        return 0;
    if (job->update != JOB_UPDATE_REVERTED)
        return fail("%s has ended during the update", job->row.name);
    (void)control_attempts_each(control(), job, CONTROL_ALL_RANKS, report_failure, &before);
    return fail("the new tasks did not become healthy, so %s is back at its previous version; see `job attempts %s` "
                "and `job logs --all %s`",
                job->row.name, job->row.name, job->row.name);
}

static int update(const char *word, const struct run_flags *flags)
{
    char directory[STORE_PATH_MAX];
    struct job_summary job;
    snprintf(directory, sizeof directory, "%s", flags->from ? flags->from : ".");
    err_t err = control_job_summary(control(), word, &job);
    if (err)
        return report(err);
    uint32_t before = job.allocations;
    if (flags->ranks)
        err = control_ranks_update(control(), &job, flags->ranks, &flags->draft);
    else
        err = control_job_update(control(), &job, &flags->draft, !flags->from, dirname(directory));
    if (err)
        return report(err);
    return await_update(&job, before, flags->json, flags->no_wait);
}

int job_update(char **words)
{
    struct run_flags flags = {.updates = true};
    control_draft_init(&flags.draft);
    char **job = flags_read(&flags, words), **command = job && *job ? flags_read(&flags, job + 1) : NULL;
    if (!command && (!job || *job))
        return STATUS_USAGE;
    if (!command || (flags.from ? *command != NULL : !*command && !flags.draft.given))
        return fail("expected: job update [--json] [--no-wait] JOB [OPTION...] [PROGRAM [ARG...]], or JOB --from FILE"),
               STATUS_USAGE;
    int status = 0;
    if (flags.from)
        status = read_job_file(&flags.draft, flags.from);
    else if (*command)
        status = report(control_draft_command(control(), &flags.draft, command));
    return status ? status : update(*job, &flags);
}

int job_restart(const struct job_flags *given, char **words)
{
    struct run_flags flags = {.json = given->json, .no_wait = given->no_wait};
    control_draft_init(&flags.draft);
    return update(words[0], &flags);
}
