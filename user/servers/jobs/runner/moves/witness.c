/* The witness: one thread that notices when a watched task, or one with a journal, is about to reach outside itself.
 *
 * The kernel holds such a task, and signals this thread. The task is released only after the scheduler has committed
 * the fact, so no loss of the node comes between an effect and its record. The keeper cannot do this, since a save can
 * take minutes. Each record has a thread of its own, since it may wait for /data. A task stays in the list while
 * `is_witnessed` is set. */
#include <abi/saved.h>
#include <base/assert.h>
#include <base/try.h>
#include <os/capture.h>

#include "runner/runner.h"

static handle_t held; /* a Notification; HANDLE_NONE until the thread runs */

static err_t ask_kernel(handle_t budget, struct task_reach *reach_out)
{
    return os_capture(os_startup_handle(STARTUP_SYSTEM), OP_CAPTURE_REACH, budget, (uint64_t)reach_out, 0, 0).err;
}

/* Blocks, and releases the lock meanwhile. A task whose allocation has ended stays held. */
static void record(struct task *task)
{
    struct keeping *k = &task->keeping;
    struct task_reach reach;
    ASSERT(k->is_witnessed);
    k->lacks_recorder = false;
    os_mutex_unlock(&runner.lock);
    const bool is_held = ask_kernel(k->budget, &reach) == E_OK;
    bool is_recorded = true;
    if (is_held && task_is_watched(task))
        is_recorded = watched_record(task, (uint32_t)reach.kinds);
    else if (is_held)
        is_recorded = reach_record(task, journal_number(reach.journal), (uint32_t)reach.kinds);
    else if (now_ns() >= watched_expires_at(task))
        is_recorded = watched_record(task, TRACE_LATE);
    if (is_held && is_recorded)
        (void)ask_kernel(k->budget, NULL);
    os_mutex_lock(&runner.lock);
    k->is_witnessed = false;
    os_cond_broadcast(&k->changed);
    if (is_recorded) /* it may be held again already */
        os_signal(held, 1);
}

static void recorder_thread(void)
{
    os_mutex_lock(&runner.lock);
    struct task *task = runner.tasks;
    while (task && !task->keeping.lacks_recorder)
        task = task->next;
    ASSERT(task);
    record(task);
    os_mutex_unlock(&runner.lock);
}

/* Returns when to look at the task again, unless the kernel or a recorder signals earlier. */
static uint64_t review(struct task *task)
{
    struct keeping *k = &task->keeping;
    struct task_reach reach;
    if (!k->budget || k->is_witnessed)
        return DEADLINE_NEVER;
    if (ask_kernel(k->budget, &reach) != E_OK && now_ns() < watched_expires_at(task))
        return watched_expires_at(task);
    k->is_witnessed = k->lacks_recorder = true;
    if (!thread_start(recorder_thread))
        record(task);
    return DEADLINE_NEVER;
}

static void witness_thread(void)
{
    for (uint64_t bits, due;; (void)os_wait(held, 1, due, &bits)) {
        due = DEADLINE_NEVER;
        os_mutex_lock(&runner.lock);
        for (struct task *task = runner.tasks; task; task = task->next)
            due = smaller(due, review(task));
        os_mutex_unlock(&runner.lock);
    }
}

static err_t ensure_thread(void)
{
    ASSERT_LOCKED();
    if (held)
        return E_OK;
    err_t err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &held);
    if (!err)
        err = os_capture(os_startup_handle(STARTUP_SYSTEM), OP_CAPTURE_WITNESS, held, 0, 0, 0).err;
    if (!err && thread_start(witness_thread))
        return E_OK;
    os_handle_close(held);
    held = HANDLE_NONE;
    return E_FULL;
}

/* Unless it fails, it takes the handle. */
static err_t witness_add(struct task *task, handle_t budget)
{
    os_mutex_lock(&runner.lock);
    ASSERT(!task->keeping.budget);
    const err_t err = ensure_thread();
    if (!err)
        task->keeping.budget = budget;
    os_mutex_unlock(&runner.lock);
    return err;
}

err_t task_set_mark(struct task *task, handle_t control, struct task_mark mark)
{
    const handle_t authority = os_startup_handle(STARTUP_SYSTEM);
    handle_t budget;
    TRY(capture_load(control, DEADLINE_NEVER, SAVED_TASK, !mark_is_movable(&mark), "", 0, authority, HANDLE_NONE, NULL,
                     &budget));
    err_t err = os_capture(authority, OP_CAPTURE_MARK, budget, (uint64_t)&mark, true, 0).err;
    if (!err && mark.journal)
        err = witness_add(task, budget);
    if (err || !mark.journal)
        os_handle_close(budget);
    return err;
}

void witness_remove(struct task *task)
{
    struct keeping *k = &task->keeping;
    os_mutex_lock(&runner.lock);
    while (k->is_witnessed)
        os_cond_wait(&k->changed, &runner.lock, DEADLINE_NEVER);
    const handle_t budget = k->budget;
    k->budget = HANDLE_NONE;
    os_mutex_unlock(&runner.lock);
    if (budget)
        os_handle_close(budget);
}
