/* Memory that ends anywhere: in the middle of every operation, and of a snapshot. Whatever is missing by then, the
 * replica ends with E_NO_MEMORY, and what had room enough was done. */
#include "fixture.h"

static struct replica r;
static const char big[TABLES_VALUE_MAX];

static err_t apply(struct tables_op op)
{
    uint8_t entry[TABLES_ENTRY_MAX];
    if (op.kind != TABLES_NODE_JOIN && op.kind != TABLES_RENEW) {
        op.node = 1;
        op.boot[0] = 1;
        op.sequence = ++r.sequence[1];
    }
    size_t bytes = tables_encode(&op, entry, sizeof(entry));
    CHECK(bytes > 0);
    err_t err = tables_apply(r.t, tables_applied_index(r.t) + 1, 1, entry, bytes, &r.result);
    CHECK(err == E_NO_MEMORY || (err == E_OK && r.result.err == E_OK));
    return err;
}

static err_t put_bytes(const char *name, uint32_t bytes)
{
    return apply(
        (struct tables_op){.kind = TABLES_KEY_PUT,
                           .key_put = {.if_revision = TABLES_ANY_REVISION, .name = text(name), .value = {big, bytes}}});
}

static err_t name_of(uint32_t number, uint32_t bytes)
{
    char name[TABLES_NAME_MAX + 1];
    memset(name, 'n', sizeof(name));
    snprintf(name, sizeof(name), "%04u", number);
    return apply((struct tables_op){.kind = TABLES_NAME_PUT, .name_put = {7, 1, {name, bytes}}});
}

static uint64_t session, fence;

/* One chunk, with what the operations below need, and then `rows` names of one size and one of another in its way.
 * False: there is no room for so many. */
static bool prepare(uint32_t rows, uint32_t last_bytes)
{
    const struct tables_text name = text("e"), value = text("v");
    replica_open(&r);
    r.chunk_limit = r.chunk_count;
    CHECK_EQUAL(join(&r, 1, 1), 1);
    CHECK_EQUAL(apply((struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {7}}), E_OK);
    session = r.result.value;
    CHECK_EQUAL(
        apply((struct tables_op){.kind = TABLES_LOCK,
                                 .lock = {.mode = TABLES_CANDIDATE, .process_id = 7, .name = name, .value = value}}),
        E_OK);
    fence = r.result.value;
    CHECK_EQUAL(put_bytes("k", 10), E_OK);
    for (uint32_t i = 0; i < rows; i++) {
        if (name_of(i, 100) != E_OK)
            return false;
    }
    return name_of(rows, last_bytes) == E_OK;
}

/* Each takes memory, some in several pieces. */
static struct tables_op taking(uint32_t which)
{
    static struct steps steps;
    const struct tables_text much = {big, 1500}, name = text("new"), e = text("e");
    steps.used = 0;
    steps_add(&steps, (struct txn_step){.section = TXN_THEN, .kind = TXN_PUT}, "t1", "one");
    steps_add(&steps, (struct txn_step){.section = TXN_THEN, .kind = TXN_PUT}, "t2", "two");
    const struct tables_op ops[] = {
        {.kind = TABLES_SESSION_OPEN, .session_open = {7}},
        {.kind = TABLES_SESSION_OPEN, .session_open = {8}},
        {.kind = TABLES_KEY_PUT, .key_put = {.if_revision = TABLES_ANY_REVISION, .name = name, .value = much}},
        {.kind = TABLES_KEY_PUT, .key_put = {.if_revision = TABLES_ANY_REVISION, .name = text("k"), .value = much}},
        {.kind = TABLES_KEY_APPEND, .key_append = {session, 1, 7, text("k"), much}},
        {.kind = TABLES_KEY_APPEND, .key_append = {session, 1, 7, name, much}},
        {.kind = TABLES_LOCK, .lock = {.mode = TABLES_SHARED, .process_id = 7, .name = name}},
        {.kind = TABLES_LOCK, .lock = {.mode = TABLES_SHARED, .process_id = 8, .name = name}},
        {.kind = TABLES_LOCK, .lock = {.mode = TABLES_CANDIDATE, .process_id = 7, .name = e, .value = {big, 255}}},
        {.kind = TABLES_ELECTED_SET, .elected_set = {fence, 7, e, {big, 255}}},
        {.kind = TABLES_TXN, .txn = {7, {steps.bytes, steps.used}}},
        {.kind = TABLES_NAME_PUT, .name_put = {7, 1, name}},
        {.kind = TABLES_JOB_SUBMIT, .job_submit = {.count = 3, .command = text("run")}},
    };
    return which < sizeof(ops) / sizeof(ops[0]) ? ops[which] : (struct tables_op){.kind = 0};
}

static void test_it_ends_in_any_operation(void)
{
    uint32_t most = 0;
    while (prepare(most, 1)) {
        replica_close(&r);
        most++;
    }
    replica_close(&r);
    CHECK(most > 60);
    for (uint32_t which = 0; taking(which).kind != 0; which++) {
        uint32_t well = 0, badly = 0;
        for (uint32_t rows = most - 24; rows <= most; rows++) {
            for (uint32_t bytes = 1; bytes < 200; bytes += 16) {
                if (prepare(rows, bytes))
                    (*(apply(taking(which)) == E_OK ? &well : &badly))++;
                replica_close(&r);
            }
        }
        CHECK(well > 0 && badly > 0);
    }
}

/* A snapshot of rows of every kind, more than one chunk of them: loaded with ever more memory and, so that other rows
 * are the last that find room, with ever more of the first kind. */
static void test_it_ends_in_any_row_of_a_snapshot(void)
{
    static struct replica other;
    static struct tables_saver saver;
    static struct tables_loader loader;
    static uint8_t bytes[1u << 20];
    uint32_t refused = 0;
    for (uint32_t kind = 0; kind < 6; kind++) {
        for (uint32_t before = 0; before < 12; before++) {
            char name[32];
            replica_open(&r);
            CHECK_EQUAL(join(&r, 1, 1), 1);
            for (uint32_t i = 0; i < before; i++)
                CHECK_EQUAL(apply((struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {1}}), E_OK);
            for (uint32_t i = 0; i < 250; i++) {
                snprintf(name, sizeof(name), "row %u", i);
                const struct tables_op ops[] = {
                    {.kind = TABLES_SESSION_OPEN, .session_open = {i}},
                    {.kind = TABLES_KEY_PUT, .key_put = {TABLES_ANY_REVISION, text(name), text(name), 0, 0, 0}},
                    {.kind = TABLES_NAME_PUT, .name_put = {7, 1, text(name)}},
                    {.kind = TABLES_LOCK, .lock = {.mode = TABLES_EXCLUSIVE, .process_id = i, .name = text(name)}},
                    {.kind = TABLES_LOCK,
                     .lock = {.mode = TABLES_CANDIDATE, .process_id = i, .name = text("e"), .value = {big, 200}}},
                    {.kind = TABLES_JOB_SUBMIT, .job_submit = {.count = 1 + i % 64, .command = text(name)}}};
                CHECK_EQUAL(apply(ops[kind]), E_OK);
            }
            tables_save_begin(r.t, &saver);
            size_t total = tables_save(r.t, &saver, bytes, sizeof(bytes));
            CHECK_EQUAL(total, saver.total);
            err_t err = E_NO_MEMORY;
            for (uint32_t limit = 1; err == E_NO_MEMORY; limit++) {
                replica_open(&other);
                other.chunk_limit = limit;
                tables_load_begin(other.t, &loader);
                err = tables_load(other.t, &loader, bytes, total);
                CHECK_EQUAL(tables_load_end(other.t, &loader), err);
                CHECK(err == E_OK || (err == E_NO_MEMORY && tables_applied_index(other.t) == 0));
                refused += err == E_NO_MEMORY;
                if (err == E_OK)
                    CHECK_EQUAL(tables_hash(other.t), tables_hash(r.t));
                replica_close(&other);
            }
            replica_close(&r);
        }
    }
    CHECK(refused >= 6 * 12);
}

/* ---- memory follows what is live ---- */

/* At least what the rows' names and values take. */
static uint64_t bytes_of_keys(const struct replica *of)
{
    struct tables_key_view v;
    struct tables_text after = text("");
    uint64_t bytes = 0;
    for (; tables_key_next(of->t, text(""), after, &v); after = (struct tables_text){v.name, v.name_bytes})
        bytes += v.name_bytes + v.value_bytes;
    return bytes;
}

static uint64_t memory_of(const struct replica *of)
{
    struct tables_counts counts;
    tables_counts(of->t, &counts);
    CHECK_EQUAL(counts.memory_bytes, (uint64_t)of->chunk_count * TABLES_CHUNK_BYTES);
    return counts.memory_bytes;
}

#define FIXED_BYTES (TABLES_HISTORY_BYTES * 5 / 4 + 4 * TABLES_CHUNK_BYTES) /* history, and what is there at once */

/* Values grow and shrink, so that what one size leaves behind is of no use to the next; then nearly all go. */
static void test_memory_follows_what_is_live(void)
{
    char name[32];
    replica_open(&r);
    CHECK_EQUAL(join(&r, 1, 1), 1);
    for (uint32_t bytes = 200; bytes + 32 <= TABLES_VALUE_MAX; bytes += 400) {
        for (uint32_t i = 0; i < 700; i++) {
            snprintf(name, sizeof(name), "key %u", i * 7919 % 700);
            CHECK_EQUAL(put_bytes(name, bytes + i % 3 * 16), E_OK);
        }
        CHECK(memory_of(&r) <= bytes_of_keys(&r) * 3 / 2 + FIXED_BYTES);
    }
    for (uint32_t i = 0; i < 700; i++) {
        snprintf(name, sizeof(name), "key %u", i);
        if (i % 50)
            CHECK_EQUAL(
                apply((struct tables_op){.kind = TABLES_KEY_DELETE, .key_delete = {TABLES_ANY_REVISION, text(name)}}),
                E_OK);
    }
    CHECK(memory_of(&r) <= bytes_of_keys(&r) * 3 / 2 + FIXED_BYTES);
    replica_close(&r);
}

static struct replica other;

/* To both, which must not differ in anything. */
static void apply_to_both(struct tables_op op)
{
    other.sequence[1] = r.sequence[1];
    CHECK_EQUAL(replica_from(&other, 1, op), replica_from(&r, 1, op));
    CHECK_EQUAL(other.result.value, r.result.value);
    CHECK_EQUAL(other.event_count, r.event_count);
    for (uint32_t i = 0; i < r.event_count; i++) {
        const struct tables_event *a = &r.events[i], *b = &other.events[i];
        CHECK(a->kind == b->kind && a->ticket == b->ticket && a->fence == b->fence);
    }
}

static void copy_to_other(void)
{
    static struct tables_saver saver;
    static struct tables_loader loader;
    static uint8_t bytes[1u << 20];
    tables_save_begin(r.t, &saver);
    size_t total = tables_save(r.t, &saver, bytes, sizeof(bytes));
    CHECK_EQUAL(total, saver.total);
    replica_open(&other);
    tables_load_begin(other.t, &loader);
    CHECK_EQUAL(tables_load(other.t, &loader, bytes, total), E_OK);
    CHECK_EQUAL(tables_load_end(other.t, &loader), E_OK);
}

/* Rows of every kind lie between large values; when these go, all move together, and nothing is lost by it. */
static void test_all_that_moves_is_found(void)
{
    char name[32], fat[32];
    struct tables_change change;
    uint64_t fence_of[200], highest = 0;
    replica_open(&r);
    CHECK_EQUAL(join(&r, 1, 1), 1);
    for (uint32_t i = 0; i < 200; i++) {
        snprintf(name, sizeof(name), "row %u", i);
        snprintf(fat, sizeof(fat), "fat %u", i);
        CHECK_EQUAL(put_bytes(fat, TABLES_VALUE_MAX), E_OK);
        CHECK_EQUAL(apply((struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {i}}), E_OK);
        CHECK_EQUAL(
            apply((struct tables_op){.kind = TABLES_KEY_PUT,
                                     .key_put = {TABLES_ANY_REVISION, text(name), text(name), i, r.result.value, 0}}),
            E_OK);
        CHECK_EQUAL(apply((struct tables_op){.kind = TABLES_NAME_PUT, .name_put = {i, 1, text(name)}}), E_OK);
        for (uint32_t waiter = 0; waiter < 3; waiter++) {
            CHECK_EQUAL(apply((struct tables_op){.kind = TABLES_LOCK,
                                                 .lock = {.mode = TABLES_CANDIDATE,
                                                          .process_id = i + waiter,
                                                          .name = text(name),
                                                          .value = text(waiter ? "" : name)}}),
                        E_OK);
            fence_of[i] = waiter ? fence_of[i] : r.result.value;
        }
        CHECK_EQUAL(
            apply((struct tables_op){.kind = TABLES_JOB_SUBMIT, .job_submit = {.count = 2, .command = text(name)}}),
            E_OK);
    }
    uint64_t most = memory_of(&r);
    for (uint32_t i = 0; i < 200; i++) {
        snprintf(fat, sizeof(fat), "fat %u", i);
        CHECK_EQUAL(
            apply((struct tables_op){.kind = TABLES_KEY_DELETE, .key_delete = {TABLES_ANY_REVISION, text(fat)}}), E_OK);
    }
    CHECK(memory_of(&r) + 100 * TABLES_VALUE_MAX < most); /* it did move */
    for (struct tables_position at = tables_history_begin(r.t);
         tables_change_next(r.t, TABLES_WATCH_KEYS, text(""), &at, &change); highest = change.position.revision)
        CHECK(change.position.revision >= highest && change.name.bytes >= 5);
    copy_to_other();
    for (uint32_t i = 0; i < 200; i++) {
        snprintf(name, sizeof(name), "row %u", i);
        if (i % 3 == 0)
            apply_to_both((struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {i}});
        else
            apply_to_both((struct tables_op){.kind = TABLES_UNLOCK, .unlock = {fence_of[i], i, 1, text(name)}});
        apply_to_both((struct tables_op){.kind = TABLES_JOB_KILL, .job_kill = {i + 1}});
        CHECK_EQUAL(tables_hash(other.t), tables_hash(r.t));
    }
    replica_close(&other);
    replica_close(&r);
}

int main(void)
{
    RUN(test_all_that_moves_is_found);
    RUN(test_memory_follows_what_is_live);
    RUN(test_it_ends_in_any_operation);
    RUN(test_it_ends_in_any_row_of_a_snapshot);
    return 0;
}
