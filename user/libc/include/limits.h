/* newlib's, with the limits that POSIX adds. */
#pragma once
#include_next <limits.h>
#include <sys/syslimits.h>
/* These two depend on the process; sysconf gives them. */
#undef OPEN_MAX
#undef CHILD_MAX
#define SSIZE_MAX            __LONG_MAX__
#define SYMLOOP_MAX          40
#define HOST_NAME_MAX        64
#define LOGIN_NAME_MAX       32
#define TTY_NAME_MAX         32
#define LONG_BIT             64
#define WORD_BIT             32
#define _POSIX_PATH_MAX      256
#define _POSIX_ARG_MAX       4096
#define _POSIX_PIPE_BUF      512
#define _POSIX_NAME_MAX      14
#define _POSIX_OPEN_MAX      20
#define _POSIX_HOST_NAME_MAX 255
#define _POSIX2_LINE_MAX     2048
#define NZERO                20

#define PTHREAD_KEYS_MAX              128
#define PTHREAD_DESTRUCTOR_ITERATIONS 4

#define TZNAME_MAX     15
#define DELAYTIMER_MAX __INT_MAX__
