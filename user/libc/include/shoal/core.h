/* What goes into this process's core file (abi/core.h). Not a stable interface of the SDK. */
#pragma once

#include <abi/monitor.h>

void shoal_core_set_dumpable(bool dumpable);
void shoal_core_set_auxiliary(struct process_span vector);
/* For whole pages. Fails with EAGAIN if there would be more than CORE_EXCLUSIONS_MAX ranges. */
int shoal_core_exclude(uint64_t at, uint64_t bytes, bool excluded);
void shoal_core_remapped(uint64_t from, uint64_t bytes, uint64_t to, uint64_t new_bytes);

/* Ends the process by the default action of the signal, whatever its action and the mask are. */
_Noreturn void shoal_signal_die(int number);
