/* job wait, job stop, job scale, job retry and job remove. */
#include <base/try.h>
#include <control/ends.h>
#include <jobs/store.h>
#include <unistd.h>

#include "../slurm/slurm.h"
#include "jobs.h"

#define PROGRESS_MS    500u
#define RECHECK_MS     5000u /* notices a scheduler that was replaced without closing the connection */
#define RANK_POLL_MS   100u
#define BAR_WIDTH      24u
#define FAILURES_SHOWN 3u

static void draw_progress(const struct job_row *job)
{
    char bar[BAR_WIDTH + 1] = "";
    uint32_t ended = job->succeeded + job->failed + job->cancelled;
    memset(bar, '#', job->count ? ended * BAR_WIDTH / job->count : 0);
    fprintf(stderr, "\r[%-*s] %u/%u done, %u running, %u failed\033[K", (int)BAR_WIDTH, bar, ended, job->count,
            job->running, job->failed);
}

err_t await_finish(struct job_row *job, bool shows_progress)
{
    bool terminal = shows_progress && isatty(STDERR_FILENO), warned = false;
    char examined[sizeof job->reason] = "";
    err_t err = E_OK;
    while (!control_job_is_finished(job) && err != E_NOT_FOUND && err != E_NO_RIGHT) {
        if (terminal && job->name[0])
            draw_progress(job);
        err = control_job_refresh(control(), job, terminal ? PROGRESS_MS : RECHECK_MS);
        if (err && err != E_NOT_FOUND && !warned)
            fail("still waiting: %s", words_for(err));
        if (err)
            usleep(PROGRESS_MS * 1000);
        warned = err != E_OK;
        if (err || control_job_is_finished(job) || !job->reason[0] || strcmp(job->reason, examined) == 0)
            continue;
        bool is_hindered;
        if (control_job_is_hindered(control(), job, &is_hindered))
            continue;
        strlcpy(examined, job->reason, sizeof examined);
        if (is_hindered) {
            fputs(terminal ? "\r\033[K" : "", stderr);
            fail("%s", job->reason);
        }
    }
    if (terminal)
        fputs("\r\033[K", stderr);
    return err;
}

static void print_failure(const struct task_row *task, const char *why, void *context)
{
    uint32_t *shown = context;
    if ((*shown)++ < FAILURES_SHOWN)
        fail("rank %u on node %u: %s", task->rank, task->node, why);
}

int await_success(struct job_row *job, bool json)
{
    err_t err = await_finish(job, true);
    if (err)
        return report(err);
    job_print_summary(job, json);
    if (job->state == JOB_FAILED && !json && job->failed)
        (void)control_causes_each(control(), job, print_failure, &(uint32_t){0});
    else if (job->state == JOB_FAILED && !json)
        fail("%s", job->reason);
    if (job->state == JOB_FAILED && !json && job->failed)
        fail("`job logs %llu` prints the output", (unsigned long long)job->id);
    if (job->logs_lost && !json)
        fail("warning: the output of %u attempts could not be stored whole in " STORE_MOUNT, job->logs_lost);
    return job->state != JOB_SUCCEEDED;
}

int job_wait(const struct job_flags *flags, char **words)
{
    uint32_t node = flags->node ? cluster_node_number(flags->node) : 0;
    int result = 0;
    if (flags->node && is_unknown_node(node))
        return fail("%s: no such node; `nodes` lists them", flags->node), STATUS_USAGE;
    for (struct job_row job; *words; words++) {
        int status = report(control_job_find(control(), *words, &job));
        if (!status)
            status = await_success(&job, flags->json);
        if (status)
            result = status;
    }
    return node && await_idle_node(node) ? 1 : result;
}

int stop_and_await(struct job_row *job)
{
    err_t err = control_job_stop(control(), job);
    if (!err)
        err = await_finish(job, true);
    return report(err);
}

static void note_if_running(const struct task_row *task, void *context)
{
    struct task_row *wanted = context;
    if (task->rank == wanted->rank && task->state != TASK_ENDED)
        wanted->state = task->state;
}

static int stop_rank(const struct job_flags *flags, struct job_row *job)
{
    err_t err = control_job_stop_rank(control(), job, flags->logs.rank);
    while (!err && !flags->no_wait) {
        struct task_row task = {.rank = flags->logs.rank, .state = TASK_ENDED};
        err = control_tasks_each(control(), job->id, note_if_running, &task);
        if (err || task.state == TASK_ENDED)
            break;
        usleep(RANK_POLL_MS * 1000);
    }
    if (!err)
        err = control_job_refresh(control(), job, 0);
    return report(err);
}

static int stop_one(const struct job_flags *flags, const char *word)
{
    struct job_row job;
    int status = report(control_job_find(control(), word, &job));
    if (status)
        return status;
    if (flags->logs.rank != CONTROL_ALL_RANKS)
        status = stop_rank(flags, &job);
    else
        status = flags->no_wait ? report(control_job_stop(control(), &job)) : stop_and_await(&job);
    if (!status)
        job_print_summary(&job, flags->json);
    return status;
}

int job_stop(const struct job_flags *flags, char **words)
{
    int result = 0;
    for (; *words; words++) {
        int status = stop_one(flags, *words);
        if (status)
            result = status;
    }
    return result;
}

int job_scale(const struct job_flags *flags, char **words)
{
    struct job_row job;
    uint64_t count;
    if (!cli_read_number(words[1], &count) || count > JOB_TASKS_MAX)
        return fail("invalid count '%s': expected a number from 0 to %u", words[1], JOB_TASKS_MAX), STATUS_USAGE;
    int status = report(control_job_find(control(), words[0], &job));
    if (status)
        return status;
    status = report(control_job_scale(control(), &job, (uint32_t)count));
    if (!status)
        job_print_summary(&job, flags->json);
    return status;
}

int job_retry(const struct job_flags *flags, char **words)
{
    struct job_summary job;
    uint32_t queued = 0;
    err_t err = control_job_summary(control(), words[0], &job);
    if (!err)
        err = control_job_retry(control(), &job, &queued);
    if (err)
        return report(err);
    if (!flags->json)
        printf("queued %u failed rank%s again\n", queued, queued == 1 ? "" : "s");
    job_print_summary(&job.row, flags->json);
    return 0;
}

static err_t remove_job(const struct job_flags *flags, const struct job_row *job)
{
    TRY(control_job_remove(control(), job));
    if (flags->json)
        job_print_summary(job, true);
    return E_OK;
}

struct removal {
    const struct job_flags *flags;
    int status;
};

static void remove_if_old(const struct job_summary *job, void *context)
{
    struct removal *r = context;
    if (r->status || job->row.finished_s > r->flags->filter.until_s)
        return;
    const err_t err = remove_job(r->flags, &job->row);
    if (err != E_NOT_FOUND) /* it has expired meanwhile */
        r->status = report(err);
}

/* Also an admin removes only their own jobs, unless they name the owner. */
static int remove_old(const struct job_flags *flags)
{
    struct removal r = {flags, 0};
    struct control_job_filter filter = flags->filter;
    const uint32_t own = slurm_own_user();
    filter.state = "finished";
    filter.users = &own;
    filter.user_count = !filter.owner;
    const err_t err = control_jobs_query(control(), &filter, remove_if_old, &r);
    return r.status ? r.status : report(err);
}

int job_remove(const struct job_flags *flags, char **words)
{
    int result = 0;
    if (*words && (flags->filter.until_s || flags->filter.owner))
        return fail("name the jobs, or choose them with --older-than, but not both"), STATUS_USAGE;
    if (!*words)
        return remove_old(flags);
    for (struct job_row job; *words; words++) {
        err_t err = control_job_find(control(), *words, &job);
        if (!err)
            err = remove_job(flags, &job);
        if (err)
            result = report(err);
    }
    return result;
}
