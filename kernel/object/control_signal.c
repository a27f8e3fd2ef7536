/* Operations of Processes and Threads that concern signals. */
#include "control_local.h"

#include <base/try.h>

static bool is_signal(uint64_t number)
{
    return number > 0 && number < SIGNAL_COUNT;
}

/* NULL: it has ended. */
static struct thread *living_thread(const struct control *c)
{
    struct thread *t = container_of(c->object, struct thread, object);
    return t->state == THREAD_ENDED ? NULL : t;
}

err_t control_PROCESS_SIGNAL(struct control *c)
{
    if (!is_signal(c->a))
        return E_INVALID;
    return signal_send(object_process(c->object), NULL, (uint32_t)c->a, (struct signal_detail){c->b, (uint32_t)c->d},
                       c->c == SIGNAL_MERGE);
}

err_t control_PROCESS_ACTIONS(struct control *c)
{
    struct process *p = object_process(c->object);
    if (c->d >= USER_END)
        return E_BAD_POINTER;
    p->signals.on_stack = c->c;
    p->signals.entry = c->d;
    signal_set_actions(p, c->a, c->b);
    return E_OK;
}

err_t control_PROCESS_STATE(struct control *c)
{
    const struct process *p = object_process(c->object);
    const struct process_signals *s = &p->signals;
    struct process_state state = {
        .ignored = s->ignored,
        .caught = s->caught,
        .pending = s->pending | (p == c->self ? thread_current()->signals.pending : 0),
        .stop_signal = s->stop_signal,
        .stop_changes = s->stop_changes,
        .alarm_ns = s->alarm.armed ? clock_from_node(p->object.budget, s->alarm.at_ns) : 0,
        .alarm_interval_ns = s->alarm_interval_ns,
    };
    __builtin_memcpy(state.note, p->note, sizeof(state.note));
    return copy_to_user(c->a, &state, sizeof(state));
}

err_t control_PROCESS_ALARM(struct control *c)
{
    struct process *p = object_process(c->object);
    if (p->ending)
        return E_GONE;
    signal_alarm(p, clock_to_node(p->object.budget, c->a), c->b);
    return E_OK;
}

err_t control_PROCESS_NICE(struct control *c)
{
    if (c->a > NICE_MAX)
        return E_RANGE;
    object_process(c->object)->nice = (uint8_t)arch_index_masked(c->a, NICE_MAX + 1);
    return E_OK;
}

err_t control_PROCESS_CPU_LIMIT(struct control *c)
{
    struct process *p = object_process(c->object);
    if (p->ending)
        return E_GONE;
    signal_limit_cpu(p, c->a, c->b);
    return E_OK;
}

err_t control_PROCESS_GROUP(struct control *c)
{
    struct process *p = object_process(c->object);
    struct notification *n = NULL;
    if (c->a)
        TRY(handle_object(c->self, c->a, OBJECT_NOTIFICATION, RIGHT_WAIT, &n));
    if (p->ending)
        return E_GONE;
    return signal_join_group(p, n);
}

err_t control_THREAD_SIGNAL(struct control *c)
{
    struct thread *t = living_thread(c);
    if (!t)
        return E_GONE;
    if (!is_signal(c->a))
        return E_INVALID;
    return signal_send(t->process, t, (uint32_t)c->a, (struct signal_detail){c->b, (uint32_t)c->d},
                       c->c == SIGNAL_MERGE);
}

err_t control_THREAD_MASK(struct control *c)
{
    struct thread *t = living_thread(c);
    if (!t)
        return E_GONE;
    c->value = t->signals.mask;
    signal_set_mask(t, (t->signals.mask & ~c->a) | c->b);
    return E_OK;
}

/* The frame is loaded on the way out, after this call's results have been written. */
err_t control_THREAD_RESUME(struct control *c)
{
    struct thread *t = thread_current();
    if (c->object != &t->object || !c->a)
        return E_INVALID;
    t->signals.resume_from = c->a;
    t->pending |= THREAD_SIGNALLED;
    sched_poke(t);
    return E_OK;
}

err_t control_THREAD_TAKE_SIGNAL(struct control *c)
{
    uint32_t number = 0;
    uint64_t detail = 0;
    err_t err = E_INVALID;
    if (c->object == &thread_current()->object)
        err = signal_take(c->a, c->b, &number, &detail);
    c->value = number;
    if (err != E_OK)
        return err;
    return copy_to_user(c->c, &detail, sizeof detail);
}
