/* newlib's, with timegm and C11's timespec_get. */
#pragma once
#include_next <time.h>
#ifndef TIME_UTC
#define TIME_UTC 1
#endif
struct tm;
time_t timegm(struct tm *time);
int timespec_get(struct timespec *now, int base);
