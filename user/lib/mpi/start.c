#define _GNU_SOURCE
#include <mpi/start.h>

#include <abi/mounts.h>
#include <arpa/inet.h>
#include <cli/exec.h>
#include <err.h>
#include <errno.h>
#include <mpi/channel.h>
#include <netinet/in.h>
#include <shoal/mounts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SERVER_PROGRAM MOUNT_OUTSIDE "/lib/pmix-server"
#define OWN_WORDS      6u /* with the final NULL */
#define FORWARD_BYTES  16384u

/* Whether a command is `image run ... -- PROGRAM`. */
static bool enters_image(char *const *words)
{
    return strcmp(words[0], "/bin/image") == 0 && words[1];
}

/* ---- variables ---- */

static bool set_number(const char *name, unsigned long long value)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", value);
    return setenv(name, text, 1) == 0;
}

bool mpi_set_world_variables(const struct mpi_world *world, char *const *words)
{
    char uri[48];
    snprintf(uri, sizeof uri, PMIX_SERVER_NAME ".0;tcp4://127.0.0.1:%u", world->pmix_port);
    const char *const variables[][2] = {
        {"PMIX_NAMESPACE", world->name},
        {"PMIX_SERVER_URI21", uri}, /* one for each version of the protocol */
        {"PMIX_SERVER_URI3", uri},
        {"PMIX_SERVER_URI4", uri},
        {"PMIX_SERVER_URI41", uri},
        {"PMIX_SECURITY_MODE", "native"},
        {"PMIX_GDS_MODULE", "hash"},                        /* the others need files that all ranks of a node see */
        {"PMIX_MCA_ptl_base_handshake_wait_time", "86400"}, /* the answer comes when every node has a server */
        {"OMPI_MCA_schizo", "^orte,slurm"},                 /* with these, Open MPI 4 concludes that it runs alone */
    };
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        if (setenv(variables[i][0], variables[i][1], 1) != 0)
            return false;
    const bool is_in_image = enters_image(words) || shoal_root(); /* which a dynamic program needs */
    return set_number("PMI_SIZE", world->size) && exec_set_mpi_defaults() &&
           (!is_in_image || exec_preload(EXEC_MPICH_LIBRARY));
}

/* The preloaded library recognizes the socket by SHOAL_PMI_PEER. Unlike its inode number, that outlasts a move. */
bool mpi_set_rank_variables(uint32_t rank, int socket, int fd)
{
    struct ucred peer;
    return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 &&
           set_number("SHOAL_PMI_PEER", (uint32_t)peer.pid) && set_number("PMI_FD", (uint32_t)fd) &&
           set_number("PMI_RANK", rank) && set_number("PMIX_RANK", rank);
}

/* ---- sockets ---- */

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static int give_up(int socket)
{
    const int error = errno;
    if (socket >= 0)
        close(socket);
    errno = error;
    return -1;
}

int mpi_listen(int backlog, uint16_t *port_out)
{
    struct sockaddr_in address = loopback(0);
    socklen_t bytes = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, bytes) != 0 || listen(listener, backlog) != 0 ||
        getsockname(listener, (struct sockaddr *)&address, &bytes) != 0)
        return give_up(listener);
    *port_out = ntohs(address.sin_port);
    return listener;
}

int mpi_connect(uint16_t port)
{
    const struct sockaddr_in address = loopback(port);
    const int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (server < 0 || connect(server, (const struct sockaddr *)&address, sizeof address) != 0)
        return give_up(server);
    return server;
}

bool mpi_forward(int from, int to)
{
    char buffer[FORWARD_BYTES];
    const ssize_t bytes = recv(from, buffer, sizeof buffer, 0);
    if (bytes > 0)
        (void)send_all(to, buffer, (uint32_t)bytes);
    return bytes > 0;
}

/* ---- the PMIx server ---- */

void mpi_become_server(const struct mpi_world *world, char *const *words, char *ranks, int channel)
{
    char size[12];
    size_t count = 0;
    while (words[count])
        count++;
    char **command = calloc(count + OWN_WORDS, sizeof *command), **at = command;
    if (!command || dup2(channel, STDIN_FILENO) != STDIN_FILENO)
        err(1, "PMIx");
    if (enters_image(words)) {
        *at++ = *words++;
        *at++ = *words++;
        *at++ = "--entrypoint=";
        while (*words && strcmp(*words, "--") != 0)
            *at++ = *words++;
    }
    snprintf(size, sizeof size, "%u", world->size);
    *at++ = SERVER_PROGRAM;
    *at++ = (char *)world->name;
    *at++ = size;
    *at = ranks;
    exec_command(command);
    err(1, "%s", command[0]);
}
