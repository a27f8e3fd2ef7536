/* A snapshot that is written in slices while entries are applied, by copy on write.
 *
 * Before a row that the capture has not reached is changed, its record is preserved; a row that is added leaves an
 * empty record. The capture merges the preserved records with the live rows. The small tables (head, nodes, jobs,
 * settings) are preserved whole at the start. */
#include "snapshot.h"
#include "state.h"

#define SMALLEST_RECORD 16u

/* Followed by its place, which is its name, and the record. */
struct preserved {
    struct tree_node by_place;
    uint32_t record_bytes;
};

static struct tables_text text_of(const struct capture_place *place)
{
    return (struct tables_text){place->at, place->bytes};
}

static struct tables_text name_of(const struct tree_node *row)
{
    return (struct tables_text){row->name, row->name_bytes};
}

static void set_place(struct capture_place *place, enum snapshot_part part, struct tables_text name)
{
    place->at[0] = (uint8_t)part;
    memcpy(place->at + 1, name.at, name.bytes);
    place->bytes = 1 + name.bytes;
}

/* ---- preserving ---- */

/* `row` NULL: there was none. Running out of memory here fails the capture, not the replica. */
static void preserve(struct tables *t, const struct capture_place *place, enum snapshot_part part, const void *row)
{
    if (tree_compare(text_of(place), text_of(&t->capture.written)) <= 0 || tree_find(&t->preserved, text_of(place)))
        return;
    size_t bytes = row ? record_write(part, row, t->record) : 0;
    struct preserved *p = arena_take(&t->arena, sizeof(*p) + place->bytes + bytes, &t->preserved);
    if (!p) {
        t->capture.no_memory = true;
        return;
    }
    uint8_t *name = memcpy(p + 1, place->at, place->bytes);
    *p = (struct preserved){.by_place = {.name = name, .name_bytes = place->bytes}, .record_bytes = (uint32_t)bytes};
    memcpy(name + place->bytes, t->record, bytes);
    tree_insert(&t->preserved, &p->by_place);
}

static void preserve_row(struct tables *t, const struct tree *tree, struct tables_text name, const void *row)
{
    struct capture_place place;
    if (!t->capture.active || tree == &t->owners || tree == &t->jobs || tree == &t->holdings || tree == &t->users)
        return;
    enum snapshot_part part = snapshot_part_of(t, tree);
    set_place(&place, part, name);
    preserve(t, &place, part, row);
}

void tables_changing(struct tables *t, const struct tree *tree, const void *row)
{
    preserve_row(t, tree, name_of(row), row);
}

void tables_adding(struct tables *t, const struct tree *tree, struct tables_text name)
{
    preserve_row(t, tree, name, NULL);
}

/* In the order of the calls. Instances stand among the jobs. */
static void preserve_next(struct tables *t, enum snapshot_part part, const void *row)
{
    struct capture_place place;
    struct tree_number order = tree_number(t->preserved.count);
    set_place(&place, part == PART_INSTANCE ? PART_JOB : part, (struct tables_text){order.bytes, sizeof(order.bytes)});
    preserve(t, &place, part, row);
}

void tables_capture_begin(struct tables *t)
{
    ASSERT(!t->capture.active && !t->preserved.count);
    t->capture = (struct capture){.active = true, .expected_hash = tables_hash(t)};
    preserve_next(t, PART_HEAD, t);
    EACH_NODE_ROW (node, t)
        preserve_next(t, PART_NODE, node);
    for (struct tree_node *at = tree_next(&t->jobs, NULL); at; at = tree_next(&t->jobs, at)) {
        const struct job *job = TABLES_ROW(at, const struct job);
        preserve_next(t, PART_JOB, job);
        for (uint32_t i = 0; i < job->row.count; i++)
            preserve_next(t, PART_INSTANCE, &job->row.instances[i]);
    }
    if (settings_present(t))
        preserve_next(t, PART_SETTINGS, &t->settings);
}

static void discard(struct tables *t, struct tree_node *preserved)
{
    tree_remove(&t->preserved, preserved);
    tables_give(t, preserved);
}

void tables_capture_cancel(struct tables *t)
{
    while (t->preserved.root)
        discard(t, t->preserved.root);
    t->capture.active = false;
}

/* ---- writing ---- */

static const struct tree_node *next_live(const struct tables *t, struct capture_place *place_out)
{
    const struct tree *const trees[PART_DONE] = {[PART_SESSION] = &t->sessions, [PART_KEY] = &t->keys,
                                                 [PART_NAME] = &t->names,       [PART_LOCK] = &t->locks,
                                                 [PART_REQUEST] = &t->requests, [PART_SEGMENT] = &t->segments};
    const struct capture_place *written = &t->capture.written;
    const struct tables_text after = {written->at + 1, written->bytes - 1};
    for (uint32_t part = written->at[0]; part < PART_DONE; part++) {
        const struct tables_text *bound = part == written->at[0] ? &after : NULL;
        const struct tree_node *row = trees[part] ? tree_above(trees[part], bound) : NULL;
        if (row) {
            set_place(place_out, part, name_of(row));
            return row;
        }
    }
    return NULL;
}

/* False: no row is left. A row that was added after the start has no bytes. */
static bool write_next(struct tables *t, uint8_t *to, size_t *bytes_out)
{
    struct capture_place place, *written = &t->capture.written;
    const struct tree_node *live = next_live(t, &place);
    struct tree_node *old = tree_next(&t->preserved, NULL);
    if (live && (!old || tree_precedes(text_of(&place), old))) {
        *bytes_out = record_write(place.at[0], live, to);
        set_place(written, place.at[0], name_of(live));
    } else if (old) {
        *bytes_out = TABLES_ROW(old, struct preserved)->record_bytes;
        memcpy(to, old->name + old->name_bytes, *bytes_out);
        set_place(written, old->name[0], (struct tables_text){old->name + 1, old->name_bytes - 1});
        discard(t, old);
    }
    return live || old;
}

static void add_to_hash(struct capture *c, const uint8_t *record, size_t bytes)
{
    uint64_t before = record[4] == PART_INSTANCE ? c->row_hash : 0;
    c->row_hash = record_hash(before, record, bytes);
    c->hash += c->row_hash - before;
}

err_t tables_capture(struct tables *t, uint8_t *to, size_t room, size_t *bytes_out)
{
    struct capture *c = &t->capture;
    ASSERT(c->active && room >= TABLES_RECORD_MAX);
    *bytes_out = 0;
    if (c->no_memory) {
        tables_capture_cancel(t);
        return E_NO_MEMORY;
    }
    size_t rows = room / SMALLEST_RECORD; /* bounds the rows that were added later, which have no bytes */
    for (size_t bytes = 0; rows-- && room - *bytes_out >= TABLES_RECORD_MAX; *bytes_out += bytes) {
        if (!write_next(t, to + *bytes_out, &bytes)) {
            *bytes_out += record_write(PART_END, &c->hash, to + *bytes_out);
            c->active = false;
            return c->hash == c->expected_hash ? E_OK : E_CORRUPT;
        }
        if (bytes)
            add_to_hash(c, to + *bytes_out, bytes);
    }
    return E_AGAIN;
}
