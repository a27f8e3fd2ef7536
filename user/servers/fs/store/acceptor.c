/* The Paxos acceptor: one row of the index for each register. */
#include "store/store.h"

/* Followed by the accepted value. */
struct PACKED register_row {
    uint64_t checksum; /* of the rest, seeded with the id */
    struct paxos_acceptor acceptor;
};

struct stored {
    uint64_t id;
    struct buffer *row; /* NULL if there is none */
    struct paxos_acceptor acceptor;
    struct slice value;
};

static uint64_t row_checksum(const struct buffer *row, uint64_t id)
{
    return checksum(slice_from(buffer_slice(row), sizeof(uint64_t)), id);
}

/* Most reads only validate a directory that the reader has cached. The states of such registers stay in memory, because
 * their rows are scattered over an index that is far larger than its page cache. */
static struct register_state *state_of(const struct store *s, uint64_t id)
{
    return &s->states[checksum(SLICE_OF(id), 0) % s->state_count];
}

static void change_row(struct store *s, enum statement statement, uint64_t id, struct slice row)
{
    struct register_state *state = state_of(s, id);
    if (state->id == id)
        state->id = 0;
    index_change(s, statement, id, row, 0);
}

static struct stored load(struct store *s, uint64_t id)
{
    struct register_row head = {.acceptor.promised = s->totals.floor};
    struct buffer *row = index_query(s, SQL_REGISTER_GET, id);
    if (row && (!slice_get(buffer_slice(row), &head, sizeof head) || head.checksum != row_checksum(row, id)))
        s->failed = s->corrupt = true;
    return (struct stored){id, row, head.acceptor, slice_from(buffer_slice(row), sizeof head)};
}

static err_t save(struct store *s, const struct stored *r, struct slice value, bool use_reserve)
{
    if ((!r->row || value.bytes > r->value.bytes) && !space_index_has_room(s, use_reserve))
        return E_FULL;
    struct register_row head = {.acceptor = r->acceptor};
    struct buffer *row = buffer_join(SLICE_OF(head), value);
    ((struct register_row *)row->data)->checksum = row_checksum(row, r->id);
    change_row(s, SQL_REGISTER_PUT, r->id, buffer_slice(row));
    buffer_drop(row);
    s->totals.registers += !r->row;
    return E_OK;
}

/* The floor keeps the row's promise, so a delayed accept cannot bring an old value back. */
static void purge(struct store *s, const struct stored *r, struct paxos_ballot ballot)
{
    if (!r->row || paxos_compare(r->acceptor.accepted, ballot) > 0)
        return;
    if (paxos_compare(r->acceptor.promised, s->totals.floor) > 0)
        s->totals.floor = r->acceptor.promised;
    change_row(s, SQL_REGISTER_DELETE, r->id, NO_BYTES);
    s->totals.registers--;
}

err_t acceptor_serve(struct store *s, const struct envelope *request, struct buffer **reply)
{
    struct paxos_ballot ballot;
    struct slice body = buffer_slice(request->body), returned = NO_BYTES;
    enum rpc_op op = request->header.op;
    if (op == RPC_SCAN_REGISTERS) {
        *reply = index_query(s, SQL_REGISTER_SCAN, request->header.object);
        return E_OK;
    }
    if (!slice_get(body, &ballot, sizeof ballot))
        return E_BAD_MESSAGE;
    struct register_state *state = state_of(s, request->header.object);
    if (op == RPC_READ && state->id && state->id == request->header.object &&
        !paxos_compare(ballot, state->acceptor.accepted)) {
        *reply = buffer_join(SLICE_OF(state->acceptor), NO_BYTES);
        return E_OK;
    }
    struct stored r = load(s, request->header.object);
    err_t err = E_OK;
    if (op == RPC_READ) {
        if (paxos_compare(ballot, r.acceptor.accepted))
            returned = r.value;
        else if (r.row)
            *state = (struct register_state){r.id, r.acceptor};
    } else if (op == RPC_PREPARE) {
        err = paxos_prepare(&r.acceptor, ballot) ? save(s, &r, r.value, true) : E_CONFLICT;
        returned = err ? NO_BYTES : r.value;
    } else if (op == RPC_ACCEPT || op == RPC_ACCEPT_GROWTH) {
        struct slice value = slice_from(body, sizeof ballot);
        err = paxos_accept(&r.acceptor, ballot) ? save(s, &r, value, op == RPC_ACCEPT) : E_CONFLICT;
    } else if (op == RPC_PURGE) {
        purge(s, &r, ballot);
    } else {
        err = E_NOT_SUPPORTED;
    }
    *reply = buffer_join(SLICE_OF(r.acceptor), returned);
    buffer_drop(r.row);
    return err;
}
