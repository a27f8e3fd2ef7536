/* Signals: default actions, interrupting waits, and entering and leaving handlers. */
#include <abi/core.h>
#include <abi/signal_watch.h>
#include <kernel/process.h>
#include <kernel/sched.h>

#define UNCATCHABLE (SIGNAL_BIT(SIGNAL_KILL) | SIGNAL_BIT(SIGNAL_STOP))
#define STOPPING (SIGNAL_BIT(SIGNAL_STOP) | SIGNAL_BIT(SIGNAL_TSTP) | SIGNAL_BIT(SIGNAL_TTIN) | SIGNAL_BIT(SIGNAL_TTOU))
#define HARMLESS                                                                                                       \
    (SIGNAL_BIT(SIGNAL_CHLD) | SIGNAL_BIT(SIGNAL_CONT) | SIGNAL_BIT(SIGNAL_URG) | SIGNAL_BIT(SIGNAL_WINCH) |           \
     SIGNAL_BIT(SIGNAL_CANCEL))

#define RED_ZONE_BYTES 128u
#define RETRY_FIRST_NS 500000ull
#define RETRY_LAST_NS  50000000ull

static uint64_t pending_for(const struct thread *t)
{
    return t->signals.pending | t->process->signals.pending;
}

static uint64_t caught_by(const struct thread *t)
{
    return host_is_traced(t->ipc) ? ~SIGNAL_BIT(SIGNAL_KILL) : t->process->signals.caught;
}

static bool is_summoned(const struct thread *t)
{
    return host_is_traced(t->ipc) && host_control_of(t->ipc)->is_summoned;
}

static uint64_t deliverable(const struct thread *t)
{
    return pending_for(t) & ~t->signals.mask & caught_by(t);
}

/* ---- default actions ---- */

static void tell_watches(struct process *p, uint64_t kind, uint64_t bits)
{
    list_for_each(node, &p->watches)
    {
        const struct watch *w = container_of(node, struct watch, subject_node);
        if (w->also == kind && (w->bits & bits))
            notification_signal(w->notification, w->bits & bits);
    }
}

static void set_stopped(struct process *p, uint32_t number)
{
    if (signal_is_crash(p->signals.stop_signal) || (!p->signals.stop_signal == !number && !signal_is_crash(number)))
        return;
    p->signals.stop_signal = number;
    p->signals.stop_changes++;
    process_update_frozen(p);
    tell_watches(p, WATCH_STOPS, UINT64_MAX);
}

void signal_end(struct thread *t, uint32_t cause, uint32_t code)
{
    struct process *p = t->process;
    const uint32_t number = cause == EXIT_FAULT ? signal_of_fault(code) : code;
    if (cause == EXIT_MEMORY || !signal_is_crash(number) || !(p->signals.on_stack & STOP_AT_CRASH)) {
        process_kill(p, cause, code);
    } else if (!p->ending && !signal_is_crash(p->signals.stop_signal)) {
        p->code = cause == EXIT_FAULT ? code : 0;
        t->signals.mask |= MASK_OF_CRASH;
        set_stopped(p, number);
    }
}

static void act_by_default(struct thread *t, uint32_t number)
{
    const uint64_t bit = SIGNAL_BIT(number) & ~(t->process->signals.ignored | HARMLESS);
    if (bit & STOPPING)
        set_stopped(t->process, number);
    else if (bit)
        signal_end(t, EXIT_KILLED, number);
}

/* ---- interrupting ---- */

static bool interruptible(struct thread *t)
{
    struct signal_control control = *signal_control_of(t->ipc);
    if (t->state != THREAD_WAITING || t->wait == WAIT_FROZEN || t->call.fault)
        return false;
    if (t->wait != WAIT_CALL)
        return !control.held || control.interrupt;
    return control.interrupt == INTERRUPT_ALWAYS ||
           (control.interrupt == INTERRUPT_PARKED && call_try_interrupt(&t->call));
}

/* A timer looks again later, which keeps signal checks out of the IPC paths. */
static void try_interrupt(struct timer *timer)
{
    struct thread *t = container_of(timer, struct thread, signals.retry);
    if (!deliverable(t) && !is_summoned(t))
        return;
    t->pending |= THREAD_SIGNALLED;
    if (interruptible(t))
        sched_cancel(t, E_INTERRUPTED);
    sched_poke(t);
    t->signals.retry_ns *= t->signals.retry_ns < RETRY_LAST_NS ? 2 : 1;
    timer_arm(timer, time_now_ns() + t->signals.retry_ns, try_interrupt);
}

void signal_review(struct process *p)
{
    uint64_t assigned = 0; /* process-wide signals that an earlier thread will take */
    for (struct list *node = p->threads.next; !p->ending && node != &p->threads; node = node->next) {
        struct thread *t = container_of(node, struct thread, process_node);
        if (t->state == THREAD_ENDED || (t->pending & THREAD_DYING))
            continue;
        if ((pending_for(t) & t->signals.awaited) && t->state == THREAD_WAITING)
            sched_cancel(t, E_OK);
        for (struct signal_detail detail;;) {
            const uint64_t set = pending_for(t) & ~(t->signals.mask | t->signals.awaited | caught_by(t));
            if (!set)
                break;
            act_by_default(t, signal_dequeue(t, set, &detail));
            if (p->ending)
                return;
        }
        if ((deliverable(t) & (t->signals.pending | ~assigned)) || is_summoned(t)) {
            t->signals.retry_ns = RETRY_FIRST_NS;
            try_interrupt(&t->signals.retry);
        }
        if (t->wait != WAIT_CALL || signal_control_of(t->ipc)->interrupt)
            assigned |= t->wait == WAIT_FROZEN ? 0 : deliverable(t);
    }
}

err_t signal_send(struct process *p, struct thread *t, uint32_t number, struct signal_detail detail, bool merge)
{
    if (p->ending)
        return E_OK;
    if (number == SIGNAL_CONT) {
        signal_discard(p, NULL, STOPPING);
        set_stopped(p, 0);
    } else if (SIGNAL_BIT(number) & STOPPING) {
        signal_discard(p, NULL, SIGNAL_BIT(SIGNAL_CONT));
    }
    const err_t err = signal_enqueue(p, t, number, detail, merge);
    signal_review(p);
    if (!p->ending)
        tell_watches(p, WATCH_SIGNALS, (t ? t->signals.pending : p->signals.pending) & SIGNAL_BIT(number));
    return err;
}

err_t signal_host(struct thread *t, uint64_t action, uint64_t number, uint64_t detail)
{
    if (action == HOST_SIGNAL && number && number < SIGNAL_COUNT)
        return signal_send(t->process, t, (uint32_t)number, (struct signal_detail){detail, 0}, false);
    if (action == HOST_STOP && number < SIGNAL_COUNT && (!number || (SIGNAL_BIT(number) & STOPPING)))
        set_stopped(t->process, (uint32_t)number);
    else if (action > HOST_REVIEW)
        return E_INVALID;
    process_update_frozen(t->process);
    signal_review(t->process);
    return E_OK;
}

void signal_set_mask(struct thread *t, uint64_t mask)
{
    t->signals.mask = mask & ~UNCATCHABLE;
    if (pending_for(t))
        signal_review(t->process);
}

void signal_set_actions(struct process *p, uint64_t ignored, uint64_t caught)
{
    signal_discard(p, NULL, ignored & ~p->signals.ignored);
    p->signals.ignored = ignored & ~UNCATCHABLE;
    p->signals.caught = caught & ~ignored & ~UNCATCHABLE;
    signal_review(p);
}

err_t signal_take(uint64_t set, uint64_t deadline_ns, uint32_t *number_out, uint64_t *detail_out)
{
    struct thread *t = thread_current();
    struct wait_queue alone;
    err_t err = E_OK;
    wait_queue_init(&alone);
    t->entry_rdx = set;
    t->signals.awaited = set & (set == SIGNAL_BIT(SIGNAL_STOP) ? caught_by(t) : ~UNCATCHABLE);
    while (err == E_OK && !(pending_for(t) & t->signals.awaited)) {
        if (deadline_ns == DEADLINE_POLL)
            err = E_TIMED_OUT;
        else
            err = wait_queue_block(&alone, deadline_ns);
    }
    if (err == E_OK) {
        struct signal_detail detail;
        *number_out = signal_dequeue(t, pending_for(t) & t->signals.awaited, &detail);
        *detail_out = detail.word;
        signal_extensions_of(t->ipc)->taken = detail.extension;
    }
    t->signals.awaited = 0;
    signal_review(t->process);
    return err;
}

/* ---- handlers ---- */

static uint64_t handler_stack(const struct thread *t, uint32_t number, uint64_t sp)
{
    struct signal_control control = *signal_control_of(t->ipc);
    bool wanted = (t->process->signals.on_stack & SIGNAL_BIT(number)) && control.stack_bytes;
    return wanted && sp - control.stack_low >= control.stack_bytes ? control.stack_low + control.stack_bytes
                                                                   : sp - RED_ZONE_BYTES;
}

static bool enter_handler(struct thread *t, uint32_t number, uint32_t fault, uint64_t detail)
{
    struct signal_frame frame = {.mask = t->signals.mask, .detail = detail, .number = number, .fault = fault};
    thread_registers_get(t, &frame.registers);
    uint64_t at = (handler_stack(t, number, frame.registers.rsp) - sizeof frame) & ~15ull;
    struct thread_registers entry = {.rip = t->process->signals.entry,
                                     .rsp = at - sizeof(uint64_t), /* as after a call */
                                     .rdi = at,
                                     .rbp = frame.registers.rbp,
                                     .fs_base = frame.registers.fs_base};
    if (copy_to_user(at, &frame, sizeof frame) != E_OK || thread_registers_set(t, &entry) != E_OK)
        return false;
    timer_disarm(&t->signals.retry);
    signal_set_mask(t, UINT64_MAX);
    return true;
}

static bool leave_handler(struct thread *t)
{
    struct signal_frame frame;
    err_t err = copy_from_user(&frame, t->signals.resume_from, sizeof frame);
    t->signals.resume_from = 0;
    if (err != E_OK || thread_registers_set(t, &frame.registers) != E_OK)
        return false;
    signal_set_mask(t, frame.mask);
    return true;
}

void signal_deliver(struct thread *t)
{
    volatile struct signal_control *control = signal_control_of(t->ipc);
    bool stack_good = !t->signals.resume_from || leave_handler(t);
    t->pending &= ~(uint32_t)THREAD_SIGNALLED;
    const uint64_t set = deliverable(t);
    if ((set || is_summoned(t)) && (control->held || t->in_guest)) {
        control->due = true;
        if (t->in_guest)
            guest_interrupt(t);
    } else if (set && stack_good) {
        struct signal_detail detail;
        uint32_t number = signal_dequeue(t, set, &detail);
        signal_extensions_of(t->ipc)->handled = detail.extension;
        stack_good = enter_handler(t, number, 0, detail.word);
    }
    if (!stack_good)
        signal_end(t, EXIT_KILLED, SIGNAL_SEGV);
}

static bool skip_probe(struct thread *t)
{
    const struct signal_control control = *signal_control_of(t->ipc);
    uint64_t *ip = &t->arch.frame->rip;
    if (*ip < control.probe_start || *ip >= control.probe_end || control.probe_end >= USER_END)
        return false;
    *ip = control.probe_end;
    return true;
}

bool signal_fault(enum fault_kind kind, uint64_t address)
{
    struct thread *t = thread_current();
    uint32_t number = signal_of_fault(kind);
    if (skip_probe(t))
        return true;
    if (!(t->process->signals.caught & ~t->signals.mask & SIGNAL_BIT(number)) &&
        !(t->in_guest && host_is_traced(t->ipc)))
        return false;
    if (!t->in_guest)
        return enter_handler(t, number, kind, address);
    guest_fault(t, kind, address);
    return true;
}
