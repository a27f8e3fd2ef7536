/* poll and select. Their structures and events are the same on both sides. */
#include <abi/watch_flags.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/select.h>
#include <sys/time.h>
#include <unistd.h>

#include "../linux.h"

uint32_t shoal_poll_flags = POLL_BARE_HANGUP; /* see libc's poll.c */

/* Linux leaves the remaining time in the timeout, also for a call that it restarts. */
static uint64_t deadline_of(const struct timespec *timeout)
{
    return timeout && (timeout->tv_sec || timeout->tv_nsec) ? shoal_deadline_after(timeout) : DEADLINE_NEVER;
}

static void report_remaining(struct timespec *timeout, uint64_t deadline)
{
    struct timespec now;
    if (deadline == DEADLINE_NEVER || !can_write(timeout, sizeof *timeout) || clock_gettime(CLOCK_MONOTONIC, &now))
        return;
    const uint64_t left = deadline - MIN(deadline, (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec);
    *timeout = (struct timespec){(time_t)(left / NS_PER_S), (long)(left % NS_PER_S)};
}

static struct pollfd *guest_descriptors(struct pollfd *fds, unsigned count)
{
    if (count > (unsigned)getdtablesize())
        call_fail(EINVAL);
    return writable(fds, count * sizeof *fds);
}

LINUX_CALL(poll, struct pollfd *fds, int count, int timeout_ms)
{
    return never_restarted(result(poll(guest_descriptors(fds, (unsigned)count), (nfds_t)count, timeout_ms)));
}

LINUX_CALL(ppoll, struct pollfd *fds, int count, struct timespec *timeout, const uint64_t *mask, size_t mask_bytes)
{
    const uint64_t deadline = deadline_of(guest_timespec(timeout));
    guest_descriptors(fds, (unsigned)count);
    signals_mask_while_waiting(mask, mask_bytes);
    const long ready = result(ppoll(fds, (nfds_t)count, timeout, NULL));
    report_remaining(timeout, deadline);
    return never_restarted(ready);
}

struct mask_argument {
    const uint64_t *set;
    size_t bytes;
};

LINUX_CALL(pselect6, int count, fd_set *readers, fd_set *writers, fd_set *exceptions, struct timespec *timeout,
           const struct mask_argument *mask)
{
    fd_set *const sets[] = {readers, writers, exceptions};
    const uint64_t deadline = deadline_of(guest_timespec(timeout));
    if (count < 0)
        return -EINVAL;
    count = MIN(count, MAX(shoal_fd_end(), FD_SETSIZE));
    for (size_t i = 0; i < COUNT_OF(sets); i++)
        writable(sets[i], sets[i] ? ((size_t)count + 63) / 64 * sizeof(uint64_t) : 0);
    if (mask)
        signals_mask_while_waiting(IN(mask)->set, mask->bytes);
    const long ready = result(pselect(count, readers, writers, exceptions, timeout, NULL));
    report_remaining(timeout, deadline);
    return never_restarted(ready);
}

LINUX_CALL(select, int count, fd_set *readers, fd_set *writers, fd_set *exceptions, struct timeval *timeout)
{
    if (!timeout)
        return linux_pselect6(count, readers, writers, exceptions, NULL, NULL);
    struct timespec span = {IN(timeout)->tv_sec + timeout->tv_usec / 1000000, timeout->tv_usec % 1000000 * 1000};
    const long ready = linux_pselect6(count, readers, writers, exceptions, &span, NULL);
    if (can_write(timeout, sizeof *timeout))
        *timeout = (struct timeval){span.tv_sec, span.tv_nsec / 1000};
    return ready;
}
