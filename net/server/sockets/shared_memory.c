/* Memory for views and rings. A program can keep it mapped after the server has released it, so each kind has a Budget
 * of its own. When that is used up, sockets work by messages.
 *
 * Of the heap's limit, rings within the node take at most 1/16, feeds 1/32 and views 1/64. */
#include "socket.h"

#include <abi/paging.h>
#include <os/startup.h>
#include <os/syscall.h>

static struct {
    uint32_t heap_share, bytes_max; /* the latter bounds the handles */
    handle_t budget;
} kinds[] = {[SHARED_VIEW] = {64, 32 << 20, HANDLE_NONE},
             [SHARED_RING] = {16, 256 << 20, HANDLE_NONE},
             [SHARED_FEED] = {32, 96 << 20, HANDLE_NONE}};

err_t shared_memory_start(void)
{
    err_t err = E_OK;
    ring_server_start(&rings_ops);
    for (size_t i = 0; !err && i < sizeof kinds / sizeof *kinds; i++)
        err = os_create(os_budget(), OBJECT_BUDGET, LWIP_MIN(heap_bytes() / kinds[i].heap_share, kinds[i].bytes_max),
                        i + 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &kinds[i].budget);
    return err;
}

bool shared_memory_create(enum shared_kind kind, uint64_t bytes, struct os_memory *memory_out)
{
    return !heap_is_tight() && shared_pages_create(kinds[kind].budget, bytes, memory_out);
}

const struct socket_view_server shared_memory_handlers = {.open = view_open, .ring = ring_attach_end};
