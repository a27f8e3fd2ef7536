/* A timer behind a descriptor. */
#pragma once

#include <sys/_default_fcntl.h>
#include <time.h>

#define TFD_NONBLOCK            _FNONBLOCK
#define TFD_CLOEXEC             _FNOINHERIT
#define TFD_TIMER_ABSTIME       1
#define TFD_TIMER_CANCEL_ON_SET 2

int timerfd_create(clockid_t clock, int flags);
int timerfd_settime(int fd, int flags, const struct itimerspec *setting, struct itimerspec *before);
int timerfd_gettime(int fd, struct itimerspec *setting);
