/* Stores the tasks' output in /data. A task's end is reported only after its log, so a result that counts as done
 * survives its node.
 *
 * One thread takes the output that has been due for longest, and writes it with that of the job's other tasks in one
 * commit. Output leaves its buffer only once that has succeeded. If /data fails for longer than its patience, the node
 * drops output until a write succeeds again, and reports the attempts that lost some. */
#include <errno.h>

#include "runner.h"

#define PATIENCE_MS      60000u /* for the file system to recover */
#define FULL_PATIENCE_MS 10000u /* for space */
#define DROPPING_MS      2000u  /* between tries for a running task, while output is dropped */

static struct os_cond due, settled;
static uint32_t generation; /* a failed write may leave a partial record, so the next one starts a new segment */
static uint64_t failing_since, failed_at; /* 0: the last write succeeded */

void archive_by(struct output *o, uint64_t deadline)
{
    if (o->due_at && (o->due_at <= deadline || (runner.dropping && !o->closed)))
        return;
    o->due_at = deadline;
    os_cond_signal(&due);
}

void archive_log(struct task *task)
{
    struct output *o = &task->output;
    os_mutex_lock(&runner.lock);
    o->closed = true;
    if (o->end)
        archive_by(o, now_ns());
    while (o->end && !o->settled)
        os_cond_wait(&settled, &runner.lock, DEADLINE_NEVER);
    os_mutex_unlock(&runner.lock);
}

/* The tasks stay in the list until they are settled, which only this thread does. The caller holds the lock. */
static struct task *await_batch(void)
{
    const struct task *first;
    struct task *batch = NULL, **end = &batch;
    for (;; os_cond_wait(&due, &runner.lock, first ? first->output.due_at : DEADLINE_NEVER)) {
        first = NULL;
        for (const struct task *task = runner.tasks; task; task = task->next)
            if (task->output.due_at && (!first || task->output.due_at < first->output.due_at))
                first = task;
        runner.dropping &= first != NULL; /* the next output gets a try of its own */
        if (first && first->output.due_at <= now_ns())
            break;
    }
    for (struct task *task = runner.tasks; task; task = task->next) {
        if (task->job != first->job || !task->output.due_at)
            continue;
        *end = task;
        end = &task->next_in_batch;
    }
    *end = NULL;
    return batch;
}

/* Returns the length of the text, which replaces the runs. */
static uint32_t strip_runs(char *runs, uint32_t bytes)
{
    uint32_t used = 0;
    for (uint32_t at = 0, count; at < bytes; at += LOG_RUN_HEADER + count, used += count) {
        count = log_run_read(runs + at).bytes;
        memmove(runs + used, runs + at + LOG_RUN_HEADER, count);
    }
    return used;
}

/* Writes a copy, so that the task can go on meanwhile. */
static int write_record(FILE *segment, struct task *task, bool is_format_1)
{
    struct output *o = &task->output;
    os_mutex_lock(&runner.lock);
    struct log_record record = {o->closed ? LOG_LAST : LOG_FORMAT_2, task->row.rank, task->row.allocation, o->used,
                                o->start};
    char *copy = malloc(o->used + 1);
    if (copy && o->used)
        memcpy(copy, o->runs, o->used);
    o->sent = o->end;
    o->sent_last = o->closed;
    o->open_run = 0;
    os_mutex_unlock(&runner.lock);
    if (!copy)
        return ENOMEM;
    if (is_format_1) {
        record.magic = LOG_FORMAT_1;
        record.bytes = strip_runs(copy, record.bytes);
    }
    bool needed = record.bytes || !is_format_1;
    bool written = !needed || (fwrite(&record, sizeof record, 1, segment) == 1 &&
                               fwrite(copy, 1, record.bytes, segment) == record.bytes);
    int error = written ? 0 : errno;
    free(copy);
    return error;
}

static int write_batch(struct task *batch)
{
    const struct local_job *job = batch->job;
    bool is_format_1 = format_level() < SCHED_LEVEL_HISTORY;
    char writer[48];
    FILE *segment;
    snprintf(writer, sizeof writer, "%u-%llx-%u", job_server.node, (unsigned long long)runner.fence, generation);
    int error = store_log_append(job->id, job->spec.token, writer,
                                 is_format_1 ? STORE_ANYONE : cluster_user(job->spec.classes), &segment);
    if (error)
        return error;
    bool was_empty = ftell(segment) == 0;
    for (struct task *task = batch; task && !error; task = task->next_in_batch)
        error = write_record(segment, task, is_format_1);
    if (fclose(segment) != 0 && !error)
        error = errno;
    if (error && (!was_empty || store_log_remove(job->id, job->spec.token, writer) != 0))
        generation++;
    return error;
}

static bool is_out_of_patience(int error)
{
    if (!failing_since || now_ns() - failed_at > PATIENCE_MS * 1000000ull)
        failing_since = now_ns();
    failed_at = now_ns();
    uint64_t patience_ms = error == ENOENT || error == EROFS ? 0 : error == ENOSPC ? FULL_PATIENCE_MS : PATIENCE_MS;
    return now_ns() - failing_since >= patience_ms * 1000000;
}

static void settle(struct output *o)
{
    output_release(o, o->end);
    o->due_at = 0;
    o->settled = true;
    os_cond_broadcast(&settled);
}

static void stored(struct output *o)
{
    output_release(o, o->sent);
    o->due_at = 0;
    if (o->sent_last)
        settle(o);
    else if (o->closed)
        o->due_at = now_ns();
    else
        output_schedule(o);
}

static void not_stored(struct output *o)
{
    if (!runner.dropping || !o->closed) {
        o->due_at = os_deadline_ms(runner.dropping ? DROPPING_MS : RETRY_MS);
        return;
    }
    o->lost = true;
    settle(o);
}

void archive_thread(void)
{
    os_mutex_lock(&runner.lock);
    for (;;) {
        struct task *batch = await_batch();
        os_mutex_unlock(&runner.lock);
        int error = write_batch(batch);
        bool dropping = error && is_out_of_patience(error);
        if (dropping && !runner.dropping)
            os_log("jobs: cannot store a log of job %llu, so output is dropped: %s", (unsigned long long)batch->job->id,
                   strerror(error));
        if (!error)
            failing_since = 0;
        os_mutex_lock(&runner.lock);
        runner.dropping = dropping;
        for (struct task *task = batch; task; task = task->next_in_batch)
            (error ? not_stored : stored)(&task->output);
        os_signal(job_server.output_events, OUTPUT_ROOM);
    }
}
