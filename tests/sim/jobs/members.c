/* Model members. Each takes one step at a time, so any fault can come between any two. What must hold:
 *
 *   1. No member passes a barrier before all have arrived there, and no cut's number is used twice.
 *   2. All members of a placement run from the same checkpoint, which is complete and undamaged. No member of an
 * earlier placement is alive by then.
 *   3. Whatever members have done since that checkpoint has been undone, and their external effects are known.
 *   4. All members that run have the same journal.
 *   5. A node has at most one open cut, and a job's result is never one that a lost member has caused.
 *
 * rules.c checks that no good checkpoint is dropped, and main.c that no member waits for ever. */
#include "job_model.h"

#define MEMBERS_MAX  3u
#define LATE_MAX     64u
#define SPOILED_CODE 77u /* of a script whose ranks have lost their connections */

#define JOB_VIOLATES(row, what) violated("job %" PRIu64 " rank %u " what, (row)->job, (row)->rank)

/* A placement or a cut. */
struct meeting {
    struct meeting *next;
    uint64_t job, number;
    uint8_t arrived[MEMBERS_MAX];
    /* Of a cut: */
    uint64_t checksum;
    bool is_damaged, has_run_since;
    /* Of a placement: */
    bool has_origin, is_undone, is_broken, is_over;
    uint64_t origin; /* the checkpoint */
};

struct member {
    struct barrier_report report; /* the last one. Allocation 0: the rank has no living member */
    struct meeting *placement;
    struct barrier_answer start;
    uint64_t journal;
    uint32_t told; /* the scheduler that has the report */
    bool waits, runs, is_frozen, is_woken, leaves, has_to_leave;
};

static struct set {
    uint64_t job, reached; /* the newest journal with an external effect */
    uint32_t count;
    bool has_journal, has_changes; /* since its start, in the attempt that a loss interrupts */
    struct member members[MEMBERS_MAX];
} sets[JOBS_MAX];
static struct meeting *meetings;
static const struct member *turns[CLUSTER_NODES_MAX + 1];
static struct barrier_report late[LATE_MAX];
struct member_counts member_counts;

void members_reset(void)
{
    while (meetings) {
        struct meeting *next = meetings->next;
        free(meetings);
        meetings = next;
    }
    memset(sets, 0, sizeof sets);
    memset(turns, 0, sizeof turns);
    memset(late, 0, sizeof late);
}

static struct set *set_of(uint64_t job)
{
    struct set *set = sets;
    while (set->job && set->job != job)
        set++;
    set->job = job;
    return set;
}

static struct meeting *meeting_of(uint64_t job, uint64_t number)
{
    for (struct meeting *meeting = meetings; meeting; meeting = meeting->next)
        if (meeting->job == job && meeting->number == number)
            return meeting;
    struct meeting *meeting = malloc(sizeof *meeting);
    *meeting = (struct meeting){.next = meetings, .job = job, .number = number};
    meetings = meeting;
    return meeting;
}

static struct meeting *placement_of(const struct task_row *row)
{
    return meeting_of(row->job, (uint64_t)(row->allocation - row->rank) << 32);
}

static struct member *member_of(const struct task_row *row)
{
    return &set_of(row->job)->members[row->rank];
}

static bool have_arrived(const struct meeting *meeting, enum barrier barrier)
{
    for (uint32_t rank = 0; rank < set_of(meeting->job)->count; rank++)
        if (meeting->arrived[rank] < barrier)
            return false;
    return true;
}

static bool happens(uint32_t one_in)
{
    return has_faults && draw(one_in) == 0;
}

/* ---- what rules.c needs to know ---- */

static void set_checkpoint(uint64_t job, uint64_t checkpoint)
{
    for (uint32_t rank = 0; rank < MEMBERS_MAX; rank++)
        model_of(job)->ranks[rank].checkpoint = checkpoint;
}

static void set_success(uint64_t job, bool has_succeeded)
{
    for (uint32_t rank = 0; rank < set_of(job)->count; rank++) {
        model_of(job)->ranks[rank].has_succeeded = has_succeeded;
        model_of(job)->ranks[rank].was_successful |= has_succeeded;
    }
}

static void note_loss(const struct sched_job *job, bool may_go_back)
{
    const struct sched_spec *spec = &job->spec;
    if (!model_of(job->id)->ranks[0].checkpoint &&
        (spec->restart == JOB_RESTART_ON_FAILURE || spec->rerun_lost || (may_go_back && spec->checkpoint_ms)))
        forfeit(job, ALL_RANKS);
}

static void bury(const struct task_row *row, uint32_t cause)
{
    struct member *member = member_of(row);
    if (member->report.allocation != row->allocation)
        return;
    if (cause == EXIT_NODE_LOST)
        member_counts.losses[member->report.barrier]++;
    if (turns[row->node] == member)
        turns[row->node] = NULL;
    *member = (struct member){0};
}

void member_note_end(const struct task_row *row, uint32_t cause)
{
    bury(row, cause);
    if (cause != EXIT_NODE_LOST)
        return;
    placement_of(row)->is_broken = true;
    set_success(row->job, false);
    note_loss(sched_find(s, row->job), true);
}

/* The attempt may end with this, unless a member is lost too. */
static void give_up_attempt(const struct task_row *row, bool has_failed)
{
    const struct sched_job *job = sched_find(s, row->job);
    placement_of(row)->is_over = true;
    set_of(row->job)->has_changes = false;
    set_checkpoint(row->job, 0);
    if (has_failed && job->spec.restart == JOB_RESTART_ON_FAILURE)
        forfeit(job, ALL_RANKS);
}

/* ---- the exchange with the scheduler ---- */

static void deliver(const struct barrier_report *report)
{
    while (sched_barrier_report(s, report) && !settle())
        ;
}

/* False: it has to wait. */
static bool ask(struct member *member, struct barrier_answer *answer)
{
    if (member->told && member->told != world.schedulers)
        member_counts.failovers[member->report.barrier]++;
    if (member->told != world.schedulers || draw(8) == 0) {
        deliver(&member->report);
        member->told = world.schedulers;
        late[draw(LATE_MAX)] = member->report;
    }
    if (happens(4) && !member->report.trouble) /* the answer comes later, or is lost */
        return false;
    const err_t err = sched_barrier_answer(s, &member->report, answer);
    if (err && err != E_CONFLICT)
        violated("the scheduler has forgotten a cut of job %" PRIu64, member->report.job);
    if (err)
        answer->verdict = VERDICT_ABANDONED;
    return answer->verdict != VERDICT_WAITING;
}

void members_deliver_late_report(void)
{
    const struct barrier_report *report = &late[draw(LATE_MAX)];
    if (report->job && sched_barrier_report(s, report))
        settle();
}

static void arrive(const struct task_row *row, struct meeting *meeting, enum barrier barrier,
                   enum member_trouble trouble)
{
    struct member *member = member_of(row);
    trace("job %" PRIu64 " rank %u is at barrier %u of %" PRIx64 " with trouble %u", row->job, row->rank, barrier,
          meeting->number, trouble);
    member->report.barrier = (uint8_t)barrier;
    member->report.trouble = (uint8_t)trouble;
    member->waits = true;
    member->told = 0;
    if (!trouble)
        meeting->arrived[row->rank] = (uint8_t)barrier;
}

static void check_verdict(const struct task_row *row, const struct meeting *meeting,
                          const struct barrier_answer *answer)
{
    if (answer->verdict == VERDICT_PASSED && !have_arrived(meeting, member_of(row)->report.barrier))
        violated("job %" PRIu64 " rank %u passes barrier %u without the others", row->job, row->rank,
                 member_of(row)->report.barrier);
}

/* ---- a placement ---- */

void member_accept(const struct task_row *row, const struct sched_spec *spec)
{
    struct set *set = set_of(row->job);
    CHECK(row->count <= MEMBERS_MAX);
    for (const struct member *other = set->members; other < set->members + MEMBERS_MAX; other++)
        if (other->report.allocation && other->placement != placement_of(row))
            JOB_VIOLATES(row, "is placed while a member of another placement is alive");
    set->count = row->count;
    set->has_journal = spec->checkpoint_ms;
    *member_of(row) = (struct member){
        .report = {.fence = row->fence, .job = row->job, .node = row->node, .allocation = row->allocation},
        .placement = placement_of(row)};
}

void member_wake(const struct task_row *row)
{
    if (member_of(row)->report.allocation == row->allocation)
        member_of(row)->is_woken = true;
}

static enum member_trouble check_image(const struct task_row *row)
{
    const struct barrier_answer *start = &member_of(row)->start;
    struct meeting *cut = start->checkpoint ? meeting_of(row->job, start->checkpoint) : NULL;
    if (cut && happens(12))
        cut->is_damaged = true;
    if (!cut || !cut->is_damaged)
        return happens(30) ? TROUBLE_LASTING : NO_TROUBLE;
    if (start->previous) {
        set_checkpoint(row->job, start->previous);
    } else {
        give_up_attempt(row, false);
        note_loss(sched_find(s, row->job), false);
    }
    return TROUBLE_DAMAGE;
}

static void undo(const struct task_row *row)
{
    const struct member *member = member_of(row);
    const uint64_t reached = set_of(row->job)->reached;
    uint32_t since;
    if (!(row->flags & TASK_RESUMING) || member->start.exact || !set_of(row->job)->has_journal ||
        sched_reach(s, row->node, row->fence, row->job, row->allocation, member->start.checkpoint, 0, &since))
        return;
    if (reached && reached >= member->start.checkpoint && !since)
        JOB_VIOLATES(row, "goes back without knowing of an external effect");
    member->placement->is_undone = true;
}

static void prepare(const struct task_row *row)
{
    struct member *member = member_of(row);
    const enum barrier barrier = member->report.barrier + 1;
    if (barrier == BARRIER_UNDONE && row->rank == 0)
        undo(row);
    arrive(row, member->placement, barrier, barrier == BARRIER_CHECKED ? check_image(row) : NO_TROUBLE);
    if (!have_arrived(member->placement, BARRIER_RESUMED))
        return;
    set_of(row->job)->reached = 0;
    if (!set_of(row->job)->has_journal)
        set_checkpoint(row->job, 0);
}

static void check_origin(const struct task_row *row, uint64_t origin)
{
    struct meeting *placement = member_of(row)->placement;
    const bool is_first = !placement->has_origin;
    if (!is_first && placement->origin != origin)
        JOB_VIOLATES(row, "runs from another checkpoint than the others");
    placement->has_origin = true;
    placement->origin = origin;
    if (!is_first)
        return;
    const struct meeting *cut = origin ? meeting_of(row->job, origin) : NULL;
    const bool is_forfeited = rank_of(row)->allocation <= rank_of(row)->forfeited;
    if (cut && (!have_arrived(cut, BARRIER_SAVED) || cut->checksum))
        JOB_VIOLATES(row, "runs from a checkpoint that is incomplete or inconsistent");
    if (origin < rank_of(row)->checkpoint && !is_forfeited)
        JOB_VIOLATES(row, "runs from an older checkpoint than the job's");
    if ((cut ? cut->has_run_since : set_of(row->job)->has_changes) && !placement->is_undone)
        JOB_VIOLATES(row, "repeats changes that have not been undone");
    if (cut)
        member_counts.restores++;
    if (placement->is_undone)
        member_counts.undos++;
}

static void thaw(const struct task_row *row, uint64_t journal)
{
    const struct set *set = set_of(row->job);
    struct member *member = member_of(row);
    member->journal = journal;
    member->is_frozen = false;
    for (const struct member *other = set->members; other < set->members + set->count; other++)
        if (other->runs && !other->is_frozen && other->journal != journal)
            JOB_VIOLATES(row, "runs under another journal than the others");
    for (struct meeting *cut = meetings; cut; cut = cut->next)
        cut->has_run_since |= cut->job == row->job && cut->number <= journal;
}

static void begin_running(const struct task_row *row, const struct program *program)
{
    struct member *member = member_of(row);
    const uint64_t origin = member->start.checkpoint;
    if (member->start.placement != member->placement->number)
        JOB_VIOLATES(row, "was told of another placement");
    const bool is_first = !member->placement->has_origin;
    check_origin(row, origin);
    const struct model_rank before = *rank_of(row);
    if (origin)
        check_continuation(row, program);
    else
        check_beginning(row, program);
    rank_of(row)->checkpoint = before.checkpoint;
    rank_of(row)->has_succeeded = before.has_succeeded;
    if (is_first) {
        set_success(row->job, false);
        set_checkpoint(row->job, set_of(row->job)->has_journal ? origin : 0);
        set_of(row->job)->has_changes = set_of(row->job)->has_journal;
    }
    member->runs = member->is_woken = true;
    member->report.barrier = BARRIER_NONE;
    thaw(row, member->start.placement);
}

static uint32_t work_on_placement(const struct task_row *row, const struct program *program)
{
    struct member *member = member_of(row);
    struct barrier_answer answer;
    if (!member->waits)
        prepare(row);
    if (!ask(member, &answer))
        return EXIT_RUNNING;
    member->waits = false;
    check_verdict(row, member->placement, &answer);
    if (member->report.trouble)
        return TASK_NOT_RESTORED;
    if (answer.verdict == VERDICT_ABANDONED)
        return TASK_MOVED;
    if (member->report.barrier == BARRIER_PLACED)
        member->start = answer;
    if (member->report.barrier == BARRIER_RESUMED)
        begin_running(row, program);
    return EXIT_RUNNING;
}

/* ---- a cut ---- */

static void save(const struct task_row *row, struct meeting *cut)
{
    struct member *member = member_of(row);
    const enum barrier barrier = member->report.barrier + 1;
    if (happens(60)) {
        arrive(row, cut, barrier, draw(2) ? TROUBLE_BRIEF : TROUBLE_LASTING);
        return;
    }
    member->is_frozen |= barrier == BARRIER_FROZEN;
    if (barrier == BARRIER_CAPTURED) { /* each member has a stream to the next, or none has any */
        const uint64_t streams = cut->number % 3;
        member->report.checksum =
            streams * (1 + row->rank) ^ streams * (1 + (row->rank + 1) % row->count) ^ happens(20);
        cut->checksum ^= member->report.checksum;
    }
    arrive(row, cut, barrier, NO_TROUBLE);
}

static void end_cut(const struct task_row *row, const struct barrier_answer *answer)
{
    struct member *member = member_of(row);
    const struct barrier_report *report = &member->report;
    const bool is_captured = meeting_of(row->job, report->cut)->arrived[row->rank] >= BARRIER_CAPTURED;
    member->leaves = false;
    if (member->is_frozen)
        thaw(row, is_captured ? answer->journal : member->journal);
    turns[row->node] = NULL;
    member->report.barrier = BARRIER_NONE;
    member->report.trouble = NO_TROUBLE;
    member->has_to_leave &= !answer->is_refused;
    member->is_woken = true;
}

static uint32_t work_on_cut(const struct task_row *row)
{
    struct member *member = member_of(row);
    struct meeting *cut = meeting_of(row->job, member->report.cut);
    struct barrier_answer answer;
    if (!member->waits)
        save(row, cut);
    if (!ask(member, &answer))
        return EXIT_RUNNING;
    member->waits = false;
    check_verdict(row, cut, &answer);
    if (answer.verdict == VERDICT_ABANDONED) {
        end_cut(row, &answer);
    } else if (member->report.barrier == BARRIER_CAPTURED && !member->leaves) {
        thaw(row, answer.journal);
    } else if (member->report.barrier == BARRIER_SAVED) {
        if (row->rank == 0)
            member_counts.checkpoints++;
        if (!member->placement->is_over && rank_of(row)->checkpoint < cut->number)
            set_checkpoint(row->job, cut->number);
        if (answer.exact != member->leaves && !member->placement->is_over)
            JOB_VIOLATES(row, "is wrong about whether it leaves");
        if (member->leaves)
            return TASK_MOVED;
        end_cut(row, &answer);
    }
    return EXIT_RUNNING;
}

/* A member waits for its node's turn, as long as another has it. */
static void look_for_cut(const struct task_row *row)
{
    struct member *member = member_of(row);
    struct barrier_answer answer;
    member->report.has_to_leave = member->has_to_leave;
    member->told = 0;
    if (!ask(member, &answer) || (answer.cut && turns[row->node]))
        return;
    member->is_woken = false;
    if (!answer.cut)
        return;
    if (meeting_of(row->job, answer.cut)->arrived[row->rank] || answer.cut <= member->report.cut)
        JOB_VIOLATES(row, "gets the number of an earlier cut");
    turns[row->node] = member;
    member->leaves = answer.leaves;
    member->report.cut = answer.cut;
    member->report.barrier = BARRIER_RESUMED;
    (void)work_on_cut(row);
}

/* ---- running ---- */

static void reach_outside(const struct task_row *row)
{
    const uint64_t journal = member_of(row)->journal;
    struct set *set = set_of(row->job);
    err_t err;
    do
        err = sched_reach(s, row->node, row->fence, row->job, row->allocation, journal, 1u << REACH_STATE,
                          &(uint32_t){0});
    while (!settle());
    if (!err && journal > set->reached)
        set->reached = journal;
}

static uint32_t end_by_itself(const struct task_row *row, uint32_t *code_out)
{
    if (row->rank == 0 && placement_of(row)->is_broken) { /* a careless script may even succeed */
        member_counts.spoiled++;
        *code_out = draw(2) ? SPOILED_CODE : 0;
        return EXIT_EXITED;
    }
    *code_out = happens(3);
    if (row->rank == 0 || *code_out)
        give_up_attempt(row, *code_out);
    if (row->rank == 0)
        set_success(row->job, !*code_out);
    return EXIT_EXITED;
}

static uint32_t step(const struct task_row *row, const struct program *program, uint32_t *code_out)
{
    struct member *member = member_of(row);
    const bool is_in_cut = member->report.barrier > BARRIER_RESUMED;
    if (row->stop && row->stop != TASK_STOP_PREEMPT && !(member->waits && draw(2)))
        return EXIT_KILLED;
    if (happens(400)) { /* the scheduler learns of it only with the node's next report */
        placement_of(row)->is_broken = true;
        return EXIT_NODE_LOST;
    }
    if (!member->runs)
        return work_on_placement(row, program);
    if (!member->is_frozen && row->rank == 0 && (placement_of(row)->is_broken ? draw(2) : happens(80)))
        return end_by_itself(row, code_out);
    if (is_in_cut)
        return work_on_cut(row);
    if (row->rank == 0 ? !has_faults : happens(300))
        return end_by_itself(row, code_out);
    if (set_of(row->job)->has_journal && happens(30))
        reach_outside(row);
    if (happens(100))
        member->has_to_leave = member->is_woken = true;
    if (member->is_woken)
        look_for_cut(row);
    return EXIT_RUNNING;
}

uint32_t member_work(const struct task_row *row, const struct program *program, bool *runs_out, uint32_t *code_out)
{
    const uint32_t cause = step(row, program, code_out);
    *runs_out = member_of(row)->runs;
    if (cause)
        bury(row, cause);
    return cause;
}

/* ---- the scheduler's state ---- */

static void check_turn(const struct sched_task *member)
{
    for (const struct sched_task *task = s->on_node[member->row.node - 1]; task; task = task->next_on_node)
        if (task->job != member->job && task->job->members && task->job->members->cut.number)
            JOB_VIOLATES(&member->row, "shares its node with another open cut");
}

void check_members(const struct sched_job *job)
{
    const struct sched_members *m = job->members;
    struct set *set = set_of(job->id);
    const struct model_rank *first = &model_of(job->id)->ranks[0];
    if (m->fate == FATE_LOST && m->cause == TASK_NOT_SAVED)
        note_loss(job, true);
    if (m->fate == FATE_REQUEUED || job->finished) {
        set->has_changes = false;
        set->reached = 0;
    }
    if (job->finished && !job->stopped && job->tasks && job->tasks->row.code == SPOILED_CODE && !job->tasks->row.stop)
        violated("job %" PRIu64 " has failed with a result that a lost member has caused", job->id);
    if (job->finished && job->lost && first->checkpoint && first->allocation > first->forfeited && !job->stopped)
        violated("job %" PRIu64 " is lost although it has a checkpoint", job->id);
    for (const struct sched_task *task = job->tasks; task && m->cut.number; task = task->next)
        check_turn(task);
}
