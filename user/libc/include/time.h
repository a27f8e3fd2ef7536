/* newlib's, with the zone in struct tm, timegm and C11's timespec_get. */
#pragma once
#define __TM_GMTOFF tm_gmtoff
#define __TM_ZONE   tm_zone
#include_next <time.h>
#ifndef TIME_UTC
#define TIME_UTC 1
#endif
#if __GNU_VISIBLE && !defined(CLOCK_TAI)
#define CLOCK_TAI ((clockid_t)11)
#endif
struct tm;
struct timespec;
int timespec_get(struct timespec *now, int base);
time_t timegm(struct tm *time);

#if __XSI_VISIBLE || __MISC_VISIBLE
extern long timezone;
extern int daylight;
#endif
