/* newlib's, with more of the usual paths. */
#pragma once
#include_next <paths.h>
#define _PATH_TTY     "/dev/tty"
#define _PATH_TMP     "/tmp/"
#define _PATH_DEFPATH "/bin"
