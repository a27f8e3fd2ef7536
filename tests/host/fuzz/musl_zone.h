/* Replaces user/libc/musl/adapt.h, so that musl's time zone code runs beside the host's C library. */
#pragma once

#include <limits.h>
#include <stdlib.h>
#include <time.h>

static const struct {
    char secure;
} libc;

const unsigned char *__map_file(const char *path, size_t *bytes_out);

#define hidden
#define weak_alias(name, alias)
#define LOCK(word)
#define UNLOCK(word)
#define TZNAME_MAX          15
#define __libc_malloc       libc_malloc
#define __munmap(at, bytes) libc_free((void *)(at))
#define __timezone          musl_timezone
#define __daylight          musl_daylight
#define __tzname            musl_tzname
#define __tzset             musl_tzset
#define __tm_zone           tm_zone

void *libc_malloc(size_t bytes);
void libc_free(void *block);
