/* sbrk: one region that grows upward, a Memory at a time. The steps grow with the heap, so that a large one needs few.
 */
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

#include "process/process.h"

/* Below what the kernel chooses from when it places mappings, so that growth never meets one. */
#define HEAP_VA        0x0000080000000000ull
#define HEAP_BYTES     0x0000040000000000ull
#define STEP_BYTES     (256ull * 1024)
#define STEP_BYTES_MAX (1ull << 30)

static uint64_t heap_end = HEAP_VA;    /* what the program has */
static uint64_t heap_mapped = HEAP_VA; /* what is mapped */

uint64_t memory_mapped_bytes;

/* Pages are charged when they are touched. Only a request that could never be met fails here. */
bool memory_may_grow(uint64_t bytes)
{
    struct budget_info budget = {.limit_bytes = UINT64_MAX};
    uint64_t total = heap_end - HEAP_VA + memory_mapped_bytes + bytes;
    if (bytes > STEP_BYTES)
        os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    return bytes <= budget.limit_bytes && total <= limit_of(RLIMIT_AS) && total <= limit_of(RLIMIT_DATA);
}

static err_t heap_grow(uint64_t least)
{
    handle_t memory;
    uint64_t at, bytes = (least + (heap_mapped - HEAP_VA) / 2 + STEP_BYTES - 1) & ~(STEP_BYTES - 1);
    bytes = bytes < STEP_BYTES_MAX ? bytes : STEP_BYTES_MAX;
    err_t err = os_create(os_budget(), OBJECT_MEMORY, bytes, 0, 0, &memory);
    if (err != E_OK)
        return err;
    err = os_vm_map(os_process(), memory, 0, bytes, heap_mapped, VM_READ | VM_WRITE | VM_FIXED | VM_CHANGEABLE, &at);
    os_handle_close(memory);
    if (err == E_OK)
        heap_mapped += bytes;
    return err;
}

static bool extend(uint64_t bytes)
{
    if (bytes > HEAP_VA + HEAP_BYTES - heap_end || !memory_may_grow(bytes))
        return false;
    while (heap_end + bytes > heap_mapped)
        if (heap_grow(heap_end + bytes - heap_mapped) != E_OK)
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

/* newlib holds its malloc lock around every call. */
void *sbrk(ptrdiff_t change)
{
    uint64_t before = heap_end;
    if (change < 0 ? shrink(-(uint64_t)change) : extend((uint64_t)change))
        return (void *)before;
    errno = ENOMEM;
    return (void *)-1;
}

/* newlib's lets the product wrap around. */
void *calloc(size_t count, size_t size)
{
    size_t bytes;
    if (!__builtin_mul_overflow(count, size, &bytes))
        return _calloc_r(_REENT, 1, bytes);
    errno = ENOMEM;
    return NULL;
}

int posix_memalign(void **at, size_t alignment, size_t bytes)
{
    if (alignment < sizeof(void *) || (alignment & (alignment - 1)))
        return EINVAL;
    int before = errno;
    void *made = memalign(alignment, bytes);
    errno = before;
    *at = made ? made : *at;
    return made ? 0 : ENOMEM;
}
