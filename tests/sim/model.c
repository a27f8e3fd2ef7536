/* The model's nodes, leases and settings, and the step from one entry to the next. */
#include <base/compare.h>

#include "model.h"

struct model model;

void model_start(void)
{
    model.index = 1;
    model.level = w.p.older ? older_level() : TABLES_LEVEL_NOW;
    model.lease_ns = 5 * SECOND;
}

void model_require_room(uint32_t count)
{
    ASSERT(count < MODEL_ROWS);
}

void model_copy_name(char to[MODEL_NAME_BYTES], struct tables_text name)
{
    ASSERT(name.bytes < MODEL_NAME_BYTES);
    memset(to, 0, MODEL_NAME_BYTES);
    memcpy(to, name.at, name.bytes);
}

bool model_is_full(uint32_t eighths)
{
    return model.room != 0 && model.size >= model.room / 8 * eighths;
}

static uint64_t first_fence_of(uint64_t index)
{
    return (1ULL << 56) + (index << 12) + model.fence_offset;
}

/* ---- nodes and leases ---- */

/* Half of the seeds use slices that a light load exceeds. */
uint32_t model_slice_rows(void)
{
    return w.seed / 2 % 2 ? 1 + w.seed % 3 : TABLES_SLICE_ROWS;
}

bool model_take_from_slice(void)
{
    if (model.slice_left == 0)
        return false;
    model.slice_left--;
    return true;
}

static void release(uint32_t number, uint64_t process, uint64_t least_delay_ns)
{
    model_end_requests(number, process, false, least_delay_ns);
    model_end_sessions_and_names(number, process);
    model_end_requests(number, process, true, least_delay_ns);
}

static bool has_rows(uint32_t number)
{
    uint32_t rows = 0;
    EACH (r, model.requests) {
        if (r->owner.node == number)
            rows++;
    }
    EACH (s, model.sessions) {
        if (s->owner.node == number)
            rows++;
    }
    EACH (name, model.names) {
        if (name->owner.node == number)
            rows++;
    }
    return rows != 0;
}

static void end_boot(uint32_t number, uint64_t least_delay_ns)
{
    if (!model.nodes[number].live)
        return;
    model.nodes[number].live = false;
    release(number, ANY_PROCESS, least_delay_ns);
    model_end_tasks(number);
}

static void renew_node(struct model_node *node)
{
    node->renewed_ns = model.now_ns;
    node->renewal = model.index;
}

static struct tables_result join(const struct tables_op *op)
{
    uint32_t number = (uint32_t)op->node_join.node_id[0];
    struct model_node *node = &model.nodes[number];
    if (node->wish == TABLES_WISH_REMOVED)
        return refuse(E_NO_RIGHT);
    if (op->node_join.level < model.level)
        return refuse(E_NOT_SUPPORTED);
    if (node->boot != op->node_join.boot_id[0])
        end_boot(number, 0);
    if (!node->live && has_rows(number))
        return refuse(E_BUSY);
    if (node->boot != op->node_join.boot_id[0]) {
        *node = (struct model_node){.wish = node->wish,
                                    .alias = node->alias,
                                    .level = (uint32_t)op->node_join.level,
                                    .boot = op->node_join.boot_id[0],
                                    .log = op->node_join.log_id[0]};
        node_set_remove(&model.key.ready, node_number_at(number));
    }
    if (!node->live) {
        node->live = true;
        node->live_since = model.index;
        renew_node(node);
    }
    return succeed(node_number_at(number));
}

static struct tables_result rename_node(const struct tables_op *op)
{
    struct model_node *node = &model.nodes[op->node_rename.node];
    const char alias = *(const char *)op->node_rename.name.at;
    if (!node->boot)
        return refuse(E_NOT_FOUND);
    for (const struct model_node *other = model.nodes + 1; other <= model.nodes + w.p.nodes; other++)
        if (other != node && other->alias == alias && other->wish != TABLES_WISH_REMOVED)
            return refuse(E_EXISTS);
    node->alias = alias;
    return succeed(0);
}

static struct tables_result renew(const struct tables_op *op)
{
    model.now_ns = larger(model.now_ns, op->renew.now_ns);
    MUST(!w.good_clocks || model.now_ns <= w.now_ns + w.now_ns / 100, "cluster time outruns the clocks");
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (model.nodes[i].live && node_set_has(&op->renew.renewed, node_number_at(i)))
            renew_node(&model.nodes[i]);
    model_run_delays();
    return succeed(0);
}

static struct tables_result expire(const struct tables_op *op)
{
    const struct model_node *node = &model.nodes[op->expire.node];
    const struct machine *n = &w.nodes[op->expire.node];
    if (!node->live)
        return refuse(E_NOT_FOUND);
    if (node->boot != op->expire.boot_id[0] || node->renewal != op->expire.renewal || op->expire.term != model.term ||
        model.now_ns < larger(node->renewed_ns + model.lease_ns, model.lease_grace_ns))
        return refuse(E_CONFLICT);
    MUST(!w.good_clocks || n->life != node->boot || machine_local_time(n) >= node_lease_until(n->node),
         "the lease of node %u ends while it relies on it", n->number);
    end_boot(n->number, 0);
    return succeed(0);
}

static uint64_t end_of_all_leases(void)
{
    return larger(model.now_ns + model.lease_ns, model.lease_grace_ns);
}

static struct tables_result set_role(const struct tables_op *op)
{
    struct model_node *node = &model.nodes[op->node_wish.node];
    if (node->boot == 0)
        return refuse(E_NOT_FOUND);
    node->wish = (uint32_t)op->node_wish.wish;
    if (node->wish == TABLES_WISH_REMOVED)
        end_boot((uint32_t)op->node_wish.node, end_of_all_leases() - model.now_ns);
    return succeed(0);
}

static struct tables_result end_process(const struct tables_op *op)
{
    release(op->node, op->process_end.process_id, 0);
    return succeed(0);
}

static struct tables_result release_node(const struct tables_op *op)
{
    const uint32_t number = (uint32_t)op->release.node;
    const struct model_node *node = &model.nodes[number];
    const struct machine *n = &w.nodes[number];
    if (node->live || !has_rows(number) ||
        model.now_ns < larger(node->renewed_ns + model.lease_ns, model.lease_grace_ns))
        return refuse(E_NOT_FOUND);
    MUST(!w.good_clocks || n->life != node->boot || machine_local_time(n) >= node_lease_until(n->node),
         "the locks of node %u are released while it relies on its lease", number);
    release(number, ANY_PROCESS, 0);
    return succeed(0);
}

/* ---- settings ---- */

static bool is_member(uint32_t number)
{
    return model.nodes[number].boot != 0 && model.nodes[number].wish != TABLES_WISH_REMOVED;
}

static struct tables_result set_level(const struct tables_op *op)
{
    if (op->level.level <= model.level)
        return refuse(E_INVALID);
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (is_member(i) && model.nodes[i].level < op->level.level)
            return refuse(E_BUSY);
    model.level = (uint32_t)op->level.level;
    return succeed(0);
}

static struct tables_result set_room(const struct tables_op *op)
{
    model.room = op->room.bytes;
    return succeed(0);
}

/* Each change extends all leases. If a node is renewed between any two, a dead node's lease is extended once at most.
 */
static void note_lease_change(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        MUST(!model.nodes[i].live || model.nodes[i].renewal > model.lease_changed,
             "the lease of node %u is extended twice without a renewal", i);
    model.lease_changed = model.index;
}

static struct tables_result set_lease(const struct tables_op *op)
{
    if (op->lease.length_ns < 2 * SECOND || op->lease.length_ns > 60 * SECOND)
        return refuse(E_RANGE);
    if (op->lease.length_ns != model.lease_ns)
        note_lease_change();
    model.lease_grace_ns = end_of_all_leases();
    model.lease_ns = op->lease.length_ns;
    return succeed(0);
}

static struct tables_result raise_counters(const struct tables_op *op)
{
    while (first_fence_of(model.index + 1) <= op->counters.fence)
        model.fence_offset += 1 << 12;
    model.last_sequence = larger(model.last_sequence, op->counters.sequence);
    model.last_job = larger(model.last_job, op->counters.job);
    return succeed(0);
}

static struct tables_result drop_key(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (is_member(i) && !node_set_has(&model.key.ready, node_number_at(i)))
            return refuse(E_BUSY);
    model.key = (struct tables_cluster_key){.id = model.key.next_id, .changes = model.key.changes + 1};
    w.s.key_rotations++;
    return succeed(0);
}

static struct tables_result change_key(const struct tables_op *op)
{
    struct tables_cluster_key *key = &model.key;
    uint64_t action = op->cluster_key.action;
    if (action == TABLES_KEY_BEGIN && key->next_id != 0)
        return refuse(E_BUSY);
    if (action == TABLES_KEY_BEGIN ? key->id != 0 && key->id != op->cluster_key.from_id
                                   : key->next_id != op->cluster_key.id)
        return refuse(E_CONFLICT);
    if (action == TABLES_KEY_BEGIN)
        *key = (struct tables_cluster_key){
            .id = op->cluster_key.from_id, .next_id = op->cluster_key.id, .changes = key->changes};
    else if (action == TABLES_KEY_READY)
        node_set_add(&key->ready, node_number_at(op->node));
    else if (action == TABLES_KEY_CANCEL)
        *key = (struct tables_cluster_key){.id = key->id, .changes = key->changes};
    else
        return drop_key();
    return succeed(0);
}

/* ---- one entry ---- */

static model_rule *const rules[TABLES_KINDS] = {
    [TABLES_NODE_JOIN] = join,
    [TABLES_RENEW] = renew,
    [TABLES_EXPIRE] = expire,
    [TABLES_PROCESS_END] = end_process,
    [TABLES_SESSION_OPEN] = model_session_open,
    [TABLES_SESSION_CLOSE] = model_session_close,
    [TABLES_KEY_PUT] = model_put,
    [TABLES_KEY_DELETE] = model_delete,
    [TABLES_KEY_APPEND] = model_append,
    [TABLES_LOCK] = model_acquire,
    [TABLES_LOCK_CANCEL] = model_cancel,
    [TABLES_UNLOCK] = model_unlock,
    [TABLES_NAME_PUT] = model_name_put,
    [TABLES_NAME_DELETE] = model_name_delete,
    [TABLES_JOB_SUBMIT] = model_job_submit,
    [TABLES_JOB_PLACE] = model_job_place,
    [TABLES_JOB_REPORT] = model_job_report,
    [TABLES_JOB_KILL] = model_job_kill,
    [TABLES_NODE_WISH] = set_role,
    [TABLES_TXN] = model_txn,
    [TABLES_ELECTED_SET] = model_elected_set,
    [TABLES_CLUSTER_KEY] = change_key,
    [TABLES_LEVEL] = set_level,
    [TABLES_ROOM] = set_room,
    [TABLES_KEY_PUT_LARGE] = model_put,
    [TABLES_LEASE] = set_lease,
    [TABLES_COUNTERS] = raise_counters,
    [TABLES_NODE_RENAME] = rename_node,
    [TABLES_RELEASE] = release_node,
    [TABLES_RENEW_WIDE] = renew,
};

/* The node that an operation is about, beside its origin. NULL: there is none. */
static uint64_t *subject_of(struct tables_op *op)
{
    switch (op->kind) {
    case TABLES_EXPIRE:
        return &op->expire.node;
    case TABLES_RELEASE:
        return &op->release.node;
    case TABLES_NODE_WISH:
        return &op->node_wish.node;
    case TABLES_NODE_RENAME:
        return &op->node_rename.node;
    case TABLES_JOB_PLACE:
        return &op->job_place.node;
    default:
        return NULL;
    }
}

static void replace_numbers_by_places(struct tables_op *op)
{
    uint64_t *subject = subject_of(op);
    op->node = place_of_node(op->node);
    if (subject)
        *subject = place_of_node(*subject);
}

static struct tables_result apply(const struct tables_op *op)
{
    struct model_node *origin = &model.nodes[op->node];
    ASSERT(rules[op->kind] != NULL && op->sequence < sizeof(origin->applied));
    if ((op->kind >= TABLES_KEY_PUT_LARGE && model.level < 3) || (op->kind >= TABLES_NODE_RENAME && model.level < 4))
        return refuse(E_BAD_MESSAGE);
    if (op->node != 0 && (!origin->live || origin->boot != op->boot[0]))
        return refuse(E_GONE);
    if (op->node != 0 && origin->applied[op->sequence])
        return (struct tables_result){.repeated = true};
    origin->applied[op->sequence] = true;
    struct tables_result result = rules[op->kind](op);
    if (result.err == E_OK)
        w.s.done[op->kind]++;
    clients_applied(op, &result);
    return result;
}

void model_check_entry(const struct tables *t, const struct raft_entry *entry, uint64_t size_before,
                       const struct tables_result *result)
{
    struct tables_op op;
    if (entry->index <= model.index)
        return;
    MUST(entry->index == model.index + 1, "entry %llu is skipped", (ull)model.index + 1);
    model.index = entry->index;
    model.term = entry->term;
    model.size = size_before;
    model.slice_left = model.level >= LEVEL_SLICED_RELEASE ? model_slice_rows() : UINT32_MAX;
    model.next_fence = first_fence_of(entry->index);
    if (entry->type != RAFT_ENTRY_DATA || tables_decode(entry->data, entry->length, &op) != E_OK)
        return;
    MUST(op.kind != TABLES_RENEW_WIDE || model.level >= LEVEL_MANY_NODES, "a wide entry is written at level %u",
         model.level);
    replace_numbers_by_places(&op);
    struct tables_result expected = apply(&op);
    trace("entry %llu: operation %u of node %u: error %u", (ull)entry->index, op.kind, op.node, expected.err);
    MUST(result->err == expected.err && result->repeated == expected.repeated,
         "operation %u gives error %u, the model %u", op.kind, result->err, expected.err);
    MUST(expected.err != E_OK || (result->value == expected.value && result->ticket == expected.ticket &&
                                  result->number == expected.number),
         "operation %u gives %llx, the model %llx", op.kind, (ull)result->value, (ull)expected.value);
    w.s.repeated += expected.repeated;
    if (expected.err == E_FULL)
        w.s.refused_full++;
    model_compare(t);
}
