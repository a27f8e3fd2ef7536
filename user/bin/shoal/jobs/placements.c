/* `placements` and `kill --job`. */
#include <jobs/ending.h>

#include "jobs.h"

struct placement {
    uint64_t job, process_id;
    uint32_t instance, node, state, cause, code;
    bool stopping;
    char command[64], why[64];
};

static const char *state_text(const struct placement *row)
{
    static const char *const states[] = {"waiting", "placed", "running"};
    if (row->state < TASK_ENDED)
        return row->stopping ? "ending" : states[row->state];
    if (row->cause == EXIT_KILLED)
        return "killed";
    if (row->cause == EXIT_NODE_LOST)
        return "lost";
    return row->cause == EXIT_EXITED ? "ended" : "failed";
}

static void print_row(const struct placement *row, void *json)
{
    char status[12] = "-";
    bool known = row->state < TASK_ENDED || row->cause != EXIT_NODE_LOST;
    if (known)
        snprintf(status, sizeof status, "%u", row->code);
    if (!json) {
        printf("%5llu.%-6u %4u %-8s %6s %3u.%-6u %-32.64s %.64s\n", (unsigned long long)row->job, row->instance,
               row->node, state_text(row), status, PROCESS_ID_NODE(row->process_id), PROCESS_ID_SERIAL(row->process_id),
               row->command, row->why);
        return;
    }
    json_object(json, NULL);
    json_uint(json, "job", row->job);
    json_uint(json, "rank", row->instance);
    json_uint(json, "node", row->node);
    json_string(json, "state", state_text(row));
    if (known && row->state == TASK_ENDED)
        json_uint(json, "status", row->code);
    else
        json_null(json, "status");
    json_string(json, "command", row->command);
    json_string(json, "why", row->why);
    json_end(json);
}

struct listing {
    struct json *json;
    const struct job_row *job;
    err_t err;
};

static void print_task(const struct task_row *task, void *context)
{
    const struct listing *listing = context;
    char why[CONTROL_TEXT_BYTES];
    struct placement row = {.job = task->job,
                            .instance = task->rank,
                            .node = task->node,
                            .state = task->state,
                            .cause = task->cause,
                            .stopping = task->stop && task->state != TASK_WAITING,
                            .process_id = task->process_id};
    if (task->state == TASK_ENDED)
        row.code = task->cause == EXIT_KILLED ? ending_plain_code(task->cause, task->code)
                                              : (uint32_t)control_task_status(task);
    snprintf(row.command, sizeof row.command, "%s", listing->job->command);
    snprintf(row.why, sizeof row.why, "%s", control_task_why_text(task, why));
    print_row(&row, listing->json);
}

static void print_job(const struct job_row *job, void *context)
{
    struct listing *listing = context;
    listing->job = job;
    if (!listing->err || listing->err == E_NOT_FOUND)
        listing->err = control_tasks_each(control(), job->id, print_task, listing);
    if (!control_job_pending(job))
        return;
    struct placement rest = {.job = job->id, .instance = job->count - 1};
    snprintf(rest.command, sizeof rest.command, "%s", job->command);
    snprintf(rest.why, sizeof rest.why, "%u pending: %s", control_job_pending(job), job->reason);
    print_row(&rest, listing->json);
}

int jobs_run(int argc, char **argv)
{
    struct json j = {.out = stdout};
    bool as_json = false;
    const struct cli_option placements_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
    if (!parse_words(argv + 1, placements_options, 0, 0, 0))
        return usage();
    struct listing listing = {.json = as_json ? &j : NULL};
    if (!cluster_handle())
        return 1;
    if (listing.json)
        json_array(&j, NULL);
    else
        puts("JOB          NODE STATE    STATUS PROCESS    COMMAND                          WHY");
    err_t err = control_jobs_each(control(), print_job, &listing);
    if (listing.json)
        json_end(&j);
    if (!err && listing.err != E_NOT_FOUND)
        err = listing.err;
    return err ? fail("%s", words_for(err)) : 0;
}

static int kill_job(const char *word)
{
    struct job_row job;
    const err_t err = control_job_find(control(), word, &job);
    if (err)
        return fail("job %s: %s", word, err == E_NOT_FOUND ? "no such job; `job list` lists them" : words_for(err));
    if (stop_and_await(&job))
        return 1;
    printf("job %s: %u killed, %u had ended", word, job.cancelled, job.count - job.cancelled - job.lost - job.running);
    if (job.lost)
        printf(", %u lost (outcome unknown)", job.lost);
    putchar('\n');
    return job.running ? fail("job %s: %u will end when their nodes answer", word, job.running) : 0;
}

int kill_jobs(char **words)
{
    int result = 0;
    for (; *words; words++)
        result |= kill_job(*words);
    return result;
}
