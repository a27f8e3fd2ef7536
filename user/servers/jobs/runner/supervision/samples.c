/* Each task's use over time. No task waits for its series or fails because of it: a thread stores copies, and drops
 * those for which memory or /data has no space. A running task's is stored now and then, in case its node is lost. */
#include <base/assert.h>
#include <jobs/ending.h>
#include <sys/statvfs.h>

#include "runner/runner.h"

#define FIRST_STORE_MS 60000u /* the gaps then double */
#define GAP_MAX_MS     3600000u
#define WAITING_MAX    1024u
#define SPARED_PART    8u /* this part of /data is left to results, up to the next size */
#define AMPLE_BYTES    (1ull << 30)

struct series_copy {
    struct series_copy *next;
    uint64_t job, token;
    struct usage_series series;
};

/* runner.lock guards these. The thread runs while any wait. */
static struct series_copy *waiting, **waiting_end = &waiting;
static uint32_t waiting_count;

static bool has_space(void)
{
    struct statvfs space;
    return statvfs(STORE_MOUNT, &space) == 0 &&
           (space.f_bavail >= space.f_blocks / SPARED_PART || (uint64_t)space.f_bavail * space.f_frsize >= AMPLE_BYTES);
}

static void store_thread(void)
{
    os_mutex_lock(&runner.lock);
    for (struct series_copy *copy = waiting; copy; copy = waiting) {
        os_mutex_unlock(&runner.lock);
        if (has_space())
            (void)series_store(copy->job, copy->token, &copy->series);
        os_mutex_lock(&runner.lock);
        waiting = copy->next;
        waiting_count--;
        free(copy);
    }
    ASSERT(!waiting_count);
    waiting_end = &waiting;
    os_mutex_unlock(&runner.lock);
}

static void store_later(const struct task *task)
{
    struct series_copy *copy = waiting_count < WAITING_MAX ? malloc(sizeof *copy) : NULL;
    if (!copy || (!waiting && !thread_start(store_thread))) {
        free(copy);
        return;
    }
    *copy = (struct series_copy){NULL, task->row.job, task->job->spec.token, task->series};
    *waiting_end = copy;
    waiting_end = &copy->next;
    waiting_count++;
}

void samples_begin(struct task *task)
{
    task->series = (struct usage_series){.magic = SERIES_MAGIC,
                                         .rank = task->row.rank,
                                         .allocation = task->row.allocation,
                                         .node = job_server.node,
                                         .limit_millicores = task->job->spec.millicores,
                                         .limit_bytes = task->job->spec.memory_bytes,
                                         .interval_ms = SERIES_FIRST_MS};
    task->sampled_from = now_ns();
    task->series_due_ms = FIRST_STORE_MS;
}

static void add(struct task *task, uint64_t memory_bytes)
{
    ASSERT_LOCKED();
    ASSERT(series_is_valid(&task->series));
    series_add(&task->series, (now_ns() - task->sampled_from) / 1000000, task->usage.cpu_ms * 1000, memory_bytes,
               task->usage.peak_bytes);
}

void samples_add(struct task *task, uint64_t memory_bytes)
{
    add(task, memory_bytes);
    const uint64_t elapsed_ms = task->series.elapsed_ms;
    if (elapsed_ms < task->series_due_ms || task->row.rank >= SERIES_RANKS)
        return;
    task->series_due_ms = elapsed_ms + smaller(elapsed_ms, GAP_MAX_MS);
    store_later(task);
}

void samples_finish(struct task *task)
{
    const bool has_failed =
        (task->end.cause != EXIT_EXITED || task->end.code) && !__atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    if (!task->series.magic)
        return;
    os_mutex_lock(&runner.lock);
    add(task, task->series.memory_bytes);
    if (task->series.elapsed_ms >= SERIES_STORED_MS && (task->row.rank < SERIES_RANKS || has_failed))
        store_later(task);
    os_mutex_unlock(&runner.lock);
}

/* The answer points to a static copy: only the server's first thread calls this. */
err_t runner_samples(const struct jobs_samples_in *in, struct jobs_samples_out *out)
{
    static struct usage_series copy;
    copy.magic = 0;
    os_mutex_lock(&runner.lock);
    for (const struct task *task = runner.tasks; task; task = task->next)
        if (task->row.job == in->job && task->row.rank == in->rank && task->phase >= PHASE_RUNNING)
            copy = task->series;
    os_mutex_unlock(&runner.lock);
    *out = (struct jobs_samples_out){.series = &copy, .series_length = sizeof copy};
    return copy.magic ? E_OK : E_NOT_FOUND;
}
