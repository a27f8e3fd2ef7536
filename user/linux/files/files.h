/* Between the runtime's files that deal with paths and descriptors. */
#pragma once

#include <dirent.h>
#include <shoal/runtime_files.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include "../linux.h"

#define LINUX_O_DIRECT 0x4000

enum {
    LINUX_AT_FDCWD = -100,
    LINUX_AT_SYMLINK_NOFOLLOW = 0x100,
    LINUX_AT_REMOVEDIR = 0x200,
    LINUX_AT_EACCESS = 0x200,
    LINUX_AT_SYMLINK_FOLLOW = 0x400,
    LINUX_AT_NO_AUTOMOUNT = 0x800,
    LINUX_AT_EMPTY_PATH = 0x1000
};

#define PROC_PATH_BYTES 96
static_assert(sizeof((struct inherited_more){0}.proc_directory) == PROC_PATH_BYTES, "it holds a canonical path");

/* ---- paths.c ---- */

/* What a directory descriptor and a path name: an open file, or else a path. */
struct place {
    int fd; /* -1: none */
    int directory;
    const char *path;
};
/* `flags`: LINUX_AT_EMPTY_PATH and LINUX_AT_SYMLINK_NOFOLLOW count. */
struct place place_at(int directory, const char *path, unsigned flags);
int open_flags_from_linux(unsigned flags);
int open_flags_to_linux(int flags);
long open_at(int directory, const char *path, int native, mode_t mode); /* the call, with this C library's flags */

/* ---- status.c ---- */

long status_of_descriptor(int fd, struct stat *status);

/* ---- descriptors.c ---- */

/* What the runtime knows about a descriptor and the C library does not. dup copies the first four fields. */
struct note {
    enum { NOTE_PLAIN, NOTE_DIRECTORY, NOTE_PROC_DIRECTORY, NOTE_PROC_FILE, NOTE_PROC_MEMORY, NOTE_NETLINK } kind;
    char proc[PROC_PATH_BYTES];
    int proc_access; /* O_ACCMODE */
    struct noted_memory {
        pid_t pid;
        uint64_t program;
    } memory;
    bool signals_input; /* O_ASYNC */
    pid_t input_owner;
    int input_signal; /* F_SETSIG, with Linux's number */
    DIR *directory;
    struct dirent *unread; /* did not fit the guest's buffer */
    long position;
};
struct note *note_of(int fd);                    /* NULL: it has none */
struct note *note_add(int fd, struct note note); /* or the one it has; NULL: out of memory */
pid_t note_input_owner(int fd, int *signal_out); /* 0 unless it signals input */
/* A new handle to the open file, which the guest cannot close. HANDLE_NONE: no room. */
handle_t descriptor_handle(int fd);
/* F_DUPFD_CLOEXEC and close, with the note. They return a call's result. */
long descriptor_copy(int fd, int lowest);
long descriptor_close(int fd);

/* ---- signalfd.c, sigio.c ---- */

/* After a read that gave `bytes`: translates what came from a signalfd. Returns `bytes`. */
long signalfd_translate(int fd, void *data, long bytes);
long sigio_enable(int fd, bool on);
long sigio_set_owner(int fd, pid_t owner);
long sigio_set_signal(int fd, int signal);
void sigio_forked(void);

/* ---- aio.c ---- */

#define AIO_EVENTS_MAX 65536 /* of all contexts of a process */
unsigned aio_reserved_events(void);
void aio_forked(void);

/* ---- directories.c ---- */

/* Returns the position, or a negated errno value. */
long directory_seek(struct note *note, off_t offset, int whence);

/* ---- proc.c, nodes.c. `path` is canonical. The functions that return a number return a call's result. ---- */

/* While paths into /proc are refused, the first one makes it PROC_WAS_NEEDED. */
extern __thread enum proc_use { PROC_ALLOWED, PROC_REFUSED, PROC_WAS_NEEDED } proc_use;
long proc_refresh(int fd, const struct note *note); /* makes the text of an open file again */
/* After libc has refused a write with EBADF, and after it has read nothing. `offset` -1: the file's position. */
long proc_write(int fd, const struct iovec *pieces, int count, off_t offset);
long proc_read_at_end(int fd, const struct iovec *pieces, int count, off_t offset);
/* The entry at or after *position, which starts at 0 and is moved on. False, with errno 0, after the last. */
bool proc_list(const char *path, long *position, struct dirent *entry);

/* ---- system.c ---- */

#define LINUX_RELEASE "6.1.0-shoal"
struct machine {
    uint64_t total_bytes, free_bytes, idle_ns;
    uint64_t boot_id[2];
};
struct machine machine_now(void);

/* --- interfaces.c --- */
bool is_interface_request(unsigned request);
long interface_request(unsigned request, void *argument);
