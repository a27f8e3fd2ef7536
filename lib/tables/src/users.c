/* What each account holds of the tables, and its share by the rule of base/shares.h.
 *
 * An entry names its user from LEVEL_SHARES on, and the rows that it makes keep that user. A key belongs to the user
 * who wrote it last. Admins, servers and all older rows have OWNER_ADMIN, which is not counted. The sums are not in
 * snapshots, since the rows are. */
#include <abi/roles.h>
#include <base/shares.h>

#include "state.h"

struct user {
    struct tree_node by_id;
    struct tree_number number;
    uint64_t held[RESOURCES];
};

static const struct {
    const char *name;
    uint32_t row_bytes;
} resources[RESOURCES] = {[RESOURCE_BYTES] = {"space in the cluster's tables", 0},
                          [RESOURCE_KEYS] = {"keys", OF_KEY},
                          [RESOURCE_REQUESTS] = {"locks", OF_REQUEST + OF_LOCK},
                          [RESOURCE_WAITERS] = {"waiting lock requests", 0},
                          [RESOURCE_DELAYS] = {"lock delays", 0},
                          [RESOURCE_SESSIONS] = {"sessions", OF_SESSION},
                          [RESOURCE_NAMES] = {"registered names", OF_NAME}};

/* An account's row stays when it holds nothing: there are few accounts. */
void users_charge(struct tables *t, uint32_t user, enum resource resource, int32_t sign, uint32_t text_bytes)
{
    if (user == OWNER_ADMIN || !sign)
        return;
    struct user *u = TABLES_ROW(tree_find_number(&t->users, user), struct user);
    if (!u) {
        u = tables_take_numbered(t, &t->users, sizeof(*u), user);
        if (u)
            tree_insert(&t->users, &u->by_id);
    }
    if (!u)
        return;
    const uint32_t row_bytes = resources[resource].row_bytes;
    u->held[resource] += resource == RESOURCE_BYTES ? 0 : (uint64_t)(int64_t)sign;
    u->held[RESOURCE_BYTES] += (uint64_t)((int64_t)sign * (row_bytes + text_bytes));
    t->user_rows += row_bytes || text_bytes ? (uint32_t)sign : 0;
}

bool users_may_take(struct tables *t, enum resource resource, uint64_t capacity, uint64_t used, uint64_t wanted)
{
    if (t->user == OWNER_ADMIN)
        return true;
    const struct user *u = TABLES_ROW(tree_find_number(&t->users, t->user), const struct user);
    const struct share_use use = {smaller(capacity, UINT64_MAX / SHARE_FACTOR), used, u ? u->held[resource] : 0};
    if (share_grants(t->user, use, wanted))
        return true;
    t->refused_share = resources[resource].name;
    return false;
}

bool users_may_fill(struct tables *t, uint64_t open_bytes, uint64_t wanted)
{
    const uint64_t used = tables_snapshot_most(t);
    if (used - (uint64_t)t->user_rows * OF_USER < open_bytes &&
        used < users_end(t)) /* rows had no user before shares */
        return true;
    return users_may_take(t, RESOURCE_BYTES, users_end(t) - open_bytes, used - open_bytes, wanted);
}

/* The capacity in bytes is a little more than that of keys. So an account whose keys are refused can still lock, but
 * does not take the space for its colleagues' keys that way. */
bool users_may_add(struct tables *t, enum resource resource, uint64_t capacity, uint64_t used)
{
    if (!users_may_take(t, resource, capacity, used, 1))
        return false;
    if (!t->room)
        return true;
    if (t->level >= LEVEL_WIDER_TABLES)
        return users_may_fill(t, t->room / 64 * 49, resources[resource].row_bytes);
    return users_may_take(t, RESOURCE_BYTES, users_end(t), tables_snapshot_most(t), resources[resource].row_bytes);
}
