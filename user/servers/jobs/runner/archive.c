/* Stores the logs of finished tasks before their ends are reported, so a result that counts as done survives its node.
 * The worker that gets the lock writes the logs of all waiting tasks of its job in one commit. */
#include <errno.h>

#include "runner.h"

#define PATIENCE_MS 60000u /* for the file system to recover, counted from its first failure */

static struct os_mutex writing;
static uint32_t generation; /* a failed write may leave a partial record, so the next one starts a new segment */
static uint64_t give_up_at; /* 0: the last write succeeded */

static struct task *gather(const struct local_job *job)
{
    struct task *batch = NULL, **end = &batch;
    os_mutex_lock(&runner.lock);
    for (struct task *task = runner.tasks; task; task = task->next) {
        if (task->job != job || task->phase != PHASE_STORING || !task->output.used || task->log_settled)
            continue;
        *end = task;
        end = &task->next_in_batch;
    }
    *end = NULL;
    os_mutex_unlock(&runner.lock);
    return batch;
}

static int write_batch(const struct local_job *job, const struct task *batch)
{
    char writer[48];
    FILE *segment;
    snprintf(writer, sizeof writer, "%u-%llx-%u", job_server.node, (unsigned long long)runner.fence, generation);
    int error = store_log_append(job->id, job->spec.token, writer, &segment);
    if (error)
        return error;
    for (const struct task *task = batch; task && !error; task = task->next_in_batch) {
        const struct output *o = &task->output;
        struct store_log_record record = {STORE_LOG_MAGIC, task->row.rank, task->row.allocation, o->used, o->dropped};
        if (fwrite(&record, sizeof record, 1, segment) != 1 || fwrite(o->bytes, o->used, 1, segment) != 1)
            error = errno;
    }
    if (fclose(segment) != 0 && !error)
        error = errno;
    generation += error != 0;
    return error;
}

static bool should_retry(int error)
{
    if (!error || error == ENOENT || error == EROFS || error == ENOSPC || error == EFBIG) {
        give_up_at = 0;
        return false;
    }
    if (!give_up_at)
        give_up_at = os_deadline_ms(PATIENCE_MS);
    return now_ns() < give_up_at;
}

static void archive_job(const struct local_job *job)
{
    struct task *batch = gather(job);
    int error;
    while (should_retry(error = write_batch(job, batch)))
        pause_ms(RETRY_MS);
    if (error)
        os_log("jobs: cannot store a log of job %llu: %s", (unsigned long long)job->id, strerror(error));
    for (struct task *task = batch; task; task = task->next_in_batch) {
        task->log_lost = error != 0;
        task->log_settled = true;
    }
}

void archive_log(struct task *task)
{
    if (!task->output.used)
        return;
    os_mutex_lock(&writing);
    if (!task->log_settled)
        archive_job(task->job);
    os_mutex_unlock(&writing);
}
