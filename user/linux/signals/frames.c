/* Signal frames: entering the guest's handlers, returning from them, and the alternate stack. */
#include "frames.h"

#include <abi/paging.h>
#include <cpuid.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <signal.h>
#include <string.h>

#include "../ptrace/tracee.h"

#define RED_ZONE_BYTES    128
#define FLAG_DIRECTION    0x400u
#define USER_SEGMENTS     0x002b000000000033ull /* SS and CS, as Linux reports them */
#define LINUX_MINSIGSTKSZ 2048
#define LINUX_EINTR       4
#define SS_AUTODISARM     0x80000000u

/* ---- floating-point and vector registers ---- */

static uint32_t xsave_components; /* 0: the processor has only FXSAVE */

static uint32_t vector_bytes(void)
{
    static uint32_t bytes;
    uint32_t a, b, c, d;
    if (__atomic_load_n(&bytes, __ATOMIC_ACQUIRE))
        return bytes;
    __cpuid(1, a, b, c, d);
    b = LEGACY_BYTES;
    if (c & bit_OSXSAVE) {
        __asm__("xgetbv" : "=a"(xsave_components), "=d"(d) : "c"(0));
        __cpuid_count(0xd, 0, a, b, c, d);
    }
    __atomic_store_n(&bytes, b, __ATOMIC_RELEASE);
    return b;
}

void vectors_save(struct vectors *to)
{
    static const uint32_t end = XSAVE_END_MAGIC;
    if (xsave_components) {
        memset(&to->magic, 0, offsetof(struct vectors, extended) - offsetof(struct vectors, magic));
        __asm__ volatile("xsave64 (%0)" : : "r"(to), "a"(xsave_components), "d"(0) : "memory");
        to->present |= COMPONENT_SSE;
        to->enabled = xsave_components;
        to->bytes = vector_bytes();
        to->bytes_with_end = to->bytes + sizeof end;
        memcpy((char *)to + to->bytes, &end, sizeof end);
    } else {
        __asm__ volatile("fxsave64 (%0)" : : "r"(to) : "memory");
    }
    to->magic = xsave_components ? XSAVE_MAGIC : 0;
    memcpy(to->xmm, task.xmm, sizeof task.xmm);
}

/* The guest may have changed the area, and the processor faults on reserved bits. */
bool vectors_load(const struct vectors *from)
{
    alignas(64) struct vectors copy;
    if (!probe_copy(&copy, from, LEGACY_BYTES))
        return false;
    const uint32_t bytes = copy.magic == XSAVE_MAGIC ? vector_bytes() : LEGACY_BYTES;
    if (bytes > LEGACY_BYTES && !probe_copy(&copy.present, &from->present, bytes - LEGACY_BYTES))
        return false;
    copy.mxcsr &= 0xffff;
    if (bytes > LEGACY_BYTES) {
        copy.present &= xsave_components;
        memset(copy.reserved, 0, sizeof copy.reserved);
        __asm__ volatile("xrstor64 (%0)" : : "r"(&copy), "a"(xsave_components), "d"(0) : "memory");
    } else {
        __asm__ volatile("fxrstor64 (%0)" : : "r"(&copy) : "memory");
    }
    memcpy(task.xmm, copy.xmm, sizeof task.xmm);
    return true;
}

/* ---- the alternate stack ---- */

static bool is_on_alternate_stack(uint64_t sp)
{
    const struct alternate_stack *s = &task.alternate_stack;
    return !(s->flags & SS_AUTODISARM) && sp > s->low && sp - s->low <= s->bytes;
}

static struct alternate_stack describe_alternate_stack(uint64_t sp)
{
    struct alternate_stack s = task.alternate_stack;
    if (!s.bytes)
        s.flags |= SS_DISABLE;
    else if (is_on_alternate_stack(sp))
        s.flags |= SS_ONSTACK;
    return s;
}

static int set_alternate_stack(struct alternate_stack wanted, uint64_t sp)
{
    const uint32_t mode = wanted.flags & ~SS_AUTODISARM;
    if (is_on_alternate_stack(sp))
        return -EPERM;
    if (mode > SS_DISABLE)
        return -EINVAL;
    if (mode != SS_DISABLE && wanted.bytes < LINUX_MINSIGSTKSZ)
        return -ENOMEM;
    wanted.flags &= SS_AUTODISARM;
    task.alternate_stack = mode == SS_DISABLE ? (struct alternate_stack){0} : wanted;
    return 0;
}

LINUX_CALL(sigaltstack, const struct alternate_stack *stack, struct alternate_stack *before)
{
    const uint64_t sp = task.guest->registers.rsp;
    const struct alternate_stack old = describe_alternate_stack(sp);
    int error = 0;
    if (stack)
        error = set_alternate_stack(*IN(stack), sp);
    if (!error && before)
        *OUT(before) = old;
    return error;
}

/* ---- frames ---- */

#define DECLARE(name) uint64_t name;
#define COPY(name)    to->name = from->name;

/* Linux's ucontext_t. */
struct context {
    uint64_t flags, link;
    struct alternate_stack stack;
    FOR_EACH_REGISTER(DECLARE)
    uint64_t segments, error, vector, old_mask, fault_address;
    struct vectors *vectors;
    uint64_t reserved[8], mask;
};
enum { CONTEXT_HAS_XSAVE = 1 };

struct frame {
    uint64_t return_address;
    struct context context;
    struct linux_siginfo info;
};

static void context_save(struct context *to, const struct thread_registers *from, struct vectors *vectors)
{
    const uint64_t mask = signal_set_to_linux(task.mask_is_temporary ? task.mask_before_wait : task.mask);
    *to = (struct context){.flags = xsave_components ? CONTEXT_HAS_XSAVE : 0,
                           .stack = describe_alternate_stack(from->rsp),
                           .segments = USER_SEGMENTS,
                           .error = task.guest->fault_error,
                           .vector = task.guest->fault_vector,
                           .old_mask = mask,
                           .fault_address = task.guest->fault_address,
                           .vectors = vectors,
                           .mask = mask};
    FOR_EACH_REGISTER(COPY)
}

/* False: the stack has no room for the frame. Another thread can protect the stack at any time. */
static bool enter_handler(int number, const struct linux_action *action, const struct linux_siginfo *info)
{
    struct thread_registers *r = &task.guest->registers;
    const struct alternate_stack *alternate = &task.alternate_stack;
    const bool nested = is_on_alternate_stack(r->rsp);
    const bool switches = (action->flags & LINUX_SA_ONSTACK) && alternate->bytes && !nested;
    const uint64_t top = switches ? alternate->low + alternate->bytes : r->rsp - RED_ZONE_BYTES;
    const uint64_t vectors = (top - vector_bytes() - sizeof(uint32_t)) & ~63ull;
    const uint64_t at = ((vectors - sizeof(struct frame)) & ~15ull) - sizeof(uint64_t); /* as after a call */
    static const uint32_t mxcsr = MXCSR_DEFAULT;
    alignas(64) uint8_t saved[sizeof(struct vectors) + sizeof(uint32_t)];
    struct frame *frame = (struct frame *)at, draft;
    draft.return_address = action->restorer;
    draft.info = *info;
    context_save(&draft.context, r, (struct vectors *)vectors);
    vectors_save((struct vectors *)saved);
    if (((nested || switches) && at <= alternate->low) ||
        !probe_copy((void *)vectors, saved, vector_bytes() + sizeof(uint32_t)) ||
        !probe_copy(frame, &draft, sizeof draft))
        return false;
    if (tracing)
        trace_note("signal %d, code %d", info->number, info->code);
    __asm__ volatile("fninit; ldmxcsr %0" : : "m"(mxcsr));
    if (alternate->flags & SS_AUTODISARM)
        task.alternate_stack = (struct alternate_stack){0};
    r->rip = action->handler;
    r->rsp = at;
    r->rdi = (uint64_t)info->number;
    r->rsi = (uint64_t)&frame->info;
    r->rdx = (uint64_t)&frame->context;
    r->rax = 0;
    r->rflags &= ~(uint64_t)(FLAG_DIRECTION | FLAG_TRAP | FLAG_RESUME);
    task.mask_is_temporary = false;
    signals_set_mask(task.mask | signal_set_from_linux(action->mask) |
                     (action->flags & LINUX_SA_NODEFER ? 0 : SIGNAL_BIT(number)));
    return true;
}

/* Without room for a frame the process gets SIGSEGV, whose handler may have a stack of its own. */
void enter_or_fault(int number, const struct linux_action *action, const struct linux_siginfo *info)
{
    enum { CODE_KERNEL = 0x80 };
    if (enter_handler(number, action, info))
        return;
    const struct linux_action fault = signal_action_take(SIGSEGV);
    if (number == SIGSEGV || !has_handler(&fault) || (task.mask & SIGNAL_BIT(SIGSEGV)) ||
        !enter_handler(SIGSEGV, &fault, &(struct linux_siginfo){.number = SIGSEGV, .code = CODE_KERNEL}))
        signal_die(SIGSEGV);
}

/* Takes one signal. If another is pending, the kernel reports it at the next entry. */
void signals_deliver(int interrupted)
{
    struct thread_registers *r = &task.guest->registers;
    uint64_t detail = 0;
    signal_control_of(os_ipc_buffer())->due = false;
    if (tracee_is_wanted()) {
        tracee_deliver(interrupted);
        return;
    }
    const int number = shoal_signal_take(~task.mask, DEADLINE_POLL, &detail);
    const struct linux_action action = number > 0 ? signal_action_take(number) : (struct linux_action){0};
    if (interrupted && (!has_handler(&action) || (interrupted == EINTR && (action.flags & LINUX_SA_RESTART))))
        call_restart();
    else if (interrupted)
        r->rax = (uint64_t)-LINUX_EINTR;
    if (number > 0) {
        const struct linux_siginfo info = signal_describe_linux(number, detail);
        if (has_handler(&action)) {
            enter_or_fault(number, &action, &info);
            return;
        }
        /* It is traced, or another thread has just removed the handler. The kernel applies the default. */
        signal_trace_fatal(number, &action, &info);
        os_control(task.thread, OP_THREAD_SIGNAL, (uint64_t)number, detail, 0, 0);
    }
    signals_end_wait();
}

/* The first exception that has occurred and is not masked. */
static int float_code(bool of_x87)
{
    enum { DIVIDE = 3, OVERFLOW, UNDERFLOW, INEXACT, INVALID, EXCEPTIONS = 0x3f, MXCSR_MASK_SHIFT = 7 };
    static const uint8_t codes[] = {INVALID, UNDERFLOW, DIVIDE, OVERFLOW, UNDERFLOW, INEXACT};
    uint16_t status, control;
    uint32_t mxcsr;
    __asm__ volatile("fnstsw %0; fnstcw %1; stmxcsr %2" : "=m"(status), "=m"(control), "=m"(mxcsr));
    const uint32_t raised = (of_x87 ? status & ~(uint32_t)control : mxcsr & ~(mxcsr >> MXCSR_MASK_SHIFT)) & EXCEPTIONS;
    return raised ? codes[__builtin_ctz(raised)] : INVALID;
}

static struct linux_siginfo describe_fault(int number, const struct guest_state *g)
{
    enum { FIRST_CODE = 1, SECOND_CODE = 2, KERNEL = 0x80, VECTOR_DIVIDE = 0, VECTOR_PAGE = 14, VECTOR_X87 = 16 };
    struct linux_siginfo info = {.number = signal_to_linux(number), .code = KERNEL};
    if (g->fault_vector == VECTOR_PAGE) { /* SEGV_MAPERR; SEGV_ACCERR or BUS_ADRERR */
        const bool mapped =
            !os_control(os_process(), OP_PROCESS_PAGES, page_down(g->fault_address), PAGE_BYTES, PAGES_CHECK, 0).err;
        info.code = mapped ? SECOND_CODE : FIRST_CODE;
        info.address = g->fault_address;
    } else if (number == SIGILL || g->fault_vector == VECTOR_DEBUG) { /* ILL_ILLOPN, TRAP_TRACE */
        info.code = SECOND_CODE;
        info.address = g->registers.rip;
    } else if (number == SIGFPE) { /* FPE_INTDIV */
        info.code = g->fault_vector == VECTOR_DIVIDE ? FIRST_CODE : float_code(g->fault_vector == VECTOR_X87);
        info.address = g->registers.rip;
    } else if (number == SIGBUS) { /* BUS_ADRALN */
        info.code = FIRST_CODE;
    }
    return info;
}

/* Without a handler, the instruction faults again and the kernel ends the process. */
void signals_deliver_fault(void)
{
    const int number = (int)signal_of_fault(task.guest->fault_kind);
    const struct linux_siginfo info = describe_fault(number, task.guest);
    if (tracee_is_wanted()) {
        tracee_deliver_fault(info);
        return;
    }
    const struct linux_action action = signal_action_take(number);
    if (has_handler(&action))
        enter_or_fault(number, &action, &info);
    else
        signal_trace_fatal(number, &action, &info);
}

LINUX_CALL(rt_sigreturn, void)
{
    struct thread_registers *to = &task.guest->registers;
    struct context context, *from = &context; /* the handler has popped the return address */
    if (!probe_copy(from, (void *)to->rsp, sizeof *from) || (from->vectors && !vectors_load(from->vectors)))
        signal_die(SIGSEGV);
    FOR_EACH_REGISTER(COPY)
    (void)set_alternate_stack(from->stack, to->rsp);
    signals_set_mask(signal_set_from_linux(from->mask));
    return -NO_RESULT;
}
