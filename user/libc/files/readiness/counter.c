/* eventfd and timerfd: counters in the names server of this node. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <idl/file.h>
#include <idl/names.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "readiness.h"

static_assert(EFD_NONBLOCK == TFD_NONBLOCK && EFD_CLOEXEC == TFD_CLOEXEC, "counter_open takes either");

int counter_open(enum counter_type type, uint32_t count, int flags)
{
    handle_t file;
    if (flags & ~(EFD_NONBLOCK | EFD_CLOEXEC))
        return libc_fail(EINVAL);
    err_t err = names_counter(mount_local_names(), DEADLINE_NEVER, type, count, &file);
    if (err) {
        if (err == E_FULL)
            return libc_fail(ENFILE);
        return libc_result(err);
    }
    return fd_open(file, FILE_COUNTER, O_RDWR | flags, 0);
}

int eventfd(unsigned count, int flags)
{
    return counter_open(flags & EFD_SEMAPHORE ? COUNTER_SEMAPHORE : COUNTER_EVENTS, count, flags & ~EFD_SEMAPHORE);
}

int eventfd_read(int fd, eventfd_t *value)
{
    return read(fd, value, sizeof *value) == sizeof *value ? 0 : -1;
}

int eventfd_write(int fd, eventfd_t value)
{
    return write(fd, &value, sizeof value) == sizeof value ? 0 : -1;
}

int timerfd_create(clockid_t clock, int flags)
{
    if (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)
        return libc_fail(EINVAL);
    return counter_open(clock == CLOCK_REALTIME ? COUNTER_REALTIME_TIMER : COUNTER_TIMER, 0, flags);
}

static uint64_t ns_of(const struct timespec *time)
{
    return time->tv_sec < INT64_MAX / (int64_t)NS_PER_S ? time->tv_sec * NS_PER_S + time->tv_nsec : INT64_MAX;
}

static int ask_timer(int fd, enum timer_action action, const struct itimerspec *setting, struct itimerspec *before)
{
    uint64_t left, interval;
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    err_t err = file_timer(file->handle, DEADLINE_NEVER, action, ns_of(&setting->it_value),
                           ns_of(&setting->it_interval), &left, &interval);
    file_release(file);
    if (!err && before)
        *before = (struct itimerspec){.it_interval = timespec_of_ns(interval), .it_value = timespec_of_ns(left)};
    return libc_result(err == E_BAD_SYSCALL ? E_INVALID : err);
}

int timerfd_settime(int fd, int flags, const struct itimerspec *setting, struct itimerspec *before)
{
    if ((flags & ~(TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET)) || setting->it_value.tv_sec < 0 ||
        !timespec_valid(&setting->it_value) || setting->it_interval.tv_sec < 0 ||
        !timespec_valid(&setting->it_interval))
        return libc_fail(EINVAL);
    if (!(flags & TFD_TIMER_ABSTIME))
        return ask_timer(fd, TIMER_SET_AFTER, setting, before);
    return ask_timer(fd, flags & TFD_TIMER_CANCEL_ON_SET ? TIMER_SET_AT_UNTIL_STEP : TIMER_SET_AT, setting, before);
}

int timerfd_gettime(int fd, struct itimerspec *setting)
{
    return ask_timer(fd, TIMER_GET, &(struct itimerspec){0}, setting);
}
