/* Makes a chosen step fail. A step is an allocation, or a call to a fake that asks fault_now(). Link
 * tests/host/lib/faults.c with --wrap for malloc, calloc, realloc and strdup. Forked children share the count. */
#pragma once

#include <stdbool.h>

/* Step number `step` from now fails, counted from 1. With `lasting`, so does every later one. */
void fault_arm(unsigned step, bool lasting);
/* Returns whether a step has failed. */
bool fault_disarm(void);
/* Counts a step. If it is to fail, sets errno to ENOMEM and returns true. */
bool fault_now(void);

/* Begins the replacement of a function that is linked with --wrap. */
#define WRAP(type, name, parameters)                                                                                   \
    type __real_##name parameters;                                                                                     \
    type __wrap_##name parameters;                                                                                     \
    type __wrap_##name parameters

/* Makes such a function a step, which returns `failure` when it fails. */
#define FAULTY(type, name, failure, parameters, arguments)                                                             \
    WRAP(type, name, parameters)                                                                                       \
    {                                                                                                                  \
        return fault_now() ? (failure) : __real_##name arguments;                                                      \
    }
