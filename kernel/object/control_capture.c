/* The operations of abi/capture_ops.def that read a process. */
#include <base/try.h>
#include <kernel/capture.h>

#include "control_local.h"

static uint64_t serial_of(const struct budget *b)
{
    return b ? b->object.serial : 0;
}

static err_t living_process(const struct control *c, struct process **out)
{
    err_t err = handle_object(c->self, c->a, OBJECT_PROCESS, RIGHT_MANAGE, out);
    return err == E_OK && (*out)->ending ? E_GONE : err;
}

err_t control_REPLY_MARK(struct control *c)
{
    const struct call *call = reply_call(c->object);
    if (!call)
        return E_GONE;
    const struct task_mark *mark = call->thread ? &call->thread->process->object.budget->mark : NULL;
    if (!mark || !mark->task)
        return E_NOT_FOUND;
    return copy_to_user(c->a, mark, sizeof *mark);
}

err_t control_CAPTURE_MARK(struct control *c)
{
    struct budget *top;
    struct task_mark mark;
    TRY(handle_object(c->self, c->a, OBJECT_BUDGET, RIGHT_MANAGE, &top));
    if (!c->c)
        return copy_to_user(c->b, &top->mark, sizeof mark);
    err_t err = copy_from_user(&mark, c->b, sizeof mark);
    for (struct budget *b = top; b && err == E_OK; b = budget_subtree_next(top, b))
        b->mark = mark;
    return err;
}

err_t control_CAPTURE_PROCESS(struct control *c)
{
    struct process *p;
    err_t err = handle_object(c->self, c->a, OBJECT_PROCESS, RIGHT_MANAGE, &p);
    if (err != E_OK)
        return err;
    const struct process_signals *s = &p->signals;
    struct captured_process out = {.serial = p->object.serial,
                                   .pending = s->pending,
                                   .ignored = s->ignored,
                                   .caught = s->caught,
                                   .on_stack = s->on_stack,
                                   .entry = s->entry,
                                   .alarm_ns = s->alarm.armed ? clock_from_node(p->object.budget, s->alarm.at_ns) : 0,
                                   .alarm_interval_ns = s->alarm_interval_ns,
                                   .cpu_soft_ns = s->cpu_timer.armed ? s->cpu_soft_ns : UINT64_MAX,
                                   .cpu_hard_ns = s->cpu_timer.armed ? s->cpu_hard_ns : UINT64_MAX,
                                   .cpu_ns = process_cpu_ns(p),
                                   .stop_signal = s->stop_signal,
                                   .stop_changes = s->stop_changes,
                                   .priority_max = p->priority_max,
                                   .nice = p->nice,
                                   .ties = (p->ending ? TIE_ENDING : 0) | (p->on_end ? TIE_CLUSTER : 0) |
                                           (p->faults.object ? TIE_FAULTS : 0) | (s->group ? TIE_TERMINAL : 0),
                                   .ended = p->ended};
    __builtin_memcpy(out.details, s->details, sizeof out.details);
    __builtin_memcpy(out.name, p->name, sizeof out.name);
    return copy_to_user(c->b, &out, sizeof out);
}

/* ---- threads and signals ---- */

static err_t nth_thread(const struct control *c, struct thread **out)
{
    struct process *p;
    uint64_t n = c->b;
    err_t err = living_process(c, &p);
    if (err != E_OK)
        return err;
    list_for_each(node, &p->threads)
    {
        *out = container_of(node, struct thread, process_node);
        if (n-- == 0)
            return E_OK;
    }
    return E_NOT_FOUND;
}

err_t control_CAPTURE_THREAD(struct control *c)
{
    struct thread *t;
    TRY(nth_thread(c, &t));
    struct captured_thread out = {.serial = t->object.serial,
                                  .budget = serial_of(t->object.budget),
                                  .host_ip = t->arch.host_ip,
                                  .host_sp = t->arch.host_sp,
                                  .host_fs_base = t->arch.host_fs_base,
                                  .pending = t->signals.pending,
                                  .mask = t->signals.mask,
                                  .ipc_address = t->ipc_address,
                                  .affinity = cpu_mask_fold(&t->affinity),
                                  .cpu_ns = t->earlier_cpu_ns + sched_thread_ns(t),
                                  .position = (uint8_t)thread_position(t),
                                  .priority = t->priority,
                                  .in_guest = t->in_guest != 0,
                                  .interrupted = (t->pending & THREAD_INTERRUPTED) != 0,
                                  .has_registers = t->has_registers || t->started,
                                  .has_vectors = t->arch.fpu != NULL};
    thread_registers_get(t, &out.registers);
    out.callee = out.position == THREAD_IS_CALLING ? t->call.endpoint->object.serial : 0;
    if (c->d && out.has_vectors)
        TRY(copy_to_user(c->d, t->arch.fpu, PAGE_BYTES));
    return copy_to_user(c->c, &out, sizeof out);
}

err_t control_CAPTURE_CPUS(struct control *c)
{
    struct thread *t;
    TRY(nth_thread(c, &t));
    return copy_to_user(c->c, &t->affinity, sizeof t->affinity);
}

err_t control_CAPTURE_REWIND(struct control *c)
{
    struct thread *t;
    err_t err = nth_thread(c, &t);
    if (err)
        return err;
    return thread_rewind(t) ? E_OK : E_BUSY;
}

err_t control_CAPTURE_SIGNAL(struct control *c)
{
    struct process *p;
    struct captured_signal out;
    TRY(living_process(c, &p));
    if (!signal_queued(p, c->b, &out))
        return E_NOT_FOUND;
    return copy_to_user(c->c, &out, sizeof out);
}

static bool find_watch(const struct object *subject, const struct list *watches, uint64_t *n,
                       struct captured_watch *out)
{
    list_for_each(node, watches)
    {
        const struct watch *w = container_of(node, struct watch, subject_node);
        *out = (struct captured_watch){subject->serial, w->notification->object.serial, w->bits, w->also};
        if ((*n)-- == 0)
            return true;
    }
    return false;
}

err_t control_CAPTURE_WATCH(struct control *c)
{
    struct process *p;
    struct captured_watch out;
    TRY(living_process(c, &p));
    bool found = find_watch(&p->object, &p->watches, &c->b, &out);
    for (struct list *node = p->threads.next; !found && node != &p->threads; node = node->next) {
        const struct thread *t = container_of(node, struct thread, process_node);
        found = find_watch(&t->object, &t->watches, &c->b, &out);
    }
    if (!found)
        return E_NOT_FOUND;
    return copy_to_user(c->c, &out, sizeof out);
}

/* ---- handles and memory ---- */

static void describe_endpoint(const struct endpoint *e, const struct gate *gate, struct captured_object *out)
{
    out->traits |= (e->handler ? TRAIT_KERNEL : 0) | (e->handler && e->handler->fence ? TRAIT_LOCK : 0) |
                   (gate && gate->revoked ? TRAIT_DEAD : 0);
    if (gate)
        out->holders = gate->handles;
    out->endpoint.badge = gate ? gate->badge : 0;
}

static void describe_notification(const struct notification *n, struct captured_object *out)
{
    out->traits |= n->handler || n->bound ? TRAIT_KERNEL : 0;
    out->notification.bits = n->bits;
    out->notification.timer_ns = n->timer.armed ? clock_from_node(n->object.budget, n->timer.at_ns) : 0;
    out->notification.timer_bits = n->timer.armed ? n->timer_bits : 0;
    list_for_each(node, &n->watches) out->watches++;
}

static void describe_memory(const struct memory *m, struct captured_object *out)
{
    out->traits |= m->sealed ? TRAIT_SEALED : 0;
    out->holders = m->object.refs;
    out->memory.bytes = m->pages * PAGE_BYTES;
    out->memory.resident_bytes = m->resident * PAGE_BYTES;
    out->memory.flags = m->flags;
}

/* `out` is zeroed. */
static void describe(struct object *o, const struct gate *gate, struct captured_object *out)
{
    out->serial = o->serial;
    out->budget = serial_of(o->budget);
    out->type = o->type;
    out->traits = (o->dead ? TRAIT_DEAD : 0) | (o->remote ? TRAIT_REMOTE : 0);
    out->holders = o->handles;
    if (o->type == OBJECT_ENDPOINT)
        describe_endpoint(container_of(o, struct endpoint, object), gate, out);
    else if (o->type == OBJECT_NOTIFICATION)
        describe_notification(container_of(o, struct notification, object), out);
    else if (o->type == OBJECT_MEMORY)
        describe_memory(container_of(o, struct memory, object), out);
    else if (o->type == OBJECT_THREAD)
        out->end.cause = container_of(o, struct thread, object)->state == THREAD_ENDED;
    if (o->type == OBJECT_PROCESS && object_process(o)->ended) {
        out->end.cause = object_process(o)->cause;
        out->end.code = object_process(o)->code;
    }
}

/* A copy of an Endpoint has the same rights, and one of anything else has all. */
err_t control_CAPTURE_HANDLE(struct control *c)
{
    struct process *p;
    struct captured_handle out;
    TRY(living_process(c, &p));
    if (c->b >= p->handles.capacity)
        return E_NOT_FOUND;
    const struct handle_entry e = *handle_slot(&p->handles, (uint32_t)arch_index_masked(c->b, p->handles.capacity));
    __builtin_memset(&out, 0, sizeof out);
    out.number = (handle_t)e.generation << HANDLE_INDEX_BITS | (handle_t)c->b;
    if (e.object) {
        out.rights = e.rights;
        describe(e.object, e.gate, &out.object);
    }
    err_t err = copy_to_user(c->c, &out, sizeof out);
    if (err != E_OK || !c->d)
        return err;
    if (!e.object || e.object->type == OBJECT_REPLY)
        return E_WRONG_TYPE;
    return control_return_copy(c, e.object, e.gate,
                               e.object->type == OBJECT_ENDPOINT ? e.rights
                                                                 : object_rights((enum object_type)e.object->type));
}

err_t control_CAPTURE_REGION(struct control *c)
{
    struct process *p;
    struct captured_region out;
    TRY(living_process(c, &p));
    const struct region *r = region_above(p, c->b);
    if (!r)
        return E_NOT_FOUND;
    __builtin_memset(&out, 0, sizeof out);
    out.start = r->start;
    out.end = r->end;
    out.offset = r->offset;
    out.flags = r->flags | (r->private ? VM_PRIVATE : 0);
    out.allowed = r->allowed;
    out.pinned = r->pinned;
    if (r->memory)
        describe(&r->memory->object, NULL, &out.memory);
    err_t err = copy_to_user(c->c, &out, sizeof out);
    if (err || !c->d || !r->memory)
        return err;
    return control_return_copy(c, &r->memory->object, NULL, object_rights(OBJECT_MEMORY));
}

/* The child of vfork must own its pages before they are listed. This breathes. */
static void settle(const struct control *c)
{
    struct process *p;
    if (living_process(c, &p) != E_OK)
        return;
    object_get(&p->object);
    (void)vm_settle(p); /* if that fails, it has ended */
    object_put(&p->object);
}

err_t control_CAPTURE_PAGES(struct control *c)
{
    static struct page_batch batch; /* under the kernel lock, which is held while it is in use */
    struct handle_entry *e;
    settle(c);
    TRY(handle_decode(c->self, c->a, OBJECT_NONE, RIGHT_MANAGE, &e));
    TRY(copy_from_user(&batch, c->b, offsetof(struct page_batch, entries)));
    batch.count = 0;
    if (batch.next % PAGE_BYTES || batch.end % PAGE_BYTES || batch.next >= batch.end || batch.next >= USER_END)
        return E_INVALID;
    err_t err;
    if (e->object->type == OBJECT_PROCESS)
        err = vm_capture_pages(object_process(e->object), &batch);
    else if (e->object->type == OBJECT_MEMORY)
        err = memory_capture_pages(container_of(e->object, struct memory, object), &batch);
    else
        err = E_WRONG_TYPE;
    if (err)
        return err;
    return copy_to_user(c->b, &batch, offsetof(struct page_batch, entries) + batch.count * sizeof(uint64_t));
}
