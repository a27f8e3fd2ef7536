/* Repairs a batch of objects. Several tasks take its registers, so that they share round trips and flushes.
 *
 * 1. The local copy is dropped last, once every target replica has one.
 * 2. A failure is counted and the sweep goes on. */
#include "heal/sweep.h"
#include "quorum/chunk.h"
#include "store/drives.h"
#include "store/upkeep.h"

#define WORKERS_MIN      3u
#define WORKERS_MAX      31u
#define BYTES_PER_WORKER (16u << 20) /* of the drive's memory */

/* The tasks that help the sweep's own. */
struct crew {
    struct sweep *sweep;
    struct slice left; /* struct listed */
    uint32_t workers, busy;
    struct event work, done;
};

/* The objects of a batch that one other store should have. */
struct comparison {
    struct member member;
    struct array items; /* struct compared */
    size_t answered;
    struct call call;
};

/* Until the drive has mounted, its store is a guess. A request to that makes it try. */
static const struct member *member_in(const struct drive *drive, const struct members *members)
{
    const struct store *store = drive->replica.store;
    if (store && store->id)
        return members_find(members, store->id);
    return drives_missing(drive->fs, members);
}

struct sweep sweep_begin(struct drive *drive)
{
    struct fs *fs = drive->fs;
    const struct member *member = member_in(drive, &fs->roster->target);
    if (!member)
        member = member_in(drive, &fs->roster->current);
    const bool is_here = member && member->node == fs->node;
    return (struct sweep){.fs = fs, .drive = drive, .store = is_here ? member->store : 0, .epoch = fs->roster->epoch};
}

err_t sweep_check_epoch(const struct sweep *s)
{
    return s->fs->roster->epoch == s->epoch ? E_OK : E_STALE_FENCE;
}

err_t sweep_ask(const struct sweep *s, enum rpc_op op, uint64_t object, struct slice body, struct buffer **reply)
{
    struct rpc_header header = {.op = (uint8_t)op, .epoch = s->epoch, .store = s->store, .object = object};
    return replica_call(s->fs, header, body, reply);
}

uint32_t sweep_own_replica(const struct sweep *s, uint64_t id)
{
    struct placement placement = rpc_place(s->fs, id);
    for (uint32_t i = 0; i < placement.count; i++)
        if (placement.replicas[i].store == s->store)
            return 1u << i;
    return 0;
}

bool sweep_leads(const struct sweep *s, uint64_t id)
{
    const struct paxos_config config = rpc_place(s->fs, id).config;
    const uint32_t staying = config.current & config.target, candidates = staying ? staying : config.current;
    return sweep_own_replica(s, id) == (candidates & -candidates);
}

static void note_unreadable_register(struct sweep *s, uint64_t id)
{
    struct paxos_ballot none = {0};
    s->damaged++;
    s->unreadable++;
    if (s->drive->sweep.gives_up && sweep_ask(s, RPC_READ, id, SLICE_OF(none), NULL) == E_CORRUPT)
        doubt_add(s->drive->replica.store, (struct doubt){TABLE_REGISTERS, id, id});
}

static void visit_register(struct sweep *s, uint64_t id)
{
    ASSERT(!sweep_check_epoch(s));
    struct value *value;
    bool complete;
    struct paxos_ballot any = {s->epoch, UINT64_MAX, UINT64_MAX};
    err_t err = register_repair(s->fs, id, &value, &complete);
    if (!complete)
        s->incomplete++;
    if (err != E_OK)
        s->failed++;
    if (err == E_CORRUPT)
        note_unreadable_register(s, id);
    if (err)
        return;
    if (!sweep_own_replica(s, id)) {
        if (complete && sweep_ask(s, RPC_PURGE, id, SLICE_OF(any), NULL) != E_OK)
            s->incomplete++;
    } else if (!roster_changing(s->fs->roster) && (s->collects_registers || !value->payload.bytes)) {
        collect_register(s->fs, value);
    }
    value_drop(value);
}

static void visit_registers(struct sweep *s, struct slice *left)
{
    for (struct listed object; slice_get(*left, &object, sizeof object);) {
        *left = slice_from(*left, sizeof object);
        if (!sweep_check_epoch(s))
            visit_register(s, object.id);
    }
}

static void worker_task(struct fs *fs, void *argument)
{
    struct drive *drive = argument;
    for (struct crew *crew = drive->sweep.crew;; host_wait(&crew->work, DEADLINE_NEVER)) {
        crew->busy++;
        visit_registers(crew->sweep, &crew->left);
        crew->busy--;
        host_wake(&crew->done);
    }
}

static void share_registers(struct sweep *s, struct slice listed)
{
    struct crew *crew = s->drive->sweep.crew;
    const uint64_t most = smaller(larger(drive_memory_bytes(s->drive) / BYTES_PER_WORKER, WORKERS_MIN), WORKERS_MAX);
    if (!crew)
        crew = s->drive->sweep.crew = allocate(sizeof *crew);
    for (; crew->workers < smaller(most, listed.bytes / sizeof(struct listed) - 1); crew->workers++)
        host_spawn(s->fs, worker_task, s->drive);
    ASSERT(!crew->busy); /* no worker still uses the previous batch */
    crew->sweep = s;
    crew->left = listed;
    host_wake(&crew->work);
    visit_registers(s, &crew->left);
    while (crew->busy)
        host_wait(&crew->done, DEADLINE_NEVER);
}

void visit(struct sweep *s, enum table table, struct slice listed)
{
    if (table == TABLE_CHUNKS)
        copies_repair(s, listed);
    else if (s->is_audit || listed.bytes <= sizeof(struct listed))
        visit_registers(s, &listed);
    else
        share_registers(s, listed);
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
        struct placement placement = rpc_place(s->fs, object->id);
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
            *silent |= (uint32_t)(c->call.err != E_OK) << i;
        }
        same |= (uint32_t)(answer != 0) << i;
    }
    return same;
}

void visit_differing(struct sweep *s, enum table table, struct slice listed)
{
    struct array comparisons = {0}, differing = {0};
    if (s->fs->roster->epoch == s->epoch)
        compare(s, table, listed, &comparisons);
    EACH (const struct listed, object, listed) {
        if (s->fs->roster->epoch != s->epoch)
            break;
        struct placement placement = rpc_place(s->fs, object->id);
        uint32_t silent, same = take_answers(s, &comparisons, &placement, &silent);
        bool stays = placement.config.current == placement.config.target && sweep_own_replica(s, object->id);
        if (!stays || (same | silent) != placement.config.target || !paxos_is_quorum(placement.config, same))
            array_add(&differing, SLICE_OF(*object));
        else if (silent != 0)
            s->incomplete++;
    }
    EACH (struct comparison, c, comparisons) {
        rpc_end(s->fs, &c->call);
        array_free(&c->items);
    }
    array_free(&comparisons);
    visit(s, table, array_slice(&differing));
    array_free(&differing);
}

/* A full pass does that. */
static void report_unreadable(struct fs *fs, uint64_t id)
{
    EACH_DRIVE (drive, fs) {
        const struct sweep s = sweep_begin(drive);
        if (!drive->sweep.unreadable && sweep_own_replica(&s, id))
            sweep_request_in(drive, SWEEP_FULL);
    }
}

/* A fetch rewrites the bad copies that it meets, and it tries the local one first. */
static void mend(struct fs *fs, struct noted noted)
{
    struct buffer *chunk = NULL;
    struct value *value = NULL;
    bool complete;
    if (noted.table == TABLE_CHUNKS)
        chunk_fetch(fs, noted.id, &chunk);
    else if (register_repair(fs, noted.id, &value, &complete) == E_CORRUPT)
        report_unreadable(fs, noted.id);
    buffer_drop(chunk);
    value_drop(value);
}

void mend_task(struct fs *fs, void *unused)
{
    for (;; pause_for(NS_PER_S / 4)) {
        while (!fs->mender->noted.bytes)
            host_wait(&fs->mender->damage, DEADLINE_NEVER);
        for (size_t i = 0; fs->roster && i < fs->mender->noted.bytes / sizeof(struct noted); i++)
            mend(fs, ((const struct noted *)fs->mender->noted.at)[i]);
        if (fs->roster)
            array_free(&fs->mender->noted);
    }
}
