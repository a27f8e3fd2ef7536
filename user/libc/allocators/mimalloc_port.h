/* All of mimalloc, as part of the including file so that its fast paths are inlined, and its layer for the system.
 *
 * mimalloc must take no lock of the C library and call nothing that a program can replace. It reads no environment
 * variables and prints nothing. thread_heap.c tells it when the process and each thread begin and end. */
#pragma once

#include <base/time_units.h>
#include <emmintrin.h>
#include <errno.h>
#include <os/memory.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "memory/heaps.h"

#define NDEBUG
#define MI_NO_GETENV

#define _mm_pause   sched_yield /* the awaited thread may need this CPU */
#define constructor unused
#define atexit(...) 0

#define fputs(...)           0
#define realpath(...)        NULL
#define snprintf(text, ...)  (*(text) = 0)
#define vsnprintf(text, ...) (*(text) = 0)

#include <mimalloc.h>
#include <mimalloc/internal.h>

/* The files of static.c, without its layer for Unix. */
#include <alloc-aligned.c>
#include <alloc.c>
#include <arena.c>
#include <bitmap.c>
#include <heap.c>
#include <init.c>
#include <options.c>
#include <os.c>
#include <page.c>
#include <random.c>
#include <segment-map.c>
#include <segment.c>
#include <stats.c>

static_assert(MI_SEGMENT_SIZE == HEAP_SLOT_BYTES, "a segment fills a slot, which also aligns it");

/* --- The functions of mimalloc/prim.h. Those that return an int return an error number. --- */

void _mi_prim_mem_init(mi_os_mem_config_t *config)
{
    config->page_size = config->alloc_granularity = PAGE_BYTES;
}

int _mi_prim_alloc(size_t bytes, size_t alignment, bool commit, bool allow_large, bool *is_large, bool *is_zero,
                   void **at)
{
    *is_large = false;
    *is_zero = true;
    *at = libc_slot_map(bytes);
    return *at ? 0 : ENOMEM;
}

int _mi_prim_free(void *at, size_t bytes)
{
    libc_slot_unmap(at, bytes);
    return 0;
}

/* A slot is always writable, because a page is charged only when it is touched. */
int _mi_prim_commit(void *at, size_t bytes, bool *is_zero)
{
    *is_zero = false;
    return 0;
}

int _mi_prim_reset(void *at, size_t bytes)
{
    return os_pages_discard(at, bytes) ? EINVAL : 0;
}

int _mi_prim_decommit(void *at, size_t bytes, bool *needs_recommit)
{
    *needs_recommit = false;
    return _mi_prim_reset(at, bytes);
}

int _mi_prim_protect(void *at, size_t bytes, bool is_protected)
{
    return ENOSYS;
}

int _mi_prim_alloc_huge_os_pages(void *hint, size_t bytes, int numa_node, bool *is_zero, void **at)
{
    *at = NULL;
    return ENOSYS;
}

size_t _mi_prim_numa_node(void)
{
    return 0;
}

size_t _mi_prim_numa_node_count(void)
{
    return 1;
}

mi_msecs_t _mi_prim_clock_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (mi_msecs_t)(((uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec) / NS_PER_MS);
}

/* mimalloc then seeds itself from the clock. Only its hardened builds need more. */
bool _mi_prim_random_buf(void *buffer, size_t bytes)
{
    return false;
}

void _mi_prim_process_info(mi_process_info_t *info) {}
void _mi_prim_out_stderr(const char *text) {}
void _mi_prim_thread_init_auto_done(void) {}
void _mi_prim_thread_done_auto_done(void) {}
void _mi_prim_thread_associate_default_heap(mi_heap_t *heap) {}

/* --- For thread_heap.c --- */

/* mimalloc never hands the pages of its first heap on to other threads, so no thread gets that heap. */
static inline void mimalloc_start(void)
{
    enum { PURGE_DELAY_MS = 25 }; /* for which an empty page stays, since its next use would cost faults */
    mi_process_load();
    mi_option_set(mi_option_purge_delay, PURGE_DELAY_MS);
    mi_option_set(mi_option_arena_reserve, 0);        /* an empty segment returns to the Budget at once */
    mi_option_enable(mi_option_abandoned_page_purge); /* a thread that ends returns its empty pages */
    _mi_heap_main.thread_id = 1;
    _mi_heap_set_default_direct((mi_heap_t *)&_mi_heap_empty);
}

/* mimalloc keeps the records of ended threads for new ones. It forgets how to unmap one that it has used twice. */
static inline void mimalloc_end_thread(void)
{
    mi_thread_done();
    _mi_thread_data_collect();
}

static inline bool purge_segment(mi_heap_t *heap, mi_page_queue_t *queue, mi_page_t *page, void *unused,
                                 void *unused_too)
{
    mi_segment_try_purge(_mi_page_segment(page), true, &heap->tld->stats);
    return true;
}

/* Returns all empty pages of the calling thread and of ended ones. mi_collect leaves those in segments that are in use.
 */
static inline void mimalloc_trim(void)
{
    mi_collect(true);
    mi_heap_visit_pages(mi_prim_get_default_heap(), purge_segment, NULL, NULL);
}
