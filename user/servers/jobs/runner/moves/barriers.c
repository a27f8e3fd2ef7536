/* The node's part in the barriers of a job's members. lib/sched/moves/members.c and cuts.c have the protocols.
 *
 * 1. A member that has arrived waits for the scheduler's answer, however long that takes. So it always knows whether
 *    the job has a new journal or a new checkpoint, even if its mover has died meanwhile.
 * 2. From the commit of a new journal until the mover has switched to it, nobody may thaw the member.
 * 3. The same holds permanently once an exact checkpoint is committed, or the allocation has ended.
 * 4. A member arrives at BARRIER_WRITTEN only with its log durable, and if no server of its node has restarted. */
#include <idl/moves.h>

#include "barriers.h"

#define CALL_MS 10000u

/* Repeats the call until the scheduler has answered it. False: the allocation has ended. */
static bool exchange(struct task *task, struct barrier_report report)
{
    struct passage *p = &task->keeping.passage;
    report.fence = runner.fence;
    report.job = task->row.job;
    report.node = job_server.node;
    report.allocation = task->row.allocation;
    report.cut = p->cut;
    for (;;) {
        struct barrier_answer answer = {0};
        uint32_t bytes;
        const handle_t scheduler = scheduler_connection();
        const err_t err =
            moves_barrier(scheduler, os_deadline_ms(CALL_MS), &report, sizeof report, &answer, sizeof answer, &bytes);
        os_handle_close(scheduler);
        if (!err) {
            p->answer = answer;
            return true;
        }
        if (err == E_CONFLICT) {
            p->is_abandoned = p->stays_frozen = true;
            return false;
        }
        if (err != E_TIMED_OUT)
            pause_ms(RETRY_MS);
    }
}

/* False: the allocation has ended. */
static bool arrive(struct task *task, enum barrier barrier, uint64_t checksum)
{
    struct passage *p = &task->keeping.passage;
    ASSERT(barrier > p->passed && !p->is_abandoned);
    if (!exchange(task, (struct barrier_report){.barrier = (uint8_t)barrier, .checksum = checksum}))
        return false;
    if (p->answer.verdict == VERDICT_PASSED)
        p->passed = barrier;
    else
        p->is_abandoned = true;
    return true;
}

bool barrier_pass(struct task *task, enum barrier barrier)
{
    const struct passage *p = &task->keeping.passage;
    return arrive(task, barrier, barrier == BARRIER_RESUMED ? p->key_id : 0) && !p->is_abandoned;
}

void barrier_give_up(struct task *task, enum member_trouble trouble, const char *reason)
{
    struct passage *p = &task->keeping.passage;
    struct barrier_report report = {.barrier = (uint8_t)(p->passed + 1), .trouble = (uint8_t)trouble};
    ASSERT(p->passed != (p->cut ? BARRIER_SAVED : BARRIER_RESUMED));
    if (p->is_abandoned)
        return;
    strlcpy(report.reason, reason, sizeof report.reason);
    (void)exchange(task, report);
    p->is_abandoned = true;
}

bool barrier_join_cut(struct task *task, bool has_to_leave)
{
    struct passage *p = &task->keeping.passage;
    if (!exchange(task, (struct barrier_report){.has_to_leave = has_to_leave}) || p->answer.cut <= p->cut)
        return false;
    *p = (struct passage){.answer = p->answer, .cut = p->answer.cut, .passed = BARRIER_RESUMED};
    return true;
}

/* The mover has to switch to a committed journal even if the cut has been abandoned since. */
static enum mover_answer relay_capture(struct task *task, uint64_t checksum)
{
    struct passage *p = &task->keeping.passage;
    if (!arrive(task, BARRIER_CAPTURED, checksum))
        return MOVER_OUTCOME_UNKNOWN;
    p->stays_frozen = task->job->spec.checkpoint_ms && p->answer.journal == p->cut;
    return p->stays_frozen || !p->is_abandoned ? MOVER_GO_ON : MOVER_GIVE_UP;
}

enum mover_answer barrier_relay(struct task *task, const struct mover_arrival *arrival)
{
    char reason[MOVE_REASON_MAX + 1];
    struct passage *p = &task->keeping.passage;
    switch (arrival->barrier) {
    case BARRIER_NONE:
        p->stays_frozen = false;
        return p->is_abandoned ? MOVER_GIVE_UP : MOVER_GO_ON;
    case BARRIER_CAPTURED:
        return relay_capture(task, arrival->value);
    case BARRIER_CHECKED:
        p->saved_allocation = (uint32_t)arrival->value;
        break;
    case BARRIER_WRITTEN:
        if (!keeper_may_announce(task, p->cut, reason)) {
            barrier_give_up(task, TROUBLE_LASTING, reason);
            return MOVER_GIVE_UP;
        }
        break;
    default:
        break;
    }
    if (!arrive(task, arrival->barrier, 0))
        return MOVER_OUTCOME_UNKNOWN;
    p->stays_frozen = p->passed == BARRIER_SAVED && p->answer.exact;
    return p->is_abandoned ? MOVER_GIVE_UP : MOVER_GO_ON;
}
