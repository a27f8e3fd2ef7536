/* No journal covers a mount, so a task that has changed one cannot go back to an earlier checkpoint. Its first change
 * after each checkpoint is therefore taken back until the scheduler has recorded that; see docs/internals/undo.md.
 *
 * A store to a shared mapping makes no request. So the mapping counts as the change, and refuses checkpoints.
 * A task's output file is exempt, because the mover can take it back, or else the task is only watched. */
#include <os/capture.h>

#include "server.h"

static err_t record(const struct request *r)
{
    return reply_may_reach(r->reply, REACH_UNJOURNALED, 0) ? E_OK : E_INTERRUPTED;
}

/* A caller that has relied on a lost flock is gone afterwards. */
static err_t await_flocks(const struct request *r, uint32_t user)
{
    TRY(locks_await_flocks(user));
    return reply_wanted(r->reply) ? E_OK : E_INTERRUPTED;
}

err_t reach_change_path(const struct caller *caller, bool is_guess)
{
    const struct worker *w = container_of(caller, struct worker, caller);
    TRY(await_flocks(w->request, w->walk.client.user));
    if (!request_any_mark(w->request).journal || w->bind & OPEN_TASK_OUTPUT)
        return E_OK;
    if (is_guess)
        return E_AGAIN;
    return record(w->request);
}

static err_t change_file(const struct request *r, bool is_exempt)
{
    TRY(await_flocks(r, worker_of(r)->file->user));
    const struct task_mark mark = request_any_mark(r);
    if (mark.task)
        worker_of(r)->file->task = mark.task;
    if (!mark.journal || is_exempt)
        return E_OK;
    return record(r);
}

err_t reach_change_file(const struct request *r)
{
    return change_file(r, false);
}

err_t reach_write(const struct request *r, uint64_t offset)
{
    const uint32_t flags = worker_of(r)->file->flags;
    return change_file(r, flags & OPEN_TASK_OUTPUT && flags & OPEN_APPEND && offset == FILE_OFFSET_OWN);
}
