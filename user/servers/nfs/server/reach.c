/* No journal covers a mount, so a task that has changed one cannot go back to an earlier checkpoint. Its first change
 * after each checkpoint is therefore taken back until the scheduler has recorded that; see docs/internals/undo.md.
 *
 * A store to a shared mapping makes no request. So the mapping counts as the change, and refuses checkpoints. */
#include <os/capture.h>

#include "server.h"

static err_t record(const struct request *r)
{
    return reply_may_reach(r->reply, REACH_UNJOURNALED, 0) ? E_OK : E_INTERRUPTED;
}

err_t reach_change_path(const struct caller *caller, bool is_guess)
{
    const struct request *r = container_of(caller, struct worker, caller)->request;
    if (!request_mark(r).journal)
        return E_OK;
    if (is_guess)
        return E_AGAIN;
    return record(r);
}

err_t reach_change_file(const struct request *r)
{
    const struct task_mark mark = request_mark(r);
    if (mark.task)
        worker_of(r)->file->task = mark.task;
    if (!mark.journal)
        return E_OK;
    return record(r);
}
