/* What is kept for whom: reservations of tasks, and the last entries of the process table. */
#include "process.h"

#include <abi/share.h>
#include <os/syscall.h>

/* Only a tree with few processes gets one of the last entries, and only an admin's session one of the very last. */
enum { RATIONED_ENTRIES = 32, ADMIN_ENTRIES = 16, SMALL_TREE = 8 };

err_t serve_reserve(struct request *r, const struct process_reserve_in *in, struct process_reserve_out *out)
{
    const struct child *c = child_by_serial(PROCESS_ID_SERIAL(in->process_id));
    struct handle_info budget;
    if (caller_user(r) != OWNER_ADMIN)
        return E_ACCESS;
    if (!c || !c->budget || os_handle_info(c->budget, &budget))
        return E_NOT_FOUND;
    out->share = budget.serial << SHARE_ID_SHIFT | SHARE_IS_BATCH;
    return os_control(server_state.jobs_budget, OP_BUDGET_RESERVE, c->budget, in->memory_bytes, in->cpu_millis, 0).err;
}

/* The console's commands are in no tree; there only the shell counts as small. */
static bool is_in_small_tree(const struct child *c)
{
    uint32_t count = 0;
    while (c->tree)
        c = c->tree;
    if (!c->root)
        return child_is_service(c) || c->terminal || (c->parent && c->parent < PROCESS_SERIAL_FIRST);
    for_each_child(other)
    {
        count += child_is_within(other, c);
    }
    return count < SMALL_TREE;
}

bool table_is_rationed(void)
{
    return server_state.capacity - server_state.count <= RATIONED_ENTRIES;
}

bool caller_may_add_process(const struct request *r)
{
    const struct child *caller = child_calling(r);
    const uint32_t left = server_state.capacity - server_state.count;
    if (!table_is_rationed())
        return true;
    const uint64_t share = os_control(r->reply, OP_REPLY_SHARE, 0, 0, 0, 0).value;
    if (left <= ADMIN_ENTRIES && (caller_user(r) != OWNER_ADMIN || share & (SHARE_IS_BATCH | SHARE_IS_REMOTE)))
        return false;
    return !caller || (caller->terminal && caller_user(r) == OWNER_ADMIN) || is_in_small_tree(caller);
}
