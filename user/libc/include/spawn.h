/* newlib's, with POSIX_SPAWN_SETSID. */
#pragma once
#include_next <spawn.h>

#define POSIX_SPAWN_SETSID 0x80
