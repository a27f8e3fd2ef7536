/* newlib's allocator, and each thread's cache in front of it. */
#pragma once

#include <reent.h>
#include <stddef.h>

void *heap_malloc(struct _reent *thread, size_t bytes);
void *heap_realloc(struct _reent *thread, void *block, size_t bytes);
void *heap_memalign(struct _reent *thread, size_t alignment, size_t bytes);
void heap_free(struct _reent *thread, void *block);

/* A thread that opens its cache must close it before it ends. */
void libc_cache_open(void);
void libc_cache_close(void);

void *libc_cache_malloc(size_t bytes);
void libc_cache_free(void *block);
