/* Signals. The kernel keeps what is pending and blocked and takes the default actions; a caught signal enters the
 * process at one address. Kernel lock held. */
#pragma once

#include <abi/signal.h>
#include <abi/traced.h>
#include <kernel/object.h>

struct thread;
struct notification;

struct __attribute__((packed)) signal_detail {
    uint64_t word;
    uint32_t extension;
};
#define NO_DETAIL ((struct signal_detail){0})

struct process_signals {
    uint64_t pending, ignored, caught, on_stack;
    uint64_t entry;
    struct signal_detail details[SIGNAL_QUEUED_FIRST];
    struct queued_signal *queue; /* oldest first */
    uint32_t stop_signal, stop_changes;
    struct notification *group; /* holds a reference */
    struct timer alarm, cpu_timer;
    uint64_t alarm_interval_ns, cpu_soft_ns, cpu_hard_ns;
};

struct thread_signals {
    uint64_t pending, mask;
    uint64_t awaited;     /* during THREAD_TAKE_SIGNAL */
    uint64_t resume_from; /* address of a signal_frame to load on the way out; 0: none */
    struct timer retry;   /* runs while a handler is due and the thread cannot be interrupted */
    uint64_t retry_ns;
};

/* `t` NULL: for any thread of the process. E_AGAIN: the queue is full. `merge`: see SIGNAL_MERGE. */
err_t signal_send(struct process *p, struct thread *t, uint32_t number, struct signal_detail detail, bool merge);
err_t signal_host(struct thread *t, uint64_t action, uint64_t number, uint64_t detail); /* enum host_action */
/* Acts on pending signals after a mask, an action or the set of threads has changed. */
void signal_review(struct process *p);
void signal_set_mask(struct thread *t, uint64_t mask);
void signal_set_actions(struct process *p, uint64_t ignored, uint64_t caught);
err_t signal_take(uint64_t set, uint64_t deadline_ns, uint32_t *number_out, uint64_t *detail_out);
/* The current thread is about to return to user mode with THREAD_SIGNALLED. */
void signal_deliver(struct thread *t);
void signal_end(struct thread *t, uint32_t cause, uint32_t code); /* its process, or stops it; see abi/core.h */
/* True if a handler takes the current thread's fault. */
bool signal_fault(enum fault_kind kind, uint64_t address);

/* ---- what is pending ---- */
err_t signal_enqueue(struct process *p, struct thread *t, uint32_t number, struct signal_detail detail, bool merge);
/* Removes the lowest of `set`, all of which are pending for `t`. */
uint32_t signal_dequeue(struct thread *t, uint64_t set, struct signal_detail *detail_out);
/* `only`: a thread that ends; NULL: for the process and all threads. */
void signal_discard(struct process *p, const struct thread *only, uint64_t set);

/* ---- sources ---- */
void signal_alarm(struct process *p, uint64_t deadline_ns, uint64_t interval_ns);
void signal_limit_cpu(struct process *p, uint64_t soft_ns, uint64_t hard_ns);
err_t signal_join_group(struct process *p, struct notification *n); /* NULL: leave */
void signal_sources_end(struct process *p);
