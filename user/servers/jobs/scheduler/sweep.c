/* Removes checkpoints, stored inputs and removed images that no job can use any more, and expired jobs with their logs.
 * A sweep works on a snapshot in its own thread. Sweeping inputs and uploading exclude each other, so no input is
 * removed before its job is submitted. The rest of a sweep does not wait for uploads.
 *
 * The history can be of any size, and a server that runs out of memory takes its node's tasks with it. So a sweep
 * holds nothing for each job or input of the history. It notes what the history uses in a Bloom filter.
 *
 * `snapshot` belongs to the sweep's thread while `running` is set, and to the scheduler's otherwise. Whatever is newer
 * than the snapshot counts as used. The sweep's thread blocks on /data, and takes history_files to change the history.
 */
#include <base/assert.h>
#include <errno.h>
#include <images/store.h>
#include <jobs/checkpoint.h>
#include <jobs/history.h>
#include <os/setting.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "bloom.h"
#include "scheduler.h"

#define SWEEP_DELAY_MS 30000u
#define EXPIRY_MS      3600000u
#define HISTORY_DAYS   30u
#define ATTEMPTS_MAX   50000u /* that a service keeps: 4 MB */
#define SWEEPING       (-1)

static atomic_int uploads; /* open upload connections, or SWEEPING */
static atomic_bool running;
static uint64_t due_ms = UINT64_MAX, expiry_due_ms;
static bool is_expiry_due;
static _Atomic uint64_t expired_s; /* sched_expired_before(), which can fall during a sweep */
static struct {
    uint64_t last_id, salt;
    bool has_history, sweeps_inputs, expires;
    struct service_name {
        uint64_t id, token;
    } * services; /* that have restarted tasks */
    size_t service_count;
    uint64_t *used; /* sorted: job ids, and the first 64 bits of input hashes; a collision only keeps a file */
    size_t count;
    struct movable {
        uint64_t task; /* a job has one with the rank JOB_TASKS_MAX, before which are those of its tasks that go on */
        uint32_t unused_up_to;
    } * movables; /* sorted */
    size_t movable_count;
} snapshot;

bool upload_begin(void)
{
    int seen = uploads;
    return seen != SWEEPING && atomic_compare_exchange_strong(&uploads, &seen, seen + 1);
}

void upload_end(void)
{
    const int before = uploads--;
    ASSERT(before > 0);
}

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

uint64_t hash_prefix(const char *hash)
{
    char digits[17];
    snprintf(digits, sizeof digits, "%s", hash);
    return strtoull(digits, NULL, 16);
}

static bool is_used(uint64_t number)
{
    return bsearch(&number, snapshot.used, snapshot.count, sizeof number, compare);
}

static bool image_is_used(const char *hash, void *of_history)
{
    return is_used(hash_prefix(hash)) || bloom_may_contain(of_history, hash_prefix(hash));
}

static bool input_is_used(const char *path, void *of_history)
{
    return image_is_used(strrchr(path, '/') + 1, of_history);
}

static bool is_in_tables(uint64_t id)
{
    return id > snapshot.last_id || is_used(id);
}

/* ---- expiry ---- */

struct expiry {
    struct job_summary *expired; /* of one group */
    uint32_t expired_count;
    struct bloom kept; /* the ids that stay in the history */
    int error;
};

static void remove_expired(struct expiry *e)
{
    os_mutex_lock(&history_files);
    if (e->expired_count && !e->error)
        e->error = history_remove(e->expired, e->expired_count);
    os_mutex_unlock(&history_files);
    e->expired_count = 0;
}

static void sort_out(const struct job_summary *job, void *context)
{
    struct expiry *e = context;
    if (e->expired_count == HISTORY_GROUP ||
        (e->expired_count && e->expired[0].row.id / HISTORY_GROUP != job->row.id / HISTORY_GROUP))
        remove_expired(e);
    if (job->row.finished_s < expired_s && !is_used(job->row.id))
        e->expired[e->expired_count++] = *job;
    else
        bloom_add(&e->kept, job->row.id);
}

/* Logs without a job are left by a scheduler that ended halfway, or by the loss of the tables. They expire too. */
static bool log_is_used(const char *path, void *context)
{
    const struct expiry *e = context;
    uint64_t id = strtoull(strrchr(path, '/') + 1, NULL, 10);
    struct stat status;
    if (is_in_tables(id) || !e)
        return is_in_tables(id);
    return bloom_may_contain(&e->kept, id) || stat(path, &status) != 0 || (uint64_t)status.st_mtime >= expired_s;
}

static int trim_attempts(void)
{
    int first_error = 0;
    for (size_t i = 0; i < snapshot.service_count; i++) {
        const struct service_name *service = &snapshot.services[i];
        os_mutex_lock(&history_files);
        int error = history_trim_attempts(service->id, service->token, expired_s * 1000, ATTEMPTS_MAX);
        os_mutex_unlock(&history_files);
        first_error = first_error ? first_error : error;
    }
    return first_error;
}

static int expire(void)
{
    struct expiry e = {.expired = malloc(HISTORY_GROUP * sizeof *e.expired)};
    int error = e.expired ? bloom_create(&e.kept, snapshot.last_id, snapshot.salt) : ENOMEM;
    if (!error)
        error = history_jobs(sort_out, &e);
    remove_expired(&e);
    if (!error)
        error = e.error ? e.error : store_sweep_logs(log_is_used, &e);
    free(e.expired);
    free(e.kept.bits);
    return error;
}

void sweep_expire(void)
{
    const char *setting = os_setting("job_history_days");
    uint64_t kept_s = (setting ? strtoull(setting, NULL, 10) : HISTORY_DAYS) * 86400;
    if (sched->now_ms < expiry_due_ms || !sched_keeps_history(sched) || !sched->last_id)
        return;
    expiry_due_ms = sched->now_ms + EXPIRY_MS;
    sched_age(sched, kept_s);
    sched_expire(sched, sched_expired_before(sched));
    is_expiry_due = true;
    sweep_request();
}

/* ---- sweeping ---- */

static void note_kept_input(uint64_t prefix, void *kept)
{
    bloom_add(kept, prefix);
}

/* The history is read after the snapshot, so it has every job that had left the tables by then. */
static int note_kept_inputs(struct bloom *kept_out)
{
    int error = bloom_create(kept_out, history_inputs_estimate(), snapshot.salt);
    if (!error && snapshot.has_history)
        error = history_inputs(note_kept_input, kept_out);
    return error == EBADMSG ? 0 : error;
}

static void log_failure(const char *what, int error)
{
    if (error)
        os_log_error("jobs: cannot remove old %s: %s", what, strerror(error));
}

static int sweep_inputs(void)
{
    struct bloom kept;
    int error = note_kept_inputs(&kept);
    if (!error) {
        error = store_sweep_inputs(input_is_used, &kept);
        (void)image_sweep(OWNER_ADMIN, image_is_used, &kept); /* `image remove` reports what is wrong with that store */
    }
    free(kept.bits);
    ASSERT(uploads == SWEEPING);
    uploads = 0;
    return error;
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

static bool note_movables(void)
{
    size_t count = 1;
    for (uint32_t i = 0; i < sched->job_count; i++)
        count += sched->jobs[i]->spec.movable ? 1 + sched->jobs[i]->allocated + sched->jobs[i]->waiting : 0;
    free(snapshot.movables);
    snapshot.movables = calloc(count, sizeof *snapshot.movables);
    snapshot.movable_count = 0;
    for (uint32_t i = 0; snapshot.movables && i < sched->job_count; i++) {
        const struct sched_job *job = sched->jobs[i];
        if (!job->spec.movable)
            continue;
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
    if (snapshot.sweeps_inputs)
        log_failure("inputs", sweep_inputs());
    if (snapshot.has_history)
        log_failure("checkpoints", checkpoint_sweep(checkpoints_unused_up_to));
    if (!snapshot.has_history) /* then a job's logs go when it leaves the tables */
        log_failure("logs", store_sweep_logs(log_is_used, NULL));
    if (snapshot.expires && expired_s)
        log_failure("jobs", expire());
    if (snapshot.expires)
        log_failure("attempts", trim_attempts());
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
    if (!snapshot.used || !snapshot.services || !note_movables())
        return false;
    snapshot.last_id = sched->last_id;
    snapshot.salt = sched->now_ms;
    snapshot.has_history = sched_keeps_history(sched);
    snapshot.expires = is_expiry_due;
    is_expiry_due = false;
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
            snapshot.services[snapshot.service_count++] = (struct service_name){job->id, job->spec.token};
    }
    ASSERT(snapshot.count <= most_used && snapshot.service_count <= sched->queue_count);
    return true;
}

/* False: some or all of the work is left for a later sweep. */
static bool sweep_start(void)
{
    int none = 0;
    if (running)
        return false;
    snapshot.sweeps_inputs = atomic_compare_exchange_strong(&uploads, &none, SWEEPING);
    running = snapshot.sweeps_inputs || is_expiry_due || !sched_keeps_history(sched);
    if (running && take_snapshot() && thread_start(sweep_thread))
        return snapshot.sweeps_inputs;
    running = false;
    if (snapshot.sweeps_inputs)
        uploads = 0;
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
    expired_s = sched_expired_before(sched);
    if (sched->garbage != garbage_seen)
        sweep_request();
    garbage_seen = sched->garbage;
    if (sched->now_ms >= due_ms)
        due_ms = sweep_start() ? UINT64_MAX : sched->now_ms + SWEEP_DELAY_MS;
    return expiry_due_ms ? smaller(due_ms, expiry_due_ms) : due_ms;
}
