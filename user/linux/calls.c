/* The loop of every thread: run the guest, then handle its system call, signal or fault. */
#include <os/syscall.h>
#include <os/thread.h>
#include <shoal/runtime_files.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ptrace/tracee.h"

static_assert(SYS_enter == 21, "guest.S");

struct sys_result guest_run(void *xmm);

/* Keeps memcpy and memset away from the AVX registers, which guest_run() does not save. */
uint8_t shoal_vector_bytes = 16;

#define CALL(number, name) extern const struct call call_##name __attribute__((weak));
#include "calls.def"
#undef CALL

static const struct call *const calls[] = {
#define CALL(number, name) [number] = &call_##name,
#include "calls.def"
#undef CALL
};

static const char *const names[] = {
#define CALL(number, name) [number] = #name,
#include "calls.def"
#undef CALL
};

typedef long call_function(uint64_t, uint64_t, uint64_t, uint64_t, uint64_t, uint64_t);

static const struct call *call_of(long number)
{
    return (unsigned long)number < COUNT_OF(calls) ? calls[number] : NULL;
}

static const char *name_of(long number)
{
    return (unsigned long)number < COUNT_OF(names) && names[number] ? names[number] : "unknown";
}

long unsupported(int error, const char *what, unsigned long value)
{
    static char last[SHOAL_UNSUPPORTED_BYTES]; /* spares the server a loop of one failing call */
    char text[sizeof last] = "", name[OPTION_NAME_BYTES];
    const char *call = name_of(task.call_number);
    const bool is_prctl = strcmp(call, "prctl") == 0; /* for a socket, `value` is level << 16 | option */
    if (option_name(call, (int)(value >> 16), (int)(is_prctl ? value : value & 0xffff), name))
        snprintf(text, sizeof text, "%s: %s %#lx (%s)", call, what, value, name);
    else
        snprintf(text, sizeof text, "%s: %s %#lx", call, what, value);
    if (__builtin_memcmp(text, last, sizeof last) != 0)
        shoal_log_unsupported(text);
    __builtin_memcpy(last, text, sizeof last);
    if (tracing)
        trace_note("not supported: %s", text);
    return -error;
}

/* Linux looks at a call's descriptor before its other arguments. Some calls take -1 for none. */
static bool has_bad_descriptor(void)
{
    static const char first[] = "int fd,";
    const struct call *call = call_of(task.call_number);
    const int fd = (int)task.guest->registers.rdi;
    return call && strncmp(call->parameters, first, sizeof first - 1) == 0 && fd >= 0 && !shoal_fd_allows(fd, F_OK);
}

_Noreturn void call_fail(int error)
{
    longjmp(task.call_failed, has_bad_descriptor() ? EBADF : error);
}

void call_restart(void)
{
    enum { SYSCALL_INSTRUCTION_BYTES = 2 };
    task.guest->registers.rax = (uint64_t)task.call_number;
    task.guest->registers.rip -= SYSCALL_INSTRUCTION_BYTES;
}

static __attribute__((noinline)) void finish_slowly(long value)
{
    struct thread_registers *r = &task.guest->registers;
    const bool interrupted = value == -EINTR || value == -EINTR_ALWAYS;
    if (tracing && value != -NO_RESULT)
        trace_call(name_of(task.call_number), call_of(task.call_number), r, &value);
    if (value != -NO_RESULT && !interrupted)
        r->rax = (uint64_t)(value < 0 && value > -4096 ? -linux_errno((int)-value) : value);
    if (task.is_watched)
        tracee_leave_call(value);
    else if (interrupted)
        signals_deliver((int)-value);
    else if (task.mask_is_temporary)
        signals_end_wait();
}

/* These may not return, so they are also shown before they run. */
static __attribute__((noinline)) void trace_early(long number)
{
    const struct call *call = call_of(number);
    if (call == &call_exit || call == &call_exit_group || call == &call_execve || call == &call_execveat ||
        call == &call_rt_sigreturn)
        trace_call(name_of(number), call, &task.guest->registers, NULL);
}

static inline __attribute__((always_inline)) long make_call(long number, const struct thread_registers *r)
{
    const struct call *call = call_of(task.call_number = number);
    if (tracing)
        trace_early(number);
    return call ? ((call_function *)call->function)(r->rdi, r->rsi, r->rdx, r->r10, r->r8, r->r9)
                : unsupported(ENOSYS, "system call", (unsigned long)number);
}

static inline void serve_call(struct thread_registers *r)
{
    const long value = make_call((int)r->rax, r);
    if (value < 0 || tracing || task.mask_is_temporary)
        finish_slowly(value);
    else
        r->rax = (uint64_t)value;
}

uint64_t guest_continue(void)
{
    const struct sys_result stop = guest_run(task.xmm);
    if (stop.err) /* it was to continue at an address that no process can have */
        signal_die(SIGSEGV);
    return stop.value;
}

static void serve_signal(uint64_t stop)
{
    if (stop == GUEST_FAULT)
        signals_deliver_fault();
    else
        signals_deliver(0);
}

static __attribute__((noinline)) void serve_watched(void)
{
    const uint64_t stop = tracee_run();
    if (stop != GUEST_CALL) {
        serve_signal(stop);
        return;
    }
    const long number = tracee_enter_call();
    finish_slowly(number == -1 ? -NO_RESULT : tracee_complete_call(make_call(number, &task.guest->registers)));
}

_Noreturn void calls_serve(void)
{
    const int error = setjmp(task.call_failed);
    if (error)
        finish_slowly(-error);
    else if (task.id == getpid())
        tracee_begin_program();
    for (;;) {
        while (task.is_watched)
            serve_watched();
        const uint64_t stop = guest_continue();
        if (stop == GUEST_CALL)
            serve_call(&task.guest->registers);
        else
            serve_signal(stop);
    }
}

/* Programs try these and fall back to older calls, so they fail without a log line. */
#define OPTIONAL(name, error)                                                                                          \
    LINUX_CALL(name, void)                                                                                             \
    {                                                                                                                  \
        return -(error);                                                                                               \
    }
OPTIONAL(rseq, ENOSYS)
OPTIONAL(pkey_alloc, ENOSPC)
OPTIONAL(pkey_free, EINVAL)
/* These take a capability that no process has. */
OPTIONAL(sethostname, EPERM)
OPTIONAL(setdomainname, EPERM)
OPTIONAL(syslog, EPERM)
OPTIONAL(vhangup, EPERM)
OPTIONAL(acct, EPERM)
OPTIONAL(swapon, EPERM)
OPTIONAL(swapoff, EPERM)
OPTIONAL(reboot, EPERM)
