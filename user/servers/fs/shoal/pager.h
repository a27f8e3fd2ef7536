/* The kernel's caches (abi/pager.h), as this server uses them. */
#pragma once

#include "shoal/server.h"

#include <os/pager.h>
#include <pager/cache_table.h>
#include <pager/fault_loop.h>

#define READER_RIGHTS (RIGHT_READ | RIGHT_EXEC | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER)

static inline err_t cache_supply(handle_t cache, uint64_t offset, struct slice data, bool pins)
{
    return os_cache_supply(cache, offset, data.at, data.bytes, pins);
}

struct pager {
    struct fault_loop loop;
    err_t (*serve)(const struct page_fault *fault); /* blocks */
};

/* From now on, it serves the faults in that Budget's caches. Further calls do nothing. */
err_t pager_start(struct pager *pager, handle_t budget);

/* private_maps.c */
void private_maps_resume(void); /* before the server answers anybody */
/* Blocks. The caller holds file->mutex. E_NOT_SUPPORTED: load that range at once. */
err_t private_map(struct file *file, uint64_t low, uint64_t high, struct file_memory_out *out);
