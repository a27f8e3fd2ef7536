#include "sim.h"

#include <agent/host.h>
#include <stdlib.h>

struct block {
    _Alignas(16) size_t bytes;
    bool is_roots;
};

bool is_root_allocating;
uint64_t allocated_bytes, root_peak_bytes;
static uint64_t root_bytes;

static struct block *uncount(void *memory)
{
    struct block *block = memory ? (struct block *)memory - 1 : NULL;
    if (block)
        allocated_bytes -= block->bytes;
    if (block && block->is_roots)
        root_bytes -= block->bytes;
    return block;
}

void *agent_host_resize(void *memory, size_t bytes)
{
    struct block *block = realloc(uncount(memory), sizeof *block + bytes);
    ASSERT(block);
    *block = (struct block){bytes, is_root_allocating};
    allocated_bytes += bytes;
    if (is_root_allocating)
        root_bytes += bytes;
    if (root_bytes > root_peak_bytes)
        root_peak_bytes = root_bytes;
    return block + 1;
}

void agent_host_free(void *memory)
{
    free(uncount(memory));
}
