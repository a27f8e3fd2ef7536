/* Events for changes of files, behind a descriptor. */
#pragma once

#include <abi/inotify.h>
#include <sys/_default_fcntl.h>

#define IN_NONBLOCK _FNONBLOCK
#define IN_CLOEXEC  _FNOINHERIT

int inotify_init(void);
int inotify_init1(int flags);
int inotify_add_watch(int fd, const char *path, uint32_t mask);
int inotify_rm_watch(int fd, int watch);
