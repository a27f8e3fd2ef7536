/* A thread that allocates often gets a heap of its own from mimalloc, which takes no lock.
 *
 * - A heap costs a page for each size of block, so a thread makes its first calls on the shared heap.
 * - Signal handlers may allocate, so they wait while their thread is in mimalloc.
 * - mimalloc can spin until another thread has completed a step, and that thread would not exist after fork. So fork
 *   waits for each thread that is between enter and leave, or that holds the shared heap's lock. Outside of those, a
 *   thread only takes a block from a page of its own, or gives one back without emptying the page.
 * - Neither allocator can reuse what the other has freed. So a heap that shrinks returns its empty pages, and the
 * shared heap returns its free pages when the threads' heaps grow.
 * - mimalloc maps 32 MiB at a time. Under RLIMIT_AS or RLIMIT_DATA, threads therefore use the shared heap. */
#include <base/assert.h>
#include <os/service.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "allocators/mimalloc_port.h"
#include "process/process.h"

#define UNLIKELY(condition) __builtin_expect(!!(condition), false)

enum { WARM_UP_CALLS = 1000, LARGEST_BYTES = 1 << 20, GROWTH_BYTES = 2 << 20, SHRINKAGE_BYTES = 4 << 20 };

/* It is a block of the heap that it describes, and so keeps that heap's first segment mapped. */
struct thread_heap {
    struct thread_heap *next, **link;
    volatile int64_t drift; /* the bytes that the thread has allocated, less those that it has freed, since settle */
    int64_t least_drift;    /* below which it returns its empty pages */
    bool is_inside;
};

static __thread struct thread_heap *own;
static __thread uint32_t calls_left; /* until it gets a heap; 0 if it gets none */

/* These change under the shared heap's lock. */
static struct thread_heap *heaps;
static volatile int64_t settled; /* the allocated bytes of all threads, without their drifts */
static int64_t settled_at_discard;
static alignas(64) volatile bool is_paused;
static volatile char *barrier_page;

static __attribute__((noinline, cold)) void await_resumption(struct thread_heap *heap)
{
    __atomic_store_n(&heap->is_inside, false, __ATOMIC_RELEASE);
    __malloc_lock(NULL);
    __atomic_store_n(&heap->is_inside, true, __ATOMIC_RELAXED);
    __malloc_unlock(NULL);
}

/* The barrier in libc_thread_heaps_pause orders this store before this load. */
static inline void enter(struct thread_heap *heap)
{
    __atomic_store_n(&heap->is_inside, true, __ATOMIC_RELAXED);
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
    if (UNLIKELY(is_paused))
        await_resumption(heap);
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
}

static inline void leave(struct thread_heap *heap)
{
    __atomic_store_n(&heap->is_inside, false, __ATOMIC_RELEASE);
}

void libc_thread_heaps_pause(void)
{
    ASSERT(!is_paused && !(own && own->is_inside));
    if (!heaps || (heaps == own && !own->next))
        return;
    is_paused = true;
    /* To take a page away, the kernel interrupts every CPU that runs the process, and waits for it. */
    *barrier_page = 1;
    os_pages_discard((void *)barrier_page, PAGE_BYTES);
    for (const struct thread_heap *heap = heaps; heap; heap = heap->next)
        while (heap != own && __atomic_load_n(&heap->is_inside, __ATOMIC_ACQUIRE))
            os_futex_wait(&(uint32_t){0}, 0, os_deadline_ms(1)); /* a yield would not run a thread of lower priority */
}

/* A thread that was about to wait in enter has left its mark in the child, whose next fork would wait for that. */
void libc_thread_heaps_resume(bool is_child)
{
    if (!is_paused)
        return;
    for (struct thread_heap *heap = heaps; is_child && heap; heap = heap->next)
        heap->is_inside = false;
    is_paused = false;
}

static bool is_limited(void)
{
    return limit_of(RLIMIT_AS) != RLIM_INFINITY || limit_of(RLIMIT_DATA) != RLIM_INFINITY;
}

/* Under the shared heap's lock. The steps grow with the heaps, because each one takes time in proportion to them. */
static void settle(struct thread_heap *heap)
{
    settled += heap->drift;
    heap->drift = 0;
    heap->least_drift = -SHRINKAGE_BYTES - (int64_t)(mi_prim_get_default_heap()->page_count * MI_SMALL_PAGE_SIZE / 4);
    settled_at_discard = MIN(settled_at_discard, settled);
    if (settled - settled_at_discard > GROWTH_BYTES + settled_at_discard / 8) {
        settled_at_discard = settled;
        libc_heap_discard_free();
    }
}

static void open_heap(void)
{
    ASSERT(!own && !is_paused);
    if (!barrier_page) {
        barrier_page = libc_slot_map(PAGE_BYTES);
        if (barrier_page)
            mimalloc_start();
    }
    struct thread_heap *heap = barrier_page ? mi_malloc(sizeof *heap) : NULL;
    if (!heap)
        return;
    *heap = (struct thread_heap){.next = heaps, .link = &heaps, .least_drift = -SHRINKAGE_BYTES};
    if (heaps)
        heaps->link = &heap->next;
    own = heaps = heap;
}

static __attribute__((noinline)) void warm_up(void)
{
    if (!calls_left || --calls_left || is_limited())
        return;
    __malloc_lock(NULL);
    open_heap();
    __malloc_unlock(NULL);
}

void libc_thread_heap_allow(void)
{
    calls_left = WARM_UP_CALLS;
}

void libc_thread_heap_close(void)
{
    calls_left = 0;
    if (!own)
        return;
    __malloc_lock(NULL);
    if (own) { /* a signal handler may have closed it */
        settle(own);
        *own->link = own->next;
        if (own->next)
            own->next->link = own->link;
        mi_free(own);
        own = NULL;
        mimalloc_end_thread();
    }
    __malloc_unlock(NULL);
}

static __attribute__((noinline, cold)) void after_growth(struct thread_heap *heap)
{
    __malloc_lock(NULL);
    settle(heap);
    __malloc_unlock(NULL);
    if (is_limited())
        libc_thread_heap_close();
}

/* mimalloc aligns smaller blocks less. */
static inline size_t padded(size_t bytes)
{
    return MAX(bytes, alignof(max_align_t));
}

void *libc_thread_heap_allocate(size_t alignment, size_t bytes)
{
    void *block = NULL;
    signals_hold();
    struct thread_heap *heap = own;
    if (!heap) {
        warm_up();
    } else if (bytes <= LARGEST_BYTES && alignment <= PAGE_BYTES) {
        enter(heap);
        block = alignment ? mi_malloc_aligned(padded(bytes), alignment) : mi_malloc(padded(bytes));
        heap->drift += (int64_t)mi_usable_size(block);
        leave(heap);
        if (heap->drift > GROWTH_BYTES)
            after_growth(heap);
    }
    signals_release();
    return block;
}

static __attribute__((noinline)) void *malloc_slowly(size_t bytes)
{
    signals_release();
    return libc_thread_heap_allocate(0, bytes) ?: libc_shared_heap_malloc(bytes);
}

/* With a tail call to this, the fast path needs no stack frame. */
static __attribute__((noinline, cold)) void *after_handlers(void *block)
{
    signals_run_due();
    __asm__("" : "+r"(block)); /* or the compiler would have the caller keep it */
    return block;
}

__attribute__((flatten)) void *libc_thread_heap_malloc(size_t bytes)
{
    signals_hold();
    if (UNLIKELY(!own || bytes > MI_SMALL_SIZE_MAX))
        return malloc_slowly(bytes);
    mi_page_t *page = _mi_heap_get_free_small_page(mi_prim_get_default_heap(), padded(bytes));
    if (UNLIKELY(!page->free))
        return malloc_slowly(bytes);
    void *block = _mi_page_malloc(mi_prim_get_default_heap(), page, padded(bytes), false);
    own->drift += page->xblock_size;
    return UNLIKELY(signals_release_only()) ? after_handlers(block) : block;
}

__attribute__((noinline)) void libc_thread_heap_trim(void)
{
    signals_hold();
    if (own) {
        enter(own);
        mimalloc_trim();
        leave(own);
        __malloc_lock(NULL);
        settle(own);
        __malloc_unlock(NULL);
    }
    signals_release();
}

static __attribute__((noinline)) void free_slowly(void *block)
{
    const int64_t bytes = (int64_t)mi_usable_size(block);
    struct thread_heap *heap = own;
    if (heap) {
        enter(heap);
        heap->drift -= bytes;
        mi_free(block);
        leave(heap);
        if (heap->drift < heap->least_drift)
            libc_thread_heap_trim();
    } else {
        __malloc_lock(NULL);
        settled -= bytes;
        mi_free(block);
        __malloc_unlock(NULL);
        warm_up();
    }
    signals_release();
}

__attribute__((flatten)) void libc_thread_heap_free(void *block)
{
    signals_hold();
    const mi_segment_t *segment = _mi_ptr_segment(block);
    mi_page_t *page = _mi_segment_page_of(segment, block);
    const bool is_own = own && mi_atomic_load_relaxed(&segment->thread_id) == _mi_thread_id();
    if (UNLIKELY(!is_own || page->flags.full_aligned || page->used == 1))
        return free_slowly(block);
    own->drift -= page->xblock_size;
    _mi_free_block(page, true, block);
    if (UNLIKELY(signals_release_only()))
        signals_run_due();
}

size_t libc_thread_heap_usable_size(const void *block)
{
    return mi_usable_size(block);
}

size_t libc_thread_heaps_used(void)
{
    __malloc_lock(NULL);
    int64_t bytes = settled;
    for (const struct thread_heap *heap = heaps; heap; heap = heap->next)
        bytes += heap->drift;
    __malloc_unlock(NULL);
    return (size_t)MAX(bytes, 0);
}

size_t libc_thread_heaps_estimate(void)
{
    const int64_t bytes = settled;
    return (size_t)MAX(bytes, 0);
}
