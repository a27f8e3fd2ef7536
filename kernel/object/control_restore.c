/* The operations of abi/capture_ops.def that build a process. They work only before it starts. */
#include <base/try.h>
#include <kernel/capture.h>

#include "control_local.h"

/* Queued signals are sent again one by one. */
#define PLAIN_SIGNALS (SIGNAL_BIT(SIGNAL_QUEUED_FIRST) - 2)

static err_t unstarted_process(const struct control *c, uint64_t handle, struct process **out)
{
    err_t err = handle_object(c->self, handle, OBJECT_PROCESS, RIGHT_MANAGE, out);
    if (err)
        return err;
    if ((*out)->ending)
        return E_GONE;
    return (*out)->started ? E_BUSY : E_OK;
}

/* After its threads, whose masks decide what happens to pending signals. */
err_t control_RESTORE_PROCESS(struct control *c)
{
    struct process *p;
    struct captured_process in;
    TRY(unstarted_process(c, c->a, &p));
    TRY(copy_from_user(&in, c->b, sizeof in));
    if (in.entry >= USER_END || in.nice > NICE_MAX || in.stop_signal >= SIGNAL_COUNT)
        return E_RANGE;
    struct process_signals *s = &p->signals;
    s->on_stack = in.on_stack;
    s->entry = in.entry;
    s->stop_signal = in.stop_signal;
    s->stop_changes = in.stop_changes;
    __builtin_memcpy(s->details, in.details, sizeof s->details);
    s->ignored = in.ignored; /* a blocked signal can be both ignored and pending */
    s->pending = in.pending & PLAIN_SIGNALS;
    p->nice = (uint8_t)in.nice;
    p->ended_cpu_ns = in.cpu_ns;
    process_update_frozen(p);
    signal_alarm(p, clock_to_node(p->object.budget, in.alarm_ns), in.alarm_interval_ns);
    signal_limit_cpu(p, in.cpu_soft_ns, in.cpu_hard_ns);
    signal_set_actions(p, in.ignored, in.caught);
    return E_OK;
}

err_t control_RESTORE_THREAD(struct control *c)
{
    struct thread *t;
    struct captured_thread in;
    TRY(handle_object(c->self, c->a, OBJECT_THREAD, RIGHT_MANAGE, &t));
    TRY(copy_from_user(&in, c->b, sizeof in));
    if (t->state != THREAD_NEW || in.host_ip >= USER_END || in.host_sp > USER_END || in.host_fs_base >= USER_END)
        return E_INVALID;
    TRY(thread_registers_set(t, &in.registers));
    if (c->c)
        TRY(arch_thread_load_vectors(&t->arch, c->c));
    t->has_registers = in.has_registers;
    t->arch.host_ip = in.host_ip;
    t->arch.host_sp = in.host_sp;
    t->arch.host_fs_base = in.host_fs_base;
    t->in_guest = in.in_guest != 0;
    t->pending |= in.interrupted ? THREAD_INTERRUPTED : 0;
    t->earlier_cpu_ns = in.cpu_ns;
    (void)thread_affinity(t, cpu_mask_widen(in.affinity)); /* without those CPUs, it runs on any */
    signal_set_mask(t, in.mask);
    t->signals.pending = in.pending & PLAIN_SIGNALS;
    return E_OK;
}

/* Leaves the entry in use or on the free list. */
static err_t restore_handle(const struct control *c, struct process *p, uint32_t index)
{
    struct handle_entry *to = handle_slot(&p->handles, index), *from = NULL;
    struct restored_handle in = {0};
    err_t err = E_OK;
    if (index < c->c)
        err = copy_from_user(&in, c->b + index * sizeof in, sizeof in);
    if (err == E_OK && in.source)
        err = handle_decode_any(c->self, in.source, OBJECT_NONE, 0, &from);
    if (err == E_OK && from && from->object->type == OBJECT_REPLY)
        err = E_WRONG_TYPE;
    to->generation = in.number >> HANDLE_INDEX_BITS ? (uint16_t)(in.number >> HANDLE_INDEX_BITS) : 1;
    if (err != E_OK || !from) {
        to->next_free = p->handles.free;
        p->handles.free = index + 1;
        return err;
    }
    const struct handle_ref r = handle_ref_make(from->object, from->gate, from->rights & in.rights);
    to->object = r.object;
    to->gate = r.gate;
    to->rights = r.rights;
    p->handles.used++;
    process_note_lock(p, r.object);
    return E_OK;
}

err_t control_RESTORE_HANDLES(struct control *c)
{
    struct process *p;
    err_t err = unstarted_process(c, c->a, &p);
    if (err == E_OK && (p->handles.used || c->c > HANDLES_BOUND))
        err = E_INVALID;
    if (err == E_OK)
        err = handle_reserve(p, (uint32_t)c->c);
    if (err != E_OK)
        return err;
    p->handles.free = 0;
    for (uint32_t index = p->handles.capacity; index-- > 0;) {
        const err_t own = restore_handle(c, p, index);
        if (!err)
            err = own;
    }
    return err;
}

err_t control_RESTORE_PAGES(struct control *c)
{
    struct process *p;
    err_t err = unstarted_process(c, c->a, &p);
    if (err == E_OK && c->d > PAGE_BATCH_PAGES)
        err = E_RANGE;
    for (uint64_t i = 0; err == E_OK && i < c->d; i++)
        err = vm_restore_page(p, c->b + i * PAGE_BYTES, c->c + i * PAGE_BYTES);
    return err;
}

err_t control_RESTORE_ADOPT(struct control *c)
{
    struct process *p, *donor;
    TRY(unstarted_process(c, c->a, &p));
    TRY(unstarted_process(c, c->b, &donor));
    return vm_adopt_pages(p, donor);
}
