/* Holds a task that has a journal when it is about to reach outside itself, until the job server has recorded that.
 *
 *   - The first call of each kind under a journal freezes the task, and is rewound. The witness is signalled.
 *   - While the task is held, its `reach` does not change, and other such calls are rewound too.
 *   - After the release the calls are repeated, and pass until the task has another journal. */
#include <base/try.h>
#include <kernel/capture.h>

#include "control_local.h"

static struct notification *witness; /* holds a reference */

bool thread_may_reach(struct thread *t, enum reach_kind kind)
{
    struct budget *top = t->process->object.budget;
    if (!top->mark.journal || !witness)
        return true;
    while (top->parent && top->parent->mark.task == top->mark.task)
        top = top->parent;
    if (!(top->frozen & FREEZE_REACH)) {
        if (top->reach.journal != top->mark.journal)
            top->reach = (struct task_reach){.journal = top->mark.journal};
        if (top->reach.kinds & 1u << kind)
            return true;
        top->reach.kinds |= 1u << kind;
        tree_freeze(top, FREEZE_REACH, true);
        notification_signal(witness, 1);
    }
    thread_rewind_call(t);
    return false;
}

err_t control_REPLY_REACH(struct control *c)
{
    const struct call *call = reply_call(c->object);
    if (!call)
        return E_GONE;
    if (c->a >= REACH_KINDS)
        return E_INVALID;
    if (!call->thread || call->fault || call->thread->process->object.budget->mark.task == c->b)
        return E_OK;
    return thread_may_reach(call->thread, (enum reach_kind)c->a) ? E_OK : E_AGAIN;
}

err_t control_CAPTURE_WITNESS(struct control *c)
{
    struct notification *n;
    const err_t err = handle_object(c->self, c->a, OBJECT_NOTIFICATION, RIGHT_SIGNAL, &n);
    if (err != E_OK)
        return err;
    object_get(&n->object);
    if (witness)
        object_put(&witness->object);
    witness = n;
    return E_OK;
}

err_t control_CAPTURE_REACH(struct control *c)
{
    struct budget *top;
    TRY(handle_object(c->self, c->a, OBJECT_BUDGET, RIGHT_MANAGE, &top));
    if (!(top->frozen & FREEZE_REACH))
        return E_NOT_FOUND;
    if (c->b)
        return copy_to_user(c->b, &top->reach, sizeof top->reach);
    tree_freeze(top, FREEZE_REACH, false);
    return E_OK;
}
