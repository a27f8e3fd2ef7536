/* The Paxos proposer. It runs a batch of proposals in step: all send a phase's requests before any waits for replies.
 *   - A server has one proposal at a time for each register, so it never uses a ballot for two values.
 *   - The round of a new ballot is a multiple of OVERTAKE_ROUNDS, and that of a next ballot never is. So a new ballot
 *     differs from all that other servers have derived from this one's (handover.c).
 *   - An accept needs a quorum's promise for its ballot, unless nobody else writes the id.
 *   - A first write that others may repeat is sent once, and they use higher ballots. So it cannot overwrite them.
 *   - A program's change is sent only in an epoch in which the node's lease was confirmed.
 *   - A change that a snapshot has overtaken is first made impossible, like one that conflicts, and then begun anew.
 *     A joint change that any epoch has overtaken is made impossible too, and ends as a conflict.
 *   - The history tells whether a value was chosen only until 15 other servers have followed. So a proposal that was
 *     outbid after it had sent its value reads the history at once, and does not queue until it knows the outcome.
 *     If it is outbid again and again, it keeps its claim and goes to the head of the queue.
 *   - A proposal that was outbid, and then finds that another change was chosen, ends without an accept.
 *   - Any other proposal that was outbid queues for its next attempt. It does not queue while its server holds another
 *     place, since the places would be out of order. */
#include "quorum/register.h"
#include "quorum/chunk.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "quorum/lease.h"
#include "quorum/queues.h"
#include "store/drives.h"

/* A challenger skips at least this many rounds to overtake a proposer that keeps using its next ballot. */
#define OVERTAKE_ROUNDS 4096u

/* Marks a register for which this server is proposing. */
struct claim {
    struct claim *next;
    uint64_t id;
    bool lacks_quorum;
    uint64_t answered_at; /* when a quorum last did */
};

/* The versions that a batch stores. */
struct saving {
    struct fs *fs;
    struct uploads uploads;
};

enum phase { PHASE_NONE, PHASE_PREPARE, PHASE_ACCEPT };

/* Must not move while a phase is in flight. */
struct proposal {
    struct fs *fs;
    uint64_t id;
    const struct value *expected; /* NULL: only make the newest value chosen */
    struct buffer *encoded;       /* the new value */
    struct paxos_change change;
    struct conditions conditions;
    struct queue_places *places; /* as in struct swap */
    struct versioning versioning;
    bool unused_id, has_missed_cut;
    bool was_outbid;          /* by a ballot or an epoch, in its last phase, among a quorum that answers */
    bool was_rejected;        /* the same by any replica. The phase may then have ended before a slow one answered */
    bool has_promises;        /* from the prepare phase of this attempt */
    bool was_answered;        /* a quorum has voted in its last attempt, if only to reject it */
    bool lacks_marks;         /* its last quorum of votes was of no use for that reason */
    bool has_rivals;          /* it was outbid in any phase */
    bool follows;             /* another one in its batch */
    bool is_applied;          /* a later value has shown that the new one was chosen */
    uint32_t sent;            /* accepts of the new value whose outcome is unknown */
    struct paxos_ballot only; /* as in struct swap */
    err_t (*check)(void *);   /* as in register_create_again, or NULL */
    void *context;
    enum paxos_decision decision;
    struct value *chosen;
    err_t err; /* E_AGAIN: it needs another attempt */
    struct claim claim;
    enum phase phase; /* whose requests are in flight */
    struct paxos_ballot ballot;
    struct fanout requests;
};

/* A read may bring back the value that this server has written meanwhile. */
static void inherit_promise(struct fs *fs, struct value *value)
{
    struct value *cached = register_cached(fs, value->id);
    if (cached && paxos_compare(cached->ballot, value->ballot) == 0) {
        value->promised = cached->promised;
        value->promised_at = cached->promised_at;
        value->is_taken = cached->is_taken;
        cached->promised = false;
    }
    value->is_wanted = cached && cached->is_wanted;
    value_drop(cached);
}

static err_t remember(struct fs *fs, uint64_t id, struct paxos_ballot ballot, struct slice encoded, struct value **out)
{
    struct value *value = value_of_bytes(encoded);
    value->id = id;
    value->ballot = ballot;
    if (!paxos_history_decode(&value->history, encoded.at, encoded.bytes) ||
        !fs->versioning->decode(slice_from(value->encoded, paxos_history_bytes(&value->history)), value)) {
        value_drop(value);
        return E_CORRUPT;
    }
    inherit_promise(fs, value);
    register_cache(fs, value);
    *out = value;
    return E_OK;
}

err_t register_learn(struct fs *fs, uint64_t id, struct paxos_ballot ballot, struct slice encoded, struct value **value)
{
    struct paxos_history history;
    if (!paxos_history_decode(&history, encoded.at, encoded.bytes))
        return E_CORRUPT;
    fs->registers->round = larger(fs->registers->round, paxos_next(ballot).round);
    *value = register_cached(fs, id);
    if (*value && (*value)->history.version >= history.version)
        return E_OK;
    value_drop(*value);
    return remember(fs, id, ballot, encoded, value);
}

/* Also raises this server's round above the promises in the replies. */
static struct paxos_votes count_votes(const struct fanout *f)
{
    struct paxos_votes votes = {0};
    uint32_t granted = fanout_with(f, E_OK), rejected = fanout_with(f, E_CONFLICT);
    for (uint32_t i = 0; i < f->placement.count; i++) {
        struct paxos_acceptor acceptor;
        if (!((granted | rejected) >> i & 1) || !slice_get(buffer_slice(f->calls[i].reply), &acceptor, sizeof acceptor))
            continue;
        f->fs->registers->round = larger(f->fs->registers->round, acceptor.promised.round);
        votes.voters |= granted & 1u << i;
        votes.accepted[i] = acceptor.accepted;
    }
    return votes;
}

static struct slice value_in_reply(const struct fanout *f, uint32_t replica)
{
    return slice_from(buffer_slice(f->calls[replica].reply), sizeof(struct paxos_acceptor));
}

struct paxos_ballot register_new_ballot(struct fs *fs)
{
    fs->registers->round = (fs->registers->round / OVERTAKE_ROUNDS + 2) * OVERTAKE_ROUNDS;
    return (struct paxos_ballot){fs->roster->epoch, fs->registers->round, fs->incarnation};
}

static void begin_phase(struct proposal *p, enum phase phase, enum rpc_op op, struct paxos_ballot ballot,
                        struct slice encoded)
{
    ASSERT(p->phase == PHASE_NONE);
    p->phase = phase;
    p->has_promises &= phase == PHASE_ACCEPT;
    p->ballot = ballot;
    fanout_begin(&p->requests, p->fs, op, p->id, buffer_join(SLICE_OF(ballot), encoded));
    p->requests.is_repeated_without_marks = p->expected != NULL;
    if (p->follows && phase == PHASE_ACCEPT)
        p->requests.header.err = IN_SAME_STEP;
    fanout_send(&p->requests, fanout_all(&p->requests));
}

static void end_phase(struct proposal *p)
{
    const struct fanout *f = &p->requests;
    const uint32_t granted = fanout_with(f, E_OK),
                   rejected = fanout_with(f, E_CONFLICT) | fanout_with(f, E_STALE_FENCE);
    p->was_rejected = rejected != 0;
    /* A store can reject an epoch without a working disk. One that lags behind or has failed before may have none. */
    uint32_t doubtful = fanout_with(f, E_STALE_FENCE);
    if (f->header.epoch != p->fs->roster->epoch)
        doubtful &= fanout_suspects(f);
    p->was_answered = p->has_promises || paxos_is_quorum(f->placement.config, (granted | rejected) & ~doubtful);
    p->was_outbid = rejected && !paxos_is_quorum(f->placement.config, granted) &&
                    (p->was_answered || paxos_is_quorum(f->placement.config, granted | rejected | fanout_expected(f)));
    p->has_promises = p->phase == PHASE_PREPARE && paxos_is_quorum(f->placement.config, granted);
    p->has_rivals |= p->was_outbid;
    fanout_end(&p->requests);
    p->phase = PHASE_NONE;
}

static bool misses_epoch(const struct fs *fs, struct conditions conditions)
{
    return conditions.joint_epoch && conditions.joint_epoch != fs->roster->epoch;
}

static bool misses_cut(const struct proposal *p)
{
    const struct roster *roster = p->fs->roster;
    if (misses_epoch(p->fs, p->conditions))
        return true;
    return p->versioning.is_bound && (roster->snapshots.pending || roster_cut(roster) != p->versioning.cut);
}

static err_t begin_accept(struct proposal *p, struct paxos_ballot ballot, struct slice encoded)
{
    if (ballot.epoch != p->fs->roster->epoch)
        return E_AGAIN;
    bool own = p->decision == PAXOS_PROPOSE;
    if (own && p->conditions.lease && !lease_is_confirmed(p->fs, p->conditions.lease))
        return E_AGAIN;
    ASSERT(!own || !misses_cut(p));
    if (own)
        p->sent++;
    p->fs->registers->round = larger(p->fs->registers->round, paxos_next(ballot).round);
    leases_give_up(p->fs, p->id);
    begin_phase(p, PHASE_ACCEPT, own && p->conditions.growth ? RPC_ACCEPT_GROWTH : RPC_ACCEPT, ballot, encoded);
    return E_OK;
}

/* Blocks. Reads and repairs go on without marks, since those need the cluster's quorum. */
static err_t await_votes(struct proposal *p)
{
    struct paxos_acceptor vote = {.promised = p->ballot};
    if (p->phase == PHASE_ACCEPT)
        vote.accepted = p->ballot;
    TRY(fanout_wait_quorum(&p->requests));
    p->lacks_marks = fanout_outlast_rollback(&p->requests, vote) != E_OK && p->expected;
    return p->lacks_marks ? E_AGAIN : E_OK;
}

/* Blocks. If the register has been purged, only this tells that the change did not take effect. */
static bool all_rejected(struct fanout *f)
{
    if (fanout_with(f, E_CONFLICT) && (fanout_with(f, E_CONFLICT) | fanout_expected(f)) == fanout_all(f))
        fanout_wait_responsive(f, host_now() + fanout_patience(f));
    return fanout_with(f, E_CONFLICT) == fanout_all(f);
}

/* Blocks. */
static err_t finish_accept(struct proposal *p)
{
    struct slice encoded = slice_from(buffer_slice(p->requests.body), sizeof p->ballot);
    err_t err = await_votes(p);
    if (err && p->decision == PAXOS_PROPOSE && all_rejected(&p->requests))
        p->sent--;
    count_votes(&p->requests);
    if (!err)
        err = remember(p->fs, p->id, p->ballot, encoded, &p->chosen);
    if (!err) {
        p->chosen->promised = paxos_next(p->ballot).round % OVERTAKE_ROUNDS != 0;
        p->chosen->promised_at = host_now();
    }
    end_phase(p);
    return err;
}

/* Blocks. */
static err_t propose_on(struct proposal *p, struct paxos_ballot ballot, struct slice current)
{
    struct paxos_history history;
    if (!paxos_history_decode(&history, current.at, current.bytes))
        return E_CORRUPT;
    p->decision = PAXOS_APPLIED;
    if (p->expected && !p->is_applied)
        p->decision = paxos_decide(&history, &p->expected->history, p->change, p->sent > 0);
    if (p->check && p->decision == PAXOS_PROPOSE)
        TRY(p->check(p->context));
    p->has_missed_cut = p->decision == PAXOS_PROPOSE && misses_cut(p);
    if (p->has_missed_cut)
        p->decision = PAXOS_CONFLICT;
    return begin_accept(p, ballot, p->decision == PAXOS_PROPOSE ? buffer_slice(p->encoded) : current);
}

/* Paxos may go on from any quorum of promises. A half-finished change of an earlier epoch may be that of a fenced node,
 * so a quorum that agrees on an older value is preferred. */
static uint32_t voter_to_follow(struct fanout *f, struct paxos_votes votes)
{
    uint32_t newest = paxos_newest(&votes);
    if (votes.accepted[newest].epoch == f->header.epoch || paxos_agreeing(&votes, newest) == votes.voters)
        return newest;
    fanout_wait_responsive(f, host_now() + RPC_PATIENCE);
    votes = count_votes(f);
    for (uint32_t i = 0; i < f->placement.count; i++)
        if (votes.voters >> i & 1 && paxos_is_quorum(f->placement.config, paxos_agreeing(&votes, i)))
            return i;
    return paxos_newest(&votes);
}

/* A value is only ever built on a chosen one. So any replica's value that is two versions beyond the expected one tells
 * which change was chosen in between, even if it is never chosen itself. So does the next version, if a quorum has it.
 */
static enum paxos_decision outcome_in_replies(const struct proposal *p, const struct fanout *f, bool trusts_quorum)
{
    const struct paxos_votes votes = count_votes(f);
    for (uint32_t i = 0; i < f->placement.count; i++) {
        struct paxos_history history;
        if (!(votes.voters >> i & 1) || paxos_compare(votes.accepted[i], p->expected->ballot) <= 0)
            continue;
        const struct slice value = value_in_reply(f, i);
        const bool is_chosen = trusts_quorum && paxos_is_quorum(f->placement.config, paxos_agreeing(&votes, i));
        if (!paxos_history_decode(&history, value.at, value.bytes) ||
            history.version < p->expected->history.version + (is_chosen ? 1 : 2))
            continue;
        const enum paxos_decision outcome = paxos_decide(&history, &p->expected->history, p->change, p->sent > 0);
        if (outcome != PAXOS_UNKNOWN)
            return outcome;
    }
    return PAXOS_UNKNOWN;
}

/* A change that has lost needs no accept phase. That phase would leave it the promise, but not among rivals. The
 * voters have outlasted a rollback, so their quorum can be trusted. */
static bool has_lost_to_rivals(const struct proposal *p)
{
    return p->has_rivals && p->expected && !p->is_applied &&
           outcome_in_replies(p, &p->requests, true) == PAXOS_CONFLICT;
}

/* Blocks, and then begins the accept phase. */
static err_t finish_prepare(struct proposal *p)
{
    struct fanout *f = &p->requests;
    err_t err = await_votes(p);
    struct paxos_votes votes = count_votes(f);
    if (!err && !votes.voters)
        err = E_CORRUPT;
    if (!err && has_lost_to_rivals(p))
        err = E_CONFLICT;
    struct buffer *reply = err ? NULL : buffer_hold(f->calls[voter_to_follow(f, votes)].reply);
    end_phase(p);
    if (!err) {
        p->claim.lacks_quorum = false;
        err = propose_on(p, p->ballot, slice_from(buffer_slice(reply), sizeof(struct paxos_acceptor)));
    }
    buffer_drop(reply);
    return err;
}

/* Many writers may have overtaken an old promise. If a replica is silent, only the history would then tell what
 * became of the accept, and it may no longer do so. */
static bool may_use_promise(const struct value *value)
{
    if (value->history.count > PAXOS_WRITERS_MAX / 2 && host_now() > value->promised_at + HEDGE_DELAY)
        return false;
    return value->promised;
}

/* The prepare phase is not needed for an id that nobody else writes, or with a promise left from the last accept. */
static err_t try_one_phase(struct proposal *p)
{
    if (p->check || misses_cut(p))
        return E_AGAIN;
    if (p->unused_id)
        return begin_accept(p, p->only.epoch ? p->only : register_new_ballot(p->fs), buffer_slice(p->encoded));
    struct value *cached = p->expected ? register_cached(p->fs, p->id) : NULL;
    err_t err = E_AGAIN;
    if (cached && cached->history.version > p->expected->history.version) {
        err = E_CONFLICT;
    } else if (cached && may_use_promise(cached) && value_same(cached, p->expected)) {
        cached->promised = false;
        err = begin_accept(p, paxos_next(cached->ballot), buffer_slice(p->encoded));
    }
    value_drop(cached);
    return err;
}

/* A prepare phase shares the flush of the batch's accepts. */
static err_t begin_first_attempt(struct proposal *p)
{
    const err_t err = try_one_phase(p);
    if (err != E_AGAIN || p->only.epoch)
        return err;
    begin_phase(p, PHASE_PREPARE, RPC_PREPARE, register_new_ballot(p->fs), NO_BYTES);
    return E_OK;
}

static struct claim **find_claim(struct fs *fs, uint64_t id)
{
    struct claim **link = &fs->registers->claims;
    while (*link && (*link)->id != id)
        link = &(*link)->next;
    return link;
}

bool register_is_claimed(struct fs *fs, uint64_t id)
{
    return *find_claim(fs, id) != NULL;
}

bool registers_lack_quorum(const struct fs *fs)
{
    const struct claim *claim = fs->registers->claims;
    while (claim && !claim->lacks_quorum)
        claim = claim->next;
    return claim != NULL;
}

static err_t check_lease(const struct proposal *p, bool always, uint64_t deadline)
{
    uint32_t lease = p->conditions.lease;
    if (lease && (always || !lease_is_confirmed(p->fs, lease)))
        return lease_confirm(p->fs, lease, deadline);
    return E_OK;
}

/* When a quorum has last answered a proposal of this server for the register, or 0. */
static uint64_t quorum_answered_at(struct fs *fs, uint64_t id)
{
    const struct claim *claim = *find_claim(fs, id);
    struct value *cached = register_cached(fs, id);
    const uint64_t at = larger(claim ? claim->answered_at : 0, cached ? cached->promised_at : 0);
    value_drop(cached);
    return at;
}

/* Blocks. False if the deadline has passed behind a proposal that lacks a quorum. Each answer of one puts it off. */
static bool await_unclaimed(struct fs *fs, const struct proposal *batch, size_t count, uint64_t *deadline)
{
    for (size_t i = 0; i < count;) {
        const uint64_t id = batch[i++].id;
        if (!register_is_claimed(fs, id))
            continue;
        if (host_now() >= *deadline && (*find_claim(fs, id))->lacks_quorum)
            return false;
        host_wait(&fs->registers->unclaimed, larger(*deadline, host_now() + NS_PER_S));
        *deadline = larger(*deadline, quorum_answered_at(fs, id) + PATIENCE);
        i = 0;
    }
    return true;
}

/* Blocks. All or none, so that two batches cannot wait for each other. False as for await_unclaimed. */
static bool claim_all(struct fs *fs, struct proposal *batch, size_t count, uint64_t *deadline)
{
    if (!await_unclaimed(fs, batch, count, deadline))
        return false;
    for (struct proposal *p = batch; p < batch + count; p++) {
        struct claim **link = find_claim(fs, p->id);
        ASSERT(!*link);
        p->claim = (struct claim){.id = p->id};
        *link = &p->claim;
    }
    return true;
}

static void unclaim_all(struct fs *fs, const struct proposal *batch, size_t count)
{
    for (const struct proposal *p = batch; p < batch + count; p++) {
        struct claim **link = find_claim(fs, p->id);
        if (*link == &p->claim)
            *link = p->claim.next;
    }
    host_wake(&fs->registers->unclaimed);
}

/* Blocks. Needs no ballot. An applied change still takes another attempt, which waits for the voters' marks. */
static err_t read_outcome(struct proposal *p)
{
    const struct paxos_ballot none = {0};
    struct fanout f;
    ASSERT(p->expected && p->sent);
    fanout_begin(&f, p->fs, RPC_READ, p->id, buffer_join(SLICE_OF(none), NO_BYTES));
    fanout_send(&f, fanout_all(&f));
    (void)fanout_wait_quorum(&f);
    const enum paxos_decision outcome = outcome_in_replies(p, &f, false);
    fanout_end(&f);
    if (outcome != PAXOS_UNKNOWN)
        p->sent = 0;
    p->is_applied = outcome == PAXOS_APPLIED;
    return outcome == PAXOS_CONFLICT ? E_CONFLICT : E_AGAIN;
}

/* Blocks briefly. Whether its accept is still undecided then, as while a store waits for a read lease to end. */
static bool is_held_up(struct proposal *p)
{
    struct fanout *f = &p->requests;
    for (;;) {
        const uint32_t granted = fanout_with(f, E_OK);
        if (paxos_is_quorum(f->placement.config, granted) || (granted | fanout_pending(f)) != f->sent)
            return false;
        if (host_now() >= f->started + HEDGE_DELAY)
            return true;
        host_wait(&f->answered, f->started + HEDGE_DELAY);
    }
}

/* Blocks. Returns whether a proposal needs another attempt. An accept that is held up is finished last. Other servers
 * could otherwise use and purge a register of the batch before this one has seen its voters' marks. */
static bool finish_attempt(struct proposal *batch, size_t count)
{
    bool again = false;
    for (struct proposal *p = batch; p < batch + count; p++)
        if (p->phase == PHASE_PREPARE)
            p->err = finish_prepare(p);
    for (struct proposal *p = batch; p < batch + count; p++)
        if (count > 1 && p->phase == PHASE_ACCEPT && !is_held_up(p))
            p->err = finish_accept(p);
    for (struct proposal *p = batch; p < batch + count; p++) {
        if (p->phase == PHASE_ACCEPT)
            p->err = finish_accept(p);
        if (p->err == E_AGAIN && p->only.epoch)
            p->err = E_IO;
        if (p->err == E_AGAIN && p->was_outbid && p->sent && !p->unused_id)
            p->err = read_outcome(p);
        again |= p->err == E_AGAIN;
    }
    return again;
}

static bool changes_foreign_value(const struct proposal *p)
{
    return p->expected && p->expected->history.count && p->expected->history.changes[0].writer != p->fs->node;
}

/* Blocks. Leaves a rival the time for its two phases. It may have a quorum where this server has none. */
static void give_way(const struct proposal *p, bool has_quorum)
{
    uint64_t phase = rpc_quorum_patience(p->fs, p->id);
    if (has_quorum)
        phase = smaller(phase, host_now() - p->requests.started);
    pause_for(host_random() % (4 * phase + 1));
}

/* Blocks. The time in the queue does not count, since the queue is left if no majority answers. */
static bool await_front(const struct proposal *p, struct retry *retry, struct queue_places *places)
{
    const uint64_t began_at = host_now();
    const bool is_next = queues_await_front(p->fs, places, p->id);
    if ((is_next || p->was_answered) && !p->lacks_marks)
        retry->deadline += host_now() - began_at;
    return is_next;
}

/* Blocks. To be outbid among a quorum is no reason to give up, unless the quorum's votes would not count. */
static bool await_next_attempt(struct proposal *batch, size_t count, struct retry *retry, struct queue_places *places)
{
    bool is_contended = true, has_progress = true, is_next = false;
    for (struct proposal *p = batch; p < batch + count; p++) {
        const bool has_quorum = p->err != E_AGAIN || p->was_outbid;
        if (has_quorum || !p->was_rejected)
            p->claim.lacks_quorum = !has_quorum;
        is_contended &= has_quorum;
        has_progress &= p->err != E_AGAIN || (p->was_outbid && p->was_answered && !p->lacks_marks);
    }
    if (has_progress) {
        retry->deadline = host_now() + PATIENCE;
        for (struct proposal *p = batch; p < batch + count; p++)
            p->claim.answered_at = host_now();
    }
    const bool may_queue = is_contended && count == 1 && !queues_has_others(batch->fs, places);
    if (may_queue && !batch->sent) {
        unclaim_all(batch->fs, batch, count); /* the server at the front may need the claim, or the promise */
        is_next = await_front(batch, retry, places);
        if (!claim_all(batch->fs, batch, count, &retry->deadline))
            return false;
    } else if (retry->attempts > 1) {
        places->is_starved |= may_queue;
        is_next = may_queue && await_front(batch, retry, places);
        if (!is_next)
            give_way(batch, is_contended);
    }
    /* The rivals' rounds rise during a pause, so a ballot just above the known ones would be rejected each time. */
    batch->fs->registers->round += (uint64_t)OVERTAKE_ROUNDS << 2 * smaller(retry->attempts, 6);
    return is_next || retry_again(retry); /* a pause at the front would delay the others */
}

/* Blocks. An attempt that begins shortly before the deadline gets only the time that a working quorum needs. */
static err_t begin_next_attempt(struct proposal *p, uint64_t deadline)
{
    TRY(check_lease(p, false, deadline));
    begin_phase(p, PHASE_PREPARE, RPC_PREPARE, register_new_ballot(p->fs), NO_BYTES);
    const uint64_t answered_by = host_now() + 2 * rpc_quorum_patience(p->fs, p->id);
    p->requests.quorum_until = smaller(p->requests.quorum_until, larger(deadline, answered_by));
    return E_OK;
}

/* Blocks. Sets each proposal's `err`, and skips those that have one. */
static void propose(struct fs *fs, struct proposal *batch, size_t count, uint64_t started)
{
    struct retry retry = {.deadline = started + PATIENCE};
    struct proposal *end = batch + count, *p;
    struct queue_places own_places = {0}, *places = batch->places ? batch->places : &own_places;
    for (p = batch; p < end; p++) /* before the claim, since the node may wait long for its lease */
        if (!p->err)
            p->err = check_lease(p, changes_foreign_value(p), retry.deadline);
    if (!claim_all(fs, batch, count, &retry.deadline)) {
        for (p = batch; p < end; p++)
            if (!p->err)
                p->err = E_IO;
        return;
    }
    for (p = batch; p < end; p++)
        if (!p->err)
            p->err = begin_first_attempt(p);
    while (finish_attempt(batch, count) && await_next_attempt(batch, count, &retry, places))
        for (p = batch; p < end; p++)
            if (p->err == E_AGAIN)
                p->err = begin_next_attempt(p, retry.deadline);
    for (p = batch; p < end; p++)
        if (p->err == E_AGAIN)
            p->err = E_IO;
    unclaim_all(fs, batch, count);
    queues_leave(fs, &own_places);
}

static void begin_change(struct fs *fs, const struct swap *swap, struct proposal *p)
{
    static const struct value nothing;
    p->fs = fs;
    p->id = swap->expected ? swap->expected->id : swap->id;
    p->expected = swap->expected ? swap->expected : &nothing;
    p->unused_id = !swap->expected;
    p->only = swap->only;
    p->conditions = swap->conditions;
    p->places = swap->places;
    p->change = (struct paxos_change){fs->node, fs_token(fs)};
    if (p->conditions.joint_epoch)
        p->change.writer |= WRITER_OF_JOINT;
    struct paxos_history history = paxos_history_extend(&p->expected->history, p->change);
    if (!p->err)
        p->versioning = fs->versioning->plan(fs, swap);
    array_insert(&p->versioning.prefix, 0, (struct slice){&history, paxos_history_bytes(&history)});
    p->encoded = buffer_join(array_slice(&p->versioning.prefix), swap->payload);
    array_free(&p->versioning.prefix);
}

/* If the value is already overwritten, the caller gets it under a ballot that no replica has. */
static err_t take_result(const struct proposal *p, struct value **result)
{
    struct paxos_history history = paxos_history_extend(&p->expected->history, p->change);
    TRY(p->err);
    if (p->decision >= PAXOS_CONFLICT)
        return p->decision == PAXOS_CONFLICT ? E_CONFLICT : E_IO;
    if (!paxos_same_value(&p->chosen->history, &history))
        return remember(p->fs, p->id, register_new_ballot(p->fs), buffer_slice(p->encoded), result);
    *result = value_hold(p->chosen);
    return E_OK;
}

/* Blocks. */
static err_t prepare_for_snapshots(struct fs *fs, const struct swap *swap)
{
    if (swap->expected && swap->expected->snapshot)
        return E_READ_ONLY;
    if (!fs->roster->snapshots.epochs || (!fs->versioning->sees(swap) && !swap->conditions.has_cut))
        return E_OK;
    TRY(fs_reserve_ids(fs));
    return fs->versioning->await_cut(fs);
}

static err_t await_versions(void *context)
{
    struct saving *saving = context;
    return uploads_wait(saving->fs, &saving->uploads);
}

/* Blocks. The version shares a flush with the prepare phase, which a new epoch needs anyway. */
static void save_version(struct proposal *p, struct saving *saving)
{
    p->check = await_versions;
    p->context = saving;
    uploads_add(p->fs, &saving->uploads, buffer_hold(p->versioning.chunk));
}

/* Blocks. */
static void end_change(struct proposal *p, struct swap *swap)
{
    const struct buffer *version = p->versioning.chunk;
    swap->result = NULL;
    swap->err = take_result(p, &swap->result);
    swap->is_undecided = !p->err && p->decision == PAXOS_UNKNOWN;
    if (version && (swap->err == E_CONFLICT || (swap->err && !p->sent && !p->is_applied)))
        reaper_add(p->fs,
                   (struct garbage){.kind = GARBAGE_CHUNKS, .id = ((const struct chunk_header *)version->data)->id});
    value_drop(p->chosen);
    buffer_drop(p->encoded);
    buffer_drop(p->versioning.chunk);
    if (swap->err == E_CONFLICT && p->has_missed_cut)
        register_swap_many(p->fs, swap, 1);
}

void register_swap_many(struct fs *fs, struct swap *swaps, size_t count)
{
    if (!count)
        return;
    struct proposal *batch = allocate(count * sizeof *batch);
    struct saving saving = {fs, {.is_impatient = true}}; /* the caller may be the reaper */
    err_t err = E_OK;
    for (size_t i = 0; i < count && !err; i++)
        err = prepare_for_snapshots(fs, &swaps[i]);
    for (size_t i = 0; i < count; i++) {
        batch[i].err = err;
        batch[i].follows = i > 0;
        if (!err && swaps[i].conditions.has_cut && swaps[i].conditions.cut != roster_cut(fs->roster))
            batch[i].err = E_CONFLICT;
        if (!err && misses_epoch(fs, swaps[i].conditions))
            batch[i].err = E_CONFLICT;
        begin_change(fs, &swaps[i], &batch[i]);
    }
    for (size_t i = 0; i < count; i++)
        if (batch[i].versioning.chunk)
            save_version(&batch[i], &saving);
    propose(fs, batch, count, host_now());
    saving.uploads.err = E_INTERRUPTED; /* no proposal needs a version that is not durable by now */
    (void)await_versions(&saving);
    for (size_t i = 0; i < count; i++)
        end_change(&batch[i], &swaps[i]);
    release(batch);
}

static err_t swap_one(struct fs *fs, struct swap swap, struct value **result)
{
    register_swap_many(fs, &swap, 1);
    if (result && !swap.err)
        *result = swap.result;
    else
        value_drop(swap.result);
    return swap.err;
}

err_t register_swap(struct fs *fs, const struct value *expected, struct slice payload, struct conditions conditions,
                    struct value **result)
{
    return swap_one(fs, (struct swap){.expected = expected, .payload = payload, .conditions = conditions}, result);
}

err_t register_create(struct fs *fs, uint64_t id, struct slice payload, struct conditions conditions,
                      struct value **result)
{
    return swap_one(fs, (struct swap){.id = id, .payload = payload, .conditions = conditions}, result);
}

err_t register_create_again(struct fs *fs, struct swap first, err_t (*check)(void *), void *context)
{
    struct proposal p = {.check = check, .context = context};
    struct value *result = NULL;
    fs->registers->round = larger(fs->registers->round, first.only.round);
    first.only = (struct paxos_ballot){0};
    first.conditions.is_unseen = true; /* the first attempt may have come before a snapshot */
    begin_change(fs, &first, &p);
    propose(fs, &p, 1, host_now());
    err_t err = take_result(&p, &result);
    value_drop(result);
    value_drop(p.chosen);
    buffer_drop(p.encoded);
    return err;
}

static err_t settle(struct fs *fs, uint64_t id, uint64_t started, struct value **value)
{
    struct proposal p = {.fs = fs, .id = id};
    propose(fs, &p, 1, started);
    *value = p.chosen;
    return p.err;
}

static void begin_read(struct fanout *f, struct fs *fs, uint64_t id, const struct value *known, enum rpc_op op)
{
    const struct leased_read body = {known ? known->ballot : (struct paxos_ballot){0}, fs->incarnation};
    fanout_begin(f, fs, op, id, buffer_join(op == RPC_READ ? SLICE_OF(body.known) : SLICE_OF(body), NO_BYTES));
    while (!paxos_is_quorum(f->placement.config, f->sent) && fanout_send_next(f))
        continue;
}

/* E_AGAIN unless a quorum agrees. */
static err_t take_agreed(struct fanout *f, struct value *known, struct value **value)
{
    struct paxos_votes votes = count_votes(f);
    for (uint32_t i = 0; i < f->placement.count; i++) {
        if (!(votes.voters >> i & 1) || !paxos_is_quorum(f->placement.config, paxos_agreeing(&votes, i)))
            continue;
        if (!known || paxos_compare(known->ballot, votes.accepted[i]) != 0)
            return remember(f->fs, f->header.object, votes.accepted[i], value_in_reply(f, i), value);
        *value = value_hold(known);
        return E_OK;
    }
    return E_AGAIN;
}

/* Asks the nearest quorum, then everybody. E_AGAIN: no quorum agrees, or none answers. */
static err_t await_agreement(struct fanout *f, struct value *known, struct value **value)
{
    while (fanout_wait(f, f->started + fanout_patience(f)))
        continue;
    err_t err = take_agreed(f, known, value);
    if (err != E_AGAIN)
        return err;
    fanout_send(f, fanout_all(f));
    (void)fanout_wait_quorum(f);
    const uint64_t deadline = host_now() + fanout_patience(f);
    do
        err = take_agreed(f, known, value);
    while (err == E_AGAIN && fanout_expected(f) && fanout_wait(f, deadline));
    return err;
}

/* All nodes may have met one disagreement, and each that ran Paxos would renew it for the others. So a server draws
 * lots, with a chance that doubles, and reads again if it loses. E_AGAIN: it is to run Paxos. */
static err_t await_others_paxos(const struct fanout *first, struct value *known, struct value **value)
{
    struct fs *fs = first->fs;
    err_t err = E_AGAIN;
    for (uint32_t chance = 1; err == E_AGAIN && host_now() < first->started + PATIENCE / 2; chance *= 2) {
        struct fanout again;
        if (host_random() % host_node_count(fs) < chance)
            break;
        begin_read(&again, fs, first->header.object, known, RPC_READ);
        err = await_agreement(&again, known, value);
        fanout_end(&again);
    }
    return err;
}

/* Runs Paxos only if no quorum agrees. */
static err_t finish_read(struct fanout *f, struct value *known, struct value **value)
{
    err_t err = await_agreement(f, known, value);
    if (err == E_AGAIN && f->header.epoch != f->fs->roster->epoch && fanout_with(f, E_STALE_FENCE))
        return register_read(f->fs, f->header.object, value); /* all clients may meet the new epoch at once */
    if (err == E_AGAIN && paxos_is_quorum(f->placement.config, fanout_with(f, E_OK)))
        err = await_others_paxos(f, known, value);
    if (err != E_AGAIN)
        return err;
    return settle(f->fs, f->header.object, f->started, value);
}

static uint32_t replicas_with(const struct fanout *f, struct paxos_ballot ballot)
{
    const struct paxos_votes votes = count_votes(f);
    uint32_t replicas = 0;
    for (uint32_t i = 0; i < f->placement.count; i++)
        replicas |= (uint32_t)(paxos_compare(votes.accepted[i], ballot) == 0) << i;
    return replicas & votes.voters;
}

static err_t read_many(struct fs *fs, const uint64_t *ids, size_t count, bool uses_leases, struct value **values)
{
    const struct lease_moment now = uses_leases ? leases_now(fs) : (struct lease_moment){0};
    struct fanout *reads = NULL;
    for (size_t i = 0; i < count; i++) {
        values[i] = register_cached(fs, ids[i]);
        if (uses_leases && values[i] && leases_cover(fs, values[i], now))
            continue;
        if (!reads)
            reads = allocate(count * sizeof *reads);
        begin_read(&reads[i], fs, ids[i], values[i], uses_leases ? RPC_READ_LEASED : RPC_READ);
    }
    err_t err = E_OK;
    for (size_t i = 0; reads && i < count; i++) {
        struct value *known = values[i];
        if (!reads[i].fs)
            continue;
        values[i] = NULL;
        if (!err)
            err = finish_read(&reads[i], known, &values[i]);
        if (uses_leases && values[i])
            leases_take(&reads[i], replicas_with(&reads[i], values[i]->ballot), now, values[i]);
        value_drop(known);
        fanout_end(&reads[i]);
    }
    release(reads);
    return err;
}

err_t register_read_many(struct fs *fs, const uint64_t *ids, size_t count, struct value **values)
{
    return read_many(fs, ids, count, false, values);
}

err_t register_read_leased(struct fs *fs, const uint64_t *ids, size_t count, struct value **values)
{
    return read_many(fs, ids, count, true, values);
}

err_t register_read(struct fs *fs, uint64_t id, struct value **value)
{
    return register_read_many(fs, &id, 1, value);
}

static void begin_survey(struct fs *fs, uint64_t id, struct fanout *f)
{
    begin_read(f, fs, id, NULL, RPC_READ);
    fanout_send(f, fanout_all(f));
}

bool register_reaches_majority(struct fs *fs, uint64_t id)
{
    struct fanout f;
    begin_survey(fs, id, &f);
    const bool reaches = fanout_wait_quorum(&f) == E_OK || fanout_with(&f, E_STALE_FENCE);
    fanout_end(&f);
    return reaches;
}

static uint32_t finish_survey(struct fanout *f)
{
    fanout_wait_all(f);
    struct paxos_votes votes = count_votes(f);
    return votes.voters ? paxos_agreeing(&votes, paxos_newest(&votes)) : 0;
}

uint32_t register_survey(struct fs *fs, uint64_t id, struct fanout *f)
{
    begin_survey(fs, id, f);
    return finish_survey(f);
}

uint32_t register_find_copies(struct fs *fs, uint64_t id, struct fanout *f)
{
    const uint32_t newest = register_survey(fs, id, f);
    if (!newest)
        return 0;
    const struct slice value = value_in_reply(f, (uint32_t)__builtin_ctz(newest));
    uint32_t same = 0;
    for (uint32_t i = 0; i < f->placement.count; i++)
        if (fanout_with(f, E_OK) >> i & 1 && slices_equal(value_in_reply(f, i), value))
            same |= 1u << i;
    return same;
}

err_t register_read_final(struct fs *fs, uint64_t id, uint32_t epoch, struct value **value)
{
    struct fanout f;
    ASSERT(fs->roster->epoch >= epoch);
    begin_survey(fs, id, &f);
    (void)fanout_wait_quorum(&f);
    fanout_wait_responsive(&f, host_now() + fanout_patience(&f));
    const struct paxos_votes votes = count_votes(&f);
    const bool is_unanimous = votes.voters == fanout_all(&f) && paxos_agreeing(&votes, 0) == votes.voters;
    const err_t err = take_agreed(&f, NULL, value);
    fanout_end(&f);
    if (!err && (is_unanimous || (*value)->ballot.epoch >= epoch))
        return E_OK;
    if (!err)
        value_drop(*value);
    return settle(fs, id, host_now(), value);
}

/* A replica whose value is unreadable gets it from one that accepted the same ballot. Returns whether one did. */
static bool restore_unreadable(const struct fanout *survey)
{
    bool restored = false;
    struct paxos_votes votes = count_votes(survey);
    for (uint32_t bad = 0; bad < survey->placement.count; bad++) {
        struct paxos_acceptor acceptor;
        if (!(fanout_with(survey, E_CORRUPT) >> bad & 1) ||
            !slice_get(buffer_slice(survey->calls[bad].reply), &acceptor, sizeof acceptor))
            continue;
        for (uint32_t i = 0; i < survey->placement.count; i++) {
            struct fanout f;
            if (!(votes.voters >> i & 1) || paxos_compare(votes.accepted[i], acceptor.accepted) != 0)
                continue;
            fanout_begin(&f, survey->fs, RPC_RESTORE, survey->header.object,
                         buffer_join(SLICE_OF(acceptor.accepted), value_in_reply(survey, i)));
            fanout_send(&f, f.header.epoch == survey->header.epoch ? 1u << bad : 0);
            fanout_wait_responsive(&f, f.started + RPC_PATIENCE);
            restored |= fanout_with(&f, E_OK) != 0;
            if (fanout_with(&f, E_OK) != 0)
                survey->fs->drives[0].sweep.progress.repaired++;
            fanout_end(&f);
            break;
        }
    }
    return restored;
}

/* The replicas that accepted the ballot or a later one. */
static uint32_t not_behind(const struct fanout *survey, struct paxos_ballot ballot)
{
    struct paxos_votes votes = count_votes(survey);
    uint32_t replicas = 0;
    for (uint32_t i = 0; i < survey->placement.count; i++)
        replicas |= (uint32_t)(paxos_compare(votes.accepted[i], ballot) >= 0) << i;
    return replicas & votes.voters;
}

/* E_AGAIN: a replica that answered lacks the value. */
static err_t survey_for_repair(struct fs *fs, uint64_t id, struct value **agreed, bool *complete)
{
    struct fanout f;
    uint32_t newest = register_survey(fs, id, &f);
    if (restore_unreadable(&f)) {
        fanout_end(&f);
        newest = register_survey(fs, id, &f);
    }
    uint32_t readable = fanout_with(&f, E_OK), unreadable = fanout_with(&f, E_CORRUPT);
    err_t err = E_AGAIN;
    if (!paxos_is_quorum(f.placement.config, readable))
        err = (readable | unreadable) == fanout_all(&f) ? E_CORRUPT : E_IO;
    else if (newest == readable && !unreadable)
        err = take_agreed(&f, NULL, agreed);
    *complete = !err && !(f.placement.config.target & ~newest);
    fanout_end(&f);
    return err;
}

err_t register_repair(struct fs *fs, uint64_t id, struct value **value, bool *complete)
{
    struct fanout f;
    *value = NULL;
    err_t err = survey_for_repair(fs, id, value, complete);
    if (err != E_AGAIN)
        return err;
    TRY(settle(fs, id, host_now(), value));
    fs->drives[0].sweep.progress.repaired++;
    register_survey(fs, id, &f); /* a busy register may have moved on, so the replicas need not agree */
    *complete = !(f.placement.config.target & ~not_behind(&f, (*value)->ballot));
    fanout_end(&f);
    return E_OK;
}

/* Ends the survey. */
static void purge_if_deleted(struct fanout *f)
{
    struct fs *fs = f->fs;
    struct value *value = NULL;
    uint32_t newest = finish_survey(f);
    bool unanimous = newest == fanout_all(f) && f->header.epoch == fs->roster->epoch && !roster_changing(fs->roster) &&
                     take_agreed(f, NULL, &value) == E_OK;
    fanout_end(f);
    if (unanimous && !value->payload.bytes && !fs->versioning->are_kept(fs->roster, value)) {
        fanout_begin(f, fs, RPC_PURGE, value->id, buffer_join(SLICE_OF(value->ballot), NO_BYTES));
        fanout_send(f, fanout_all(f));
        fanout_end(f);
    }
    value_drop(value);
}

void register_forget_many(struct fs *fs, const uint64_t *ids, size_t count)
{
    if (!count)
        return;
    struct fanout *surveys = allocate(count * sizeof *surveys);
    for (size_t i = 0; i < count; i++)
        begin_survey(fs, ids[i], &surveys[i]);
    for (size_t i = 0; i < count; i++)
        purge_if_deleted(&surveys[i]);
    release(surveys);
}

void register_forget(struct fs *fs, uint64_t id)
{
    register_forget_many(fs, &id, 1);
}
