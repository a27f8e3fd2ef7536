/* The runner's part in a reboot or power-off. From the first step on, the node takes no new tasks.
 *
 *   1. Unless it is forced, the command has the node evacuated: the keepers save the movable tasks, one at a time. The
 *      first failure ends that, and so does a command that stops asking. The node then works as before.
 *   2. The node server sets runner.leaving, which is final. The keepers save what they still can.
 *   3. Batch tasks get their grace period to end by themselves. Such an end is reported as usual.
 *   4. All tasks that remain get SIGTERM. A program may answer that with status 0 although its work is not done, so
 *      their ends are not reported, and they count as lost with the node.
 *
 * runner.lock guards all of this file's state. */
#include <base/assert.h>

#include "runner/moves/direct.h"

#define ASKING_MS    20000u /* within which a command asks again */
#define FINISHING_MS 40000u /* the longest step 3 */

static struct {
    uint64_t until; /* it goes on before this time */
    bool is_saving;
    char refusal[JOBS_EVACUATE_REFUSAL_MAX + 1];
} evacuation;
static uint64_t leaving_at;

/* It stays where it is if this node goes. */
static bool is_only_offered(const struct task *task)
{
    return task->arrival && !task->arrival->is_reported;
}

/* ---- evacuating ---- */

static bool is_evacuating(void)
{
    ASSERT_LOCKED();
    return now_ns() < evacuation.until;
}

bool node_takes_tasks(void)
{
    os_mutex_lock(&runner.lock);
    const bool takes = !runner.leaving && !is_evacuating();
    os_mutex_unlock(&runner.lock);
    return takes;
}

static void refuse(const struct task *task, const char *reason)
{
    snprintf(evacuation.refusal, sizeof evacuation.refusal, "rank %u of job %llu (%s) cannot be saved: %s",
             task->row.rank, (unsigned long long)task->row.job, sched_item_next(&task->job->spec, SCHED_NAME, NULL),
             reason);
    evacuation.until = 0;
}

/* A task that is being terminated anyway has nothing to lose. */
static bool is_to_be_saved(const struct task *task)
{
    const struct keeping *k = &task->keeping;
    return task->job->spec.movable && task->phase <= PHASE_RUNNING && !task->terminate_at && !k->has_left &&
           !k->has_ended && !k->gave_up && !is_only_offered(task);
}

bool evacuation_wants(const struct task *task)
{
    return is_evacuating() && is_to_be_saved(task);
}

void evacuation_refuse(const struct task *task, const char *obstacle)
{
    if (is_evacuating())
        refuse(task, obstacle);
}

bool evacuation_begin_save(const struct task *task)
{
    if (evacuation.is_saving || !evacuation_wants(task))
        return false;
    evacuation.is_saving = true;
    return true;
}

void evacuation_end_save(const struct task *task, const char *obstacle)
{
    os_mutex_lock(&runner.lock);
    ASSERT(evacuation.is_saving);
    evacuation.is_saving = false;
    if (obstacle)
        evacuation_refuse(task, obstacle);
    os_mutex_unlock(&runner.lock);
    os_signal(job_server.runner_events, RUNNER_TASKS);
}

void runner_evacuate(enum evacuation_step step, struct jobs_evacuate_out *out)
{
    static char refusal[sizeof evacuation.refusal];
    *out = (struct jobs_evacuate_out){.refusal = refusal};
    os_mutex_lock(&runner.lock);
    const bool was_evacuating = is_evacuating();
    if (step != EVACUATION_CONTINUE)
        evacuation.refusal[0] = 0;
    evacuation.until = step == EVACUATION_CANCEL || evacuation.refusal[0] ? 0 : os_deadline_ms(ASKING_MS);
    for (struct task *task = runner.tasks; task && is_evacuating() && !runner.leaving; task = task->next) {
        if (!is_to_be_saved(task))
            continue;
        out->remaining++;
        if (task->phase == PHASE_RUNNING && !keeper_ensure(task))
            refuse(task, "its node's job server has no memory for another thread");
    }
    out->refusal_length = (uint32_t)strlcpy(refusal, evacuation.refusal, sizeof refusal);
    const bool has_changed = was_evacuating != is_evacuating();
    os_mutex_unlock(&runner.lock);
    if (has_changed)
        os_signal(job_server.runner_events, RUNNER_TASKS);
}

/* ---- leaving ---- */

static bool may_finish(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    return spec->restart != JOB_RESTART_ALWAYS && task->phase <= PHASE_RUNNING && !task->terminate_at &&
           (!spec->movable || task->keeping.gave_up);
}

/* When step 4 begins. Services stay until then, since a batch task may need them. */
static uint64_t interruption_time(void)
{
    uint64_t wait_ms = 0;
    ASSERT_LOCKED();
    if (!runner.leaving)
        return DEADLINE_NEVER;
    for (const struct task *task = runner.tasks; task; task = task->next)
        if (may_finish(task) && task_grace_ms(task) > wait_ms)
            wait_ms = task_grace_ms(task);
    return leaving_at + smaller(wait_ms, FINISHING_MS) * 1000000;
}

uint64_t shutdown_review(uint64_t now)
{
    const uint64_t interrupt_at = interruption_time();
    const bool evacuates = is_evacuating();
    if (!runner.leaving && !evacuates)
        return DEADLINE_NEVER;
    for (struct task *task = runner.tasks; task; task = task->next) {
        if (task->phase != PHASE_RUNNING)
            continue;
        if (task->keeping.keeper && !task->keeping.gave_up) {
            os_cond_broadcast(&task->keeping.changed);
        } else if (now >= interrupt_at && !task->terminate_at && !task->row.stop && !task->stop_cause &&
                   !task->keeping.has_left && !task->keeping.has_ended) {
            task->interrupted = true;
            task->terminate_at = now;
        }
    }
    return smaller(now < interrupt_at ? interrupt_at : DEADLINE_NEVER, evacuates ? evacuation.until : DEADLINE_NEVER);
}

uint32_t runner_shut_down(bool *is_patient_out)
{
    uint32_t remaining = 0;
    os_mutex_lock(&runner.lock);
    if (!runner.leaving)
        leaving_at = now_ns();
    runner.leaving = true;
    *is_patient_out = now_ns() < interruption_time();
    for (const struct task *task = runner.tasks; task; task = task->next) {
        if ((!task->interrupted || task->phase != PHASE_DONE) && !is_only_offered(task))
            remaining++;
        *is_patient_out |= task->keeping.is_saving;
    }
    os_mutex_unlock(&runner.lock);
    os_signal(job_server.runner_events, RUNNER_TASKS);
    return remaining;
}
