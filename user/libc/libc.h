/* Between the files of the C library's system layer. */
#pragma once

#include <abi/file.h>
#include <abi/types.h>
#include <os/sync.h>
#include <stdint.h>
#include <sys/types.h>

#include "files/io/lent_file.h"
#include "files/io/pipe_end.h"
#include "files/io/position.h"
#include "net/viewer.h"

#define FDS_MAX        65536 /* as many as a process can have handles */
#define PATH_MAX_BYTES 1024
/* A relative path has the same limit as an absolute one, so servers take longer paths than programs can name. */
#define ABSOLUTE_BYTES 2040

/* One lock for the library's small tables. Signal handlers wait until it is released, and fork takes it. Nothing that
 * blocks or allocates may be called under it. */
void libc_lock(void);
void libc_unlock(void);

/* --- errors --- */
/* Results of the library's own. No message carries them, and a program sees ELOOP for both. */
#define E_LOOP       ((err_t)0xff00) /* links, interpreters or epoll instances nest too deeply */
#define E_FINAL_LINK ((err_t)0xff01) /* the path ends in a symbolic link that the call does not follow */
int libc_errno(err_t err);
void libc_print_error(const char *what, const char *cause); /* a line on standard error, after the program's name */
/* Sets errno and returns -1; 0 when err is E_OK. */
int libc_result(err_t err);

/* --- descriptors: several may share one open file, which is an Endpoint of the file service with its own position ---
 */
struct open_file {
    uint32_t refs;
    handle_t handle;
    uint32_t kind;            /* enum file_kind; 0: inherited, not asked yet */
    int flags;                /* O_ACCMODE | O_APPEND | O_NONBLOCK */
    struct known_file *known; /* if it began without a handle; see known_paths.h */
    uint32_t device;          /* enum file_device; 0: not known */
    bool uncommitted;         /* written since the last sync */
    bool lost_input;          /* what was read ahead could not be given back, so its position is wrong */
    bool owes_error;          /* a call has returned a count in place of `write_error` */
    err_t write_error;        /* of its last write, if it is a regular file */
    bool short_input;         /* a socket whose last message would have fitted inline */
    bool is_large;            /* see direct_read_credit */
    uint32_t read_in_a_row;   /* bytes since anything else was done with it */
    int32_t direct_credit;    /* see direct_read_credit */
    int32_t standing_pause;   /* see direct_read_ask */
    uint64_t serial;          /* unique in the process */
    struct file_position position;
    struct file_loan loan;
    struct signal_file *signals; /* if it is a signalfd */
    struct read_ahead *ahead;
    struct epoll *epoll;     /* if it is an epoll instance */
    struct pipe_end ends[2]; /* of a pipe or socket: its input and its output */
    struct viewer viewer;
    uint32_t protocol;               /* of a socket, plus 1; 0: not asked yet */
    struct partial_datagram *unsent; /* what MSG_MORE has held back */
};

void fd_start(void);
/* No descriptor from this one on is open. */
int fd_end(void);
bool fd_available(void);
/* A held reference, to be given back with file_release; NULL with errno EBADF. */
struct open_file *file_of(int fd);
/* The same, but O_PATH gives EBADF too. */
struct open_file *file_for_io(int fd);
/* As file_of, but a read-ahead goes on and a held position stays. */
struct open_file *file_for_reading(int fd);
void file_release(struct open_file *file);
/* Whether it is known to be one without a message. */
bool libc_fd_is_regular(int fd);
/* As shoal_fd_handle, for a caller that passes the handle to no other process. */
handle_t libc_fd_handle(int fd);
/* Blocks. Before fork, and afterwards in the child: no open file is private any more. */
err_t libc_fd_share_all(void); /* E_FULL, E_NO_MEMORY: a known file got no handle */
void libc_fd_leave_root(void); /* known files need their root */
void libc_fd_forked(void);
/* A descriptor for a new open file, at least `lowest`; takes the handle over, also on failure (-1 and errno). */
int fd_open(handle_t handle, uint32_t kind, int flags, int lowest);
/* The same for a known file, which it takes over. */
int fd_open_known(struct known_file *known, int flags);
uint32_t file_kind(struct open_file *file);
bool fd_closes_on_exec(int fd);
void fd_set_close_on_exec(int fd, bool on);
/* For O_NONBLOCK: E_OK if `events` (POLL_*) hold now, else E_AGAIN. */
err_t file_ready(struct open_file *file, uint32_t events);
/* Blocks until they may hold. Between blocking_begin and blocking_end. */
err_t file_await(struct open_file *file, uint32_t events);

/* --- read-ahead --- */
/* Serves a read at the file's own position, as far as it can. Unless *complete_out, the caller reads the rest. */
err_t read_ahead_take(struct open_file *file, void *to, size_t bytes, size_t *done_out, bool *complete_out);
/* Gives back what was read ahead. */
void read_ahead_end(struct open_file *file);
void read_ahead_end_all(void);
/* The same before exit or exec. E_IO: this process has lost input at some time. */
err_t read_ahead_finish(void);

/* --- paths --- */
void path_start(void);
handle_t libc_names(void);
/* The Endpoint behind /svc/NAME; the caller's. */
err_t libc_service(const char *name, handle_t *handle_out);

/* --- time --- */
uint64_t deadline_of(clockid_t clock, const struct timespec *until);

/* --- signals --- */
void signal_raise_pipe(void);
/* Around a POSIX call that may block: `do { blocking_begin(); err = ...; } while (blocking_end(err));`. In between, a
 * caught signal ends waits with E_INTERRUPTED. Its handler runs in blocking_end, which returns whether to restart the
 * call. Both are cancellation points. */
void blocking_begin(void);
bool blocking_end(err_t err);
/* Did the last blocking_end run a handler? For calls that SA_RESTART does not restart. */
bool blocking_was_handled(void);

/* --- processes --- */
/* The process service of this node; the handle stays libc's. */
handle_t libc_process_server(void);

/* --- threads --- */
void libc_thread_start(void);
/* The lock of the environment, the time zone, the random number generators and the exit handlers. It nests, signal
 * handlers wait until it is released, and fork takes it. */
void library_state_lock(void);
void library_state_unlock(void);

/* --- memory that never comes from a program's own malloc, and may be taken in a signal handler --- */
void *libc_malloc(size_t bytes);
void libc_free(void *block);

/* --- streams --- */
/* Blocks. Writes what is buffered, and gives unread input back to files. */
void streams_exiting(void);
/* In a new child: releases the locks that other threads held. */
void streams_forked(void);
/* Releases the locks of the calls that a cancellation has interrupted. */
void streams_thread_ending(void);
