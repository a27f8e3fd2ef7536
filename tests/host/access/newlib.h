/* What the server takes from newlib and glibc lacks. */
#pragma once

#include "../fuzz/bsd_strings.h"

static inline char *decimal_text(long number, char *to)
{
    sprintf(to, "%ld", number);
    return to;
}

#define itoa(number, to, base) decimal_text(number, to)
#define utoa(number, to, base) decimal_text(number, to)
