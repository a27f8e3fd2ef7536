/* The units of time. Clocks and deadlines count nanoseconds, so five seconds are 5 * NS_PER_S.
 *
 * The constants are unsigned and have 64 bits. Cast one to int64_t before it meets a value that can be negative. */
#pragma once

#define NS_PER_US 1000ull
#define NS_PER_MS 1000000ull
#define NS_PER_S  1000000000ull
#define US_PER_MS 1000ull
#define US_PER_S  1000000ull
#define MS_PER_S  1000ull

/* For arithmetic on times that can be negative. */
#define SIGNED_NS_PER_S ((long long)NS_PER_S)

#define S_PER_MINUTE 60ull
#define S_PER_HOUR   3600ull
#define S_PER_DAY    86400ull
