#pragma once

#include <abi/core.h>
#include <shoal/core.h>

/* RLIMIT_CORE was inherited or set. */
void core_limit_changed(void);
/* signal.c */
void signal_stop_at_crash(bool on);
