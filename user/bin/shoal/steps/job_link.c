#define _GNU_SOURCE
#include "job_link.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

union rights {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
};

static socklen_t address_of(const char *world, struct sockaddr_un *address)
{
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    const char *secret = getenv("SHOAL_MPI_SECRET");
    const int length = snprintf(address->sun_path + 1, sizeof address->sun_path - 1, "shoal-mpi-%.48s-%.16s", world,
                                secret ? secret : "");
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
}

static int give_up(int socket, int error)
{
    if (socket >= 0)
        close(socket);
    errno = error;
    return -1;
}

static int if_own_user(int link)
{
    struct ucred peer;
    if (getsockopt(link, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) != 0)
        return give_up(link, errno);
    return peer.uid == geteuid() ? link : give_up(link, EACCES);
}

int job_link_listen(const char *world)
{
    struct sockaddr_un address;
    const socklen_t bytes = address_of(world, &address);
    const int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, bytes) != 0 || listen(listener, SOMAXCONN) != 0)
        return give_up(listener, errno);
    return listener;
}

int job_link_connect(const char *world)
{
    struct sockaddr_un address;
    const socklen_t bytes = address_of(world, &address);
    const int link = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (link < 0 || connect(link, (struct sockaddr *)&address, bytes) != 0)
        return give_up(link, errno);
    return if_own_user(link);
}

int job_link_accept(int listener)
{
    const int link = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    return link < 0 ? -1 : if_own_user(link);
}

void job_link_send(int link, const struct job_link_message *message, int descriptor)
{
    union rights rights = {
        .header = {.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
    struct iovec data = {(void *)message, sizeof *message};
    struct msghdr header = {.msg_iov = &data, .msg_iovlen = 1};
    if (descriptor >= 0) {
        memcpy(CMSG_DATA(&rights.header), &descriptor, sizeof descriptor);
        header.msg_control = &rights;
        header.msg_controllen = sizeof rights;
    }
    ssize_t sent;
    do
        sent = sendmsg(link, &header, MSG_NOSIGNAL);
    while (sent < 0 && errno == EINTR);
    if (sent < 0) /* so that the other end does not wait for it */
        (void)shutdown(link, SHUT_RDWR);
}

bool job_link_receive(int link, struct job_link_message *message, int *descriptor_out)
{
    union rights rights;
    struct iovec data = {message, sizeof *message};
    struct msghdr header = {.msg_iov = &data, .msg_iovlen = 1};
    ssize_t got;
    if (descriptor_out) {
        header.msg_control = &rights;
        header.msg_controllen = sizeof rights;
    }
    do
        got = recvmsg(link, &header, 0);
    while (got < 0 && errno == EINTR);
    if (got != (ssize_t)sizeof *message || (descriptor_out && header.msg_controllen < CMSG_LEN(sizeof(int))))
        return false;
    if (descriptor_out)
        memcpy(descriptor_out, CMSG_DATA(&rights.header), sizeof *descriptor_out);
    message->text[sizeof message->text - 1] = 0;
    return true;
}
