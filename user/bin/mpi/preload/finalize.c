/* A Linux library that is preloaded into MPI ranks, against two faults of MPICH's MPI_Finalize that Linux has too. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

void *ucp_disconnect_nb(void *endpoint);

/* Over UCX's TCP transport, MPI_Finalize disconnects from each peer and then waits in a PMI barrier. Disconnecting
 * waits for the peer's acknowledgement, which never comes from a peer that is in the barrier already. It is not needed:
 * the barrier opens only when every rank has completed its receives, and the connections are closed after it. NULL says
 * that it is done. */
void *ucp_disconnect_nb(void *endpoint)
{
    return NULL;
}

/* MPI_Finalize shuts the PMI socket down, though the next program of the rank's script needs it. */
int shutdown(int fd, int how)
{
    struct ucred peer;
    const char *number = getenv("PMI_FD"), *pid = getenv("SHOAL_PMI_PEER");
    if (number && pid && fd == strtol(number, NULL, 10) &&
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 &&
        peer.pid == strtol(pid, NULL, 10))
        return 0;
    return (int)syscall(SYS_shutdown, fd, how);
}
