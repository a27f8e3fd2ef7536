/* A *climb* follows the parents from a directory to the root.
 *
 * 1. The ancestors stay out of the view. RENAME_REGISTER vouches for them: a commit compares it, and a refusal reads it
 *    again.
 * 2. A first climb takes a round trip for each level, and every move of a directory meanwhile makes it void. So the
 *    next attempt reads the same ancestors in batches. It is then short enough for a place at the front of the queue.
 * 3. A climb marks its place after 1, 2, 4, ... steps. It meets a mark again only in a cycle, which is damage. */
#include "files/names/ancestors.h"

#define BATCH 128u

struct climb {
    struct view *view;
    uint64_t at; /* 0: above the root */
    uint64_t sought, mark, steps;
};

static bool has_ended(const struct climb *c)
{
    return !c->at || c->at == c->sought || c->at == c->mark;
}

/* `*value` is that of c->at, and may be replaced. */
static err_t step_up(struct climb *c, struct value **value)
{
    struct inode directory;
    struct link link = {0};
    if (record_type(*value) == RECORD_INTENT) {
        value_drop(*value);
        *value = NULL;
        TRY(record_read_queued(c->view->fs, c->at, c->view->places, value));
    }
    TRY(inode_decode(*value, &directory));
    register_keep(c->view->fs, c->at);
    (void)slice_get(directory.links, &link, sizeof link);
    c->steps++;
    if (!(c->steps & (c->steps - 1)))
        c->mark = c->at;
    c->at = link.directory;
    return E_OK;
}

/* Climbs for as long as the ids are still the ancestors. The first one is. */
static err_t climb_through(struct climb *c, const uint64_t *ids, size_t count)
{
    struct value *values[BATCH];
    ASSERT(count <= BATCH && ids[0] == c->at);
    err_t err = register_read_leased(c->view->fs, ids, count, values);
    for (size_t i = 0; i < count; i++) {
        if (!err && ids[i] == c->at && !has_ended(c))
            err = step_up(c, &values[i]);
        value_drop(values[i]);
    }
    return err;
}

/* E_CONFLICT: a directory has moved since the attempt began. The next attempt is then at the front of the queue. */
static err_t require_same_order(struct view *view)
{
    struct inode *before;
    struct value *now;
    TRY(view_get(view, RENAME_REGISTER, &before));
    TRY(record_read(view->fs, RENAME_REGISTER, &now));
    const bool is_same = value_same(before->value, now);
    value_drop(now);
    if (is_same)
        return E_OK;
    TRY(view_queue_for(view, before));
    return E_CONFLICT;
}

/* The known ids from `id` on. Those of another branch stay, since a rename may climb from both of its directories. */
static struct slice known_from(struct array *known, size_t *position, uint64_t id)
{
    for (const uint64_t *ids = known->at; *position < known->bytes / sizeof id; ++*position)
        if (ids[*position] == id)
            return slice_from(array_slice(known), *position * sizeof id);
    array_add(known, SLICE_OF(id));
    return slice_from(array_slice(known), *position * sizeof id);
}

err_t ancestors_include(struct view *view, struct array *known, uint64_t directory, uint64_t sought, bool *includes)
{
    struct climb c = {.view = view, .at = directory, .sought = sought};
    ASSERT(view->uncached);
    for (size_t position = 0; !has_ended(&c); position++) {
        const struct slice ids = known_from(known, &position, c.at);
        TRY(climb_through(&c, ids.at, smaller(ids.bytes / sizeof c.at, BATCH)));
    }
    *includes = c.at == sought;
    if (!c.at)
        return E_OK;
    TRY(require_same_order(view));
    return *includes ? E_OK : E_CORRUPT;
}
