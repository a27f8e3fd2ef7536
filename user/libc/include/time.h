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

/* The plain symbols serve object files of earlier SDKs, whose struct tm ends after tm_isdst (time/short_tm.c). */
time_t mktime(struct tm *time) __asm__("__zoned_mktime");
time_t timegm(struct tm *time) __asm__("__zoned_timegm");
struct tm *gmtime_r(const time_t *__restrict, struct tm *__restrict) __asm__("__zoned_gmtime_r");
struct tm *localtime_r(const time_t *__restrict, struct tm *__restrict) __asm__("__zoned_localtime_r");
size_t strftime(char *__restrict, size_t, const char *__restrict,
                const struct tm *__restrict) __asm__("__zoned_strftime");
#if __POSIX_VISIBLE >= 200809
size_t strftime_l(char *__restrict, size_t, const char *__restrict, const struct tm *__restrict,
                  locale_t) __asm__("__zoned_strftime_l");
#endif
#if __XSI_VISIBLE
char *strptime(const char *__restrict, const char *__restrict, struct tm *__restrict) __asm__("__zoned_strptime");
#endif
#if __GNU_VISIBLE
char *strptime_l(const char *__restrict, const char *__restrict, struct tm *__restrict,
                 locale_t) __asm__("__zoned_strptime_l");
#endif

#if __XSI_VISIBLE || __MISC_VISIBLE
extern long timezone;
extern int daylight;
#endif

#include <sys/_reentrant.h>
__TIME_R(__DECLARE_CALL_R)
