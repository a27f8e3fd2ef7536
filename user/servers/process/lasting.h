/* Memory that outlives this server, for what the kernel's objects do not tell its successor. */
#pragma once

#include <stddef.h>

enum lasting_part { LASTING_ENDS = 1, LASTING_BREAKPOINTS, LASTING_FLOCKS };

/* The bytes that the predecessor has left, or zeros. */
void *lasting_map(enum lasting_part part, size_t bytes);
