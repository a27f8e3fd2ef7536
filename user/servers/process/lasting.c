#include "lasting.h"

#include <abi/paging.h>
#include <base/try.h>
#include <idl/supervisor.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>

#define SUPERVISOR os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER

/* The parts are made in their order, and never forgotten. */
static err_t find(enum lasting_part part, handle_t *memory_out)
{
    uint32_t position = 0;
    for (uint32_t found = 1;; found++) {
        handle_t again;
        TRY(supervisor_kept(SUPERVISOR, position, &position, memory_out, &again));
        os_handle_close(again);
        if (found == part)
            return E_OK;
        os_handle_close(*memory_out);
    }
}

static err_t make(enum lasting_part part, size_t bytes, handle_t *memory_out)
{
    handle_t budget;
    TRY(supervisor_lasting_budget(SUPERVISOR, &budget));
    const err_t err = os_create(budget, OBJECT_MEMORY, bytes + -bytes % PAGE_BYTES, MEMORY_SHARED, 0, memory_out);
    os_handle_close(budget);
    TRY(err);
    return supervisor_keep(SUPERVISOR, part, *memory_out, *memory_out);
}

void *lasting_map(enum lasting_part part, size_t bytes)
{
    struct os_memory mapped;
    handle_t memory;
    err_t err = find(part, &memory);
    if (err == E_NOT_FOUND)
        err = make(part, bytes, &memory);
    if (!err)
        err = os_memory_attach(memory, VM_READ | VM_WRITE, &mapped);
    if (err)
        os_panic("process: no lasting memory: %s", os_error_text(err));
    return mapped.at;
}
