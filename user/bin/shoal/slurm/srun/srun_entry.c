/* srun's part in <jobs/step_table.h>. Without a table, the step runs unlisted and waits for nothing. */
#include "srun.h"

#include <abi/file.h>
#include <base/assert.h>
#include <os/sync.h>
#include <signal.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "slurm/submit/submit.h"

#define TICK_MS              200u
#define TICK_MAX_MS          5000u /* a longer one was a suspension, which uses up no limit */
#define REAP_MS              1000u
#define SIGNAL_OUT_OF_MEMORY 125 /* as Slurm reports it */

static struct step_changes changes; /* only the thread for signals uses it, once that runs */
static struct step_table table;
static struct step_slot slot;
static struct os_mutex lock; /* for all below, and for the table and the slot once the threads run */
static bool has_ended_task;
static struct os_cond task_ended;
static const char *notice_start;

/* ---- beginning ---- */

/* Release 0.4 counted steps in a file, and a saved script of it may continue here. */
static uint32_t first_id(void)
{
    struct stat status;
    const char *scratch = srun.job ? NULL : getenv("SHOAL_SCRATCH");
    return scratch && !srun_allocation() && stat(brief_text("%s/.steps", scratch), &status) == 0
               ? (uint32_t)status.st_size
               : 0;
}

static err_t open_table(void)
{
    const struct task_row *first = srun_allocation() ? srun_allocation()->ranks : NULL;
    const char *scratch = first ? slurm_scratch_of(first, false) : getenv("SHOAL_SCRATCH");
    if (!scratch || step.is_unlisted)
        return E_NOT_SUPPORTED;
    const err_t err = slurm_open_steps(first ? first->node : 0, scratch, OPEN_WRITE | OPEN_CREATE, &table, &changes);
    const uint32_t count = first ? srun_allocation()->count : MAX(slurm_members.count, 1);
    if (err)
        return err;
    return step_table_set_nodes(&table, changes.names, scratch, count);
}

/* E_BUSY: too few CPUs are free. */
static err_t try_to_begin(bool reaps)
{
    uint32_t held[CLUSTER_NODES_MAX] = {0};
    uint16_t own[CLUSTER_NODES_MAX];
    struct step_header header;
    err_t err = step_table_guard(&table, true);
    if (!err && reaps)
        err = step_table_reap(&table);
    if (!err && step.holds_cpus)
        err = step_table_held(&table, held);
    if (!err)
        err = step_table_header(&table, &header);
    if (!err) {
        step.details.id = slot.record.id = header.epoch ? header.next_id : first_id();
        if (layout_choose_nodes(held, own, &slot.record))
            err = step_table_begin(&table, &slot, own);
        else
            err = E_BUSY;
    }
    step_table_release(&table);
    return err;
}

/* E_BUSY: the deadline has passed. Any change may be the close of a killed srun. Reaping takes a call for each step, so
 * it is done once for all changes within REAP_MS. */
static err_t begin_when_free(uint64_t deadline, handle_t turn)
{
    struct step_changes ends = changes;
    err_t err = E_BUSY;
    ends.includes_closes = true;
    for (uint64_t reap_at = DEADLINE_NEVER; err == E_BUSY && os_deadline_ms(0) < deadline;) {
        const uint64_t sign_at = queue_show_life(turn), limit = MIN(reap_at, deadline);
        step_changes_await(&ends, MIN(sign_at, limit));
        const bool reaps = os_deadline_ms(0) >= reap_at;
        reap_at = reaps ? DEADLINE_NEVER : MIN(reap_at, os_deadline_ms(REAP_MS));
        err = try_to_begin(reaps);
    }
    step_changes_close(&ends);
    return err;
}

/* A step with --immediate does not queue, since it would leave a gap when it gives up. */
static void await_cpus(void)
{
    const uint64_t deadline = request.immediate_s ? os_deadline_ms(request.immediate_s * 1000ull) : DEADLINE_NEVER;
    const char *job = getenv("SLURM_JOB_ID");
    const bool tells = !request.is_quiet && request.immediate_s != 1;
    if (tells)
        fail("Job %s step creation temporarily disabled, retrying (Requested nodes are busy)", job);
    const handle_t turn = request.immediate_s ? HANDLE_NONE : queue_await_turn(&table, changes.names, changes.path);
    const err_t err = begin_when_free(deadline, turn);
    os_handle_close(turn);
    if (err == E_BUSY) {
        slurm_error("Unable to create step for job %s: Requested nodes are busy", job);
        exit(slurm_exit_status("SLURM_EXIT_IMMEDIATE"));
    }
    if (err)
        srun_refuse(err == E_FULL ? "its scratch directory is full" : os_error_text(err));
    if (tells)
        fail("Step created for job %s", job);
}

void entry_begin(const char *name, bool is_script)
{
    ASSERT(step.tasks && !table.slots);
    slot = (struct step_slot){.record = {.tasks = step.tasks, .limit_minutes = step.limit_minutes},
                              .is_script = is_script};
    strlcpy(slot.record.name, name, sizeof slot.record.name);
    step.details.id = srun_number_in("SLURM_STEP_ID") + (getenv("SLURM_STEP_ID") != NULL);
    err_t err = open_table();
    if (!err) {
        err = try_to_begin(false);
        if (err == E_BUSY) {
            control_close(control()); /* a connection would keep the task from being saved */
            await_cpus();
            return;
        }
    }
    if (!err)
        return;
    if (!step.is_unlisted)
        fail("warning: this step is not listed, and waits for no CPUs: the job's scratch directory: %s",
             os_error_text(err));
    entry_close();
    if (!layout_choose_nodes((uint32_t[CLUSTER_NODES_MAX]){0}, (uint16_t[CLUSTER_NODES_MAX]){0}, &slot.record))
        srun_refuse("More processors requested than permitted");
}

void entry_close(void)
{
    step_table_close(&table);
}

/* ---- watching ---- */

static void stop(enum step_state state, int number)
{
    char date[SLURM_VALUE_BYTES];
    const time_t now = time(NULL);
    ASSERT(state == STEP_CANCELLED || state == STEP_TIMED_OUT);
    strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", localtime_r(&now, &(struct tm){0}));
    (void)tasks_signal(number, STEP_ALL_TASKS);
    if (slot.record.state != STEP_RUNNING)
        return;
    slot.record.state = state;
    dprintf(STDERR_FILENO, "%s CANCELLED AT %s%s ***\n", notice_start, date,
            state == STEP_TIMED_OUT ? " DUE TO TIME LIMIT" : "");
}

static void pass_signals(void)
{
    struct step_slot now = {.index = slot.index};
    if (step_table_reread(&table, &now))
        return;
    for (uint32_t number = 1; number < STEP_SIGNALS; number++) {
        if (!now.signals[number] || step_table_signal(&table, &slot, number, STEP_NO_TASK))
            continue;
        if (number == SIGKILL)
            stop(STEP_CANCELLED, SIGKILL);
        else
            (void)tasks_signal((int)number, now.signals[number]);
    }
}

/* Each start and end of another step is a change too. The pause limits what those cost, and a short step never watches.
 */
static void *signals_thread(void *unused)
{
    for (;;) {
        usleep(TICK_MS * 1000);
        step_changes_await(&changes, DEADLINE_NEVER);
        os_mutex_lock(&lock);
        pass_signals();
        os_mutex_unlock(&lock);
    }
    return NULL;
}

/* True once, when the time runs out. 0 is no limit. */
static bool count_down(uint64_t *left_ms, uint64_t ms)
{
    const bool runs_out = *left_ms && *left_ms <= ms;
    *left_ms -= *left_ms < ms ? *left_ms : ms;
    return runs_out;
}

static void *timers_thread(void *unused)
{
    uint64_t limit_ms = step.limit_minutes * 60000ull, kill_ms = limit_ms ? limit_ms + KILL_WAIT_S * 1000ull : 0;
    uint64_t wait_ms = step.wait_s * 1000ull;
    os_mutex_lock(&lock);
    while (!limit_ms && !has_ended_task)
        (void)os_cond_wait(&task_ended, &lock, DEADLINE_NEVER);
    os_mutex_unlock(&lock);
    for (uint64_t before_ms = os_deadline_ms(0) / 1000000;;) {
        usleep(TICK_MS * 1000);
        const uint64_t now_ms = os_deadline_ms(0) / 1000000,
                       ms = now_ms - before_ms < TICK_MAX_MS ? now_ms - before_ms : TICK_MS;
        before_ms = now_ms;
        os_mutex_lock(&lock);
        if (count_down(&limit_ms, ms))
            stop(STEP_TIMED_OUT, SIGTERM);
        if (count_down(&kill_ms, ms))
            stop(STEP_TIMED_OUT, SIGKILL);
        if (has_ended_task && count_down(&wait_ms, ms)) {
            dprintf(message_fd, "srun: First task exited %us ago\n", step.wait_s);
            stop(STEP_CANCELLED, SIGKILL);
        }
        os_mutex_unlock(&lock);
    }
    return NULL;
}

void entry_watch(void)
{
    const char *node = slurm_node_name(step.nodes[0]);
    ASSERT(!notice_start && step.node_count);
    notice_start =
        text_of("slurmstepd-%s: error: *** STEP %s.%u ON %s", node, getenv("SLURM_JOB_ID"), step.details.id, node);
    interrupts_watch();
    if (table.slots)
        steps_start_thread(signals_thread, NULL);
    if (step.limit_minutes || (step.wait_s && step.tasks > 1))
        steps_start_thread(timers_thread, NULL);
}

/* ---- ending ---- */

void entry_note_end(const struct group_end *task)
{
    struct step_record *r = &slot.record;
    ASSERT(task->position < step.tasks);
    os_mutex_lock(&lock);
    if (!has_ended_task)
        os_cond_signal(&task_ended);
    has_ended_task = true;
    r->cpu_ms += task->cpu_ns / 1000000;
    if (task->peak_bytes > r->peak_bytes)
        r->peak_bytes = task->peak_bytes;
    if (r->state == STEP_RUNNING && (task->err || task->end.cause == EXIT_MEMORY))
        r->state = task->err ? STEP_NODE_LOST : STEP_OUT_OF_MEMORY;
    const uint32_t number = task->err || task->end.cause == EXIT_EXITED ? 0 : os_spawn_status(&task->end) - 128;
    if (number > r->signal)
        r->signal = (uint8_t)number;
    os_mutex_unlock(&lock);
}

/* It keeps the lock, since the slot may now be another step's. */
void entry_end(int status)
{
    struct step_record *r = &slot.record;
    os_mutex_lock(&lock);
    r->signal = r->signal && status > 128 && status <= 128 + r->signal ? (uint8_t)(status - 128) : 0;
    r->status = r->signal ? 0 : (uint8_t)status;
    if (r->state == STEP_OUT_OF_MEMORY)
        r->signal = SIGNAL_OUT_OF_MEMORY;
    else if (r->state == STEP_RUNNING && r->signal)
        r->state = STEP_CANCELLED;
    else if (r->state == STEP_RUNNING)
        r->state = status ? STEP_FAILED : STEP_COMPLETED;
    if (table.slots && !step_table_guard(&table, true) && step_table_end(&table, &slot) == E_FULL)
        fail("warning: the end of this step is not recorded: the job's scratch directory is full");
    entry_close();
}
