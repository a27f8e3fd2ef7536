/* Signal actions, masks and handlers. The kernel takes the default actions and enters signal_entry for the others. */
#include <abi/paging.h>
#include <cpuid.h>
#include <idl/process.h>
#include <setjmp.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "process/core.h"
#include "process/process.h"

_Static_assert(SIGCHLD == SIGNAL_CHLD && SIGWINCH == SIGNAL_WINCH && NSIG == SIGNAL_COUNT, "the kernel's numbers");
_Static_assert(sizeof(mcontext_t) == sizeof(struct thread_registers), "the kernel's registers");

#define KNOWN_FLAGS (SA_NOCLDSTOP | SA_NOCLDWAIT | SA_SIGINFO | SA_RESETHAND | SA_ONSTACK | SA_RESTART | SA_NODEFER)

/* Shared with the assembly files. */
bool signal_has_xsave;
void signal_entry(void);
void signal_dispatch(struct signal_frame *frame);
void signal_return(const struct signal_frame *frame);
void sigsetjmp_save_mask(sigjmp_buf buffer, int save);

static struct sigaction actions[SIGNAL_COUNT];
static uint64_t ignored, caught, on_stack;

/* ---- actions ---- */

static void load_inherited(void)
{
    static bool loaded;
    uint32_t a, b, c, d;
    if (loaded)
        return;
    loaded = true;
    ignored = process_own_state().ignored;
    for (int number = 1; number < SIGNAL_COUNT; number++)
        actions[number].sa_handler = ignored & SIGNAL_BIT(number) ? SIG_IGN : SIG_DFL;
    __cpuid(1, a, b, c, d);
    signal_has_xsave = c & bit_OSXSAVE;
}

static void set_bit(uint64_t *set, int number, bool on)
{
    *set = on ? *set | SIGNAL_BIT(number) : *set & ~SIGNAL_BIT(number);
}

/* Returns the action from before. */
static struct sigaction exchange(int number, const struct sigaction *action)
{
    libc_lock();
    load_inherited();
    struct sigaction before = actions[number];
    if (action) {
        const uint64_t was_ignored = ignored, was_caught = caught, was_on_stack = on_stack;
        actions[number] = *action;
        actions[number].sa_flags &= KNOWN_FLAGS;
        actions[number].sa_mask &= ~(SIGNAL_BIT(SIGKILL) | SIGNAL_BIT(SIGSTOP));
        set_bit(&ignored, number, action->sa_handler == SIG_IGN);
        set_bit(&caught, number, action->sa_handler != SIG_IGN && action->sa_handler != SIG_DFL);
        set_bit(&on_stack, number, action->sa_flags & SA_ONSTACK);
        if (ignored != was_ignored || caught != was_caught || on_stack != was_on_stack) /* a new child resets all */
            os_control(os_process(), OP_PROCESS_ACTIONS, ignored, caught, on_stack, (uint64_t)signal_entry);
    }
    libc_unlock();
    return before;
}

/* SIGKILL has no action, and its place in `on_stack` is STOP_AT_CRASH. */
void signal_stop_at_crash(bool on)
{
    exchange(SIGKILL, &(struct sigaction){.sa_handler = SIG_DFL, .sa_flags = on ? SA_ONSTACK : 0});
}

static uint32_t child_options_of(const struct sigaction *action)
{
    return (action->sa_handler == SIG_IGN || (action->sa_flags & SA_NOCLDWAIT) ? CHILDREN_NO_ZOMBIES : 0) |
           (action->sa_flags & SA_NOCLDSTOP ? CHILDREN_NO_STOP_SIGNAL : 0);
}

void signal_pass_child_options(handle_t child, bool reset)
{
    const struct sigaction action = exchange(SIGCHLD, NULL);
    const uint32_t kept = action.sa_handler == SIG_IGN && !reset ? CHILDREN_NO_ZOMBIES : 0;
    if (kept != child_options_of(&action))
        (void)process_child_options(child ? child : libc_process_server(), DEADLINE_NEVER, kept);
}

struct sigaction shoal_signal_action(int number, const struct sigaction *action)
{
    const struct sigaction old = exchange(number, action);
    if (action && number == SIGCHLD)
        (void)process_child_options(libc_process_server(), DEADLINE_NEVER, child_options_of(action));
    return old;
}

int sigaction(int number, const struct sigaction *action, struct sigaction *before)
{
    if (!signal_is_valid(number) || (action && (number == SIGKILL || number == SIGSTOP)))
        return libc_fail(EINVAL);
    struct sigaction old = shoal_signal_action(number, action);
    if (before)
        *before = old;
    return 0;
}

_sig_func_ptr signal(int number, _sig_func_ptr handler)
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART}, before;
    return sigaction(number, &action, &before) ? SIG_ERR : before.sa_handler;
}

int siginterrupt(int number, int interrupts)
{
    struct sigaction action;
    if (sigaction(number, NULL, &action))
        return -1;
    action.sa_flags = interrupts ? action.sa_flags & ~SA_RESTART : action.sa_flags | SA_RESTART;
    return sigaction(number, &action, NULL);
}

void signal_catch_cancel(void (*handler)(int))
{
    exchange(SIGNAL_CANCEL, &(struct sigaction){.sa_handler = handler});
}

int sigaltstack(const stack_t *stack, stack_t *before)
{
    volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
    bool active = (uint64_t)__builtin_frame_address(0) - control->stack_low < control->stack_bytes;
    stack_t old = {(void *)control->stack_low,
                   active                 ? SS_ONSTACK
                   : control->stack_bytes ? 0
                                          : SS_DISABLE,
                   control->stack_bytes};
    if (stack && (active || (unsigned)stack->ss_flags > SS_DISABLE))
        return libc_fail(active ? EPERM : EINVAL);
    if (stack && stack->ss_flags != SS_DISABLE && stack->ss_size < MINSIGSTKSZ)
        return libc_fail(ENOMEM);
    if (stack) {
        control->stack_bytes = 0;
        control->stack_low = stack->ss_flags == SS_DISABLE ? 0 : (uint64_t)stack->ss_sp;
        control->stack_bytes = stack->ss_flags == SS_DISABLE ? 0 : stack->ss_size;
    }
    if (before)
        *before = old;
    return 0;
}

/* ---- running handlers ---- */

static void describe(siginfo_t *info, int number, uint64_t detail, uint32_t extension)
{
    uint32_t sender = (uint32_t)detail, value = (uint32_t)(detail >> 32);
    *info = (siginfo_t){.si_signo = number,
                        .si_code = sender ? SI_USER : SI_KERNEL,
                        .si_pid = (pid_t)(sender & ~SIGNAL_QUEUED),
                        .si_uid = getuid()};
    if (signal_is_own(detail)) {
        static const int codes[] = {
            SI_USER, [SIGNAL_OWN_QUEUE] = SI_QUEUE, [SIGNAL_OWN_TIMER] = SI_TIMER, [SIGNAL_OWN_MESSAGE] = SI_MESGQ};
        info->si_pid = getpid();
        info->si_code = codes[signal_own_reason(detail) <= SIGNAL_OWN_MESSAGE ? signal_own_reason(detail) : 0];
        info->si_value.sival_ptr = (void *)signal_own_value(detail);
        if (info->si_code == SI_TIMER && timer_value)
            info->si_value = timer_value(signal_own_value(detail));
    } else if (sender & SIGNAL_QUEUED) {
        info->si_code = SI_QUEUE;
        info->si_value.sival_int = (int)value;
    } else if (number == SIGCHLD && value) {
        child_describe(info, value >> 8, value & 0xff);
    }
    if (extension && info->si_code != SI_TIMER && (signal_is_own(detail) || sender & SIGNAL_QUEUED))
        info->si_value.sival_ptr = (void *)((uint64_t)extension << 32 | value);
}

void shoal_signal_describe(siginfo_t *info, int number, uint64_t detail)
{
    describe(info, number, detail, signal_extensions_of(os_ipc_buffer())->taken);
}

static void describe_fault(siginfo_t *info, const struct signal_frame *frame)
{
    bool access = frame->number == SIGSEGV || frame->fault == FAULT_BUS;
    bool mapped =
        access &&
        !os_control(os_process(), OP_PROCESS_PAGES, frame->detail & ~(PAGE_BYTES - 1), PAGE_BYTES, PAGES_CHECK, 0).err;
    /* BUS_ADRERR has the value of SEGV_ACCERR. The one code of each other fault signal has the value of SEGV_MAPERR. */
    *info = (siginfo_t){.si_signo = (int)frame->number,
                        .si_code = mapped ? SEGV_ACCERR : SEGV_MAPERR,
                        .si_addr = (void *)(access ? frame->detail : frame->registers.rip)};
}

static void call_with_info(const struct sigaction *action, struct signal_frame *frame, uint32_t extension)
{
    siginfo_t info;
    ucontext_t context = {.uc_sigmask = frame->mask};
    if (frame->fault)
        describe_fault(&info, frame);
    else
        describe(&info, (int)frame->number, frame->detail, extension);
    sigaltstack(NULL, &context.uc_stack);
    memcpy(&context.uc_mcontext, &frame->registers, sizeof frame->registers);
    action->sa_sigaction(info.si_signo, &info, &context);
    memcpy(&frame->registers, &context.uc_mcontext, sizeof frame->registers);
    frame->mask = context.uc_sigmask;
}

/* The interrupted code may be composing or decoding a message, and the handler may make calls of its own. */
static void call_keeping_message(const struct sigaction *action, struct signal_frame *frame, uint32_t extension)
{
    struct ipc_buffer *ipc = os_ipc_buffer();
    uint8_t header[offsetof(struct ipc_buffer, reserved)], bytes[IPC_BYTES_MAX];
    memcpy(header, ipc, sizeof header);
    memcpy(bytes, ipc->bytes, sizeof bytes);
    if (action->sa_flags & SA_SIGINFO)
        call_with_info(action, frame, extension);
    else
        action->sa_handler((int)frame->number);
    memcpy(ipc, header, sizeof header);
    memcpy(ipc->bytes, bytes, sizeof bytes);
}

void signal_dispatch(struct signal_frame *frame)
{
    int number = (int)frame->number, error = errno;
    const uint32_t extension = signal_extensions_of(os_ipc_buffer())->handled; /* while all signals are blocked */
    uint32_t earlier = handlers_run;
    struct sigaction action = frame->fault ? actions[number] : exchange(number, NULL); /* a fault may hold the lock */
    if (action.sa_handler == SIG_DFL && !frame->fault) /* another thread has just changed it */
        raise(number);
    if (action.sa_handler == SIG_DFL || action.sa_handler == SIG_IGN)
        return;
    if (action.sa_flags & SA_RESETHAND)
        exchange(number,
                 &(struct sigaction){.sa_handler = SIG_DFL, .sa_mask = action.sa_mask, .sa_flags = action.sa_flags});
    signals_mask(UINT64_MAX, frame->mask | (action.sa_mask & USER_SIGNALS) |
                                 (action.sa_flags & SA_NODEFER ? 0 : SIGNAL_BIT(number)));
    earlier |= handlers_run; /* of handlers that the new mask let in */
    call_keeping_message(&action, frame, extension);
    if (number != SIGNAL_CANCEL)
        handlers_run = earlier | HANDLER_RAN | (action.sa_flags & SA_RESTART ? 0 : HANDLER_INTERRUPTS);
    errno = error;
}

/* The vector registers are restored already, and this does not use them. */
void signal_return(const struct signal_frame *frame)
{
    os_control(os_self()->handle, OP_THREAD_RESUME, (uint64_t)frame, 0, 0, 0);
}

/* ---- masks ---- */

int pthread_sigmask(int how, const sigset_t *change, sigset_t *before)
{
    uint64_t unblock = 0, block = 0;
    if (change && how != SIG_BLOCK && how != SIG_UNBLOCK && how != SIG_SETMASK)
        return EINVAL;
    if (change && how != SIG_BLOCK)
        unblock = how == SIG_UNBLOCK ? *change : USER_SIGNALS;
    if (change && how != SIG_UNBLOCK)
        block = *change;
    uint64_t old = signals_mask(unblock & USER_SIGNALS, block & USER_SIGNALS);
    if (before)
        *before = old & USER_SIGNALS;
    return 0;
}

int sigprocmask(int how, const sigset_t *change, sigset_t *before)
{
    int error = pthread_sigmask(how, change, before);
    return error ? libc_fail(error) : 0;
}

uint64_t shoal_signals_pending(void)
{
    return process_own_state().pending & signals_mask(0, 0);
}

int sigpending(sigset_t *set)
{
    *set = shoal_signals_pending() & USER_SIGNALS;
    return 0;
}

void sigsetjmp_save_mask(sigjmp_buf buffer, int save)
{
    buffer->has_mask = save != 0;
    buffer->mask = save ? signals_mask(0, 0) : 0;
}

void siglongjmp(sigjmp_buf buffer, int value)
{
    if (buffer->has_mask)
        signals_mask(UINT64_MAX, buffer->mask);
    longjmp(buffer->registers, value ? value : 1);
}

/* ---- signals to this thread ---- */

void signal_sent(void)
{
    if (signalfds_update)
        signalfds_update();
}

int shoal_signal_thread_extended(handle_t thread, int number, uint64_t detail, uint32_t extension)
{
    const err_t err = os_control(thread, OP_THREAD_SIGNAL, (uint64_t)number, detail, 0, extension).err;
    signal_sent();
    return err == E_GONE ? libc_fail(ESRCH) : libc_result(err == E_FULL ? E_AGAIN : err);
}

int shoal_signal_thread(handle_t thread, int number, uint64_t detail)
{
    return shoal_signal_thread_extended(thread, number, detail, 0);
}

int raise(int number)
{
    if (!signal_is_valid(number))
        return number ? libc_fail(EINVAL) : 0;
    return shoal_signal_thread(os_self()->handle, number, SIGNAL_DETAIL(getpid(), 0));
}

void signal_raise_pipe(void)
{
    raise(SIGPIPE);
}

/* Takes no lock, since the caller may hold it. */
_Noreturn void shoal_signal_die(int number)
{
    os_control(os_process(), OP_PROCESS_ACTIONS, ~SIGNAL_BIT(number), 0, on_stack, 0);
    signals_mask(SIGNAL_BIT(number), 0);
    os_control(os_self()->handle, OP_THREAD_SIGNAL, (uint64_t)number, 0, 0, 0);
    os_exit(1, 128 + (uint32_t)number);
}

_Noreturn void abort(void)
{
    signals_mask(SIGNAL_BIT(SIGABRT), 0);
    raise(SIGABRT);
    shoal_signal_die(SIGABRT);
}
