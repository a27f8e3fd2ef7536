/* Passing descriptors over Unix sockets (SCM_RIGHTS). */
#include <errno.h>
#include <fcntl.h>
#include <idl/socket.h>
#include <os/syscall.h>

#include "socket_private.h"

static int attach(struct open_file *file, int fd, uint32_t *parcel)
{
    struct open_file *passed = file_of(fd);
    if (!passed)
        return EBADF;
    uint64_t properties = (uint64_t)passed->kind << 32 | (uint32_t)passed->flags;
    err_t err = libc_position_share(passed);
    if (!err)
        err = socket_attach(file->handle, DEADLINE_NEVER, *parcel, properties, passed->handle, parcel);
    file_release(passed);
    if (err == E_FULL)
        return ETOOMANYREFS;
    return socket_errno(err);
}

int socket_pack(struct open_file *file, const struct msghdr *message, uint32_t *parcel_out)
{
    int error = 0;
    *parcel_out = 0;
    for (struct cmsghdr *c = CMSG_FIRSTHDR(message); c && !error; c = CMSG_NXTHDR(message, c)) {
        if (c->cmsg_level != SOL_SOCKET || c->cmsg_type == SCM_CREDENTIALS)
            continue;
        error = c->cmsg_type == SCM_RIGHTS ? 0 : EINVAL;
        for (size_t i = 0; !error && CMSG_LEN((i + 1) * sizeof(int)) <= c->cmsg_len; i++)
            error = attach(file, ((const int *)CMSG_DATA(c))[i], parcel_out);
    }
    if (error)
        socket_unpack(file, *parcel_out, &(struct msghdr){0}, 0, 0);
    return error;
}

void socket_unpack(struct open_file *file, uint32_t parcel, struct msghdr *message, socklen_t capacity, int flags)
{
    const size_t at = CMSG_ALIGN(message->msg_controllen);
    struct cmsghdr *c = message->msg_control ? (void *)((char *)message->msg_control + at) : NULL;
    uint64_t properties;
    handle_t handle;
    size_t count = 0;
    while (parcel && socket_detach(file->handle, DEADLINE_NEVER, parcel, &properties, &handle) == E_OK) {
        int fd = -1;
        if (c && at + CMSG_LEN((count + 1) * sizeof fd) <= capacity)
            fd = fd_open(handle, properties >> 32, (int)properties | (flags & MSG_CMSG_CLOEXEC ? O_CLOEXEC : 0), 0);
        else
            os_handle_close(handle);
        if (fd < 0)
            message->msg_flags |= MSG_CTRUNC;
        else
            ((int *)CMSG_DATA(c))[count++] = fd;
    }
    if (!count)
        return;
    *c = (struct cmsghdr){(socklen_t)CMSG_LEN(count * sizeof(int)), SOL_SOCKET, SCM_RIGHTS};
    message->msg_controllen = (socklen_t)(at + c->cmsg_len);
}
