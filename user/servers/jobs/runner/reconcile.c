/* The runner's thread: registers the node, exchanges reports for allocations, and stops tasks. Only this thread adds
 * tasks to the list or removes them.
 *
 * One exchange, scheduler.news, goes both ways, and either way can be repeated:
 *   - It reports each task whose phase or `changes` differ from what was acknowledged. `sent` is what the exchange in
 *     flight reports, and becomes `acknowledged` only with its answer, since the task may change meanwhile.
 *   - It returns the allocations that changed after `position`. After any error the position is 0 again, so the next
 *     exchange returns all of them. An allocation that is already in the list starts no second task. */
#include <base/assert.h>
#include <errno.h>
#include <idl/control.h>
#include <jobs/checkpoint.h>
#include <os/fence.h>
#include <os/job.h>
#include <signal.h>
#include <sys/stat.h>

#include "runner/moves/direct.h"

#define SYNC_MS       5000u
#define LEAVING_MS    2000u
#define LINGER_MS     20u   /* reports wait this long for those of other tasks, to share a commit */
#define LINGER_MAX_MS 200u  /* while tasks keep starting and ending */
#define HANDOVER_MS   1000u /* a service's task that is replaced still answers those who have just looked up its name */
#define SYSTEM_BYTES  (24ull << 20)
#define NEWS_MAX      (SCHEDULER_NEWS_NEWS_MAX / sizeof(struct task_news))

/* An end and the start that follows it take a record each, beside the head and the job's counters. */
#define ENDS_PER_COMMIT ((SCHED_BATCH_RECORDS - 3) / 2)

struct runner runner;

static handle_t scheduler;
static uint64_t position;
static bool has_put_off; /* an allocation, while the node took no tasks */
static struct node_load load;
static struct registration registered;
static char registration_name[SCHED_KEY_MAX];

static bool has_news(const struct task *task)
{
    bool changed = task->acknowledged != task->phase || task->changes != task->changes_acknowledged;
    if (task->interrupted)
        return false;
    return task->phase == PHASE_DONE || ((task->phase == PHASE_RUNNING || task->output.waits) && changed);
}

/* Ends that would only begin another transaction wait for the next exchange. The caller holds the lock. */
static uint32_t ends_to_report(void)
{
    uint32_t count = 0;
    ASSERT_LOCKED();
    for (const struct task *task = runner.tasks; task && count < NEWS_MAX; task = task->next)
        if (task->phase == PHASE_DONE && has_news(task))
            count++;
    return count > ENDS_PER_COMMIT ? count - count % ENDS_PER_COMMIT : count;
}

/* A full /data may be why the task has failed, so its owner learns of that before the log is stored. */
static uint32_t waiting_news(const struct task *task)
{
    const uint32_t status = task->output.closed && task->end.cause < TASK_TIMED_OUT ? os_spawn_status(&task->end) : 0;
    const uint32_t cause = task->output.error == EDQUOT ? SCHED_OUTPUT_QUOTA : 0;
    return task->output.waits ? SCHED_OUTPUT_WAITS | cause | status << SCHED_OUTPUT_STATUS_SHIFT : 0;
}

static uint32_t collect_news(struct task_news news[NEWS_MAX])
{
    uint32_t count = 0;
    os_mutex_lock(&runner.lock);
    uint32_t ends = ends_to_report();
    for (struct task *task = runner.tasks; task; task = task->next) {
        task->sent = task->acknowledged;
        task->changes_sent = task->changes_acknowledged;
        if (!has_news(task) || count == NEWS_MAX || (task->phase == PHASE_DONE && !ends))
            continue;
        if (task->phase == PHASE_DONE)
            ends--;
        task->sent = task->phase;
        task->changes_sent = task->changes;
        const struct task_report report = {.job = task->row.job,
                                           .process_id = task->process.process_id,
                                           .allocation = task->row.allocation,
                                           .cause = task->phase == PHASE_DONE ? task->end.cause : EXIT_RUNNING,
                                           .code = task->end.code,
                                           .log_lost = task->output.lost};
        news[count++] = (struct task_news){report, task->usage, task->memory_bytes, task->healthy, waiting_news(task)};
    }
    os_mutex_unlock(&runner.lock);
    return count;
}

static void acknowledge_reports(void)
{
    os_mutex_lock(&runner.lock);
    for (struct task **link = &runner.tasks, *task;;) {
        task = *link;
        if (!task)
            break;
        task->acknowledged = task->sent;
        task->changes_acknowledged = task->changes_sent;
        if (task->acknowledged != PHASE_DONE) {
            link = &task->next;
            continue;
        }
        ASSERT(task->phase == PHASE_DONE && !task->output.due_at && !task->keeping.keeper);
        *link = task->next;
        job_release(task->job);
        output_release(&task->output, task->output.end);
        arrival_free(task->arrival);
        free(task);
    }
    os_mutex_unlock(&runner.lock);
}

/* Of all that `job update` changes in a batch job, only this reaches a task that has started. A scheduler that keeps no
 * earlier specifications gives the task the new version instead of TASK_AMENDED. */
static err_t adopt_time_limit(struct task *task, const struct task_row *row)
{
    static uint8_t encoded[JOB_SPEC_MAX];
    struct sched_spec spec;
    uint32_t bytes, cutoff_s = 0;
    if (row->version == task->limit_version && !(row->flags & TASK_AMENDED))
        return E_OK;
    err_t err = scheduler_spec(scheduler, os_deadline_ms(SYNC_MS), row->job, encoded, sizeof encoded, &bytes);
    uint64_t limit_ms = 0;
    if (err == E_TOO_LONG) {
        err = scheduler_time_limit(scheduler, os_deadline_ms(SYNC_MS), row->job, row->rank, &limit_ms, &cutoff_s);
    } else if (!err && sched_spec_decode(encoded, bytes, &spec)) {
        limit_ms = sched_rank_spec(&spec, row->rank).timeout_ms;
        cutoff_s = sched_cutoff_s(&spec);
    } else if (!err) {
        err = E_BAD_MESSAGE;
    }
    if (err)
        return err;
    task->limit_ms = limit_ms;
    task->cutoff_s = cutoff_s;
    task->limit_version = row->version;
    return E_OK;
}

static err_t add_task(struct task **end, const struct task_row *row, struct arrival *arrival)
{
    static uint64_t last_badge;
    struct task *task = calloc(1, sizeof *task);
    if (!task)
        return E_NO_MEMORY;
    err_t err = job_acquire(scheduler, os_deadline_ms(SYNC_MS), row, &task->job);
    if (err) {
        free(task);
        return err;
    }
    task->row = *row;
    task->limit_ms = sched_rank_spec(&task->job->spec, row->rank).timeout_ms;
    task->cutoff_s = sched_cutoff_s(&task->job->spec);
    task->is_to_freeze = row->flags & TASK_FROZEN;
    task->limit_version = row->version;
    err = adopt_time_limit(task, row);
    if (err) {
        job_release(task->job);
        free(task);
        return err;
    }
    task->arrival = arrival;
    task->output.is_held = arrival;
    task->badge = last_badge += BADGE_STEP;
    os_mutex_lock(&runner.lock);
    ASSERT(!*end);
    *end = task;
    worker_assign(task);
    os_mutex_unlock(&runner.lock);
    return E_OK;
}

static err_t accept_allocation(const struct task_row *row, bool is_new_scheduler)
{
    struct task **link = &runner.tasks;
    while (*link && ((*link)->row.job != row->job || (*link)->row.allocation != row->allocation))
        link = &(*link)->next;
    if (!*link && node_takes_tasks())
        return add_task(link, row, NULL);
    if (!*link) {
        has_put_off = true;
        return E_OK;
    }
    __atomic_store_n(&(*link)->row.stop, row->stop, __ATOMIC_RELAXED);
    (*link)->is_to_freeze = row->flags & TASK_FROZEN;
    if ((*link)->job->spec.movable) {
        os_mutex_lock(&runner.lock);
        (*link)->row.flags = row->flags;
        (*link)->keeping.requests++;
        os_cond_broadcast(&(*link)->keeping.changed);
        os_mutex_unlock(&runner.lock);
    }
    if (row->state == TASK_PLACED || is_new_scheduler) /* it does not know of the start, or of the measurements */
        (*link)->acknowledged = PHASE_QUEUED;
    return adopt_time_limit(*link, row);
}

/* The scheduler ignores reports about such a task until it has arrived. */
static void accept_arrivals(void)
{
    for (struct arrival *arrival = arrival_take(); arrival; arrival = arrival_take()) {
        struct task **end = &runner.tasks;
        while (*end)
            end = &(*end)->next;
        if (!scheduler || add_task(end, &arrival->row, arrival))
            arrival_free(arrival);
    }
}

static void disconnect(void)
{
    os_handle_close(scheduler);
    scheduler = HANDLE_NONE;
    position = 0;
}

struct answer {
    struct task_row rows[SCHEDULER_NEWS_ROWS_MAX / sizeof(struct task_row)];
    uint32_t bytes;
    bool more;
};

static err_t exchange(const struct task_news *news, uint32_t count, struct answer *a)
{
    struct offered_spec *offered = &runner.offered;
    return scheduler_news(scheduler, os_deadline_ms(SYNC_MS), job_server.node, runner.fence, position,
                          load.memory_bytes, load.saturated, news, count * (uint32_t)sizeof news[0], &position,
                          &a->more, a->rows, sizeof a->rows, &a->bytes, offered->encoded, sizeof offered->encoded,
                          &offered->bytes);
}

/* One exchange, which blocks. Returns when the next is due. */
static uint64_t synchronize(void)
{
    static struct task_news news[NEWS_MAX];
    static struct answer answer;
    if (!scheduler &&
        os_scheduler_connect(job_server.cluster, JOB_INTENT_CHANGE, os_deadline_ms(CONNECT_MS), &scheduler))
        return os_deadline_ms(RETRY_MS);
    bool is_new_scheduler = position == 0;
    err_t err = exchange(news, collect_news(news), &answer);
    runner.offered.job = answer.rows[0].job;
    runner.offered.version = answer.rows[0].version;
    if (!err)
        acknowledge_reports();
    for (uint32_t i = 0; !err && i < answer.bytes / sizeof answer.rows[0]; i++)
        err = accept_allocation(&answer.rows[i], is_new_scheduler);
    if (err) {
        disconnect();
        return os_deadline_ms(RETRY_MS);
    }
    return answer.more ? 0 : DEADLINE_NEVER;
}

/* To its other processes, a program's own stop signal may mean something else, so only the first gets it. They end with
 * that one. The first process of an MPI rank is not its program. */
static void terminate(struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    const uint32_t number = spec->stop_signal && !task_only_holds(task) ? spec->stop_signal : SIGTERM;
    const handle_t control = task->process.control;
    uint32_t running;
    err_t err;
    if (number == SIGTERM || spec->mpi)
        err = control_terminate(control, DEADLINE_NEVER, number, &running);
    else
        err = control_signal_tree(control, DEADLINE_NEVER, number, true, false);
    task->owes_stop_signal = err == E_AGAIN;
    if (err && err != E_AGAIN) /* its process server was restarted */
        (void)control_signal(control, DEADLINE_NEVER, number);
}

/* Enforces a running task's stop request, time limit and health: its stop signal at `terminate_at`, and SIGKILL from
 * `kill_at` on. A keeper saves its task instead, for a preemption. Returns the next deadline. */
static uint64_t supervise(struct task *task, uint64_t now)
{
    ASSERT_LOCKED();
    const bool is_kept = task->keeping.keeper && !task->keeping.gave_up;
    const bool is_to_stop = task->row.stop && !(is_kept && task->row.stop == TASK_STOP_PREEMPT);
    if (!task->terminate_at && (is_to_stop || task->stop_cause || now >= task_timeout_at(task))) {
        bool hands_over = task->row.stop == TASK_STOP_DRAIN || task->row.stop == TASK_STOP_UPDATE;
        if (!is_to_stop && !task->stop_cause)
            task->stop_cause = TASK_TIMED_OUT;
        task->terminate_at = now + (hands_over ? HANDOVER_MS * 1000000ull : 0);
    }
    if (task->row.stop == TASK_STOP_ROLLBACK) /* no trap of the script is to run */
        task->kill_at = now;
    if (task->terminate_at && !task->kill_at && now >= task->terminate_at) {
        task->kill_at = os_deadline_ms(task_grace_ms(task));
        terminate(task);
    } else if (task->kill_at && now >= task->kill_at) {
        task->kill_at = os_deadline_ms(SCHED_GRACE_MS);
        (void)control_kill(task->process.control, DEADLINE_NEVER, SIGKILL);
    } else if (task->owes_stop_signal) {
        terminate(task);
    }
    if (task->owes_stop_signal)
        return smaller(task->kill_at, os_deadline_ms(RETRY_MS));
    if (task->terminate_at)
        return task->kill_at ? task->kill_at : task->terminate_at;
    return smaller(task_timeout_at(task), task_warn(task, now));
}

/* Returns the tasks' next deadline, and sets when to send their reports. */
static uint64_t review_tasks(uint64_t *report_at_out)
{
    uint64_t now = now_ns(), oldest = DEADLINE_NEVER, newest = 0;
    bool all_done = true, starting = false;
    os_mutex_lock(&runner.lock);
    uint64_t next = shutdown_review(now);
    for (struct task *task = runner.tasks; task; task = task->next) {
        if (task->phase == PHASE_RUNNING && now < task->start_news_at)
            next = smaller(next, task->start_news_at);
        else if (has_news(task))
            oldest = smaller(oldest, task->changed_at);
        if (task->changed_at > newest)
            newest = task->changed_at;
        all_done &= task->phase == PHASE_DONE;
        starting |= task->phase <= PHASE_STARTING;
        if (task->phase == PHASE_RUNNING && (!keeper_ensure(task) || !task_follow_freeze(task, now)))
            next = smaller(next, os_deadline_ms(RETRY_MS));
        if (task->phase == PHASE_RUNNING && !task->frozen_at)
            next = smaller(next, supervise(task, now));
    }
    os_mutex_unlock(&runner.lock);
    uint64_t quiet_at = newest + LINGER_MS * 1000000ull;
    if (all_done)
        quiet_at = now;
    else if (starting)
        quiet_at = DEADLINE_NEVER;
    bool reports = oldest != DEADLINE_NEVER && scheduler;
    *report_at_out = reports ? smaller(quiet_at, oldest + LINGER_MAX_MS * 1000000ull) : DEADLINE_NEVER;
    return next;
}

static void lease_thread(void)
{
    (void)os_fence_lost(runner.registration, DEADLINE_NEVER);
    server_restart("the node's lease has ended");
}

/* Blocks until the lock service grants the registration. */
static void register_node(void)
{
    struct system_info system = {0};
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0);
    uint64_t kept = smaller(SYSTEM_BYTES + system.usable_bytes / 16, system.usable_bytes / 4 * 3);
    registered = (struct registration){.version = REGISTRATION_VERSION,
                                       .cpus = system.cpus,
                                       .memory_bytes = (system.usable_bytes - kept) >> 20 << 20,
                                       .cpu_features = checkpoint_cpu_features()};
    runner.node_bytes = registered.memory_bytes;
    snprintf(registration_name, sizeof registration_name, REGISTRATION_FORMAT, job_server.node);
    runner.registration = election_win(registration_name, &registered, sizeof registered, &runner.fence);
    if (!thread_start(lease_thread))
        server_restart("out of memory");
}

static err_t update_registration(void)
{
    return cluster_elected_set(job_server.cluster, os_deadline_ms(LEAVING_MS), runner.fence, registration_name,
                               &registered, sizeof registered);
}

/* Blocks. Returns when to call it again. */
static uint64_t publish_state(void)
{
    const struct registration before = registered;
    const uint64_t scratch_due = measure_scratch(&registered.scratch);
    const uint64_t due = smaller(scratch_due, obstacle_review(registered.obstacle));
    if (memcmp(&before, &registered, sizeof before) != 0 && update_registration() != E_OK)
        registered = before;
    return due;
}

/* Blocks. Tells the scheduler whether the node takes tasks, since one that is placed here before a reboot would be lost
 * without having run. Returns when to call it again. A shutdown must not wait for a quorum, so that is told once. */
static uint64_t announce(bool takes_tasks)
{
    if (registered.leaving == !takes_tasks)
        return DEADLINE_NEVER;
    registered.leaving = !takes_tasks;
    if (update_registration() == E_OK || !takes_tasks)
        return DEADLINE_NEVER;
    registered.leaving = true;
    return os_deadline_ms(RETRY_MS);
}

void runner_thread(void)
{
    if (store_remove_users_tree(STAGING_ROOT) != 0)
        (void)chmod(STAGING_ROOT, 0755);
    register_node();
    if (!thread_start(archive_thread))
        server_restart("out of memory");
    for (uint64_t sync_at = 0;;) {
        bool load_changed;
        const bool takes_tasks = node_takes_tasks();
        const uint64_t announce_at = smaller(announce(takes_tasks), takes_tasks ? publish_state() : DEADLINE_NEVER);
        if (takes_tasks && has_put_off) {
            has_put_off = false;
            position = sync_at = 0;
        }
        accept_arrivals();
        uint64_t events = 0, report_at, deadline = smaller(measure_tasks(&load, &load_changed), jobs_expire());
        deadline = smaller(smaller(deadline, announce_at), review_tasks(&report_at));
        if (takes_tasks != node_takes_tasks()) /* an evacuation has run out meanwhile */
            continue;
        uint64_t due = load_changed && scheduler ? 0 : smaller(sync_at, report_at);
        if (os_wait(job_server.runner_events, UINT32_MAX, smaller(deadline, due), &events))
            events = 0;
        if (events & RUNNER_NEW_SCHEDULER)
            disconnect();
        if (events & (RUNNER_NEW_SCHEDULER | RUNNER_ALLOCATIONS) || now_ns() >= due)
            sync_at = synchronize();
    }
}
