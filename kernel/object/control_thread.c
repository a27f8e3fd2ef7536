/* Operations of Threads. */
#include <abi/held_locks.h>

#include "control_local.h"

static struct thread *thread_of(struct control *c)
{
    return container_of(c->object, struct thread, object);
}

static uint32_t shown_state(const struct thread *t)
{
    if (t->state == THREAD_NEW)
        return 0;
    if (t->state == THREAD_READY || t->state == THREAD_RUNNING)
        return 1;
    return t->state == THREAD_WAITING ? 2 : 3;
}

err_t control_THREAD_INFO(struct control *c)
{
    const struct thread *t = thread_of(c);
    struct thread_info info = {
        .serial = t->object.serial,
        .cpu_ns = t->earlier_cpu_ns + sched_thread_ns(t),
        .priority = t->priority,
        .cpu = t->cpu,
        .state = shown_state(t),
    };
    return copy_to_user(c->a, &info, sizeof(info));
}

err_t control_THREAD_START(struct control *c)
{
    return thread_start(thread_of(c), c->a, c->b, c->c);
}

err_t control_THREAD_FS_BASE(struct control *c)
{
    struct thread *t = thread_of(c);
    if (c->a >= USER_END)
        return E_BAD_POINTER;
    if (t->state == THREAD_ENDED)
        return E_GONE;
    if (t->state == THREAD_RUNNING && t != thread_current())
        return E_BUSY; /* its registers are in another CPU */
    arch_thread_set_fs_base(&t->arch, c->a);
    return E_OK;
}

err_t control_THREAD_PRIORITY(struct control *c)
{
    struct thread *t = thread_of(c);
    if (t->state == THREAD_ENDED)
        return E_GONE;
    if (c->a > t->process->priority_max)
        return E_RANGE;
    thread_priority(t, (uint32_t)arch_index_masked(c->a, PRIORITY_MAX + 1));
    return E_OK;
}

err_t control_THREAD_AFFINITY(struct control *c)
{
    struct thread *t = thread_of(c);
    if (t->state == THREAD_ENDED)
        return E_GONE;
    return thread_affinity(t, cpu_mask_widen(c->a));
}

static err_t access_affinity(struct control *c, struct thread *t, uint64_t address, uint64_t writes)
{
    struct cpu_mask mask = t->affinity;
    c->value = cpu_count();
    if (writes > 1)
        return E_INVALID;
    if (!writes)
        return copy_to_user(address, &mask, sizeof mask);
    const err_t err = copy_from_user(&mask, address, sizeof mask);
    return err ? err : thread_affinity(t, mask);
}

err_t control_THREAD_CPUS(struct control *c)
{
    return thread_of(c)->state == THREAD_ENDED ? E_GONE : access_affinity(c, thread_of(c), c->a, c->b);
}

err_t control_PROCESS_CPUS(struct control *c)
{
    list_for_each(node, &object_process(c->object)->threads)
    {
        struct thread *t = container_of(node, struct thread, process_node);
        if (t->state != THREAD_ENDED && (!c->a || (t->ipc && held_locks_of(t->ipc)->owner == c->a)))
            return access_affinity(c, t, c->b, c->c);
    }
    return E_NOT_FOUND;
}

err_t control_THREAD_INTERRUPT(struct control *c)
{
    struct thread *t = thread_of(c);
    if (t->state == THREAD_ENDED)
        return E_GONE;
    thread_interrupt(t);
    return E_OK;
}

err_t control_THREAD_WATCH(struct control *c)
{
    struct thread *t = thread_of(c);
    return control_watch(c, &t->watches, t->state == THREAD_ENDED && !t->process);
}

err_t control_THREAD_REGISTERS(struct control *c)
{
    struct thread *t = thread_of(c);
    struct thread_registers registers;
    if (c->b > 1)
        return E_INVALID;
    if (t->state != THREAD_NEW && (t->state != THREAD_WAITING || t->wait != WAIT_FROZEN))
        return t->state == THREAD_ENDED ? E_GONE : E_BUSY;
    if (c->b == 0) {
        thread_registers_get(t, &registers);
        return copy_to_user(c->a, &registers, sizeof(registers));
    }
    err_t err = copy_from_user(&registers, c->a, sizeof(registers));
    return err == E_OK ? thread_registers_set(t, &registers) : err;
}
