/* The kernel's caches (abi/pager.h), as this server uses them. */
#pragma once

#include "shoal/server.h"

#include <os/pager.h>

#define READER_RIGHTS (RIGHT_READ | RIGHT_EXEC | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER)

static inline err_t cache_supply(handle_t cache, uint64_t offset, struct slice data, bool pins)
{
    return os_cache_supply(cache, offset, data.at, data.bytes, pins);
}

/* From now on, mirror_fault gets the faults in that Budget's caches. Further calls do nothing. */
err_t pager_start(handle_t budget);
err_t mirror_fault(const struct page_fault *fault); /* blocks */

/* private_maps.c. Both block. The caller of the first holds file->mutex; E_NOT_SUPPORTED: load that range at once. */
err_t private_map(struct file *file, handle_t budget, uint64_t low, uint64_t high, struct file_memory_out *out);
err_t private_map_fault(const struct page_fault *fault);
