/* Fetches what the store may have forgotten, after which it votes again.
 *
 * 1. A new epoch begins after the doubt arose. Every replica that answers in it has closed the earlier ones. The
 *    promises that the store forgot are therefore void, and no change that it half accepted can still complete.
 * 2. The other members list the range. A register that was chosen is on one of them, unless that one has forgotten it
 *    too; it then refuses to list it.
 * 3. For each register, the replicas that answer must include one of every majority. The store takes the newest of
 *    their values in place of its own. Its own may be one that was deleted long ago.
 * 4. If that is impossible, the range stays in doubt. Only `fs abandon` makes the store settle for the newest value
 *    that it can find. A store that is the only replica does so by itself. */
#include "heal/sweep.h"
#include "quorum/chunk.h"
#include "quorum/lease.h"
#include "store/drives.h"

struct batch {
    struct doubt range; /* `last` shrinks to where all lists are complete */
    struct array ids;   /* ordered */
    bool complete, member_is_down;
    bool skipped_member; /* one may be down for chunks, of which any copy will do */
};

static void add_id(struct array *ids, uint64_t id)
{
    size_t position = 0;
    EACH (const uint64_t, known, *ids) {
        if (*known == id)
            return;
        position += *known < id ? sizeof id : 0;
    }
    array_insert(ids, position, SLICE_OF(id));
}

static void add_list(struct batch *b, struct slice list, size_t row_bytes, size_t id_offset)
{
    uint64_t id = 0;
    for (size_t at = 0; slice_get(slice_from(list, at + id_offset), &id, sizeof id); at += row_bytes)
        add_id(&b->ids, id);
    if (list.bytes >= SCAN_BATCH * row_bytes)
        b->range.last = smaller(b->range.last, id);
}

static void list_member(struct sweep *s, const struct member *member, struct batch *b)
{
    struct call call;
    struct event answered = {0};
    bool chunks = b->range.table == TABLE_CHUNKS;
    struct rpc_header header = {.op = chunks ? RPC_SCAN_CHUNKS : RPC_SCAN_REGISTERS,
                                .epoch = s->epoch,
                                .store = member->store,
                                .object = b->range.first - 1};
    struct buffer *last = buffer_join(SLICE_OF(b->range.last), NO_BYTES);
    rpc_start(s->fs, &call, &answered, member->node, header, last);
    err_t err = rpc_wait(&call, host_now() + RPC_PATIENCE);
    if (!err || err == E_BUSY)
        add_list(b, buffer_slice(call.reply), chunks ? sizeof(struct chunk_header) : sizeof(struct packed_id),
                 chunks ? offsetof(struct chunk_header, id) : 0);
    if (err && chunks && !b->skipped_member && member->store != s->store &&
        members_replicas(&s->fs->roster->current) > 2) {
        b->skipped_member = true;
    } else {
        b->complete &= !err || (err == E_BUSY && member->store == s->store);
        b->member_is_down |= err && err != E_BUSY;
    }
    rpc_end(s->fs, &call);
    buffer_drop(last);
}

static void list_batch(struct sweep *s, struct batch *b)
{
    list_member(s, &(struct member){.store = s->store, .node = (uint16_t)s->fs->node}, b);
    for (uint32_t i = 0; i < s->fs->roster->current.count; i++) {
        struct member member = s->fs->roster->current.at[i];
        if (member.store != s->store && !member.abandoned)
            list_member(s, &member, b);
    }
    while (b->ids.bytes && ((uint64_t *)b->ids.at)[b->ids.bytes / sizeof(uint64_t) - 1] > b->range.last)
        b->ids.bytes -= sizeof(uint64_t);
}

static struct paxos_ballot accepted_in(const struct buffer *reply)
{
    struct paxos_acceptor acceptor = {0};
    slice_get(buffer_slice(reply), &acceptor, sizeof acceptor);
    return acceptor.accepted;
}

/* `own` and the result are replies to a read; NULL stands for an absent register. */
static err_t choose(struct sweep *s, const struct fanout *read, struct buffer *own, struct buffer **chosen)
{
    uint32_t self = sweep_own_replica(s, read->header.object), current = read->placement.config.current;
    ASSERT(s->fs->roster->epoch == s->epoch); /* rule 1 */
    uint32_t answered = fanout_with(read, E_OK), unknown = current & ~answered;
    bool certain = current && 2 * __builtin_popcount(unknown) <= __builtin_popcount(current);
    *chosen = NULL;
    if (!self)
        return E_OK;
    if (!certain && current & ~self && !s->drive->sweep.gives_up)
        return E_IO;
    if (!certain && buffer_slice(own).bytes > sizeof(struct paxos_acceptor))
        *chosen = own;
    for (uint32_t i = 0; i < read->placement.count; i++)
        if (answered >> i & 1 && paxos_compare(accepted_in(read->calls[i].reply), accepted_in(*chosen)) > 0)
            *chosen = read->calls[i].reply;
    return E_OK;
}

/* Leaves `adoption` alone if the store has that value already. */
static err_t start_adoption(struct sweep *s, struct fanout *read, struct call *adoption)
{
    struct paxos_ballot none = {0};
    struct buffer *own, *chosen;
    uint64_t id = read->header.object;
    fanout_wait_all(read);
    TRY(sweep_ask(s, RPC_PEEK, id, SLICE_OF(none), &own));
    err_t err = E_STALE_FENCE;
    if (s->fs->roster->epoch == s->epoch)
        err = choose(s, read, own, &chosen);
    if (!err) {
        struct paxos_ballot ballot = accepted_in(chosen);
        struct slice value = slice_from(buffer_slice(chosen), sizeof(struct paxos_acceptor));
        if (paxos_compare(ballot, accepted_in(own)) || own->bytes != sizeof(struct paxos_acceptor) + value.bytes) {
            struct rpc_header header = {.op = RPC_ADOPT, .epoch = s->epoch, .store = s->store, .object = id};
            struct buffer *body = buffer_join(SLICE_OF(ballot), value);
            rpc_start(s->fs, adoption, &read->answered, s->fs->node, header, body);
            buffer_drop(body);
            s->drive->sweep.progress.repaired++;
        }
    }
    buffer_drop(own);
    return err;
}

static err_t refetch_registers(struct sweep *s, struct slice ids)
{
    struct paxos_ballot none = {0};
    size_t count = ids.bytes / sizeof(uint64_t);
    struct fanout *reads = allocate(count * sizeof *reads);
    struct call *adoptions = allocate(count * sizeof *adoptions);
    err_t err = E_OK;
    for (size_t i = 0; i < count; i++) {
        uint64_t id = ((const uint64_t *)ids.at)[i];
        uint32_t self = sweep_own_replica(s, id);
        fanout_begin(&reads[i], s->fs, RPC_READ, id, buffer_join(SLICE_OF(none), NO_BYTES));
        fanout_send(&reads[i], self ? fanout_all(&reads[i]) & ~self : 0);
    }
    for (size_t i = 0; i < count && !err; i++)
        err = start_adoption(s, &reads[i], &adoptions[i]);
    for (size_t i = 0; i < count; i++) {
        err_t stored = rpc_wait(&adoptions[i], host_now() + PATIENCE);
        if (!err)
            err = stored;
        rpc_end(s->fs, &adoptions[i]);
        fanout_end(&reads[i]);
    }
    release(reads);
    release(adoptions);
    return err;
}

static err_t refetch_chunk(struct sweep *s, uint64_t id)
{
    struct buffer *chunk;
    if (!sweep_own_replica(s, id) || sweep_ask(s, RPC_HAS, id, NO_BYTES, NULL) == E_OK)
        return E_OK;
    err_t err = chunk_fetch(s->fs, id, &chunk);
    if (err) /* deleted, or never committed: the stores that have it will find out */
        return err == E_NOT_FOUND || err == E_CORRUPT ? E_OK : err;
    err = sweep_ask(s, RPC_PUT, id, buffer_slice(chunk), NULL);
    buffer_drop(chunk);
    if (err)
        return err;
    return sweep_ask(s, RPC_VERIFY, id, NO_BYTES, NULL);
}

static err_t refetch_objects(struct sweep *s, const struct batch *b)
{
    s->drive->sweep.progress.visited += b->ids.bytes / sizeof(uint64_t);
    if (b->range.table == TABLE_REGISTERS)
        return refetch_registers(s, array_slice(&b->ids));
    EACH (const uint64_t, id, b->ids) {
        TRY(refetch_chunk(s, *id));
    }
    return E_OK;
}

/* Goes on past a batch that fails, unless all the others would fail too. */
static err_t refetch_range(struct sweep *s, struct doubt range, uint32_t doubts_raised)
{
    struct store *store = s->drive->replica.store;
    for (;;) {
        struct batch b = {.range = range, .complete = true};
        list_batch(s, &b);
        bool gives_up = s->drive->sweep.gives_up;
        err_t err = E_IO;
        if (b.complete || gives_up)
            err = refetch_objects(s, &b);
        array_free(&b.ids);
        if (store->doubts_raised != doubts_raised || s->fs->roster->epoch != s->epoch)
            return E_AGAIN;
        ASSERT(b.range.first == range.first && b.range.last <= range.last); /* no other doubt may be removed */
        if (!err || (gives_up && range.table == TABLE_CHUNKS))
            doubt_remove(store, b.range);
        if (b.member_is_down && !gives_up)
            return E_IO;
        if (b.range.last == range.last)
            return E_OK;
        range.first = b.range.last + 1;
    }
}

err_t refetch(struct drive *drive)
{
    struct fs *fs = drive->fs;
    struct store *store = drive->replica.store;
    struct store_state state = store->state;
    uint32_t doubts_raised = store->doubts_raised;
    drive->sweep.refetch_stuck &= state.doubt_count > 0;
    if (!state.doubt_count)
        return E_OK;
    if (drive->sweep.fenced_doubts != doubts_raised &&
        doubt_overlaps(store, (struct doubt){TABLE_REGISTERS, 0, UINT64_MAX}))
        TRY(lease_fence_others(fs));
    drive->sweep.fenced_doubts = doubts_raised;
    struct sweep s = sweep_begin(drive);
    err_t err = E_OK;
    for (uint32_t i = 0; i < state.doubt_count && !err; i++)
        err = refetch_range(&s, state.doubts[i], doubts_raised);
    sweep_ask(&s, RPC_SYNC, 0, NO_BYTES, NULL);
    if (err == E_AGAIN)
        return err;
    if (!store->state.doubt_count)
        host_log(fs, "the store has fetched what it had lost, and votes again");
    else if (!drive->sweep.refetch_stuck)
        host_log_error(fs, "the store has lost data and waits for the other replicas; see `fs status`");
    drive->sweep.refetch_stuck = store->state.doubt_count > 0;
    return drive->sweep.refetch_stuck ? E_IO : E_OK;
}
