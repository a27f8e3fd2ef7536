/* A counter behind a descriptor. */
#pragma once

#include <stdint.h>
#include <sys/_default_fcntl.h>

#define EFD_SEMAPHORE 1
#define EFD_NONBLOCK  _FNONBLOCK
#define EFD_CLOEXEC   _FNOINHERIT

typedef uint64_t eventfd_t;

int eventfd(unsigned count, int flags);
int eventfd_read(int fd, eventfd_t *value);
int eventfd_write(int fd, eventfd_t value);
