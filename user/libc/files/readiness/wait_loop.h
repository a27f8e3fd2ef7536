/* The loop in which poll and epoll wait. It is inline, so that each caller's way to look becomes a part of it. */
#pragma once

#include <os/service.h>
#include <sys/param.h>

#include "readiness.h"

#define RECHECK_MS 5000u /* a server that ends signals nobody */

/* Finds out what is ready, and returns how much, or -1 with errno. If nothing is, it has asked servers to signal
 * `notification`, unless that is HANDLE_NONE. `signalled` holds the bits that have arrived since the last look; all, at
 * the first. */
typedef int readiness_look(void *context, handle_t notification, uint64_t signalled);

/* poll.c */
extern __thread uint64_t readiness_recheck_at; /* the deadline of many waits, which spares them the clock */
err_t readiness_thread_notification(handle_t *notification_out);

/* Runs between blocking_begin and blocking_end. Only the wait is interruptible: servers answer at once. */
__attribute__((always_inline)) static inline err_t readiness_await(readiness_look *look_at, void *context,
                                                                   handle_t awaited, uint64_t deadline, int *ready_out)
{
    volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
    err_t err = E_OK;
    if (!awaited && deadline != DEADLINE_POLL)
        err = readiness_thread_notification(&awaited);
    for (uint64_t bits = UINT64_MAX; err == E_OK;) {
        control->interrupt = INTERRUPT_NEVER;
        *ready_out = look_at(context, deadline == DEADLINE_POLL ? HANDLE_NONE : awaited, bits);
        control->interrupt = INTERRUPT_PARKED;
        if (*ready_out || deadline == DEADLINE_POLL)
            return *ready_out || !control->due ? E_OK : E_INTERRUPTED;
        if (!readiness_recheck_at)
            readiness_recheck_at = os_deadline_ms(RECHECK_MS);
        uint64_t until = MIN(deadline, readiness_recheck_at);
        if (control->due)
            err = E_INTERRUPTED;
        else
            err = os_wait(awaited, UINT64_MAX, until, &bits);
        if (err == E_TIMED_OUT) {
            if (until == deadline)
                deadline = DEADLINE_POLL; /* one last look */
            readiness_recheck_at = 0;
            bits = UINT64_MAX;
            err = E_OK;
        }
    }
    return err;
}

/* Blocks, on the thread's own Notification if `awaited` is HANDLE_NONE. */
__attribute__((always_inline)) static inline int readiness_wait(readiness_look *look_at, void *context,
                                                                handle_t awaited, const struct timespec *timeout,
                                                                const sigset_t *mask)
{
    if (timeout && (timeout->tv_sec < 0 || !timespec_valid(timeout)))
        return libc_fail(EINVAL);
    uint64_t deadline = DEADLINE_NEVER;
    if (timeout)
        deadline = timeout->tv_sec || timeout->tv_nsec ? deadline_after(timeout) : DEADLINE_POLL;
    int ready = 0;
    err_t err;
    do {
        blocking_begin();
        uint64_t before = mask ? signals_mask(UINT64_MAX, *mask & ~SIGNAL_BIT(SIGNAL_CANCEL)) : 0;
        err = readiness_await(look_at, context, awaited, deadline, &ready);
        blocking_end(err);
        if (mask)
            signals_mask(UINT64_MAX, before);
    } while (err == E_INTERRUPTED && !blocking_was_handled());
    return err ? libc_result(err) : ready;
}
