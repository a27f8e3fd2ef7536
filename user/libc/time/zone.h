/* Between Shoal's and musl's calendar functions. */
#pragma once

#include <time.h>

/* The name for %Z. A program that fills in a struct tm may leave anything in tm_zone: a pointer that did not come from
 * the C library is not followed, and the name is that of the present zone. */
const char *__tm_to_tzname(const struct tm *time);

/* musl's strftime, and one conversion of it. */
size_t __strftime_l(char *restrict to, size_t room, const char *restrict format, const struct tm *restrict time,
                    locale_t locale);
const char *__strftime_fmt_1(char (*buffer)[100], size_t *length_out, int letter, const struct tm *time,
                             locale_t locale, int padding);
