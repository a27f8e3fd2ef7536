/* PMIx runs over loopback TCP, where its library believes the user id that a client claims. For both an agent and
 * pmix-server. */
#pragma once

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#ifndef TCP_PEER_IS_OWN
#define TCP_PEER_IS_OWN 0x5301 /* Linux's headers lack it */
#endif

/* As accept(). Another user's connection is closed unread, and gives ECONNABORTED. */
static inline int accept_own_user(int listener, struct sockaddr *address, socklen_t *bytes)
{
    int is_own = 0;
    const int client = accept4(listener, address, bytes, SOCK_CLOEXEC);
    if (client < 0 ||
        (getsockopt(client, IPPROTO_TCP, TCP_PEER_IS_OWN, &is_own, &(socklen_t){sizeof is_own}) == 0 && is_own))
        return client;
    close(client);
    errno = ECONNABORTED;
    return -1;
}
