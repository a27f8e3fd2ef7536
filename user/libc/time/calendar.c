/* Calendar functions that newlib lacks. */
#include <stdint.h>
#include <time.h>

static int64_t floor_divide(int64_t value, int64_t divisor)
{
    return value / divisor - (value % divisor < 0);
}

/* Years are counted from March, which puts the leap day last. */
time_t timegm(struct tm *time)
{
    enum { DAYS_TO_1970 = 719468 };
    int64_t months = (time->tm_year + 1900LL) * 12 + time->tm_mon - 2;
    int64_t year = floor_divide(months, 12), month = months - year * 12;
    int64_t leap_days = floor_divide(year, 4) - floor_divide(year, 100) + floor_divide(year, 400);
    int64_t days = year * 365 + leap_days + (153 * month + 2) / 5 + time->tm_mday - 1 - DAYS_TO_1970;
    time_t seconds = ((days * 24 + time->tm_hour) * 60 + time->tm_min) * 60 + time->tm_sec;
    return gmtime_r(&seconds, time) ? seconds : -1;
}

int timespec_get(struct timespec *now, int base)
{
    return base == TIME_UTC && clock_gettime(CLOCK_REALTIME, now) == 0 ? base : 0;
}
