/* What the program that links lib/agent defines for it. */
#pragma once

#include <base/vector.h>

/* As realloc, but it never returns NULL: a member without memory ends, and its parent reports that. */
void *agent_host_resize(void *block, size_t bytes);
void agent_host_free(void *block);

/* Appends a value to a VECTOR. */
#define AGENT_APPEND(vector, ...)                                                                                      \
    do {                                                                                                               \
        const __auto_type appended = VECTOR_ADD(vector, agent_host_resize);                                            \
        ASSERT(appended);                                                                                              \
        *appended = __VA_ARGS__;                                                                                       \
    } while (0)
