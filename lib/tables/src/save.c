/* Writing a snapshot, a record at a time. Tests compare captures with it. The kernel is built without this file. */
#include "snapshot.h"
#include "state.h"

static const void *next_in(const struct tree *tree, struct tables_saver *s)
{
    return s->last = tree_next(tree, s->last);
}

static const void *next_node(const struct tables *t, struct tables_saver *s)
{
    const struct tables_node *node = tables_node_after(t, s->number);
    if (node)
        s->number = node->number;
    return node;
}

/* A job and then its instances, before the next job. */
static const void *next_of_jobs(const struct tables *t, struct tables_saver *s)
{
    const struct job *job = s->last;
    s->part = job && s->number < job->row.count ? PART_INSTANCE : PART_JOB;
    if (s->part == PART_INSTANCE)
        return &job->row.instances[s->number++];
    s->number = 0;
    return next_in(&t->jobs, s);
}

/* NULL when the present part has no more. */
static const void *next_row(const struct tables *t, struct tables_saver *s)
{
    switch (s->part) {
    case PART_HEAD:
        return s->number++ ? NULL : t;
    case PART_NODE:
        return next_node(t, s);
    case PART_SESSION:
        return next_in(&t->sessions, s);
    case PART_KEY:
        return next_in(&t->keys, s);
    case PART_NAME:
        return next_in(&t->names, s);
    case PART_LOCK:
        return next_in(&t->locks, s);
    case PART_REQUEST:
        return next_in(&t->requests, s);
    case PART_JOB:
    case PART_INSTANCE:
        return next_of_jobs(t, s);
    case PART_SEGMENT:
        return next_in(&t->segments, s);
    case PART_SETTINGS:
        return s->number++ || !settings_present(t) ? NULL : &t->settings;
    default:
        return s->number++ ? NULL : &s->hash;
    }
}

static void begin_part(struct tables_saver *s, enum snapshot_part part)
{
    s->part = part;
    s->number = 0;
    s->last = NULL;
}

/* PART_END keeps its released number, but is written after the parts that were added later. */
static enum snapshot_part part_after(enum snapshot_part part)
{
    if (part == PART_END)
        return PART_DONE;
    enum snapshot_part next = part == PART_JOB ? PART_END + 1 : part + 1;
    return next == PART_DONE ? PART_END : next;
}

static void stage_next(const struct tables *t, struct tables_saver *s)
{
    s->staged = s->taken = 0;
    while (!s->staged && s->part < PART_DONE) {
        const void *row = next_row(t, s);
        if (row)
            s->staged = (uint32_t)record_write(s->part, row, s->stage);
        else
            begin_part(s, part_after(s->part));
    }
    if (s->part == PART_END || s->part == PART_DONE)
        return;
    uint64_t before = s->part == PART_INSTANCE ? s->row : 0;
    s->row = record_hash(before, s->stage, s->staged);
    s->hash += s->row - before;
}

static void start(const struct tables *t, struct tables_saver *s)
{
    s->index = t->index;
    s->hash = 0;
    begin_part(s, PART_HEAD);
    stage_next(t, s);
}

void tables_save_begin(const struct tables *t, struct tables_saver *s)
{
    s->total = 0;
    for (start(t, s); s->staged; stage_next(t, s))
        s->total += s->staged;
    start(t, s);
}

size_t tables_save(const struct tables *t, struct tables_saver *s, void *to, size_t room)
{
    size_t written = 0;
    ASSERT(s->index == t->index);
    while (written < room && s->staged) {
        size_t bytes = s->staged - s->taken < room - written ? s->staged - s->taken : room - written;
        memcpy((uint8_t *)to + written, s->stage + s->taken, bytes);
        written += bytes;
        s->taken += (uint32_t)bytes;
        if (s->taken == s->staged)
            stage_next(t, s);
    }
    return written;
}
