/* Feeds a hardware watchdog for as long as every CPU schedules threads.
 *
 * - The driver calls no server while all is well, so only a hung kernel or CPU can delay it.
 * - The timer keeps running while the driver restarts. The shortest time-out exceeds one interval plus the supervisor's
 *   longest back-off.
 * - The kernel learns how to stop the timer before the timer starts.
 * - Once the timer runs, the driver gives up all other registers for itself and its successors. A successful start must
 *   therefore use every register that a later search, start or feed can need. */
#include "board.h"
#include "watchdog.h"

#include <abi/topology.h>
#include <base/assert.h>
#include <base/format.h>
#include <driver/driver.h>
#include <os/log.h>
#include <os/service.h>
#include <os/setting.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

enum { DEFAULT_SECONDS = 60, FEEDS_PER_TIMEOUT = 5, SECOND_US = 1000000, TEXT_BYTES = 120 };

const char driver_name[] = "watchdog";

static const struct watchdog *choose(void)
{
    /* WDAT comes first, because firmware that offers it may have started that timer. */
    static const struct watchdog *const kinds[] = {&wdat_watchdog, &ipmi_watchdog, &tco_watchdog, NULL};
    const char *wanted = os_setting("watchdog"), *missing = "ACPI WDAT, IPMI KCS or Intel TCO";
    ASSERT(wanted);
    for (const struct watchdog *const *kind = kinds; *kind; kind++) {
        const bool is_named = strcmp(wanted, (*kind)->name) == 0;
        if ((is_named || strcmp(wanted, "auto") == 0) && (*kind)->find())
            return *kind;
        if (is_named)
            missing = (*kind)->description;
    }
    char reason[TEXT_BYTES];
    base_format(reason, sizeof reason, "cannot reset this machine if it hangs: it has no %s watchdog", missing);
    driver_unused(LOG_SEVERITY_ERROR, reason);
}

/* The kernel has checked the value. */
static uint32_t configured_seconds(void)
{
    uint32_t seconds = 0;
    for (const char *digit = os_setting("watchdog_s"); digit && *digit; digit++)
        seconds = seconds * 10 + (uint32_t)(*digit - '0');
    return seconds ? seconds : DEFAULT_SECONDS;
}

/* Does not return if a CPU hangs. */
static void visit_every_cpu(void)
{
    const handle_t thread = os_startup_handle(STARTUP_THREAD);
    for (uint32_t cpu = 0; cpu < CPU_MASK_BITS; cpu++) {
        struct cpu_mask mask = {0};
        cpu_mask_add(&mask, cpu);
        if (os_control(thread, OP_THREAD_CPUS, (uint64_t)&mask, true, 0, 0).err != E_OK)
            return;
        os_yield();
    }
}

static void report(const struct watchdog *w, uint32_t seconds, const char *fault)
{
    static char reported[TEXT_BYTES];
    char text[TEXT_BYTES] = "";
    if (fault)
        base_format(text, sizeof text, "%s failed: %s", w->description, fault);
    else
        base_format(text, sizeof text, "%s is armed with a time-out of %u s", w->description, seconds);
    if (strcmp(text, reported) != 0)
        os_progress_at(fault ? LOG_SEVERITY_ERROR : LOG_SEVERITY_INFO, text);
    memcpy(reported, text, sizeof text);
}

err_t driver_main(struct driver *driver)
{
    board_open(driver->device, driver->info.location);
    const struct watchdog *w = choose();
    const uint32_t seconds = configured_seconds();
    board_record_final_steps(w->stop);
    for (bool is_armed = false, was_armed = false;; was_armed |= is_armed) {
        bool fired = false;
        const char *fault = is_armed ? w->feed() : w->start(seconds, &fired);
        if (fired && !was_armed)
            os_log_event(LOG_EVENT_WATCHDOG_RESET, LOG_SEVERITY_CRITICAL,
                         "%s: the previous boot ended in a reset by the %s watchdog", driver->name, w->description);
        if (!fault && !was_armed) {
            const err_t err = os_control(driver->device, OP_DEVICE_CONFINE, 0, 0, 0, 0).err;
            ASSERT(err == E_OK);
        }
        report(w, seconds, fault);
        is_armed = !fault;
        driver_sleep_us(is_armed ? seconds * SECOND_US / FEEDS_PER_TIMEOUT : SECOND_US);
        if (is_armed)
            visit_every_cpu();
    }
}
