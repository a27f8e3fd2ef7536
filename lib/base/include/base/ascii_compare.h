/* Compares texts regardless of letter case, without a C library. */
#pragma once

#include <base/ascii.h>
#include <stdbool.h>

static inline bool ascii_same_in_any_case(const char *a, const char *b)
{
    while (*a && ascii_lower(*a) == ascii_lower(*b))
        a++, b++;
    return !*a && !*b;
}
