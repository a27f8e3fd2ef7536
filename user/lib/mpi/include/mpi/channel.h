/* The socket between pmix-server, whose standard input it is, and the agent that has started it.
 *
 * A message is a header and its data. The server sends one request at a time, and each is answered with a message of
 * the same kind. The server ends when the agent closes the socket. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define PMIX_SERVER_NAME "shoal"

enum channel_kind {
    CHANNEL_GATHER,    /* every node's server sends data, and gets that of all, in the same order */
    CHANNEL_LISTENING, /* the server's TCP port on loopback, as text */
    CHANNEL_FINALIZED  /* a rank that has called MPI_Finalize, as text */
};

struct channel_header {
    uint32_t kind, bytes;
};

/* These block. False or NULL: the other end is gone, or there is no memory. */
bool send_all(int socket, const void *data, uint32_t bytes);
bool channel_send(int socket, struct channel_header header, const void *data);
/* The caller frees the data, which a zero byte follows. */
char *channel_receive(int socket, struct channel_header *header_out);
