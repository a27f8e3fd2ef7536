/* The functions that <sys/_reentrant.h> lists. */
#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <wchar.h>

#pragma clang diagnostic ignored "-Wdeprecated-declarations"
#pragma clang diagnostic ignored "-Wformat-nonliteral"

#define PARAMETERS_0()
#define PARAMETERS_1(a)             , typeof(a) p1
#define PARAMETERS_2(a, b)          PARAMETERS_1(a), typeof(b) p2
#define PARAMETERS_3(a, b, c)       PARAMETERS_2(a, b), typeof(c) p3
#define PARAMETERS_4(a, b, c, d)    PARAMETERS_3(a, b, c), typeof(d) p4
#define PARAMETERS_5(a, b, c, d, e) PARAMETERS_4(a, b, c, d), typeof(e) p5
#define ARGUMENTS_0
#define ARGUMENTS_1 p1
#define ARGUMENTS_2 p1, p2
#define ARGUMENTS_3 p1, p2, p3
#define ARGUMENTS_4 p1, p2, p3, p4
#define ARGUMENTS_5 p1, p2, p3, p4, p5

static void copy_errno(struct _reent *const *state)
{
    (*state)->_errno = errno;
}

/* When the function returns. */
#define COPY_ERRNO_TO(state) struct _reent *const receiver __attribute__((cleanup(copy_errno), unused)) = (state)

#define CALL(result, name, count, ...)                                                                                 \
    __attribute__((weak)) result _##name##_r(struct _reent *state PARAMETERS_##count(__VA_ARGS__))                     \
    {                                                                                                                  \
        COPY_ERRNO_TO(state);                                                                                          \
        return name(ARGUMENTS_##count);                                                                                \
    }

#define FORMAT(result, name, count, ...)                                                                               \
    __attribute__((weak)) result _v##name##_r(struct _reent *state PARAMETERS_##count(__VA_ARGS__), va_list rest)      \
    {                                                                                                                  \
        COPY_ERRNO_TO(state);                                                                                          \
        return v##name(ARGUMENTS_##count, rest);                                                                       \
    }                                                                                                                  \
    __attribute__((weak)) result _##name##_r(struct _reent *state PARAMETERS_##count(__VA_ARGS__), ...)                \
    {                                                                                                                  \
        va_list rest;                                                                                                  \
        va_start(rest, p##count);                                                                                      \
        __auto_type value = _v##name##_r(state, ARGUMENTS_##count, rest);                                              \
        va_end(rest);                                                                                                  \
        return value;                                                                                                  \
    }

__STDIO_R(CALL, FORMAT)
__GNU_STDIO_R(CALL)
__WCHAR_R(CALL, FORMAT)
__STDLIB_R(CALL)
__SIGNAL_R(CALL)
__TIME_R(CALL)
