/* What is kept for whom: reservations of tasks, accounts' shares of the process table, and its last entries. */
#include "process.h"

#include <abi/share.h>
#include <base/assert.h>
#include <os/shares.h>
#include <os/syscall.h>

/* Only a tree with few processes gets one of the last entries, and only an admin's session one of the very last. */
enum { RATIONED_ENTRIES = 32, ADMIN_ENTRIES = 16, SMALL_TREE = 8 };
/* An account that has used up its share gets a few more in small trees, so that it can log in and end the others. */
enum { BEYOND_SHARE_MAX = 16 };

/* The entries of one user. */
struct holding {
    uint16_t all, beyond_share;
};
static_assert(CHILDREN_MAX <= UINT16_MAX, "a holding can count them");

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
static bool is_in_small_tree(const struct child *caller)
{
    const struct child *c = caller;
    uint32_t count = 0;
    while (c->tree)
        c = c->tree;
    if (!c->root)
        return child_is_service(c) || c->terminal || (c->parent && c->parent < PROCESS_SERIAL_FIRST);
    for_each_child(other)
    {
        const bool is_its_zombie =
            other->state == CHILD_ENDED && other->parent == caller->pid; /* in no tree any more */
        if (is_its_zombie || child_is_within(other, c))
            count++;
        if (count == SMALL_TREE)
            return false;
    }
    return true;
}

bool table_is_rationed(void)
{
    return server_state.capacity - server_state.count <= RATIONED_ENTRIES;
}

/* The user role comes first, and then the accounts. */
static struct holding *holding_of(uint32_t user)
{
    static struct holding holdings[OWNER_ACCOUNT_LAST - OWNER_ACCOUNT_FIRST + 2];
    ASSERT(user != OWNER_ADMIN);
    return &holdings[user_is_account(user) ? user - OWNER_ACCOUNT_FIRST + 1 : 0];
}

void child_set_user(struct child *c, uint32_t user, bool is_beyond_share)
{
    if (c->user != OWNER_ADMIN) {
        holding_of(c->user)->all--;
        if (c->is_beyond_share)
            holding_of(c->user)->beyond_share--;
    }
    c->user = user;
    c->is_beyond_share = is_beyond_share;
    if (user != OWNER_ADMIN) {
        holding_of(user)->all++;
        if (is_beyond_share)
            holding_of(user)->beyond_share++;
    }
}

static bool user_may_add_process(uint32_t user, const struct child *caller, bool *beyond_share_out)
{
    *beyond_share_out = false;
    if (user == OWNER_ADMIN)
        return true;
    const struct holding *held = holding_of(user);
    const struct share_use use = {server_state.capacity, server_state.count, held->all};
    *beyond_share_out = !os_share_grants(user, use, 1, "processes");
    return !*beyond_share_out || (held->beyond_share < BEYOND_SHARE_MAX && (!caller || is_in_small_tree(caller)));
}

bool caller_may_add_process(const struct request *r, bool *beyond_share_out)
{
    const struct child *caller = child_calling(r);
    const uint32_t left = server_state.capacity - server_state.count;
    if (!user_may_add_process(caller_user(r), caller, beyond_share_out))
        return false;
    if (!table_is_rationed())
        return true;
    const uint64_t share = os_control(r->reply, OP_REPLY_SHARE, 0, 0, 0, 0).value;
    if (left <= ADMIN_ENTRIES && (caller_user(r) != OWNER_ADMIN || share & (SHARE_IS_BATCH | SHARE_IS_REMOTE)))
        return false;
    return !caller || (caller->terminal && caller_user(r) == OWNER_ADMIN) || is_in_small_tree(caller);
}
