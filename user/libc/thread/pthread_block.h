/* Between the files that implement pthreads. */
#pragma once

#include <abi/paging.h>
#include <abi/topology.h>
#include <os/thread.h>
#include <pthread.h>

#include "math/control.h"

#define DEFAULT_STACK_BYTES (2u << 20)

struct pthread_block {
    struct os_thread *thread;
    void *(*entry)(void *);
    void *argument, *result;
    uint32_t state; /* of THREAD_ bits */
    uint64_t mask;  /* of signals, when it starts */
    struct cpu_mask creator_cpus;
    uint32_t inherits_cpus;             /* a futex: its creator is pinned, and it is not yet */
    struct float_control float_control; /* of its creator */
    pthread_attr_t attributes;
    bool cancelled;
    char name[16];
};

/* The block is freed by whoever comes last: the joiner, or, for a detached thread, its end or its detaching. */
enum { THREAD_DETACHED = 1, THREAD_JOINED = 2, THREAD_ENDED = 4 };

/* libos puts one guard page below each stack. */
static inline uint64_t further_guard(const pthread_attr_t *attributes)
{
    return attributes->guard_bytes && !attributes->stack ? (attributes->guard_bytes - 1) & ~(PAGE_BYTES - 1) : 0;
}

/* 0, or the error for a scheduling policy and priority that a thread cannot have. */
int scheduling_check(int policy, int priority);
