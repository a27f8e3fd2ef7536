/* Dates in UTC. */
#pragma once

#include <stdint.h>

#define DAY_MINUTES 1440u

struct date {
    uint32_t year, month, day;
};

/* The date that is `days` after 1 January 1970. */
static inline struct date date_of(uint64_t days)
{
    static const uint8_t lengths[12] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    for (uint32_t year = 1970;; year++) {
        uint32_t leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0), month = 0;
        if (days >= 365 + leap) {
            days -= 365 + leap;
            continue;
        }
        for (;; month++) {
            const uint32_t length = lengths[month] + (month == 1 ? leap : 0);
            if (days < length)
                break;
            days -= length;
        }
        return (struct date){year, month + 1, (uint32_t)days + 1};
    }
}

/* The inverse. False: there is no such date. */
static inline bool days_of(struct date date, uint64_t *days_out)
{
    if (date.year < 1970 || date.year > 2105 || !date.month || date.month > 12 || !date.day || date.day > 31)
        return false;
    const uint32_t year = date.year - (date.month <= 2), month = (date.month + 9) % 12; /* from March on */
    *days_out = year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + date.day - 1 - 719468;
    return date_of(*days_out).day == date.day;
}
