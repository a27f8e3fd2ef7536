/* job list, job show, job attempts and job logs. */
#include <control/moves.h>
#include <control/overdue.h>
#include <sched/mail.h>
#include <sched/ranks.h>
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
        const err_t err = control_row_write(control(), &(struct json){.out = stdout}, job);
        if (err)
            exit(report(err));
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

struct table {
    const char *heading; /* NULL: it has been printed */
    bool is_long;
};

static void table_begin(struct table *table)
{
    if (table->heading)
        puts(table->heading);
    table->heading = NULL;
}

#define CELL_BYTES 32u

static const char *time_cell(uint64_t unix_s, char text[CELL_BYTES])
{
    time_t seconds = (time_t)unix_s;
    return seconds && strftime(text, CELL_BYTES, "%Y-%m-%d %H:%M:%S", gmtime(&seconds)) ? text : "-";
}

static const char *duration_cell(uint64_t ms, char text[CELL_BYTES])
{
    unsigned long long s = ms / 1000;
    if (s < 60)
        snprintf(text, CELL_BYTES, "%llu.%02us", s, (unsigned)(ms % 1000 / 10));
    else
        snprintf(text, CELL_BYTES, "%llu:%02llu:%02llu", s / 3600, s / 60 % 60, s % 60);
    return text;
}

/* Clocks of different nodes can disagree. */
static uint64_t elapsed(uint64_t from, uint64_t to)
{
    return from && to > from ? to - from : 0;
}

static struct control_overdue overdue;

static void list_line(const struct job_summary *summary, void *context)
{
    struct table *table = context;
    const struct job_row *job = &summary->row;
    char owner[CONTROL_TEXT_BYTES], submitted[CELL_BYTES], duration[CELL_BYTES], cpu[CELL_BYTES];
    table_begin(table);
    printf("%5llu %-16s %-9s %7u %7u %7u %6u  ", (unsigned long long)job->id, job->name, control_job_state_text(job),
           control_job_pending(job), job->running, job->succeeded, job->failed);
    if (table->is_long)
        printf(
            "%-10s %-19s %9s %9s %7s  ", control_job_owner_text(summary, owner), time_cell(job->submitted_s, submitted),
            duration_cell(1000 * elapsed(summary->started_s, job->finished_s ? job->finished_s : (uint64_t)time(NULL)),
                          duration),
            duration_cell(summary->cpu_ms, cpu), size_text(summary->peak_bytes));
    printf("%s%s\n", job->command, control_overdue_tasks(control(), &overdue, job) ? "  [checkpoint overdue]" : "");
}

#define LIST_BUFFER_BYTES 65536u
#define LIST_HEADING      "   ID NAME             STATE     PENDING RUNNING    DONE FAILED  "

int job_list(const struct job_flags *flags, char **words)
{
    struct table table = {flags->is_long ? LIST_HEADING
                              "OWNER      SUBMITTED (UTC)       ELAPSED       CPU    PEAK  COMMAND"
                                         : LIST_HEADING "COMMAND",
                          flags->is_long};
    setvbuf(stdout, NULL, _IOFBF, LIST_BUFFER_BYTES);
    if (flags->json)
        return report(control_jobs_write(control(), &(struct json){.out = stdout}, &flags->filter));
    err_t err = control_jobs_query(control(), &flags->filter, list_line, &table);
    if (!err)
        table_begin(&table);
    if (!err)
        err = overdue.err;
    return report(err);
}

static const char *node_cell(uint32_t node)
{
    const char *name = control_node_name_text(control(), node);
    if (name[0])
        return name;
    return node ? node_text(node) : "-";
}

static void attempt_line(const struct task_attempt *a, void *table)
{
    const struct task_row task = control_attempt_row(a);
    char started[CELL_BYTES], duration[CELL_BYTES], cpu[CELL_BYTES], why[CONTROL_TEXT_BYTES];
    bool measured = a->usage.started_ms;
    table_begin(table);
    printf("%6u %7u %-12s %-9s %-19s %9s %9s %7s  %s%s\n", a->rank, a->attempt, node_cell(a->node),
           control_task_state_text(control(), &task), time_cell(a->usage.started_ms / 1000, started),
           measured ? duration_cell(elapsed(a->usage.started_ms, a->usage.ended_ms), duration) : "-",
           measured ? duration_cell(a->usage.cpu_ms, cpu) : "-", measured ? size_text(a->usage.peak_bytes) : "-",
           control_task_why_text(&task, why), a->log_lost ? "; output is missing" : "");
}

int job_attempts(const struct job_flags *flags, char **words)
{
    struct table table = {
        .heading = "  RANK ATTEMPT NODE         STATE     STARTED (UTC)         ELAPSED       CPU    PEAK  DETAIL"};
    struct job_summary job;
    err_t err = control_job_summary(control(), words[0], &job);
    if (!err && flags->json)
        return report(control_attempts_write(control(), &(struct json){.out = stdout}, &job, flags->logs.rank));
    if (!err)
        err = control_attempts_each(control(), &job, flags->logs.rank, attempt_line, &table);
    if (!err)
        table_begin(&table);
    return report(err);
}

static void task_line(const struct task_row *task)
{
    char id[CONTROL_TEXT_BYTES], why[CONTROL_TEXT_BYTES];
    const char *process = control_task_process_text(task, id);
    printf("%6u %7u %-12s %-9s %-9s %s\n", task->rank, task->attempt, node_cell(task->node),
           control_task_state_text(control(), task), process ? process : "-", control_task_why_text(task, why));
}

static err_t show_ranks(const struct job_summary *job)
{
    struct control_ranks ranks;
    const char *separator = "failed     ";
    err_t err = control_ranks_read(control(), job, &ranks);
    for (uint32_t first = 0, last; control_ranks_next_failed(&ranks, &first, &last); first = last + 1, separator = ",")
        printf(first == last ? "%s%u" : "%s%u-%u", separator, first, last);
    if (ranks.failed_count)
        putchar('\n');
    if (ranks.count)
        puts("\n  RANK ATTEMPT NODE         STATE     PROCESS   DETAIL");
    for (uint32_t i = 0; i < ranks.count; i++)
        task_line(&ranks.tasks[i]);
    control_ranks_free(&ranks);
    return err;
}

void print_time(const char *key, uint64_t unix_s)
{
    char text[CELL_BYTES];
    if (unix_s)
        printf("%-10s %s UTC\n", key, time_cell(unix_s, text));
}

static void print_if_set(const char *key, const char *value)
{
    if (value)
        printf("%-10s %s\n", key, value);
}

static void show_run(enum job_rank_setting setting, const struct sched_run *run)
{
    char text[CELL_BYTES];
    printf("rank       %u", run->ranks.first);
    if (run->ranks.last != run->ranks.first)
        printf("-%u", run->ranks.last);
    if (run->ranks.step != 1)
        printf(":%u", run->ranks.step);
    if (setting == JOB_RANK_BEGIN)
        printf(" begin %s UTC\n", time_cell(run->value, text));
    else if (setting == JOB_RANK_TIMEOUT)
        printf(" timeout %s\n", duration_text(run->value * 1000000));
    else if (setting == JOB_RANK_MEMORY)
        printf(" mem %s\n", size_text(run->value));
    else
        puts(setting == JOB_RANK_HOLD ? " held" : " suspended");
}

static void show_rank_settings(const struct sched_spec *spec)
{
    for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS; setting++) {
        const char *text = sched_runs_of(spec, setting);
        for (struct sched_run run = {0}; sched_run_next(&text, &run);)
            show_run(setting, &run);
    }
}

static void show_arrays_and_services(const struct job_summary *job, const struct sched_spec *spec)
{
    print_if_set("title", sched_item_next(spec, SCHED_TITLE, NULL));
    print_if_set("indices", sched_item_next(spec, SCHED_INDICES, NULL));
    print_if_set("input", sched_item_next(spec, SCHED_STDIN, NULL));
    print_if_set("output", sched_item_next(spec, SCHED_STDOUT, NULL));
    print_if_set("error", sched_item_next(spec, SCHED_STDERR, NULL));
    print_if_set("exclusive", spec->exclusive ? "yes" : NULL);
    if (spec->allocation)
        printf("nodes      %u\n", spec->count);
    print_if_set("directory", sched_spec_directory(spec));
    print_if_set("each", sched_item_next(spec, SCHED_LIST, NULL));
    if (spec->max_running)
        printf("max-running %u\n", spec->max_running);
    if (spec->max_fails)
        printf("max-fails  %u\n", spec->max_fails);
    print_if_set("cron", sched_item_next(spec, SCHED_CRON, NULL));
    print_if_set("licenses", sched_item_next(spec, SCHED_LICENSES, NULL));
    print_if_set("partition", sched_item_next(spec, SCHED_PARTITION, NULL));
    print_if_set("mail-type",
                 spec->mail_types ? sched_mail_types_text(spec->mail_types, (char[MAIL_TYPES_BYTES]){0}) : NULL);
    print_if_set("mail-user", sched_item_next(spec, SCHED_MAIL_USERS, NULL));
    print_if_set("hold", spec->hold ? "yes" : NULL);
    print_time("begin", spec->begin_s);
    print_time("deadline", sched_deadline_s(spec));
    if (spec->nice)
        printf("nice       %d\n", (int32_t)spec->nice);
    show_rank_settings(spec);
    print_if_set("after-either", spec->after_either ? "yes" : NULL);
    print_if_set("singleton", spec->singleton ? "yes" : NULL);
    if (spec->warn_signal)
        printf("warn       %s@%s:%s\n", sched_signal_name(spec->warn_signal), duration_text(spec->warn_ms * 1000000ull),
               sched_signal_target_text(spec->warn_target));
    print_if_set("grace", spec->grace_ms ? duration_text(spec->grace_ms * 1000000ull) : NULL);
    print_if_set("health", sched_item_next(spec, SCHED_HEALTH, NULL));
    print_if_set("health-interval",
                 spec->health_interval_ms ? duration_text(spec->health_interval_ms * 1000000ull) : NULL);
    print_if_set("health-timeout",
                 spec->health_timeout_ms ? duration_text(spec->health_timeout_ms * 1000000ull) : NULL);
    if (spec->health_retries)
        printf("health-retries %u\n", spec->health_retries);
    print_if_set("stop-signal", spec->stop_signal ? sched_signal_name(spec->stop_signal) : NULL);
    print_if_set("overlap", spec->overlap == SCHED_OVERLAP_NO ? "no" : NULL);
    print_if_set("movable", spec->movable ? "yes" : NULL);
    print_if_set("checkpoint", spec->checkpoint_ms ? duration_text(spec->checkpoint_ms * 1000000ull) : NULL);
    print_if_set("undo", spec->undo ? sched_undo_text(spec->undo) : NULL);
    if (job->update)
        printf("update     %s; version %u\n", control_job_update_text(job), job->version);
}

static void move_line(const struct move_row *row, void *table)
{
    char saved[CELL_BYTES];
    table_begin(table);
    printf("%6u %5u %11u %-19s  %s\n", row->rank, row->moves, row->checkpoints, time_cell(row->saved_s, saved),
           row->reason[0] ? row->reason : "-");
}

static err_t show_moves(uint64_t job)
{
    struct table table = {.heading = "\n  RANK MOVES CHECKPOINTS SAVED (UTC)          OBSTACLE"};
    bool suspended;
    return control_moves_each(control(), job, &suspended, move_line, &table);
}

static err_t show_text(const struct job_summary *summary, const struct sched_spec *spec)
{
    const struct job_row *job = &summary->row;
    char *command = control_command_text(spec), text[CONTROL_TEXT_BYTES];
    if (!command)
        return control_fail(control(), E_NO_MEMORY, "out of memory");
    job_print_summary(job, false);
    if (job->reason[0])
        printf("reason     %s\n", job->reason);
    printf("command    %s\npolicy     restart %s, priority %d, %s\n", command, sched_restart_text(job->restart),
           job->priority, spec->pack ? "pack" : "spread");
    free(command);
    if (spec->memory_bytes && spec->memory_bytes % (1u << 20) == 0)
        printf("mem        %lluM\n", (unsigned long long)(spec->memory_bytes >> 20));
    else if (spec->memory_bytes)
        printf("mem        %s\n", size_text(spec->memory_bytes));
    if (spec->scratch_mib)
        printf("scratch    %uM\n", spec->scratch_mib);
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
    show_arrays_and_services(summary, spec);
    printf("owner      %s\n", control_job_owner_text(summary, text));
    print_time("submitted", job->submitted_s);
    print_time("started", summary->started_s);
    print_time("finished", job->finished_s);
    if (summary->peak_bytes)
        printf("used       %s of CPU time, and at most %s of memory for a task\n", duration_cell(summary->cpu_ms, text),
               size_text(summary->peak_bytes));
    const err_t err = show_ranks(summary);
    if (err || !spec->movable)
        return err;
    return show_moves(job->id);
}

int job_show(const struct job_flags *flags, char **words)
{
    struct job_summary job;
    CONTROL_SPEC(stored);
    err_t err = control_job_summary(control(), words[0], &job);
    if (!err && flags->json)
        return report(control_job_write(control(), &(struct json){.out = stdout}, &job));
    if (!err)
        err = control_job_spec(control(), job.row.id, &stored);
    if (!err)
        err = show_text(&job, &stored.spec);
    return report(err);
}

int job_logs(const struct job_flags *flags, char **words)
{
    struct job_row job;
    struct control_log_query query = flags->logs;
    query.json = flags->json;
    err_t err = control_job_find(control(), words[0], &job);
    if (!err)
        err = control_job_logs(control(), &job, &query, stdout);
    return report(err);
}
