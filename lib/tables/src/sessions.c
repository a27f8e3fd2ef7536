/* Client sessions: what makes an append happen at most once. */
#include "state.h"

struct session *sessions_find(const struct tables *t, uint64_t session)
{
    return TABLES_ROW(tree_find_number(&t->sessions, session), struct session);
}

static bool view_session(const struct tree_node *node, struct tables_session_view *view)
{
    if (!node)
        return false;
    const struct session *s = TABLES_ROW(node, const struct session);
    *view = (struct tables_session_view){.session = s->session,
                                         .process_id = s->process_id,
                                         .sequence = s->sequence,
                                         .last_number = s->last_number,
                                         .node = s->node};
    return true;
}

bool tables_session(const struct tables *t, uint64_t session, struct tables_session_view *view)
{
    return view_session(tree_find_number(&t->sessions, session), view);
}

bool tables_session_next(const struct tables *t, uint64_t after, struct tables_session_view *view)
{
    return view_session(tree_above_number(&t->sessions, after), view);
}

struct session *sessions_add(struct tables *t, const struct session *like)
{
    struct session *s = tables_take_numbered(t, &t->sessions, sizeof(*s), like->session);
    if (!s)
        return NULL;
    s->session = like->session;
    s->node = like->node;
    s->process_id = like->process_id;
    s->sequence = like->sequence;
    s->last_number = like->last_number;
    s->last_value = like->last_value;
    s->last_err = like->last_err;
    if (!owners_add_session(t, s))
        return NULL;
    tree_insert(&t->sessions, &s->by_number);
    return s;
}

static void remove_session(struct tables *t, struct session *s)
{
    tables_changing(t, &t->sessions, s);
    tree_remove(&t->sessions, &s->by_number);
    owners_remove_session(t, s);
    tables_give(t, s);
}

void sessions_apply_open(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    if (!owners_have_session_room(t, op->node, op->session_open.process_id) || room_is_used(t)) {
        result->err = E_FULL;
        return;
    }
    const struct session like = {
        .session = t->index, .process_id = op->session_open.process_id, .sequence = op->sequence, .node = op->node};
    struct session *s = sessions_add(t, &like);
    if (!s)
        return;
    tables_changed(t, &t->sessions, s);
    result->value = t->index;
}

void sessions_apply_close(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct session *s = sessions_find(t, op->session_close.session);
    if (!s || !owned_by(s->node, s->process_id, op->node, op->session_close.process_id))
        result->err = E_NO_SESSION;
    else
        remove_session(t, s);
    keys_end_ephemeral(t);
}

void sessions_apply_process_end(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    sessions_end(t, op->node, op->process_end.process_id);
    locks_end(t, op->node, op->process_end.process_id, 0);
    names_end(t, op->node, op->process_end.process_id);
}

void sessions_end(struct tables *t, uint32_t node, uint64_t process_id)
{
    struct tree_node *next;
    for (struct tree_node *at = tree_next(&t->sessions, NULL); at; at = next) {
        struct session *s = TABLES_ROW(at, struct session);
        next = tree_next(&t->sessions, at);
        if (owned_by(s->node, s->process_id, node, process_id))
            remove_session(t, s);
    }
    keys_end_ephemeral(t);
}
