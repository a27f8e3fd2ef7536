/* Transactions. The server creates a pending transaction record, replaces each register's value with an intent that
 * holds both the old and the new value, and commits by swapping the transaction record. Deleting a pending record
 * aborts. Whoever meets an intent can finish the work.
 *   - The record exists before any intent names it, because a missing record means an abort.
 *   - Below format level 4 a pending record names its registers too. Release 0.2 finishes only those that it first
 * read.
 *   - A committed record is deleted only when no intent names it.
 *   - The intents and the commit are on one side of each snapshot. Otherwise the transaction aborts.
 * A series of transactions takes two steps for each, since the commit also creates the next record. The server then
 * treats its cached intents as their outcome, and the reaper replaces those that no later change has. */
#include "files/record.h"
#include "heal/heal.h"

#define PENDING_PATIENCE (2 * SECOND) /* before another server's transaction is aborted */

/* Followed by the old payload and the new one. */
struct PACKED intent {
    struct record_header header;
    uint64_t transaction;
    uint32_t old_bytes;
};

/* Followed by the ids of its registers, unless it is a spare. */
struct PACKED transaction {
    struct record_header header;
    uint8_t committed;
};

uint32_t record_type(const struct value *value)
{
    struct record_header header;
    bool known = slice_get(value->payload, &header, sizeof header) && header.version == RECORD_VERSION;
    return known ? header.type : RECORD_NONE;
}

static err_t await_outcome(struct fs *fs, uint64_t id, bool *committed)
{
    struct retry retry = retry_for(PATIENCE);
    uint64_t abort_at = host_now() + PENDING_PATIENCE;
    do {
        struct value *value;
        struct transaction record = {0};
        TRY(register_read(fs, id, &value));
        bool pending = slice_get(value->payload, &record, sizeof record) && !record.committed;
        if (pending && host_now() >= abort_at)
            register_swap(fs, value, NO_BYTES, HOUSEKEEPING, NULL); /* the next read tells who won */
        value_drop(value);
        *committed = record.committed;
        if (!pending)
            return E_OK;
    } while (retry_again(&retry));
    return E_IO;
}

/* 0 unless the value is an intent. */
static uint64_t transaction_of(const struct value *value)
{
    struct intent intent;
    bool is_intent = slice_get(value->stored, &intent, sizeof intent) && intent.header.version == RECORD_VERSION &&
                     intent.header.type == RECORD_INTENT;
    return is_intent ? intent.transaction : 0;
}

static struct slice outcome_of_intent(const struct value *value, bool committed)
{
    const struct intent *intent = value->stored.at;
    struct slice both = slice_from(value->stored, sizeof *intent);
    struct slice old = {both.at, min64(intent->old_bytes, both.bytes)};
    return committed ? slice_from(both, old.bytes) : old;
}

struct slice record_if_committed(const struct value *value)
{
    return transaction_of(value) ? outcome_of_intent(value, true) : value->payload;
}

/* A conflict means that somebody else has replaced the intent. */
static err_t resolve(struct fs *fs, const struct value *intent)
{
    bool committed;
    if (!transaction_of(intent))
        return E_CORRUPT;
    TRY(await_outcome(fs, transaction_of(intent), &committed));
    err_t err = register_swap(fs, intent, outcome_of_intent(intent, committed), HOUSEKEEPING, NULL);
    return err == E_CONFLICT ? E_OK : err;
}

err_t record_read(struct fs *fs, uint64_t id, struct value **value)
{
    for (uint64_t deadline = host_now() + CONTENTION_PATIENCE; host_now() < deadline;) {
        TRY(register_read(fs, id, value));
        if (record_type(*value) != RECORD_INTENT)
            return E_OK;
        err_t err = resolve(fs, *value);
        value_drop(*value);
        *value = NULL;
        TRY(err);
    }
    return E_IO;
}

static const struct transaction pending = {{RECORD_VERSION, RECORD_TRANSACTION}, false};

static struct value *take(struct value **place)
{
    struct value *value = *place;
    *place = NULL;
    return value;
}

static struct array encode_transaction(struct slice writes, bool committed)
{
    struct transaction head = {pending.header, committed};
    struct array payload = {0};
    array_add(&payload, SLICE_OF(head));
    EACH (const struct record_write, write, writes) {
        array_add(&payload, SLICE_OF(write->expected->id));
    }
    return payload;
}

static err_t begin_transaction(struct fs *fs, struct slice writes, struct terms terms, struct value **record)
{
    if (fs->transactions.spare && host_now() < fs->transactions.spare_until) {
        *record = take(&fs->transactions.spare);
        return E_OK;
    }
    struct array payload = encode_transaction(writes, false);
    err_t err = register_create(fs, fs_take_ids(fs, 1), array_slice(&payload), terms, record);
    array_free(&payload);
    return err;
}

/* Sets intents[i] for each that was placed. An error other than a conflict comes first. */
static err_t place_intents(struct fs *fs, uint64_t transaction, struct slice writes, struct terms terms,
                           struct value **intents)
{
    struct array swaps = {0}, payloads = {0};
    EACH (const struct record_write, write, writes) {
        struct intent head = {{RECORD_VERSION, RECORD_INTENT}, transaction, (uint32_t)write->expected->payload.bytes};
        struct array payload = {0};
        array_add(&payload, SLICE_OF(head));
        array_add(&payload, write->expected->payload);
        array_add(&payload, buffer_slice(write->payload));
        array_add(&payloads, SLICE_OF(payload));
        struct swap swap = {.expected = write->expected, .payload = array_slice(&payload), .terms = terms};
        array_add(&swaps, SLICE_OF(swap));
    }
    struct swap *swap = swaps.at;
    register_swap_many(fs, swap, swaps.bytes / sizeof *swap);
    err_t err = E_OK;
    EACH (struct array, payload, payloads) {
        err = swap->err && (!err || err == E_CONFLICT) ? swap->err : err;
        *intents++ = swap->result;
        swap++;
        array_free(payload);
    }
    array_free(&payloads);
    array_free(&swaps);
    return err;
}

/* Takes the value. The reaper deletes a spare that stays unused. */
static void keep_spare(struct fs *fs, struct value *spare, uint64_t created_at)
{
    if (!spare)
        return;
    if (fs->transactions.spare)
        reaper_add(fs, (struct garbage){GARBAGE_REGISTER, fs->transactions.spare->id, 0});
    value_drop(fs->transactions.spare);
    fs->transactions.spare = spare;
    fs->transactions.spare_until = created_at + PENDING_PATIENCE / 4;
    reaper_add(fs, (struct garbage){GARBAGE_SPARE, spare->id, 0});
}

bool transaction_drop_spare(struct fs *fs, uint64_t id)
{
    bool unused = fs->transactions.spare && fs->transactions.spare->id == id;
    if (unused)
        value_drop(take(&fs->transactions.spare));
    return unused;
}

/* Also creates the record for the next transaction. */
static err_t commit_transaction(struct fs *fs, struct slice writes, struct terms terms, const struct value *record)
{
    bool makes_spare = fs_has_level(fs, LEVEL_SPARES);
    struct array payload = encode_transaction(writes, true);
    struct swap swaps[] = {{.expected = record, .payload = array_slice(&payload), .terms = terms},
                           {.id = fs_take_ids(fs, 1), .payload = SLICE_OF(pending), .terms = {.growth = true}}};
    uint64_t started = host_now();
    register_swap_many(fs, swaps, 1 + makes_spare);
    keep_spare(fs, swaps[1].result, started);
    value_drop(swaps[0].result);
    array_free(&payload);
    return swaps[0].err;
}

/* Skips NULL. E_OK: none of the intents is left. */
static err_t replace_intents(struct fs *fs, struct value *const *intents, size_t count, bool committed)
{
    struct array swaps = {0}, deleted = {0};
    err_t err = E_OK;
    for (size_t i = 0; i < count; i++) {
        if (!intents[i])
            continue;
        struct swap swap = {.expected = intents[i], .payload = outcome_of_intent(intents[i], committed)};
        array_add(&swaps, SLICE_OF(swap));
    }
    register_swap_many(fs, swaps.at, swaps.bytes / sizeof(struct swap));
    EACH (const struct swap, swap, swaps) {
        err = swap->err && swap->err != E_CONFLICT ? swap->err : err;
        if (!swap->err && !swap->payload.bytes)
            array_add(&deleted, SLICE_OF(swap->expected->id));
        value_drop(swap->result);
    }
    register_forget_many(fs, deleted.at, deleted.bytes / sizeof(uint64_t));
    array_free(&deleted);
    array_free(&swaps);
    return err;
}

err_t records_swap(struct fs *fs, struct slice writes, struct terms terms)
{
    const struct record_write *first = writes.at;
    size_t count = writes.bytes / sizeof *first;
    if (count == 1)
        return register_swap(fs, first->expected, buffer_slice(first->payload), terms, NULL);
    struct value *record;
    TRY(begin_transaction(fs, writes, terms, &record));
    terms.has_cut = true;
    terms.cut = ring_cut(fs->ring);
    struct value **intents = allocate(count * sizeof(struct value *));
    err_t err = place_intents(fs, record->id, writes, terms, intents);
    bool aborted = err == E_FULL;
    if (!err)
        err = commit_transaction(fs, writes, terms, record);
    aborted |= err == E_CONFLICT; /* after other errors the outcome is unknown */
    if (!err)
        reaper_add(fs, (struct garbage){GARBAGE_TRANSACTION, record->id, 0});
    else if (aborted && replace_intents(fs, intents, count, false) == E_OK)
        reaper_add(fs, (struct garbage){GARBAGE_REGISTER, record->id, 0});
    for (size_t i = 0; i < count; i++) {
        if (!err)
            intents[i]->payload = outcome_of_intent(intents[i], true);
        value_drop(intents[i]);
    }
    value_drop(record);
    release(intents);
    return err;
}

/* Adds the registers that the records name, each once. */
static err_t list_targets(struct fs *fs, struct slice transactions, struct array *targets)
{
    size_t count = transactions.bytes / sizeof(uint64_t);
    struct value **records = allocate(count * sizeof(struct value *));
    err_t err = register_read_many(fs, transactions.at, count, records);
    for (size_t i = 0; i < count; i++) {
        struct slice ids = err ? NO_BYTES : slice_from(records[i]->payload, sizeof(struct transaction));
        EACH (const struct packed_id, target, ids) {
            if (!ids_contain(array_slice(targets), target->id))
                array_add(targets, SLICE_OF(*target));
        }
        value_drop(records[i]);
    }
    release(records);
    return err;
}

err_t transactions_finish(struct fs *fs, struct slice transactions)
{
    struct array targets = {0};
    TRY(list_targets(fs, transactions, &targets));
    size_t count = targets.bytes / sizeof(uint64_t);
    if (!count)
        return E_OK;
    struct value **values = allocate(count * sizeof(struct value *));
    err_t err = register_read_many(fs, targets.at, count, values);
    for (size_t i = 0; i < count && !err; i++)
        if (!ids_contain(transactions, transaction_of(values[i])))
            value_drop(take(&values[i]));
    if (!err)
        err = replace_intents(fs, values, count, true);
    for (size_t i = 0; i < count; i++)
        value_drop(values[i]);
    release(values);
    array_free(&targets);
    return err;
}

err_t transaction_recover(struct fs *fs, uint64_t id)
{
    bool committed;
    TRY(await_outcome(fs, id, &committed));
    if (committed)
        reaper_add(fs, (struct garbage){GARBAGE_TRANSACTION, id, 0});
    return E_OK;
}
