/* Address space for the threads' heaps. Slots are taken in rotation, and the kernel's regions record which are in use.
 */
#include <base/assert.h>

#include "memory/heaps.h"
#include "memory/mapping.h"

enum { SLOTS = HEAP_SLOTS_BYTES / HEAP_SLOT_BYTES };

/* The kernel frees a page table only with a region that reaches its end, and a slot's next use may be far off. */
static uint64_t whole_tables(size_t bytes)
{
    enum { TABLE_SPAN_BYTES = 2 << 20 };
    return (bytes + TABLE_SPAN_BYTES - 1) / TABLE_SPAN_BYTES * TABLE_SPAN_BYTES;
}

void *libc_slot_map(size_t bytes)
{
    static uint64_t next;
    ASSERT(bytes <= HEAP_SLOT_BYTES);
    uint64_t at = 0;
    err_t err = E_EXISTS;
    for (uint32_t tries = 0; err == E_EXISTS && tries < SLOTS; tries++) {
        const uint64_t slot = __atomic_fetch_add(&next, 1, __ATOMIC_RELAXED) % SLOTS;
        err = os_vm_map(os_process(), HANDLE_NONE, 0, whole_tables(bytes), HEAP_SLOTS_VA + slot * HEAP_SLOT_BYTES,
                        VM_READ | VM_WRITE | VM_PRIVATE | VM_FIXED | VM_CHANGEABLE, &at);
    }
    return err ? NULL : (void *)at;
}

void libc_slot_unmap(void *at, size_t bytes)
{
    os_vm_unmap(os_process(), (uint64_t)at, whole_tables(bytes));
}
