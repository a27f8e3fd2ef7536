/* What lwIP uses of <stdlib.h>. */
#pragma once

#include <port/heap.h>

#define malloc heap_allocate
#define calloc heap_allocate_zeroed
#define free   heap_free

/* Only netif_find calls it. The network server does not use that, and the linker drops it. */
int atoi(const char *text);
