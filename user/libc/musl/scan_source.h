/* What musl's scanf reads from: an unbuffered view of a stream or string. musl's code names the first six fields. */
#pragma once

#include <stdarg.h>
#include <stdio.h>

struct scan_source {
    unsigned char *buf, *rpos, *rend, *shend;
    off_t shlim, shcnt;
    FILE *stream; /* or, if NULL: */
    const char *text;
    unsigned char pushback[8];
};

int libc_scan_next(struct scan_source *source);
int libc_scan(struct scan_source *restrict source, const char *restrict format, va_list arguments);
