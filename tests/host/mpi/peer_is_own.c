/* Gives Linux the socket option TCP_PEER_IS_OWN: a client at 127.0.0.1 is the user's own, and any other is not. */
#define _GNU_SOURCE
#include "../../../user/lib/mpi/include/mpi/own_user.h"

int __real_getsockopt(int socket, int level, int name, void *value, socklen_t *bytes);
int __wrap_getsockopt(int socket, int level, int name, void *value, socklen_t *bytes);

int __wrap_getsockopt(int socket, int level, int name, void *value, socklen_t *bytes)
{
    struct sockaddr_in peer;
    if (name != TCP_PEER_IS_OWN)
        return __real_getsockopt(socket, level, name, value, bytes);
    if (getpeername(socket, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}) != 0)
        return -1;
    *(int *)value = peer.sin_addr.s_addr == htonl(INADDR_LOOPBACK);
    return 0;
}
