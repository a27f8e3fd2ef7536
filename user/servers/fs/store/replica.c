/* Serves requests in batches, with one sync for each batch.
 *
 * 1. A reply waits until what it reports is durable. Only removals are synced later: if one is lost, garbage stays.
 *    Copies for a repair are too, and their reply guarantees nothing.
 * 2. The store serves only the epoch that it has saved. Saving it closes the earlier ones, also after a crash.
 * 3. A store that the roster has left out keeps its data. It is erased only if it cannot rejoin otherwise, and only
 *    after every member has verified all of its objects on all their replicas.
 * 4. Requests in the background have their own queue. A busy store takes one request in five from it.
 * 5. A change of a leased register is deferred (quorum/read_leases.c). Other requests pass it, except
 *    the later changes of its step, which are to share its flush.
 * 6. A batch *lingers* for the rest of a burst of uploads (quorum/chunk.c). That delays any other reply by at most
 *    LINGER_TIME. While the batch holds only replies to uploads, each upload renews that time, up to BURST_TIME. */
#include "store/replica.h"
#include "store/format2/discards.h"
#include "store/free_space.h"
#include "store/grantor.h"
#include "store/scratch.h"
#include "store/upkeep.h"

#define BATCH_REQUESTS   64u
#define LINGER_TIME      (NS_PER_S / 10)              /* for which a batch waits for a request that was announced */
#define BURST_TIME       (2 * LINGER_TIME)            /* below HEDGE_DELAY, so that the store does not seem slow */
#define BACKGROUND_MAX   32u                          /* requests that wait */
#define FOREGROUND_RATIO 4u                           /* for each of the background */
#define STEP_CALLS       (2ull * PAXOS_ACCEPTORS_MAX) /* between those of two adjacent changes, at most */
#define REMOUNT_DELAY    NS_PER_S
#define REMOVAL_DELAY    (NS_PER_S / 2)

struct replica {
    struct store store;
    uint64_t mount_after;
    uint64_t last_mounted; /* the id of a store */
    err_t mount_error;
    bool upgrades; /* that task was started */
};

static const char *explain(err_t err)
{
    switch (err) {
    case E_CORRUPT:
        return "its superblocks or its index are corrupt";
    case E_NOT_SUPPORTED:
        return "it has a newer format";
    case E_EXISTS:
        return "it is a copy of another disk of this node";
    case E_RANGE:
        return "it is too small";
    case E_NO_MEMORY:
        return "this node has too little memory for its size";
    default:
        return "the disk reports errors";
    }
}

static bool is_corrupt(const struct store *s)
{
    return s->corrupt || s->unmountable;
}

static bool is_left_out(const struct store *s)
{
    const struct roster *roster = s->fs->roster;
    return roster && s->state.volume == roster->volume && s->state.epoch < roster->epoch &&
           !roster_has_store(roster, s->id);
}

/* Release 0.2 knows no `left_epoch`, so a store of its format can rejoin only as an empty one. */
static bool needs_erasing(const struct store *s)
{
    const struct roster *roster = s->fs->roster;
    if (is_left_out(s))
        return is_corrupt(s) || (s->format && s->format->version == 1);
    bool is_ours =
        roster && (!s->state.volume || (s->state.volume == roster->volume && s->state.epoch == roster->epoch));
    return is_ours && is_corrupt(s) && !roster_has_store(roster, s->id) && !drives_missing(s->fs, &roster->current);
}

/* A disk that the first attempt mounts has been here since its drive was added. */
static void await_unknown_leases(const struct store *s)
{
    struct drive *drive = s->drive;
    if (s->state.volume || s->state.doubt_count)
        drive->replica.unknown_leases_until = (drive->replica.has_tried ? host_now() : drive->added_at) + LEASE_GRANTED;
}

static void prepare_store(struct replica *r)
{
    struct store *s = &r->store;
    struct fs *fs = s->fs;
    struct drive *drive = s->drive;
    const uint64_t previous = s->id;
    if (host_now() < r->mount_after)
        return;
    err_t err = E_OK;
    if (!s->format)
        err = store_mount(s);
    if (needs_erasing(s) && drive->replica.erasable_epoch == fs->roster->epoch) {
        ASSERT(!roster_has_store(fs->roster, s->id));
        host_log_event(fs, LOG_EVENT_STORE_SUSPECT, LOG_SEVERITY_WARNING,
                       "erasing the data partition; other stores have all its data");
        err = store_erase(s);
    }
    drive->replica.awaits_erasing = needs_erasing(s);
    if (s->format && s->id != r->last_mounted) {
        r->last_mounted = s->id;
        await_unknown_leases(s);
    }
    drive->replica.has_tried = true;
    if (s->id != previous && fs->roster) {
        drive->sweep.swept_epoch = 0;
        sweep_request_in(drive, SWEEP_CATCH_UP);
    }
    if (err && err != E_AGAIN && err != r->mount_error)
        host_log_event(fs, LOG_EVENT_STORE_SUSPECT, LOG_SEVERITY_ERROR, "cannot use the data partition: %s (%s)",
                       explain(err), host_disk_name(fs, drive->index));
    r->mount_error = err;
    r->mount_after = err ? host_now() + REMOUNT_DELAY : 0;
    if (!err && s->format->version == 1 && !r->upgrades) {
        r->upgrades = true;
        host_spawn(drive->fs, drive->fs->upkeep->upgrade_task, drive);
    }
}

static void synchronize_roster(struct store *s)
{
    const struct roster *roster = s->fs->roster;
    struct store_state *state = &s->state;
    if (!roster || !s->format || (state->volume ? state->volume != roster->volume : !roster_has_store(roster, s->id)))
        return;
    if (roster->epoch > state->epoch && roster_has_store(roster, s->id)) {
        store_save_roster(s, roster);
    } else if (is_left_out(s) && !needs_erasing(s)) {
        state->left_epoch = roster->epoch;
        state->doubt_count = 0;
        state->sweep = (struct sweep_state){0};
        s->doubts_raised++;
        store_save_roster(s, roster);
    } else if (roster->epoch < state->epoch) {
        struct buffer *saved = store_load_roster(s);
        roster_learn(s->fs, buffer_slice(saved), false);
        buffer_drop(saved);
    }
}

static err_t list(struct store *s, struct slice body, struct buffer **reply)
{
    struct selection selection;
    struct array rows = {0};
    if (!slice_get(body, &selection, sizeof selection) || selection.table >= TABLE_COUNT)
        return E_BAD_MESSAGE;
    s->format->list(s, selection, &rows);
    *reply = buffer_join(array_slice(&rows), NO_BYTES);
    array_free(&rows);
    return E_OK;
}

static struct buffer *compare(struct store *s, enum table table, struct slice body)
{
    struct buffer *same = buffer_new(body.bytes / sizeof(struct compared));
    uint8_t *answer = same->data;
    EACH (const struct compared, item, body) {
        *answer++ =
            table == TABLE_REGISTERS ? acceptor_has(s, item->id, item->accepted) : chunks_have(s, item->id) == E_OK;
    }
    return same;
}

static err_t serve_notes(struct store *s, struct slice body, struct buffer **reply)
{
    struct listed found;
    if (s->format->version == 1)
        return E_NOT_FOUND;
    if (body.bytes)
        return store_put(s, TABLE_ROSTER, NOTES_ID, body, ROOM_RESERVE);
    return s->format->get(s, TABLE_ROSTER, NOTES_ID, &found, reply);
}

static err_t drain(struct store *s, bool is_drained)
{
    if (s->format->version == 1)
        return E_IO;
    if (is_drained)
        TRY(store_put(s, TABLE_ROSTER, DRAIN_ID, SLICE_OF(is_drained), ROOM_RESERVE));
    else if (s->is_drained)
        store_remove(s, TABLE_ROSTER, DRAIN_ID);
    store_change_state(s);
    s->is_drained = is_drained;
    return E_OK;
}

static err_t serve(struct store *s, const struct envelope *request, struct buffer **reply)
{
    enum rpc_op op = request->header.op;
    synchronize_roster(s);
    const struct roster *roster = s->fs->roster;
    if (op == RPC_REPORT) {
        *reply = report_make(s, is_corrupt(s) || needs_erasing(s), request->header.epoch);
        return E_OK;
    }
    if (op == RPC_UPGRADE && request->node == s->fs->node) {
        store_upgrade(s);
        return E_OK;
    }
    if (op == RPC_DRAIN) {
        if (!s->format || request->header.store != s->id)
            return E_IO;
        return drain(s, request->header.object);
    }
    if (!roster || request->header.epoch != roster->epoch) {
        *reply = roster ? roster_encode(roster) : NULL;
        return E_STALE_FENCE;
    }
    if (!s->format)
        return E_IO;
    if (request->header.store != s->id || s->state.epoch != roster->epoch)
        return E_GONE;
    if ((op == RPC_LIST || op == RPC_PEEK || op == RPC_ADOPT || op == RPC_NOTES) && request->node != s->fs->node)
        return E_NOT_SUPPORTED;
    ASSERT(request->header.epoch == s->state.epoch);
    reserve_warn(s, request);
    switch (op) {
    case RPC_LIST:
        return list(s, buffer_slice(request->body), reply);
    case RPC_COMPARE:
        *reply = compare(s, (enum table)request->header.object, buffer_slice(request->body));
        return E_OK;
    case RPC_USAGE:
        return ledger_serve(s, buffer_slice(request->body), reply);
    case RPC_STAMP:
        TRY(acceptor_serve(s, request, reply));
        store_sync(s);
        buffer_drop(*reply);
        *reply = buffer_join(SLICE_OF(s->durable_stamp), NO_BYTES);
        return E_OK;
    case RPC_NOTES:
        return serve_notes(s, buffer_slice(request->body), reply);
    case RPC_SYNC:
        store_change_state(s);
        return E_OK;
    default:
        if (op < RPC_PUT)
            return acceptor_serve(s, request, reply);
        return chunks_serve(s, request, reply);
    }
}

static bool follows_deferred(const struct drive *drive, const struct envelope *request)
{
    const struct envelope *earlier = request->header.err == IN_SAME_STEP ? drive->replica.deferred.first : NULL;
    while (earlier && (earlier->node != request->node || request->header.call - earlier->header.call > STEP_CALLS))
        earlier = earlier->next;
    return earlier != NULL;
}

/* Takes the request if it must wait. */
static bool defer(struct drive *drive, struct envelope *request)
{
    uint64_t until = grantor_make_way(drive, request);
    if (!until && follows_deferred(drive, request))
        until = DEADLINE_NEVER; /* it is resumed with the earlier one */
    if (!until)
        return false;
    if (drive->replica.deferred.bytes > 2 * inbox_bytes_max()) {
        rpc_make_reply(request, E_IO, NULL);
        rpc_send(drive->fs, request);
        return true;
    }
    drive->replica.deferred_until =
        drive->replica.deferred.first ? smaller(drive->replica.deferred_until, until) : until;
    queue_push(&drive->replica.deferred, request);
    return true;
}

static uint64_t deferred_due_at(const struct drive *drive)
{
    return drive->replica.deferred.first ? drive->replica.deferred_until : DEADLINE_NEVER;
}

/* They go first, so that no reader takes a new lease before them. */
static void resume_deferred(struct drive *drive)
{
    if (!drive->replica.deferred.first || host_now() < drive->replica.deferred_until)
        return;
    struct queue waiting = drive->replica.deferred, ready = {0};
    struct envelope *request;
    drive->replica.deferred = (struct queue){0};
    for (request = queue_pop(&waiting); request; request = queue_pop(&waiting))
        if (!defer(drive, request))
            queue_push(&ready, request);
    for (request = queue_pop(&drive->replica.inbox); request; request = queue_pop(&drive->replica.inbox))
        queue_push(&ready, request);
    drive->replica.inbox = ready;
}

/* Returns how many it has served. */
static uint32_t serve_batch(struct store *s, struct queue *queue, uint32_t most)
{
    struct fs *fs = s->fs;
    struct drive *drive = s->drive;
    struct queue held = {0}, unmarked = {0};
    struct envelope *envelope;
    const uint64_t began_at = host_now();
    uint64_t deadline = began_at + LINGER_TIME;
    bool holds_others = false;
    uint32_t count = 0;
    for (; count < most && !s->failed && queue->first; count++) {
        struct buffer *reply = NULL;
        io_pool_read_ahead(s, queue->first);
        envelope = queue_pop(queue);
        host_wake(&drive->replica.drained);
        if (envelope->header.store != s->id && drive_for_request(fs, &envelope->header) != drive) {
            replica_submit(fs, envelope);
            continue;
        }
        if (defer(drive, envelope))
            continue;
        bool lingers = envelope->header.op == RPC_PUT && envelope->header.err == E_AGAIN;
        const bool expects_more = queue->first || lingers || envelope->header.err == IN_BACKGROUND;
        s->source = envelope->header.op == RPC_PUT && expects_more ? envelope->body : NULL;
        err_t err = serve(s, envelope, &reply);
        s->source = NULL;
        if (envelope->header.op == RPC_READ_LEASED)
            envelope->header.object = err ? 0 : grantor_grant(drive, envelope);
        if (err == E_FULL)
            sweep_request_in(drive, SWEEP_AUDIT); /* it may find garbage */
        bool awaits_mark = (envelope->header.op == RPC_MARK || envelope->header.op == RPC_COMPARE) && !err;
        rpc_make_reply(envelope, err, reply);
        if (awaits_mark)
            queue_push(&unmarked, envelope);
        else if (s->urgent || s->failed)
            queue_push(&held, envelope);
        else
            rpc_send(fs, envelope);
        holds_others |= !lingers && (awaits_mark || s->urgent);
        if (lingers && !holds_others)
            deadline = smaller(host_now() + LINGER_TIME, began_at + BURST_TIME);
        while (lingers && !err && !drive->replica.inbox.first && host_now() < deadline)
            host_wait(&drive->replica.arrived, deadline);
    }
    if (s->urgent)
        store_sync(s);
    for (envelope = queue_pop(&unmarked); envelope; envelope = queue_pop(&unmarked)) {
        if (s->failed)
            queue_push(&held, envelope);
        else
            mark_then_reply(drive, envelope);
    }
    for (envelope = queue_pop(&held); envelope; envelope = queue_pop(&held)) {
        if (s->failed)
            rpc_make_reply(envelope, E_IO, NULL);
        rpc_send(fs, envelope);
    }
    return count;
}

static void replica_task(struct fs *fs, void *argument)
{
    struct drive *drive = argument;
    struct replica r = {.store = {.fs = fs, .drive = drive}};
    struct store *s = drive->replica.store = &r.store;
    host_spawn(fs, mark_task, drive);
    if (!drive->index)
        drives_watch(drive->fs);
    for (uint64_t sync_at = 0;;) {
        uint32_t doubts_raised = s->doubts_raised;
        const uint64_t wake_at =
            smaller(smaller(sync_at, discards_due_at(s)), smaller(ledger_due_at(s), medium_test_read_due_at(s)));
        while (!drive->replica.inbox.first && !drive->replica.background.first && !scratch_is_due(drive) &&
               host_now() < medium_test_read_due_at(s) && host_now() < smaller(wake_at, deferred_due_at(drive)))
            host_wait(&drive->replica.arrived, smaller(wake_at, deferred_due_at(drive)));
        if (host_now() >= sync_at) {
            store_sync(s);
            sync_at = DEADLINE_NEVER;
        }
        prepare_store(&r);
        if (scratch_is_due(drive))
            scratch_serve(s);
        resume_deferred(drive);
        const uint32_t allowed = 1 + serve_batch(s, &drive->replica.inbox, BATCH_REQUESTS) / FOREGROUND_RATIO;
        if (drive->replica.background.first) {
            const uint32_t served = serve_batch(s, &drive->replica.background, allowed);
            ASSERT(served <= drive->replica.background_count);
            drive->replica.background_count -= served;
        }
        if (!drive->replica.inbox.first && !drive->replica.background.first)
            io_pool_drop_reads(s);
        if (!s->failed)
            ledger_count_some(s);
        discards_serve(s);
        if (!s->failed && host_now() >= medium_test_read_due_at(s))
            medium_test_read(s);
        if (s->failed) {
            grantor_recall_all(drive->fs); /* the disk may turn up on another node */
            store_close(s);
            r.mount_after = host_now() + REMOUNT_DELAY;
        }
        const uint64_t delay = s->unconfirmed.bytes ? PATIENCE : REMOVAL_DELAY;
        sync_at = s->changed ? smaller(sync_at, host_now() + delay) : DEADLINE_NEVER;
        if (s->doubts_raised != doubts_raised && s->state.doubt_count)
            sweep_request_in(drive, SWEEP_CATCH_UP);
    }
}

void replica_start(struct drive *drive)
{
    if (!drive->replica.started)
        host_spawn(drive->fs, replica_task, drive);
    drive->replica.started = true;
}

bool replica_is_stalled(const struct drive *drive)
{
    return drive->replica.transfer_began && host_now() - drive->replica.transfer_began > RPC_PATIENCE;
}

void replica_submit(struct fs *fs, struct envelope *request)
{
    struct drive *drive = drive_for_request(fs, &request->header);
    if (request->header.op == RPC_REPORT && fs->drive_count > 1 && replica_is_stalled(drive)) {
        rpc_make_reply(request, E_OK, report_stall(drive->replica.store, request->header.epoch));
        rpc_send(fs, request);
        return;
    }
    const bool yields = request->header.err == IN_BACKGROUND;
    const bool is_overloaded =
        yields ? drive->replica.background_count >= BACKGROUND_MAX : drive->replica.inbox.bytes > 2 * inbox_bytes_max();
    if (is_overloaded) {
        rpc_make_reply(request, yields ? E_AGAIN : E_IO, NULL);
        rpc_send(fs, request);
        return;
    }
    replica_start(drive);
    if (yields)
        drive->replica.background_count++;
    queue_push(yields ? &drive->replica.background : &drive->replica.inbox, request);
    host_wake(&drive->replica.arrived);
}

err_t replica_call(struct fs *fs, struct rpc_header header, struct slice body, struct buffer **reply)
{
    struct call call;
    struct event answered = {0};
    struct buffer *request = buffer_join(body, NO_BYTES);
    rpc_start(fs, &call, &answered, fs->node, header, request);
    err_t err = rpc_wait(&call, host_now() + PATIENCE);
    if (reply)
        *reply = err ? NULL : buffer_hold(call.reply);
    rpc_end(fs, &call);
    buffer_drop(request);
    return err;
}
