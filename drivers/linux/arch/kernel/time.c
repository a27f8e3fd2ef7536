/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux's clock, timer and delays, from the node's monotonic clock. */
#include <linux/clockchips.h>
#include <linux/delay.h>
#include <linux/sched/clock.h>
#include <shoal/internal.h>

#include <kernel/time/tick-internal.h>

#define SPIN_MAX_NS (50 * NSEC_PER_USEC) /* a longer delay leaves the CPU to other processes */

u64 shoal_timer_ns = U64_MAX;

static u64 read_clock(struct clocksource *source)
{
    return host_now_ns();
}

static int set_timer(unsigned long ns, struct clock_event_device *device)
{
    shoal_timer_ns = host_now_ns() + ns;
    return 0;
}

static struct clocksource clock = {.name = "shoal",
                                   .rating = 400,
                                   .read = read_clock,
                                   .mask = CLOCKSOURCE_MASK(64),
                                   .flags = CLOCK_SOURCE_IS_CONTINUOUS};
static struct clock_event_device timer = {
    .name = "shoal", .features = CLOCK_EVT_FEAT_ONESHOT, .set_next_event = set_timer};

void shoal_timer_interrupt(void)
{
    shoal_timer_ns = U64_MAX;
    timer.event_handler(&timer);
}

/* Linux stops its tick only in its idle thread, which does not run while the process waits for clients. The process
 * delays the tick instead, and Linux catches up at the next linux_enter(). */
u64 shoal_next_timer_ns(void)
{
    unsigned long last_jiffies;
    local_irq_disable();
    const u64 last_tick = get_jiffies_update(&last_jiffies);
    const u64 coarse = get_next_timer_interrupt(last_jiffies, last_tick);
    const u64 precise = hrtimer_next_event_without(&tick_get_tick_sched(0)->sched_timer);
    const s64 ahead = min(coarse, precise) - ktime_get_ns();
    shoal_irqs_off = 0; /* without a poll, which could start another timer */
    return host_now_ns() + clamp_t(s64, ahead, 0, NSEC_PER_SEC);
}

unsigned long long sched_clock(void)
{
    return host_now_ns();
}

/* RAID drivers set their controller's clock from this. */
void read_persistent_clock64(struct timespec64 *date)
{
    *date = ns_to_timespec64(host_date_ns());
}

void __init time_init(void)
{
    timer.cpumask = cpumask_of(0);
    clocksource_register_hz(&clock, NSEC_PER_SEC);
    clockevents_config_and_register(&timer, NSEC_PER_SEC, NSEC_PER_USEC, NSEC_PER_SEC);
}

/* Delays follow the clock, so there is no loop to calibrate. */
void calibrate_delay(void) {}

void shoal_delay_ns(unsigned long ns)
{
    const u64 end = host_now_ns() + ns;
    do {
        if (ns > SPIN_MAX_NS)
            shoal_wait(end);
        else
            shoal_poll();
    } while (host_now_ns() < end);
}
