/* A traced thread. It stops only where its guest's state is complete, and shows that state in a struct stop_record.
 *
 * - The kernel gives a traced thread every signal and fault, so this file applies the default actions.
 * - An interrupted call has one of Linux's restart codes in rax. Whether it restarts is decided from the registers
 *   after the last stop, because a debugger may save them, run a function, and restore them.
 * - A call that restarts keeps the deadline that it had.
 * - If the process server does not answer, the trace has ended. */
#include "tracee.h"

#include <base/assert.h>
#include <idl/tracing.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "inferior_call.h"
#include "rescue.h"
#include "stop_record.h"

#define FLAG_INTERRUPTS 0x202u /* with the bit that is always set */
#define CALL_MARK       0x80
#define NO_CALL         (-1)
#define NO_TRACER       (-1)

enum { RESTART_IF_ALLOWED = -512, RESTART_IF_UNHANDLED = -514 };
enum { STATUS_HITS = 0xf, STATUS_STEP = 0x4000 }; /* of the debug register DR6 */
enum { CODE_USER = 0, CODE_BREAKPOINT = 1, CODE_WATCHPOINT = 4, CODE_SELECTOR = 0x33, STACK_SELECTOR = 0x2b };

static __thread struct {
    bool is_attached;
    bool has_stepped;  /* the guest has last run with the tracer's trap flag */
    bool is_restarted; /* the current call */
    uint32_t settings, mode;
    uint32_t stop_changes; /* of the process, as far as they were reported */
    long call;
    uint64_t deadline;              /* of the call that was last interrupted */
    uint64_t restart_ip;            /* behind that call while it is about to restart, or else 0 */
    long restart_call;              /* its number; the thread may stop again before it repeats the call */
    struct watchpoints watchpoints; /* the tracer writes them during a stop */
} self;

static volatile struct host_control *host(void)
{
    return host_control_of(task.ipc);
}

static void host_act(enum host_action action, int number)
{
    os_control(os_process(), (enum control_op)OP_PROCESS_HOST, (uint64_t)task.id, action, (uint64_t)number, 0);
}

static void detach(void)
{
    self.is_attached = false;
    self.settings = 0;
    self.mode = TRACE_DETACH;
    self.watchpoints = (struct watchpoints){0};
    host()->is_traced = inferior_call_is_pending(); /* or the kernel would end the process at its return */
    host_act(HOST_REVIEW, 0);
}

/* Returns the tracer's requests. */
static uint32_t check(enum check_occasion occasion, uint32_t *former_out)
{
    uint32_t requests;
    host()->is_traced = true;
    host()->is_summoned = false;
    if (tracing_check(shoal_process_server(), DEADLINE_NEVER, (uint32_t)task.id, occasion, &self.settings, &self.mode,
                      &requests, former_out)) {
        const struct thread_registers registers = task.guest->registers;
        rescue(&registers, false);
        detach();
        return 0;
    }
    if (!self.is_attached) {
        const struct process_state state = signals_state();
        self.stop_changes = state.stop_changes - (state.stop_signal != 0);
    }
    self.is_attached = true;
    return requests;
}

/* ---- stops ---- */

struct stop {
    int signal, event;
    enum call_phase phase;
    bool is_at_trap;   /* behind a trap instruction */
    uint32_t answered; /* any stop answers TRACE_WANTS_INTERRUPT */
    uint64_t message;
    struct linux_siginfo info;
};

#define COPY(name) to->name = from->name;

static void registers_show(struct user_registers *to, const struct thread_registers *from)
{
    *to =
        (struct user_registers){.call = self.call, .cs = CODE_SELECTOR, .ss = STACK_SELECTOR, .fs_base = from->fs_base};
    FOR_EACH_REGISTER(COPY)
    to->rflags |= FLAG_INTERRUPTS;
}

static void registers_take(struct thread_registers *to, const struct user_registers *from)
{
    FOR_EACH_REGISTER(COPY)
    to->fs_base = from->fs_base;
    self.call = (int)from->call;
}

/* Returns the signal with which the tracer has resumed the thread, or NO_TRACER. The tracer may change s->info. */
static int stop(struct stop *s)
{
    if (!self.is_attached)
        return NO_TRACER;
    ASSERT(s->signal > 0 && s->signal <= UINT8_MAX); /* it shares the stop's code with the event */
    const uint64_t mask = signal_set_to_linux(task.mask_is_temporary ? task.mask_before_wait : task.mask);
    struct stop_record record = {.phase = s->phase, .info = s->info, .message = s->message, .mask = mask};
    const struct thread_registers shown = task.guest->registers;
    const long shown_call = self.call;
    uint32_t signal = 0;
    record.watchpoints = (uint64_t)&self.watchpoints;
    vectors_save(&record.vectors);
    registers_show(&record.registers, &task.guest->registers);
    const err_t err = tracing_stop(shoal_process_server(), DEADLINE_NEVER, (uint32_t)task.id,
                                   (uint32_t)(s->event << 8 | s->signal), s->answered | TRACE_WANTS_INTERRUPT,
                                   (uint64_t)&record, sizeof record, &self.settings, &self.mode, &signal);
    registers_take(&task.guest->registers, &record.registers);
    const bool is_abandoned = err || (self.settings & TRACE_ABANDONED);
    if (is_abandoned && inferior_call_finish(&shown, &self.call)) {
        detach();
        return 0;
    }
    const struct thread_registers own = rescue_own_registers(&shown, s->is_at_trap);
    if (is_abandoned && task.guest->registers.rsp < shown.rsp) { /* it was about to call a function */
        task.guest->registers = shown;
        self.call = shown_call;
    } else {
        inferior_call_note(&own, shown_call);
        (void)vectors_load(&record.vectors);
    }
    s->info = record.info;
    if (record.mask != mask) {
        task.mask_is_temporary = false;
        signals_set_mask(signal_set_from_linux(record.mask));
    }
    bool was_breakpoint = false;
    if (is_abandoned)
        was_breakpoint = rescue(&shown, s->is_at_trap);
    else
        rescue_note(&shown, s->is_at_trap, self.mode == TRACE_STEP);
    if (err || self.mode == TRACE_DETACH)
        detach();
    return err && !was_breakpoint ? NO_TRACER : (int)signal;
}

/* A stop that is not the delivery of a signal. */
static int notify(struct stop s)
{
    const int number = signal_to_linux(s.signal);
    s.info = (struct linux_siginfo){
        .number = number & ~CALL_MARK, .code = s.event << 8 | number, .pid = task.id, .uid = getuid()};
    return stop(&s);
}

static void report_event(enum ptrace_event event, uint64_t message)
{
    if (self.settings & OPTION_FOR(event))
        notify((struct stop){SIGTRAP, event, .message = message});
}

static void send_to_self(int number, uint64_t detail)
{
    if (number > 0)
        os_control(task.thread, OP_THREAD_SIGNAL, (uint64_t)number, detail, 0, 0);
}

static void report_call(enum call_phase phase)
{
    const bool marks = self.settings & OPTION_MARKS_CALLS;
    if (self.mode == TRACE_CALLS)
        send_to_self(notify((struct stop){SIGTRAP | (marks ? CALL_MARK : 0), .phase = marks ? phase : PHASE_NONE,
                                          .message = phase}),
                     0);
}

/* ---- interrupted calls ---- */

static void mark_interrupted(int error)
{
    ASSERT(error == EINTR || error == EINTR_ALWAYS); /* any other result would be lost by a restart */
    task.guest->registers.rax = (uint64_t)(error == EINTR ? RESTART_IF_ALLOWED : RESTART_IF_UNHANDLED);
    self.call = task.call_number;
    self.deadline = error == EINTR_ALWAYS ? host()->last_deadline : 0;
}

/* `handler` is about to run, or is NULL. */
static void restart_or_fail(const struct linux_action *handler)
{
    struct thread_registers *r = &task.guest->registers;
    const int64_t code = self.call < 0 ? 0 : (int64_t)r->rax;
    task.call_number = self.call;
    self.call = NO_CALL;
    if (code != RESTART_IF_ALLOWED && code != RESTART_IF_UNHANDLED)
        return;
    if (handler && (code == RESTART_IF_UNHANDLED || !(handler->flags & LINUX_SA_RESTART))) {
        r->rax = (uint64_t)-linux_errno(EINTR);
        return;
    }
    self.restart_ip = r->rip;
    self.restart_call = task.call_number;
    call_restart();
}

/* ---- signals ---- */

enum source {
    FROM_SENDER,
    FROM_FAULT, /* it can be neither blocked nor ignored */
    FROM_TRACER /* it ends with the trace */
};

static void act_on(int number, const struct linux_siginfo *info, bool is_forced)
{
    ASSERT(number > 0 && number < (int)SIGNAL_COUNT);
    const bool is_blocked = task.mask & SIGNAL_BIT(number);
    if (is_blocked && !is_forced) {
        send_to_self(number, SIGNAL_DETAIL(info->pid, 0));
        return;
    }
    const struct linux_action action = signal_action_take(number);
    const uint64_t by_default = action.handler == (uint64_t)SIG_DFL ? SIGNAL_BIT(number) : 0;
    if (has_handler(&action) && !is_blocked) {
        restart_or_fail(&action);
        enter_or_fault(number, &action, info);
        if (self.mode == TRACE_STEP)
            notify((struct stop){.signal = SIGTRAP});
    } else if (by_default & SIGNALS_STOPPING) {
        host_act(HOST_STOP, number);
    } else if (is_forced || (by_default & ~SIGNALS_HARMLESS)) {
        signal_die(number);
    }
}

/* The tracer decides which signal the guest gets, if any. */
static void offer_signal(struct linux_siginfo info, enum source source)
{
    const int number = signal_from_linux(info.number);
    struct stop s = {number, .answered = number == SIGSTOP ? TRACE_WANTS_STOP : 0, .info = info};
    s.is_at_trap = source == FROM_FAULT && task.guest->fault_vector == VECTOR_TRAP;
    int chosen = stop(&s);
    if (chosen == NO_TRACER)
        chosen = source == FROM_TRACER ? 0 : number;
    if (s.info.number != signal_to_linux(chosen))
        s.info = (struct linux_siginfo){.number = signal_to_linux(chosen), .code = CODE_USER, .uid = getuid()};
    if (chosen)
        act_on(chosen, &s.info, source == FROM_FAULT && chosen == number);
}

static bool offer_pending_signal(void)
{
    uint64_t detail = 0;
    int number = shoal_signal_take(SIGNAL_BIT(SIGSTOP), DEADLINE_POLL, &detail);
    if (number <= 0)
        number = shoal_signal_take(~task.mask, DEADLINE_POLL, &detail);
    if (number > 0)
        offer_signal(signal_describe_linux(number, detail), FROM_SENDER);
    return number > 0;
}

/* Reports that the process has stopped or continued, or that the tracer has interrupted the thread. If the tracer lets
 * a thread of a stopped process run, the whole process continues, since that thread may need the runtime's others. */
static bool report_state(bool is_interrupted)
{
    const struct process_state state = signals_state();
    const int signal = (int)state.stop_signal;
    if (!self.is_attached || (state.stop_changes == self.stop_changes && !is_interrupted))
        return false;
    self.stop_changes = state.stop_changes;
    if (self.settings & TRACE_SEIZED)
        notify((struct stop){.signal = signal ? signal : SIGTRAP, .event = EVENT_STOP});
    else if (signal)
        stop(&(struct stop){signal, .answered = TRACE_WANTS_STOP});
    if (signal && self.is_attached && self.mode != TRACE_LISTEN && signals_state().stop_changes == self.stop_changes) {
        host_act(HOST_STOP, 0);
        self.stop_changes++;
    }
    return true;
}

/* Everything that is due before the guest runs again. */
static void settle(uint32_t requests)
{
    for (;;) {
        signal_control_of(task.ipc)->due = false;
        if (host()->is_summoned || requests || self.mode == TRACE_LISTEN)
            requests = check(self.mode == TRACE_LISTEN ? CHECK_AWAIT_NEWS : CHECK_NOW, NULL);
        if (report_state(requests & TRACE_WANTS_INTERRUPT) || self.mode == TRACE_LISTEN)
            continue;
        if (requests & TRACE_WANTS_STOP)
            offer_signal((struct linux_siginfo){.number = signal_to_linux(SIGSTOP)}, FROM_TRACER);
        else if (!offer_pending_signal())
            break;
    }
    restart_or_fail(NULL);
    signals_end_wait();
    task.is_watched = self.is_attached || self.restart_ip || inferior_call_is_pending();
}

void tracee_deliver(int interrupted)
{
    self.call = NO_CALL;
    if (interrupted)
        mark_interrupted(interrupted);
    settle(0);
}

/* After a debug trap. True: a watchpoint has caused it. The processor also reports addresses that are not enabled. */
static bool note_watchpoints(void)
{
    struct watchpoints *w = &self.watchpoints;
    const uint64_t status = watchpoints_of(task.ipc)->status;
    w->status = self.has_stepped || (task.guest->registers.rflags & FLAG_TRAP) ? STATUS_STEP : 0;
    for (unsigned slot = 0; slot < COUNT_OF(w->addresses); slot++) {
        if (!WATCH_IS_ENABLED(w->control, slot) || !(status >> slot & 1))
            continue;
        w->status |= 1u << slot;
        if (WATCH_KIND(w->control, slot) == WATCH_EXECUTE)
            task.guest->registers.rflags |= FLAG_RESUME;
    }
    if (w->status & STATUS_HITS)
        w->status &= status;
    return w->status & STATUS_HITS;
}

void tracee_deliver_fault(struct linux_siginfo info)
{
    const bool is_debug = task.guest->fault_vector == VECTOR_DEBUG, is_watched = is_debug && note_watchpoints();
    const struct thread_registers registers = task.guest->registers;
    self.call = NO_CALL;
    if (!self.is_attached && inferior_call_finish(&registers, &self.call)) {
        detach();
        settle(0);
        return;
    }
    if (is_watched && !(self.watchpoints.status & STATUS_STEP))
        info.code = CODE_WATCHPOINT;
    offer_signal(info, is_watched || (is_debug && self.has_stepped) ? FROM_TRACER : FROM_FAULT);
    settle(0);
}

/* ---- running the guest, and its calls ---- */

uint64_t tracee_run(void)
{
    struct thread_registers *r = &task.guest->registers;
    ASSERT(self.is_attached || self.mode == TRACE_DETACH); /* a step without a tracer would end the program */
    self.has_stepped = self.mode == TRACE_STEP && !(r->rflags & FLAG_TRAP);
    const uint64_t flag = self.has_stepped ? FLAG_TRAP : 0;
    r->rflags |= flag;
    volatile struct watchpoints *applied = watchpoints_of(task.ipc);
    *applied = self.watchpoints;
    applied->status = 0;
    const uint64_t reason = guest_continue();
    applied->control = 0;
    r->rflags &= ~flag;
    if (reason == GUEST_CALL)
        r->r11 &= ~flag;
    return reason;
}

long tracee_enter_call(void)
{
    struct thread_registers *r = &task.guest->registers;
    const bool restarts = r->rip == self.restart_ip;
    self.restart_ip = 0;
    self.call = (int)r->rax;
    r->rax = (uint64_t)-linux_errno(ENOSYS);
    report_call(PHASE_ENTRY);
    self.is_restarted = restarts && self.call == self.restart_call;
    host()->resumed_deadline = self.is_restarted ? self.deadline : 0;
    return self.call;
}

/* An interrupted connect has continued in the background. */
long tracee_complete_call(long value)
{
    enum { CALL_CONNECT = 42 };
    struct pollfd socket = {.fd = (int)task.guest->registers.rdi, .events = POLLOUT};
    int error;
    if (!self.is_restarted || self.call != CALL_CONNECT || (value != -EALREADY && value != -EISCONN))
        return value;
    if (poll(&socket, 1, -1) < 0 || getsockopt(socket.fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}))
        return -errno;
    return -error;
}

static void report_return(void)
{
    if (self.mode == TRACE_STEP)
        offer_signal((struct linux_siginfo){SIGTRAP, .code = CODE_BREAKPOINT, .address = task.guest->registers.rip},
                     FROM_TRACER);
    else
        report_call(PHASE_EXIT);
}

void tracee_leave_call(long value)
{
    host()->resumed_deadline = 0;
    if (value == -NO_RESULT)
        self.call = NO_CALL;
    if (value == -EINTR || value == -EINTR_ALWAYS)
        mark_interrupted((int)-value);
    else
        signals_end_wait();
    report_return();
    settle(0);
}

/* ---- the life of a thread ---- */

/* The kernel has summoned it if it was traced before exec. */
void tracee_begin_program(void)
{
    enum { CALL_EXECVE = 59 };
    uint32_t former = 0;
    __atomic_store_n(&host()->name, (uint64_t)task.name, __ATOMIC_SEQ_CST);
    if (!host()->is_summoned)
        return;
    const uint32_t requests = check(CHECK_AFTER_EXEC, &former);
    const bool traps = former && !(self.settings & (OPTION_FOR(EVENT_EXEC) | TRACE_SEIZED));
    self.call = CALL_EXECVE;
    if (former) {
        report_event(EVENT_EXEC, former);
        report_return();
    }
    if (traps)
        offer_signal((struct linux_siginfo){SIGTRAP, .code = CODE_USER, .pid = task.id, .uid = getuid()}, FROM_TRACER);
    settle(requests);
}

void tracee_before_exec(void)
{
    if (self.is_attached)
        (void)tracing_check(shoal_process_server(), DEADLINE_NEVER, (uint32_t)task.id, CHECK_BEFORE_EXEC, NULL, NULL,
                            NULL, NULL);
}

static enum ptrace_event event_of(uint64_t flags)
{
    if (flags & CLONE_VFORK)
        return EVENT_VFORK;
    return flags & CLONE_THREAD ? EVENT_CLONE : EVENT_FORK;
}

bool tracee_is_followed(uint64_t flags)
{
    return self.is_attached &&
           ((flags & CLONE_PTRACE) || (!(flags & CLONE_UNTRACED) && (self.settings & OPTION_FOR(event_of(flags)))));
}

static bool follow(pid_t creator, pid_t id)
{
    return tracing_follow(shoal_process_server(), DEADLINE_NEVER, (uint32_t)creator, (uint32_t)id) == E_OK;
}

/* A new process has a copy of its creator's state, which its first check corrects. */
bool tracee_begin(pid_t creator, bool is_followed)
{
    host()->name = (uint64_t)task.name;
    inferior_call_forget();
    self.is_attached = false;
    self.mode = TRACE_DETACH;
    self.settings = 0;
    self.watchpoints = (struct watchpoints){0};
    is_followed = is_followed && follow(creator, task.id);
    if (tracee_is_wanted())
        signal_control_of(task.ipc)->due = host()->is_summoned = true;
    return is_followed;
}

/* The tracer waits for a thread that it is told of, so that thread must be its tracee by then. */
void tracee_created(uint64_t flags, pid_t id)
{
    if (tracee_is_followed(flags) && ((flags & CLONE_THREAD) || follow(task.id, id)) && !(flags & CLONE_UNTRACED))
        report_event(event_of(flags), (uint64_t)id);
}

void tracee_vfork_done(uint64_t flags, pid_t id)
{
    if (!(flags & CLONE_UNTRACED))
        report_event(EVENT_VFORK_DONE, (uint64_t)id);
}

/* A tracer that attaches meanwhile either fails, or has summoned the thread before it looks. */
void tracee_ends(int wait_status, bool with_process)
{
    report_event(EVENT_EXIT, (uint64_t)wait_status);
    __atomic_store_n(&host()->name, 0, __ATOMIC_SEQ_CST);
    if (!with_process && (host()->is_traced || host()->is_summoned))
        (void)tracing_leave(shoal_process_server(), DEADLINE_NEVER, (uint32_t)task.id, (uint32_t)wait_status >> 8);
}
