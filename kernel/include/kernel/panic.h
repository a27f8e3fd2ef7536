/* What panics are made of, and what is left of the last one. */
#pragma once

#include <abi/types.h>

enum panic_action { PANIC_RESTART, PANIC_HALT, PANIC_EXIT /* leave the emulator with an exit code */ };
void panic_configure(enum panic_action action);

/* Adds to the text in the memory that outlives a restart, if there is such memory. The text is valid after each piece,
 * since the report may never reach its end. */
void panic_keep(const char *text, size_t length);

/* At boot: logs the text of the last panic, if there is one, and forgets it. */
void panic_keep_init(uint64_t phys, uint64_t bytes);
