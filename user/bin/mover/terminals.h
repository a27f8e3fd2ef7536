/* Pseudo-terminals whose open sides are all in the task. */
#pragma once

#include "mover.h"

void terminals_clear(void);
void terminal_save(const struct object *o);
/* After the last terminal_save() of a capture: refuses one that leads out of the task. */
void terminals_check(void);
handle_t terminal_restore(const struct saved_terminal *saved);
