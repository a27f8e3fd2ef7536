/* Repairs a batch of chunks. Each step streams over the whole batch: ask, copy, verify, drop.
 *
 * 1. A store answers a copy before it is durable, and flushes when it is first asked about one. The sender counts a
 *    copy only after the store has read it back.
 * 2. Before a store gives up a chunk, all target replicas read theirs back. That store sees to it, and so does the
 *    chunk's leader. One of the two is among the stores whose sweeps end a change of the roster. The replicas that
 *    stay read their own copies in any case, so that a lost store is not erased while it has the last good one.
 * 3. The local copy is dropped last, once every target replica has one that counts.
 * 4. A store keeps its copies until a change of the roster ends. In a change to fewer replicas, a full store would then
 *    never have space for the chunks that it has missed. So one replica of each chunk drops its *surplus* copy early,
 *    once all the others have read theirs back. Those are still a majority of the current replicas.
 * 5. A failure is counted and the sweep goes on. */
#include "files/history/versions.h"
#include "heal/sweep.h"
#include "quorum/chunk.h"
#include "store/drives.h"
#include "store/upkeep.h"

#define QUESTIONS_IN_FLIGHT 64u
#define TRANSFERS_IN_FLIGHT 8u

/* The sets are masks of the chunk's replicas. */
struct copies {
    const struct chunk_header *chunk;
    struct paxos_config config;
    uint32_t own, good, lacking, stored;
    uint32_t asked; /* in the next step */
    err_t source;   /* of good_copy */
    bool leads, is_surplus;
};

/* Prefers the local copy, which may be the only one and need not be on a replica. E_NOT_FOUND: it was deleted. */
static err_t good_copy(struct sweep *s, uint64_t id, struct buffer **chunk)
{
    err_t err = sweep_ask(s, RPC_GET, id, NO_BYTES, chunk);
    if (!err && chunk_is_valid(*chunk, id))
        return E_OK;
    buffer_drop(*chunk);
    if (err && err != E_CORRUPT)
        return err;
    err = chunk_fetch(s->fs, id, chunk);
    return err == E_NOT_FOUND ? E_CORRUPT : err;
}

/* ---- one step ---- */

struct question {
    struct copies *copies; /* NULL: none */
    struct fanout fanout;
};

static void begin_question(struct sweep *s, struct question *q, enum rpc_op op, struct buffer *body)
{
    ASSERT((op == RPC_PUT) == (body != NULL));
    fanout_begin(&q->fanout, s->fs, op, q->copies->chunk->id, body);
    q->fanout.header.err = op == RPC_HAS ? E_OK : IN_BACKGROUND;
    fanout_send(&q->fanout, sweep_check_epoch(s) ? 0 : q->copies->asked);
}

static void take_answers(struct copies *c, const struct fanout *f)
{
    if (f->header.op == RPC_PUT) {
        c->stored |= fanout_with(f, E_OK);
    } else {
        c->good = (c->good & ~c->asked) | fanout_with(f, E_OK);
        c->lacking |= fanout_with(f, E_NOT_FOUND) | fanout_with(f, E_CORRUPT);
    }
    c->asked = fanout_with(f, E_AGAIN);
}

/* A request's time runs from `answered_at`, when the one before it had all its answers. */
static void finish_question(struct sweep *s, struct question *q, uint64_t *answered_at)
{
    struct fanout *f = &q->fanout;
    for (struct retry retry = retry_for(PATIENCE); q->copies;) {
        f->started = larger(f->started, *answered_at);
        fanout_wait_all(f);
        if (!(fanout_pending(f) & q->copies->config.target))
            *answered_at = host_now();
        take_answers(q->copies, f);
        struct buffer *body = buffer_hold(f->body);
        fanout_end(f);
        if (q->copies->asked && retry_again(&retry))
            begin_question(s, q, f->header.op, buffer_hold(body));
        else
            q->copies = NULL;
        buffer_drop(body);
    }
}

static void ask_each(struct sweep *s, const struct array *batch, enum rpc_op op)
{
    const size_t window = op == RPC_HAS ? QUESTIONS_IN_FLIGHT : TRANSFERS_IN_FLIGHT;
    struct question *questions = allocate(window * sizeof *questions);
    uint64_t count = 0, answered_at = 0;
    EACH (struct copies, c, *batch) {
        struct buffer *body = NULL;
        if (!c->asked || sweep_check_epoch(s))
            continue;
        if (op == RPC_PUT) {
            c->source = good_copy(s, c->chunk->id, &body);
            if (c->source)
                continue;
        }
        struct question *q = &questions[count++ % window];
        finish_question(s, q, &answered_at);
        q->copies = c;
        begin_question(s, q, op, body);
    }
    for (size_t i = 0; i < window; i++)
        finish_question(s, &questions[count++ % window], &answered_at);
    release(questions);
}

/* ---- the batch ---- */

/* Whether the local copy is the one of rule 4. All stores choose the same: the first that the target lacks. */
static bool is_surplus(const struct sweep *s, const struct copies *c)
{
    const struct roster *roster = s->fs->roster;
    const uint32_t leaving = c->config.current & ~c->config.target;
    if (members_replicas(&roster->target) >= members_replicas(&roster->current) ||
        !members_find(&roster->target, s->store))
        return false;
    return c->own && c->own == (leaving & -leaving) && paxos_is_quorum(c->config, ~c->own);
}

static uint32_t other_replicas(const struct copies *c)
{
    return (c->config.current | c->config.target) & ~c->own;
}

static uint32_t copies_to_verify(const struct sweep *s, const struct copies *c)
{
    const uint32_t target = c->config.target;
    if (c->is_surplus)
        return c->good & other_replicas(c);
    if (!(c->own & target) || (c->leads && c->good & ~target))
        return c->good & target;
    const bool is_survivor = c->own & c->config.current && c->config.current != target;
    const bool is_source = c->lacking & target; /* which good_copy verifies */
    return s->scrubs || (is_survivor && !is_source) ? c->good & c->own : 0;
}

static void replicate(struct sweep *s, const struct array *batch)
{
    EACH (struct copies, c, *batch) {
        c->asked = c->config.target | (c->leads || c->is_surplus ? c->config.current : 0);
    }
    ask_each(s, batch, RPC_HAS);
    EACH (struct copies, c, *batch) {
        c->asked = copies_to_verify(s, c);
    }
    ask_each(s, batch, RPC_VERIFY);
    EACH (struct copies, c, *batch) {
        c->asked = c->lacking &= c->config.target;
    }
    ask_each(s, batch, RPC_PUT);
    EACH (struct copies, c, *batch) {
        c->asked = c->stored;
    }
    ask_each(s, batch, RPC_VERIFY);
}

static err_t check_owner(struct sweep *s, const struct chunk_header *chunk, bool *is_garbage)
{
    err_t err = E_IO;
    if (chunk->inode != s->unreadable_owner)
        err = collect_chunk(s->fs, chunk, &s->owner, is_garbage);
    if (err == E_IO)
        s->unreadable_owner = chunk->inode;
    if (*is_garbage) {
        s->fs->drives[0].sweep.progress.collected++;
        if (sweep_ask(s, RPC_DELETE, chunk->id, NO_BYTES, NULL) != E_OK)
            s->incomplete++;
    }
    return err;
}

/* The others may have deleted a chunk that has no good copy. A file is damaged only if its inode, read afterwards,
 * still names the chunk. If that cannot be told now, a later pass decides. */
static void judge_lost_chunk(struct sweep *s, const struct chunk_header *chunk)
{
    bool is_garbage = false;
    owner_free(&s->owner);
    err_t err = check_owner(s, chunk, &is_garbage);
    if (!err || err == E_CORRUPT || err == E_NOT_FOUND) {
        if (!is_garbage)
            s->damaged++;
    } else if (err != E_BUSY) {
        s->incomplete++;
        s->refused++;
    }
}

static void conclude(struct sweep *s, const struct copies *c)
{
    const uint32_t target = c->config.target;
    ASSERT(!sweep_check_epoch(s) && !(c->stored & ~target)); /* the masks mean nothing in another epoch */
    s->drive->sweep.progress.repaired += (uint64_t)__builtin_popcount(c->stored & c->good);
    if (c->source == E_CORRUPT) {
        judge_lost_chunk(s, c->chunk);
    } else if (!(target & ~c->good)) {
        const bool drops = !c->own || (c->is_surplus && !(other_replicas(c) & ~c->good));
        if (drops && sweep_ask(s, RPC_DELETE, c->chunk->id, NO_BYTES, NULL) != E_OK)
            s->incomplete++;
    } else if (sweep_ask(s, RPC_HAS, c->chunk->id, NO_BYTES, NULL) != E_NOT_FOUND) { /* or its writer has deleted it */
        s->incomplete++;
        if (c->lacking & ~c->good)
            s->refused++;
        if (!paxos_is_quorum((struct paxos_config){target, target}, c->good))
            s->failed++;
    }
}

/* A chunk whose inode cannot be read is kept, and copied like any other. So is an uncommitted one of an open file. */
static bool is_kept(struct sweep *s, const struct chunk_header *chunk)
{
    bool is_garbage = false;
    if (check_owner(s, chunk, &is_garbage) != E_BUSY || !chunk_is_version(chunk))
        return !is_garbage;
    s->fs->upkeep->release_versions(s->fs);
    return false;
}

void copies_repair(struct sweep *s, struct slice listed)
{
    struct array batch = {0};
    EACH (const struct listed, object, listed) {
        struct copies c = {.chunk = &object->head.chunk,
                           .config = rpc_place(s->fs, object->id).config,
                           .own = sweep_own_replica(s, object->id),
                           .leads = sweep_leads(s, object->id)};
        c.is_surplus = is_surplus(s, &c);
        if (!sweep_check_epoch(s) && is_kept(s, c.chunk))
            array_add(&batch, SLICE_OF(c));
    }
    if (batch.bytes)
        replicate(s, &batch);
    EACH (const struct copies, c, batch) {
        if (!sweep_check_epoch(s))
            conclude(s, c);
    }
    array_free(&batch);
    owner_free(&s->owner);
}
