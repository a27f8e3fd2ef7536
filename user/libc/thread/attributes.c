/* The attributes with which a thread is created. */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>

#include "thread/pthread_block.h"

int pthread_attr_init(pthread_attr_t *attributes)
{
    *attributes = (pthread_attr_t){.guard_bytes = PAGE_BYTES};
    return 0;
}

int pthread_attr_destroy(pthread_attr_t *attributes)
{
    return 0;
}

int pthread_attr_setdetachstate(pthread_attr_t *attributes, int state)
{
    if (state != PTHREAD_CREATE_DETACHED && state != PTHREAD_CREATE_JOINABLE)
        return EINVAL;
    attributes->detached = state == PTHREAD_CREATE_DETACHED;
    return 0;
}

int pthread_attr_getdetachstate(const pthread_attr_t *attributes, int *state)
{
    *state = attributes->detached ? PTHREAD_CREATE_DETACHED : PTHREAD_CREATE_JOINABLE;
    return 0;
}

int pthread_attr_setstacksize(pthread_attr_t *attributes, size_t bytes)
{
    if (bytes < PTHREAD_STACK_MIN || bytes > SIZE_MAX / 4)
        return EINVAL;
    attributes->stack_bytes = bytes;
    return 0;
}

int pthread_attr_getstacksize(const pthread_attr_t *attributes, size_t *bytes)
{
    *bytes = attributes->stack_bytes ? attributes->stack_bytes : DEFAULT_STACK_BYTES;
    return 0;
}

int pthread_attr_setstack(pthread_attr_t *attributes, void *lowest, size_t bytes)
{
    const int error = pthread_attr_setstacksize(attributes, bytes);
    if (!error)
        attributes->stack = lowest;
    return error;
}

int pthread_attr_getstack(const pthread_attr_t *attributes, void **lowest, size_t *bytes)
{
    *lowest = attributes->stack;
    return pthread_attr_getstacksize(attributes, bytes);
}

int pthread_attr_setguardsize(pthread_attr_t *attributes, size_t bytes)
{
    if (bytes > INT_MAX)
        return EINVAL;
    attributes->guard_bytes = (unsigned)bytes;
    return 0;
}

int pthread_attr_getguardsize(const pthread_attr_t *attributes, size_t *bytes)
{
    *bytes = attributes->guard_bytes;
    return 0;
}

int pthread_attr_setscope(pthread_attr_t *attributes, int scope)
{
    if (scope == PTHREAD_SCOPE_SYSTEM)
        return 0;
    return scope == PTHREAD_SCOPE_PROCESS ? ENOTSUP : EINVAL;
}

int pthread_attr_getscope(const pthread_attr_t *attributes, int *scope)
{
    *scope = PTHREAD_SCOPE_SYSTEM;
    return 0;
}

int pthread_attr_setinheritsched(pthread_attr_t *attributes, int inherit)
{
    if (inherit != PTHREAD_INHERIT_SCHED && inherit != PTHREAD_EXPLICIT_SCHED)
        return EINVAL;
    attributes->explicit_policy = inherit == PTHREAD_EXPLICIT_SCHED;
    return 0;
}

int pthread_attr_getinheritsched(const pthread_attr_t *attributes, int *inherit)
{
    *inherit = attributes->explicit_policy ? PTHREAD_EXPLICIT_SCHED : PTHREAD_INHERIT_SCHED;
    return 0;
}

int pthread_attr_setschedpolicy(pthread_attr_t *attributes, int policy)
{
    if (policy != SCHED_OTHER && policy != SCHED_FIFO && policy != SCHED_RR)
        return EINVAL;
    attributes->policy = (unsigned char)policy;
    return 0;
}

int pthread_attr_getschedpolicy(const pthread_attr_t *attributes, int *policy)
{
    *policy = attributes->policy;
    return 0;
}

int pthread_attr_setschedparam(pthread_attr_t *attributes, const struct sched_param *parameters)
{
    if (scheduling_check(attributes->policy, parameters->sched_priority) == EINVAL)
        return EINVAL;
    attributes->priority = (unsigned char)parameters->sched_priority;
    return 0;
}

int pthread_attr_getschedparam(const pthread_attr_t *attributes, struct sched_param *parameters)
{
    *parameters = (struct sched_param){.sched_priority = attributes->priority};
    return 0;
}

int pthread_getattr_np(pthread_t thread, pthread_attr_t *attributes)
{
    *attributes = thread->attributes;
    attributes->detached = (__atomic_load_n(&thread->state, __ATOMIC_RELAXED) & THREAD_DETACHED) != 0;
    if (!attributes->stack) {
        const uint64_t lowest = thread->thread->stack_low + further_guard(attributes);
        attributes->stack = (void *)lowest;
        attributes->stack_bytes = thread->thread->stack_high - lowest;
    }
    return 0;
}
