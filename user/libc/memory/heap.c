/* sbrk: one region that grows upward. The steps grow with the heap, so that a large one needs few.
 */
#include <abi/address_space.h>
#include <abi/paging.h>
#include <errno.h>
#include <malloc.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "memory/heaps.h"
#include "memory/mapping.h"

#define STEP_BYTES (256ull * 1024)

static uint64_t heap_end = HEAP_VA;    /* what the program has */
static uint64_t heap_mapped = HEAP_VA; /* what is mapped */

static uint64_t mapped_bytes(uint64_t start, uint64_t end, bool only_data)
{
    uint64_t total = 0;
    for (struct region_info r = {.end = start}; region_next(r.end, end, &r);)
        if (!only_data || ((r.flags & VM_WRITE) && (r.flags & VM_PRIVATE)))
            total += r.end - r.start;
    return total;
}

/* The heaps, and the mappings that the kernel placed. */
static uint64_t counted_bytes(bool only_data)
{
    const uint64_t in_threads = libc_thread_heaps_estimate ? libc_thread_heaps_estimate() : 0;
    return heap_end - HEAP_VA + in_threads + mapped_bytes(LOW_MAPS_VA, STARTUP_VA, only_data) +
           mapped_bytes(HIGH_MAPS_VA, UINT64_MAX, only_data);
}

static bool within_limit(int resource, uint64_t bytes)
{
    uint64_t limit = limit_of(resource);
    return limit == RLIM_INFINITY || (bytes <= limit && counted_bytes(resource == RLIMIT_DATA) <= limit - bytes);
}

bool data_may_grow(uint64_t bytes)
{
    return within_limit(RLIMIT_DATA, bytes);
}

/* Pages are charged when they are touched. Only a request that could never be met fails here. */
bool memory_may_grow(uint64_t bytes, bool needs_pages)
{
    struct budget_info budget = {.limit_bytes = UINT64_MAX};
    if (needs_pages && bytes > STEP_BYTES)
        os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    return bytes <= budget.limit_bytes && within_limit(RLIMIT_AS, bytes) && (!needs_pages || data_may_grow(bytes));
}

static err_t heap_grow(uint64_t least)
{
    uint64_t at, bytes = (least + (heap_mapped - HEAP_VA) / 2 + STEP_BYTES - 1) & ~(STEP_BYTES - 1);
    err_t err = os_vm_map(os_process(), HANDLE_NONE, 0, bytes, heap_mapped,
                          VM_READ | VM_WRITE | VM_PRIVATE | VM_FIXED | VM_CHANGEABLE, &at);
    if (err == E_OK)
        heap_mapped += bytes;
    return err;
}

static bool extend(uint64_t bytes)
{
    if (bytes > HEAP_VA + HEAP_BYTES - heap_end || !memory_may_grow(bytes, true))
        return false;
    if (heap_end + bytes > heap_mapped && heap_grow(heap_end + bytes - heap_mapped) != E_OK)
        return false;
    heap_end += bytes;
    return true;
}

/* What is given up stays mapped and reads as zero, which malloc relies on. */
static bool shrink(uint64_t bytes)
{
    uint64_t top = pages_up(heap_end);
    if (bytes > heap_end - HEAP_VA)
        return false;
    heap_end -= bytes;
    memset((void *)heap_end, 0, pages_up(heap_end) - heap_end);
    if (top > pages_up(heap_end))
        os_pages_discard((void *)pages_up(heap_end), top - pages_up(heap_end));
    return true;
}

void *sbrk(ptrdiff_t change)
{
    __malloc_lock(NULL);
    uint64_t before = heap_end;
    bool moved = change < 0 ? shrink(-(uint64_t)change) : extend((uint64_t)change);
    __malloc_unlock(NULL);
    if (moved)
        return (void *)before;
    errno = ENOMEM;
    return (void *)-1;
}
