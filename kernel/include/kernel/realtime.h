/* The real-time clock. */
#pragma once

#include <abi/types.h>

struct clock_course;

uint64_t time_realtime_ns(void);
/* Steps the clock, and lets it run that much faster from now on. E_RANGE: before 1970, or more than 2 %. */
err_t realtime_adjust(int64_t step_ns, int64_t rate_ppb);
/* Fills in the real-time part of a course. */
void realtime_describe(struct clock_course *course);
