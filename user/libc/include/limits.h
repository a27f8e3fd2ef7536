/* newlib's, with the limits that POSIX adds. */
#pragma once
#include_next <limits.h>
#include <sys/syslimits.h>
#define SSIZE_MAX       __LONG_MAX__
#define SYMLOOP_MAX     40
#define HOST_NAME_MAX   64
#define LOGIN_NAME_MAX  32
#define TTY_NAME_MAX    32
#define LONG_BIT        64
#define WORD_BIT        32
#define _POSIX_PATH_MAX 256
#define _POSIX_ARG_MAX  4096
#define _POSIX_PIPE_BUF 512
