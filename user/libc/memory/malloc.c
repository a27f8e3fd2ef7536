/* malloc and its kin, on newlib's allocator, whose functions user/libc/rules.mk names heap_*.
 *
 * A program replaces them by defining malloc, free, realloc and, if it needs them, calloc and the aligned ones.
 * newlib's own calls (_malloc_r and so on) then reach the replacement too. */
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "memory/mapping.h"
#include "memory/thread_cache.h"

#define REPLACEABLE __attribute__((weak, no_builtin))

/* From this size on calloc looks for pages that are still zero, and from that one it drops used pages. */
#define LOOK_BYTES    (2 * PAGE_BYTES)
#define DISCARD_BYTES (1u << 20)

static void *fail(int error)
{
    errno = error;
    return NULL;
}

void *libc_malloc(size_t bytes)
{
    void *block = libc_cache_malloc(bytes);
    return block ? block : fail(ENOMEM);
}

void libc_free(void *block)
{
    libc_cache_free(block);
}

void *malloc(size_t bytes) __attribute__((weak, alias("libc_malloc")));
void free(void *block) __attribute__((weak, alias("libc_free")));

static bool is_replaced(void)
{
    void *(*volatile in_use)(size_t) = malloc;
    return in_use != libc_malloc;
}

REPLACEABLE void *realloc(void *block, size_t bytes)
{
    void *moved = heap_realloc(_REENT, block, bytes);
    return moved || !bytes ? moved : fail(ENOMEM);
}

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
    __malloc_lock(NULL);
    char *fresh = sbrk(0), *block = libc_malloc(bytes);
    __malloc_unlock(NULL);
    if (block && block < fresh)
        clear(block, MIN(block + bytes, fresh));
    return block;
}

REPLACEABLE void *calloc(size_t count, size_t size)
{
    size_t bytes;
    if (__builtin_mul_overflow(count, size, &bytes))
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
    if (alignment <= _Alignof(max_align_t))
        return malloc(bytes);
    void *block =
        is_replaced() || MAX(alignment, bytes) > PTRDIFF_MAX / 2 ? NULL : heap_memalign(_REENT, alignment, bytes);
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
    *at = made ? made : *at;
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
