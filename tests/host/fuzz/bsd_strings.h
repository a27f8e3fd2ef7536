/* strlcpy and strlcat, which glibc lacks before 2.38. */
#pragma once

#include <stdio.h>
#include <string.h>

static inline size_t bsd_append(char *to, size_t used, const char *from, size_t capacity)
{
    return used + (size_t)snprintf(to + used, capacity - used, "%s", from);
}

#define strlcpy(to, from, capacity) bsd_append(to, 0, from, capacity)
#define strlcat(to, from, capacity) bsd_append(to, strlen(to), from, capacity)
