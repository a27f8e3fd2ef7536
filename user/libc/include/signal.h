/* newlib's, with the declarations that it lacks. */
#pragma once
#include_next <signal.h>

void psiginfo(const siginfo_t *info, const char *prefix);
