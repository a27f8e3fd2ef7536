/* The kernel's caches, for servers. <abi/pager.h> has the rules. */
#pragma once

#include <abi/pager.h>
#include <os/syscall.h>

/* `flags` is MEMORY_FILE, or 0 for a sealed cache. */
static inline err_t os_cache_create(handle_t budget, uint64_t bytes, uint32_t flags, handle_t *cache_out)
{
    handle_t cache;
    err_t err = os_create(budget, OBJECT_MEMORY, bytes, MEMORY_SHARED | flags, 0, &cache);
    if (err)
        return err;
    err = os_control(cache, (enum control_op)OP_MEMORY_MAKE_CACHE, 0, 0, 0, 0).err;
    if (err)
        os_handle_close(cache);
    else
        *cache_out = cache;
    return err;
}

static inline err_t os_cache_supply(handle_t cache, uint64_t offset, const void *from, uint64_t bytes, bool pins)
{
    return os_control(cache, (enum control_op)OP_MEMORY_SUPPLY, offset, (uint64_t)from, bytes, pins).err;
}

static inline err_t os_cache_unpin(handle_t cache, uint64_t offset)
{
    return os_control(cache, (enum control_op)OP_MEMORY_UNPIN, offset, 0, 0, 0).err;
}

static inline void os_cache_evict(handle_t cache, uint64_t offset, uint64_t end)
{
    os_control(cache, (enum control_op)OP_MEMORY_EVICT, offset, end, 0, 0);
}

/* E_NOT_FOUND if a page is missing. */
static inline err_t os_cache_read(handle_t cache, uint64_t offset, void *to, uint64_t bytes)
{
    uint64_t done;
    return os_memory_rw(cache, offset, to, bytes, IPC_LEND_IN, &done);
}

/* Answers *fault, unless it is zeroed, and waits for the next one in a cache of that Budget. */
static inline err_t os_next_fault(handle_t budget, struct page_fault *fault, bool has_failed)
{
    return os_control(budget, (enum control_op)OP_BUDGET_NEXT_FAULT, (uint64_t)fault, fault->id, has_failed, 0).err;
}
