/* job list, job show and job logs. */
#include <time.h>

#include "jobs.h"

static void print_count(const char *what, uint32_t count)
{
    if (count)
        printf(", %u %s", count, what);
}

void job_print_summary(const struct job_row *job, bool json)
{
    if (json) {
        control_job_json(&(struct json){.out = stdout}, job);
        return;
    }
    printf("job %llu (%s) %s: %u task%s", (unsigned long long)job->id, job->name, control_job_state_text(job),
           job->count, job->count == 1 ? "" : "s");
    print_count("succeeded", job->succeeded);
    print_count("failed", job->failed);
    print_count("cancelled", job->cancelled);
    print_count("running", job->running);
    print_count("pending", control_job_pending(job));
    putchar('\n');
}

static void list_heading(bool *has_heading)
{
    if (!*has_heading)
        puts("   ID NAME             STATE     PENDING RUNNING    DONE FAILED  COMMAND");
    *has_heading = true;
}

static void list_line(const struct job_row *job, void *has_heading)
{
    list_heading(has_heading);
    printf("%5llu %-16s %-9s %7u %7u %7u %6u  %s\n", (unsigned long long)job->id, job->name,
           control_job_state_text(job), control_job_pending(job), job->running, job->succeeded, job->failed,
           job->command);
}

int job_list(const struct job_flags *flags, char **words)
{
    bool has_heading = false;
    if (flags->json)
        return report(control_jobs_write(control(), &(struct json){.out = stdout}));
    err_t err = control_jobs_each(control(), list_line, &has_heading);
    if (!err)
        list_heading(&has_heading);
    return report(err);
}

static void task_line(const struct task_row *task, void *context)
{
    bool *has_heading = context;
    char id[CONTROL_TEXT_BYTES], why[CONTROL_TEXT_BYTES];
    const char *process = control_task_process_text(task, id), *node = control_node_name_text(control(), task->node);
    if (!*has_heading)
        puts("\n  RANK ATTEMPT NODE         STATE     PROCESS   DETAIL");
    *has_heading = true;
    printf("%6u %7u %-12s %-9s %-9s %s\n", task->rank, task->attempt, node[0] ? node : node_text(task->node),
           control_task_state_text(control(), task), process ? process : "-", control_task_why_text(task, why));
}

static void print_time(const char *key, time_t seconds)
{
    char text[32];
    if (seconds && strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", gmtime(&seconds)))
        printf("%-10s %s\n", key, text);
}

static err_t show_text(const struct job_row *job, const struct sched_spec *spec)
{
    char command[CONTROL_COMMAND_BYTES];
    sched_spec_command(spec, command, sizeof command);
    job_print_summary(job, false);
    if (job->reason[0])
        printf("reason     %s\n", job->reason);
    printf("command    %s\npolicy     restart %s, priority %d, %s\n", command, sched_restart_text(job->restart),
           job->priority, spec->pack ? "pack" : "spread");
    if (spec->memory_bytes && spec->memory_bytes % (1u << 20) == 0)
        printf("mem        %lluM\n", (unsigned long long)(spec->memory_bytes >> 20));
    else if (spec->memory_bytes)
        printf("mem        %s\n", size_text(spec->memory_bytes));
    if (spec->millicores)
        printf("cpu        %u.%02u\n", spec->millicores / 1000, spec->millicores % 1000 / 10);
    if (spec->timeout_ms)
        printf("timeout    %s\n", duration_text(spec->timeout_ms * 1000000));
    if (spec->per_node)
        printf("per-node   %u\n", spec->per_node);
    const char *image = sched_item_next(spec, SCHED_IMAGE, NULL);
    if (image)
        printf("image      %.12s %s\n", image, image + SCHED_HASH_CHARS);
    for (const struct control_spec_list *list = control_spec_lists; list->key; list++) {
        SCHED_EACH_ITEM(item, spec, list->tag)
        {
            printf("%-10s %s\n", list->key, item + list->skip);
        }
    }
    print_time("submitted", (time_t)job->submitted_s);
    print_time("finished", (time_t)job->finished_s);
    return control_tasks_each(control(), job->id, task_line, &(bool){false});
}

int job_show(const struct job_flags *flags, char **words)
{
    struct job_row job;
    struct control_spec stored;
    err_t err = control_job_find(control(), words[0], &job);
    if (!err && flags->json)
        return report(control_job_write(control(), &(struct json){.out = stdout}, &job));
    if (!err)
        err = control_job_spec(control(), job.id, &stored);
    return report(err ? err : show_text(&job, &stored.spec));
}

int job_logs(const struct job_flags *flags, char **words)
{
    struct job_row job;
    struct control_log_query query = flags->logs;
    query.json = flags->json;
    err_t err = control_job_find(control(), words[0], &job);
    return report(err ? err : control_job_logs(control(), &job, &query, stdout));
}
