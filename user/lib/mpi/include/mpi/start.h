/* How the program of an MPI rank finds PMI-1 and PMIx, and how a node's PMIx server starts. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define PMIX_START_ADVICE                                                                                              \
    "the PMIx server did not start. It needs an image with libpmix 4.2 or later; without one, start this program "     \
    "with mpirun"

struct mpi_world {
    const char *name;
    uint32_t size;
    uint16_t pmix_port; /* on loopback */
};

/* These two set this process's variables. False, with errno: they could not. `words` is a rank's command. */
bool mpi_set_world_variables(const struct mpi_world *world, char *const *words);
/* `socket` is open here, and is the program's descriptor `fd`. */
bool mpi_set_rank_variables(uint32_t rank, int socket, int fd);

/* These two return a socket on loopback, or -1 with errno. */
int mpi_listen(int backlog, uint16_t *port_out);
int mpi_connect(uint16_t port);
/* Copies what one read gives. False: `from` is closed. */
bool mpi_forward(int from, int to);

/* In a child process. The server enters the image in the same way as `words`. `ranks` are the node's, with commas. */
_Noreturn void mpi_become_server(const struct mpi_world *world, char *const *words, char *ranks, int channel);
