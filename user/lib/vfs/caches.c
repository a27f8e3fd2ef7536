#include <base/try.h>
#include <os/pager.h>
#include <os/startup.h>
#include <vfs/caches.h>

#define BUDGET_SHARE 8u /* of the server's, for the kernel's records. Nobody pays for the pages */
#define BUDGET_LABEL 2u /* the servers give their own Budgets the label 1 */

/* Only one thread at a time may create a cache. */
err_t vfs_cache_create(uint64_t bytes, handle_t *cache_out)
{
    static handle_t budget;
    struct budget_info own;
    if (!budget) {
        TRY(os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&own, 0, 0, 0).err);
        TRY(os_create(os_budget(), OBJECT_BUDGET, own.limit_bytes / BUDGET_SHARE, BUDGET_LABEL, BUDGET_BY_USE,
                      &budget));
    }
    return os_cache_create(budget, bytes, 0, cache_out);
}

void vfs_cache_destroy(handle_t cache)
{
    os_handle_close(cache);
}

bool vfs_cache_read(handle_t cache, uint64_t offset, void *to, size_t bytes)
{
    return os_cache_read(cache, offset, to, bytes) == E_OK;
}

void vfs_cache_supply(handle_t cache, uint64_t offset, const void *from, size_t bytes)
{
    if (os_cache_supply(cache, offset, from, bytes, false) != E_OK)
        os_cache_evict(cache, offset, offset + bytes + PAGE_BYTES - 1);
}

uint64_t vfs_cache_lend(handle_t cache, handle_t reply, struct grant_deadline deadline)
{
    const struct sys_result lent =
        os_control(reply, (enum control_op)OP_REPLY_GRANT_TIMED, cache, deadline.monotonic_ns, deadline.hardware_s, 0);
    return lent.err ? 0 : lent.value;
}

void vfs_cache_recall(handle_t cache)
{
    os_control(cache, OP_MEMORY_RECALL, 0, 0, 0, 0);
}
