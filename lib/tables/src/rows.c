/* Memory of rows, moving them, and telling the watcher. */
#include "state.h"

void *tables_take(struct tables *t, size_t bytes, void *referrer)
{
    void *block = arena_take(&t->arena, bytes, referrer);
    if (!block)
        t->no_memory = true;
    return block;
}

void tables_give(struct tables *t, void *block)
{
    arena_give(&t->arena, block);
}

void *tables_take_named(struct tables *t, struct tree *tree, size_t bytes, struct tables_text name)
{
    ASSERT(name.bytes > 0);
    tables_adding(t, tree, name);
    struct tree_node *node = tables_take(t, bytes + name.bytes, tree);
    if (!node)
        return NULL;
    memset(node, 0, bytes);
    uint8_t *copy = (uint8_t *)node + bytes;
    memcpy(copy, name.at, name.bytes);
    node->name = copy;
    node->name_bytes = name.bytes;
    return node;
}

void *tables_take_numbered(struct tables *t, struct tree *tree, size_t bytes, uint64_t number)
{
    struct {
        struct tree_node node;
        struct tree_number number;
    } *row = tables_take(t, bytes, tree);
    if (!row)
        return NULL;
    memset(row, 0, bytes);
    row->number = tree_number(number);
    row->node.name = row->number.bytes;
    row->node.name_bytes = sizeof(row->number.bytes);
    tables_adding(t, tree, (struct tables_text){row->node.name, row->node.name_bytes});
    return row;
}

/* ---- moving ---- */

static void request_moved(struct request *r, const struct request *from)
{
    struct request **link = &r->lock->requests;
    while (*link != from)
        link = &(*link)->next;
    *link = r;
    if (r->value)
        arena_refer(r->value, &r->value);
}

static void lock_moved(struct lock *lock)
{
    for (struct request *r = lock->requests; r; r = r->next)
        r->lock = lock;
}

static void job_moved(struct job *j)
{
    arena_refer((void *)(uintptr_t)j->row.command, &j->row.command);
    arena_refer(j->row.instances, &j->row.instances);
}

static void row_moved(struct tables *t, struct tree *tree, const struct tree_node *from, struct tree_node *to)
{
    to->name = (const uint8_t *)to + (from->name - (const uint8_t *)from); /* it lies in the row */
    tree_moved(tree, from, to);
    if (tree == &t->keys)
        arena_refer(TABLES_ROW(to, struct key)->value, &TABLES_ROW(to, struct key)->value);
    else if (tree == &t->locks)
        lock_moved(TABLES_ROW(to, struct lock));
    else if (tree == &t->requests)
        request_moved(TABLES_ROW(to, struct request), TABLES_ROW(from, const struct request));
    else if (tree == &t->jobs)
        job_moved(TABLES_ROW(to, struct job));
}

static void block_moved(void *context, void *referrer, void *from, void *to)
{
    struct tables *t = context;
    struct tree *const trees[] = {&t->sessions, &t->keys,     &t->names,     &t->locks,    &t->requests, &t->owners,
                                  &t->jobs,     &t->segments, &t->preserved, &t->holdings, &t->users};
    for (size_t i = 0; i < sizeof(trees) / sizeof(trees[0]); i++) {
        if (referrer == trees[i]) {
            row_moved(t, trees[i], from, to);
            return;
        }
    }
    memcpy(referrer, &to, sizeof(to));
}

void tables_compact(struct tables *t)
{
    arena_compact(&t->arena, block_moved, t);
}

void tables_tell(struct tables *t, const struct tables_event *event)
{
    if (t->watcher)
        t->watcher->event(t->watcher->context, event);
}
