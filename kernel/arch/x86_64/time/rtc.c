/* The CMOS clock. It is read at boot and for CLOCK_ID_HARDWARE_S, and set when real time has been corrected. */
#include "rtc.h"

#include <kernel/arch.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>
#include <kernel/lock.h>
#include <kernel/realtime.h>

#include "../cpu.h"
#include "../cpu/features.h"

enum { SECONDS = 0, MINUTES = 2, HOURS = 4, DAY = 7, MONTH = 8, YEAR = 9, STATUS_A = 10, STATUS_B, STATUS_C };
#define UPDATING  0x80
#define UPDATED   0x10 /* since STATUS_C was last read */
#define HALTED    0x80
#define BINARY    0x04
#define HOURS_24  0x02
#define PM        0x80
#define POLLS_MAX 100000
#define READS_MAX 10

struct civil {
    uint32_t second, minute, hour, day, month, year;
};

static uint64_t last_seconds, settings; /* the first is 0 without a usable date */

static uint8_t cmos(uint8_t reg)
{
    port_out8(0x70, reg | 0x80); /* NMIs off while the index stands */
    uint8_t value = port_in8(0x71);
    port_out8(0x70, 0);
    return value;
}

static struct civil read_raw(void)
{
    for (uint32_t i = 0; (cmos(STATUS_A) & UPDATING) && i < POLLS_MAX; i++)
        arch_relax();
    return (struct civil){cmos(SECONDS), cmos(MINUTES), cmos(HOURS), cmos(DAY), cmos(MONTH), cmos(YEAR)};
}

static uint32_t from_bcd(uint32_t v, uint8_t status)
{
    return status & BINARY ? v : (v >> 4) * 10 + (v & 15);
}

static void decode(struct civil *c, uint8_t status)
{
    bool pm = !(status & HOURS_24) && (c->hour & PM);
    c->hour = from_bcd(c->hour & ~PM, status);
    if (!(status & HOURS_24))
        c->hour = c->hour % 12 + (pm ? 12 : 0);
    c->second = from_bcd(c->second, status);
    c->minute = from_bcd(c->minute, status);
    c->day = from_bcd(c->day, status);
    c->month = from_bcd(c->month, status);
    c->year = 2000 + from_bcd(c->year, status);
}

static bool plausible(const struct civil *c)
{
    return c->second < 60 && c->minute < 60 && c->hour < 24 && c->day >= 1 && c->day <= 31 && c->month >= 1 &&
           c->month <= 12;
}

/* Days since 1970 of a date in the Gregorian calendar, counting years from March so that leap days come last. */
static uint64_t days(const struct civil *c)
{
    uint32_t year = c->year - (c->month <= 2), month = (c->month + 9) % 12;
    return 365ull * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + c->day - 1 - 719468;
}

static uint64_t read_seconds(void)
{
    struct civil a = read_raw(), b = read_raw();
    for (uint32_t i = 0; __builtin_memcmp(&a, &b, sizeof a) != 0 && i < READS_MAX; i++) {
        a = b;
        b = read_raw();
    }
    decode(&b, cmos(STATUS_B));
    return plausible(&b) ? ((days(&b) * 24 + b.hour) * 60 + b.minute) * 60 + b.second : 0;
}

void rtc_init(void)
{
    const char *pausable = config_get("pausable");
    features.is_pausable = pausable ? pausable[0] == 'y' : features.hypervisor;
    if ((last_seconds = read_seconds()))
        (void)realtime_adjust((int64_t)(last_seconds * 1000000000 - time_now_ns()), 0);
    else
        klog_warning("rtc: no usable date; real time starts at 1970");
}

uint64_t arch_rtc_count(void)
{
    static struct leaf_lock ports;
    if (!features.is_pausable)
        return time_now_ns() / 1000000000 + 1;
    leaf_lock(&ports);
    if (last_seconds && cmos(STATUS_C) & UPDATED)
        last_seconds = read_seconds();
    const uint64_t count = last_seconds ? settings << 33 | last_seconds : 0;
    leaf_unlock(&ports);
    return count;
}

static void cmos_set(uint8_t reg, uint8_t value)
{
    port_out8(0x70, reg | 0x80);
    port_out8(0x71, value);
    port_out8(0x70, 0);
}

static uint8_t to_bcd(uint32_t v, uint8_t status)
{
    return (uint8_t)(status & BINARY ? v : v / 10 << 4 | v % 10);
}

void arch_rtc_set(uint64_t seconds)
{
    const uint64_t day = seconds / 86400;
    const uint32_t hour = seconds / 3600 % 24;
    struct civil c = {.day = 1, .month = 1, .year = 2000};
    if (day < days(&c) || day >= days(&(struct civil){.day = 1, .month = 1, .year = 2100}))
        return;
    while (days(&(struct civil){.day = 1, .month = 1, .year = c.year + 1}) <= day)
        c.year++;
    while (c.month < 12 && days(&(struct civil){.day = 1, .month = c.month + 1, .year = c.year}) <= day)
        c.month++;
    const uint8_t status = cmos(STATUS_B);
    cmos_set(STATUS_B, status | HALTED);
    cmos_set(SECONDS, to_bcd(seconds % 60, status));
    cmos_set(MINUTES, to_bcd(seconds / 60 % 60, status));
    cmos_set(HOURS,
             status & HOURS_24 ? to_bcd(hour, status) : to_bcd((hour + 11) % 12 + 1, status) | (hour >= 12 ? PM : 0));
    cmos_set(DAY, to_bcd((uint32_t)(day - days(&c)) + 1, status));
    cmos_set(MONTH, to_bcd(c.month, status));
    cmos_set(YEAR, to_bcd(c.year - 2000, status));
    cmos_set(STATUS_B, status);
    last_seconds = last_seconds ? seconds : 0;
    settings++;
}
