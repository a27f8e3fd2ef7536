/* Who runs where: a ready queue per CPU and priority, direct hand-over for messages, stealing when idle. A slice is
 * timed only while another thread of the same priority waits for this CPU, or while the thread is away from its home
 * (place.c), so an idle or single-threaded machine has no tick. Queues are first in, first out, except that share.c
 * orders the one of PRIORITY_NORMAL.
 *
 * A sharer of the kernel lock schedules its own CPU, and reaches others by mail. What it reads of them is only a hint.
 * It upgrades to steal, to move the current thread, and for timers and pending signals. */
#include <kernel/capture.h>
#include <kernel/debug.h>
#include <kernel/init.h>
#include <kernel/process.h>
#include <kernel/sched.h>
#include <kernel/system.h>
#include <kernel/trace.h>

#include "place.h"
#include "sched_local.h"

#define SLICE_NS   10000000ull
#define PRIORITIES (PRIORITY_MAX + 1)
#define BREATH     64u
#define LOOKS      8u /* at other CPUs, to find a good one where the best would cost a look at all */

struct sched_cpu {
    _Alignas(64) struct cpu *cpu;  /* NULL: it does not schedule yet */
    struct list ready[PRIORITIES]; /* cpu->ready says which are not empty */
    uint32_t sharing;              /* threads in the queue of PRIORITY_NORMAL */
    enum share_rank top_rank;      /* their highest, when each was last looked at */
    bool rotate;                   /* the slice of the current thread is over */
    uint32_t look_from;            /* where its last search among busy CPUs ended */
    uint64_t timer_at_ns;          /* what the one-shot timer is set to */
    struct thread idle;
};

static struct sched_cpu cpus[CPUS_MAX];
static uint32_t online_count;
static uint64_t slice_ticks;
struct cpu_hosting cpu_hosting[CPUS_MAX];
uint32_t sched_effort;

static int top_priority(const struct cpu *c)
{
    return c->ready ? 31 - __builtin_clz(c->ready) : -1;
}

always_inline bool is_sharing(const struct thread *t)
{
    return t->priority == PRIORITY_NORMAL;
}

always_inline bool seeks_home(const struct thread *t, uint32_t cpu)
{
    return is_away(t, cpu) && is_sharing(t);
}

/* Whether a thread in this CPU's queue has a higher rank than `t`. */
static bool is_outranked(uint32_t cpu, const struct thread *t)
{
    return is_sharing(t) && cpus[cpu].top_rank != RANK_FAIR && cpus[cpu].top_rank > share_rank(t, arch_ticks());
}

/* ---- the one-shot timer ---- */

static called_rarely void timer_rearm(struct cpu *c)
{
    struct sched_cpu *sc = &cpus[c->index];
    uint64_t at = timer_next(c->index);
    if (c->slice_end_ticks) {
        uint64_t slice_end_ns = arch_ticks_to_ns(c->slice_end_ticks) + 1; /* not before it */
        at = slice_end_ns < at ? slice_end_ns : at;
    }
    if (at >= sc->timer_at_ns) /* a later time may stay: firing early does no harm */
        return;
    sc->timer_at_ns = at;
    c->timer_at_ticks = arch_ns_to_ticks(at);
    arch_timer_arm(at);
}

void sched_timer_rearm(void)
{
    timer_rearm(cpu_this());
}

/* What is left of the slice of a thread whose cpu_ticks are up to date. It began when the thread last went to the tail
 * of a queue, or when it first had a rival. Being called, answering and waiting do not renew it: two threads that hand
 * the CPU to each other would otherwise keep it for ever. */
always_inline uint64_t slice_left_ticks(const struct thread *t)
{
    uint64_t used = t->cpu_ticks - t->slice_base_ticks;
    return used < slice_ticks ? slice_ticks - used : 0;
}

/* The slice of `t`, which gets this CPU now, ends when it is used up. */
always_inline void slice_time(struct cpu *c, const struct thread *t)
{
    c->slice_end_ticks = c->switched_ticks + slice_left_ticks(t);
    if (unlikely(c->slice_end_ticks < c->timer_at_ticks))
        timer_rearm(c);
}

always_inline void account(struct cpu *c)
{
    account_to(c, c->current);
}

/* The current thread has a rival from now on. */
static void slice_begin(struct cpu *c)
{
    account(c);
    c->current->slice_base_ticks = c->current->cpu_ticks;
    slice_time(c, c->current);
}

void sched_timer_tick(uint64_t now_ns)
{
    struct cpu *c = cpu_this();
    struct sched_cpu *sc = &cpus[c->index];
    sc->timer_at_ns = c->timer_at_ticks = UINT64_MAX;
    if (timer_next(c->index) <= now_ns) {
        kernel_upgrade();
        timer_run(c->index, now_ns);
        system_log_poll();
    }
    if (c->slice_end_ticks && arch_ticks() >= c->slice_end_ticks) {
        c->slice_end_ticks = 0;
        sc->rotate = true;
        c->reschedule = true;
    }
    if (seeks_home(c->current, c->index)) /* a message may have stopped the timing of its slice */
        c->reschedule = true;
    timer_rearm(c);
}

/* ---- ready queues ---- */

static void enqueue(struct thread *t, uint32_t cpu, bool first)
{
    struct list *queue = &cpus[cpu].ready[t->priority];
    assert(cpu == cpu_this()->index || kernel_lock_held());
    t->cpu = cpu;
    t->state = THREAD_READY;
    if (is_sharing(t)) {
        const enum share_rank rank = share_rank(t, arch_ticks());
        publish(cpus[cpu].sharing, cpus[cpu].sharing + 1);
        if (rank > cpus[cpu].top_rank)
            publish(cpus[cpu].top_rank, rank);
    }
    if (first) {
        list_prepend(queue, &t->run_node);
    } else {
        list_append(queue, &t->run_node);
        t->slice_base_ticks = t->cpu_ticks;
    }
    const bool was_empty = !cpus[cpu].cpu->ready;
    publish(cpus[cpu].cpu->ready, cpus[cpu].cpu->ready | 1u << t->priority);
    if (was_empty && online_count > 1) {
        place_mark(CPUS_IDLE, cpu, false);
        place_mark(CPUS_QUEUED, cpu, true);
    }
}

static void dequeue(struct thread *t)
{
    struct sched_cpu *sc = &cpus[t->cpu];
    list_remove(&t->run_node);
    publish(sc->sharing, sc->sharing - is_sharing(t));
    if (!sc->sharing)
        publish(sc->top_rank, RANK_FAIR);
    if (list_empty(&sc->ready[t->priority]))
        publish(sc->cpu->ready, sc->cpu->ready & ~(1u << t->priority));
    if (!sc->cpu->ready && online_count > 1)
        place_mark(CPUS_QUEUED, t->cpu, false);
}

/* online_count if there is none. */
static uint32_t first_cpu_in(const struct cpu_mask *mask)
{
    uint32_t cpu = 0;
    while (cpu < online_count && !cpu_mask_has(mask, cpu))
        cpu++;
    return cpu;
}

static bool runs_lower_rank(uint32_t cpu, enum share_rank rank, uint64_t now_ticks)
{
    const struct thread *running = peek(cpus[cpu].cpu->current);
    return peek(cpus[cpu].top_rank) < rank && is_sharing(running) && share_rank(running, now_ticks) < rank;
}

/* A queue must be clearly shorter to be worth a move. For the way home, it need only be no longer. */
static bool has_better_queue(const struct thread *t, uint32_t cpu, uint32_t than)
{
    const uint32_t margin = is_away(t, than) && !is_away(t, cpu) ? 0 : 2;
    return peek(cpus[cpu].sharing) + margin <= peek(cpus[than].sharing);
}

/* All CPUs are busy. One where `t` would run at once is best, and then one with a better queue. */
static uint32_t choose_busy_cpu(const struct thread *t, uint32_t best, uint32_t looks)
{
    const uint64_t now = arch_ticks();
    const enum share_rank rank = share_rank(t, now);
    if (runs_lower_rank(best, rank, now))
        return best;
    struct sched_cpu *sc = &cpus[cpu_this()->index];
    struct cpu_walk walk = {
        .kind = CPUS_ONLINE, .origin = place_origin(t), .from = sc->look_from, .allowed = &t->affinity};
    for (uint32_t cpu; looks-- && (cpu = place_next(&walk)) != NO_CPU;) {
        sc->look_from = cpu;
        if (runs_lower_rank(cpu, rank, now))
            return cpu;
        if (rank == RANK_FAIR && has_better_queue(t, cpu, best))
            best = cpu;
    }
    return best;
}

/* Only the end of a slice, which is rare, is worth a look at every busy CPU. */
static uint32_t choose_cpu(const struct thread *t, bool slice_over)
{
    if (online_count == 1)
        return 0;
    const uint32_t idle = place_idle_cpu(t);
    if (idle != NO_CPU)
        return idle;
    const uint32_t usual = may_run_on(t, t->cpu) ? t->cpu : first_cpu_in(&t->affinity);
    const uint32_t looks = slice_over ? CPUS_MAX : LOOKS;
    return is_sharing(t) ? choose_busy_cpu(t, usual, looks) : usual;
}

/* The running thread `t` may not stay on its CPU, or it is away and a CPU at home is idle. */
static bool must_move(const struct thread *t)
{
    const uint32_t idle = seeks_home(t, t->cpu) ? place_idle_cpu(t) : NO_CPU;
    return !may_run_on(t, t->cpu) || (idle != NO_CPU && !is_away(t, idle));
}

/* `t` was just queued at that CPU: makes it look at its queue if `t` should run, and time the slice of its equal. */
static void poke(uint32_t cpu, const struct thread *t)
{
    struct cpu *c = cpus[cpu].cpu;
    const struct thread *running = c->current;
    bool here = c == cpu_this();
    bool equal = t->priority == running->priority && !is_outranked(cpu, running);
    if (!is_idle(c) && (t->priority < running->priority || (equal && c->slice_end_ticks)))
        return;
    if (here && !is_idle(c) && equal && running->state == THREAD_RUNNING) {
        slice_begin(c);
        return;
    }
    c->reschedule = true;
    if (!here)
        cpu_interrupt(cpu);
}

static void charge(struct thread *t)
{
    if (is_sharing(t))
        share_charge(t, cpus[t->cpu].sharing > 0);
}

static void make_ready_at(struct thread *t, uint32_t cpu)
{
    if (cpu != cpu_this()->index && kernel_is_shared()) {
        t->state = THREAD_READY;
        place_mark(CPUS_IDLE, cpu, false);
        mail_send(cpu, t);
        return;
    }
    enqueue(t, cpu, false);
    poke(cpu, t);
}

static void make_ready(struct thread *t)
{
    charge(t);
    make_ready_at(t, choose_cpu(t, false));
}

static struct cpu_walk queues_near(uint32_t cpu)
{
    return (struct cpu_walk){.kind = CPUS_QUEUED, .origin = node_of(cpu), .from = cpu};
}

/* The best ready thread of the nearest CPUs that may run on `cpu`. None leaves its node if it is about to run there. */
static struct thread *steal(uint32_t cpu)
{
    struct thread *best = NULL;
    struct cpu_walk walk = queues_near(cpu);
    for (uint32_t other, looks = 0; (other = place_next(&walk)) != NO_CPU; looks++) {
        if (best && (looks >= LOOKS || node_of(other) != node_of(best->cpu)))
            break;
        if (node_of(other) != node_of(cpu) && is_idle(cpus[other].cpu))
            continue;
        for (uint32_t bits = cpus[other].cpu->ready; bits;) {
            uint32_t priority = 31 - (uint32_t)__builtin_clz(bits);
            bits &= ~(1u << priority);
            if (best && best->priority >= priority)
                break;
            list_for_each(node, &cpus[other].ready[priority])
            {
                struct thread *t = container_of(node, struct thread, run_node);
                if (may_run_on(t, cpu)) {
                    best = t;
                    break;
                }
            }
        }
    }
    return best;
}

/* The first in the order of shares, which takes a look at each. Of equals, the one nearest to the head. */
static struct thread *choose_sharing(struct sched_cpu *sc)
{
    const uint64_t now = arch_ticks();
    struct thread *best = NULL;
    enum share_rank best_rank = RANK_FAIR, others = RANK_FAIR;
    list_for_each(node, &sc->ready[PRIORITY_NORMAL])
    {
        struct thread *t = container_of(node, struct thread, run_node);
        enum share_rank rank = share_rank(t, now), loser = rank;
        if (!best || share_precedes(t, rank, best, best_rank)) {
            loser = best_rank;
            best = t;
            best_rank = rank;
        }
        others = loser > others ? loser : others;
    }
    assert(best);
    publish(sc->top_rank, others);
    share_chosen(best, best_rank);
    return best;
}

static struct thread *pick(struct cpu *c)
{
    struct thread *t = NULL;
    if (top_priority(c) == PRIORITY_NORMAL)
        t = choose_sharing(&cpus[c->index]);
    else if (c->ready)
        t = container_of(cpus[c->index].ready[top_priority(c)].next, struct thread, run_node);
    else if (online_count > 1) {
        t = kernel_is_shared() ? NULL : steal(c->index); /* then sched_idle() will */
        place_mark(CPUS_IDLE, c->index, !t);
    }
    if (!t)
        return c->idle;
    dequeue(t);
    return t;
}

/* ---- switching ---- */

/* All of a switch to a thread that is in no queue but what arch does. Part of the fast path of messages: no trace of
 * its own, and inlined where it is called. */
always_inline struct arch_aspace *become(struct cpu *c, struct thread *next)
{
    account(c);
    publish(c->current, next);
    next->state = THREAD_RUNNING;
    next->cpu = c->index;
    next->started = true;
    c->slice_end_ticks = 0;
    if (unlikely(c->ready >> next->priority & 1) || seeks_home(next, c->index))
        slice_time(c, next);
    if (unlikely(next->pending))
        c->reschedule = true; /* perhaps it is to die */
    return next->process ? &next->process->aspace : NULL;
}

static void switch_to(struct cpu *c, struct thread *next)
{
    struct thread *prev = c->current;
    if (next == prev) {
        next->state = THREAD_RUNNING;
        return;
    }
    struct arch_aspace *as = become(c, next);
    arch_switch(&prev->arch, &next->arch, as);
}

static void run_next(void)
{
    struct cpu *c = cpu_this();
    struct thread *next = pick(c);
    trace(TRACE_SWITCH, (uint64_t)next, (uint64_t)c->current);
    switch_to(c, next);
}

uint64_t sched_thread_ns(const struct thread *t)
{
    uint64_t ticks = t->cpu_ticks;
    if (t->state == THREAD_RUNNING)
        ticks += arch_ticks() - cpu_get(t->cpu)->switched_ticks;
    return arch_ticks_span_ns(ticks);
}

struct cpu_usage sched_cpu_usage(uint32_t cpu)
{
    const struct cpu *c = cpu_get(cpu);
    const uint64_t ticks = cpus[cpu].idle.cpu_ticks + (is_idle(c) ? arch_ticks() - c->switched_ticks : 0);
    return (struct cpu_usage){.idle_ns = arch_ticks_span_ns(ticks),
                              .host_ns = arch_ticks_span_ns(cpu_hosting[cpu].ticks),
                              .runnable = cpus[cpu].sharing + (!is_idle(c) && c != cpu_this())};
}

uint64_t sched_idle_ns(void)
{
    uint64_t ns = 0;
    for (uint32_t i = 0; i < cpu_count(); i++)
        ns += sched_cpu_usage(i).idle_ns;
    return ns;
}

/* The current thread joins this CPU's queue, and the first of that runs. If that is another, it may move on. */
static void give_way(struct cpu *c, struct thread *t, bool slice_over)
{
    account(c);
    if (slice_over)
        charge(t);
    enqueue(t, c->index, !slice_over);
    struct thread *next = pick(c);
    if (next == t) {
        t->state = THREAD_RUNNING;
        slice_time(c, t);
        return;
    }
    t->preemptions++;
    if (online_count > 1 && !kernel_is_shared()) {
        dequeue(t);
        const uint32_t cpu = choose_cpu(t, slice_over);
        if (cpu == c->index) {
            enqueue(t, cpu, !slice_over);
        } else {
            charge(t);
            make_ready_at(t, cpu); /* another CPU would not come for it */
        }
    }
    trace(TRACE_SWITCH, (uint64_t)next, (uint64_t)t);
    switch_to(c, next);
}

/* The current thread could go on: whether and how it leaves its CPU to others. */
static void reconsider(struct cpu *c, struct thread *t, bool slice_over)
{
    int top = top_priority(c);
    if (is_idle(c)) {
        if (top >= 0)
            run_next();
    } else if (!kernel_is_shared() && must_move(t)) {
        make_ready(t);
        run_next();
    } else if (top > t->priority || (top == t->priority && (slice_over || is_outranked(c->index, t)))) {
        give_way(c, t, slice_over);
    } else if ((top == t->priority || seeks_home(t, c->index)) && !c->slice_end_ticks) {
        slice_begin(c);
    }
}

static void stay_frozen(struct thread *t)
{
    t->wait = WAIT_FROZEN;
    list_append(&t->process->frozen_threads, &t->wait_node);
    sched_block(DEADLINE_NEVER);
}

/* Takes the request to reschedule. True: the slice is over. */
static bool take_request(struct cpu *c)
{
    const bool slice_over = cpus[c->index].rotate;
    c->reschedule = cpus[c->index].rotate = false;
    return slice_over;
}

static bool needs_holder(const struct cpu *c, const struct thread *t)
{
    return t->pending || must_move(t) || (c->ready && choose_cpu(t, cpus[c->index].rotate) != c->index);
}

void sched_check(void)
{
    struct cpu *c = cpu_this();
    while (unlikely(c->reschedule) && !c->current->breathes) {
        if (kernel_is_shared() && !is_idle(c) && needs_holder(c, c->current))
            kernel_upgrade();
        const bool slice_over = take_request(c);
        if (c->current->pending & THREAD_REWOUND)
            thread_finish_rewind(c->current);
        if (c->current->pending & THREAD_SIGNALLED)
            signal_deliver(c->current);
        if (c->current->pending & THREAD_DYING)
            thread_exit();
        if (c->current->pending & THREAD_FROZEN)
            stay_frozen(c->current);
        else
            reconsider(c, c->current, slice_over);
        c = cpu_this(); /* we may go on elsewhere */
    }
}

void sched_step_out(void)
{
    thread_current()->breathes = true;
    kernel_unlock();
    arch_irq_enable();
}

void sched_step_in(void)
{
    (void)arch_irq_save();
    kernel_lock();
    thread_current()->breathes = false;
}

void sched_breathe(void)
{
    struct cpu *c = cpu_this();
    struct thread *t = c->current;
    sched_step_out();
    for (uint32_t i = 0; online_count > 1 && i < BREATH; i++) /* those who wait must get a chance to see it free */
        arch_relax();
    sched_step_in();
    if (c->reschedule) {
        reconsider(c, t, take_request(c));
        kernel_upgrade();
        cpu_this()->reschedule |= t->pending != 0; /* for its way out */
    }
    sched_effort = 0;
}

/* ---- waiting and waking ---- */

static void wait_timeout(struct timer *timer)
{
    sched_cancel(container_of(timer, struct thread, wait_timer), E_TIMED_OUT);
}

static called_rarely void wait_arm(struct thread *t, uint64_t deadline_ns)
{
    timer_arm(&t->wait_timer, clock_to_node(t->process ? t->process->object.budget : NULL, deadline_ns), wait_timeout);
}

always_inline void wait_begin(struct thread *t, uint64_t deadline_ns, bool rests)
{
    t->state = THREAD_WAITING;
    t->rest = !rests ? REST_NO : deadline_ns == DEADLINE_NEVER ? REST_UNTIMED : REST_TIMED;
    if (unlikely(deadline_ns != DEADLINE_NEVER))
        wait_arm(t, deadline_ns);
}

always_inline void wait_end(struct thread *t, err_t result)
{
    assert(t->state == THREAD_WAITING);
    if (unlikely(t->wait_timer.armed))
        timer_disarm(&t->wait_timer);
    t->wait = WAIT_NOTHING;
    if (t->rest == REST_NO)
        t->wait_result = result;
    else
        t->arch.frame->rax = result;
    t->rest = REST_NO;
}

err_t sched_block(uint64_t deadline_ns)
{
    struct thread *t = thread_current();
    wait_begin(t, deadline_ns, false);
    run_next();
    kernel_upgrade();
    return (err_t)t->wait_result;
}

/* `next` just stopped waiting, and somebody waits for this CPU at its priority or above, or it may not run here:
 * whether it goes on at once all the same, before its equals, since its slice is not over. */
static bool may_pass(const struct cpu *c, const struct thread *next)
{
    return may_follow_to(next, c->index) && top_priority(c) <= next->priority && slice_left_ticks(next) > 0 &&
           !is_outranked(c->index, next);
}

err_t sched_block_switch(uint64_t deadline_ns, struct thread *next, err_t next_result)
{
    struct cpu *c = cpu_this();
    struct thread *t = c->current;
    wait_begin(t, deadline_ns, false);
    wait_end(next, next_result);
    if (is_next(c, next) || may_pass(c, next)) {
        switch_to(c, next);
    } else {
        make_ready(next);
        run_next();
    }
    kernel_upgrade();
    return (err_t)t->wait_result;
}

always_inline _Noreturn void rest_for(struct cpu *c, struct thread *t, struct thread *next)
{
    struct arch_aspace *as = become(c, next);
    arch_rest(&t->arch, &next->arch, as);
}

/* Gives the CPU to the best that is ready. */
static _Noreturn void rest_for_next(struct cpu *c, struct thread *t)
{
    struct thread *next = pick(c);
    trace(TRACE_SWITCH, (uint64_t)next, (uint64_t)t);
    rest_for(c, t, next);
}

void sched_rest(uint64_t deadline_ns)
{
    struct cpu *c = cpu_this();
    struct thread *t = c->current;
    wait_begin(t, deadline_ns, true);
    rest_for_next(c, t);
}

bool sched_has_rival(const struct cpu *c)
{
    return c->ready >> c->current->priority != 0;
}

void sched_yield(void)
{
    struct cpu *c = cpu_this();
    struct thread *t = c->current;
    if (!sched_has_rival(c))
        return;
    t->arch.frame->rax = E_OK;
    account(c);
    charge(t);
    struct thread *next = pick(c); /* before it joins the queue, where its share might put it first */
    enqueue(t, c->index, false);
    trace(TRACE_SWITCH, (uint64_t)next, (uint64_t)t);
    rest_for(c, t, next);
}

static __attribute__((noinline)) _Noreturn void rest_and_choose(struct cpu *c, struct thread *t, struct thread *next)
{
    if (!may_pass(c, next)) {
        make_ready(next);
        next = pick(c);
    }
    trace(TRACE_SWITCH, (uint64_t)next, (uint64_t)t);
    rest_for(c, t, next);
}

void sched_rest_switch(uint64_t deadline_ns, struct thread *next, err_t next_result)
{
    struct cpu *c = cpu_this();
    struct thread *t = c->current;
    wait_begin(t, deadline_ns, true);
    wait_end(next, next_result);
    if (!is_next(c, next))
        rest_and_choose(c, t, next);
    rest_for(c, t, next);
}

void sched_wake(struct thread *t, err_t result)
{
    t->wakeups++;
    wait_end(t, result);
    make_ready(t);
}

void sched_cancel(struct thread *t, err_t reason)
{
    assert(t->state == THREAD_WAITING);
    if (t->wait == WAIT_CALL)
        reason = call_cancel_error(&t->call, reason);
    else
        list_remove(&t->wait_node);
    sched_wake(t, reason);
}

err_t wait_queue_block(struct wait_queue *q, uint64_t deadline_ns)
{
    struct thread *t = thread_current();
    err_t err = sched_pending(t);
    if (err != E_OK)
        return err;
    t->wait = WAIT_QUEUE;
    list_append(&q->threads, &t->wait_node);
    return sched_block(deadline_ns);
}

void wait_queue_wake_all(struct wait_queue *q)
{
    struct list *node;
    while ((node = list_pop(&q->threads)))
        sched_wake(container_of(node, struct thread, wait_node), E_OK);
}

/* ---- what threads may be told ---- */

void sched_start(struct thread *t)
{
    make_ready(t);
}
void sched_unready(struct thread *t)
{
    dequeue(t);
}

_Noreturn void sched_leave(void)
{
    account(cpu_this());
    charge(thread_current());
    run_next();
    panic("an ended thread was switched to");
}

void sched_poke(struct thread *t)
{
    if (t->state != THREAD_RUNNING)
        return;
    cpu_get(t->cpu)->reschedule = true;
    if (t->cpu != cpu_this()->index)
        cpu_interrupt(t->cpu);
}

void thread_priority(struct thread *t, uint32_t priority)
{
    if (t->state != THREAD_READY) {
        t->priority = (uint8_t)priority;
        sched_poke(t);
        return;
    }
    dequeue(t);
    t->priority = (uint8_t)priority;
    make_ready(t);
}

err_t thread_affinity(struct thread *t, struct cpu_mask mask)
{
    if (first_cpu_in(&mask) == online_count)
        return E_RANGE;
    t->affinity = mask;
    t->pinned = (mask.words[0] & mask.words[1] & mask.words[2] & mask.words[3]) != UINT64_MAX;
    place_review_home(t);
    if (t->state == THREAD_READY) {
        dequeue(t);
        make_ready(t);
    }
    sched_poke(t);
    return E_OK;
}

/* ---- processors ---- */

void sched_cpu_init(void)
{
    struct cpu *c = cpu_this();
    struct sched_cpu *sc = &cpus[c->index];
    sc->cpu = c;
    for (uint32_t i = 0; i < PRIORITIES; i++)
        list_init(&sc->ready[i]);
    thread_init_plain(&sc->idle, "idle");
    sc->idle.state = THREAD_RUNNING;
    sc->idle.started = true;
    sc->idle.cpu = c->index;
    sc->timer_at_ns = c->timer_at_ticks = UINT64_MAX;
    c->switched_ticks = arch_ticks();
    c->current = c->idle = &sc->idle;
    place_survey(++online_count);
}

static void sched_init(void)
{
    slice_ticks = arch_ns_to_ticks(SLICE_NS) - arch_ns_to_ticks(0);
    share_init(slice_ticks);
    sched_cpu_init();
    reaper_start();
}
INIT_HOOK(INIT_THREADS, sched_init);

static bool some_cpu_is_crowded(const struct cpu *c)
{
    struct cpu_walk walk = queues_near(c->index);
    for (uint32_t cpu; (cpu = place_next(&walk)) != NO_CPU;)
        if (!is_idle(cpus[cpu].cpu))
            return true;
    return false;
}

_Noreturn void sched_idle(void)
{
    for (;;) {
        kernel_share();
        struct cpu *c = cpu_this();
        if (!c->ready && some_cpu_is_crowded(c))
            kernel_upgrade();
        c->reschedule = false;
        struct thread *t = pick(c);
        if (t != c->idle)
            switch_to(c, t);
        kernel_unlock();
        if (t == c->idle)
            arch_idle();
    }
}
