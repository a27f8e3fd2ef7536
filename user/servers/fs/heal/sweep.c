/* Decides which objects of the local store are visited, and when.
 *
 * 1. `swept_epoch` says that all the store holds is on a quorum of that epoch's target. The store closes the earlier
 *    epochs before the last pass, so nothing can arrive from them behind it. A store in doubt has not swept.
 * 2. A full pass visits everything. Repair needs one only when the roster's members change. Its position is saved,
 *    up to the first object that it could not complete. lap.c remembers the rest.
 * 3. Otherwise the store catches up: it compares the records that changed since all replicas last had everything.
 *    Every acknowledged change is on a majority, so one of those stores finds what a replica missed. */
#include "heal/sweep.h"
#include "heal/catch_up.h"
#include "heal/lap.h"
#include "store/drives.h"
#include "store/upkeep.h"

#define FOLLOW_INTERVAL  (4 * NS_PER_S)
#define URGENT_RETRY_MAX (20 * SWEEP_RETRY_DELAY)
#define SAVE_INTERVAL    (5 * NS_PER_S)

struct schedule {
    struct drive *drive;
    uint64_t repair_at, retry_delay, follow_at;
    uint64_t followed_stamp; /* durable at the last catch-up in the background */
    uint64_t repair_visited; /* up to the saved position */
    struct lap lap;
    struct catch_up catch_up;
    struct audit audit;
    uint64_t noted_store;
    struct pass_notes noted; /* as that store has them */
};

err_t sweep_broadcast(struct fs *fs, enum sweep_kind kind)
{
    struct array calls = {0};
    struct node_set nodes;
    TRY(fs_find_nodes_up(fs, &nodes));
    EACH_NODE_OF (node, &nodes) {
        if (fs_is_client(fs, node))
            node_set_remove(&nodes, node);
    }
    rpc_wait_nodes(fs, sweep_header(kind), NULL, &nodes, RPC_PATIENCE, &calls);
    rpc_end_each(fs, &calls);
    return E_OK;
}

/* While the roster changes, release 0.4 leads other objects. The seed keeps its position from being used. */
static uint64_t members_digest(const struct roster *roster)
{
    uint64_t current = checksum((struct slice){roster->current.at, roster->current.count * sizeof(struct member)},
                                roster_changing(roster));
    return checksum((struct slice){roster->target.at, roster->target.count * sizeof(struct member)}, current) | 1;
}

static err_t load_notes(struct schedule *plan, const struct sweep *s)
{
    struct buffer *stored;
    if (plan->noted_store == s->store)
        return E_OK;
    const err_t err = sweep_ask(s, RPC_NOTES, 0, NO_BYTES, &stored);
    TRY(err == E_NOT_FOUND || err == E_CORRUPT ? E_OK : err);
    if (!slice_get(buffer_slice(stored), &plan->noted, sizeof plan->noted) || plan->noted.version != NOTES_VERSION)
        plan->noted = (struct pass_notes){0};
    buffer_drop(stored);
    plan->noted_store = s->store;
    plan->repair_visited = plan->noted.repair_visited;
    audit_take_notes(&plan->audit, &plan->noted);
    return E_OK;
}

/* True if the store has synced new ones. */
static bool save_notes(struct schedule *plan)
{
    struct pass_notes notes = {.version = NOTES_VERSION, .repair_visited = plan->repair_visited};
    const struct sweep s = sweep_begin(plan->drive);
    audit_give_notes(&plan->audit, &notes);
    if (!s.store || s.store != plan->noted_store || slices_equal(SLICE_OF(notes), SLICE_OF(plan->noted)) ||
        sweep_ask(&s, RPC_NOTES, 0, SLICE_OF(notes), NULL) != E_OK)
        return false;
    plan->noted = notes;
    return true;
}

/* What failed may succeed after the event that led to a new request. */
static err_t check_progress(const struct sweep *s)
{
    if (s->failed && s->drive->sweep.wanted)
        return E_AGAIN;
    return sweep_check_epoch(s);
}

/* The store saves its state with its next sync. A store that was mounted anew may have other records. */
static void save(const struct sweep *s, struct sweep_state state, uint32_t doubts_raised)
{
    struct store *store = s->drive->replica.store;
    if (!s->incomplete && store->doubts_raised == doubts_raised)
        store->state.sweep = state;
}

static err_t run_full_pass(struct schedule *plan, struct sweep *s, struct sweep_state *state)
{
    struct fs *fs = s->fs;
    struct drive *drive = s->drive;
    const uint32_t doubts_raised = drive->replica.store->doubts_raised;
    const uint64_t saved_visited = state->pass || state->after ? plan->repair_visited : 0;
    struct pace pace = pace_from(lap_resume(&plan->lap, s, state) ? plan->lap.visited : saved_visited);
    plan->lap.visited = pace.visited;
    for (uint64_t save_at = host_now() + SAVE_INTERVAL; state->pass < PASSES;) {
        drive->sweep.is_leading = state->pass <= LEADING_CHUNKS;
        if (state->pass == OTHER_CHUNKS && !state->after && roster_changing(fs->roster))
            pass_await_leaders(s);
        TRY(pass_advance(s, state, &pace));
        lap_advance(&plan->lap, s, state);
        plan->lap.visited = pace.visited;
        TRY(check_progress(s));
        save(s, *state, doubts_raised);
        if (!s->incomplete)
            plan->repair_visited = pace.visited;
        if (host_now() >= save_at || state->pass == PASSES) {
            TRY(save_notes(plan) ? E_OK : sweep_ask(s, RPC_SYNC, 0, NO_BYTES, NULL));
            save_at = host_now() + SAVE_INTERVAL;
        }
    }
    return E_OK;
}

static err_t catch_up(struct schedule *plan, struct sweep *s, struct sweep_state state, uint64_t until)
{
    ASSERT(s->store);
    uint32_t doubts_raised = s->drive->replica.store->doubts_raised;
    TRY(catch_up_run(&plan->catch_up, s, state.clean, until));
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

static err_t repair_store(struct schedule *plan, struct sweep *s)
{
    struct fs *fs = s->fs;
    struct drive *drive = s->drive;
    TRY(open_epoch(s));
    TRY(drive_of_store(fs, s->store) == drive ? E_OK : E_AGAIN);
    TRY(load_notes(plan, s));
    struct store *store = drive->replica.store;
    TRY(refetch(drive));
    TRY(sweep_check_epoch(s));
    uint32_t doubts_raised = store->doubts_raised;
    if (store->state.sweep.members != members_digest(fs->roster) || drive->sweep.wants_full) {
        store->state.sweep = (struct sweep_state){members_digest(fs->roster), .clean = store->durable_stamp};
        plan->lap.store = plan->catch_up.store = 0;
    }
    drive->sweep.wants_full = false;
    struct sweep_state state = store->state.sweep;
    TRY(run_full_pass(plan, s, &state));
    ASSERT(state.pass >= PASSES);
    TRY(catch_up(plan, s, state, store->durable_stamp));
    return store->doubts_raised == doubts_raised ? E_OK : E_AGAIN;
}

static void repair(struct schedule *plan)
{
    struct drive *drive = plan->drive;
    struct sweep s = sweep_begin(drive);
    if (drive->sweep.wanted) /* what made the delay grow may be over */
        plan->retry_delay = smaller(plan->retry_delay, URGENT_RETRY_MAX);
    drive->sweep.wanted = FS_IDLE;
    drive->sweep.progress.activity = FS_REPAIR;
    drive->sweep.progress.visited = drive->sweep.progress.seconds_left = 0;
    drive->sweep.is_leading = true;
    err_t err = E_OK;
    if (s.store)
        err = repair_store(plan, &s);
    drive->sweep.is_leading = false;
    if (!err) {
        drive->sweep.swept_epoch = s.failed ? 0 : s.epoch;
        drive->sweep.unreadable = s.unreadable > 0;
        drive->sweep.gives_up = false;
        drive->sweep.progress.incomplete = s.incomplete;
        drive->sweep.progress.damaged = larger(s.damaged - s.unreadable, drive->sweep.progress.damaged);
    }
    if (!err && !s.failed)
        drive->sweep.progress.activity = plan->audit.scrubs ? FS_SCRUB : FS_IDLE;
    bool clean = !err && !s.incomplete;
    plan->repair_at = clean ? DEADLINE_NEVER : host_now() + plan->retry_delay;
    uint64_t longest = err || s.failed ? URGENT_RETRY_MAX : AUDIT_INTERVAL;
    plan->retry_delay = clean || drive->sweep.wanted ? SWEEP_RETRY_DELAY : smaller(2 * plan->retry_delay, longest);
}

/* Catches up in the background, so that little is left to compare after a failure. It keeps one interval behind, clear
 * of the writes in flight. */
static void follow(struct schedule *plan)
{
    struct drive *drive = plan->drive;
    const struct store *store = drive->replica.store;
    struct sweep s = sweep_begin(drive);
    uint64_t until = plan->followed_stamp;
    if (s.store && store && store->format && store->format->version > 1 && plan->repair_at == DEADLINE_NEVER) {
        plan->followed_stamp = store->durable_stamp;
        struct sweep_state state = store->state.sweep;
        if (until > state.clean && state.pass == PASSES && (catch_up(plan, &s, state, until) != E_OK || s.incomplete))
            plan->repair_at = host_now() + SWEEP_RETRY_DELAY;
    }
    plan->follow_at = host_now() + FOLLOW_INTERVAL;
}

static bool all_is_verified(const struct roster *roster, const struct array *survey)
{
    for (uint32_t i = 0; i < roster->current.count; i++) {
        const struct report *report = &survey_of_member(survey, &roster->current.at[i])->report;
        if (report->store != roster->current.at[i].store || report->swept_epoch != roster->epoch ||
            report->row.incomplete || report->row.damaged)
            return false;
    }
    return !roster_changing(roster);
}

static void consider_erasing(struct drive *drive)
{
    struct fs *fs = drive->fs;
    struct array survey = {0};
    if (drive->replica.awaits_erasing && survey_take(fs, &survey) == E_OK && all_is_verified(fs->roster, &survey))
        drive->replica.erasable_epoch = fs->roster->epoch;
    array_free(&survey);
}

/* A store that missed a deletion keeps the chunk until its next audit. */
static void ask_for_audits(struct fs *fs)
{
    for (uint32_t i = 0; i < fs->roster->target.count; i++) {
        uint32_t node = fs->roster->target.at[i].node;
        if (node_set_has(&fs->rpc->missed_deletes, node) && !rpc_is_suspect(fs, &fs->roster->target.at[i]) &&
            sweep_on_node(fs, node, SWEEP_AUDIT) == E_OK)
            node_set_remove(&fs->rpc->missed_deletes, node);
    }
}

void sweep_task(struct fs *fs, void *argument)
{
    struct drive *drive = argument;
    struct schedule plan = {.drive = drive, .retry_delay = SWEEP_RETRY_DELAY, .audit = audit_plan(drive)};
    for (;;) {
        if (drive->sweep.wanted || host_now() >= plan.repair_at) {
            repair(&plan);
        } else if (host_now() >= plan.follow_at) {
            save_notes(&plan);
            follow(&plan);
            ask_for_audits(drive->fs);
            consider_erasing(drive);
        } else {
            const uint64_t audit_at = audit_run(&plan.audit);
            if (audit_at)
                host_wait(&drive->sweep.work, smaller(audit_at, smaller(plan.repair_at, plan.follow_at)));
        }
    }
}

void sweep_serve(struct fs *fs, const struct rpc_header *request)
{
    if (request->epoch && request->epoch <= SWEEP_GIVE_UP)
        sweep_request(fs, request->epoch);
    else
        sweep_request(fs, request->object == FS_REPAIR ? SWEEP_FULL : SWEEP_SCRUB);
}

err_t sweep_everywhere(struct fs *fs, enum fs_activity activity)
{
    if (fs_is_client(fs, fs->node)) /* its roster may be old */
        TRY(roster_refresh(fs));
    return sweep_broadcast(fs, activity == FS_SCRUB ? SWEEP_SCRUB : SWEEP_FULL);
}

err_t sweep_catch_up_everywhere(struct fs *fs)
{
    return sweep_broadcast(fs, SWEEP_CATCH_UP);
}
