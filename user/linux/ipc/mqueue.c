/* POSIX message queues. struct mq_attr is the same on both sides, but for its flag. */
#include <mqueue.h>
#include <sys/param.h>

#include "../files/files.h"

#define MESSAGE_BYTES_MAX (1u << 20) /* no queue takes more, so the rest of a buffer is not touched */

/* The guest's C library has removed the first slash. */
static const char *queue_name(const char *name)
{
    if (*guest_string(name) == '/')
        call_fail(EACCES);
    return name;
}

LINUX_CALL(mq_open, const char *name, unsigned flags, mode_t mode, const struct mq_attr *attributes)
{
    const int native = open_flags_from_linux(flags);
    return result(mq_open(queue_name(name), native, mode, native & O_CREAT ? IN_OPTIONAL(attributes) : NULL));
}

LINUX_CALL(mq_unlink, const char *name)
{
    return result(mq_unlink(queue_name(name)));
}

LINUX_CALL(mq_timedsend, int fd, const void *from, size_t bytes, unsigned priority, const struct timespec *until)
{
    return result(
        mq_timedsend(fd, readable(from, MIN(bytes, MESSAGE_BYTES_MAX)), bytes, priority, guest_timespec(until)));
}

LINUX_CALL(mq_timedreceive, int fd, void *to, size_t capacity, unsigned *priority, const struct timespec *until)
{
    return result(mq_timedreceive(fd, writable(to, MIN(capacity, MESSAGE_BYTES_MAX)), capacity, OUT_OPTIONAL(priority),
                                  guest_timespec(until)));
}

LINUX_CALL(mq_notify, int fd, const struct linux_sigevent *event)
{
    if (!event)
        return result(mq_notify(fd, NULL));
    if (IN(event)->notify != LINUX_SIGEV_SIGNAL && event->notify != LINUX_SIGEV_NONE)
        return unsupported(EINVAL, "notification", (unsigned)event->notify);
    const struct sigevent native = sigevent_from_linux(event);
    return result(mq_notify(fd, &native));
}

LINUX_CALL(mq_getsetattr, int fd, const struct mq_attr *attributes, struct mq_attr *before)
{
    if (attributes && (IN(attributes)->mq_flags & ~LINUX_O_NONBLOCK))
        return -EINVAL;
    const struct mq_attr wanted = {.mq_flags = attributes && attributes->mq_flags ? O_NONBLOCK : 0};
    if (mq_setattr(fd, attributes ? &wanted : NULL, OUT_OPTIONAL(before)))
        return -errno;
    if (before && before->mq_flags)
        before->mq_flags = LINUX_O_NONBLOCK;
    return 0;
}
