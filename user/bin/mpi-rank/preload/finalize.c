/* A Linux library that mpi-rank preloads, against a deadlock of MPICH over UCX's TCP transport that Linux has too.
 *
 * MPI_Finalize disconnects from each peer and then waits in a PMI barrier. Disconnecting waits for the peer's
 * acknowledgement, which never comes from a peer that is in the barrier already. It is not needed: the barrier opens
 * only when every rank has completed its receives, and the connections are closed after it. */

void *ucp_disconnect_nb(void *endpoint);

/* NULL says that it is done. */
void *ucp_disconnect_nb(void *endpoint)
{
    return (void *)0;
}
