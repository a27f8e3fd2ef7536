/* The witness: one thread that records when a task with a journal is about to reach outside itself.
 *
 * The kernel holds such a task, and signals this thread. The task is released only after the scheduler has committed
 * the fact, so no loss of the node comes between an effect and its record. The keeper cannot do this, since a save can
 * take minutes. A task stays in the list while `is_witnessed` is set. */
#include <base/assert.h>
#include <os/capture.h>

#include "runner/runner.h"

static handle_t held; /* a Notification; HANDLE_NONE until the thread runs */

static err_t ask_kernel(handle_t budget, struct task_reach *reach_out)
{
    return os_capture(os_startup_handle(STARTUP_SYSTEM), OP_CAPTURE_REACH, budget, (uint64_t)reach_out, 0, 0).err;
}

/* Blocks, and releases the lock meanwhile. A task whose allocation has ended stays held. */
static void record_if_held(struct task *task)
{
    struct keeping *k = &task->keeping;
    struct task_reach reach;
    if (!k->budget || ask_kernel(k->budget, &reach))
        return;
    k->is_witnessed = true;
    os_mutex_unlock(&runner.lock);
    if (reach_record(task, journal_number(reach.journal), (uint32_t)reach.kinds))
        (void)ask_kernel(k->budget, NULL);
    os_mutex_lock(&runner.lock);
    k->is_witnessed = false;
    os_cond_broadcast(&k->changed);
}

static void witness_thread(void)
{
    for (uint64_t bits;; (void)os_wait(held, 1, DEADLINE_NEVER, &bits)) {
        os_mutex_lock(&runner.lock);
        for (struct task *task = runner.tasks; task; task = task->next)
            record_if_held(task);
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

err_t witness_add(struct task *task, handle_t budget)
{
    os_mutex_lock(&runner.lock);
    ASSERT(!task->keeping.budget);
    const err_t err = ensure_thread();
    if (!err)
        task->keeping.budget = budget;
    os_mutex_unlock(&runner.lock);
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
