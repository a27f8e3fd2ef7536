/* <shoal/jobs.h> over the control library. */
#include <control/submit.h>
#include <shoal/jobs.h>
#include <unistd.h>

#define LAST_READ_MS 2000u

static _Thread_local char last_error[CONTROL_TEXT_BYTES];

static err_t finish(struct control *c, err_t err)
{
    if (err)
        strlcpy(last_error, c->error, sizeof last_error);
    control_close(c);
    return err;
}

const char *shoal_job_error(void)
{
    return last_error;
}

static err_t add_option(struct control *c, struct sched_draft *draft, const char *option)
{
    char key[48];
    const char *equals = strchr(option, '=');
    if (!equals)
        return control_fail(c, E_INVALID, "expected KEY=VALUE, found '%.60s'", option);
    snprintf(key, sizeof key, "%.*s", (int)(equals - option), option);
    if (strcasecmp(key, "command") == 0)
        return control_fail(c, E_INVALID, "the command is not an option");
    if (sched_draft_option(draft, key, equals + 1))
        return E_OK;
    return control_fail(c, E_INVALID, "%s", draft->error);
}

err_t shoal_job_submit(handle_t cluster, uint64_t deadline, const char *const options[], const char *const command[],
                       uint64_t *job_out)
{
    struct control c;
    struct sched_draft draft;
    struct control_submission *s = NULL;
    err_t err = E_OK;
    *job_out = 0;
    control_open(&c, cluster, deadline);
    c.environment = environ;
    control_draft_init(&draft);
    for (; !err && options && *options; options++)
        err = add_option(&c, &draft, *options);
    if (!err)
        err = control_draft_command(&c, &draft, (char *const *)command);
    if (!err)
        err = control_submission_make(&c, &draft, ".", &s);
    if (!err)
        err = control_submit(&c, s, job_out);
    control_submission_free(s);
    sched_draft_free(&draft);
    return finish(&c, err);
}

err_t shoal_job_find(handle_t cluster, uint64_t deadline, const char *job, struct job_row *row_out)
{
    struct control c;
    control_open(&c, cluster, deadline);
    return finish(&c, control_job_find(&c, job, row_out));
}

static err_t open_job(struct control *c, handle_t cluster, uint64_t deadline, uint64_t job, struct job_row *row_out)
{
    char id[24];
    control_open(c, cluster, deadline);
    snprintf(id, sizeof id, "%llu", (unsigned long long)job);
    return control_job_find(c, id, row_out);
}

err_t shoal_job_wait(handle_t cluster, uint64_t deadline, uint64_t job, struct job_row *row_out)
{
    const uint64_t margin = LAST_READ_MS * 1000000ull;
    struct control c;
    uint64_t from = deadline > shoal_now_ns() ? deadline : shoal_now_ns();
    err_t err = open_job(&c, cluster, from < SHOAL_NEVER - margin ? from + margin : SHOAL_NEVER, job, row_out);
    if (!err)
        err = control_job_wait(&c, row_out, deadline);
    return finish(&c, err);
}

err_t shoal_job_stop(handle_t cluster, uint64_t deadline, uint64_t job)
{
    struct control c;
    struct job_row row;
    err_t err = open_job(&c, cluster, deadline, job, &row);
    if (!err)
        err = control_job_stop(&c, &row);
    return finish(&c, err);
}

err_t shoal_job_scale(handle_t cluster, uint64_t deadline, uint64_t job, uint32_t count)
{
    struct control c;
    struct job_row row;
    err_t err = open_job(&c, cluster, deadline, job, &row);
    if (!err)
        err = control_job_scale(&c, &row, count);
    return finish(&c, err);
}

err_t shoal_jobs(handle_t cluster, uint64_t deadline, void (*visit)(const struct job_row *job, void *context),
                 void *context)
{
    struct control c;
    control_open(&c, cluster, deadline);
    return finish(&c, control_jobs_each(&c, visit, context));
}

err_t shoal_job_tasks(handle_t cluster, uint64_t deadline, uint64_t job,
                      void (*visit)(const struct task_row *task, void *context), void *context)
{
    struct control c;
    control_open(&c, cluster, deadline);
    return finish(&c, control_tasks_each(&c, job, visit, context));
}

int shoal_task_status(const struct task_row *task)
{
    return control_task_status(task);
}

err_t shoal_job_logs(handle_t cluster, uint64_t deadline, uint64_t job, uint32_t rank, FILE *out)
{
    struct control c;
    struct job_row row;
    err_t err = open_job(&c, cluster, deadline, job, &row);
    if (!err)
        err = control_job_logs(&c, &row, &(struct control_log_query){.rank = rank}, out);
    if (!err && (fflush(out) != 0 || ferror(out)))
        err = control_fail(&c, E_IO, "cannot write the output");
    return finish(&c, err);
}
