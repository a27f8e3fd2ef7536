/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux's heap: one block of DMA memory, which also holds the buffers of the block library.
 *
 * A busy node may have no second block of that size. So the supervisor keeps the heap, and a restarted driver takes it
 * over. */
#include "linux_process.h"

#include <driver/block.h>
#include <idl/supervisor.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>

#define LEAST_BYTES (12 * MIB)
#define LOW_BYTES   (4096 * MIB)

enum { KEY = 1, DOUBLINGS_MAX = 3 };
enum { LIMIT_SHARE = 2, HEAP_SHARE = 16, DRIVER_SHARE = 10, LARGE_BUFFERS_SHARE = 320 }; /* of the node's memory */

static struct os_memory notes;
static handle_t heap, budget;
static uint64_t buffer_bytes_left;
static bool needs_low_memory;

static handle_t supervisor(void)
{
    return os_startup_handle(STARTUP_SUPERVISOR);
}

struct heap_notes *heap_notes(void)
{
    return notes.at;
}

static err_t inherit(void)
{
    handle_t memory;
    err_t err = supervisor_lasting_budget(supervisor(), DEADLINE_NEVER, &budget);
    if (err == E_OK)
        err = supervisor_kept(supervisor(), DEADLINE_NEVER, 0, NULL, &heap, &memory);
    if (err == E_NOT_FOUND)
        err = os_create(budget, OBJECT_MEMORY, PAGE_BYTES, 0, 0, &memory);
    if (err != E_OK)
        return err;
    return os_memory_attach(memory, VM_READ | VM_WRITE, &notes);
}

/* A device that needs memory below 4 GiB keeps such a heap, even if it is too small. With none to keep, it gets one
 * above, since some models can do with that. */
static err_t create(uint64_t bytes, handle_t *memory_out)
{
    if (needs_low_memory) {
        const err_t err = os_create(budget, OBJECT_MEMORY, bytes, MEMORY_DMA | MEMORY_BELOW_4G, 0, memory_out);
        if (err == E_OK || heap_notes()->is_low)
            return err;
    }
    return os_create(budget, OBJECT_MEMORY, bytes, MEMORY_DMA, 0, memory_out);
}

static err_t replace(uint64_t bytes)
{
    handle_t memory;
    err_t err = create(bytes, &memory);
    if (err == E_OK)
        err = supervisor_keep(supervisor(), DEADLINE_NEVER, KEY, memory, notes.handle);
    if (err != E_OK) {
        os_log_error("%s: cannot get %llu MiB of contiguous memory: %s", the_driver->name, bytes / MIB,
                     os_error_text(err));
        return err;
    }
    if (heap)
        os_handle_close(heap);
    heap = memory;
    heap_notes()->bytes = bytes;
    os_log("%s: its heap has %llu MiB", the_driver->name, bytes / MIB);
    return E_OK;
}

static err_t allocate_buffer(uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    *bus_out = bytes <= buffer_bytes_left ? linux_allocate(bytes) : 0;
    if (!*bus_out)
        return E_NO_MEMORY;
    buffer_bytes_left -= bytes;
    *memory_out = (struct os_memory){.at = (void *)(LINUX_HEAP_OFFSET + *bus_out), .bytes = bytes};
    return E_OK;
}

static uint64_t choose_size(uint64_t wanted_bytes, bool has_disks)
{
    const uint64_t node_bytes = the_driver->memory_limit * LIMIT_SHARE;
    uint64_t bytes = node_bytes / HEAP_SHARE;
    if (bytes < LEAST_BYTES)
        bytes = LEAST_BYTES;
    if (bytes > wanted_bytes)
        bytes = wanted_bytes;
    if (has_disks)
        buffer_bytes_left = BLOCK_SLOTS_MAX * BLOCK_SLOT_BYTES + node_bytes / LARGE_BUFFERS_SHARE;
    if (buffer_bytes_left > bytes)
        buffer_bytes_left = bytes;
    the_driver->memory_limit = node_bytes / DRIVER_SHARE; /* by which the block library counts its buffers */
    the_driver->allocate_dma = allocate_buffer;
    return (bytes + buffer_bytes_left) / MIB * MIB;
}

err_t heap_boot_linux(uint64_t wanted_bytes, bool has_disks, uint32_t address_bits, const char *parameters)
{
    needs_low_memory = address_bits < 64;
    const uint64_t first_bytes = choose_size(wanted_bytes, has_disks);
    err_t err = inherit();
    if (err == E_OK && !heap)
        err = replace(first_bytes);
    if (err != E_OK)
        return err;
    if (heap_notes()->must_double)
        (void)replace(2 * heap_notes()->bytes); /* otherwise the old one has to do */
    heap_notes()->must_double = false;
    const struct sys_result bus = os_control(the_driver->device, OP_DEVICE_DMA, heap, 0, 0, 0);
    if (bus.err != E_OK)
        return bus.err;
    heap_notes()->is_low = bus.value + heap_notes()->bytes <= LOW_BYTES;
    if (!heap_notes()->is_low)
        os_log_at(needs_low_memory ? LOG_SEVERITY_WARNING : LOG_SEVERITY_INFO, "%s: its heap lies above 4 GiB",
                  the_driver->name);
    uint64_t at = LINUX_HEAP_OFFSET + bus.value;
    err = os_vm_map(os_process(), heap, 0, heap_notes()->bytes, at, VM_READ | VM_WRITE | VM_FIXED, &at);
    if (err == E_OK)
        linux_boot(bus.value, heap_notes()->bytes, parameters);
    return err;
}

bool host_heap_map_page(uint64_t address, uint64_t offset)
{
    return os_vm_map(os_process(), heap, offset, PAGE_BYTES, address, VM_READ | VM_WRITE | VM_FIXED, &address) == E_OK;
}

void host_heap_unmap(uint64_t address, uint64_t bytes)
{
    (void)os_vm_unmap(os_process(), address, bytes); /* the range is empty if its first page failed */
}

bool heap_grow(void)
{
    if (!linux_was_short_of_memory() || heap_notes()->doublings == DOUBLINGS_MAX)
        return false;
    os_log_warning("%s: %llu MiB were too little; the next start gets twice as much", the_driver->name,
                   heap_notes()->bytes / MIB);
    heap_notes()->doublings++;
    heap_notes()->must_double = true;
    return true;
}

void heap_abandon(void)
{
    (void)supervisor_forget(supervisor(), DEADLINE_NEVER, KEY);
}
