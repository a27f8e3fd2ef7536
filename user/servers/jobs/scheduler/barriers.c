/* moves.barrier: members wait here for their answers. lib/sched/moves/barriers.c has the rules. */
#include <base/try.h>

#include "scheduler.h"

static struct waiter {
    struct waiter *next;
    handle_t reply;
    struct barrier_report report;
} *waiters;

static err_t keep_waiting(struct request *r, const struct barrier_report *report)
{
    struct waiter *waiter = malloc(sizeof *waiter);
    if (!waiter)
        return E_NO_MEMORY; /* the runner repeats it */
    *waiter = (struct waiter){waiters, request_keep(r), *report};
    waiters = waiter;
    return REPLY_LATER;
}

err_t handle_barrier(struct request *r, const struct moves_barrier_in *in, struct moves_barrier_out *out)
{
    static struct barrier_answer answer;
    struct barrier_report report;
    if (!(r->badge & CLUSTER_MAY_SERVE))
        return E_NO_RIGHT;
    if (in->report_length != sizeof report)
        return E_INVALID;
    memcpy(&report, in->report, sizeof report);
    report.reason[MOVE_REASON_MAX] = 0;
    if (!node_number_is_valid(report.node) || report.barrier >= BARRIERS || report.trouble > TROUBLE_DAMAGE ||
        (report.barrier > BARRIER_RESUMED && !report.cut))
        return E_INVALID;
    if (sched_barrier_report(sched, &report)) {
        change_begin();
        if (change_end())
            return E_AGAIN; /* no error of a commit may look like a refusal */
    }
    TRY(sched_barrier_answer(sched, &report, &answer));
    if (answer.verdict == VERDICT_WAITING)
        return keep_waiting(r, &report);
    *out = (struct moves_barrier_out){(const void *)&answer, sizeof answer};
    return E_OK;
}

void barriers_answer(bool is_reloaded, bool some_cancelled)
{
    for (struct waiter **link = &waiters; *link;) {
        struct waiter *waiter = *link;
        struct barrier_answer answer = {0};
        err_t err = E_AGAIN;
        if (!is_reloaded && (!some_cancelled || reply_wanted(waiter->reply)))
            err = sched_barrier_answer(sched, &waiter->report, &answer);
        if (!err && answer.verdict == VERDICT_WAITING) {
            link = &waiter->next;
            continue;
        }
        moves_barrier_reply(waiter->reply, err, &(struct moves_barrier_out){(const void *)&answer, sizeof answer});
        *link = waiter->next;
        free(waiter);
    }
}
