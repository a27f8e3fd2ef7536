/* Between the files of the C library that deal with paths and file attributes. */
#pragma once

#include <errno.h>

#include "files/paths/route.h"

struct flock;

static inline int libc_fail(int error)
{
    errno = error;
    return -1;
}

/* --- mounts.c --- */
/* The name space of the node that the process runs on; the handle stays libc's. */
handle_t mount_local_names(void);

/* --- dir.c --- */
/* Blocks. Lists an open directory without a descriptor. */
err_t directory_visit(handle_t directory, void (*visit)(const char *name, void *context), void *context);

/* --- cwd.c --- */
void cwd_start(void);
/* Blocks. The working directory's present path; after an error, its last known one. E_NO_ENTRY: it was removed. With
 * a deadline, a directory that is not open yet stays so. */
err_t cwd_name(uint64_t deadline, char absolute[PATH_MAX_BYTES]);
/* A handle to it that the caller closes, or HANDLE_NONE if it is not open. */
handle_t cwd_duplicate(void);
/* Asks no server. Returns `absolute`. */
char *cwd_last_name(char absolute[PATH_MAX_BYTES]);
/* The name is to be looked up again, because the mount table has changed. */
void cwd_forget(void);
/* Both block. Before the root changes, so that the working directory stays the same; and afterwards. */
err_t cwd_keep_open(void);
void cwd_root_changed(void);

/* --- attributes.c --- */
/* E_ACCESS: the server of the open file refuses the process's ids what `needs` want (request_ids.h). */
err_t descriptor_check(int fd, uint32_t needs);
/* As fstatat, with such needs. */
int attributes_at(int directory, const char *path, int flags, uint32_t needs, struct file_attributes *attributes_out);
err_t handle_attributes(handle_t file, uint64_t deadline, struct file_attributes *attributes_out);

/* --- chroot.c --- */
/* Blocks. The present path of an open directory. E_UNREACHABLE: it lies outside the root. */
err_t directory_path(handle_t directory, uint64_t deadline, char absolute[PATH_MAX_BYTES]);

/* --- path.c. `directory` is a descriptor or AT_FDCWD; `follow` applies to a final symbolic link. --- */
err_t path_attributes(int directory, const char *path, bool follow, struct file_attributes *attributes_out);

/* --- files.c --- */
mode_t file_creation_mode(mode_t requested);
/* For struct opening and struct making: it also has the bits that the umask has taken, at MODE_MASKED_SHIFT. */
uint32_t file_maskable_mode(mode_t requested);
/* Creates anything but a regular file. */
err_t file_make(int directory, const char *path, struct making name);
/* The descriptor that /dev/stdin, /dev/stdout, /dev/stderr or /dev/fd/N names, or -1. */
int file_descriptor_named(const char *path);
/* /dev/tty, /dev/ptmx and /dev/pts/N are not in the name space. */
bool tty_is_path(const char *path);
int tty_open(const char *absolute, int flags);

/* --- file_state.c --- */
/* F_GETLK, F_SETLK, F_SETLKW and their F_OFD_ variants. */
int file_record_lock(int fd, int command, struct flock *lock);
/* Whether this process has ever asked for one, also before an exec. */
bool files_may_have_record_locks(void);
/* What a pipe can hold. Unless `wanted` is 0, that is first set to at least so much. */
int file_pipe_capacity(struct open_file *file, uint32_t wanted);
/* Tells the server about a change of O_APPEND. */
int file_set_append(struct open_file *file, bool append);
/* The same for O_DIRECT, which only regular files and pipes take. */
int file_set_direct(struct open_file *file, bool direct);
/* After data was written or the length changed. */
err_t file_modified(struct open_file *file);
/* Before a descriptor gives up its reference: commits data and releases record locks. */
err_t file_closing(struct open_file *file);
/* The same for dup2 and other calls that cannot return an error. */
void file_replaced(struct open_file *file);
/* Before exit or exec: commits what this process wrote through descriptors and shared mappings. If that fails, or an
 * earlier loss was never reported, prints the error and returns it. */
err_t files_commit(void);
/* As sync, for the file system with this `st_dev`. Returns the error of any program's write to it. */
err_t files_sync_device(uint64_t device);
/* In a new child: what the parent wrote, and its errors, are the parent's to report. */
void files_forked(void);
/* file_closing for every descriptor, after files_commit. Returns the exit status, which is not 0 if data was lost. */
int files_exiting(int status);

/* --- io.c. For a call that returns a count although its last write has failed. That error may stand for earlier writes
 * that are lost, so the next write returns it, and leaves no gap. Keeps errno. --- */
void write_error_defer(int fd);

/* --- write_errors.c. E_OK is ignored. --- */
/* From now on no error reaches the program. */
void write_errors_exiting(void);
/* Notes an error that the present call returns to the program. Returns `err`. */
err_t write_error_returned(err_t err);
/* Notes an error that the present call cannot return. */
void write_error_unreported(err_t err);
/* That error, which stays. `is_new_out`: the caller is the first to get it, and prints it. */
err_t write_error_pending(bool *is_new_out);
