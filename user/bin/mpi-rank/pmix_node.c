#include "pmix_node.h"

#include <base/vector.h>
#include <err.h>
#include <errno.h>
#include <mpi/channel.h>
#include <mpi/start.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static uint32_t programs; /* how many this rank has started */

static struct {
    pid_t process; /* 0: this rank runs none */
    int channel;
    pthread_t thread;
    uint32_t *nodes, node_count;
    uint32_t unfinished_ranks;
} server;

/* The spaces keep it apart from the keys of PMI-1. */
static const char *key_of(const char *kind, uint32_t number, char key_out[PMI_KEY_BYTES])
{
    snprintf(key_out, PMI_KEY_BYTES, "%s %u %u", kind, programs, number);
    return key_out;
}

/* ---- the server's requests ---- */

/* Returns its kind. `if_ended` is the message for a server that is gone. */
static enum channel_kind answer_request(const struct world *w, const char *if_ended)
{
    struct channel_header header;
    char key[PMI_KEY_BYTES], *answer = NULL, *request = channel_receive(server.channel, &header);
    size_t bytes = 0;
    if (!request)
        errx(1, "rank %u: %s", w->rank, if_ended);
    if (header.kind == CHANNEL_GATHER)
        answer = world_gather(w, server.nodes, server.node_count, request, header.bytes, &bytes);
    else if (header.kind == CHANNEL_LISTENING)
        world_put(w, key_of("port", w->node, key), request);
    else
        world_put(w, key_of("finalized", (uint32_t)strtoul(request, NULL, 10), key), "");
    header.bytes = (uint32_t)bytes;
    (void)channel_send(server.channel, header, answer);
    free(request);
    free(answer);
    return header.kind;
}

static void *answer_requests(void *world)
{
    while (server.unfinished_ranks)
        if (answer_request(world, "the node's PMIx server has ended") == CHANNEL_FINALIZED)
            server.unfinished_ranks--;
    return NULL;
}

/* ---- starting ---- */

static void add_node(uint32_t node)
{
    for (uint32_t i = 0; i < server.node_count; i++)
        if (server.nodes[i] == node)
            return;
    if (!GROW_ARRAY(&server.nodes, server.node_count, 1, realloc))
        err(1, "PMIx");
    server.nodes[server.node_count++] = node;
}

/* Returns this node's ranks, with commas, for the caller to free. */
static char *read_placement(const struct world *w)
{
    char *list;
    size_t bytes;
    uint32_t *nodes = calloc(w->size, sizeof *nodes);
    FILE *out = open_memstream(&list, &bytes);
    if (!nodes || !out)
        err(1, "PMIx");
    world_nodes(w, nodes);
    server.unfinished_ranks = 0;
    for (uint32_t rank = 0; rank < w->size; rank++) {
        add_node(nodes[rank]);
        if (nodes[rank] == w->node)
            fprintf(out, "%s%u", server.unfinished_ranks++ ? "," : "", rank);
    }
    free(nodes);
    if (fclose(out) != 0)
        err(1, "PMIx");
    return list;
}

static void start_server(const struct world *w, char *const *words, char *ranks)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        err(1, "cannot start the PMIx server");
    server.process = fork();
    if (server.process < 0)
        err(1, "cannot start the PMIx server");
    if (server.process == 0)
        mpi_become_server(&(struct mpi_world){.name = w->name, .size = w->size}, words, ranks, ends[1]);
    close(ends[1]);
    server.channel = ends[0];
    while (answer_request(w, PMIX_START_ADVICE) != CHANNEL_LISTENING)
        continue;
    errno = pthread_create(&server.thread, NULL, answer_requests, (void *)w);
    if (errno)
        err(1, "PMIx");
}

uint16_t pmix_node_start(const struct world *w, char *const *words)
{
    char key[PMI_KEY_BYTES], port[PMI_VALUE_BYTES];
    programs++;
    world_barrier(w); /* a rank that has ended without MPI_Init passes it too, and then fails */
    char *ranks = read_placement(w);
    if (strtoul(ranks, NULL, 10) == w->rank)
        start_server(w, words, ranks);
    free(ranks);
    world_barrier(w);
    if (!world_get(w, key_of("port", w->node, key), port))
        errx(1, "rank %u: the rank that runs the node's PMIx server has ended, or does not use PMIx", w->rank);
    return (uint16_t)strtoul(port, NULL, 10);
}

/* ---- ending ---- */

bool pmix_node_saw_finalize(const struct world *w)
{
    char key[PMI_KEY_BYTES], unused[PMI_VALUE_BYTES];
    return world_get(w, key_of("finalized", w->rank, key), unused);
}

void pmix_node_stop(const struct world *w)
{
    world_barrier(w);
    if (!server.process)
        return;
    pthread_join(server.thread, NULL);
    close(server.channel);
    (void)waitpid(server.process, NULL, 0);
    server.process = 0;
}
