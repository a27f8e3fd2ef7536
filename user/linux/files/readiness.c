/* epoll, eventfd and timerfd. Their structures and events are the same on both sides. */
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include "../linux.h"

LINUX_CALL(epoll_create, int size)
{
    return result(epoll_create(size));
}

LINUX_CALL(epoll_create1, int flags)
{
    return result(epoll_create1(descriptor_flags(flags)));
}

LINUX_CALL(epoll_ctl, int epoll, int operation, int fd, struct epoll_event *event)
{
    return result(epoll_ctl(epoll, operation, fd, operation == EPOLL_CTL_DEL ? NULL : IN(event)));
}

static struct epoll_event *guest_events(struct epoll_event *events, int most)
{
    if (most <= 0 || (size_t)most > INT32_MAX / sizeof *events)
        call_fail(EINVAL);
    return writable(events, (size_t)most * sizeof *events);
}

LINUX_CALL(epoll_wait, int epoll, struct epoll_event *events, int most, int timeout_ms)
{
    return never_restarted(result(epoll_wait(epoll, guest_events(events, most), most, timeout_ms)));
}

LINUX_CALL(epoll_pwait, int epoll, struct epoll_event *events, int most, int timeout_ms, const uint64_t *mask,
           size_t mask_bytes)
{
    signals_mask_while_waiting(mask, mask_bytes);
    return linux_epoll_wait(epoll, events, most, timeout_ms);
}

LINUX_CALL(epoll_pwait2, int epoll, struct epoll_event *events, int most, const struct timespec *timeout,
           const uint64_t *mask, size_t mask_bytes)
{
    signals_mask_while_waiting(mask, mask_bytes);
    return never_restarted(
        result(epoll_pwait2(epoll, guest_events(events, most), most, guest_timespec(timeout), NULL)));
}

LINUX_CALL(eventfd2, unsigned count, int flags)
{
    return result(eventfd(count, (flags & EFD_SEMAPHORE) | descriptor_flags(flags & ~EFD_SEMAPHORE)));
}

LINUX_CALL(eventfd, unsigned count)
{
    return linux_eventfd2(count, 0);
}

LINUX_CALL(timerfd_create, int clock, int flags)
{
    return result(timerfd_create(clock_from_linux(clock), descriptor_flags(flags)));
}

LINUX_CALL(timerfd_settime, int fd, int flags, const struct itimerspec *setting, struct itimerspec *before)
{
    const struct itimerspec wanted = *IN(setting);
    return result(timerfd_settime(fd, flags, &wanted, OUT_OPTIONAL(before)));
}

LINUX_CALL(timerfd_gettime, int fd, struct itimerspec *setting)
{
    return result(timerfd_gettime(fd, OUT(setting)));
}
