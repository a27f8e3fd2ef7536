/* Signal actions and masks, sending signals and waiting for them. frames.c enters and leaves the handlers. */
#include <idl/tracing.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <shoal/core.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "../ptrace/tracee.h"

#define UNBLOCKABLE (SIGNAL_BIT(SIGKILL) | SIGNAL_BIT(SIGSTOP))

#define KNOWN_FLAGS                                                                                                    \
    (LINUX_SA_NOCLDSTOP | LINUX_SA_NOCLDWAIT | LINUX_SA_SIGINFO | LINUX_SA_RESTORER | LINUX_SA_ONSTACK |               \
     LINUX_SA_RESTART | LINUX_SA_NODEFER | LINUX_SA_RESETHAND)

enum { LINUX_SIG_DFL = 0, LINUX_SIG_IGN = 1 };
enum { LINUX_SIG_BLOCK = 0, LINUX_SIG_UNBLOCK = 1, LINUX_SIG_SETMASK = 2 };
enum { LINUX_SI_USER = 0, LINUX_SI_KERNEL = 0x80, LINUX_SI_QUEUE = -1, LINUX_SI_TIMER = -2, LINUX_SI_TKILL = -6 };
enum { LINUX_CLD_EXITED = 1, LINUX_CLD_TRAPPED = 4 };

static_assert(SIGNAL_OWN_TIMER == -LINUX_SI_TIMER && SIGNAL_OWN_QUEUE == -LINUX_SI_QUEUE,
              "the reason of an own signal is its negated si_code");

static struct linux_action actions[SIGNAL_COUNT]; /* by this system's numbers; under the runtime's lock */

static bool is_signal(int number)
{
    return number > 0 && number < SIGNAL_COUNT;
}

struct process_state signals_state(void)
{
    struct process_state state = {0};
    os_control(os_process(), OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0);
    return state;
}

uint64_t guest_signal_set(const uint64_t *linux_set, size_t set_bytes)
{
    if (set_bytes != sizeof *linux_set)
        call_fail(EINVAL);
    return signal_set_from_linux(*IN(linux_set));
}

/* ---- actions ---- */

uint64_t signals_with_action(bool ignored)
{
    uint64_t set = 0;
    for (int number = 1; number < SIGNAL_COUNT; number++)
        if (ignored ? actions[number].handler == LINUX_SIG_IGN : actions[number].handler > LINUX_SIG_IGN)
            set |= SIGNAL_BIT(number);
    return set;
}

/* Handlers are held, so only a fault of the runtime itself arrives here. */
static void runtime_fault(int number, siginfo_t *info, void *context)
{
    os_panic("fault at %p in the Linux runtime, in system call %ld", info->si_addr, task.call_number);
}

/* Under `trace` the runtime catches the signals that would end the process, in order to print them. */
static bool is_caught_for_trace(int number, const struct linux_action *action)
{
    return tracing && action->handler == LINUX_SIG_DFL &&
           !(SIGNAL_BIT(number) & (UNBLOCKABLE | SIGNALS_HARMLESS | SIGNALS_STOPPING));
}

static void set_action(int number, const struct linux_action *action)
{
    struct sigaction native = {.sa_sigaction = runtime_fault,
                               .sa_flags = SA_SIGINFO | (action->flags & LINUX_SA_NOCLDSTOP ? SA_NOCLDSTOP : 0) |
                                           (action->flags & LINUX_SA_NOCLDWAIT ? SA_NOCLDWAIT : 0)};
    if (action->handler <= LINUX_SIG_IGN && !is_caught_for_trace(number, action))
        native.sa_handler = action->handler == LINUX_SIG_IGN ? SIG_IGN : SIG_DFL;
    actions[number] = *action;
    shoal_signal_action(number, &native);
}

void signals_begin(void)
{
    for (uint64_t ignored = signals_state().ignored; ignored; ignored &= ~SIGNAL_BIT(signal_lowest(ignored)))
        actions[signal_lowest(ignored)].handler = LINUX_SIG_IGN;
    for (int number = 1; tracing && number < SIGNAL_COUNT; number++)
        if (is_caught_for_trace(number, &actions[number]))
            set_action(number, &actions[number]);
}

void signals_clear_handlers(void)
{
    for (int number = 1; number < SIGNAL_COUNT; number++)
        if (actions[number].handler > LINUX_SIG_IGN)
            set_action(number, &(struct linux_action){0});
}

void signal_trace_fatal(int number, const struct linux_action *action, const struct linux_siginfo *info)
{
    if (!is_caught_for_trace(number, action))
        return;
    trace_note("killed by signal %d, code %d", info->number, info->code);
    shoal_signal_action(number, &(struct sigaction){.sa_handler = SIG_DFL});
}

struct linux_action signal_action_take(int number)
{
    runtime_lock();
    const struct linux_action action = actions[number];
    if (action.flags & LINUX_SA_RESETHAND)
        set_action(number, &(struct linux_action){LINUX_SIG_DFL, action.flags, action.restorer, action.mask});
    runtime_unlock();
    return action;
}

LINUX_CALL(rt_sigaction, int signal, const struct linux_action *action, struct linux_action *before, size_t set_bytes)
{
    const int number = signal_from_linux(signal);
    companion_refuse();
    if (set_bytes != sizeof action->mask || !is_signal(number) || (action && (SIGNAL_BIT(number) & UNBLOCKABLE)))
        return -EINVAL;
    struct linux_action wanted = action ? *IN(action) : (struct linux_action){0};
    wanted.mask &= ~signal_set_to_linux(UNBLOCKABLE);
    wanted.flags &= KNOWN_FLAGS; /* a program finds out by reading them back */
    before = OUT_OPTIONAL(before);
    runtime_lock();
    if (before)
        *before = actions[number];
    if (action)
        set_action(number, &wanted);
    runtime_unlock();
    return 0;
}

_Noreturn void signal_die(int number)
{
    if (tracing)
        trace_note("killed by signal %d", signal_to_linux(number));
    tracee_ends(signal_to_linux(number), true);
    shoal_signal_die(number);
}

/* ---- masks ---- */

void signals_set_mask(uint64_t mask)
{
    mask &= ~UNBLOCKABLE;
    if (mask != task.mask && !task.is_companion)
        os_control(task.thread, OP_THREAD_MASK, UINT64_MAX, mask, 0, 0);
    task.mask = mask;
}

void signals_mask_while_waiting(const uint64_t *linux_set, size_t set_bytes)
{
    if (!linux_set)
        return;
    const uint64_t mask = guest_signal_set(linux_set, set_bytes);
    task.mask_before_wait = task.mask;
    task.mask_is_temporary = true;
    signals_set_mask(mask);
}

void signals_end_wait(void)
{
    if (task.mask_is_temporary)
        signals_set_mask(task.mask_before_wait);
    task.mask_is_temporary = false;
}

static uint64_t changed_mask(uint64_t old, int how, uint64_t set)
{
    if (how == LINUX_SIG_BLOCK)
        return old | set;
    return how == LINUX_SIG_UNBLOCK ? old & ~set : set;
}

LINUX_CALL(rt_sigprocmask, int how, const uint64_t *change, uint64_t *before, size_t set_bytes)
{
    const uint64_t old = task.mask, set = change ? guest_signal_set(change, set_bytes) : 0;
    if (set_bytes != sizeof old || (change && (how < LINUX_SIG_BLOCK || how > LINUX_SIG_SETMASK)))
        return -EINVAL;
    if (change)
        signals_set_mask(changed_mask(old, how, set));
    if (before)
        *OUT(before) = signal_set_to_linux(old);
    return 0;
}

LINUX_CALL(rt_sigpending, uint64_t *set, size_t set_bytes)
{
    const uint64_t pending = signal_set_to_linux(shoal_signals_pending());
    if (set_bytes > sizeof *set)
        return -EINVAL;
    memcpy(writable(set, set_bytes), &pending, set_bytes);
    return 0;
}

/* ---- what a signal carries ---- */

struct linux_siginfo siginfo_to_linux(const siginfo_t *info)
{
    struct linux_siginfo out = {.number = signal_to_linux(info->si_signo), .pid = info->si_pid, .uid = getuid()};
    if (info->si_signo == SIGCHLD && info->si_code == CLD_STOPPED && (info->si_status & CODE_TRACED)) {
        out.code = LINUX_CLD_TRAPPED;
        out.status = (info->si_status & 0xff00) | signal_to_linux(info->si_status & 0xff);
    } else if (info->si_signo == SIGCHLD && info->si_code >= CLD_EXITED) {
        out.code = LINUX_CLD_EXITED + info->si_code - CLD_EXITED;
        out.status = info->si_code == CLD_EXITED ? info->si_status : signal_to_linux(info->si_status);
    } else if (info->si_code == SI_QUEUE) {
        out.code = LINUX_SI_QUEUE;
        out.value = (uint64_t)info->si_value.sival_ptr;
    } else {
        out.code = info->si_code == SI_KERNEL ? LINUX_SI_KERNEL : LINUX_SI_USER;
    }
    return out;
}

struct linux_siginfo signal_describe_linux(int number, uint64_t detail)
{
    siginfo_t info;
    shoal_signal_describe(&info, number, detail);
    if (!signal_is_own(detail))
        return siginfo_to_linux(&info);
    if (signal_own_reason(detail) == SIGNAL_OWN_INPUT)
        return sigio_describe(number, signal_own_value(detail));
    struct linux_siginfo out = {.number = signal_to_linux(number),
                                .code = -(int)signal_own_reason(detail),
                                .pid = getpid(),
                                .uid = getuid(),
                                .value = (uint64_t)info.si_value.sival_ptr};
    if (out.code == LINUX_SI_TIMER) {
        const int overruns = timer_getoverrun(signal_own_value(detail));
        out.pid = (int)signal_own_value(detail);
        out.uid = overruns > 0 ? (unsigned)overruns : 0;
    }
    return out;
}

/* ---- sending ---- */

/* `process` may be `id`. Signal 0 shows the caller's ids to the process server. A program that is not a Linux program
 * of this node gets its first thread's signals as a whole. */
static long send_to_other(pid_t process, pid_t id, int number, uint64_t detail)
{
    struct thread_view view;
    long sent = thread_view(process, id, &view) ? result(shoal_signal_send((pid_t)view.process, 0, 0)) : -ESRCH;
    if (!sent)
        sent = tracing_result(tracing_signal(shoal_process_server(), DEADLINE_NEVER, view.process, (uint32_t)id,
                                             (uint32_t)number, detail));
    return sent == -ESRCH && process == id ? result(shoal_signal_send(id, number, detail)) : sent;
}

static long send_to_thread(pid_t process, pid_t id, int signal, uint64_t detail, uint32_t extension)
{
    const int number = signal_from_linux(signal);
    if (process <= 0 || id <= 0 || (number && !is_signal(number)))
        return -EINVAL;
    if (process != getpid() && extension)
        return unsupported(EOVERFLOW, "a value of 64 bits for another process's thread", 0);
    if (process != getpid())
        return send_to_other(process, id, number, detail);
    runtime_lock();
    const struct task *target = task_find(id);
    long outcome = 0;
    if (!target)
        outcome = -ESRCH;
    else if (number)
        outcome = result(shoal_signal_thread_extended(target->thread, number, detail, extension));
    runtime_unlock();
    return outcome;
}

static long send_to_processes(pid_t which, int signal, uint64_t detail, uint32_t extension)
{
    if (which > 0 && which != getpid() && !process_of_thread(which))
        which = getpid();
    return result(shoal_signal_send_extended(which, signal_from_linux(signal), detail, extension));
}

LINUX_CALL(kill, pid_t pid, int signal)
{
    return send_to_processes(pid, signal, SIGNAL_DETAIL(getpid(), 0), 0);
}

LINUX_CALL(tgkill, pid_t pid, pid_t thread, int signal)
{
    return send_to_thread(pid, thread, signal,
                          pid == getpid() ? signal_own_detail(-LINUX_SI_TKILL, 0) : SIGNAL_DETAIL(getpid(), 0), 0);
}

LINUX_CALL(tkill, pid_t thread, int signal)
{
    const long sent = linux_tgkill(getpid(), thread, signal);
    return sent == -ESRCH && thread != getpid() ? linux_tgkill(thread, thread, signal) : sent;
}

static uint32_t extension_of(const struct linux_siginfo *info)
{
    return info->code < 0 ? (uint32_t)(info->value >> 32) : 0;
}

static uint64_t detail_of(pid_t pid, const struct linux_siginfo *info)
{
    if (pid == getpid() && info->code < 0 && info->code != LINUX_SI_TIMER && -info->code < SIGNAL_OWN_INPUT)
        return signal_own_detail((uint32_t)-info->code, info->value);
    if (pid != getpid() && (info->code >= 0 || info->code == LINUX_SI_TKILL))
        call_fail(EPERM);
    return SIGNAL_DETAIL(getpid() | (info->code < 0 ? SIGNAL_QUEUED : 0), info->code < 0 ? info->value : 0);
}

LINUX_CALL(rt_sigqueueinfo, pid_t pid, int signal, const struct linux_siginfo *info)
{
    if (pid <= 0)
        return -ESRCH;
    return send_to_processes(pid, signal, detail_of(pid, IN(info)), extension_of(IN(info)));
}

LINUX_CALL(rt_tgsigqueueinfo, pid_t pid, pid_t thread, int signal, const struct linux_siginfo *info)
{
    return send_to_thread(pid, thread, signal, detail_of(pid, IN(info)), extension_of(IN(info)));
}

/* ---- waiting ---- */

LINUX_CALL(pause, void)
{
    uint32_t never_woken = 0;
    shoal_futex_wait(&never_woken, 0, DEADLINE_NEVER);
    return -EINTR_ALWAYS;
}

LINUX_CALL(rt_sigsuspend, const uint64_t *mask, size_t set_bytes)
{
    signals_mask_while_waiting(IN(mask), set_bytes);
    return linux_pause();
}

LINUX_CALL(rt_sigtimedwait, const uint64_t *set, struct linux_siginfo *info, const struct timespec *timeout,
           size_t set_bytes)
{
    const uint64_t wanted = guest_signal_set(set, set_bytes);
    const uint64_t deadline = timeout ? shoal_deadline_after(guest_timespec(timeout)) : DEADLINE_NEVER;
    uint64_t detail;
    info = OUT_OPTIONAL(info);
    const int number = shoal_signal_take(wanted, deadline, &detail);
    if (number < 0)
        return never_restarted(-errno);
    const struct linux_siginfo taken = signal_describe_linux(number, detail);
    if (info)
        *info = taken;
    return taken.number;
}
