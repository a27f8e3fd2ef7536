/* sendmmsg and recvmmsg. */
#define _GNU_SOURCE
#include <os/syscall.h>
#include <shoal/runtime_files.h>
#include <sys/param.h>

#include "process/process.h"
#include "socket_private.h"

/* As on Linux, the time is looked at only after each message. */
static bool has_time_left(struct timespec *timeout, uint64_t deadline)
{
    const uint64_t now = deadline_after(&(struct timespec){0}), left = deadline - MIN(deadline, now);
    *timeout = timespec_of_ns(left);
    return left;
}

int shoal_move_messages(int fd, struct shoal_messages batch, int flags, struct timespec *timeout)
{
    enum { BATCH_MAX = 1024 };
    if (timeout && (timeout->tv_sec < 0 || !timespec_valid(timeout)))
        return libc_fail(EINVAL);
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    file_release(file);
    const uint64_t deadline = timeout ? deadline_after(timeout) : DEADLINE_NEVER;
    unsigned done = 0;
    while (done < MIN(batch.count, BATCH_MAX)) {
        const int waiting = done && flags & MSG_WAITFORONE ? MSG_DONTWAIT : 0;
        if (batch.move(fd, batch.messages, done, (flags & ~MSG_WAITFORONE) | waiting))
            return done ? (int)done : -1;
        done++;
        if (timeout && !has_time_left(timeout, deadline))
            break;
    }
    return (int)done;
}

static int note_length(struct mmsghdr *message, ssize_t bytes)
{
    if (bytes < 0)
        return -1;
    message->msg_len = (unsigned)bytes;
    return 0;
}

static int send_one(int fd, void *messages, unsigned index, int flags)
{
    struct mmsghdr *message = (struct mmsghdr *)messages + index;
    return note_length(message, sendmsg(fd, &message->msg_hdr, flags));
}

static int receive_one(int fd, void *messages, unsigned index, int flags)
{
    struct mmsghdr *message = (struct mmsghdr *)messages + index;
    return note_length(message, recvmsg(fd, &message->msg_hdr, flags));
}

int sendmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags)
{
    return shoal_move_messages(fd, (struct shoal_messages){messages, count, send_one}, flags, NULL);
}

int recvmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags, struct timespec *timeout)
{
    return shoal_move_messages(fd, (struct shoal_messages){messages, count, receive_one}, flags, timeout);
}
