/* Transactions. The server creates a pending transaction record, replaces each register's value with an intent that
 * holds both the old and the new value, and commits by swapping the transaction record. Deleting a pending record
 * aborts. Whoever meets an intent can finish the work.
 *   - The record exists before any intent names it, because a missing record means an abort.
 *   - A committed record is deleted only when no intent names it.
 * A series of transactions takes three steps for each: the intents also delete the previous record, and their
 * replacement also creates the next. */
#include "files/record.h"
#include "heal/heal.h"

#define PENDING_PATIENCE (2 * SECOND) /* before another server's transaction is aborted */

/* Followed by the old payload and the new one. */
struct PACKED intent {
    struct record_header header;
    uint64_t transaction;
    uint32_t old_bytes;
};

/* Once it is committed, it is followed by the ids of its registers. */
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

static struct slice outcome_of_intent(const struct value *value, bool committed)
{
    const struct intent *intent = value->payload.at;
    struct slice both = slice_from(value->payload, sizeof *intent);
    struct slice old = {both.at, min64(intent->old_bytes, both.bytes)};
    return committed ? slice_from(both, old.bytes) : old;
}

/* A conflict means that somebody else has done it. */
static err_t replace_intent(struct fs *fs, const struct value *value, bool committed)
{
    err_t err = register_swap(fs, value, outcome_of_intent(value, committed), HOUSEKEEPING, NULL);
    return err == E_CONFLICT ? E_OK : err;
}

static err_t resolve(struct fs *fs, const struct value *value)
{
    struct intent intent;
    bool committed;
    if (!slice_get(value->payload, &intent, sizeof intent))
        return E_CORRUPT;
    TRY(await_outcome(fs, intent.transaction, &committed));
    return replace_intent(fs, value, committed);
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

static err_t begin_transaction(struct fs *fs, struct terms terms, struct value **record)
{
    if (fs->transactions.spare && host_now() < fs->transactions.spare_until) {
        *record = take(&fs->transactions.spare);
        return E_OK;
    }
    value_drop(take(&fs->transactions.finished)); /* the series has ended, and the reaper deletes its last record */
    return register_create(fs, fs_take_ids(fs, 1), SLICE_OF(pending), terms, record);
}

/* Sets intents[i] for each that was placed. An error other than a conflict comes first. */
static err_t place_intents(struct fs *fs, uint64_t transaction, struct slice writes, struct terms terms,
                           struct value **intents)
{
    struct array swaps = {0}, payloads = {0};
    struct value *finished = take(&fs->transactions.finished);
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
    struct swap deletion = {.expected = finished, .payload = NO_BYTES};
    if (finished)
        array_add(&swaps, SLICE_OF(deletion));
    struct swap *swap = swaps.at;
    register_swap_many(fs, swap, swaps.bytes / sizeof *swap);
    err_t err = E_OK;
    EACH (struct array, payload, payloads) {
        err = swap->err && (!err || err == E_CONFLICT) ? swap->err : err;
        *intents++ = swap->result;
        swap++;
        array_free(payload);
    }
    value_drop(finished ? swap->result : NULL);
    value_drop(finished);
    array_free(&payloads);
    array_free(&swaps);
    return err;
}

static err_t commit_transaction(struct fs *fs, struct slice writes, struct terms terms, struct value **record)
{
    struct transaction head = {pending.header, true};
    struct array payload = {0};
    struct value *old = *record;
    array_add(&payload, SLICE_OF(head));
    EACH (const struct record_write, write, writes) {
        array_add(&payload, SLICE_OF(write->expected->id));
    }
    err_t err = register_swap(fs, old, array_slice(&payload), terms, record);
    if (!err)
        value_drop(old);
    array_free(&payload);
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

/* Returns whether none of the intents is left. */
static bool replace_intents(struct fs *fs, struct value **intents, size_t count, bool committed)
{
    struct swap *swaps = allocate((count + 1) * sizeof *swaps);
    size_t placed = 0;
    for (size_t i = 0; i < count; i++)
        if (intents[i])
            swaps[placed++] =
                (struct swap){.expected = intents[i], .payload = outcome_of_intent(intents[i], committed)};
    swaps[placed] = (struct swap){.id = fs_take_ids(fs, 1), .payload = SLICE_OF(pending), .terms = {.growth = true}};
    uint64_t started = host_now();
    register_swap_many(fs, swaps, placed + 1);
    keep_spare(fs, swaps[placed].result, started);
    bool replaced = true;
    for (size_t i = 0; i < placed; i++) {
        replaced &= !swaps[i].err || swaps[i].err == E_CONFLICT;
        value_drop(swaps[i].result);
    }
    release(swaps);
    return replaced;
}

err_t records_swap(struct fs *fs, struct slice writes, struct terms terms)
{
    const struct record_write *first = writes.at;
    size_t count = writes.bytes / sizeof *first;
    if (count == 1)
        return register_swap(fs, first->expected, buffer_slice(first->payload), terms, NULL);
    struct value *record;
    TRY(begin_transaction(fs, terms, &record));
    struct value **intents = allocate(count * sizeof(struct value *));
    err_t err = place_intents(fs, record->id, writes, terms, intents);
    bool aborted = err == E_FULL;
    if (!err)
        err = commit_transaction(fs, writes, terms, &record);
    bool decided = !err || err == E_CONFLICT || aborted; /* after other errors the outcome is unknown */
    if (decided && replace_intents(fs, intents, count, !err)) {
        reaper_add(fs, (struct garbage){GARBAGE_REGISTER, record->id, 0});
        value_drop(fs->transactions.finished);
        fs->transactions.finished = value_hold(record);
    }
    for (size_t i = 0; i < count; i++)
        value_drop(intents[i]);
    value_drop(record);
    release(intents);
    return err;
}

err_t transaction_recover(struct fs *fs, const struct value *transaction)
{
    bool committed;
    TRY(await_outcome(fs, transaction->id, &committed));
    struct slice ids = slice_from(transaction->payload, sizeof(struct transaction));
    EACH (const struct packed_id, target, ids) {
        struct value *value;
        TRY(record_read(fs, target->id, &value));
        value_drop(value);
    }
    if (committed)
        reaper_add(fs, (struct garbage){GARBAGE_REGISTER, transaction->id, 0});
    return E_OK;
}
