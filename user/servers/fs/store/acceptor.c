/* This file is the Paxos acceptor of a store. It votes on registers, and keeps one record for each.
 *
 * A *register* is a replicated value, such as an inode. Its record holds the highest ballot that the store has
 * *promised*, the ballot that it has last *accepted*, and that ballot's value. To *purge* a register is to remove
 * its record. The *floor* is the promise for all registers without a record. A register is *in doubt* if the store
 * may have forgotten a vote on it (doubt.c). The store then *adopts* the value that repair has fetched for it.
 *
 * 1. No reply leaves before the promise or the value that it reports is durable (replica.c).
 * 2. The store does not vote on a register that is in doubt, and fails the scan of a range that has one. It adopts a
 *    value only for a register that is in doubt.
 * 3. If only a value is unreadable, its ballots still hold. The store still accepts, and confirms a value that the
 *    reader already has, but it fails every other read and every prepare.
 * 4. A purged register leaves its promise in the floor, so a delayed accept cannot bring an old value back.
 * 5. A record from before the store last left the roster is *void*, and counts as absent, because the store rejoined
 *    as an empty acceptor.
 * 6. The cached ballots of a register are dropped before its record changes. */
#include "peers/rpc.h"
#include "store/upkeep.h"

struct stored {
    uint64_t id;
    bool exists, unreadable;
    struct buffer *record;
    struct paxos_acceptor acceptor;
    struct slice value;
};

/* Most reads only validate a directory that the reader has cached. The states of such registers stay in memory, because
 * their records are scattered over an index that is far larger than its page cache. */
static struct register_state *state_of(const struct store *s, uint64_t id)
{
    return &s->states[checksum(SLICE_OF(id), 0) % s->state_count];
}

static void forget_state(struct store *s, uint64_t id)
{
    if (state_of(s, id)->id == id)
        state_of(s, id)->id = 0;
}

static bool in_doubt(const struct store *s, uint64_t id)
{
    return doubt_overlaps(s, (struct doubt){TABLE_REGISTERS, id, id});
}

static bool is_void(const struct store *s, struct paxos_acceptor acceptor)
{
    return acceptor.promised.epoch < s->state.left_epoch;
}

static struct stored load(struct store *s, uint64_t id, bool with_value)
{
    struct listed found;
    struct stored r = {.id = id, .acceptor.promised = s->state.floor, .value = NO_BYTES};
    err_t err = s->format->get(s, TABLE_REGISTERS, id, &found, with_value ? &r.record : NULL);
    r.exists = !err || err == E_CORRUPT;
    if (r.exists && !is_void(s, found.head.acceptor)) {
        r.acceptor = found.head.acceptor;
        r.unreadable = err == E_CORRUPT;
        r.value = slice_from(buffer_slice(r.record), sizeof r.acceptor);
    }
    return r;
}

static err_t save(struct store *s, const struct stored *r, struct slice value, enum room room)
{
    ASSERT(paxos_compare(r->acceptor.promised, r->acceptor.accepted) >= 0 && !is_void(s, r->acceptor));
    struct buffer *record = buffer_join(SLICE_OF(r->acceptor), value);
    forget_state(s, r->id);
    const uint64_t first = ledger_prepare(s, r->id, r->exists);
    err_t err = store_put(s, TABLE_REGISTERS, r->id, buffer_slice(record), room);
    if (!err)
        ledger_change(s, r->id, first, value);
    ASSERT(state_of(s, r->id)->id != r->id);
    buffer_drop(record);
    return err;
}

static void purge(struct store *s, const struct stored *r)
{
    if (paxos_compare(r->acceptor.promised, s->state.floor) > 0)
        s->state.floor = r->acceptor.promised;
    forget_state(s, r->id);
    const uint64_t first = ledger_prepare(s, r->id, r->exists);
    ledger_change(s, r->id, first, NO_BYTES);
    store_remove(s, TABLE_REGISTERS, r->id);
}

/* The promises that the store forgot were all made in epochs that it has since closed. */
static err_t adopt(struct store *s, struct stored *r, struct paxos_ballot ballot, struct slice value)
{
    struct paxos_ballot opening = {.epoch = s->state.epoch};
    ASSERT(in_doubt(s, r->id));
    if (!value.bytes) {
        if (r->exists)
            purge(s, r);
        store_change_state(s);
        return E_OK;
    }
    r->acceptor = (struct paxos_acceptor){ballot.epoch == opening.epoch ? paxos_next(ballot) : opening, ballot};
    return save(s, r, value, ROOM_RESERVE);
}

static bool has_reached(struct paxos_acceptor acceptor, struct paxos_ballot promised, struct slice rest)
{
    struct paxos_ballot accepted;
    return slice_get(rest, &accepted, sizeof accepted) && paxos_compare(acceptor.promised, promised) >= 0 &&
           paxos_compare(acceptor.accepted, accepted) >= 0;
}

static err_t vote(struct store *s, enum rpc_op op, struct stored *r, struct paxos_ballot ballot, struct slice value,
                  struct slice *returned)
{
    bool same_ballot = paxos_compare(ballot, r->acceptor.accepted) == 0;
    ASSERT(!in_doubt(s, r->id));
    if (r->unreadable && (op == RPC_READ || op == RPC_PREPARE)) {
        sweep_note_damage(s->fs, TABLE_REGISTERS, r->id);
        return E_CORRUPT;
    }
    switch (op) {
    case RPC_READ:
        if (!same_ballot)
            *returned = r->value;
        else if (r->exists)
            *state_of(s, r->id) = (struct register_state){r->id, r->acceptor};
        return E_OK;
    case RPC_PREPARE:
        if (!paxos_prepare(&r->acceptor, ballot))
            return E_CONFLICT;
        TRY(save(s, r, r->value, ROOM_RESERVE));
        *returned = r->value;
        return E_OK;
    case RPC_ACCEPT:
    case RPC_ACCEPT_GROWTH:
        if (!paxos_accept(&r->acceptor, ballot))
            return E_CONFLICT;
        return save(s, r, value, op == RPC_ACCEPT ? ROOM_RESERVE : ROOM_ORDINARY);
    case RPC_RESTORE:
        if (r->unreadable && same_ballot)
            return save(s, r, value, ROOM_RESERVE);
        return E_OK;
    case RPC_MARK:
    case RPC_STAMP:
        return has_reached(r->acceptor, ballot, value) ? E_OK : E_CONFLICT;
    case RPC_PURGE:
        if (r->exists && paxos_compare(r->acceptor.accepted, ballot) <= 0)
            purge(s, r);
        return E_OK;
    default:
        return E_NOT_SUPPORTED;
    }
}

static err_t scan(struct store *s, uint64_t after, struct slice body, struct buffer **reply)
{
    struct array rows = {0}, ids = {0};
    uint64_t last = UINT64_MAX;
    slice_get(body, &last, sizeof last);
    s->format->list(s, (struct selection){after, 0, UINT64_MAX, SCAN_BATCH, TABLE_REGISTERS, false}, &rows);
    EACH (const struct listed, row, rows) {
        array_add(&ids, SLICE_OF(row->id));
        if (ids.bytes == SCAN_BATCH * sizeof row->id)
            last = smaller(last, row->id);
    }
    *reply = buffer_join(array_slice(&ids), NO_BYTES);
    array_free(&rows);
    array_free(&ids);
    return after < last && doubt_overlaps(s, (struct doubt){TABLE_REGISTERS, after + 1, last}) ? E_BUSY : E_OK;
}

bool acceptor_has(struct store *s, uint64_t id, struct paxos_ballot accepted)
{
    struct stored r = load(s, id, false);
    return !in_doubt(s, id) && paxos_compare(r.acceptor.accepted, accepted) == 0;
}

bool acceptor_peek(struct store *s, uint64_t id, struct buffer **record, struct slice *value)
{
    const struct stored r = load(s, id, true);
    *record = r.record;
    *value = r.value;
    return !r.unreadable;
}

err_t acceptor_serve(struct store *s, const struct envelope *request, struct buffer **reply)
{
    struct paxos_ballot ballot;
    struct slice body = buffer_slice(request->body), returned = NO_BYTES;
    enum rpc_op op = request->header.op == RPC_READ_LEASED ? RPC_READ : request->header.op;
    uint64_t id = request->header.object;
    if (op == RPC_SCAN_REGISTERS)
        return scan(s, id, body, reply);
    if (!id || !slice_get(body, &ballot, sizeof ballot))
        return E_BAD_MESSAGE;
    if (ballot.round == UINT64_MAX && op != RPC_PURGE) /* it has no next ballot to promise */
        return E_BAD_MESSAGE;
    const struct register_state *state = state_of(s, id);
    if (op == RPC_READ && state->id == id && !paxos_compare(ballot, state->acceptor.accepted) && !in_doubt(s, id) &&
        !is_void(s, state->acceptor)) {
        *reply = buffer_join(SLICE_OF(state->acceptor), NO_BYTES);
        return E_OK;
    }
    bool reader_lacks_value = op == RPC_READ && !acceptor_has(s, id, ballot);
    struct stored r = load(s, id, reader_lacks_value || op == RPC_PREPARE || op == RPC_RESTORE || op == RPC_PEEK);
    err_t err = E_OK;
    if (s->failed) {
        err = E_IO;
    } else if (op == RPC_PEEK) {
        returned = r.value;
    } else if (op == RPC_ADOPT) {
        if (in_doubt(s, id))
            err = adopt(s, &r, ballot, slice_from(body, sizeof ballot));
        else
            err = E_CONFLICT;
    } else if (in_doubt(s, id)) {
        err = E_BUSY;
    } else {
        err = vote(s, op, &r, ballot, slice_from(body, sizeof ballot), &returned);
    }
    *reply = buffer_join(SLICE_OF(r.acceptor), returned);
    buffer_drop(r.record);
    return err;
}
