/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Shares the process's one thread between the driver library's loop and Linux, by the rules of shoal/port.h.
 *
 * Some of Linux's drivers wait forever for a dead device. So host_wait(), which every wait and every spinning loop of
 * Linux reaches, limits how long Linux keeps the thread. */
#include "linux_process.h"

#include <base/format.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>

#define NEWS_BIT (1ull << 45)

enum { REPORT_S = 30, SHUTDOWN_MS = 120000 /* a RAID controller writes back its cache */ };

static bool (*bridge_has_news)(void); /* NULL while the device starts */
static bool was_idle;                 /* in the last turn */
static uint32_t patience_s;
static uint64_t timer_ns = DEADLINE_NEVER;

/* The time from one wake-up of the process to its next wait for clients. */
static struct turn {
    bool has_entered, had_work;
    uint64_t waits_since_ns; /* 0: Linux has not waited */
    uint64_t reports;
} turn;

static void report_wait(uint64_t seconds)
{
    char text[120];
    base_format(text, sizeof text, "waiting for the device's firmware (%lu of at most %u seconds)", seconds,
                patience_s);
    if (bridge_has_news)
        host_log(LOG_SEVERITY_INFO, text); /* a call to the supervisor could overwrite an answer not yet sent */
    else
        os_progress(text);
}

void loop_set_patience(uint32_t seconds)
{
    patience_s = seconds;
    report_wait(0); /* at once, while the console still shows the log */
}

void loop_fail(const char *reason)
{
    if (heap_grow() || heap_notes()->has_served)
        driver_restart(the_driver, reason);
    heap_abandon();
    driver_unused(LOG_SEVERITY_ERROR, reason);
}

void host_panic(const char *reason)
{
    char text[120];
    base_format(text, sizeof text, "Linux stopped: %s", reason);
    loop_fail(text);
}

static void check_patience(uint64_t now_ns)
{
    char text[120];
    if (!turn.waits_since_ns)
        turn.waits_since_ns = now_ns;
    const uint64_t seconds = (now_ns - turn.waits_since_ns) / NS_PER_S;
    if (seconds >= patience_s) {
        base_format(text, sizeof text, "the device did not answer within %u seconds", patience_s);
        loop_fail(text);
    }
    if (seconds < (turn.reports + 1) * REPORT_S)
        return;
    turn.reports++;
    report_wait(seconds);
}

static uint32_t vectors_of(uint64_t bits)
{
    return (uint32_t)((bits & DRIVER_IRQ_BITS) / DRIVER_IRQ_BIT(0));
}

uint32_t host_wait(uint64_t deadline_ns)
{
    const uint64_t now_ns = host_now_ns();
    check_patience(now_ns);
    if (deadline_ns > now_ns + NS_PER_S)
        deadline_ns = now_ns + NS_PER_S;
    return vectors_of(device_wait(deadline_ns));
}

void loop_enter(uint64_t bits)
{
    if (bits & DRIVER_TIMER_BIT)
        timer_ns = DEADLINE_NEVER;
    if (!turn.has_entered || bits)
        linux_enter(vectors_of(bits), was_idle || (bits & DRIVER_TIMER_BIT));
    turn.has_entered = true;
    turn.had_work |= bits != DRIVER_TIMER_BIT;
    if (bits & DRIVER_POWER_BIT) {
        linux_shut_down(bits & DRIVER_RESTART_BIT);
        driver_power_ready(the_driver);
    }
}

static void leave(void)
{
    if (!turn.has_entered)
        return;
    was_idle = !turn.had_work;
    const uint64_t next_ns = linux_leave(was_idle);
    turn = (struct turn){0};
    if (next_ns < timer_ns) {
        timer_ns = next_ns;
        os_control(the_driver->notification, OP_NOTIFICATION_TIMER, timer_ns, DRIVER_TIMER_BIT, 0, 0);
    }
    if (bridge_has_news())
        os_signal(the_driver->notification, NEWS_BIT);
}

void loop_begin(bool (*has_news)(void))
{
    os_progress("the device is ready");
    turn = (struct turn){0};
    bridge_has_news = has_news;
    heap_notes()->has_served = true;
    the_driver->before_wait = leave;
    driver_power_watch(the_driver, SHUTDOWN_MS);
    os_signal(the_driver->notification, NEWS_BIT);
}
