/* Descriptors that stand for processes of this node. One is readable once its process has ended. */
#pragma once

#include <fcntl.h>
#include <signal.h>
#include <sys/types.h>

#define PIDFD_NONBLOCK O_NONBLOCK

int pidfd_open(pid_t pid, unsigned flags);
pid_t pidfd_getpid(int fd);
int pidfd_send_signal(int fd, int number, siginfo_t *info, unsigned flags);
