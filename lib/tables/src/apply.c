/* The machine itself: one entry at a time. */
#include "state.h"

static size_t round_up(size_t bytes)
{
    return (bytes + 15) & ~(size_t)15;
}

err_t tables_init(const struct tables_memory *memory, const uint64_t cluster_id[2], uint32_t epoch,
                  struct tables **tables_out)
{
    struct arena arena;
    struct tables *t = arena_init(&arena, memory, round_up(sizeof(*t)));
    if (!t)
        return E_NO_MEMORY;
    t->arena = arena;
    t->cluster_id[0] = cluster_id[0];
    t->cluster_id[1] = cluster_id[1];
    t->epoch = epoch;
    t->level = t->build_level = TABLES_LEVEL_NOW;
    history_clear(t);
    *tables_out = t;
    return E_OK;
}

void tables_close(struct tables *t)
{
    struct arena arena = t->arena;
    arena_close(&arena);
}

void tables_watch(struct tables *t, const struct tables_watcher *watcher)
{
    t->watcher = watcher;
}

uint64_t tables_applied_index(const struct tables *t)
{
    return t->index;
}
uint64_t tables_applied_term(const struct tables *t)
{
    return t->term;
}
uint64_t tables_time_ns(const struct tables *t)
{
    return t->now_ns;
}

typedef void apply_function(struct tables *t, const struct tables_op *op, struct tables_result *result);

struct rule {
    apply_function *apply;
    bool leader;    /* the leader's own: carries no origin. The others carry one */
    uint32_t level; /* that it came with; 0: it was always there */
};

static const struct rule rules[TABLES_KINDS] = {
    [TABLES_NODE_JOIN] = {nodes_apply_join, true, 0},
    [TABLES_RENEW] = {nodes_apply_renew, true, 0},
    [TABLES_EXPIRE] = {nodes_apply_expire, true, 0},
    [TABLES_PROCESS_END] = {release_apply_process_end, false, 0},
    [TABLES_SESSION_OPEN] = {sessions_apply_open, false, 0},
    [TABLES_SESSION_CLOSE] = {sessions_apply_close, false, 0},
    [TABLES_KEY_PUT] = {keys_apply_put, false, 0},
    [TABLES_KEY_DELETE] = {keys_apply_delete, false, 0},
    [TABLES_KEY_APPEND] = {keys_apply_append, false, 0},
    [TABLES_LOCK] = {locks_apply_lock, false, 0},
    [TABLES_LOCK_CANCEL] = {locks_apply_cancel, false, 0},
    [TABLES_UNLOCK] = {locks_apply_unlock, false, 0},
    [TABLES_TXN] = {txn_apply, false, 0},
    [TABLES_ELECTED_SET] = {locks_apply_elected_set, false, 0},
    [TABLES_NAME_PUT] = {names_apply_put, false, 0},
    [TABLES_NAME_DELETE] = {names_apply_delete, false, 0},
    [TABLES_JOB_SUBMIT] = {jobs_apply_submit, false, 0},
    [TABLES_JOB_PLACE] = {jobs_apply_place, true, 0},
    [TABLES_JOB_REPORT] = {jobs_apply_report, false, 0},
    [TABLES_JOB_KILL] = {jobs_apply_kill, false, 0},
    [TABLES_NODE_WISH] = {nodes_apply_wish, true, 0},
    [TABLES_CLUSTER_KEY] = {cluster_key_apply, false, LEVEL_KEY_ROTATION},
    [TABLES_LEVEL] = {levels_apply, true, 0},
    [TABLES_ROOM] = {room_apply, true, 0},
    [TABLES_KEY_PUT_LARGE] = {keys_apply_put, false, LEVEL_LARGE_VALUES},
    [TABLES_LEASE] = {settings_apply_lease, true, LEVEL_SETTINGS},
    [TABLES_COUNTERS] = {settings_apply_counters, false, LEVEL_SETTINGS},
    [TABLES_NODE_RENAME] = {node_names_apply_rename, false, LEVEL_NODE_NAMES},
    [TABLES_RELEASE] = {release_apply, true, LEVEL_SLICED_RELEASE},
    [TABLES_RENEW_WIDE] = {nodes_apply_renew, true, LEVEL_MANY_NODES},
    [TABLES_KEY_DROP_WIDE] = {cluster_key_apply_drop, false, LEVEL_MANY_NODES},
};

/* Is it from a node that is taking part with this very boot (else E_GONE), and new? */
static err_t admit(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct tables_node *node = nodes_live(t, op->node);
    if (!node || memcmp(node->boot_id, op->boot, sizeof(node->boot_id)))
        return E_GONE;
    result->repeated = !nodes_admit_sequence(node, op->sequence);
    nodes_hash_again(t, node);
    return E_OK;
}

static void apply_op(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    const struct rule *rule = &rules[op->kind];
    t->user = op->user;
    t->refused_share = NULL;
    if (rule->leader != (op->node == 0))
        result->err = E_BAD_MESSAGE;
    else if (!rule->leader)
        result->err = admit(t, op, result);
    if (!result->err && !result->repeated)
        rule->apply(t, op, result);
    result->refused_share = t->refused_share;
}

/* What this build does not know (it may pretend to be an older one) does not decode, nor, to be the same, what others
 * do not. */
bool tables_supports(const struct tables *t, uint32_t kind)
{
    return rules[kind].level <= t->build_level && rules[kind].level <= t->level;
}

err_t tables_apply(struct tables *t, uint64_t index, uint64_t term, const void *entry, size_t bytes,
                   struct tables_result *result)
{
    struct tables_op op;
    ASSERT(!t->no_memory && index == t->index + 1 && term >= t->term);
    memset(result, 0, sizeof(*result));
    t->index = index;
    t->term = term;
    t->grants = t->released = 0;
    if (bytes) {
        result->err = tables_decode(entry, bytes, &op);
        if (!result->err && (!tables_supports(t, op.kind) || (op.user && t->level < LEVEL_SHARES) ||
                             op.node > tables_highest_number(t)))
            result->err = E_BAD_MESSAGE;
        if (!result->err)
            apply_op(t, &op, result);
    }
    result->released = t->released;
    if (t->level > t->build_level)
        return E_NOT_SUPPORTED;
    if (t->no_memory)
        return E_NO_MEMORY;
    tables_compact(t);
    return E_OK;
}
