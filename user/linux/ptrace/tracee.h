/* Where the runtime tells a tracer what the guest does. Each function may block until the tracer resumes the thread, so
 * none is called under a lock. */
#pragma once

#include "peek.h"

/* The thread has a tracer, or may just have got one. */
static inline bool tracee_is_wanted(void)
{
    return host_is_traced(task.ipc);
}

/* ---- instead of the usual steps, while task.is_watched or tracee_is_wanted() ---- */

uint64_t tracee_run(void);             /* as guest_continue() */
long tracee_enter_call(void);          /* returns its number, or -1 to skip it */
long tracee_complete_call(long value); /* the result that it would have had without a restart */
/* `value` is the call's result. Unless it was interrupted, the guest's registers have it already. */
void tracee_leave_call(long value);
void tracee_deliver(int interrupted); /* as signals_deliver() */
void tracee_deliver_fault(struct linux_siginfo info);

/* ---- in the life of every thread. `flags` are those of clone. ---- */

void tracee_begin_program(void);
bool tracee_is_followed(uint64_t flags);
/* In a new thread or process. It does not stop yet. True: it has its creator's tracer. */
bool tracee_begin(pid_t creator, bool is_followed);
void tracee_created(uint64_t flags, pid_t id);
void tracee_vfork_done(uint64_t flags, pid_t id);
void tracee_before_exec(void);
void tracee_ends(int wait_status, bool with_process);

/* ---- tracer.c ---- */

/* What the process server knows of a thread that runs a Linux program. */
struct thread_view {
    uint32_t process, tracer;
    bool is_stopped, has_ended;
    char name[TASK_NAME_BYTES];
};
bool thread_view(pid_t process, pid_t id, struct thread_view *out); /* `process` may be `id` */
