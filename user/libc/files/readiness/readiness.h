/* Between the files of the C library that wait for descriptors. */
#pragma once

#include "process/process.h"

/* --- counter.c --- */
int counter_open(enum counter_type type, uint32_t count, int flags);

/* --- epoll.c, linked only if the program uses it --- */
/* file.poll for an epoll descriptor. */
uint32_t epoll_ready(struct epoll *epoll, uint64_t bit, handle_t notification) __attribute__((weak));
void epoll_free(struct epoll *epoll) __attribute__((weak));
