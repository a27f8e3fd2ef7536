/* Each rank has a socket for PMI-1, and all share a port for PMIx. One thread waits for both. No socket blocks, so a
 * rank that misbehaves holds up no other. */
#include "node.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define EVENTS_MAX 64
#define LISTENER   UINT32_MAX /* in an event, in place of an index */

struct connection {
    int socket;    /* -1: closed */
    char *partial; /* the start of a request; NULL: none */
};

static struct {
    struct connection *all;
    int events, listener;
} pmi;

static void hang_up(uint32_t index)
{
    struct connection *c = &pmi.all[index];
    close(c->socket);
    free(c->partial);
    *c = (struct connection){.socket = -1};
}

/* MPICH expects an answer in one piece. */
static void send_answer(uint32_t index, const char *text)
{
    const size_t bytes = strlen(text);
    if (pmi.all[index].socket < 0 || !bytes)
        return;
    const ssize_t sent = send(pmi.all[index].socket, text, bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent != (ssize_t)bytes && (sent >= 0 || errno == EAGAIN))
        ranks_stop(index, 1, "rank %u does not read the answers to its PMI requests", world.numbers.at[index]);
}

static void serve_line(uint32_t index, const char *line)
{
    struct agent_pmi_answer answer;
    agent_pmi_serve(&world, index, line, &answer);
    if (answer.failure)
        ranks_stop(index, answer.failure, "%s", answer.text);
    ranks_stop_if_stranded(index);
    if (ranks_is_running(index))
        send_answer(index, answer.text);
}

/* False: nothing has come. */
static bool serve_socket(uint32_t index)
{
    char text[AGENT_PMI_LINE_BYTES];
    struct connection *c = &pmi.all[index];
    const size_t before = c->partial ? strlcpy(text, c->partial, sizeof text) : 0;
    if (c->socket < 0)
        return false;
    const ssize_t got = recv(c->socket, text + before, sizeof text - 1 - before, MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN)
        return false;
    if (got <= 0) {
        hang_up(index);
        return false;
    }
    text[before + (size_t)got] = 0;
    char *rest = text;
    for (char *end = strchr(rest, '\n'); end && ranks_is_running(index); rest = end + 1, end = strchr(rest, '\n')) {
        *end = 0;
        serve_line(index, rest);
    }
    if (strlen(rest) == sizeof text - 1)
        ranks_stop(index, 1, "rank %u sent an oversized PMI request", world.numbers.at[index]);
    free(c->partial);
    c->partial = *rest ? text_of("%s", rest) : NULL;
    if (!ranks_is_running(index))
        hang_up(index);
    return true;
}

static void *serve_thread(void *unused)
{
    for (;;) {
        struct epoll_event ready[EVENTS_MAX];
        const int count = epoll_wait(pmi.events, ready, EVENTS_MAX, -1);
        if (count < 0 && errno != EINTR)
            slurm_die("cannot wait for PMI requests: %s", strerror(errno));
        for (int i = 0; i < count; i++) {
            if (ready[i].data.u32 == LISTENER) {
                if (!pmix_accept(pmi.listener)) /* as after a restart of the network server; only PMIx then fails */
                    close(pmi.listener);
                continue;
            }
            member_lock();
            (void)serve_socket(ready[i].data.u32);
            member_unlock();
        }
    }
    return NULL;
}

static bool watch(int socket, uint32_t index)
{
    return epoll_ctl(pmi.events, EPOLL_CTL_ADD, socket, &(struct epoll_event){EPOLLIN, {.u32 = index}}) == 0;
}

const struct mpi_world *pmi_start(char **words)
{
    static struct mpi_world mpi;
    mpi = (struct mpi_world){.name = world.name, .size = agent_plan(member.agent)->layout.ranks};
    pmi.all = resize(NULL, world.numbers.count * sizeof *pmi.all);
    for (size_t index = 0; index < world.numbers.count; index++)
        pmi.all[index] = (struct connection){.socket = -1};
    pmi.events = epoll_create1(EPOLL_CLOEXEC);
    pmi.listener = mpi_listen(SOMAXCONN, &mpi.pmix_port);
    if (pmi.events < 0 || pmi.listener < 0 || fcntl(pmi.listener, F_SETFL, O_NONBLOCK) != 0 ||
        !watch(pmi.listener, LISTENER))
        slurm_die("%s: cannot listen for PMIx: %s", slurm_own_node_name(), strerror(errno));
    pmix_prepare(&mpi, words);
    steps_start_thread(serve_thread, NULL);
    return &mpi;
}

int pmi_open(uint32_t index)
{
    int ends[2];
    member_lock();
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0 || !watch(ends[0], index))
        slurm_die("%s: no PMI socket for rank %u: %s", slurm_own_node_name(), world.numbers.at[index], strerror(errno));
    pmi.all[index].socket = ends[0];
    member_unlock();
    return ends[1];
}

void pmi_close(uint32_t index)
{
    if (!pmi.all)
        return;
    while (serve_socket(index))
        continue;
    if (pmi.all[index].socket >= 0)
        hang_up(index);
}

void pmi_release_barrier(void)
{
    for (uint32_t index = 0; index < world.numbers.count; index++)
        send_answer(index, AGENT_PMI_BARRIER_OUT);
}
