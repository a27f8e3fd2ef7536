/* newlib's, with linear search and queues. */
#pragma once
#include_next <search.h>
void *lsearch(const void *key, void *base, size_t *count, size_t width, int (*compare)(const void *, const void *));
void *lfind(const void *key, const void *base, size_t *count, size_t width, int (*compare)(const void *, const void *));
void insque(void *element, void *previous);
void remque(void *element);
