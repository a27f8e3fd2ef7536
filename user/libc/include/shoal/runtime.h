/* What the runtime for Linux programs needs of the C library beyond POSIX. Not a stable interface of the SDK.
 * Functions that return an int return -1 and set errno on failure. Signal numbers run to 64, and sets use SIGNAL_BIT.
 */
#pragma once

#include <abi/monitor.h>
#include <abi/posix.h>
#include <abi/signal.h>
#include <base/elf.h>
#include <signal.h>
#include <time.h>

int shoal_errno(err_t err); /* 0 for E_OK */
/* No descriptor from this one on is open. */
int shoal_fd_end(void);
/* close, for a call that cannot return its error. Lost writes then fail the exit. */
void shoal_fd_discard(int fd);
uint32_t shoal_fd_kind(int fd); /* enum file_kind; 0: it is not open */
/* The absolute path of `path` in `directory`, with links resolved. `absolute` has PATH_MAX bytes. */
int shoal_path_at(int directory, const char *path, char *absolute);

uint64_t shoal_deadline_at(clockid_t clock, const struct timespec *time);
uint64_t shoal_deadline_after(const struct timespec *span);
/* os_futex_wait that a caught signal ends with E_INTERRUPTED. */
err_t shoal_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline);

/* fork for a caller that waits until the child has called exec or has ended. The child gets a copy of this library's
 * data and heap and of the calling stack. It borrows all other anonymous memory; see abi/clone.h. */
pid_t shoal_fork_borrowing(void);

/* A detached thread that starts with all signals blocked, and is no pthread. */
int shoal_thread_start(void (*entry)(void *), void *argument);
_Noreturn void shoal_thread_exit(void);
/* The calling thread's id as an owner of locks (abi/held_locks.h). No other thread of the node has it. */
uint32_t shoal_thread_id(void);
/* Does now what the end of the calling thread would do to its locks, and forgets their list. */
void shoal_release_held_locks(void);

/* Returns the action from before. */
struct sigaction shoal_signal_action(int number, const struct sigaction *action);
int shoal_signal_send(pid_t which, int number, uint64_t detail);
int shoal_signal_thread(handle_t thread, int number, uint64_t detail);
/* The same with the detail's extension; see abi/signal.h. */
int shoal_signal_send_extended(pid_t which, int number, uint64_t detail, uint32_t extension);
int shoal_signal_thread_extended(handle_t thread, int number, uint64_t detail, uint32_t extension);
/* Those that the calling thread blocks. */
uint64_t shoal_signals_pending(void);
int shoal_signalfd(int fd, uint64_t set, int flags);
bool shoal_is_signalfd(int fd);
/* Blocks until a signal of `set` is pending, removes it and returns its number. */
int shoal_signal_take(uint64_t set, uint64_t deadline, uint64_t *detail_out);
void shoal_signal_describe(siginfo_t *info, int number, uint64_t detail);
/* timer_create for a signal that goes to `thread`; HANDLE_NONE: to the process. */
int shoal_timer_create(clockid_t clock, const struct sigevent *event, handle_t thread, timer_t *id_out);

/* What this process inherited, and passes on to the programs that it starts. */
struct inherited_user *shoal_inherited_user(void);
struct inherited_more *shoal_inherited_more(void);
/* Where the library keeps these, for PROCESS_PARTS_VA. */
struct process_span shoal_limits_span(void);
struct process_span shoal_directory_span(void);
int shoal_process_details(pid_t pid, struct process_details *out);
/* Returns the value from before. `value` NULL: it stays. */
int shoal_process_option(enum process_option option, const int *value);
/* waitid for P_ALL, P_PID and P_PGID, and for P_PIDFD. `usage` may be NULL. */
struct rusage;
int shoal_waitid(int type, id_t id, siginfo_t *info, int options, struct rusage *usage);
int shoal_wait_pidfd(int fd, siginfo_t *info, int options, struct rusage *usage);
handle_t shoal_process_server(void);
/* Of a System V set, whatever its mode. */
int shoal_semaphore_count(int id);
/* Reads and checks the headers of an open Linux program. */
int shoal_linux_program(int fd, struct elf_linux *out);

/* Writes the text to the node's log, unless a program has done so since the process server started. */
#define SHOAL_UNSUPPORTED_BYTES 80
void shoal_log_unsupported(const char *text);
