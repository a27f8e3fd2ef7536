/* Repairs one object.
 *
 * 1. A copy that was just made, or that is to replace another, counts only after it was read back and verified.
 * 2. The local copy is dropped last, once every target replica has one that counts.
 * 3. A failure is counted and the sweep goes on. */
#include "heal/sweep.h"
#include "quorum/chunk.h"
#include "snapshots/versions.h"

#define NOTED_MAX 1024u

struct noted {
    enum table table;
    uint64_t id;
};

/* The objects of a batch that one other store should have. */
struct comparison {
    struct member member;
    struct array items; /* struct compared */
    size_t answered;
    struct call call;
};

struct sweep sweep_begin(struct fs *fs)
{
    const struct member *member = members_on_node(&fs->ring->target, fs->node);
    member = member ? member : members_on_node(&fs->ring->current, fs->node);
    return (struct sweep){.fs = fs, .store = member ? member->store : 0, .epoch = fs->ring->epoch};
}

void sweep_end_batch(struct sweep *s)
{
    owner_free(&s->owner);
}

err_t sweep_ask(const struct sweep *s, enum rpc_op op, uint64_t object, struct slice body, struct buffer **reply)
{
    struct rpc_header header = {.op = (uint8_t)op, .epoch = s->epoch, .store = s->store, .object = object};
    return replica_call(s->fs, header, body, reply);
}

uint32_t sweep_own_replica(const struct sweep *s, uint64_t id)
{
    struct placement placement = ring_place(s->fs->ring, id);
    for (uint32_t i = 0; i < placement.count; i++)
        if (placement.replicas[i].store == s->store)
            return 1u << i;
    return 0;
}

static void note_unreadable_register(struct sweep *s, uint64_t id)
{
    struct paxos_ballot none = {0};
    s->damaged++;
    s->unreadable++;
    if (s->fs->sweep.gives_up && sweep_ask(s, RPC_READ, id, SLICE_OF(none), NULL) == E_CORRUPT)
        doubt_add(s->fs->replica.store, (struct doubt){TABLE_REGISTERS, id, id});
}

static void visit_register(struct sweep *s, uint64_t id)
{
    struct value *value;
    bool complete;
    struct paxos_ballot any = {s->epoch, UINT64_MAX, UINT64_MAX};
    err_t err = register_repair(s->fs, id, &value, &complete);
    s->incomplete += !complete;
    s->failed += err != E_OK;
    if (err == E_CORRUPT)
        note_unreadable_register(s, id);
    if (err)
        return;
    if (!sweep_own_replica(s, id)) {
        if (complete && sweep_ask(s, RPC_PURGE, id, SLICE_OF(any), NULL) != E_OK)
            s->incomplete++;
    } else if (!ring_changing(s->fs->ring) && (s->collects_registers || !value->payload.bytes)) {
        collect_register(s->fs, value);
    }
    value_drop(value);
}

/* Returns the replicas that answered E_OK. `lacking`, unless NULL, gets those that have no good copy. */
static uint32_t ask_replicas(struct sweep *s, enum rpc_op op, uint64_t id, struct buffer *body, uint32_t replicas,
                             uint32_t *lacking)
{
    struct fanout f;
    fanout_begin(&f, s->fs, op, id, body);
    fanout_send(&f, f.header.epoch == s->epoch ? replicas : 0);
    fanout_wait_all(&f);
    uint32_t good = fanout_with(&f, E_OK);
    if (lacking)
        *lacking = fanout_with(&f, E_NOT_FOUND) | fanout_with(&f, E_CORRUPT);
    fanout_end(&f);
    return good;
}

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

/* False if there is no good copy. */
static bool replicate_chunk(struct sweep *s, uint64_t id)
{
    struct buffer *chunk;
    struct paxos_config config = ring_place(s->fs->ring, id).config;
    uint32_t own = sweep_own_replica(s, id), target = config.target, lacking;
    bool moves = !own || config.current != target;
    uint32_t corrupt = s->scrubs && sweep_ask(s, RPC_VERIFY, id, NO_BYTES, NULL) == E_CORRUPT ? own : 0;
    uint32_t good = ask_replicas(s, moves ? RPC_VERIFY : RPC_HAS, id, NULL, target, &lacking) & ~corrupt;
    if ((lacking |= corrupt)) {
        err_t err = good_copy(s, id, &chunk);
        if (err == E_CORRUPT || err == E_NOT_FOUND)
            return err == E_NOT_FOUND;
        uint32_t stored = err ? 0 : ask_replicas(s, RPC_PUT, id, chunk, lacking, NULL);
        uint32_t verified = ask_replicas(s, RPC_VERIFY, id, NULL, stored, NULL);
        s->fs->sweep.progress.repaired += (uint64_t)__builtin_popcount(verified);
        s->refused += verified != lacking;
        good |= verified;
    }
    bool complete = !(target & ~good);
    s->incomplete += !complete || (!own && sweep_ask(s, RPC_DELETE, id, NO_BYTES, NULL) != E_OK);
    s->failed += !paxos_is_quorum((struct paxos_config){target, target}, good);
    return true;
}

static err_t check_owner(struct sweep *s, const struct chunk_header *chunk, bool *is_garbage)
{
    err_t err = chunk->inode == s->unreadable_owner ? E_IO : collect_chunk(s->fs, chunk, &s->owner, is_garbage);
    if (err == E_IO)
        s->unreadable_owner = chunk->inode;
    return err;
}

/* The others may have deleted a chunk that has no good copy. A file is damaged only if its inode, read afterwards,
 * still names the chunk. If that cannot be told now, a later pass decides. */
static void judge_lost_chunk(struct sweep *s, const struct chunk_header *chunk, bool *is_garbage)
{
    sweep_end_batch(s);
    err_t err = check_owner(s, chunk, is_garbage);
    if (!err || err == E_CORRUPT || err == E_NOT_FOUND) {
        s->damaged += !*is_garbage;
    } else if (err != E_BUSY) {
        s->incomplete++;
        s->refused++;
    }
}

/* A chunk whose inode cannot be read is kept, and copied like any other. So is an uncommitted one of an open file. */
static void visit_chunk(struct sweep *s, const struct chunk_header *chunk)
{
    bool is_garbage = false;
    if (check_owner(s, chunk, &is_garbage) == E_BUSY && chunk_is_version(chunk)) {
        fs_release_versions(s->fs);
        return;
    }
    if (!is_garbage && !replicate_chunk(s, chunk->id))
        judge_lost_chunk(s, chunk, &is_garbage);
    if (!is_garbage)
        return;
    s->fs->sweep.progress.collected++;
    s->incomplete += sweep_ask(s, RPC_DELETE, chunk->id, NO_BYTES, NULL) != E_OK;
}

void visit(struct sweep *s, enum table table, const struct listed *object)
{
    if (table == TABLE_CHUNKS)
        visit_chunk(s, &object->head.chunk);
    else
        visit_register(s, object->id);
    s->fs->sweep.progress.visited++;
}

static struct comparison *comparison_with(struct array *comparisons, const struct member *member)
{
    EACH (struct comparison, c, *comparisons) {
        if (c->member.store == member->store)
            return c;
    }
    struct comparison c = {.member = *member};
    return array_add(comparisons, SLICE_OF(c));
}

static void compare(struct sweep *s, enum table table, struct slice listed, struct array *comparisons)
{
    struct event answered = {0};
    EACH (const struct listed, object, listed) {
        struct placement placement = ring_place(s->fs->ring, object->id);
        struct compared item = {.id = object->id};
        if (table == TABLE_REGISTERS)
            item.accepted = object->head.acceptor.accepted;
        for (uint32_t i = 0; i < placement.count; i++)
            if (placement.replicas[i].store != s->store)
                array_add(&comparison_with(comparisons, &placement.replicas[i])->items, SLICE_OF(item));
    }
    EACH (struct comparison, c, *comparisons) {
        struct rpc_header header = {.op = RPC_COMPARE, .epoch = s->epoch, .store = c->member.store, .object = table};
        struct buffer *body = buffer_join(array_slice(&c->items), NO_BYTES);
        rpc_start(s->fs, &c->call, &answered, c->member.node, header, body);
        buffer_drop(body);
    }
    uint64_t deadline = host_now() + RPC_PATIENCE;
    EACH (struct comparison, c, *comparisons) {
        rpc_wait(&c->call, deadline);
        rpc_cancel(s->fs, &c->call);
    }
}

/* Takes the object's answers. `silent` gets the replicas that gave none. Returns those that have it. */
static uint32_t take_answers(struct sweep *s, struct array *comparisons, const struct placement *placement,
                             uint32_t *silent)
{
    uint32_t same = *silent = 0;
    for (uint32_t i = 0; i < placement->count; i++) {
        uint8_t answer = true;
        if (placement->replicas[i].store != s->store) {
            struct comparison *c = comparison_with(comparisons, &placement->replicas[i]);
            if (c->call.err || !slice_get(slice_from(buffer_slice(c->call.reply), c->answered++), &answer, 1))
                answer = false;
            *silent |= (uint32_t)(c->call.err && c->call.err != E_NOT_SUPPORTED) << i; /* release 0.2 cannot compare */
        }
        same |= (uint32_t)(answer != 0) << i;
    }
    return same;
}

void visit_differing(struct sweep *s, enum table table, struct slice listed)
{
    struct array comparisons = {0};
    if (s->fs->ring->epoch == s->epoch)
        compare(s, table, listed, &comparisons);
    EACH (const struct listed, object, listed) {
        if (s->fs->ring->epoch != s->epoch)
            break;
        struct placement placement = ring_place(s->fs->ring, object->id);
        uint32_t silent, same = take_answers(s, &comparisons, &placement, &silent);
        bool stays = placement.config.current == placement.config.target && sweep_own_replica(s, object->id);
        if (!stays || (same | silent) != placement.config.target || !paxos_is_quorum(placement.config, same))
            visit(s, table, object);
        else
            s->incomplete += silent != 0;
    }
    EACH (struct comparison, c, comparisons) {
        rpc_end(s->fs, &c->call);
        array_free(&c->items);
    }
    array_free(&comparisons);
}

/* A fetch rewrites the bad copies that it meets, and it tries the local one first. */
static void mend(struct fs *fs, struct noted noted)
{
    struct buffer *chunk = NULL;
    struct value *value = NULL;
    bool complete;
    if (noted.table == TABLE_CHUNKS)
        chunk_fetch(fs, noted.id, &chunk);
    else if (register_repair(fs, noted.id, &value, &complete) == E_CORRUPT && !fs->sweep.unreadable)
        sweep_request(fs, SWEEP_FULL); /* which reports it */
    buffer_drop(chunk);
    value_drop(value);
}

static void mend_task(struct fs *fs)
{
    for (;; pause_for(SECOND / 4)) {
        while (!fs->sweep.noted.bytes)
            host_wait(&fs->sweep.damage, DEADLINE_NEVER);
        for (size_t i = 0; fs->ring && i < fs->sweep.noted.bytes / sizeof(struct noted); i++)
            mend(fs, ((const struct noted *)fs->sweep.noted.at)[i]);
        if (fs->ring)
            array_free(&fs->sweep.noted);
    }
}

void sweep_note_damage(struct fs *fs, uint32_t table, uint64_t id)
{
    struct noted noted = {table, id};
    EACH (const struct noted, known, fs->sweep.noted) {
        if (known->table == table && known->id == id)
            return;
    }
    if (fs->sweep.noted.bytes < NOTED_MAX * sizeof noted)
        array_add(&fs->sweep.noted, SLICE_OF(noted));
    if (!fs->sweep.mends)
        host_spawn(fs, mend_task);
    fs->sweep.mends = true;
    host_wake(&fs->sweep.damage);
}
