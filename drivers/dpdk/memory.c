/* DPDK's heap and memory zones. Drivers hand the device addresses from both, so all of it is DMA memory.
 *
 * The heap grows by contiguous chunks, which it keeps: the kernel withdraws a device's mappings only all at once. The
 * list of blocks lies outside the chunks, beyond the device's reach. Alignments and boundaries hold for bus addresses;
 * up to a page they hold for pointers too. */
#include "adapter.h"

#include <os/log.h>
#include <os/sync.h>
#include <rte_eal_paging.h>
#include <rte_errno.h>
#include <rte_malloc.h>
#include <rte_memzone.h>
#include <stdlib.h>
#include <string.h>

#define CHUNK_BYTES   (256ull << 10)
#define REQUEST_LIMIT (1ull << 32)

struct block {
    struct block *next; /* the blocks of one chunk follow each other in address order */
    uint8_t *at;
    uint64_t bus, bytes;
    bool used, starts_chunk;
};

struct zone {
    struct rte_memzone public;
    struct zone *next;
};

static struct os_mutex heap_lock, zones_lock;
static struct block *blocks;
static struct zone *zones;

/* Cuts a free block in two and returns the second part. */
static struct block *split(struct block *block, uint64_t bytes)
{
    struct block *rest = malloc(sizeof *rest);
    if (!rest)
        return NULL;
    *rest = (struct block){block->next, block->at + bytes, block->bus + bytes, block->bytes - bytes, false, false};
    block->next = rest;
    block->bytes = bytes;
    return rest;
}

static void *take(struct block *block, uint64_t bytes, uint64_t align, uint64_t bound)
{
    uint64_t bus = RTE_ALIGN_CEIL(block->bus, align);
    if (bound && bus / bound != (bus + bytes - 1) / bound)
        bus = RTE_ALIGN_CEIL(bus, bound);
    if (block->used || bus + bytes > block->bus + block->bytes)
        return NULL;
    if (bus > block->bus)
        block = split(block, bus - block->bus);
    if (!block || (block->bytes > bytes && !split(block, bytes)))
        return NULL;
    block->used = true;
    return block->at;
}

static struct block *grow(uint64_t bytes)
{
    struct os_memory memory;
    uint64_t bus;
    struct block *block = malloc(sizeof *block);
    err_t err = block ? driver_dma(dpdk_driver, RTE_MAX(bytes, CHUNK_BYTES), &memory, &bus) : E_NO_MEMORY;
    if (err != E_OK) {
        os_log_error("%s: cannot allocate %lu bytes for DMA: %s", dpdk_driver->name, bytes, os_error_text(err));
        free(block);
        return NULL;
    }
    *block = (struct block){blocks, memory.at, bus, memory.bytes, false, true};
    blocks = block;
    return block;
}

/* Zeroed memory that crosses no multiple of `bound`, or NULL with rte_errno set. */
static void *allocate(uint64_t bytes, uint64_t align, uint64_t bound)
{
    bool valid = bytes > 0 && bytes < REQUEST_LIMIT && (align & (align - 1)) == 0 && (bound & (bound - 1)) == 0;
    bytes = RTE_CACHE_LINE_ROUNDUP(bytes);
    align = RTE_MAX(align, (uint64_t)RTE_CACHE_LINE_SIZE);
    if (!valid || (bound && bytes > bound)) {
        rte_errno = EINVAL;
        return NULL;
    }
    void *at = NULL;
    os_mutex_lock(&heap_lock);
    for (struct block *block = blocks; block && !at; block = block->next)
        at = take(block, bytes, align, bound);
    const uint64_t padding = align + (bound ? bytes : 0);
    struct block *fresh = at ? NULL : grow(bytes + padding);
    if (fresh)
        at = take(fresh, bytes, align, bound);
    os_mutex_unlock(&heap_lock);
    if (!at)
        rte_errno = ENOMEM;
    return at ? memset(at, 0, bytes) : NULL;
}

static bool contains(const struct block *block, const void *at)
{
    return (uintptr_t)at - (uintptr_t)block->at < block->bytes;
}

static struct block block_of(const void *at)
{
    os_mutex_lock(&heap_lock);
    const struct block *block = blocks;
    while (block && !contains(block, at))
        block = block->next;
    if (!block)
        dpdk_unsupported("DMA to memory outside DPDK's heap");
    struct block copy = *block;
    os_mutex_unlock(&heap_lock);
    return copy;
}

static void merge_with_next(struct block *block)
{
    struct block *next = block->next;
    if (!next || block->used || next->used || next->starts_chunk)
        return;
    block->bytes += next->bytes;
    block->next = next->next;
    free(next);
}

void rte_free(void *at)
{
    if (!at)
        return;
    os_mutex_lock(&heap_lock);
    struct block *block = blocks, *previous = NULL;
    for (; block && block->at != at; block = block->next)
        previous = block;
    if (block && block->used) {
        block->used = false;
        merge_with_next(block);
        if (previous)
            merge_with_next(previous);
    } else { /* DPDK, too, only reports it */
        os_log_error("%s: the driver freed memory that was not allocated", dpdk_driver->name);
    }
    os_mutex_unlock(&heap_lock);
}

void *rte_malloc(const char *type, size_t bytes, unsigned align)
{
    return allocate(bytes, align, 0);
}

void *rte_zmalloc(const char *type, size_t bytes, unsigned align)
{
    return allocate(bytes, align, 0);
}

void *rte_malloc_socket(const char *type, size_t bytes, unsigned align, int socket)
{
    return allocate(bytes, align, 0);
}

void *rte_zmalloc_socket(const char *type, size_t bytes, unsigned align, int socket)
{
    return allocate(bytes, align, 0);
}

void *rte_calloc(const char *type, size_t count, size_t bytes, unsigned align)
{
    size_t total;
    return __builtin_mul_overflow(count, bytes, &total) ? NULL : allocate(total, align, 0);
}

void *rte_realloc(void *old, size_t bytes, unsigned align)
{
    void *at = allocate(bytes, align, 0);
    if (at && old) {
        memcpy(at, old, RTE_MIN(bytes, block_of(old).bytes));
        rte_free(old);
    }
    return at;
}

static rte_iova_t bus_address(const void *at)
{
    struct block block = block_of(at);
    return block.bus + (uint64_t)((const uint8_t *)at - block.at);
}

rte_iova_t rte_mem_virt2iova(const void *at)
{
    dpdk_pci_allow_dma();
    return bus_address(at);
}

rte_iova_t rte_malloc_virt2iova(const void *at)
{
    return rte_mem_virt2iova(at);
}

/* Bus addresses are physical addresses. */
phys_addr_t rte_mem_virt2phy(const void *at)
{
    return rte_mem_virt2iova(at);
}

/* DMA memory is resident. */
int rte_mem_lock_page(const void *at)
{
    return 0;
}

static struct zone **zone_named(const char *name)
{
    struct zone **link = &zones;
    while (*link && strcmp((*link)->public.name, name) != 0)
        link = &(*link)->next;
    return link;
}

static struct zone *zone_create(const char *name, size_t bytes, unsigned align, unsigned bound)
{
    struct zone *zone = calloc(1, sizeof *zone);
    void *at = zone ? allocate(bytes, align, bound) : NULL;
    if (!at) {
        free(zone);
        return NULL;
    }
    zone->public = (struct rte_memzone){
        .iova = bus_address(at), .addr = at, .len = RTE_CACHE_LINE_ROUNDUP(bytes), .hugepage_sz = RTE_PGSIZE_4K};
    strcpy(zone->public.name, name);
    return zone;
}

/* DPDK's own tables, which it reserves before the driver has reset the device, are the zones without constraints. */
const struct rte_memzone *rte_memzone_reserve_bounded(const char *name, size_t bytes, int socket, unsigned flags,
                                                      unsigned align, unsigned bound)
{
    struct zone *zone = NULL;
    if (align > RTE_CACHE_LINE_SIZE || bound || (flags & RTE_MEMZONE_IOVA_CONTIG))
        dpdk_pci_allow_dma();
    os_mutex_lock(&zones_lock);
    struct zone **link = zone_named(name);
    if (*link)
        rte_errno = EEXIST;
    else if (strlen(name) >= RTE_MEMZONE_NAMESIZE)
        rte_errno = ENAMETOOLONG;
    else
        *link = zone = zone_create(name, bytes, align, bound);
    os_mutex_unlock(&zones_lock);
    return zone ? &zone->public : NULL;
}

const struct rte_memzone *rte_memzone_reserve_aligned(const char *name, size_t bytes, int socket, unsigned flags,
                                                      unsigned align)
{
    return rte_memzone_reserve_bounded(name, bytes, socket, flags, align, 0);
}

const struct rte_memzone *rte_memzone_reserve(const char *name, size_t bytes, int socket, unsigned flags)
{
    return rte_memzone_reserve_bounded(name, bytes, socket, flags, 0, 0);
}

const struct rte_memzone *rte_memzone_lookup(const char *name)
{
    os_mutex_lock(&zones_lock);
    struct zone *zone = *zone_named(name);
    os_mutex_unlock(&zones_lock);
    return zone ? &zone->public : NULL;
}

int rte_memzone_free(const struct rte_memzone *public)
{
    os_mutex_lock(&zones_lock);
    struct zone **link = &zones;
    while (*link && &(*link)->public != public)
        link = &(*link)->next;
    struct zone *zone = *link;
    if (zone)
        *link = zone->next;
    os_mutex_unlock(&zones_lock);
    if (!zone)
        return -EINVAL;
    rte_free(zone->public.addr);
    free(zone);
    return 0;
}

size_t rte_mem_page_size(void)
{
    return RTE_PGSIZE_4K;
}

/* The buffer pool asks the next functions where memory may be discontiguous. No allocation is. */
int rte_eal_has_hugepages(void)
{
    return 1;
}

int rte_malloc_heap_socket_is_external(int socket)
{
    return 0;
}

int rte_memseg_list_walk(rte_memseg_list_walk_t function, void *argument)
{
    return function(&(struct rte_memseg_list){.page_sz = RTE_PGSIZE_16G}, argument);
}

struct rte_memseg *rte_mem_virt2memseg(const void *at, const struct rte_memseg_list *list)
{
    return NULL;
}

unsigned rte_memory_get_nchannel(void)
{
    return 1;
}

unsigned rte_memory_get_nrank(void)
{
    return 1;
}
