/* The runtime for Linux programs: an SDK program that loads the Linux program (the guest) into its own process and
 * translates the guest's system calls, faults and signals to the C library's.
 *
 * Rules:
 * - A call is one LINUX_CALL function. It returns its result, or the negated errno value of *this* C library.
 * - Every guest pointer passes through readable(), writable() or guest_string() before it is used. These, and
 *   call_fail(), do not return on failure, so a call checks its arguments before it acquires anything.
 * - The C library's signal handlers never run. A caught signal makes a blocking function fail with EINTR, and
 *   signals_deliver() then enters the guest's handler or restarts the call.
 * - The runtime may use XMM registers, which guest_run() saves, but no AVX or x87 instructions. */
#pragma once

#include <abi/guest.h>
#include <base/time_units.h>
#include <errno.h>
#include <setjmp.h>
#include <shoal/runtime.h>
#include <stddef.h>
#include <sys/types.h>
#include <time.h>

#define COUNT_OF(array)      (sizeof(array) / sizeof((array)[0]))
#define USER_END             0x00007ffffffff000ull
#define PATH_BYTES           1024
#define TASK_NAME_BYTES      16
#define TICKS_PER_S          100 /* of clock_t */
#define DESCRIPTOR_DIRECTORY "/dev/fd/"

static inline uint64_t page_down(uint64_t address)
{
    return address & ~(PAGE_BYTES - 1);
}

static inline uint64_t page_up(uint64_t address)
{
    return page_down(address + PAGE_BYTES - 1);
}

/* ---- calls.c ---- */

struct call {
    void (*function)(void);
    const char *parameters; /* as declared; `trace` formats the arguments by them */
};

#define LINUX_CALL(name, ...)                                                                                          \
    static long linux_##name(__VA_ARGS__);                                                                             \
    const struct call call_##name = {(void (*)(void))linux_##name, #__VA_ARGS__};                                      \
    static long linux_##name(__VA_ARGS__)

/* Results beside errno values. */
enum {
    EINTR_ALWAYS = 512, /* EINTR even after a handler with SA_RESTART */
    NO_RESULT = 513     /* the call has set all registers itself */
};

/* From the C library's convention to a call's. */
static inline long result(long value)
{
    return value == -1 ? -errno : value;
}

static inline long never_restarted(long value)
{
    return value == -EINTR ? -EINTR_ALWAYS : value;
}

/* Ends the current call with an errno value. */
_Noreturn void call_fail(int error);
/* Makes the guest repeat the current call. */
void call_restart(void);
/* Logs, once, that the current call does not support `value` as its `what`. Returns -error. */
long unsupported(int error, const char *what, unsigned long value);
/* option_names.c. False: the call takes no named options, or this one is unknown. Only socket options have a level. */
#define OPTION_NAME_BYTES 40
bool option_name(const char *call, int level, int number, char name[OPTION_NAME_BYTES]);
uint64_t guest_continue(void); /* until its next enum guest_stop */
/* Runs the guest on this thread. */
_Noreturn void calls_serve(void);

/* ---- threads.c ---- */

struct alternate_stack {
    uint64_t low;
    uint32_t flags;
    uint64_t bytes;
};

/* A thread of the guest. */
struct task {
    alignas(16) uint8_t xmm[256];
    struct ipc_buffer *ipc;
    struct guest_state *guest; /* in the IPC buffer */
    jmp_buf call_failed;
    long call_number;
    pid_t id;
    handle_t thread;
    uint64_t mask;             /* of signals, with this system's numbers */
    uint64_t mask_before_wait; /* valid if `mask_is_temporary` */
    bool mask_is_temporary;
    bool is_watched;   /* its calls go through tracee.c */
    bool is_companion; /* see companion.c */
    struct alternate_stack alternate_stack;
    uint32_t *clear_id; /* zeroed and woken when the thread ends */
    int policy;         /* of scheduling, with Linux's number */
    char name[TASK_NAME_BYTES];
    struct task *next;
};

extern __thread struct task task;

/* Guards the runtime's tables. fork holds it, and nothing that waits for the guest may run under it. */
void runtime_lock(void);
void runtime_unlock(void);
extern struct task *tasks; /* under the lock */

void task_begin_first(const char *name);
void task_forked(void);
struct task *task_find(pid_t id); /* under the lock; 0: the caller */

struct clone_request {
    unsigned long flags;
    uint64_t stack, tls;
    pid_t *parent_id, *child_id;
};
enum {
    CLONE_EXIT_SIGNAL = 0xff,
    CLONE_VM = 0x100,
    CLONE_FS = 0x200,
    CLONE_FILES = 0x400,
    CLONE_SIGHAND = 0x800,
    CLONE_PIDFD = 0x1000,
    CLONE_PTRACE = 0x2000,
    CLONE_VFORK = 0x4000,
    CLONE_THREAD = 0x10000,
    CLONE_SYSVSEM = 0x40000,
    CLONE_SETTLS = 0x80000,
    CLONE_PARENT_SETTID = 0x100000,
    CLONE_CHILD_CLEARTID = 0x200000,
    CLONE_DETACHED = 0x400000,
    CLONE_UNTRACED = 0x800000,
    CLONE_CHILD_SETTID = 0x1000000
};
long task_create(const struct clone_request *request);
/* In the new thread or process: applies the stack, thread pointer and id addresses. */
void task_apply(const struct clone_request *request);
void task_clear_id(void); /* when the thread ends */

/* ---- companion.c ---- */

long companion_create(const struct clone_request *request);
void companion_forget(void);
void companion_refuse(void); /* ends the current call if a companion has made it */
_Noreturn void companion_exit(int status);
bool is_companion(pid_t pid);
long companion_wait(int *status_out, bool blocks); /* as wait4 */

/* ---- pointers.c ---- */

bool can_read(const void *at, size_t bytes);
bool can_write(void *at, size_t bytes);
/* Copies at least 64 bytes. False: it met a fault. */
bool probe_copy(void *to, const void *from, size_t bytes);
/* Reads a structure that grows with Linux's versions. False: it sets a field beyond the `known` bytes. */
bool read_extensible(void *to, size_t known, const void *from, size_t bytes);
/* These return their argument, or end the call with EFAULT. */
void *readable(const void *at, size_t bytes);
void *writable(void *at, size_t bytes);
const char *guest_string(const char *at);
bool is_guest_string(const char *at);
#define IN(pointer)           ((typeof(pointer))readable(pointer, sizeof *(pointer)))
#define OUT(pointer)          ((typeof(pointer))writable(pointer, sizeof *(pointer)))
#define IN_OPTIONAL(pointer)  ((pointer) ? IN(pointer) : NULL)
#define OUT_OPTIONAL(pointer) ((pointer) ? OUT(pointer) : NULL)
struct iovec;
struct iovec *guest_pieces(const struct iovec *pieces, long count, bool for_writing);
void pointers_begin_thread(void);
/* After every call that can unmap or protect the guest's pages. Returns its argument. */
long pointers_remapped(long value);

/* ---- numbers.c ---- */

int linux_errno(int error);
const char *errno_name(int error);

/* A table of these ends with {0}. */
struct flag_pair {
    unsigned linux, native;
};
/* Ends the call with EINVAL if a flag is not in the table. */
int flags_from_linux(const struct flag_pair *table, unsigned flags);
int flags_to_linux(const struct flag_pair *table, unsigned flags);
enum { LINUX_O_NONBLOCK = 0x800, LINUX_O_CLOEXEC = 0x80000 };
/* The O_NONBLOCK and O_CLOEXEC of a call that creates a descriptor. */
int descriptor_flags(int flags);

/* Signal numbers are 1 to 64 on both sides. Others are returned unchanged. */
int signal_from_linux(int number);
int signal_to_linux(int number);
uint64_t signal_set_from_linux(uint64_t set);
uint64_t signal_set_to_linux(uint64_t set);

/* ---- load.c ---- */

/* The guest's memory, as /proc describes it. */
struct layout {
    char path[PATH_BYTES];
    uint64_t start, end; /* of the program's segments */
    uint64_t entry;
    uint64_t stack_low, stack_high, first_stack_pointer;
    const char *arguments, *environment, *strings_end;
    const uint64_t *auxiliary;
    size_t auxiliary_bytes;
};
extern struct layout layout;
void proc_begin(void);   /* before the first path is resolved */
void proc_publish(void); /* tells monitors where the layout's parts are */

/* ---- memory.c, vdso.c ---- */

void break_begin(uint64_t address);
extern const char program_start[], program_end[]; /* of the runtime's image */
bool meets_runtime_area(uint64_t at, uint64_t bytes);
const void *vdso_image(void);
void vdso_refresh(void);

/* ---- signals.c, frames.c ---- */

struct linux_action {
    uint64_t handler, flags, restorer, mask;
};
enum {
    LINUX_SA_NOCLDSTOP = 1,
    LINUX_SA_NOCLDWAIT = 2,
    LINUX_SA_SIGINFO = 4,
    LINUX_SA_RESTORER = 0x04000000,
    LINUX_SA_ONSTACK = 0x08000000,
    LINUX_SA_RESTART = 0x10000000,
    LINUX_SA_NODEFER = 0x40000000
};
#define LINUX_SA_RESETHAND 0x80000000u

struct linux_siginfo {
    int number, error, code;
    union {
        struct {
            int pid;      /* or a timer's id */
            unsigned uid; /* or a timer's overrun count */
            union {
                uint64_t value;
                int status;
            };
        };
        struct {
            long band;
            int fd;
        } poll;
        uint64_t address;
        uint8_t padding[112];
    };
};
static_assert(sizeof(struct linux_siginfo) == 128, "siginfo_t");

/* sigio.c: the reason of a signal that F_SETSIG has chosen, and what its value means. */
enum { SIGNAL_OWN_INPUT = SIGNAL_OWN_REASONS - 1 };
struct linux_siginfo sigio_describe(int number, uint64_t value);

/* By their default actions. */
#define SIGNALS_HARMLESS                                                                                               \
    (SIGNAL_BIT(SIGCHLD) | SIGNAL_BIT(SIGURG) | SIGNAL_BIT(SIGWINCH) | SIGNAL_BIT(SIGCONT) | SIGNAL_BIT(SIGNAL_CANCEL))
#define SIGNALS_STOPPING (SIGNAL_BIT(SIGSTOP) | SIGNAL_BIT(SIGTSTP) | SIGNAL_BIT(SIGTTIN) | SIGNAL_BIT(SIGTTOU))

struct process_state signals_state(void);
void signals_begin(void);
void signals_clear_handlers(void); /* in a process with one thread */
/* For a signal without a handler. If it was caught only for `trace`, prints it and leaves the next one to the kernel.
 */
void signal_trace_fatal(int number, const struct linux_action *action, const struct linux_siginfo *info);
uint64_t signals_with_action(bool ignored); /* or else those that have a handler */
uint64_t guest_signal_set(const uint64_t *linux_set, size_t set_bytes);
void signals_set_mask(uint64_t mask);
/* For calls that wait with a mask of their own; NULL: none. The old mask returns after the call and its handler. */
void signals_mask_while_waiting(const uint64_t *linux_set, size_t set_bytes);
void signals_end_wait(void);
/* The action for a signal that is being delivered. Applies SA_RESETHAND. */
struct linux_action signal_action_take(int number);
struct linux_siginfo signal_describe_linux(int number, uint64_t detail);
struct linux_siginfo siginfo_to_linux(const siginfo_t *info);
_Noreturn void signal_die(int number);
/* Enters the handlers of pending signals. `interrupted`: EINTR or EINTR_ALWAYS if a call ended so, or else 0. */
void signals_deliver(int interrupted);
void signals_deliver_fault(void);

/* ---- vfork.c, processes.c, time.c, system.c ---- */

/* Forks under the runtime's lock. The parent of a vfork blocks until the child has called exec or has ended. */
pid_t fork_and_wait(uint64_t clone_flags);
void vfork_child_exits(void);
void vfork_forget(void);
_Noreturn void process_exit(int status);
/* End the call with EINVAL if the clock or the time is invalid. */
clockid_t clock_from_linux(int clock);
const struct timespec *guest_timespec(const struct timespec *time); /* NULL stays NULL */
struct linux_sigevent {
    uint64_t value;
    int number, notify;
    pid_t thread;
};
enum { LINUX_SIGEV_SIGNAL = 0, LINUX_SIGEV_NONE = 1, LINUX_SIGEV_THREAD = 2, LINUX_SIGEV_THREAD_ID = 4 };
struct sigevent sigevent_from_linux(const struct linux_sigevent *event);
id_t process_of_thread(pid_t thread); /* 0 for a thread of this process, and else `thread` */

/* ---- trace.c ---- */

extern bool tracing;
void trace_begin(void);
bool trace_owns(int fd);
void trace_call(const char *name, const struct call *call, const struct thread_registers *arguments, const long *value);
void trace_note(const char *format, ...) __attribute__((format(printf, 1, 2)));
