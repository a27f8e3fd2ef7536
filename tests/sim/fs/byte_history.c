/* 1. A change is confirmed once a call has told its writer that it is stored. Any other may or may not take effect.
 * 2. A reader may see a change, unless it precedes one that was confirmed before the reader fetched the file.
 * 3. A change precedes the later ones on its server, and those of later holders of its lock. It also precedes all that
 *    begin after it is over: it is confirmed, it is a write that has failed, or its server was fenced.
 * 4. A store acts on what its mapping shows. So if it repeats an earlier value, it need not replace a change
 *    that the mapping has not seen. */
#include "byte_history.h"

#define RANDOM_CUTS 12u

struct change {
    struct actor by;
    enum change_method kind;
    uint8_t value;
    bool repeats, has_failed;
    uint64_t begun, returned, over, confirmed;
};

#define EACH_CHANGE(c, file)                                                                                           \
    for (uint32_t cell = 0; cell < (file)->cells; cell++)                                                              \
        EACH (struct change, c, (file)->changes[cell])

uint64_t history_tick(void)
{
    static uint64_t ticks;
    return ++ticks;
}

void history_create(struct modeled_file *file, const char *path, uint64_t span_bytes)
{
    static const struct change hole = {.kind = BY_PUNCH};
    file->path = path;
    for (uint64_t at = 0, cuts = 0; at < span_bytes; file->starts[++file->cells] = at) {
        const uint64_t page_end = smaller(span_bytes, at - at % PAGE_BYTES + PAGE_BYTES);
        const uint64_t cut = at + 1 + below(below(8) ? 2 * span_bytes / RANDOM_CUTS : 8);
        at = cut < page_end && cuts++ < 2ull * RANDOM_CUTS ? cut : page_end;
        EXPECT(file->cells < CELLS_MAX);
        array_add(&file->changes[file->cells], SLICE_OF(hole));
    }
}

static size_t count_changes(const struct modeled_file *file, uint32_t cell)
{
    return file->changes[cell].bytes / sizeof(struct change);
}

uint8_t history_new_value(const struct modeled_file *file, uint32_t cell)
{
    return (uint8_t)(1 + (count_changes(file, cell) + 37ull * cell) % UINT8_MAX);
}

uint8_t history_recent_value(const struct modeled_file *file, uint32_t cell)
{
    const struct change *all = file->changes[cell].at;
    const size_t count = count_changes(file, cell);
    return all[count - 1 - below(smaller(count, 3))].value;
}

/* A store that repeats a value can cancel the uncommitted stores under it, so rule 4 covers those too. */
void history_begin(const struct actor *a, enum change_method kind, uint32_t cell, uint8_t value)
{
    struct change next = {*a, kind, value, false, false, history_tick(), NEVER, NEVER, NEVER};
    EACH (const struct change, c, a->file->changes[cell]) {
        next.repeats |= c->value == value;
    }
    EACH (struct change, c, a->file->changes[cell]) {
        c->repeats |= kind == BY_STORE && next.repeats && c->by.server == a->server && c->confirmed == NEVER;
    }
    array_add(&a->file->changes[cell], SLICE_OF(next));
}

static void confirm(struct change *c)
{
    c->confirmed = history_tick();
    c->over = smaller(c->over, c->confirmed);
}

static void report_loss(struct change *c)
{
    c->has_failed = true;
    if (c->kind != BY_STORE)
        c->over = smaller(c->over, history_tick());
}

void history_return(const struct actor *a, err_t result)
{
    EACH_CHANGE (c, a->file) {
        if (c->by.id != a->id || c->returned != NEVER)
            continue;
        c->returned = history_tick();
        if (result == E_QUOTA) /* it must have no effect */
            c->begun = NEVER;
        if (result)
            report_loss(c);
        else if (c->kind >= BY_PUNCH)
            confirm(c);
    }
}

static void settle(const struct actor *a, void (*outcome)(struct change *))
{
    EACH_CHANGE (c, a->file) {
        if (c->by.id == a->id && c->confirmed == NEVER && !c->has_failed)
            outcome(c);
    }
}

void history_confirm(const struct actor *a)
{
    settle(a, confirm);
}

static void confirm_if_store(struct change *c)
{
    if (c->kind == BY_STORE)
        confirm(c);
}

void history_confirm_stores(const struct actor *a)
{
    settle(a, confirm_if_store);
}

void history_report_loss(const struct actor *a)
{
    settle(a, report_loss);
}

void history_fence(struct modeled_file *file, const struct fs *server)
{
    const bool has_ended = on(machine_of(server->node)) != server;
    EACH_CHANGE (c, file) {
        if (c->by.server == server && (has_ended || c->returned != NEVER))
            c->over = smaller(c->over, history_tick());
    }
}

static bool precedes(const struct change *c, const struct change *next)
{
    const bool is_in_order = c->by.server == next->by.server && c->returned < next->begun;
    if (c->by.tenure && c->by.tenure < next->by.tenure)
        return true;
    if (next->kind == BY_STORE && next->repeats)
        return c->confirmed < next->by.fetched_at ||
               (is_in_order && !c->has_failed && (c->kind == BY_STORE || c->confirmed != NEVER));
    return is_in_order || c->over < next->begun;
}

/* A server shows its own uncommitted changes until it learns that it cannot commit them. */
static bool is_replaced(const struct actor *reader, uint32_t cell, const struct change *c, uint64_t coherent_at)
{
    const bool may_be_buffered = c->by.server == reader->server && c->confirmed > reader->fetched_at;
    EACH (const struct change, next, reader->file->changes[cell]) {
        const bool is_local = next->by.server == reader->server;
        const bool is_coherent = is_local && reader->id < next->begun && next->returned < coherent_at;
        const bool must_show = next->confirmed < reader->fetched_at || (is_coherent && !next->has_failed);
        if (must_show && next != c && (is_local || !may_be_buffered) && precedes(c, next))
            return true;
    }
    return false;
}

static void print_changes(const struct array *changes)
{
    static const char *const kinds[] = {"write", "store", "punch", "truncation"};
    EACH (const struct change, c, *changes) {
        printf(
            "%s of %u by program %lu on node %u: tenure %lu, fetched %lu, call %ld to %ld, over %ld, confirmed %ld%s\n",
            kinds[c->kind], c->value, c->by.id, c->by.server ? machine_of(c->by.server->node) : 0, c->by.tenure,
            c->by.fetched_at, (int64_t)c->begun, (int64_t)c->returned, (int64_t)c->over, (int64_t)c->confirmed,
            c->has_failed ? ", failed" : "");
    }
}

void history_check(const struct actor *reader, struct cells cells, const uint8_t *data, uint64_t coherent_at,
                   uint64_t until)
{
    const struct modeled_file *file = reader->file;
    for (uint32_t cell = cells.first; cell < cells.end; cell++) {
        const uint8_t *seen = data + (file->starts[cell] - file->starts[cells.first]);
        const bool is_torn = memcmp(seen, seen + 1, file->starts[cell + 1] - file->starts[cell] - 1) != 0;
        bool is_allowed = false;
        EACH (const struct change, c, file->changes[cell]) {
            if (!is_allowed && c->value == *seen && c->begun < until)
                is_allowed = !is_replaced(reader, cell, c, coherent_at);
        }
        if (is_allowed && !is_torn)
            continue;
        if (world.trace)
            print_changes(&file->changes[cell]);
        fail("%s has the %s value %u in cell %u at byte %lu, for program %lu that fetched it at %lu", file->path,
             is_torn ? "torn" : "wrong", *seen, cell, file->starts[cell], reader->id, reader->fetched_at);
    }
}
