/* hw test: the CPUs and their clocks. One thread visits each CPU in turn. */
#include "checks.h"

#include <abi/topology.h>
#include <os/startup.h>
#include <time.h>

enum { WORK_STEPS = 200000, CLOCK_ROUNDS = 20, SLEEPS = 5, SLEEP_NS = 2000000, LATE_MS = 1000 };
enum { EARLIEST_DATE_S = 1735689600 }; /* 2025-01-01 */

bool move_to(uint32_t cpu)
{
    const handle_t thread = os_startup_handle(STARTUP_THREAD);
    struct thread_info info;
    struct cpu_mask mask = {0};
    cpu_mask_add(&mask, cpu);
    if (os_control(thread, OP_THREAD_CPUS, (uint64_t)&mask, true, 0, 0).err != E_OK)
        return false;
    os_yield();
    return os_control(thread, OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0).err == E_OK && info.cpu == cpu;
}

void move_freely(void)
{
    os_control(os_startup_handle(STARTUP_THREAD), OP_THREAD_AFFINITY, UINT64_MAX, 0, 0, 0);
}

/* Integer and floating-point work with a known result: the sum of the first n odd numbers is n squared. */
static bool computes_correctly(void)
{
    volatile uint64_t whole = 0;
    volatile double real = 0;
    bool correct = true;
    for (uint64_t n = 1; n <= WORK_STEPS; n++) {
        whole += 2 * n - 1;
        real += (double)(2 * n - 1);
        correct &= whole == n * n && whole / n == n && real / (double)n == (double)n;
    }
    return correct;
}

void check_cpus(const struct system_info *system)
{
    bool good = system->cpus_failed == 0;
    if (!good)
        report("cpus", FAILED, "%u of %u are not used: they did not start, or exceed the limit of %u",
               (unsigned)system->cpus_failed, (unsigned)(system->cpus + system->cpus_failed), CPU_MASK_BITS);
    for (uint32_t cpu = 0; cpu < system->cpus; cpu++) {
        const char *fault = NULL;
        if (!move_to(cpu))
            fault = "did not take a thread";
        else if (!computes_correctly())
            fault = "miscalculated";
        if (fault)
            report("cpus", FAILED, "CPU %u %s", (unsigned)cpu, fault);
        good &= !fault;
    }
    move_freely();
    if (good)
        report("cpus", PASSED, "%u of %u ran integer and floating-point work", (unsigned)system->cpus,
               (unsigned)system->cpus);
}

static bool time_advances(const struct system_info *system)
{
    uint64_t before = now_ns();
    for (uint32_t step = 0; step < CLOCK_ROUNDS * system->cpus; step++) {
        const uint32_t cpu = step % system->cpus;
        move_to(cpu);
        const uint64_t now = now_ns();
        if (now < before) {
            report("clocks", FAILED, "time went back by %lu ns on CPU %u", (unsigned long)(before - now),
                   (unsigned)cpu);
            return false;
        }
        before = now;
    }
    return true;
}

static bool timers_fire(const struct system_info *system, uint64_t *latest_ns_out)
{
    uint32_t never_woken = 0;
    *latest_ns_out = 0;
    for (uint32_t step = 0; step < SLEEPS * system->cpus; step++) {
        move_to(step / SLEEPS);
        const uint64_t deadline = now_ns() + SLEEP_NS;
        os_futex_wait(&never_woken, 0, deadline);
        const int64_t late_ns = (int64_t)(now_ns() - deadline);
        if (late_ns < 0 || late_ns > LATE_MS * 1000000ll) {
            report("clocks", FAILED, "the timer of CPU %u was off by %ld us", (unsigned)(step / SLEEPS),
                   (long)(late_ns / 1000));
            return false;
        }
        if ((uint64_t)late_ns > *latest_ns_out)
            *latest_ns_out = (uint64_t)late_ns;
    }
    return true;
}

void check_clocks(const struct system_info *system)
{
    uint64_t latest_ns;
    char date[32];
    struct tm parts;
    const bool good = time_advances(system) && timers_fire(system, &latest_ns);
    move_freely();
    const time_t now = time(NULL);
    strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", gmtime_r(&now, &parts));
    if (now < EARLIEST_DATE_S)
        report("clocks", FAILED, "the date is %s; check the clock's battery", date);
    else if (good)
        report("clocks", PASSED, "monotonic across CPUs; timers up to %lu us late; %s",
               (unsigned long)(latest_ns / 1000), date);
}
