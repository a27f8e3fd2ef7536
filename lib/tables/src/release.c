/* Releases what a session, a process or a node held. From LEVEL_SLICED_RELEASE on, an entry releases one slice.
 *
 * 1. A row that is not released yet counts as it did before. A lock is never granted early, only later.
 * 2. Waiting requests go first, so that no lock passes to the dead. Granted ones go last, so that the next holder finds
 *    none of the previous holder's keys and names.
 * 3. A node repeats its SESSION_CLOSE or PROCESS_END until nothing remains, and answers only then.
 * 4. The leader proposes RELEASE for the rest of an ended node, once its lease is over. Until nothing remains, no boot
 *    joins under that number. */
#include "state.h"

static bool slice_is_full(const struct tables *t)
{
    return t->released >= room_for_release(t);
}

/* Earlier levels remove the keys of all sessions that have ended in the order of their names, which watchers rely on
 * when they resume on another node. Ephemeral keys are marked for that. */
static void remove_keys_by_name(struct tables *t)
{
    struct tree_node *next;
    for (struct tree_node *at = tree_next_marked(&t->keys, NULL); at; at = next) {
        next = tree_next_marked(&t->keys, at);
        if (!sessions_find(t, TABLES_ROW(at, struct key)->session))
            keys_remove(t, TABLES_ROW(at, struct key));
    }
}

/* One of its keys, or at last the session. */
static void release_of_session(struct tables *t, struct session *s)
{
    struct key *key = holdings_first(t, (struct holder){HOLDING_KEY, 0, s->session});
    if (key && t->level >= LEVEL_SLICED_RELEASE)
        keys_remove(t, key);
    else
        sessions_remove(t, s);
}

void release_session(struct tables *t, uint64_t session)
{
    for (; !slice_is_full(t); t->released++) {
        struct session *s = sessions_find(t, session);
        if (!s)
            break;
        release_of_session(t, s);
    }
    if (t->level < LEVEL_SLICED_RELEASE)
        remove_keys_by_name(t);
}

/* Earlier levels release a node's requests in the order of their tickets, which decides the fences of the successors.
 */
static void release_by_ticket(struct tables *t, uint32_t node, enum holding kind, uint64_t least_delay_ns)
{
    for (uint64_t at = 0;;) {
        struct request *r = TABLES_ROW(tree_above_number(&t->requests, at), struct request);
        if (!r)
            break;
        at = r->ticket;
        if (r->node == node && locks_holder_of(r).kind == kind)
            locks_lose(t, r, least_delay_ns);
    }
}

void release_owner(struct tables *t, uint32_t node, uint64_t process_id, uint64_t least_delay_ns)
{
    for (enum holding kind = HOLDING_WAITER; kind <= HOLDING_GRANT; kind++) {
        if (t->level < LEVEL_SLICED_RELEASE && process_id == OWNER_ALL)
            release_by_ticket(t, node, kind, least_delay_ns);
        while (!slice_is_full(t)) {
            void *row = holdings_first(t, (struct holder){kind, node, process_id});
            if (!row)
                break;
            t->released++;
            if (kind == HOLDING_SESSION)
                release_of_session(t, row);
            else if (kind == HOLDING_NAME)
                names_remove(t, row);
            else
                locks_lose(t, row, least_delay_ns);
        }
        if (t->level < LEVEL_SLICED_RELEASE && kind == HOLDING_SESSION)
            remove_keys_by_name(t);
    }
    ASSERT(slice_is_full(t) || !release_remains(t, node, process_id));
}

bool release_remains(const struct tables *t, uint32_t node, uint64_t process_id)
{
    for (enum holding kind = HOLDING_WAITER; kind <= HOLDING_GRANT; kind++) {
        if (holdings_first(t, (struct holder){kind, node, process_id}))
            return true;
    }
    return false;
}

bool tables_release_unfinished(const struct tables *t, const struct tables_op *op)
{
    if (op->kind == TABLES_PROCESS_END)
        return release_remains(t, op->node, op->process_end.process_id);
    const struct session *s = op->kind == TABLES_SESSION_CLOSE ? sessions_find(t, op->session_close.session) : NULL;
    return s && owned_by(s->node, s->process_id, op->node, op->session_close.process_id);
}

static bool is_due(const struct tables *t, uint64_t number)
{
    const struct tables_node *node = nodes_row(t, number);
    return node && !node->live && tables_lease_over(t, node->number) && release_remains(t, node->number, OWNER_ALL);
}

uint32_t tables_release_due(const struct tables *t)
{
    struct node_set ended = t->nodes.sets.known;
    node_set_subtract(&ended, &t->nodes.sets.live);
    EACH_NODE_OF (number, &ended) {
        if (is_due(t, number))
            return number;
    }
    return 0;
}

void release_apply_process_end(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    release_owner(t, op->node, op->process_end.process_id, 0);
}

void release_apply(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    if (is_due(t, op->release.node))
        release_owner(t, (uint32_t)op->release.node, OWNER_ALL, 0);
    else
        result->err = E_NOT_FOUND;
}
