/* newlib's, with the POSIX version and options. */
#pragma once
#include_next <unistd.h>
#define _POSIX_VERSION               200809L
#define _POSIX_JOB_CONTROL           1
#define _POSIX_FSYNC                 200809L
#define _POSIX_MAPPED_FILES          200809L
#define _POSIX_IPV6                  200809L
#define _POSIX_MEMLOCK_RANGE         200809L
#define _POSIX_MEMORY_PROTECTION     200809L
#define _POSIX_REGEXP                1
#define _POSIX_SHARED_MEMORY_OBJECTS 200809L
#define _POSIX_SHELL                 1
#define _POSIX_SYNCHRONIZED_IO       200809L
#define _POSIX_THREAD_ATTR_STACKADDR 200809L
#define _POSIX_THREAD_PROCESS_SHARED 200809L
#define _POSIX_THREAD_ATTR_STACKSIZE 200809L
#define _POSIX_THREAD_SAFE_FUNCTIONS 200809L
#ifndef _POSIX_VDISABLE
#define _POSIX_VDISABLE 0
#endif
#ifndef _CS_PATH
#define _CS_PATH 0
#endif
int getresuid(uid_t *real, uid_t *effective, uid_t *saved);
int getresgid(gid_t *real, gid_t *effective, gid_t *saved);
int setresuid(uid_t real, uid_t effective, uid_t saved);
int setresgid(gid_t real, gid_t effective, gid_t saved);
int getlogin_r(char *name, size_t room);

#if __GNU_VISIBLE
#ifndef SEEK_DATA
#define SEEK_DATA 3
#define SEEK_HOLE 4
#endif
#ifndef CLOSE_RANGE_CLOEXEC
#define CLOSE_RANGE_CLOEXEC 4
#endif
int close_range(unsigned first, unsigned last, int flags);
ssize_t copy_file_range(int from, off_t *from_offset, int to, off_t *to_offset, size_t bytes, unsigned flags);
int syncfs(int fd);
#endif
#if __BSD_VISIBLE
int chroot(const char *path);
#endif
