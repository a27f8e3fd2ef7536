/* newlib's, with the declarations that it lacks. */
#pragma once
#include_next <signal.h>

void psiginfo(const siginfo_t *info, const char *prefix);

#include <sys/_reentrant.h>
__SIGNAL_R(__DECLARE_CALL_R)
