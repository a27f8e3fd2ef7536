/* A thread keeps a few small blocks that it has freed, and reuses them without the heap's lock.
 *
 * - Only threads of pthread_create do so. The memory of a program with one thread always returns to the heap at once.
 * - The heap counts a cached block as allocated, so any thread may cache any block.
 * - Signal handlers may allocate, so they wait while a list changes. */
#include "memory/thread_cache.h"

#include <malloc.h>

#include "process/process.h"

/* The heap's blocks hold SMALLEST bytes and any number of STEPs. */
enum { SMALLEST = 24, STEP = 16, CLASSES = 32, LARGEST = SMALLEST + (CLASSES - 1) * STEP, BLOCKS_PER_CLASS = 8 };

struct cached {
    struct cached *next;
    size_t count; /* of the list from here on */
};

static __thread struct cached *lists[CLASSES];
static __thread bool is_open;

void libc_cache_open(void)
{
    is_open = true;
}

static void *take(size_t index)
{
    signals_hold();
    struct cached *block = lists[index];
    if (block)
        lists[index] = block->next;
    signals_release();
    return block;
}

static bool keep(struct cached *block)
{
    const size_t bytes = _malloc_usable_size_r(NULL, block);
    if (bytes < SMALLEST || bytes > LARGEST)
        return false;
    struct cached **list = &lists[(bytes - SMALLEST) / STEP];
    signals_hold();
    const size_t count = *list ? (*list)->count : 0;
    if (count < BLOCKS_PER_CLASS) {
        *block = (struct cached){*list, count + 1};
        *list = block;
    }
    signals_release();
    return count < BLOCKS_PER_CLASS;
}

void libc_cache_close(void)
{
    is_open = false;
    for (size_t i = 0; i < CLASSES; i++)
        while (lists[i])
            heap_free(_REENT, take(i));
}

void *libc_cache_malloc(size_t bytes)
{
    void *block = NULL;
    if (is_open && bytes <= LARGEST)
        block = take(bytes <= SMALLEST ? 0 : (bytes - SMALLEST + STEP - 1) / STEP);
    return block ? block : heap_malloc(_REENT, bytes);
}

void libc_cache_free(void *block)
{
    if (block && !(is_open && keep(block)))
        heap_free(_REENT, block);
}
