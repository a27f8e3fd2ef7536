/* A Linux library that mpi-rank preloads, against two faults of MPICH's MPI_Finalize that Linux has too. */
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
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

/* MPI_Finalize shuts the PMI socket down, though the next program of the rank's script needs it. Older C libraries
 * have no symbol for fstat(). */
int shutdown(int fd, int how)
{
    struct stat status;
    const char *number = getenv("PMI_FD"), *inode = getenv("SHOAL_PMI_INODE");
    if (number && inode && fd == strtol(number, NULL, 10) && syscall(SYS_fstat, fd, &status) == 0 &&
        S_ISSOCK(status.st_mode) && status.st_ino == strtoull(inode, NULL, 10))
        return 0;
    return (int)syscall(SYS_shutdown, fd, how);
}
