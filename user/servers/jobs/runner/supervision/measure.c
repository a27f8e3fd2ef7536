/* What the tasks use. The scheduler admits tasks without reservations by it, so it is told of every large change. */
#include <idl/control.h>
#include <idl/scratch.h>
#include <signal.h>

#include "runner/moves/losses.h"

#define INTERVAL_MS        1000u
#define SPARE_BYTES        (8ull << 20) /* of the free memory are left to the node's servers and logins */
#define SCRATCH_MS         5000u
#define SCRATCH_SLACK      32u /* this part is not offered, so that a small change needs no commit */
#define BUSY_PERCENT       90u
#define BUSY_TASKS_PER_CPU 2u
#define BUSY_TASK_NS       10000000u /* of CPU time in an interval */

/* By more than an eighth, and more than noise. */
static bool differs(uint64_t a, uint64_t b)
{
    uint64_t difference = a > b ? a - b : b - a;
    return difference > b / 8 && difference > 256u << 10;
}

static void note_usage(struct task *task, uint64_t peak_bytes, uint64_t cpu_ns)
{
    os_mutex_lock(&runner.lock);
    task->usage.cpu_ms = cpu_ns / 1000000;
    if (peak_bytes > task->usage.peak_bytes)
        task->usage.peak_bytes = peak_bytes;
    os_mutex_unlock(&runner.lock);
}

void measure_again(struct task *task)
{
    uint64_t memory_bytes, peak_bytes, cpu_ns;
    if (control_usage(task->process.control, DEADLINE_NEVER, &memory_bytes, &peak_bytes, &cpu_ns) == E_OK)
        note_usage(task, peak_bytes, cpu_ns);
}

err_t measure_until_end(struct task *task, struct spawn_end *end)
{
    uint64_t peak_bytes, cpu_ns, share;
    uint32_t memory_kills;
    bool is_final;
    if (!control_conclusion(task->process.control, DEADLINE_NEVER, &end->cause, &end->code, &end->detail, &peak_bytes,
                            &cpu_ns, &share, &memory_kills, &is_final)) {
        os_mutex_lock(&runner.lock);
        task->conclusion = (typeof(task->conclusion)){is_final, memory_kills, share};
        os_mutex_unlock(&runner.lock);
        note_usage(task, peak_bytes, cpu_ns);
        return E_OK;
    }
    err_t err = os_spawn_wait(&task->process, DEADLINE_NEVER, end); /* it outlasts a restart of the process server */
    measure_again(task);
    return err;
}

/* The kernel limits a task's processes and the names server its files, so only their sum is left to check. */
static void enforce_limit(struct task *task, uint64_t memory_bytes)
{
    uint64_t limit = task->job->spec.memory_bytes;
    if (!limit || memory_bytes <= limit || task->stop_cause)
        return;
    task->stop_cause = EXIT_MEMORY;
    (void)control_kill(task->process.control, DEADLINE_NEVER, SIGKILL);
}

/* Returns the memory that it uses, with its files. The caller holds the lock. */
static uint64_t measure_task(struct task *task, uint32_t *busy_tasks)
{
    uint64_t memory_bytes, peak_bytes, cpu_ns;
    ASSERT_LOCKED();
    if (control_usage(task->process.control, DEADLINE_NEVER, &memory_bytes, &peak_bytes, &cpu_ns))
        return 0;
    task->busy = task->cpu_ns && cpu_ns - task->cpu_ns >= BUSY_TASK_NS;
    *busy_tasks += task->busy;
    task->cpu_ns = cpu_ns;
    task->usage.cpu_ms = cpu_ns / 1000000;
    if (!task->stop_cause)
        task->scratch_bytes = scratch_bytes(task);
    memory_bytes += task->scratch_bytes;
    if (peak_bytes < memory_bytes)
        peak_bytes = memory_bytes;
    if (peak_bytes > task->usage.peak_bytes)
        task->usage.peak_bytes = peak_bytes;
    enforce_limit(task, memory_bytes);
    samples_add(task, memory_bytes);
    if (differs(memory_bytes, task->memory_bytes)) {
        task->memory_bytes = memory_bytes;
        task->changes++;
    }
    return memory_bytes;
}

uint64_t measure_tasks(struct node_load *load, bool *changed_out)
{
    static uint64_t measured_at, idle_ns;
    struct system_info system = {0};
    uint64_t now = now_ns(), used = 0, due = measured_at + INTERVAL_MS * 1000000ull;
    uint32_t busy_tasks = 0;
    *changed_out = false;
    if (!runner.tasks) {
        *load = (struct node_load){0};
        measured_at = 0;
        return DEADLINE_NEVER;
    }
    if (measured_at && now < due)
        return due;
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0);
    os_mutex_lock(&runner.lock);
    for (struct task *task = runner.tasks; task && measured_at; task = task->next)
        used += task->phase == PHASE_RUNNING ? measure_task(task, &busy_tasks) : 0;
    os_mutex_unlock(&runner.lock);
    bool is_busy = (system.idle_ns - idle_ns) * 100 <= (now - measured_at) * system.cpus * (100 - BUSY_PERCENT);
    struct node_load fresh = {used + system.free_bytes > SPARE_BYTES ? used + system.free_bytes - SPARE_BYTES : 1,
                              is_busy && busy_tasks >= BUSY_TASKS_PER_CPU * system.cpus};
    *changed_out =
        measured_at && (differs(fresh.memory_bytes, load->memory_bytes) || fresh.saturated != load->saturated);
    if (*changed_out || !measured_at)
        *load = fresh;
    measured_at = now;
    idle_ns = system.idle_ns;
    return now + INTERVAL_MS * 1000000ull;
}

uint64_t measure_scratch(struct sched_scratch *offer)
{
    static uint64_t due;
    uint64_t bytes = 0;
    bool in_memory;
    if (now_ns() < due)
        return due;
    err_t err = E_GONE;
    if (node_names_renew())
        err = scratch_capacity(node_names(), DEADLINE_NEVER, &bytes, &in_memory);
    const uint32_t mib = (uint32_t)(bytes >> 20), slack = mib / SCRATCH_SLACK;
    if (!err && (mib < offer->mib || mib - offer->mib > 2 * slack || in_memory != offer->in_memory))
        *offer = (struct sched_scratch){mib - slack, in_memory};
    return due = os_deadline_ms(err ? RETRY_MS : SCRATCH_MS);
}
