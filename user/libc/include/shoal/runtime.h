/* What the runtime for Linux programs needs of the C library beyond POSIX. Not a stable interface of the SDK.
 * Functions that return an int return -1 and set errno on failure. Signal numbers run to 64, and sets use SIGNAL_BIT.
 */
#pragma once

#include <abi/posix.h>
#include <abi/signal.h>
#include <base/elf.h>
#include <signal.h>
#include <time.h>

int shoal_errno(err_t err); /* 0 for E_OK */
/* No descriptor from this one on is open. */
int shoal_fd_end(void);
uint32_t shoal_fd_kind(int fd); /* enum file_kind; 0: it is not open */

#define SHOAL_PIPE_BYTES 65536 /* what a pipe holds */

struct shoal_file_place {
    int fd;
    off_t *offset; /* is advanced; NULL: the file's own position */
};
/* These block, and return how much they wrote; an error only if that is nothing. The first reads a file that has a
 * position. For the second, one side must be a pipe, and `may_wait` applies to pipes. */
ssize_t shoal_copy(struct shoal_file_place from, struct shoal_file_place to, size_t bytes);
ssize_t shoal_splice(struct shoal_file_place from, struct shoal_file_place to, size_t bytes, bool may_wait);

uint64_t shoal_deadline_at(clockid_t clock, const struct timespec *time);
uint64_t shoal_deadline_after(const struct timespec *span);
/* os_futex_wait that a caught signal ends with E_INTERRUPTED. */
err_t shoal_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline);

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
/* Reads and checks the headers of an open Linux program. */
int shoal_linux_program(int fd, struct elf_linux *out);

/* Writes the text to the node's log, unless a program has done so since the process server started. */
#define SHOAL_UNSUPPORTED_BYTES 80
void shoal_log_unsupported(const char *text);
