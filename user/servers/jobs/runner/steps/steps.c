/* The runner's part in <jobs/step_table.h>: it stores the log, reaps killed steps, and passes signals on.
 *
 * The files are the job's, so the runner opens them with the task's role and never waits for the guard. It opens them
 * for writing only when it must, since the task cannot be saved meanwhile.
 *
 * While /data fails, records stay in the log. Those of an ended task wait in a backlog, so that its job can finish.
 * Once the backlog is full, the task waits as it does for its output. */
#include "steps.h"

#include <abi/file.h>
#include <base/assert.h>
#include <errno.h>
#include <jobs/step_table.h>
#include <unistd.h>

#define CALL_MS         10000u
#define BATCH_RECORDS   128u /* also the size from which a stored log is emptied */
#define BACKLOG_RECORDS 16384u
#define LOCK_OWNER      2u /* no process has this id */

struct batch {
    struct batch *next;
    uint64_t job, token;
    uint32_t reader;
    struct step_list list;
    size_t records_held; /* by its memory, which a merge does not shrink */
};

static struct {
    struct os_mutex lock;
    struct batch *batches;
    size_t records; /* its thread runs while this is not 0 */
} backlog;

bool task_may_have_steps(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    return task->scratch[0] && task_is_slurms(task) && !(spec->allocation && task->row.rank);
}

static bool open_table(const struct task *task, uint32_t flags, struct step_table *t)
{
    char path[sizeof task->scratch + sizeof STEP_LOG_NAME];
    struct spawn role = {.deadline = DEADLINE_NEVER, .handles[STARTUP_CLUSTER] = task->job->cluster};
    *t = (struct step_table){.owner = LOCK_OWNER, .timeout_ms = CALL_MS};
    if (!task_may_have_steps(task))
        return false;
    snprintf(path, sizeof path, "%s/" STEP_LOG_NAME, task->scratch);
    if (access(path, F_OK) != 0)
        return false;
    const bool is_open = !os_spawn_role(&role, !(task->job->spec.classes & CLUSTER_MAY_ADMIN)) &&
                         !step_table_open(t, role.handles[STARTUP_NAMES], task->scratch, flags);
    os_handle_close(role.handles[STARTUP_NAMES]);
    os_handle_close(role.service);
    return is_open;
}

/* ---- storing ---- */

/* False: it is worth another try. */
static bool store(struct batch *b)
{
    const int error = step_history_append(b->job, b->token, b->reader, &b->list);
    return !error || error == ENOENT || error == EROFS;
}

static void backlog_thread(void)
{
    os_mutex_lock(&backlog.lock);
    for (struct batch *b = backlog.batches; b; b = backlog.batches) {
        backlog.batches = b->next;
        os_mutex_unlock(&backlog.lock);
        while (!store(b))
            pause_ms(STEPS_STORE_MS);
        free(b->list.records);
        os_mutex_lock(&backlog.lock);
        backlog.records -= b->records_held;
        free(b);
    }
    ASSERT(!backlog.records);
    os_mutex_unlock(&backlog.lock);
}

/* Takes the batch's records, unless it fails. */
static bool put_off(struct batch *b)
{
    struct batch *kept = malloc(sizeof *kept);
    os_mutex_lock(&backlog.lock);
    const bool fits = kept && backlog.records < BACKLOG_RECORDS && (backlog.records || thread_start(backlog_thread));
    if (fits) {
        *kept = *b;
        kept->next = backlog.batches;
        backlog.batches = kept;
        backlog.records += b->records_held;
        b->list.records = NULL;
    } else {
        free(kept);
    }
    os_mutex_unlock(&backlog.lock);
    return fits;
}

/* Returns whether records are left in the log. */
static bool store_log(struct task *task, const struct step_table *t)
{
    const struct sched_spec *spec = &task->job->spec;
    for (size_t count = BATCH_RECORDS; count == BATCH_RECORDS; task->stored_steps += count) {
        struct batch b = {.job = task->row.job, .token = spec->token, .reader = cluster_user(spec->classes)};
        const err_t err = step_table_read_log(t, task->stored_steps, BATCH_RECORDS, &b.list);
        count = b.list.count;
        b.records_held = count;
        for (size_t i = 0; i < count; i++) {
            b.list.records[i].rank = task->row.rank;
            b.list.records[i].attempt = task->row.attempt;
        }
        step_list_merge(&b.list);
        const bool is_done =
            err != E_NO_MEMORY && (!count || store(&b) || (task->phase == PHASE_STORING && put_off(&b)));
        free(b.list.records);
        if (!is_done)
            return true;
    }
    return false;
}

static err_t find_abandoned(const struct step_table *t, struct step_slot *slot, void *context)
{
    return step_is_abandoned(t, slot) ? E_EXISTS : E_OK;
}

/* The steps of a busy job pause for one write to /data, or its log would never be stored completely. */
static void tidy(struct task *task, bool empties)
{
    struct step_table t;
    if (task->keeping.is_saving || !open_table(task, OPEN_WRITE, &t))
        return;
    if (step_table_guard(&t, false) == E_OK) {
        if (empties && !store_log(task, &t) && step_table_empty_log(&t, task->stored_steps) == E_OK)
            task->stored_steps = 0;
        (void)step_table_reap(&t);
    }
    step_table_close(&t);
}

/* Only the next review shows whether tidy() has succeeded. */
bool steps_review(struct task *task)
{
    struct step_table t;
    if (!open_table(task, OPEN_READ, &t))
        return false;
    const bool is_stored = !store_log(task, &t), empties = is_stored && task->stored_steps >= BATCH_RECORDS;
    const bool is_tidy = !empties && step_table_each(&t, find_abandoned, NULL) != E_EXISTS;
    if (!is_tidy)
        tidy(task, empties);
    step_table_close(&t);
    return is_stored && is_tidy;
}

void steps_finish(struct task *task)
{
    struct step_table t;
    if (!open_table(task, OPEN_READ, &t))
        return;
    while (store_log(task, &t) && !task->keeping.has_left && !runner.leaving &&
           !__atomic_load_n(&task->row.stop, __ATOMIC_RELAXED))
        pause_ms(STEPS_STORE_MS);
    step_table_close(&t);
}

/* ---- signals ---- */

struct signalling {
    uint32_t number;
    bool is_for_script, is_taken;
};

/* The job's other nodes have only steps, and their own runners signal those. */
static err_t signal_step(const struct step_table *t, struct step_slot *slot, void *context)
{
    struct signalling *s = context;
    if ((slot->is_script || !s->is_for_script) && !step_is_abandoned(t, slot))
        s->is_taken |=
            !step_table_signal(t, slot, s->number, s->is_for_script ? STEP_ALL_TASKS : STEP_TASKS_OF_FIRST_NODE);
    return E_OK;
}

bool steps_signal(const struct task *task, uint32_t number, enum job_signal_target target)
{
    struct signalling s = {.number = number, .is_for_script = target == JOB_SIGNAL_FIRST};
    struct step_table t;
    if (task_only_holds(task) || !open_table(task, OPEN_WRITE, &t))
        return false;
    (void)step_table_each(&t, signal_step, &s);
    step_table_close(&t);
    return s.is_taken;
}
