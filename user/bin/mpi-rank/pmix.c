#define _GNU_SOURCE
#include "pmix.h"

#include "pmix_node.h"
#include "server/channel.h"
#include "server/own_user.h"

#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define BUFFER_BYTES 4096u
#define BACKLOG      8
#define IDLE_MS      1000

static struct pmi *rank;
static char *const *command;
static int listener;
static uint16_t own_port;

static pthread_mutex_t serving = PTHREAD_MUTEX_INITIALIZER; /* held from a program's MPI_Init until its server stops */
static _Atomic bool is_connected, is_relayed, has_exited;

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

int pmix_listen(struct pmi *p, char *const *words)
{
    struct sockaddr_in address = loopback(0);
    socklen_t bytes = sizeof address;
    rank = p;
    command = words;
    listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, bytes) != 0 || listen(listener, BACKLOG) != 0 ||
        getsockname(listener, (struct sockaddr *)&address, &bytes) != 0)
        err(126, "cannot listen for PMIx");
    own_port = ntohs(address.sin_port);
    return listener;
}

bool pmix_set_variables(void)
{
    char uri[48], number[12];
    snprintf(uri, sizeof uri, PMIX_SERVER_NAME ".0;tcp4://127.0.0.1:%u", own_port);
    snprintf(number, sizeof number, "%u", rank->world.rank);
    const char *const variables[][2] = {
        {"PMIX_NAMESPACE", rank->world.name},
        {"PMIX_RANK", number},
        {"PMIX_SERVER_URI21", uri}, /* one for each version of the protocol */
        {"PMIX_SERVER_URI3", uri},
        {"PMIX_SERVER_URI4", uri},
        {"PMIX_SERVER_URI41", uri},
        {"PMIX_SECURITY_MODE", "native"},
        {"PMIX_GDS_MODULE", "hash"},                        /* the others need files that all ranks of a node see */
        {"PMIX_MCA_ptl_base_handshake_wait_time", "86400"}, /* the answer comes when the last rank has connected */
        {"OMPI_MCA_schizo", "^orte,slurm"},                 /* with these, Open MPI 4 concludes that it runs alone */
    };
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        if (setenv(variables[i][0], variables[i][1], 1) != 0)
            return false;
    return true;
}

/* ---- one program's connection ---- */

/* A client's first message names its world. Any other connection, such as a port scan's, must not end the rank. */
static bool is_from_program(int client)
{
    char hello[BUFFER_BYTES];
    const ssize_t bytes = recv(client, hello, sizeof hello, MSG_PEEK);
    return bytes > 0 && memmem(hello, (size_t)bytes, rank->world.name, strlen(rank->world.name) + 1);
}

static int connect_to_server(uint16_t port)
{
    const struct sockaddr_in address = loopback(port);
    const int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (server < 0 || connect(server, (const struct sockaddr *)&address, sizeof address) != 0)
        err(1, "rank %u cannot reach the node's PMIx server", rank->world.rank);
    return server;
}

/* False: `from` is closed. */
static bool forward(int from, int to)
{
    char buffer[BUFFER_BYTES];
    const ssize_t bytes = recv(from, buffer, sizeof buffer, 0);
    if (bytes > 0)
        (void)send_all(to, buffer, (uint32_t)bytes);
    return bytes > 0;
}

/* Returns when the server has closed the connection. A child of the program may keep the other end open. */
static void relay(int client, int server)
{
    struct pollfd ends[] = {{.fd = client, .events = POLLIN}, {.fd = server, .events = POLLIN}};
    for (size_t i = 0; i < 2; i++)
        (void)setsockopt(ends[i].fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    while (poll(ends, 2, IDLE_MS) > 0 || !has_exited)
        if ((ends[0].revents && !forward(client, server)) || (ends[1].revents && !forward(server, client)))
            break;
    is_connected = false;
    (void)shutdown(server, SHUT_WR);
    while (forward(server, client))
        continue;
}

static void serve_program(int client)
{
    const struct world *w = &rank->world;
    if (atomic_exchange(&is_connected, true))
        errx(1, "rank %u started two MPI programs at once; does mpirun belong to another MPI library?", w->rank);
    pthread_mutex_lock(&serving);
    pmi_require_finalize(rank);
    pmi_begin(rank);
    const int server = connect_to_server(pmix_node_start(w, command));
    is_relayed = true;
    relay(client, server);
    close(server);
    if (pmix_node_saw_finalize(w)) {
        rank->state = PMI_FINISHED;
        pmix_node_stop(w);
    }
    is_relayed = false;
    pthread_mutex_unlock(&serving);
}

static void *serve_connection(void *socket)
{
    const int client = (int)(intptr_t)socket;
    if (is_from_program(client))
        serve_program(client);
    close(client);
    return NULL;
}

void *pmix_serve(void *unused)
{
    for (;;) {
        pthread_t thread;
        const int client = accept_own_user(listener, NULL, NULL);
        if (client < 0 && errno == ECONNABORTED)
            continue;
        if (client >= 0)
            errno = pthread_create(&thread, NULL, serve_connection, (void *)(intptr_t)client);
        if (client < 0 || errno) {
            warn("rank %u cannot start further programs of Open MPI", rank->world.rank);
            close(client);
            close(listener);
            return NULL;
        }
        pthread_detach(thread);
    }
}

void pmix_finish(void)
{
    has_exited = true;
    if (is_relayed)
        pthread_mutex_lock(&serving);
}
