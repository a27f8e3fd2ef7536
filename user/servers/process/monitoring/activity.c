/* Load averages, and how each CPU's time was used. */
#include "process.h"

#include <os/startup.h>
#include <os/syscall.h>

#define SAMPLE_NS 5003000000ull /* not in step with programs that wake at whole seconds */
#define CPUS_MAX  256u

static uint32_t loads[3];
static uint64_t next_sample_ns;
static struct cpu_times times[CPUS_MAX];

static bool read_cpu(uint32_t cpu, struct cpu_usage *out)
{
    return cpu < CPUS_MAX &&
           !os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_CPU, cpu, (uint64_t)out, 0, 0).err;
}

static uint32_t count_runnable(void)
{
    struct cpu_usage usage;
    uint32_t count = 0;
    for (uint32_t cpu = 0; read_cpu(cpu, &usage); cpu++)
        count += usage.runnable;
    return count;
}

void activity_sample(void)
{
    static const uint64_t kept[] = {60293, 64452, 65173}; /* LOAD_ONE * exp(-SAMPLE_NS / 1, 5 and 15 minutes) */
    const uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS),
                   load = next_sample_ns ? count_runnable() * (uint64_t)LOAD_ONE : 0;
    for (uint32_t i = 0; i < 3; i++)
        loads[i] = (uint32_t)((loads[i] * kept[i] + load * (LOAD_ONE - kept[i])) / LOAD_ONE);
    next_sample_ns = now + SAMPLE_NS;
    os_control(server_state.notification, OP_NOTIFICATION_TIMER, next_sample_ns, BIT_SAMPLE, 0, 0);
}

static uint64_t excess(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* The kernel knows each CPU's busy time, but the time of programs only as a sum. What is new since the last call is
 * divided in the same proportion on all CPUs. Returns their count. */
static uint32_t update_times(uint64_t now)
{
    enum { WHOLE = 1024 };
    static uint64_t busy_ns[CPUS_MAX];
    const uint64_t programs_ns = os_control(server_state.jobs_budget, OP_BUDGET_CPU, 0, 0, 0, 0).value;
    uint64_t all_busy_ns = 0, not_new_ns = 0;
    struct cpu_usage usage;
    uint32_t count = 0;
    for (; read_cpu(count, &usage); count++) {
        struct cpu_times *t = &times[count];
        t->idle_ns = usage.idle_ns;
        busy_ns[count] = excess(now, t->idle_ns + t->user_ns + t->system_ns);
        all_busy_ns += busy_ns[count];
        not_new_ns += usage.host_ns + t->user_ns;
    }
    const uint64_t share = excess(programs_ns, not_new_ns) / (all_busy_ns / WHOLE + 1);
    for (uint32_t cpu = 0; cpu < count; cpu++) {
        const uint64_t user_ns = busy_ns[cpu] / WHOLE * (share < WHOLE ? share : WHOLE);
        times[cpu].user_ns += user_ns;
        times[cpu].system_ns += busy_ns[cpu] - user_ns;
    }
    return count;
}

static uint64_t system_figure(uint32_t op, uint32_t which)
{
    return os_control(os_startup_handle(STARTUP_SYSTEM), op, which, 0, 0, 0).value;
}

err_t serve_activity(struct request *r, const struct process_activity_in *in, struct process_activity_out *out)
{
    static struct node_activity a;
    const uint32_t most = PROCESS_ACTIVITY_CPUS_MAX / sizeof *times;
    const uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
    a = (struct node_activity){.uptime_ns = now,
                               .switches = system_figure(OP_SYSTEM_COUNTER, COUNTER_CONTEXT_SWITCHES),
                               .interrupts = system_figure(OP_SYSTEM_COUNTER, COUNTER_INTERRUPTS),
                               .started = server_state.started,
                               .loads = {loads[0], loads[1], loads[2]},
                               .runnable = count_runnable() + 1, /* the caller */
                               .threads = (uint32_t)system_figure(OP_SYSTEM_OBJECTS, OBJECT_THREAD),
                               .last_pid = pid_of_process(PROCESS_ID(own_node(), serial_last())),
                               .cpus = update_times(now)};
    const uint32_t left = (uint32_t)excess(a.cpus, in->first_cpu);
    *out = (struct process_activity_out){.activity = &a,
                                         .activity_length = sizeof a,
                                         .cpus = times + (left ? in->first_cpu : 0),
                                         .cpus_length = (left < most ? left : most) * (uint32_t)sizeof *times};
    return E_OK;
}
