/* Keeps a server that spins from stopping its node. Servers have strict priorities, so programs would never run.
 *
 * 1. A server *spins* once it has taken nearly all of the node's CPU time for SAMPLES_TO_SPIN samples in a row, and no
 *    program has run at all meanwhile. One that is only busy has clients that run between its answers.
 * 2. It is then reported, and paused for a part of each period, until it no longer takes nearly all that is left.
 * 3. On a node with several CPUs, a server that takes a whole one for a minute is only logged.
 *
 * A thread above the servers' priorities does this. It only reads the instances, and a Budget may go at any time. */
#include "supervisor.h"

#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>

enum { SAMPLE_MS = 2000, PERIOD_MS = 100, PAUSE_MS = 30, SAMPLES_TO_SPIN = 3, SAMPLES_TO_REPORT = 30 };
enum { BUSY_PERCENT = 85, BUSY_WHEN_PAUSED_PERCENT = 50, PRIORITY = PRIORITY_MAX - 1, STACK_BYTES = 16 << 10 };

static struct use {
    handle_t budget;
    uint64_t cpu_ns, programs_ns;
    uint32_t busy_samples, starving_samples; /* in a row */
    bool is_paused;
} uses[INSTANCES_MAX];

static void sample(const struct instance *instance, struct use *use, uint64_t span_ns, uint32_t cpus)
{
    const handle_t budget = instance->budget; /* a server can spin before its start is noted */
    const uint64_t cpu_ns = budget ? os_control(budget, OP_BUDGET_CPU, 0, 0, 0, 0).value : 0;
    const uint64_t percent = budget == use->budget && cpu_ns > use->cpu_ns ? (cpu_ns - use->cpu_ns) * 100 / span_ns : 0;
    if (percent < (use->is_paused ? BUSY_WHEN_PAUSED_PERCENT : BUSY_PERCENT)) {
        *use = (struct use){.budget = budget, .cpu_ns = cpu_ns};
        return;
    }
    use->cpu_ns = cpu_ns;
    use->busy_samples++;
    const uint64_t programs_ns = os_control(supervisor.jobs_budget, OP_BUDGET_CPU, 0, 0, 0, 0).value;
    use->starving_samples = programs_ns == use->programs_ns ? use->starving_samples + 1 : 1;
    use->programs_ns = programs_ns;
    if (!use->is_paused && use->starving_samples >= SAMPLES_TO_SPIN && percent >= (uint64_t)BUSY_PERCENT * cpus) {
        use->is_paused = true;
        os_log_event(LOG_EVENT_SERVER_SPINS, LOG_SEVERITY_ERROR,
                     "supervisor: busy: %s takes all CPU time, and is slowed down; `service stop %s` restarts it",
                     instance->name, instance->name);
    } else if (!use->is_paused && use->busy_samples == SAMPLES_TO_REPORT) {
        os_log_warning("supervisor: %s has taken a whole CPU for a minute", instance->name);
    }
}

static bool pause_spinners(void)
{
    bool has_any = false;
    for (const struct use *use = uses; use < uses + INSTANCES_MAX; use++) {
        if (use->is_paused)
            os_control(use->budget, OP_BUDGET_CPU, 0, PAUSE_MS * 1000000ull, 0, 0);
        has_any |= use->is_paused;
    }
    return has_any;
}

static void watch(void *unused)
{
    const uint32_t never_woken = 0;
    struct system_info machine = {.cpus = 1};
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&machine, 0, 0, 0);
    for (uint64_t sampled_ns = os_deadline_ms(0);;) {
        os_futex_wait(&never_woken, 0, os_deadline_ms(pause_spinners() ? PERIOD_MS : SAMPLE_MS));
        const uint64_t span_ns = os_deadline_ms(0) - sampled_ns;
        if (span_ns < SAMPLE_MS * 1000000ull)
            continue;
        sampled_ns += span_ns;
        for (uint32_t i = 0; i < supervisor.instance_count; i++)
            if (supervisor.instances[i].manifest && supervisor.instances[i].manifest->priority > PRIORITY_NORMAL)
                sample(&supervisor.instances[i], &uses[i], span_ns, machine.cpus);
    }
}

void spinning_watch(void)
{
    struct os_thread *thread;
    if (os_thread_create(watch, NULL, STACK_BYTES, PRIORITY, &thread))
        os_panic("supervisor: no thread to watch the servers");
}
