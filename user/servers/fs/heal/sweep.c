/* Decides which objects of the local store are visited, and when.
 *
 * 1. `swept_epoch` says that all the store holds is on a quorum of that epoch's target. The store closes the earlier
 *    epochs before the last pass, so nothing can arrive from them behind it. A store in doubt has not swept.
 * 2. A full pass visits everything. Repair needs one only when the ring's members change. Its position is saved, up to
 *    the first object that it could not complete.
 * 3. Otherwise the store catches up: it compares the records that changed since all replicas last had everything.
 *    Every acknowledged change is on a majority, so one of those stores finds what a replica missed.
 * 4. An audit is a slow full pass in the background, which finds garbage. A scrub also reads all data. Both give way
 *    to repair, and continue afterwards. */
#include "heal/sweep.h"

#define MINUTE           (60 * SECOND)
#define FIRST_AUDIT      MINUTE
#define AUDIT_INTERVAL   (6 * 60 * MINUTE)
#define AUDIT_REST       MINUTE
#define AUDIT_SLOWDOWN   4u
#define SCRUB_INTERVAL   (7 * 24 * 60 * MINUTE)
#define FOLLOW_INTERVAL  (4 * SECOND)
#define RETRY_DELAY      (3 * SECOND)
#define SAVE_INTERVAL    (5 * SECOND)
#define COMPARISON_BATCH 256u

/* A store first visits the objects whose first replica it is, so that stores start on different ones. */
enum pass { LEADING_REGISTERS, OTHER_REGISTERS, LEADING_CHUNKS, OTHER_CHUNKS, PASSES };

struct schedule {
    struct fs *fs;
    uint64_t repair_at, retry_delay, follow_at, scrub_at;
    uint64_t followed_stamp; /* durable at the last catch-up in the background */
    bool auditing, scrubbing;
    bool after_restart;       /* the audit looks for what this server meant to delete before it ended */
    uint64_t collected;       /* when the audit began */
    struct sweep_state audit; /* its position */
    uint64_t audit_damaged;
};

static struct rpc_header request_for(enum sweep_kind kind)
{
    return (struct rpc_header){.op = RPC_SWEEP, .epoch = kind, .object = kind == SWEEP_SCRUB ? FS_SCRUB : FS_REPAIR};
}

static err_t broadcast(struct fs *fs, enum sweep_kind kind)
{
    struct array calls = {0};
    err_t err = rpc_broadcast(fs, request_for(kind), NULL, &calls);
    rpc_broadcast_end(fs, &calls);
    return err;
}

static uint64_t members_digest(const struct ring *ring)
{
    uint64_t current = checksum((struct slice){ring->current.at, ring->current.count * sizeof(struct member)}, 0);
    return checksum((struct slice){ring->target.at, ring->target.count * sizeof(struct member)}, current) | 1;
}

static err_t check_epoch(const struct sweep *s)
{
    return s->fs->ring->epoch == s->epoch ? E_OK : E_STALE_FENCE;
}

/* Visits the next objects of a full pass. */
static err_t advance(struct sweep *s, struct sweep_state *position)
{
    struct buffer *rows;
    enum table table = position->pass >= LEADING_CHUNKS ? TABLE_CHUNKS : TABLE_REGISTERS;
    bool leading = position->pass == LEADING_REGISTERS || position->pass == LEADING_CHUNKS;
    struct selection selection = {position->after, 0, UINT64_MAX, SCAN_BATCH, (uint8_t)table, s->scrubs && leading};
    TRY(sweep_ask(s, RPC_LIST, 0, SLICE_OF(selection), &rows));
    struct slice listed = buffer_slice(rows);
    s->collects_registers = leading || s->collects_all;
    EACH (const struct listed, object, listed) {
        if (!check_epoch(s) && (sweep_own_replica(s, object->id) == 1) == leading)
            visit(s, table, object);
        if (!check_epoch(s))
            position->after = object->id;
    }
    if (!listed.bytes) {
        position->pass++;
        position->after = 0;
    }
    sweep_end_batch(s);
    buffer_drop(rows);
    return check_epoch(s);
}

/* What failed may succeed after the event that led to a new request. */
static err_t check_progress(const struct sweep *s)
{
    return s->failed && s->fs->sweep.wanted ? E_AGAIN : check_epoch(s);
}

/* The store saves its state with its next commit. A store that was mounted anew may have other records. */
static void save(const struct sweep *s, struct sweep_state state, uint32_t doubts_raised)
{
    struct store *store = s->fs->replica.store;
    if (!s->incomplete && store->doubts_raised == doubts_raised)
        store->state.sweep = state;
}

static err_t run_full_pass(struct sweep *s, struct sweep_state *state)
{
    uint32_t doubts_raised = s->fs->replica.store->doubts_raised;
    for (uint64_t save_at = host_now() + SAVE_INTERVAL; state->pass < PASSES;) {
        TRY(advance(s, state));
        TRY(check_progress(s));
        save(s, *state, doubts_raised);
        if (host_now() >= save_at || state->pass == PASSES) {
            TRY(sweep_ask(s, RPC_COMMIT, 0, NO_BYTES, NULL));
            save_at = host_now() + SAVE_INTERVAL;
        }
    }
    return E_OK;
}

static err_t catch_up(struct sweep *s, struct sweep_state state, uint64_t until)
{
    uint32_t doubts_raised = s->fs->replica.store->doubts_raised;
    s->collects_registers = false;
    for (enum table table = TABLE_REGISTERS; table <= TABLE_CHUNKS; table++) {
        struct selection selection = {0, state.clean, until, COMPARISON_BATCH, (uint8_t)table, false};
        for (size_t count = COMPARISON_BATCH; count == COMPARISON_BATCH;) {
            struct buffer *rows;
            TRY(sweep_ask(s, RPC_LIST, 0, SLICE_OF(selection), &rows));
            if ((count = rows->bytes / sizeof(struct listed)))
                selection.after = ((const struct listed *)rows->data)[count - 1].id;
            visit_differing(s, table, buffer_slice(rows));
            sweep_end_batch(s);
            buffer_drop(rows);
            TRY(check_progress(s));
        }
    }
    state.clean = until;
    save(s, state, doubts_raised);
    return E_OK;
}

/* Mounts the store and makes it close the earlier epochs. */
static err_t open_epoch(struct sweep *s)
{
    struct selection nothing = {.after = UINT64_MAX, .table = TABLE_REGISTERS};
    return sweep_ask(s, RPC_LIST, 0, SLICE_OF(nothing), NULL);
}

static err_t repair_store(struct sweep *s)
{
    struct fs *fs = s->fs;
    TRY(open_epoch(s));
    struct store *store = fs->replica.store;
    TRY(recall(fs));
    TRY(check_epoch(s));
    uint32_t doubts_raised = store->doubts_raised;
    if (store->state.sweep.members != members_digest(fs->ring) || fs->sweep.wants_full)
        store->state.sweep = (struct sweep_state){members_digest(fs->ring), .clean = store->durable_stamp};
    fs->sweep.wants_full = false;
    struct sweep_state state = store->state.sweep;
    TRY(run_full_pass(s, &state));
    TRY(catch_up(s, state, store->durable_stamp));
    return store->doubts_raised == doubts_raised ? E_OK : E_AGAIN;
}

static void repair(struct schedule *plan)
{
    struct fs *fs = plan->fs;
    struct sweep s = sweep_begin(fs);
    fs->sweep.wanted = FS_IDLE;
    fs->sweep.progress.activity = FS_REPAIR;
    fs->sweep.progress.visited = 0;
    err_t err = s.store ? repair_store(&s) : E_OK;
    if (!err) {
        fs->sweep.swept_epoch = s.failed ? 0 : s.epoch;
        fs->sweep.unreadable = s.unreadable > 0;
        fs->sweep.gives_up = false;
        fs->sweep.progress.incomplete = s.incomplete;
        fs->sweep.progress.damaged = max64(s.damaged - s.unreadable, fs->sweep.progress.damaged);
    }
    if (!err && !s.failed)
        fs->sweep.progress.activity = plan->scrubbing ? FS_SCRUB : FS_IDLE;
    bool clean = !err && !s.incomplete;
    plan->repair_at = clean ? DEADLINE_NEVER : host_now() + plan->retry_delay;
    uint64_t longest = err || s.failed ? 20 * RETRY_DELAY : AUDIT_INTERVAL;
    plan->retry_delay = clean || fs->sweep.wanted ? RETRY_DELAY : min64(2 * plan->retry_delay, longest);
}

/* Catches up in the background, so that little is left to compare after a failure. It keeps one interval behind, clear
 * of the writes in flight. */
static void follow(struct schedule *plan)
{
    struct fs *fs = plan->fs;
    const struct store *store = fs->replica.store;
    struct sweep s = sweep_begin(fs);
    uint64_t until = plan->followed_stamp;
    if (s.store && store && store->format && store->format->version > 1 && plan->repair_at == DEADLINE_NEVER) {
        plan->followed_stamp = store->durable_stamp;
        struct sweep_state state = store->state.sweep;
        if (until > state.clean && state.pass == PASSES && (catch_up(&s, state, until) != E_OK || s.incomplete))
            plan->repair_at = host_now() + RETRY_DELAY;
    }
    plan->follow_at = host_now() + FOLLOW_INTERVAL;
}

static void start_audit(struct schedule *plan, bool scrubs)
{
    plan->auditing = true;
    plan->scrubbing = scrubs;
    plan->audit = (struct sweep_state){0};
    plan->audit_damaged = 0;
    plan->collected = plan->fs->sweep.progress.collected;
    plan->fs->sweep.audit_at = host_now() + AUDIT_INTERVAL;
    plan->fs->sweep.progress.visited = 0;
    if (scrubs) {
        plan->scrub_at = host_now() + SCRUB_INTERVAL;
        plan->fs->sweep.wants_scrub = false;
        if (!plan->fs->sweep.progress.activity)
            plan->fs->sweep.progress.activity = FS_SCRUB;
    }
}

/* Returns when to go on. */
static uint64_t continue_audit(struct schedule *plan)
{
    struct fs *fs = plan->fs;
    struct sweep s = sweep_begin(fs);
    uint64_t started = host_now();
    s.scrubs = plan->scrubbing;
    s.collects_all = plan->after_restart;
    if (s.store && advance(&s, &plan->audit) != E_OK)
        return host_now() + RETRY_DELAY;
    plan->audit_damaged += s.damaged - s.unreadable;
    if (s.refused || (s.unreadable && !fs->sweep.unreadable))
        sweep_request(fs, SWEEP_FULL);
    if (s.store && plan->audit.pass < PASSES)
        return plan->scrubbing ? 0 : host_now() + AUDIT_SLOWDOWN * (host_now() - started);
    fs->sweep.progress.damaged = max64(plan->audit_damaged, plan->scrubbing ? 0 : fs->sweep.progress.damaged);
    if (fs->sweep.progress.activity == FS_SCRUB)
        fs->sweep.progress.activity = FS_IDLE;
    fs->sweep.audited_at = host_now();
    if (plan->after_restart && fs->sweep.progress.collected != plan->collected)
        broadcast(fs, SWEEP_AUDIT); /* the other stores have more of it */
    plan->auditing = plan->scrubbing = plan->after_restart = false;
    return 0;
}

static bool all_is_verified(const struct ring *ring, const struct array *survey)
{
    for (uint32_t i = 0; i < ring->current.count; i++) {
        const struct report *report = &survey_of_member(survey, &ring->current.at[i])->report;
        if (report->store != ring->current.at[i].store || report->swept_epoch != ring->epoch ||
            report->row.incomplete || report->row.damaged)
            return false;
    }
    return !ring_changing(ring);
}

static void consider_erasing(struct fs *fs)
{
    struct array survey = {0};
    if (fs->replica.awaits_erasing && survey_take(fs, &survey, NULL) == E_OK && all_is_verified(fs->ring, &survey))
        fs->replica.erasable_epoch = fs->ring->epoch;
    array_free(&survey);
}

/* A store that missed a deletion keeps the chunk until its next audit. */
static void ask_for_audits(struct fs *fs)
{
    for (uint32_t i = 0; i < fs->ring->target.count; i++) {
        uint32_t node = fs->ring->target.at[i].node;
        bool *missed = &fs->rpc.missed_delete[node % SUSPECT_SLOTS];
        if (*missed && !fs->rpc.suspect[node % SUSPECT_SLOTS])
            *missed = sweep_on_node(fs, node, SWEEP_AUDIT) != E_OK;
    }
}

void sweep_task(struct fs *fs)
{
    struct schedule plan = {.fs = fs, .retry_delay = RETRY_DELAY, .scrub_at = host_now() + SCRUB_INTERVAL};
    fs->sweep.audit_at = host_now() + AUDIT_INTERVAL;
    for (uint64_t audit_resumes = 0;;) {
        if (fs->replica.store && fs->replica.store->inherited) {
            fs->replica.store->inherited = false;
            fs->sweep.audit_at = min64(fs->sweep.audit_at, host_now() + FIRST_AUDIT);
            plan.after_restart = true;
        }
        if (fs->sweep.wanted || host_now() >= plan.repair_at) {
            repair(&plan);
        } else if (fs->sweep.wants_scrub || host_now() >= plan.scrub_at) {
            start_audit(&plan, true);
            audit_resumes = 0;
        } else if (host_now() >= plan.follow_at) {
            follow(&plan);
            ask_for_audits(fs);
            consider_erasing(fs);
        } else if (!plan.auditing && host_now() >= fs->sweep.audit_at) {
            start_audit(&plan, false);
        } else if (plan.auditing && host_now() >= audit_resumes) {
            audit_resumes = continue_audit(&plan);
        } else {
            uint64_t next = min64(plan.repair_at, plan.follow_at);
            host_wait(&fs->sweep.work, plan.auditing ? min64(next, audit_resumes) : next);
        }
    }
}

void sweep_request(struct fs *fs, enum sweep_kind kind)
{
    if (kind == SWEEP_AUDIT)
        fs->sweep.audit_at = min64(fs->sweep.audit_at, fs->sweep.audited_at ? fs->sweep.audited_at + AUDIT_REST : 0);
    else if (kind == SWEEP_SCRUB)
        fs->sweep.wants_scrub = true;
    else
        fs->sweep.wanted = FS_REPAIR;
    fs->sweep.wants_full |= kind == SWEEP_FULL || kind == SWEEP_GIVE_UP;
    fs->sweep.gives_up |= kind == SWEEP_GIVE_UP;
    host_wake(&fs->sweep.work);
}

void sweep_serve(struct fs *fs, const struct rpc_header *request)
{
    if (request->object == FS_IDLE)
        fs->rpc.missed_write = true;
    else if (request->epoch && request->epoch <= SWEEP_GIVE_UP)
        sweep_request(fs, request->epoch);
    else
        sweep_request(fs, request->object == FS_REPAIR ? SWEEP_FULL : SWEEP_SCRUB);
}

err_t sweep_on_node(struct fs *fs, uint32_t node, enum sweep_kind kind)
{
    struct call call;
    struct event answered = {0};
    rpc_start(fs, &call, &answered, node, request_for(kind), NULL);
    err_t err = rpc_wait(&call, host_now() + RPC_PATIENCE);
    rpc_end(fs, &call);
    return err ? E_IO : E_OK;
}

err_t sweep_everywhere(struct fs *fs, enum fs_activity activity)
{
    return broadcast(fs, activity == FS_SCRUB ? SWEEP_SCRUB : SWEEP_FULL);
}

err_t sweep_catch_up_everywhere(struct fs *fs)
{
    return broadcast(fs, SWEEP_CATCH_UP);
}
