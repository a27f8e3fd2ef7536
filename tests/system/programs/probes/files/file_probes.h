/* What the probes of files share. Groups named path_* run on every file system. */
#pragma once

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef SDK
#include <shoal/files.h>
#endif

#include "probe.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))
#define PIECE(bytes)    (&(struct iovec){buffer, bytes})
#define HOLDS(text)     (memcmp(buffer, text, sizeof text - 1) == 0)
enum { CLOSED = 400, NO_FLAG = 1 << 29 };

static char buffer[70000];
static struct stat status;

/* Returns it open for reading and writing, with ten bytes. */
static inline int make_file(const char *path)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0644);
    pwrite(fd, "0123456789", 10, 0);
    return fd;
}

static inline struct stat status_of(const char *path)
{
    struct stat found = {0};
    lstat(path, &found);
    return found;
}

static inline int opens(const char *path, int flags)
{
    const int fd = open(path, flags, 0644);
    return fd < 0 ? -1 : close(fd);
}

static inline int events_of(int fd)
{
    struct pollfd asked = {fd, POLLIN | POLLOUT | POLLRDHUP, 0};
    return poll(&asked, 1, 0) < 0 ? -1 : asked.revents;
}

static inline int await_input(int fd)
{
    return poll(&(struct pollfd){fd, POLLIN, 0}, 1, -1);
}

static inline int unread(int fd)
{
    int count;
    return ioctl(fd, FIONREAD, &count) ? -1 : count;
}

/* Runs the following block in a child, and waits for it. */
#define IN_CHILD for (pid_t child = fork(); !child || waitpid(child, NULL, 0) < 0; _exit(0))
