/* What checkpoints need from the parts of the kernel. Kernel lock held. */
#pragma once

#include <abi/capture.h>
#include <kernel/process.h>
#include <kernel/sched.h>

/* A deadline on the monotonic clock of a Budget as one on the node's, and back. `b` may be NULL. */
uint64_t clock_to_node(const struct budget *b, uint64_t deadline_ns);
uint64_t clock_from_node(const struct budget *b, uint64_t deadline_ns);

enum thread_position thread_position(const struct thread *t);
/* False: its wait cannot be repeated. */
bool thread_rewind(struct thread *t);
/* Whatever has its call must have done nothing for it. The current thread's call must then fail. */
void thread_rewind_call(struct thread *t);
/* The current thread has THREAD_REWOUND, and is on its way out of the kernel. */
void thread_finish_rewind(struct thread *t);

/* The thread's call would reach outside its task. False: the call is rewound, and nothing may be done for it. */
bool thread_may_reach(struct thread *t, enum reach_kind kind);

/* False: there is no n-th. */
bool signal_queued(const struct process *p, uint64_t n, struct captured_signal *out);

/* Both fill in `b`, and copy the pages to the current process. */
err_t vm_capture_pages(struct process *p, struct page_batch *b);
err_t memory_capture_pages(struct memory *m, struct page_batch *b);
err_t vm_restore_page(struct process *p, uint64_t address, uint64_t from);
/* Neither process has started. Pages outside the private regions of `p` are freed. */
err_t vm_adopt_pages(struct process *p, struct process *donor);

/* Loads a page of extended state from the current process into a thread that has not started. */
err_t arch_thread_load_vectors(struct arch_thread *t, uint64_t from);
