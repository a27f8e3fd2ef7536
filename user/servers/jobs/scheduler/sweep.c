/* Removes checkpoints, stored inputs and removed images that no job can use any more, and expired jobs with their logs.
 * A sweep works on a snapshot in its own thread, and holds nothing that a submission waits for.
 *
 * The history can be of any size, and a server that runs out of memory takes its node's tasks with it. So a sweep
 * holds nothing for each job or input of the history.
 *
 * `snapshot` belongs to the sweep's thread while `running` is set, and to the scheduler's otherwise. Whatever is newer
 * than the snapshot counts as used. The sweep's thread blocks on /data, and takes history_files to change the history.
 */
#include <base/assert.h>
#include <jobs/checkpoint.h>
#include <os/setting.h>
#include <stdatomic.h>

#include "sweep.h"

#define SWEEP_DELAY_MS 30000u
#define EXPIRY_MS      3600000u
#define THOROUGH_MS    86400000u
#define HISTORY_DAYS   30u

struct sweep_snapshot snapshot;

static atomic_bool running;
static uint64_t due_ms = UINT64_MAX, expiry_due_ms, thorough_due_ms;
static bool is_expiry_due;

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

bool snapshot_has(uint64_t number)
{
    return bsearch(&number, snapshot.used, snapshot.count, sizeof number, compare);
}

void sweep_expire(void)
{
    const char *setting = os_setting("job_history_days");
    uint64_t kept_s = (setting ? strtoull(setting, NULL, 10) : HISTORY_DAYS) * 86400;
    if (sched->now_ms < expiry_due_ms || !sched->last_id)
        return;
    expiry_due_ms = sched->now_ms + EXPIRY_MS;
    sched_age(sched, kept_s);
    sched_expire(sched, sched_expired_before(sched));
    is_expiry_due = true;
    sweep_request();
}

static void log_failure(const char *what, int error)
{
    if (error)
        os_log_error("jobs: cannot remove old %s: %s", what, strerror(error));
}

/* An allocation that is newer than the snapshot keeps its files. */
static uint32_t checkpoints_unused_up_to(uint64_t task)
{
    const uint64_t id = task / checkpoint_task(1, 0), of_job = checkpoint_task(id, JOB_TASKS_MAX);
    const struct movable *m = bsearch(&task, snapshot.movables, snapshot.movable_count, sizeof *m, compare);
    if (!m)
        m = bsearch(&of_job, snapshot.movables, snapshot.movable_count, sizeof *m, compare);
    if (m)
        return m->unused_up_to;
    return id > snapshot.last_id ? 0 : UINT32_MAX;
}

/* The directories of watched tasks are in the same place. */
static bool note_movables(void)
{
    size_t count = 1;
    for (uint32_t i = 0; i < sched->job_count; i++)
        count += 1 + sched->jobs[i]->allocated + sched->jobs[i]->waiting;
    free(snapshot.movables);
    snapshot.movables = calloc(count, sizeof *snapshot.movables);
    snapshot.movable_count = 0;
    for (uint32_t i = 0; snapshot.movables && i < sched->job_count; i++) {
        const struct sched_job *job = sched->jobs[i];
        for (const struct sched_task *task = job->tasks; task; task = task->next)
            if (task->row.state != TASK_ENDED)
                snapshot.movables[snapshot.movable_count++] =
                    (struct movable){checkpoint_task(job->id, task->row.rank), 0};
        snapshot.movables[snapshot.movable_count++] =
            (struct movable){checkpoint_task(job->id, JOB_TASKS_MAX), job->allocations};
    }
    ASSERT(snapshot.movable_count < count);
    return snapshot.movables;
}

static void sweep_thread(void)
{
    qsort(snapshot.used, snapshot.count, sizeof snapshot.used[0], compare);
    const int error = expiry_keep_index();
    if (error)
        os_log_error("jobs: cannot index the history, so queries read more of it: %s", strerror(error));
    log_failure("inputs", inputs_sweep());
    log_failure("checkpoints", checkpoint_sweep(checkpoints_unused_up_to));
    if (snapshot.expires) {
        log_failure("jobs", expiry_remove_jobs());
        log_failure("attempts", expiry_trim_attempts());
    }
    log_failure("logs", expiry_remove_logs());
    running = false;
}

static void note_inputs(const struct sched_spec *spec)
{
    SCHED_EACH_ITEM(hash, spec, 0)
    {
        if (sched_item_tag(hash) == SCHED_FILE || sched_item_tag(hash) == SCHED_IMAGE)
            snapshot.used[snapshot.count++] = hash_prefix(hash);
    }
}

static bool take_snapshot(void)
{
    free(snapshot.used);
    const size_t most_used = sched->job_count + (sched->spec_bytes + sched->large_bytes) / SCHED_HASH_CHARS;
    snapshot.used = calloc(1 + most_used, sizeof snapshot.used[0]);
    free(snapshot.services);
    snapshot.services = calloc(1 + sched->queue_count, sizeof snapshot.services[0]);
    snapshot.salt = sched->now_ms;
    if (!snapshot.used || !snapshot.services || !note_movables() || !inputs_watch())
        return false;
    snapshot.last_id = sched->last_id;
    snapshot.expires = is_expiry_due;
    is_expiry_due = false;
    snapshot.keeps_output = !os_setting("job_history_days");
    snapshot.notes_review = snapshot.keeps_output && sched->level >= LEVEL_KEPT_RESULTS;
    snapshot.is_thorough = snapshot.expires && sched->now_ms >= thorough_due_ms;
    if (snapshot.is_thorough)
        thorough_due_ms = sched->now_ms + THOROUGH_MS;
    snapshot.count = snapshot.service_count = 0;
    for (uint32_t i = 0; i < sched->job_count; i++) {
        const struct sched_job *job = sched->jobs[i];
        snapshot.used[snapshot.count++] = job->id;
        if (!job->finished || may_be_retried(job) || job->failed_dependency)
            note_inputs(&job->spec);
        if (!job->finished && job->previous)
            note_inputs(&job->previous->spec);
        for (const struct sched_kept *kept = job->kept; kept; kept = kept->next)
            note_inputs(&kept->version->spec);
        if (!job->finished && job->spec.restart == JOB_RESTART_ALWAYS && job->allocations > job->count)
            snapshot.services[snapshot.service_count++] = (struct history_name){job->id, job->spec.token};
    }
    ASSERT(snapshot.count <= most_used && snapshot.service_count <= sched->queue_count);
    return true;
}

/* False: the work is left for a later sweep. */
static bool sweep_start(void)
{
    if (running)
        return false;
    running = true;
    if (take_snapshot() && thread_start(sweep_thread))
        return true;
    running = false;
    return false;
}

void sweep_request(void)
{
    if (due_ms == UINT64_MAX)
        due_ms = sched->now_ms + SWEEP_DELAY_MS;
}

uint64_t sweep_run(void)
{
    static uint32_t garbage_seen;
    expiry_follow_dates();
    if (sched->garbage != garbage_seen)
        sweep_request();
    garbage_seen = sched->garbage;
    if (sched->now_ms >= due_ms)
        due_ms = sweep_start() ? UINT64_MAX : sched->now_ms + SWEEP_DELAY_MS;
    return expiry_due_ms ? smaller(due_ms, expiry_due_ms) : due_ms;
}
