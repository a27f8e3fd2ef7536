/* Transactions. The server creates a pending transaction record, replaces each register's value with an intent that
 * holds both the old and the new value, and commits by swapping the transaction record. Deleting the record before that
 * aborts. Whoever meets an intent can finish the work.
 *
 * 1. The record exists before any intent names it, because a missing record means an abort. A transaction therefore
 *    creates a spare record for the next one.
 * 2. A pending record names no registers, since a spare cannot. One of release 0.2 does.
 * 3. A committed record is deleted only when no intent depends on it.
 * 4. The intents and the server's first swap of the record are on one side of each snapshot, or the transaction aborts.
 * 5. After a success the server treats its cached intents as their outcome. The reaper replaces those that no later
 *    change has.
 *
 * The server *stages* the record in the step that places the intents, as in CockroachDB's
 * parallel commits. The transaction has succeeded once all those swaps have. The commit follows with a later change.
 *
 * 6. A staged record names the value that each intent replaces. Any server commits it if all intents are in place. It
 *    aborts only if a register has neither its intent nor that value, and may change the register to bring that about.
 * 7. So the intents of a successful transaction stay until the commit. A change before that *carries* the intent on: it
 *    writes another one of the same transaction, whose two outcomes are the new payload.
 * 8. A purge can make a register empty again, so a transaction that expects an empty one is not staged. */
#include "files/record.h"
#include "quorum/garbage.h"
#include "quorum/handover.h"
#include "quorum/ids.h"

#define PENDING_PATIENCE  (2 * NS_PER_S) /* before another server's transaction is aborted */
#define DISTANT_REREADS   2u /* in which a nearer server usually replaces an intent; that takes seven round trips */
#define CARRIED           UINT32_MAX /* as `old_bytes`: only one payload follows */
#define CARRIED_BYTES_MAX (BODY_BYTES_MAX / 2)

enum state { PENDING, COMMITTED, STAGED, DELETED /* is not stored */ };

/* Followed by the old payload and the new one. */
struct PACKED intent {
    struct record_header header;
    uint64_t transaction;
    uint32_t old_bytes;
};

/* Followed by the ids of its registers, unless it is pending. If it is staged, the last operation in the history of
 * each expected value follows those. */
struct PACKED transaction {
    struct record_header header;
    uint8_t state;
};

static const struct transaction pending = {{RECORD_VERSION, RECORD_TRANSACTION}, PENDING};

uint32_t record_type(const struct value *value)
{
    struct record_header header;
    bool known = slice_get(value->payload, &header, sizeof header) && header.version == RECORD_VERSION;
    return known ? header.type : RECORD_NONE;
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
    if (intent->old_bytes == CARRIED)
        return both;
    struct slice old = {both.at, smaller(intent->old_bytes, both.bytes)};
    return committed ? slice_from(both, old.bytes) : old;
}

struct slice record_if_committed(const struct value *value)
{
    return transaction_of(value) ? outcome_of_intent(value, true) : value->payload;
}

static enum state state_of(const struct value *record)
{
    struct transaction head;
    return slice_get(record->payload, &head, sizeof head) ? head.state : DELETED;
}

static struct slice targets_of(const struct value *record)
{
    struct slice ids = slice_from(record->payload, sizeof(struct transaction));
    if (state_of(record) == STAGED)
        ids.bytes /= 2;
    return ids;
}

static struct buffer *encode_commit(const struct value *staged)
{
    const struct transaction head = {pending.header, COMMITTED};
    return buffer_join(SLICE_OF(head), targets_of(staged));
}

/* ---- finding the outcome ---- */

/* Gives the state that rule 6 allows. If the server is overdue, this keeps its missing intents from being placed. */
static err_t judge_staged(struct fs *fs, const struct value *record, bool is_overdue, enum state *next)
{
    const struct slice targets = targets_of(record);
    const struct packed_id *operation = slice_from(record->payload, sizeof pending + targets.bytes).at;
    struct array ids = {0};
    array_add(&ids, targets);
    const size_t count = ids.bytes / sizeof(uint64_t);
    struct value **values = allocate(count * sizeof(struct value *));
    err_t err = register_read_many(fs, ids.at, count, values);
    *next = COMMITTED;
    for (size_t i = 0; i < count && !err && *next == COMMITTED; i++) {
        const struct value *value = values[i];
        const bool is_expected = value->history.changes[0].operation == operation[i].id;
        if (transaction_of(value) != record->id)
            *next = is_expected ? STAGED : DELETED;
        if (is_expected && is_overdue) /* an expected intent is a committed one */
            err = register_swap(fs, value, record_if_committed(value), UNSEEN, NULL);
    }
    for (size_t i = 0; i < count; i++)
        value_drop(values[i]);
    release(values);
    array_free(&ids);
    return err;
}

/* Tries to commit or abort, if the rules allow it. `state` changes if that succeeds. */
static err_t try_to_decide(struct fs *fs, const struct value *record, bool is_overdue, enum state *state)
{
    enum state next = is_overdue ? DELETED : PENDING;
    if (*state == STAGED)
        TRY(judge_staged(fs, record, is_overdue, &next));
    if (next != COMMITTED && next != DELETED)
        return E_OK;
    if (next == COMMITTED && !is_overdue && handover_request(fs, record) != E_OK)
        return E_OK;
    struct buffer *payload = next == COMMITTED ? encode_commit(record) : NULL;
    const err_t err = register_swap(fs, record, buffer_slice(payload), HOUSEKEEPING, NULL);
    buffer_drop(payload);
    if (!err)
        *state = next;
    return err;
}

static err_t await_outcome(struct fs *fs, uint64_t id, bool *committed)
{
    struct retry retry = retry_for(PATIENCE);
    uint64_t abort_at = host_now() + PENDING_PATIENCE;
    do {
        struct value *record;
        TRY(register_read(fs, id, &record));
        enum state state = state_of(record);
        err_t err = E_OK;
        if (state != COMMITTED && state != DELETED)
            err = try_to_decide(fs, record, host_now() >= abort_at, &state);
        value_drop(record);
        *committed = state == COMMITTED;
        if (state == COMMITTED || state == DELETED)
            return E_OK;
        if (!err || err == E_CONFLICT)
            retry.deadline = host_now() + PATIENCE;
    } while (retry_again(&retry));
    return E_IO;
}

/* After a conflict or an undecided swap the intent is gone too. E_BUSY: somebody else is about to. */
static err_t resolve(struct fs *fs, const struct value *intent, bool gives_way, struct queue_places *places)
{
    bool committed;
    if (!transaction_of(intent))
        return E_CORRUPT;
    TRY(await_outcome(fs, transaction_of(intent), &committed));
    if (gives_way && handover_request(fs, intent) != E_OK)
        return E_BUSY;
    struct swap swap = {.expected = intent, .payload = outcome_of_intent(intent, committed), .places = places};
    register_swap_many(fs, &swap, 1);
    value_drop(swap.result);
    return swap.err == E_CONFLICT || swap.is_undecided ? E_OK : swap.err;
}

err_t record_read_queued(struct fs *fs, uint64_t id, struct queue_places *places, struct value **value)
{
    struct retry polite = retry_for(HEDGE_DELAY);
    for (uint32_t reads = 1;; reads++) {
        TRY(register_read(fs, id, value));
        if (record_type(*value) != RECORD_INTENT)
            return E_OK;
        err_t err = E_OK;
        if (reads > DISTANT_REREADS || !rpc_is_distant(fs, id))
            err = resolve(fs, *value, host_now() < polite.deadline, places);
        value_drop(*value);
        *value = NULL;
        if (err == E_BUSY)
            (void)retry_again(&polite);
        else
            TRY(err);
    }
}

err_t record_read(struct fs *fs, uint64_t id, struct value **value)
{
    return record_read_queued(fs, id, NULL, value);
}

/* ---- changes after a staged transaction ---- */

/* Also commits this server's staged records, in the same step. Each gets one such attempt. */
static void swap_and_commit(struct fs *fs, struct swap *swaps, size_t count)
{
    struct array staged = fs->transactions->staged;
    const size_t commits = staged.bytes / sizeof(struct record_write);
    if (!commits) {
        register_swap_many(fs, swaps, count);
        return;
    }
    fs->transactions->staged = (struct array){0};
    struct swap *all = allocate((commits + count) * sizeof *all), *at = all + count;
    EACH (const struct record_write, commit, staged) {
        *at++ = (struct swap){.expected = commit->expected, .payload = buffer_slice(commit->payload)};
    }
    for (size_t i = 0; i < count; i++)
        all[i] = swaps[i];
    register_swap_many(fs, all, commits + count);
    for (size_t i = 0; i < count; i++)
        swaps[i] = all[i];
    EACH (const struct record_write, commit, staged) {
        value_drop((--at)->result);
        value_drop(commit->expected);
        buffer_drop(commit->payload);
    }
    release(all);
    array_free(&staged);
}

static bool is_known_committed(struct fs *fs, uint64_t transaction)
{
    struct value *record = register_cached(fs, transaction);
    const bool committed = record && state_of(record) == COMMITTED;
    value_drop(record);
    return committed;
}

/* For a transaction that has succeeded. If its record is gone, it was committed before. */
static err_t require_commit(struct fs *fs, uint64_t transaction)
{
    bool committed;
    if (!is_known_committed(fs, transaction))
        swap_and_commit(fs, NULL, 0);
    if (is_known_committed(fs, transaction))
        return E_OK;
    return await_outcome(fs, transaction, &committed);
}

err_t record_settle(struct fs *fs, const struct value *value)
{
    if (value->is_staged)
        return require_commit(fs, transaction_of(value));
    return E_OK;
}

/* An intent is carried on only once, so that a busy register does not keep it. */
static bool should_carry(struct fs *fs, const struct swap *swap)
{
    const struct value *old = swap->expected;
    return old->is_staged && !is_known_committed(fs, transaction_of(old)) && swap->payload.bytes &&
           swap->payload.bytes <= CARRIED_BYTES_MAX && ((const struct intent *)old->stored.at)->old_bytes != CARRIED;
}

static void show_outcome(struct value *intent, bool is_staged)
{
    intent->payload = outcome_of_intent(intent, true);
    intent->is_staged = is_staged;
}

err_t record_swap(struct fs *fs, struct swap change, struct swap *creation, struct value **result)
{
    struct buffer *carried = NULL;
    ASSERT(change.expected && (!creation || !creation->expected));
    if (should_carry(fs, &change)) {
        const struct intent head = {{RECORD_VERSION, RECORD_INTENT}, transaction_of(change.expected), CARRIED};
        carried = buffer_join(SLICE_OF(head), change.payload);
        change.payload = buffer_slice(carried);
    } else {
        TRY(record_settle(fs, change.expected));
    }
    struct swap swaps[] = {change, creation ? *creation : (struct swap){0}};
    swap_and_commit(fs, swaps, creation ? 2 : 1);
    if (carried && !swaps[0].err)
        show_outcome(swaps[0].result, true);
    buffer_drop(carried);
    if (creation)
        *creation = swaps[1];
    if (result && !swaps[0].err)
        *result = swaps[0].result;
    else
        value_drop(swaps[0].result);
    return swaps[0].err;
}

/* ---- making a transaction ---- */

static struct value *take(struct value **place)
{
    struct value *value = *place;
    *place = NULL;
    return value;
}

static struct array encode_transaction(struct slice writes, enum state state)
{
    struct transaction head = {pending.header, (uint8_t)state};
    struct array payload = {0};
    array_add(&payload, SLICE_OF(head));
    EACH (const struct record_write, write, writes) {
        array_add(&payload, SLICE_OF(write->expected->id));
    }
    EACH (const struct record_write, write, writes) {
        const uint64_t operation = write->expected->history.changes[0].operation;
        if (state == STAGED)
            array_add(&payload, SLICE_OF(operation));
    }
    return payload;
}

static err_t begin_transaction(struct fs *fs, struct conditions conditions, struct value **record)
{
    if (fs->transactions->spare && host_now() < fs->transactions->spare_until) {
        *record = take(&fs->transactions->spare);
        return E_OK;
    }
    return register_create(fs, fs_take_ids(fs, 1), SLICE_OF(pending), conditions, record);
}

static struct array encode_intent(uint64_t transaction, const struct record_write *write)
{
    const struct intent head = {{RECORD_VERSION, RECORD_INTENT}, transaction, (uint32_t)write->expected->payload.bytes};
    struct array payload = {0};
    array_add(&payload, SLICE_OF(head));
    array_add(&payload, write->expected->payload);
    array_add(&payload, buffer_slice(write->payload));
    return payload;
}

/* Takes the value. The reaper deletes a spare that stays unused. */
static void keep_spare(struct fs *fs, struct value *spare, uint64_t created_at)
{
    if (!spare)
        return;
    if (fs->transactions->spare)
        reaper_add(fs, (struct garbage){GARBAGE_REGISTER, fs->transactions->spare->id, 0});
    value_drop(fs->transactions->spare);
    fs->transactions->spare = spare;
    fs->transactions->spare_until = created_at + PENDING_PATIENCE / 2;
    reaper_add(fs, (struct garbage){GARBAGE_SPARE, spare->id, 0});
}

bool transaction_drop_spare(struct fs *fs, uint64_t id)
{
    bool unused = fs->transactions->spare && fs->transactions->spare->id == id;
    if (unused)
        value_drop(take(&fs->transactions->spare));
    return unused;
}

/* A conflict comes first, since it makes the transaction fail whatever became of the other swaps. E_UNKNOWN: a
 * register has been purged, or has had too many writers since. */
static err_t first_error(const struct swap *swaps, size_t count)
{
    err_t err = E_OK;
    for (size_t i = 0; i < count; i++)
        if (!err || swaps[i].err == E_CONFLICT)
            err = swaps[i].is_undecided ? E_UNKNOWN : swaps[i].err;
    return err;
}

/* Places the intents, gives the record that state, and creates a spare. `written` gets the intents and then the record,
 * with NULL for each swap that has failed. */
static err_t write_transaction(struct fs *fs, struct slice writes, struct conditions conditions,
                               const struct value *record, enum state state, struct value **written)
{
    const struct record_write *write = writes.at;
    const size_t count = writes.bytes / sizeof *write, early = state == STAGED ? 0 : count;
    struct array *payloads = allocate((count + 1) * sizeof *payloads);
    struct swap *swaps = allocate((count + 2) * sizeof *swaps), *spare = &swaps[count + 1];
    for (size_t i = 0; i <= count; i++) {
        payloads[i] = i < count ? encode_intent(record->id, &write[i]) : encode_transaction(writes, state);
        swaps[i] = (struct swap){i < count ? write[i].expected : record, .payload = array_slice(&payloads[i]),
                                 .conditions = conditions};
    }
    *spare = (struct swap){.id = fs_take_ids(fs, 1), .payload = SLICE_OF(pending), .conditions = {.growth = true}};
    register_swap_many(fs, swaps, early);
    const uint64_t started = host_now();
    if (!first_error(swaps, early))
        swap_and_commit(fs, swaps + early, count - early + 2);
    keep_spare(fs, spare->result, started);
    err_t err = first_error(swaps, count);
    if (!err) /* after an intent's conflict, a reader may have deleted the record, whose swap then has no known outcome
               */
        err = first_error(&swaps[count], 1);
    for (size_t i = 0; i <= count; i++) {
        written[i] = swaps[i].result;
        array_free(&payloads[i]);
    }
    release(payloads);
    release(swaps);
    return err;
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
        if (swap->err && swap->err != E_CONFLICT)
            err = swap->err;
        if (!swap->err && !swap->payload.bytes)
            array_add(&deleted, SLICE_OF(swap->expected->id));
        value_drop(swap->result);
    }
    register_forget_many(fs, deleted.at, deleted.bytes / sizeof(uint64_t));
    array_free(&deleted);
    array_free(&swaps);
    return err;
}

/* For a transaction whose record is gone. By rule 3, an intent that is still in place was aborted. Otherwise the value
 * that has replaced it tells the outcome, until it is replaced itself. A purge begins the versions anew. */
static enum state outcome_in_register(struct fs *fs, const struct value *intent)
{
    const struct slice before = outcome_of_intent(intent, false), after = outcome_of_intent(intent, true);
    struct value *now;
    if (register_read(fs, intent->id, &now) != E_OK)
        return PENDING;
    enum state state = PENDING;
    if (transaction_of(now) == transaction_of(intent)) {
        state = DELETED;
    } else if (now->history.version == intent->history.version + 1 && before.bytes && after.bytes) {
        const bool is_before = slices_equal(now->stored, before), is_after = slices_equal(now->stored, after);
        if (is_before != is_after)
            state = is_after ? COMMITTED : DELETED;
    }
    value_drop(now);
    return state;
}

/* What becomes of a transaction whose swaps have given `err`. PENDING: that is not known. A swap that found a disk full
 * may still take effect, unlike one that conflicted, and an undecided one may have. So the server tries to delete the
 * record in any state before the commit. A reader may have done so already, or may have committed it by rule 6. */
static enum state force_outcome(struct fs *fs, const struct value *record, struct value *const *intents, size_t count,
                                err_t err)
{
    struct value *now;
    if (!err)
        return COMMITTED;
    if (err != E_FULL && err != E_UNKNOWN)
        return err == E_CONFLICT ? DELETED : PENDING;
    if (register_swap(fs, record, NO_BYTES, HOUSEKEEPING, NULL) == E_OK)
        return DELETED;
    if (register_read(fs, record->id, &now) != E_OK)
        return PENDING;
    enum state state = state_of(now);
    const bool is_forgotten = state == DELETED && now->history.version != record->history.version + 1;
    value_drop(now);
    if (state == STAGED || is_forgotten)
        state = PENDING;
    for (size_t i = 0; is_forgotten && state == PENDING && i < count; i++)
        if (intents[i])
            state = outcome_in_register(fs, intents[i]);
    return state;
}

err_t records_swap(struct fs *fs, struct slice writes, struct conditions conditions)
{
    const struct record_write *first = writes.at;
    size_t count = writes.bytes / sizeof *first;
    if (count == 1)
        return record_swap(
            fs, (struct swap){first->expected, .payload = buffer_slice(first->payload), .conditions = conditions}, NULL,
            NULL);
    bool stages = true;
    EACH (const struct record_write, write, writes) {
        TRY(record_settle(fs, write->expected));
        stages &= write->expected->payload.bytes > 0;
    }
    struct value *record;
    TRY(begin_transaction(fs, conditions, &record));
    conditions.has_cut = true;
    conditions.cut = roster_cut(fs->roster);
    struct value **written = allocate((count + 1) * sizeof(struct value *));
    const err_t err = write_transaction(fs, writes, conditions, record, stages ? STAGED : COMMITTED, written);
    const enum state outcome = force_outcome(fs, written[count] ? written[count] : record, written, count, err);
    const bool aborted = outcome == DELETED;
    if (outcome == COMMITTED)
        reaper_add(fs, (struct garbage){GARBAGE_TRANSACTION, record->id, 0});
    else if (aborted && replace_intents(fs, written, count, false) == E_OK)
        reaper_add(fs, (struct garbage){GARBAGE_REGISTER, record->id, 0});
    if (!err && stages) {
        const struct record_write commit = {value_hold(written[count]), encode_commit(written[count])};
        array_add(&fs->transactions->staged, SLICE_OF(commit));
    }
    for (size_t i = 0; i <= count; i++) {
        if (!err && i < count)
            show_outcome(written[i], stages);
        value_drop(written[i]);
    }
    value_drop(record);
    release(written);
    if (outcome == COMMITTED)
        return E_OK;
    if (err == E_UNKNOWN)
        return aborted ? E_CONFLICT : E_IO;
    return err;
}

/* ---- cleaning up ---- */

/* Adds the registers that the records name, each once. */
static err_t list_targets(struct fs *fs, struct slice transactions, struct array *targets)
{
    size_t count = transactions.bytes / sizeof(uint64_t);
    struct value **records = allocate(count * sizeof(struct value *));
    err_t err = register_read_many(fs, transactions.at, count, records);
    for (size_t i = 0; i < count; i++) {
        struct slice ids = err ? NO_BYTES : targets_of(records[i]);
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
    EACH (const struct packed_id, transaction, transactions) {
        TRY(require_commit(fs, transaction->id));
    }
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

/* A read leaves this server's own intents in place (rule 5). */
err_t record_remove_intent(struct fs *fs, uint64_t id)
{
    struct value *value;
    TRY(record_read(fs, id, &value));
    const uint64_t transaction = transaction_of(value);
    value_drop(value);
    if (!transaction)
        return E_OK;
    return transactions_finish(fs, SLICE_OF(transaction));
}

err_t transaction_recover(struct fs *fs, uint64_t id)
{
    bool committed;
    TRY(await_outcome(fs, id, &committed));
    if (committed)
        reaper_add(fs, (struct garbage){GARBAGE_TRANSACTION, id, 0});
    return E_OK;
}
