/* Names of services: which export of which node answers. */
#include "state.h"

bool tables_name(const struct tables *t, struct tables_text text, struct tables_name_view *view)
{
    const struct tree_node *node = tree_find(&t->names, text);
    if (!node)
        return false;
    const struct name *name = TABLES_ROW(node, const struct name);
    *view = (struct tables_name_view){.name = (const char *)node->name,
                                      .name_bytes = node->name_bytes,
                                      .node = name->node,
                                      .process_id = name->process_id,
                                      .export_id = name->export_id};
    memcpy(view->boot, tables_node(t, name->node)->boot_id, sizeof(view->boot));
    return true;
}

struct name *names_add(struct tables *t, struct tables_text text, uint32_t node, uint64_t process_id,
                       uint64_t export_id)
{
    struct name *name = tables_take_named(t, &t->names, sizeof(*name), text);
    if (!name)
        return NULL;
    name->node = node;
    name->process_id = process_id;
    name->export_id = export_id;
    name->user = t->user;
    users_charge(t, name->user, RESOURCE_NAMES, 1, text.bytes);
    tree_insert(&t->names, &name->by_name);
    holdings_add(t, (struct holder){HOLDING_NAME, node, process_id}, &name->by_name);
    return name;
}

void names_remove(struct tables *t, struct name *name)
{
    struct tables_event event = {
        .kind = TABLES_EVENT_NAME_GONE, .node = name->node, .process_id = name->process_id, .ticket = name->export_id};
    tables_changing(t, &t->names, name);
    tree_remove(&t->names, &name->by_name);
    holdings_remove(t, (struct holder){HOLDING_NAME, name->node, name->process_id}, &name->by_name);
    users_charge(t, name->user, RESOURCE_NAMES, -1, name->by_name.name_bytes);
    tables_give(t, name);
    tables_tell(t, &event);
}

void names_apply_put(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    if (!op->name_put.name.bytes)
        result->err = E_INVALID;
    else if (tree_find(&t->names, op->name_put.name))
        result->err = E_EXISTS;
    else if (!users_may_add(t, RESOURCE_NAMES, room_for_shares(t, TABLES_NAMES_MAX), t->names.count) ||
             t->names.count >= room_for_shares(t, TABLES_NAMES_MAX) || room_is_used(t))
        result->err = E_FULL;
    if (result->err)
        return;
    struct name *name = names_add(t, op->name_put.name, op->node, op->name_put.process_id, op->name_put.export_id);
    if (name)
        tables_changed(t, &t->names, name);
}

void names_apply_delete(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct name *name = TABLES_ROW(tree_find(&t->names, op->name_delete.name), struct name);
    if (!name || name->node != op->node || name->export_id != op->name_delete.export_id)
        result->err = E_NOT_FOUND;
    else
        names_remove(t, name);
}
