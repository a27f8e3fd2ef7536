/* Stores the tasks' output in /data. A task's end is reported only after its log, so a result that counts as done
 * survives its node.
 *
 * One thread takes the output that has been due for longest, and writes it with that of the job's other tasks in one
 * commit. Output leaves its buffer only once that has succeeded. While /data fails, a batch task waits.
 * After a while a service, or a task that is to stop, goes on without its oldest output, and reports the loss.
 * So does a script that could not open its files: it has never run, and its log has only that error.
 * If an account or the user role has no space left, that holds only for its own tasks.
 *
 * A failed write may have been stored in part or whole. The next one repeats it in a new segment, and readers skip the
 * duplicates by their offsets. A task in a batch has `due_at` set. Its worker then waits for `settled`, so the task is
 * not freed while this thread uses it without the lock. */
#include <base/assert.h>
#include <errno.h>
#include <idl/quotas.h>
#include <jobs/ending.h>
#include <os/setting.h>
#include <shoal/fd.h>
#include <sys/statvfs.h>

#include "runner/steps/steps.h"

#define PATIENCE_MS      60000u /* for the file system to recover */
#define FULL_PATIENCE_MS 10000u /* for space */
#define FAILING_MS       2000u  /* between tries after that */
#define SERVICE_SHARE    32u    /* a service's log may take this part of /data, within the next two limits */
#define SERVICE_LOG_MIN  (4ull << 20)
#define SERVICE_LOG_MAX  (1ull << 30)

static struct os_cond due, settled;
static uint32_t generation; /* a failed write may leave a partial record, so the next one starts a new segment */
static uint64_t failing_since, failed_at; /* 0: the last write succeeded */

void archive_by(struct output *o, uint64_t deadline)
{
    ASSERT_LOCKED();
    ASSERT(deadline && !o->settled);
    const bool pauses = (o->error || runner.store != STORE_WORKS) && !o->closed;
    if (o->due_at && (o->due_at <= deadline || pauses))
        return;
    o->due_at = deadline;
    os_cond_signal(&due);
}

static bool is_failing(const struct output *o)
{
    return runner.store == STORE_FAILING ||
           (o->refused_at && now_ns() - o->refused_at >= FULL_PATIENCE_MS * 1000000ull);
}

static bool lacked_its_files(const struct task *task)
{
    return task->output.closed && task_is_slurms(task) && task->end.cause == EXIT_KILLED &&
           ending_plain_code(task->end.cause, task->end.code) == SIGNAL_NO_STREAM;
}

bool archive_may_drop(const struct task *task)
{
    bool is_to_stop = task->stop_cause || __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    return runner.store == STORE_ABSENT ||
           (is_failing(&task->output) &&
            (is_to_stop || lacked_its_files(task) || task->job->spec.restart == JOB_RESTART_ALWAYS));
}

/* The output of a member that goes back is stored up to its checkpoint, and the rest would be discarded. */
void archive_drop(struct task *task, uint64_t offset)
{
    struct output *o = &task->output;
    o->lost |= o->used && __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED) != TASK_STOP_ROLLBACK;
    output_release(o, offset);
}

static void announce(struct task *task)
{
    task->changes++;
    task->changed_at = now_ns();
    os_signal(job_server.runner_events, RUNNER_TASKS);
}

void archive_log(struct task *task)
{
    struct output *o = &task->output;
    os_mutex_lock(&runner.lock);
    ASSERT(task->phase == PHASE_STORING && !o->closed);
    o->closed = true;
    if (o->waits)
        announce(task);
    const bool is_listed = o->end || o->due_at || o->sent_resumption; /* a resumed log needs its end too */
    if (is_listed)
        archive_by(o, now_ns());
    while (is_listed && !o->settled)
        os_cond_wait(&settled, &runner.lock, DEADLINE_NEVER);
    os_mutex_unlock(&runner.lock);
}

static const char *obstacle_text(int error)
{
    if (error == EDQUOT)
        return "its owner's quota is full; see `fs usage`";
    return error ? strerror(error) : "it does not answer";
}

bool archive_flush(struct task *task, uint64_t offset, uint32_t ms, char reason[MOVE_REASON_MAX + 1])
{
    struct output *o = &task->output;
    const uint64_t deadline = os_deadline_ms(ms);
    bool waits;
    os_mutex_lock(&runner.lock);
    for (;;) {
        waits = o->start < offset || o->resumption.allocation;
        if (!waits || now_ns() >= deadline)
            break;
        archive_by(o, now_ns());
        os_cond_wait(&settled, &runner.lock, deadline);
    }
    if (waits)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot store its log in " STORE_MOUNT ": %s", obstacle_text(o->error));
    os_mutex_unlock(&runner.lock);
    return !waits;
}

/* Blocks until some output is due. The caller holds the lock. */
static struct task *await_batch(void)
{
    const struct task *first;
    struct task *batch = NULL, **end = &batch;
    for (;; os_cond_wait(&due, &runner.lock, first ? first->output.due_at : DEADLINE_NEVER)) {
        first = NULL;
        for (const struct task *task = runner.tasks; task; task = task->next)
            if (task->output.due_at && (!first || task->output.due_at < first->output.due_at))
                first = task;
        if (!first) /* the next output gets a try of its own */
            runner.store = STORE_WORKS;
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

/* Writes a copy, so that the task can go on meanwhile. */
static int write_record(FILE *segment, struct task *task)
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
    const struct log_resumption resumption = o->resumption;
    o->sent_resumption = resumption.allocation;
    o->open_run = 0;
    os_mutex_unlock(&runner.lock);
    if (!copy)
        return ENOMEM;
    const struct log_record first = {LOG_RESUMED, record.rank, record.allocation, sizeof resumption, 0};
    bool written = !resumption.allocation || (fwrite(&first, sizeof first, 1, segment) == 1 &&
                                              fwrite(&resumption, sizeof resumption, 1, segment) == 1);
    written = written && fwrite(&record, sizeof record, 1, segment) == 1 &&
              fwrite(copy, 1, record.bytes, segment) == record.bytes;
    int error = written ? 0 : errno;
    free(copy);
    return error;
}

static uint64_t service_log_bytes(void)
{
    static uint64_t known, until;
    struct statvfs space;
    const char *setting = os_setting("service_log_mib");
    if (setting)
        return strtoull(setting, NULL, 10) << 20;
    if (now_ns() >= until && statvfs(STORE_MOUNT, &space) == 0 && space.f_blocks) {
        known = smaller((uint64_t)space.f_blocks * space.f_frsize / SERVICE_SHARE, SERVICE_LOG_MAX);
        until = os_deadline_ms(PATIENCE_MS);
    }
    if (!known)
        return SERVICE_LOG_MAX;
    return known < SERVICE_LOG_MIN ? SERVICE_LOG_MIN : known;
}

static bool is_limited(const struct local_job *job)
{
    return cluster_user(job->spec.classes) != OWNER_ADMIN;
}

/* Blocks, without the lock. */
static int write_batch(struct task *batch)
{
    const struct local_job *job = batch->job;
    struct log_writer w = {.job = job->id,
                           .token = job->spec.token,
                           .reader = cluster_user(job->spec.classes),
                           .limit_bytes = job->spec.restart == JOB_RESTART_ALWAYS ? service_log_bytes() : 0};
    FILE *segment;
    snprintf(w.name, sizeof w.name, "%u-%llx-%u", job_server.node, (unsigned long long)runner.fence, generation);
    int error = store_log_append(&w, &segment);
    if (error)
        return error;
    bool was_empty = ftell(segment) == 0;
    if (is_limited(job) && quotas_enforce(shoal_fd_handle(fileno(segment)), DEADLINE_NEVER))
        error = EIO;
    for (struct task *task = batch; task && !error; task = task->next_in_batch)
        error = write_record(segment, task);
    if (fclose(segment) != 0 && !error)
        error = errno;
    if (error && (!was_empty || store_log_remove(job->id, job->spec.token, w.segment) != 0))
        generation++;
    return error;
}

/* The caller holds the lock. */
static void note_result(int error, uint64_t job)
{
    if (!error || !failing_since || now_ns() - failed_at > PATIENCE_MS * 1000000ull)
        failing_since = error ? now_ns() : 0;
    failed_at = now_ns();
    uint64_t patience_ms = error == ENOSPC ? FULL_PATIENCE_MS : PATIENCE_MS;
    bool worked = runner.store == STORE_WORKS, is_late = error && failed_at - failing_since >= patience_ms * 1000000;
    if (error == ENOENT || error == EROFS)
        runner.store = STORE_ABSENT;
    else
        runner.store = is_late ? STORE_FAILING : STORE_WORKS;
    if (worked && runner.store != STORE_WORKS)
        os_log_error("jobs: cannot store a log of job %llu: %s", (unsigned long long)job, strerror(error));
}

static void set_waiting(struct task *task, bool waits)
{
    if (task->output.waits == waits)
        return;
    task->output.waits = waits;
    announce(task);
}

static void settle(struct output *o)
{
    ASSERT(o->closed && !o->settled);
    output_release(o, o->end);
    o->due_at = 0;
    o->settled = true;
    os_cond_broadcast(&settled);
}

static void stored(struct task *task)
{
    struct output *o = &task->output;
    set_waiting(task, false);
    ASSERT(o->due_at && o->sent <= o->end);
    output_release(o, o->sent);
    o->due_at = 0;
    o->error = 0;
    o->refused_at = 0;
    if (o->sent_resumption)
        o->resumption.allocation = 0;
    if (task->job->spec.movable)
        os_cond_broadcast(&settled);
    if (o->sent_last)
        settle(o);
    else if (o->closed)
        o->due_at = now_ns();
    else
        output_schedule(o);
}

static void not_stored(struct task *task, int error, bool is_refused)
{
    struct output *o = &task->output;
    if (is_refused && !o->refused_at)
        o->refused_at = now_ns();
    const bool works = runner.store == STORE_WORKS && !is_failing(o);
    bool drops = archive_may_drop(task);
    if (o->waits && o->error != error)
        announce(task);
    o->error = error;
    set_waiting(task, !works && !drops);
    if (!drops || !o->closed) {
        o->due_at = os_deadline_ms(works ? RETRY_MS : FAILING_MS);
        return;
    }
    archive_drop(task, o->end);
    settle(o);
}

void archive_thread(void)
{
    os_mutex_lock(&runner.lock);
    for (;;) {
        struct task *batch = await_batch();
        os_mutex_unlock(&runner.lock);
        int error = write_batch(batch);
        os_mutex_lock(&runner.lock);
        const bool is_refused = is_limited(batch->job) && (error == ENOSPC || error == EDQUOT);
        if (!is_refused)
            note_result(error, batch->job->id);
        for (struct task *task = batch; task; task = task->next_in_batch) {
            if (error)
                not_stored(task, error, is_refused);
            else
                stored(task);
        }
        os_signal(job_server.output_events, OUTPUT_ROOM);
    }
}
