/* Between the files of the C library that wait for descriptors. */
#pragma once

#include "process/process.h"

/* --- poll.c --- */
/* Finds out what is ready, and returns how much, or -1 with errno. If nothing is, it has asked servers to signal
 * `notification`, unless that is HANDLE_NONE. `signalled` holds the bits that have arrived since the last look; all, at
 * the first. */
typedef int readiness_look(void *context, handle_t notification, uint64_t signalled);
/* The loop of ppoll. Blocks, on the thread's own Notification if `notification` is HANDLE_NONE. */
int readiness_wait(readiness_look *look, void *context, handle_t notification, const struct timespec *timeout,
                   const sigset_t *mask);

/* --- counter.c --- */
int counter_open(enum counter_type type, uint32_t count, int flags);

/* --- epoll.c, linked only if the program uses it --- */
/* file.poll for an epoll descriptor. */
uint32_t epoll_ready(struct epoll *epoll, uint64_t bit, handle_t notification) __attribute__((weak));
void epoll_free(struct epoll *epoll) __attribute__((weak));
