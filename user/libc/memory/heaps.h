/* The two allocators behind malloc.
 *
 * - The shared heap is newlib's allocator on sbrk. It is compact, needs no setup, and has one lock.
 * - A thread that allocates often gets a heap of its own from mimalloc. Only programs that link
 *   allocators/thread_heap.c have those. The system's servers and commands do not, so they stay small. */
#pragma once

#include <abi/address_space.h>
#include <malloc.h>
#include <stdbool.h>

/* --- malloc.c --- */
void *libc_shared_heap_malloc(size_t bytes);   /* sets errno if it fails */
void *libc_realloc(void *block, size_t bytes); /* for a block of libc_malloc */

/* --- allocators/shared_heap.c --- */
void *heap_malloc(struct _reent *, size_t bytes);
void *heap_memalign(struct _reent *, size_t alignment, size_t bytes);
void *heap_realloc(struct _reent *, void *block, size_t bytes);
void heap_free(struct _reent *, void *block);
size_t heap_usable_size(struct _reent *, void *block);
struct mallinfo heap_mallinfo(struct _reent *);
int heap_trim(struct _reent *, size_t kept_bytes);
/* Returns the pages inside large free blocks to the Budget. */
void libc_heap_discard_free(void);

/* --- heap_slots.c: the threads' heaps lie where the kernel places nothing, so a block's address identifies its
 * allocator --- */
#define HEAP_SLOTS_VA    (LOW_MAPS_VA / 2)
#define HEAP_SLOTS_BYTES (LOW_MAPS_VA - HEAP_SLOTS_VA)
#define HEAP_SLOT_BYTES  (32ull << 20)

static inline bool is_in_thread_heap(const void *block)
{
    return (uint64_t)block - HEAP_SLOTS_VA < HEAP_SLOTS_BYTES;
}

/* Maps zeros at the start of a free slot, or returns NULL. Neither function takes a lock or changes errno. */
void *libc_slot_map(size_t bytes);
void libc_slot_unmap(void *at, size_t bytes);

/* --- allocators/thread_heap.c. A caller checks that the function is linked, unless it has a block from there --- */
#define OPTIONAL __attribute__((weak))

/* A thread may get a heap only between these calls. Its blocks stay valid afterwards. */
OPTIONAL void libc_thread_heap_allow(void);
OPTIONAL void libc_thread_heap_close(void);

/* Returns NULL if the shared heap must serve the request. An alignment of 0 is that of malloc. */
OPTIONAL void *libc_thread_heap_allocate(size_t alignment, size_t bytes);
/* The whole of malloc, on either heap. */
OPTIONAL void *libc_thread_heap_malloc(size_t bytes);

/* Any thread may pass any block. */
OPTIONAL void libc_thread_heap_free(void *block);
OPTIONAL size_t libc_thread_heap_usable_size(const void *block);

/* Returns the calling thread's empty pages to the Budget. */
OPTIONAL void libc_thread_heap_trim(void);

/* The bytes in allocated blocks. The estimate takes no lock, and lags by some MiB for each thread. */
OPTIONAL size_t libc_thread_heaps_used(void);
OPTIONAL size_t libc_thread_heaps_estimate(void);

/* Around fork, under the shared heap's lock. No other thread is inside mimalloc between these calls. */
OPTIONAL void libc_thread_heaps_pause(void);
OPTIONAL void libc_thread_heaps_resume(bool is_child);
