/* All of mimalloc, as part of the including file so that its fast paths are inlined.
 *
 * mimalloc must take no lock of the C library and call nothing that a program can replace. It reads no environment
 * variables and prints nothing. thread_heap.c tells it when the process and each thread begin and end. */
#pragma once

#include <emmintrin.h>
#include <os/memory.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "memory/heaps.h"

#define NDEBUG
#define MI_NO_GETENV
#define MI_CACHE_DISABLE /* an empty segment returns to the Budget at once */

/* A slot is always writable, because a page is charged only when it is touched. */
#define mmap(hint, bytes, ...)     (libc_slot_map(bytes) ?: MAP_FAILED)
#define munmap(at, bytes)          (libc_slot_unmap(at, bytes), 0)
#define mprotect(...)              0
#define madvise(at, bytes, advice) (os_pages_discard(at, bytes) ? -1 : 0)
#define sysconf(name)              PAGE_BYTES
#define _mm_pause                  sched_yield /* the awaited thread may need this CPU */

#define constructor              unused
#define atexit(...)              0
#define pthread_key_create(...)  0
#define pthread_setspecific(...) 0

#define fputs(...)            0
#define getrusage(who, usage) memset(usage, 0, sizeof *(usage))
#define realpath(...)         NULL
#define snprintf(text, ...)   (*(text) = 0)
#define strerror(error)       ""
#define vsnprintf(text, ...)  (*(text) = 0)

#include <static.c>

_Static_assert(MI_SEGMENT_SIZE == HEAP_SLOT_BYTES, "a segment fills a slot, which also aligns it");

/* mimalloc never hands the pages of its first heap on to other threads, so no thread gets that heap. */
static inline void mimalloc_start(void)
{
    mi_process_load();
    mi_option_enable(mi_option_abandoned_page_decommit); /* a thread that ends returns its empty pages */
    _mi_heap_main.thread_id = 1;
    _mi_heap_set_default_direct((mi_heap_t *)&_mi_heap_empty);
}

static inline bool decommit_segment(mi_heap_t *heap, mi_page_queue_t *queue, mi_page_t *page, void *unused,
                                    void *unused_too)
{
    mi_segment_delayed_decommit(_mi_page_segment(page), true, &heap->tld->stats);
    return true;
}

/* Returns all empty pages of the calling thread and of ended ones. mi_collect leaves those in segments that are in use.
 */
static inline void mimalloc_trim(void)
{
    mi_collect(true);
    mi_heap_visit_pages(mi_get_default_heap(), decommit_segment, NULL, NULL);
}
