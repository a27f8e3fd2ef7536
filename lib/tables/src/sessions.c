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
    s->user = t->user;
    users_charge(t, s->user, RESOURCE_SESSIONS, 1, 0);
    if (!owners_add_session(t, s))
        return NULL;
    tree_insert(&t->sessions, &s->by_number);
    holdings_add(t, (struct holder){HOLDING_SESSION, s->node, s->process_id}, &s->by_number);
    return s;
}

void sessions_remove(struct tables *t, struct session *s)
{
    tables_changing(t, &t->sessions, s);
    tree_remove(&t->sessions, &s->by_number);
    holdings_remove(t, (struct holder){HOLDING_SESSION, s->node, s->process_id}, &s->by_number);
    users_charge(t, s->user, RESOURCE_SESSIONS, -1, 0);
    owners_remove_session(t, s);
    tables_give(t, s);
}

void sessions_apply_open(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    if (!users_may_add(t, RESOURCE_SESSIONS, room_for_shares(t, TABLES_SESSIONS_MAX), t->sessions.count) ||
        !owners_have_session_room(t, op->node, op->session_open.process_id) || room_is_used(t)) {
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
        release_session(t, s->session);
}
