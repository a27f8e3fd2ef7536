#define _GNU_SOURCE
#include "pmix.h"

#include "pmix_node.h"

#include <err.h>
#include <errno.h>
#include <mpi/own_user.h>
#include <mpi/start.h>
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

int pmix_listen(struct pmi *p, char *const *words)
{
    rank = p;
    command = words;
    listener = mpi_listen(BACKLOG, &own_port);
    if (listener < 0)
        err(126, "cannot listen for PMIx");
    return listener;
}

uint16_t pmix_port(void)
{
    return own_port;
}

/* ---- one program's connection ---- */

/* A client's first message names its world. Any other connection, such as a port scan's, must not end the rank. */
static bool is_from_program(int client)
{
    char hello[BUFFER_BYTES];
    const ssize_t bytes = recv(client, hello, sizeof hello, MSG_PEEK);
    return bytes > 0 && memmem(hello, (size_t)bytes, rank->world.name, strlen(rank->world.name) + 1);
}

/* Returns when the server has closed the connection. A child of the program may keep the other end open. */
static void relay(int client, int server)
{
    struct pollfd ends[] = {{.fd = client, .events = POLLIN}, {.fd = server, .events = POLLIN}};
    for (size_t i = 0; i < 2; i++)
        (void)setsockopt(ends[i].fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    while (poll(ends, 2, IDLE_MS) > 0 || !has_exited)
        if ((ends[0].revents && !mpi_forward(client, server)) || (ends[1].revents && !mpi_forward(server, client)))
            break;
    is_connected = false;
    (void)shutdown(server, SHUT_WR);
    while (mpi_forward(server, client))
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
    const int server = mpi_connect(pmix_node_start(w, command));
    if (server < 0)
        err(1, "rank %u cannot reach the node's PMIx server", w->rank);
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
