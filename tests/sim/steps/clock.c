/* Virtual time: a heap of what will happen. Equal times keep their order. */
#include "sim.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define STATUS_NOT_CORRECT 129

uint64_t now_ns;
static VECTOR(struct happening) heap;

static bool is_earlier(size_t a, size_t b)
{
    const struct happening *first = &heap.at[a], *second = &heap.at[b];
    return first->at_ns < second->at_ns || (first->at_ns == second->at_ns && first->serial < second->serial);
}

static void exchange(size_t a, size_t b)
{
    const struct happening first = heap.at[a];
    heap.at[a] = heap.at[b];
    heap.at[b] = first;
}

void schedule(struct happening happening)
{
    static uint64_t serial;
    struct happening *added = VECTOR_ADD(&heap, realloc);
    ASSERT(added && happening.at_ns >= now_ns);
    *added = happening;
    added->serial = serial++;
    for (size_t i = heap.count - 1; i && is_earlier(i, (i - 1) / 2); i = (i - 1) / 2)
        exchange(i, (i - 1) / 2);
}

bool take_next(struct happening *out)
{
    if (!heap.count)
        return false;
    *out = heap.at[0];
    now_ns = out->at_ns;
    heap.at[0] = heap.at[--heap.count];
    for (size_t i = 0, child = 1; child < heap.count; i = child, child = 2 * i + 1) {
        if (child + 1 < heap.count && is_earlier(child + 1, child))
            child++;
        if (!is_earlier(child, i))
            break;
        exchange(i, child);
    }
    return true;
}

void violated(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "seed %llu at %.6f s: ", (unsigned long long)seed, (double)now_ns / 1e9);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    printf("FAILED seed %llu: not correct (status %d); --seed replays it\n", (unsigned long long)seed,
           STATUS_NOT_CORRECT);
    va_end(arguments);
    exit(STATUS_NOT_CORRECT);
}
