/* Threads and who runs where. Kernel lock held for all of these unless a comment says otherwise.
 *
 * Every thread has a kernel stack of its own; code that waits calls sched_block() and goes on when it returns. The
 * deliverer of what it waited for writes its result (and, for messages, the user registers in arch.frame) and wakes it.
 */
#pragma once

#include <abi/timed_grants.h>
#include <abi/topology.h>
#include <abi/usage.h>
#include <base/list.h>
#include <kernel/arch.h>
#include <kernel/ipc.h>
#include <kernel/object.h>
#include <kernel/signal.h>
#include <kernel/timer.h>

enum thread_state { THREAD_NEW = 0, THREAD_READY = 1, THREAD_RUNNING = 2, THREAD_WAITING = 3, THREAD_ENDED = 4 };

enum thread_wait {
    WAIT_NOTHING = 0,
    WAIT_CALL,  /* for the answer to thread.call */
    WAIT_QUEUE, /* wait_node is in some queue: receivers, waiters, a futex bucket, a wait_queue */
    WAIT_FROZEN /* on the way back to user mode, in process.frozen_threads */
};

enum { THREAD_DYING = 1, THREAD_INTERRUPTED = 2, THREAD_FROZEN = 4, THREAD_SIGNALLED = 8, THREAD_REWOUND = 16 };

/* The result of a wait goes to rax if the thread rests (see sched_rest()), and to wait_result otherwise. */
enum thread_rest { REST_NO, REST_TIMED, REST_UNTIMED };

/* See mm/grant.c. */
struct grant {
    struct memory *memory; /* NULL: none */
    struct list node;
    uint64_t used_at; /* the thread's `grant_uses` */
};

struct thread {
    struct object object;
    struct arch_thread arch;
    struct process *process; /* NULL: a kernel thread */
    uint8_t state;           /* enum thread_state */
    uint8_t wait;            /* enum thread_wait */
    uint8_t rest;            /* enum thread_rest */
    bool started;            /* has run, or is a kernel thread: it unwinds by itself when it is to die */
    uint8_t priority;
    union {
        struct {
            uint16_t pending;  /* THREAD_DYING and the flags after it */
            uint16_t in_guest; /* it runs foreign code; changed by itself alone, without the lock */
        };
        uint32_t attention; /* both at once, for the IPC fast paths */
    };
    uint32_t cpu; /* where it runs, waits to run, or ran last */
    union {
        struct {
            bool pinned;   /* `affinity` lacks a CPU */
            bool has_home; /* see sched/place.c */
        };
        uint16_t is_choosy; /* both at once, for the IPC fast paths */
    };
    uint8_t home; /* a NUMA node */
    struct list run_node;
    struct list wait_node;
    struct timer wait_timer;
    uint64_t wait_mask; /* notifications: bits waited for; futex: the address */
    uint64_t wait_result;
    uint64_t cpu_ticks;        /* processor time, up to the last switch */
    uint64_t slice_base_ticks; /* what that was when its time slice began */
    uint64_t charged_ticks;    /* what that was at the last share_charge() */
    uint64_t virtual_ticks;    /* its place in its share */
    struct list process_node;
    struct list watches;    /* struct watch.subject_node */
    struct ipc_buffer *ipc; /* first page of its IPC buffer, through the physmap; NULL for kernel threads */
    uint8_t *ipc_bytes;     /* second page */
    uint64_t ipc_address;   /* where its process sees it */
    struct call call;       /* the one call it can have under way */
    const char *name;       /* kernel threads */
    uint64_t futex_serial;  /* of the object that wait_mask is a place in */
    struct thread_signals signals;
    bool breathes;                         /* has stepped out, so an interrupt must not end, freeze or signal it */
    bool has_registers;                    /* set before its start */
    uint64_t entry_rax, entry_rdx;         /* of the system call that it waits in, for thread_rewind() */
    uint64_t earlier_cpu_ns;               /* before it was restored */
    uint64_t host_ticks, host_since_ticks; /* abi/usage.h; its cpu_ticks at its guest's last stop, or 0 */
    struct cpu_mask affinity;
    uint64_t home_lead_pages;
    struct grant grant, timed_grants[TIMED_GRANTS_MAX];
    uint64_t grant_uses;
    uint64_t missed_page; /* its address, for pager_await(); 0: none */
    bool missed_store, grant_stands;
    uint32_t wakeups, preemptions; /* a direct switch between a caller and its server is neither */
};

static inline struct thread *thread_current(void)
{
    return cpu_this()->current;
}

static inline struct process *process_current(void)
{
    return thread_current()->process;
}

/* ---- processors (called by arch) ---- */
/* Makes this CPU's present stack its idle thread: cpu->current and cpu->idle are set. Boot CPU: by our INIT_THREADS
 * hook. Other CPUs: by arch, before sched_idle(), kernel lock held, interrupts off. */
void sched_cpu_init(void);
void place_survey(uint32_t online_count); /* after the CPUs or their topology have changed */
/* Body of the idle thread: halts while nothing is ready. Kernel lock not held, interrupts off. */
_Noreturn void sched_idle(void);

/* ---- waiting and waking ---- */
/* The current thread waits (its `wait` and queue node are set) until woken or until the deadline, which is on the clock
 * of its process. Returns wait_result. */
err_t sched_block(uint64_t deadline_ns);
/* As sched_block, giving this CPU to `next` at once if it may run here; `next` was waiting and is unlinked already. */
err_t sched_block_switch(uint64_t deadline_ns, struct thread *next, err_t next_result);
/* The same two for the last act of a system call: the thread *rests*. Nothing of it is kept but its registers, so it
 * does not return: who ends the wait writes the result into rax, and the thread goes on in user mode. */
_Noreturn void sched_rest(uint64_t deadline_ns);
_Noreturn void sched_rest_switch(uint64_t deadline_ns, struct thread *next, err_t next_result);
/* The same without a deadline, from an unlocked section, if sched_can_hand_over() agrees. */
bool sched_can_hand_over(const struct cpu *c, const struct thread *next);
_Noreturn void sched_hand_over(struct cpu *c, struct thread *t, enum thread_wait wait, struct thread *next);
bool sched_has_rival(const struct cpu *c); /* sched_yield() would switch; needs no lock */
/* `t` waited and is no longer in a queue: it goes on with `result`. */
void sched_wake(struct thread *t, err_t result);
/* The same with E_OK, also for a sharer of the kernel lock; see mail.c. */
void mail_wake(struct thread *t);
void mail_read(uint32_t cpu);
/* Ends the wait of `t` early: takes it out of its queue or call and wakes it with what `reason` means there. */
void sched_cancel(struct thread *t, err_t reason);
/* Error if a blocking call must not begin now: E_INTERRUPTED (taken). */
static inline err_t sched_pending(struct thread *t)
{
    if (likely(!(t->pending & (THREAD_DYING | THREAD_INTERRUPTED))))
        return E_OK;
    t->pending &= ~(uint32_t)THREAD_INTERRUPTED;
    return E_INTERRUPTED;
}
/* For the last act of a system call, too: goes behind all its equals and rests there, ready to go on with E_OK. Returns
 * if nobody waits who is not less important. */
void sched_yield(void);
/* Between these two the thread has no lock and takes interrupts, but keeps its CPU. Anything may have changed
 * afterwards. */
void sched_step_out(void);
void sched_step_in(void);
/* Between bounded pieces of work: admits other CPUs, interrupts and threads that should run here. Anything may have
 * changed afterwards. */
void sched_breathe(void);
/* Work that grows with a size reports its cost, in rough instructions, and breathes once the hold is spent. */
#define EFFORT_MAX 50000u
extern uint32_t sched_effort; /* since this system call began or last breathed */
static inline bool sched_spend(uint32_t cost)
{
    return (sched_effort += cost) >= EFFORT_MAX;
}
static inline void sched_pace(uint32_t cost)
{
    if (sched_spend(cost))
        sched_breathe();
}

/* A plain queue of waiting threads, for kernel code. */
static inline void wait_queue_init(struct wait_queue *q)
{
    list_init(&q->threads);
}
err_t wait_queue_block(struct wait_queue *q, uint64_t deadline_ns); /* E_OK, E_TIMED_OUT, E_INTERRUPTED */
void wait_queue_wake_all(struct wait_queue *q);

/* ---- threads ---- */
/* A kernel thread: entry(arg) runs without the kernel lock and with interrupts on. Panics when out of memory (boot). */
struct thread *kthread_start(const char *name, void (*entry)(void *), void *arg, uint32_t priority);

/* Charged to `b`. `ipc_address` 0: chosen. Not running yet: state THREAD_NEW, one reference. */
err_t thread_create(struct budget *b, struct process *p, uint64_t ipc_address, uint32_t priority, struct thread **out);
err_t thread_start(struct thread *t, uint64_t ip, uint64_t sp, uint64_t arg);
/* Of a thread that is current, new or suspended. */
void thread_registers_get(const struct thread *t, struct thread_registers *out);
err_t thread_registers_set(struct thread *t, const struct thread_registers *r);
/* The current thread is in guest mode, and its `enter` returns. */
void guest_interrupt(struct thread *t);
void guest_fault(struct thread *t, enum fault_kind kind, uint64_t address);
/* The current thread waits for that long, or until it is interrupted. */
void thread_pause(uint64_t ns);
void thread_interrupt(struct thread *t);
/* It stops on its next way to user mode, until it is thawed or killed. */
void thread_freeze(struct thread *t);
void thread_thaw(struct thread *t);
void thread_release(struct thread *t); /* for the reaper: gives back all but the shell */
void thread_kill(struct thread *t);    /* it ends as soon as it can; at once if it never ran */
_Noreturn void thread_exit(void);      /* the current thread */
void futex_release_held(void);         /* the current thread's; see abi/held_locks.h */
void futex_date_was_set(void);         /* ends the waits for a date */
void thread_priority(struct thread *t, uint32_t priority);
err_t thread_affinity(struct thread *t, struct cpu_mask mask); /* E_RANGE: it has no CPU of this machine */
/* `t` runs here, and has just taken that many new pages. Also for a sharer of the kernel lock. */
void place_note_pages(struct thread *t, uint32_t pages);

/* The kernel thread that frees what has ended. Work is queued, never done under the feet of the one who ended. */
void reaper_start(void);
void reaper_thread(struct thread *t);
void reaper_process(struct process *p);
void reaper_budget(struct budget *b);

/* ---- between the files of sched/ and for process information ---- */
void thread_init_plain(struct thread *t, const char *name); /* lists and defaults of a thread without process */
void sched_start(struct thread *t);                         /* ready for the first time, or by mail */
void sched_unready(struct thread *t);                       /* out of its ready queue */
_Noreturn void sched_leave(void);                           /* the current thread never runs again */
void sched_poke(struct thread *t);                          /* if it runs: passes through sched_check() soon */
uint64_t sched_thread_ns(const struct thread *t);           /* processor time, the present stretch included */
uint64_t sched_idle_ns(void);
extern struct cpu_hosting {
    _Alignas(64) uint64_t ticks; /* host time (abi/usage.h); only its CPU writes it */
} cpu_hosting[CPUS_MAX];
struct cpu_usage sched_cpu_usage(uint32_t cpu);
void thread_end_hosting(struct thread *t, struct process *p); /* moves its host time to `p` */
