/* Nodes, their leases, and the sequences of their proposals. */
#include "state.h"

bool tables_lease_over(const struct tables *t, uint32_t number)
{
    const struct tables_node *node = tables_node(t, number);
    return node && t->now_ns >= tables_lease_end(t, node);
}

struct tables_node *nodes_live(struct tables *t, uint64_t number)
{
    struct tables_node *node = nodes_row(t, number);
    return node && node->live ? node : NULL;
}

static void drop_lowest(struct tables_node *node)
{
    for (uint32_t i = 0; i < TABLES_WINDOW / 64; i++) {
        uint64_t above = i + 1 < TABLES_WINDOW / 64 ? node->sequence_bits[i + 1] : 0;
        node->sequence_bits[i] = node->sequence_bits[i] >> 1 | above << 63;
    }
    node->sequence_floor++;
}

bool nodes_admit_sequence(struct tables_node *node, uint64_t sequence)
{
    if (sequence < node->sequence_floor || sequence == UINT64_MAX)
        return false;
    if (sequence - node->sequence_floor >= 2 * TABLES_WINDOW) { /* far ahead: nothing below is kept anyway */
        memset(node->sequence_bits, 0, sizeof(node->sequence_bits));
        node->sequence_floor = sequence - TABLES_WINDOW + 1;
    }
    while (sequence - node->sequence_floor >= TABLES_WINDOW)
        drop_lowest(node);
    uint64_t at = sequence - node->sequence_floor;
    if (node->sequence_bits[at / 64] >> at % 64 & 1)
        return false;
    node->sequence_bits[at / 64] |= 1ull << at % 64;
    while (node->sequence_bits[0] & 1)
        drop_lowest(node);
    return true;
}

static void end_boot(struct tables *t, struct tables_node *node, uint64_t least_delay_ns)
{
    node->live = 0;
    nodes_changed(t, node);
    release_owner(t, node->number, OWNER_ALL, least_delay_ns);
    jobs_end(t, node->number);
    struct tables_event event = {.kind = TABLES_EVENT_NODE_ENDED, .node = node->number};
    memcpy(event.boot, node->boot_id, sizeof(event.boot));
    tables_tell(t, &event);
}

uint32_t tables_join_number(const struct tables *t, const struct tables_op *op)
{
    const struct tables_node *known = tables_node_by_id(t, op->node_join.node_id);
    const uint64_t wanted = op->node_join.wanted;
    uint32_t unused = 1, removed = 0;
    if (known)
        return known->number;
    EACH_NODE_ROW (node, t) {
        const bool reusable = t->level >= LEVEL_NODE_NAMES && node->wish == TABLES_WISH_REMOVED;
        if (reusable && node->name[0] && node_names_equal(node, op->node_join.name))
            return node->number;
        if (reusable && !removed)
            removed = node->number;
        unused += unused == node->number;
    }
    if (wanted >= 1 && wanted <= tables_highest_number(t) && !nodes_row(t, wanted))
        return (uint32_t)wanted;
    if (unused > NODES_MAX && removed) /* programs of earlier releases see no higher node */
        return removed;
    return unused <= tables_highest_number(t) ? unused : 0;
}

/* A removed node may run on, cut off, until a lease after its removal. That came within a lease of its last renewal.
 * Until then, what waits for the end of its lease must not take the new node for it. */
static bool may_still_run(const struct tables *t, const struct tables_node *node)
{
    return t->now_ns < tables_lease_end(t, node) + settings_longest_lease(t);
}

/* ---- the keys of logs ---- */

static bool log_key_given(const struct tables_log_key *k)
{
    return k->low[0] || k->low[1] || k->high[0] || k->high[1];
}

bool nodes_log_key_right(const struct tables_log_key *k)
{
    return log_key_given(k) == (k->cluster_key != 0);
}

/* The first that is given stands for as long as the cluster key does under which it was proven; who proves another
 * cluster key, which it got from the others or by hand, may give another. */
static bool log_key_stands(const struct tables_node *node, const struct tables_op *op)
{
    const struct tables_log_key *pinned = &node->log_key, *given = &op->node_join.log_key;
    return log_key_given(pinned) && same_id(node->log_id, op->node_join.log_id) &&
           (pinned->cluster_key == given->cluster_key || !log_key_given(given)) &&
           !(same_id(pinned->low, given->low) && same_id(pinned->high, given->high));
}

/* A log that the tables know belongs to its node. */
static bool log_of_another(const struct tables *t, const struct tables_op *op)
{
    EACH_NODE_ROW (node, t) {
        if (log_key_given(&node->log_key) && same_id(node->log_id, op->node_join.log_id) &&
            !same_id(node->node_id, op->node_join.node_id))
            return true;
    }
    return false;
}

void nodes_cluster_key_changed(struct tables *t, uint64_t from, uint64_t to, const struct node_set *ready)
{
    EACH_NODE_OF (number, ready) {
        struct tables_node *node = nodes_row(t, number);
        if (!node || node->log_key.cluster_key != from)
            continue;
        node->log_key.cluster_key = to;
        nodes_changed(t, node);
    }
}

/* The sequences of a boot go on also with another log: its proposals of before may still be on their way. */
static void begin_boot(struct tables *t, struct tables_node *node, const struct tables_op *op)
{
    if (!same_id(node->boot_id, op->node_join.boot_id)) {
        node->sequence_floor = 1;
        memset(node->sequence_bits, 0, sizeof(node->sequence_bits));
    }
    if (!same_id(node->log_id, op->node_join.log_id))
        node->log_index = node->log_term = 0;
    memcpy(node->log_id, op->node_join.log_id, sizeof(node->log_id));
    memcpy(node->boot_id, op->node_join.boot_id, sizeof(node->boot_id));
    node->durable = op->node_join.durable != 0;
    node->cpus = (uint32_t)op->node_join.cpus;
    node->level = (uint32_t)op->node_join.level;
    node_names_join(t, node, op->node_join.name);
    nodes_find_namesakes(t, node);
    node->live = 1;
    node->renewed_ns = t->now_ns;
    node->renewal = t->index;
    cluster_key_boot_began(t, node->number);
}

/* Repeating it for the same boot and log changes nothing while its lease stands. After the lease ended the boot begins
 * anew, without what it held. Who gave up its log knows nothing of what it held, which ends. */
void nodes_apply_join(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    const struct tables_node *known = tables_node_by_id(t, op->node_join.node_id);
    const uint32_t number = tables_join_number(t, op);
    struct tables_node *node = nodes_row(t, number);
    if (!number || (!node && number > NODES_MAX && room_is_used(t))) {
        result->err = E_FULL;
        return;
    }
    if (!known && node && may_still_run(t, node)) {
        result->err = E_BUSY;
        return;
    }
    if (known && node->wish == TABLES_WISH_REMOVED) {
        result->err = E_NO_RIGHT;
        return;
    }
    if (!nodes_log_key_right(&op->node_join.log_key) || (known && log_key_stands(node, op)) || log_of_another(t, op)) {
        result->err = E_CONFLICT;
        return;
    }
    if (op->node_join.level < t->level || op->node_join.level > UINT32_MAX) {
        result->err = E_NOT_SUPPORTED;
        return;
    }
    bool same_boot =
        known && same_id(node->boot_id, op->node_join.boot_id) && same_id(node->log_id, op->node_join.log_id);
    if (known && node->live && !same_boot)
        end_boot(t, node, 0); /* the earlier boot is no more */
    if (node && !node->live && release_remains(t, number, OWNER_ALL)) {
        result->err = E_BUSY;
        return;
    }
    if (!known && !(node = nodes_begin_row(t, number, op->node_join.node_id)))
        return;
    if (!same_boot) {
        begin_boot(t, node, op);
    } else if (!node->live) {
        node->live = 1;
        node->renewed_ns = t->now_ns;
        node->renewal = t->index;
    }
    node->log_key = op->node_join.log_key;
    nodes_changed(t, node);
    result->value = node->number;
}

/* A log that its node gave up is in no row. */
static void note_log_end(struct tables *t, const struct tables_log_end *end)
{
    EACH_NODE_OF (number, &t->nodes.sets.known) {
        struct tables_node *node = nodes_row(t, number);
        if (node->log_id[0] != end->log || end->index > t->index || end->term > t->term)
            continue;
        node->log_index = end->index > node->log_index ? end->index : node->log_index;
        node->log_term = end->term > node->log_term ? end->term : node->log_term;
        nodes_changed(t, node);
    }
}

void nodes_apply_renew(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    if (op->renew.now_ns > t->now_ns)
        t->now_ns = op->renew.now_ns;
    EACH_NODE_OF (number, &op->renew.renewed) {
        struct tables_node *node = nodes_live(t, number);
        if (node) {
            node->renewed_ns = t->now_ns;
            node->renewal = t->index;
            nodes_changed(t, node);
        }
    }
    struct tables_log_end end;
    for (uint32_t i = 0; tables_log_end_at(op, i, &end); i++)
        note_log_end(t, &end);
    locks_time_passed(t);
}

/* A leader that lost its place, or did not see the newest renewal, must not end anything. */
void nodes_apply_expire(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct tables_node *node = nodes_live(t, op->expire.node);
    if (!node)
        result->err = E_NOT_FOUND;
    else if (!same_id(node->boot_id, op->expire.boot_id) || node->renewal != op->expire.renewal ||
             op->expire.term != t->term || !tables_lease_over(t, node->number))
        result->err = E_CONFLICT;
    else
        end_boot(t, node, 0);
}

/* Who is removed has nothing any more; it may come in again after another wish. It may run on without knowing, and by
 * its own clock its lease is sure: nobody else is granted what it held before that is over. */
void nodes_apply_wish(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct tables_node *node = nodes_row(t, op->node_wish.node);
    if (!node || op->node_wish.wish >= TABLES_WISHES) {
        result->err = node ? E_INVALID : E_NOT_FOUND;
        return;
    }
    node->wish = (uint32_t)op->node_wish.wish;
    nodes_changed(t, node);
    if (node->wish == TABLES_WISH_REMOVED && node->live)
        end_boot(t, node, settings_longest_lease(t));
}

err_t tables_recover(struct tables *t, const uint64_t cluster_id[2], uint32_t epoch, const uint64_t from[2])
{
    ASSERT(epoch > t->epoch);
    const struct tables_node *known = tables_node_by_id(t, from);
    if (known && known->wish == TABLES_WISH_REMOVED) {
        nodes_row(t, known->number)->wish = TABLES_WISH_NONE;
        nodes_changed(t, known);
    }
    t->index++; /* behind the last entry, which those that watch know already */
    EACH_NODE_OF (n, &t->nodes.sets.known) {
        struct tables_node *node = nodes_live(t, n);
        if (node)
            end_boot(t, node, 0);
        while (release_remains(t, n, OWNER_ALL)) {
            t->released = 0;
            release_owner(t, n, OWNER_ALL, 0);
        }
    }
    t->cluster_id[0] = cluster_id[0];
    t->cluster_id[1] = cluster_id[1];
    t->epoch = epoch;
    return t->no_memory ? E_NO_MEMORY : E_OK;
}
