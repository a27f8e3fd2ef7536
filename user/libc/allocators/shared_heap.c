/* newlib's allocator, under the names in memory/heaps.h. */
#define INTERNAL_NEWLIB
#define DEFINE_FREE
#define DEFINE_MALLINFO
#define DEFINE_MALLOC
#define DEFINE_MALLOC_STATS
#define DEFINE_MALLOC_USABLE_SIZE
#define DEFINE_MALLOPT
#define DEFINE_MEMALIGN
#define DEFINE_REALLOC

#define _free_r               heap_free
#define _mallinfo_r           heap_mallinfo
#define _malloc_r             heap_malloc
#define _malloc_trim_r        heap_trim
#define _malloc_usable_size_r heap_usable_size
#define _memalign_r           heap_memalign
#define _realloc_r            heap_realloc
#define _stderr_r(state)      stderr

#include <mallocr.c>
#include <os/memory.h>

/* A smaller free block is not worth a system call. */
#define DISCARDED_BYTES_MIN (32 * 1024)

void libc_heap_discard_free(void);

static void discard_bin(mbinptr bin)
{
    for (mchunkptr chunk = first(bin); chunk != bin; chunk = chunk->fd) {
        const uint64_t start = ((uint64_t)(chunk + 1) + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
        const uint64_t end = ((uint64_t)chunk + chunksize(chunk)) / PAGE_BYTES * PAGE_BYTES;
        if (chunksize(chunk) >= DISCARDED_BYTES_MIN)
            os_pages_discard((void *)start, end - start);
    }
}

void libc_heap_discard_free(void)
{
    __malloc_lock(NULL);
    discard_bin(last_remainder);
    for (size_t bin = bin_index(DISCARDED_BYTES_MIN); bin < NAV; bin++)
        discard_bin(bin_at(bin));
    __malloc_unlock(NULL);
}
