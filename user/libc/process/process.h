/* Between the files of the C library that deal with processes, signals, threads and terminals. */
#pragma once

#include <abi/monitor.h>
#include <abi/posix.h>
#include <abi/signal.h>
#include <base/time_units.h>
#include <os/load.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <signal.h>
#include <sys/stat.h>

#include "files/files.h"

static inline uint64_t pages_up(uint64_t bytes)
{
    return (bytes + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1);
}

static inline struct timespec timespec_of_ns(uint64_t ns)
{
    return (struct timespec){.tv_sec = (time_t)(ns / NS_PER_S), .tv_nsec = (long)(ns % NS_PER_S)};
}

static inline bool timespec_valid(const struct timespec *time)
{
    return time->tv_nsec >= 0 && time->tv_nsec < (long)NS_PER_S;
}

/* --- time.c --- */
uint64_t deadline_after(const struct timespec *span);
/* The clock that a sleep or a timer on `clock` uses. Returns 0 or an errno value. */
int clock_for_waiting(clockid_t *clock);
/* How long to wait before a CPU clock is read again. 0: it is another kind of clock. */
uint64_t cpu_clock_pause(clockid_t clock, uint64_t left_ns);

/* --- blocking.c --- */
void signals_run_due(void);

/* Handlers do not run between these two. They nest, and cost no system call. */
static inline void signals_hold(void)
{
    signal_control_of(os_ipc_buffer())->held++;
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
}

/* signals_release, except that the caller must call signals_run_due if this returns true. */
static inline bool signals_release_only(void)
{
    volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
    return --control->held == 0 && control->due;
}

static inline void signals_release(void)
{
    if (signals_release_only())
        signals_run_due();
}

/* Returns the mask from before. */
static inline uint64_t signals_mask(uint64_t unblock, uint64_t block)
{
    return os_control(os_self()->handle, OP_THREAD_MASK, unblock, block, 0, 0).value;
}

extern __thread uint32_t handlers_run; /* of these bits, since blocking_end cleared it */
enum { HANDLER_RAN = 1, HANDLER_INTERRUPTS = 2 };
extern void (*cancellation_test)(void); /* NULL until a thread is cancelled */
struct process_state process_own_state(void);

/* --- signal.c --- */
#define USER_SIGNALS (~SIGNAL_BIT(SIGNAL_CANCEL))

static inline bool signal_is_valid(int number)
{
    return number > 0 && number < NSIG && number != SIGNAL_CANCEL;
}

/* Whether a successor has replaced the server of that handle. Blocks while there is none. */
bool process_server_has_restarted(handle_t used);
/* Only a signal to this process carries `reason`. */
int signal_send_value(pid_t to, int number, uint32_t reason, union sigval value);
/* After this process has sent a signal: it may be pending here, and a signalfd must be readable at once. */
void signal_sent(void);
void signal_catch_cancel(void (*handler)(int));
/* A new program keeps an ignored SIGCHLD, unless `reset`, but not its flags. `child`: HANDLE_NONE for this process. */
void signal_pass_child_options(handle_t child, bool reset);

/* --- owner.c: a lock in shared memory that ends with its holder. One at a time, and with signals held. --- */
void shared_lock(uint32_t *word);
void shared_unlock(uint32_t *word);

/* --- wait.c --- */
void child_describe(siginfo_t *info, uint32_t cause, uint32_t code);

/* --- limits.c --- */
extern struct ended_usage children_usage;
struct rusage;
void usage_fill(struct rusage *usage, const struct ended_usage *from);
struct process_usage process_own_usage(bool with_memory);
uint64_t limit_of(int resource); /* the soft one */
void limits_start(void);
void limits_save(struct inherited *to);
void limits_save_more(struct inherited_more *to);
void limits_apply(handle_t process);

/* --- heap.c --- */
/* May that much more be mapped? `needs_pages`: it is meant to be written, so the process will pay for it. */
bool memory_may_grow(uint64_t bytes, bool needs_pages);
bool data_may_grow(uint64_t bytes); /* only RLIMIT_DATA */

/* --- program.c: what exec and posix_spawn share --- */
struct descriptor {
    struct open_file *file;
    bool close_on_exec;
};

/* The descriptors that a new program starts from; each holds a reference. */
struct descriptors {
    struct descriptor *at;
    int count;
};
err_t descriptors_copy(struct descriptors *out, int at_least);
void descriptors_free(struct descriptors *d);

struct program_request {
    const char *path;
    char *const *arguments, *const *environment;
    bool check_mode; /* the file must have an execute bit */
};

struct program {
    struct load load;
    struct loaded loaded;
    char *strings;
    struct inherited *inherited;
    char directory[PATH_MAX_BYTES];
};
/* Follows #! lines and maps the program into a new Process on `budget`. Call program_free also after a failure. */
err_t program_load(struct program *p, const struct program_request *request, handle_t budget);
/* Fills in the startup slots that every program inherits. */
void program_pass_handles(struct program *p);
/* Grants the descriptors to `process` and writes the startup block. */
err_t program_finish(struct program *p, const struct descriptors *d, handle_t process);
void program_free(struct program *p);
int program_errno(err_t err);
/* Tries each directory of PATH until `attempt` returns something other than "not here". Both return an errno value. */
int program_search(const char *name, int (*attempt)(const char *path, void *context), void *context);
/* Makes a program of the boot bundle the image, which starts in place of the one that was asked for. */
err_t program_open_helper(struct load *load, const char *path);

/* --- linux_program.c --- */
/* E_LINUX_PROGRAM: it is one, and nothing keeps it from starting. E_OK: it is none. */
#define E_LINUX_PROGRAM E_WRONG_TYPE
err_t linux_program_check_file(handle_t file, uint64_t bytes);
err_t linux_program_check_image(const void *image, uint64_t bytes);
/* Makes the runtime the image. Its first argument must be the path of the Linux program. */
err_t linux_runtime_open(struct load *load);

/* --- fork.c --- */
struct new_child {
    uint64_t startup_id; /* for startup.process_id */
    uint32_t pid;
    handle_t budget, self;
};
extern uint64_t fork_count; /* calls of fork so far, those of ancestors included */
/* Starts it. The server may restart meanwhile: after an error the child has never run. */
err_t child_attach(const struct new_child *child, handle_t process, handle_t thread);
err_t child_create(struct new_child *out);
void child_close(const struct new_child *child);

/* --- job_control.c --- */
/* Makes the terminal the controlling one of the session that this process leads. */
err_t terminal_acquire(handle_t terminal);
/* VMIN and VTIME: a read waits for this many bytes, unless the input pauses for that long after the first. */
struct terminal_minimum {
    size_t bytes;
    int pause_ms; /* -1: no limit */
};
/* E_OK: read now. E_TIMED_OUT: return 0 bytes. E_INTERRUPTED: the process was in the background. *minimum_out stays
 * unchanged if the read has no minimum. */
err_t terminal_before_read(struct open_file *file, int fd, struct terminal_minimum *minimum_out);
struct terminal_state;
err_t terminal_query(handle_t terminal, struct terminal_state *out);
/* Before changing a terminal: a background process stops with SIGTTOU. */
err_t terminal_await_foreground(handle_t terminal, struct terminal_state *state);
int terminal_result(err_t err);

/* --- linked only if the program uses them --- */
err_t shared_maps_flush(void) __attribute__((weak));
void poll_thread_ended(void) __attribute__((weak));
void marks_forked(bool borrows) __attribute__((weak));
void timers_forked(void) __attribute__((weak));
union sigval timer_value(timer_t id) __attribute__((weak));
void signalfds_forked(void) __attribute__((weak));
void signalfds_update(void) __attribute__((weak));
void signalfd_free(struct signal_file *signals) __attribute__((weak));
/* Between blocking_begin and blocking_end. */
err_t signalfd_read(struct open_file *file, void *to, size_t bytes, uint32_t *count_out) __attribute__((weak));
void pthreads_forked(void) __attribute__((weak));
void shared_maps_forked(void) __attribute__((weak));
