/* An index of the rows that end with a session, a process or a node. It is not in snapshots, since the rows are.
 *
 * The name of an entry is the node, the kind, the owner and the name of the row. So every replica finds an owner's rows
 * in the same order, and visits no others. */
#include "state.h"

#define OWNER_AT 3u
#define ROW_AT   (OWNER_AT + sizeof(struct tree_number))

struct place {
    uint8_t at[ROW_AT + TABLES_NAME_MAX];
};

/* `row` NULL: only the prefix. */
static struct tables_text name_of(struct place *place, struct holder h, const struct tree_node *row)
{
    place->at[0] = (uint8_t)(h.node >> 8);
    place->at[1] = (uint8_t)h.node;
    place->at[2] = (uint8_t)h.kind;
    memcpy(place->at + OWNER_AT, tree_number(h.owner).bytes, sizeof(struct tree_number));
    if (!row)
        return (struct tables_text){place->at, h.owner == OWNER_ALL ? OWNER_AT : ROW_AT};
    memcpy(place->at + ROW_AT, row->name, row->name_bytes);
    return (struct tables_text){place->at, ROW_AT + row->name_bytes};
}

void holdings_add(struct tables *t, struct holder h, const struct tree_node *row)
{
    struct place place;
    struct tree_node *entry = tables_take_named(t, &t->holdings, sizeof(*entry), name_of(&place, h, row));
    if (entry)
        tree_insert(&t->holdings, entry);
}

void holdings_remove(struct tables *t, struct holder h, const struct tree_node *row)
{
    struct place place;
    struct tree_node *entry = tree_find(&t->holdings, name_of(&place, h, row));
    ASSERT(entry || t->no_memory);
    if (!entry)
        return;
    tree_remove(&t->holdings, entry);
    tables_give(t, entry);
}

void *holdings_first(const struct tables *t, struct holder h)
{
    const struct tree *const trees[] = {[HOLDING_WAITER] = &t->requests,
                                        [HOLDING_SESSION] = &t->sessions,
                                        [HOLDING_NAME] = &t->names,
                                        [HOLDING_GRANT] = &t->requests,
                                        [HOLDING_KEY] = &t->keys};
    struct place place;
    const struct tables_text prefix = name_of(&place, h, NULL);
    const struct tree_node *entry = tree_above(&t->holdings, &prefix);
    if (!entry || memcmp(entry->name, prefix.at, prefix.bytes) != 0)
        return NULL;
    return tree_find(trees[h.kind], (struct tables_text){entry->name + ROW_AT, entry->name_bytes - ROW_AT});
}
