/* malloc and its kin, on the allocators of heaps.h.
 *
 * A program replaces them by defining malloc, free, realloc and, if it needs them, calloc and the aligned ones.
 * newlib's own calls (_malloc_r and so on) then reach the replacement too. */
#include <malloc.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "memory/heaps.h"
#include "memory/mapping.h"

#define REPLACEABLE __attribute__((weak, no_builtin))

/* From this size on calloc looks for pages that are still zero, and from that one it drops used pages. */
#define LOOK_BYTES    (2 * PAGE_BYTES)
#define DISCARD_BYTES (1u << 20)
/* A thread with a heap of its own clears a block up to this size, rather than take the shared heap's lock. */
#define CLEARED_BYTES (128u << 10)

static void *fail(int error)
{
    errno = error;
    return NULL;
}

static void *from_thread_heap(size_t alignment, size_t bytes)
{
    return libc_thread_heap_allocate ? libc_thread_heap_allocate(alignment, bytes) : NULL;
}

__attribute__((noinline)) void *libc_shared_heap_malloc(size_t bytes)
{
    return heap_malloc(_REENT, bytes) ?: fail(ENOMEM);
}

void *libc_malloc(size_t bytes)
{
    if (libc_thread_heap_malloc)
        return libc_thread_heap_malloc(bytes);
    return libc_shared_heap_malloc(bytes);
}

static __attribute__((noinline)) void free_in_shared_heap(void *block)
{
    heap_free(_REENT, block);
}

void libc_free(void *block)
{
    if (is_in_thread_heap(block))
        libc_thread_heap_free(block);
    else if (block)
        free_in_shared_heap(block);
}

void *malloc(size_t bytes) __attribute__((weak, alias("libc_malloc")));
void free(void *block) __attribute__((weak, alias("libc_free")));

static bool is_replaced(void)
{
    void *(*volatile in_use)(size_t) = malloc;
    return in_use != libc_malloc;
}

/* mimalloc cannot resize a block in place. A block stays where it is while it is at least half used. */
static void *resize_in_thread_heap(void *block, size_t bytes)
{
    const size_t usable = libc_thread_heap_usable_size(block);
    if (bytes <= usable && bytes >= usable / 2)
        return block;
    void *moved = libc_malloc(bytes);
    if (!moved)
        return bytes <= usable ? block : NULL;
    memcpy(moved, block, MIN(bytes, usable));
    libc_thread_heap_free(block);
    return moved;
}

void *libc_realloc(void *block, size_t bytes)
{
    if (!block)
        return libc_malloc(bytes);
    if (is_in_thread_heap(block))
        return resize_in_thread_heap(block, bytes);
    void *moved = heap_realloc(_REENT, block, bytes);
    return moved || !bytes ? moved : fail(ENOMEM);
}

void *realloc(void *block, size_t bytes) __attribute__((weak, alias("libc_realloc")));

static void clear(char *at, char *end)
{
    char *first_page = (char *)pages_up((uint64_t)at), *last_page = end - (uint64_t)end % PAGE_BYTES;
    if (end - at >= DISCARD_BYTES && os_pages_discard(first_page, (uint64_t)(last_page - first_page)) == E_OK) {
        memset(at, 0, (size_t)(first_page - at));
        at = last_page;
    }
    memset(at, 0, (size_t)(end - at));
}

/* What lies above the end of the heap is zero. */
static void *allocate_zeros(size_t bytes)
{
    char *block = bytes <= CLEARED_BYTES ? from_thread_heap(0, bytes) : NULL;
    if (block)
        return memset(block, 0, bytes);
    __malloc_lock(NULL);
    char *fresh = sbrk(0);
    block = libc_shared_heap_malloc(bytes);
    __malloc_unlock(NULL);
    if (block && block < fresh)
        clear(block, MIN(block + bytes, fresh));
    return block;
}

REPLACEABLE void *calloc(size_t count, size_t size)
{
    size_t bytes;
    if (ckd_mul(&bytes, count, size))
        return fail(ENOMEM);
    if (bytes >= LOOK_BYTES && !is_replaced())
        return allocate_zeros(bytes);
    void *block = malloc(bytes);
    return block ? memset(block, 0, bytes) : NULL;
}

/* A replaced free could not release a block of this heap. */
REPLACEABLE void *memalign(size_t alignment, size_t bytes)
{
    if (alignment & (alignment - 1))
        return fail(EINVAL);
    if (alignment <= alignof(max_align_t))
        return malloc(bytes);
    if (is_replaced() || MAX(alignment, bytes) > PTRDIFF_MAX / 2)
        return fail(ENOMEM);
    void *block = from_thread_heap(alignment, bytes) ?: heap_memalign(_REENT, alignment, bytes);
    return block ? block : fail(ENOMEM);
}

REPLACEABLE void *aligned_alloc(size_t alignment, size_t bytes)
{
    return memalign(alignment, bytes);
}

REPLACEABLE int posix_memalign(void **at, size_t alignment, size_t bytes)
{
    if (alignment < sizeof(void *) || (alignment & (alignment - 1)))
        return EINVAL;
    int before = errno;
    void *made = aligned_alloc(alignment, bytes);
    errno = before;
    if (made)
        *at = made;
    return made ? 0 : ENOMEM;
}

void *_malloc_r(struct _reent *thread, size_t bytes)
{
    return malloc(bytes);
}

void *_calloc_r(struct _reent *thread, size_t count, size_t size)
{
    return calloc(count, size);
}

void *_realloc_r(struct _reent *thread, void *block, size_t bytes)
{
    return realloc(block, bytes);
}

void *_memalign_r(struct _reent *thread, size_t alignment, size_t bytes)
{
    return memalign(alignment, bytes);
}

void _free_r(struct _reent *thread, void *block)
{
    free(block);
}

size_t _malloc_usable_size_r(struct _reent *thread, void *block)
{
    if (is_in_thread_heap(block))
        return libc_thread_heap_usable_size(block);
    return heap_usable_size(thread, block);
}

struct mallinfo _mallinfo_r(struct _reent *thread)
{
    struct mallinfo info = heap_mallinfo(thread);
    const size_t in_threads = libc_thread_heaps_used ? libc_thread_heaps_used() : 0;
    info.arena += in_threads;
    info.uordblks += in_threads;
    return info;
}

int _malloc_trim_r(struct _reent *thread, size_t kept_bytes)
{
    if (libc_thread_heap_trim)
        libc_thread_heap_trim();
    return heap_trim(thread, kept_bytes);
}
