/* Memory for views and rings. A program can keep it mapped after the server has released it, so each kind has a Budget
 * of its own. When that is used up, sockets work by messages. */
#include "socket.h"

#include <abi/paging.h>
#include <os/startup.h>
#include <os/syscall.h>

static struct {
    uint32_t heap_share, bytes_max; /* the latter bounds the handles */
    handle_t budget;
} kinds[] = {[SHARED_VIEW] = {64, 32 << 20, HANDLE_NONE}, [SHARED_RING] = {16, 256 << 20, HANDLE_NONE}};

err_t shared_memory_start(void)
{
    err_t err = E_OK;
    for (size_t i = 0; !err && i < sizeof kinds / sizeof *kinds; i++)
        err = os_create(os_budget(), OBJECT_BUDGET, LWIP_MIN(heap_bytes() / kinds[i].heap_share, kinds[i].bytes_max),
                        i + 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &kinds[i].budget);
    return err;
}

/* Every page is resident, so nobody faults for lack of memory. */
bool shared_memory_create(enum shared_kind kind, uint64_t bytes, struct os_memory *memory_out)
{
    handle_t handle;
    uint64_t at;
    if (heap_is_tight() || os_create(kinds[kind].budget, OBJECT_MEMORY, bytes, MEMORY_SHARED, 0, &handle) != E_OK)
        return false;
    if (os_vm_map(os_process(), handle, 0, bytes, 0, VM_READ | VM_WRITE, &at) != E_OK) {
        os_handle_close(handle);
        return false;
    }
    struct os_memory memory = {handle, (void *)at, bytes};
    if (os_pages_commit(memory.at, bytes) != E_OK) {
        os_memory_destroy(&memory);
        return false;
    }
    *memory_out = memory;
    return true;
}

/* It would bypass the fence of a cluster lock. */
bool shared_memory_is_allowed(const struct request *r)
{
    return !r->remote && !r->fence.value;
}

err_t shared_memory_give(const struct os_memory *memory, handle_t *handle_out)
{
    return os_handle_dup(memory->handle, RIGHT_READ | RIGHT_WRITE | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER,
                         handle_out);
}

const struct socket_view_server shared_memory_handlers = {.open = view_open, .ring = ring_attach_end};
