/* Monotonic time, counted from the door's first instruction, by the TSC; where the processor does not promise that this
 * keeps time, by the HPET, between whose readings the TSC fills in (course.h). */
#include "clock.h"

#include <abi/guest.h>
#include <base/compare.h>
#include <kernel/arch.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>
#include <kernel/fast.h>
#include <kernel/realtime.h>

#include "../cpu.h"
#include "../cpu/features.h"
#include "calibrate.h"
#include "course.h"
#include "hpet.h"

#define SECOND_NS  1000000000ull
#define SPAN_NS    10000000ull /* between readings of the HPET while somebody asks for the time */
#define READ_TRIES 4u
#define NARROW_US  20u /* a reading that takes less is good on any machine */

static struct calibration measured;
static uint64_t ns_per_tick; /* as measured */

static struct course course = {.span_ticks = UINT64_MAX}; /* read with course_now() */
static uint32_t course_version;                           /* odd while the course changes */

static uint32_t reading; /* set by the CPU that reads the HPET; the rest is its own */
static struct pace pace;
static struct {
    uint64_t count, ns, ns_per_count; /* where it began to be the clock */
} hpet;
static uint64_t quickest_ticks = UINT32_MAX; /* of all readings */

/* ---- the course ---- */

/* With a moment at which it held. Once the kernel panics, the CPU that changes it may have been stopped. */
static uint64_t course_now(struct course *c)
{
    uint32_t version;
    uint64_t tsc;
    do {
        version = __atomic_load_n(&course_version, __ATOMIC_ACQUIRE);
        c->tsc = __atomic_load_n(&course.tsc, __ATOMIC_RELAXED);
        c->ns = __atomic_load_n(&course.ns, __ATOMIC_RELAXED);
        c->ns_per_tick = __atomic_load_n(&course.ns_per_tick, __ATOMIC_RELAXED);
        c->ticks_per_ns = __atomic_load_n(&course.ticks_per_ns, __ATOMIC_RELAXED);
        c->span_ticks = __atomic_load_n(&course.span_ticks, __ATOMIC_RELAXED);
        tsc = rdtsc();
        __atomic_thread_fence(__ATOMIC_ACQUIRE);
    } while (unlikely(version & 1 || version != __atomic_load_n(&course_version, __ATOMIC_RELAXED)) &&
             !panic_in_progress());
    return tsc;
}

/* Nobody reads the old one any more when the new one's beginning is chosen, so that time goes back for nobody. */
static void course_change(uint64_t tsc, uint64_t ns)
{
    uint32_t version = course_version | 1;
    __atomic_store_n(&course_version, version, __ATOMIC_RELAXED);
    __atomic_thread_fence(__ATOMIC_SEQ_CST);
    struct course next = course_next(&course, &pace, SPAN_NS, tsc, ns, rdtsc());
    __atomic_store_n(&course.tsc, next.tsc, __ATOMIC_RELAXED);
    __atomic_store_n(&course.ns, next.ns, __ATOMIC_RELAXED);
    __atomic_store_n(&course.ns_per_tick, next.ns_per_tick, __ATOMIC_RELAXED);
    __atomic_store_n(&course.ticks_per_ns, next.ticks_per_ns, __ATOMIC_RELAXED);
    __atomic_store_n(&course.span_ticks, next.span_ticks, __ATOMIC_RELAXED);
    __atomic_store_n(&course_version, version + 1, __ATOMIC_RELEASE);
}

/* ---- the HPET as clock ---- */

/* Its time, and the TSC just after it was read. An emulated processor can stand still between the two, so a slow
 * reading is repeated. Under a nested hypervisor every reading is slow, and repeating them all would fill the CPU. */
static uint64_t hpet_now(uint64_t *tsc_out)
{
    uint64_t narrow = larger(measured.tsc_hz / 1000000 * NARROW_US, 2 * quickest_ticks), best = UINT64_MAX, count = 0;
    for (uint32_t i = 0; i < READ_TRIES && best > narrow; i++) {
        uint64_t before = rdtsc(), read = hpet_read(), after = rdtsc();
        if (after - before >= best)
            continue;
        best = after - before;
        count = read;
        *tsc_out = after;
    }
    quickest_ticks = smaller(quickest_ticks, best);
    return hpet.ns + (uint64_t)course_scale((int64_t)(count - hpet.count), hpet.ns_per_count);
}

static called_rarely void course_renew(void)
{
    uint64_t flags = arch_irq_save(), tsc = 0;
    while (__atomic_exchange_n(&reading, 1, __ATOMIC_ACQUIRE) && !panic_in_progress())
        arch_relax();
    if (!course_counts(&course, rdtsc())) { /* else another CPU was faster */
        uint64_t ns = hpet_now(&tsc);
        pace_learn(&pace, tsc, ns);
        course_change(tsc, ns);
    }
    __atomic_store_n(&reading, 0, __ATOMIC_RELEASE);
    arch_irq_restore(flags);
}

/* ---- setting it up ---- */

/* All that counts time here takes a second for shorter than it is, or longer. */
static void drift(uint64_t *hz, int64_t ppm)
{
    *hz = *hz * 1000000 / (uint64_t)(1000000 + ppm);
}

/* Time would stand still with it. */
static bool hpet_runs(uint64_t hz)
{
    uint64_t from = hpet_read();
    clock_spin_us(1000);
    return hpet_read() - from >= hz / 2000;
}

static void begin_with_hpet(int64_t ppm)
{
    uint64_t hz;
    if (features.invariant_tsc || !hpet_start(&hz) || !hpet_is_wide() || !hpet_runs(hz))
        return;
    drift(&hz, ppm);
    hpet.ns_per_count = (SECOND_NS << 32) / hz;
    hpet.count = hpet_read();
    uint64_t now = rdtsc();
    hpet.ns = course_ns(&course, now);
    pace_begin(&pace, &course, now, hpet.ns);
    course.span_ticks = 0; /* the next who asks begins the first that ends */
    klog("clock: using the HPET, because this processor's TSC is not invariant");
}

void clock_init(void)
{
    int64_t ppm = config_get_number("clock_ppm", 0);
    if (!calibrate(&measured))
        panic("no clock on this machine works (ACPI PM timer, HPET, PIT)");
    uint64_t door_tsc = boot_info_get()->door_tsc, now = rdtsc();
    klog("clock: TSC %lu MHz, timer %lu kHz, measured with the %s over %u ms", measured.tsc_hz / 1000000,
         measured.apic_hz / 1000, measured.source, measured.span_ms);
    if (ppm) {
        drift(&measured.tsc_hz, ppm);
        drift(&measured.apic_hz, ppm);
        klog("clock: made to drift by %ld ppm (clock_ppm)", ppm);
    }
    ns_per_tick = (SECOND_NS << 32) / measured.tsc_hz;
    course = (struct course){.tsc = door_tsc && door_tsc < now ? door_tsc : now,
                             .ns_per_tick = ns_per_tick,
                             .ticks_per_ns = ((measured.tsc_hz / 1000) << 32) / 1000000,
                             .span_ticks = UINT64_MAX};
    begin_with_hpet(ppm);
}

/* ---- reading it ---- */

uint64_t time_now_ns(void)
{
    struct course c;
    uint64_t tsc = course_now(&c);
    while (unlikely(!course_counts(&c, tsc))) {
        course_renew();
        tsc = course_now(&c);
    }
    return course_ns(&c, tsc);
}

/* It holds for a tenth of a second at most, so that its user learns of corrections of the real time. */
void time_course(struct clock_course *out)
{
    struct course c;
    const uint64_t span_ticks = course_now(&c) - c.tsc + measured.tsc_hz / 10;
    *out = (struct clock_course){.ticks = c.tsc,
                                 .span_ticks = span_ticks < c.span_ticks ? span_ticks : c.span_ticks,
                                 .ns = c.ns,
                                 .ns_per_tick = c.ns_per_tick};
    realtime_describe(out);
}

uint64_t arch_ticks_to_ns(uint64_t ticks)
{
    struct course c;
    (void)course_now(&c);
    return c.ns + (uint64_t)course_scale((int64_t)(ticks - c.tsc), c.ns_per_tick);
}
uint64_t arch_ticks_span_ns(uint64_t ticks)
{
    return (uint64_t)course_scale((int64_t)ticks, ns_per_tick);
}
uint64_t arch_ns_to_ticks(uint64_t ns)
{
    struct course c;
    (void)course_now(&c);
    return c.tsc + (uint64_t)course_scale((int64_t)(ns - c.ns), c.ticks_per_ns);
}
uint64_t clock_apic_hz(void)
{
    return measured.apic_hz;
}

void clock_spin_us(uint64_t us)
{
    for (uint64_t end = time_now_ns() + us * 1000; time_now_ns() < end;)
        arch_relax();
}
