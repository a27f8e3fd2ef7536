/* The kernel's caches (abi/pager.h), as this server uses them. */
#pragma once

#include "shoal/server.h"

#include <abi/pager.h>

static inline err_t cache_supply(handle_t cache, uint64_t offset, struct slice data, bool pins)
{
    return os_control(cache, (enum control_op)OP_MEMORY_SUPPLY, offset, (uint64_t)data.at, data.bytes, pins).err;
}

static inline err_t cache_unpin(handle_t cache, uint64_t offset)
{
    return os_control(cache, (enum control_op)OP_MEMORY_UNPIN, offset, 0, 0, 0).err;
}

static inline void cache_evict(handle_t cache, uint64_t offset, uint64_t end)
{
    os_control(cache, (enum control_op)OP_MEMORY_EVICT, offset, end, 0, 0);
}

/* E_NOT_FOUND if a page is missing. */
static inline err_t cache_read(handle_t cache, uint64_t offset, void *to, size_t bytes)
{
    uint64_t done;
    return os_memory_rw(cache, offset, to, bytes, IPC_LEND_IN, &done);
}

static inline err_t cache_create(handle_t budget, uint64_t bytes, handle_t *cache)
{
    TRY(os_create(budget, OBJECT_MEMORY, bytes, MEMORY_SHARED | MEMORY_FILE, 0, cache));
    const err_t err = os_control(*cache, (enum control_op)OP_MEMORY_MAKE_CACHE, 0, 0, 0, 0).err;
    ASSERT(!err);
    return E_OK;
}

/* From now on, mirror_fault gets the faults in that Budget's caches. Further calls do nothing. */
err_t pager_start(handle_t budget);
err_t mirror_fault(const struct page_fault *fault); /* blocks */
