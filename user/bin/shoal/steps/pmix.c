/* PMIx, which Open MPI uses in place of PMI-1. The protocol is left to the image's library, in pmix-server.
 *
 *  1. The ranks are told the agent's port. Nothing else starts until one connects, since most programs never do.
 *  2. A connection's first message names the world and the rank. Any other, such as a port scan's, is closed.
 *  3. The ranks may run several MPI programs in turn. Each gets a server of its own, which ends when all ranks of the
 *     node have called MPI_Finalize. A thread relays each connection to the server of its program.
 *  4. What the servers exchange travels in rounds. */
#define _GNU_SOURCE
#include "node.h"

#include <arpa/inet.h>
#include <errno.h>
#include <mpi/channel.h>
#include <mpi/own_user.h>
#include <poll.h>
#include <sys/wait.h>

#define HELLO_BYTES 4096u

struct client {
    uint32_t programs; /* how many the rank has begun */
    int socket;        /* of the one that is being served; -1: none */
};

enum server_state { SERVER_NONE, SERVER_STARTING, SERVER_LISTENING, SERVER_FINISHED, SERVER_FAILED };

static struct {
    const struct mpi_world *mpi;
    char **words, **variables;
    struct client *clients;
    struct os_cond changed;
    bool allows_server;
    enum server_state state;
    uint32_t program, unfinished_ranks, relays;
    uint16_t port;
    const char *failure;
    struct os_cond gathered;
    bool is_gathering;
    VECTOR(char) data; /* of the round */
} pmix;

static void set_state(enum server_state state)
{
    pmix.state = state;
    os_cond_broadcast(&pmix.changed);
}

/* ---- the server ---- */

void pmix_notice(const struct agent_event *event)
{
    if (!pmix.is_gathering)
        return;
    if (event->kind == AGENT_PART) {
        (void)VECTOR_RESERVE(&pmix.data, event->bytes, resize);
        memcpy(pmix.data.at + pmix.data.count, event->data, event->bytes);
        pmix.data.count += event->bytes;
    } else if (event->kind == AGENT_ROUND && event->number == AGENT_FOR_PMIX) {
        pmix.is_gathering = false;
        os_cond_signal(&pmix.gathered);
    }
}

/* In a round with another purpose it waits until the agent ends, since the ranks are stranded. */
static void gather(const char *own, size_t bytes)
{
    if (agent_enter_round(member.agent, AGENT_FOR_PMIX, own, bytes)) {
        pmix.is_gathering = true;
    } else {
        world.is_mixed = true;
        ranks_stop_stranded();
    }
    while (pmix.is_gathering || world.is_mixed)
        member_sleep(&pmix.gathered);
}

static void note_finalize(uint32_t index)
{
    if (index == AGENT_NO_RANK || !world.ranks[index].is_in_program || pmix.clients[index].programs != pmix.program)
        return;
    agent_world_finalize(&world, index);
    ASSERT(pmix.unfinished_ranks);
    if (--pmix.unfinished_ranks == 0)
        set_state(SERVER_FINISHED);
}

/* False: the server is gone. */
static bool answer_request(int channel)
{
    struct channel_header header;
    char *request = channel_receive(channel, &header);
    if (!request)
        return false;
    member_lock();
    if (header.kind == CHANNEL_GATHER) {
        gather(request, header.bytes);
    } else if (header.kind == CHANNEL_LISTENING) {
        pmix.port = (uint16_t)strtoul(request, NULL, 10);
        set_state(SERVER_LISTENING);
    } else {
        note_finalize(agent_world_index_of(&world, (uint32_t)strtoul(request, NULL, 10)));
    }
    member_unlock();
    header.bytes = (uint32_t)pmix.data.count;
    (void)channel_send(channel, header, pmix.data.at);
    free(request);
    free(pmix.data.at);
    memset(&pmix.data, 0, sizeof pmix.data);
    return true;
}

static _Noreturn void become_server(int channel)
{
    FILE *out = collect_begin();
    for (size_t index = 0; index < world.numbers.count; index++)
        fprintf(out, "%s%u", index ? "," : "", world.numbers.at[index]);
    environ = pmix.variables;
    mpi_become_server(pmix.mpi, pmix.words, (char *)collect_end(out), channel);
}

static void fail_server(const char *failure)
{
    member_lock();
    pmix.failure = failure;
    set_state(SERVER_FAILED);
    for (uint32_t index = 0; index < world.numbers.count; index++)
        if (world.ranks[index].is_in_program)
            ranks_stop(index, 1, "rank %u: %s", world.numbers.at[index], failure);
    member_unlock();
}

/* Only this thread changes the state while it runs. */
static void *server_thread(void *unused)
{
    int ends[2];
    const pid_t server = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0 ? fork() : -1;
    if (server == 0)
        become_server(ends[1]);
    if (server < 0) {
        fail_server(text_of("cannot start the PMIx server: %s", strerror(errno)));
        return NULL;
    }
    close(ends[1]);
    while (pmix.state != SERVER_FINISHED) {
        if (answer_request(ends[0]))
            continue;
        fail_server(pmix.state == SERVER_STARTING ? PMIX_START_ADVICE : "the node's PMIx server has ended");
        return NULL;
    }
    member_lock();
    while (pmix.relays)
        member_sleep(&pmix.changed);
    member_unlock();
    close(ends[0]);
    (void)waitpid(server, NULL, 0);
    member_lock();
    set_state(SERVER_NONE);
    member_unlock();
    return NULL;
}

/* False: the rank has been ended. */
static bool await_server(uint32_t index)
{
    const uint32_t program = pmix.clients[index].programs;
    while (ranks_is_running(index) && !(pmix.program == program && pmix.state == SERVER_LISTENING)) {
        if (pmix.state == SERVER_FAILED) {
            ranks_stop(index, 1, "rank %u: %s", world.numbers.at[index], pmix.failure);
        } else if (pmix.state == SERVER_NONE && pmix.allows_server) {
            ASSERT(program == pmix.program + 1);
            pmix.program = program;
            pmix.unfinished_ranks = (uint32_t)world.numbers.count;
            pmix.state = SERVER_STARTING;
            steps_start_thread(server_thread, NULL);
        } else {
            member_sleep(&pmix.changed);
        }
    }
    return ranks_is_running(index);
}

/* ---- a program's connection ---- */

/* In every version of the protocol, the rank follows the world's name, in network byte order. */
static uint32_t index_of_client(int client)
{
    char hello[HELLO_BYTES];
    uint32_t number;
    const size_t name_bytes = strlen(world.name) + 1;
    const ssize_t bytes = recv(client, hello, sizeof hello, MSG_PEEK);
    const char *name = bytes > 0 ? memmem(hello, (size_t)bytes, world.name, name_bytes) : NULL;
    if (!name || name + name_bytes + sizeof number > hello + bytes)
        return AGENT_NO_RANK;
    memcpy(&number, name + name_bytes, sizeof number);
    return agent_world_index_of(&world, ntohl(number));
}

/* Returns when the server has closed the connection. */
static void relay(int client, int server)
{
    struct pollfd ends[] = {{.fd = client, .events = POLLIN}, {.fd = server, .events = POLLIN}};
    for (size_t i = 0; i < 2; i++)
        (void)setsockopt(ends[i].fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    while (poll(ends, 2, -1) > 0)
        if ((ends[0].revents && !mpi_forward(client, server)) || (ends[1].revents && !mpi_forward(server, client)))
            break;
    (void)shutdown(server, SHUT_WR);
    while (mpi_forward(server, client))
        continue;
}

static bool is_open(int socket)
{
    return poll(&(struct pollfd){.fd = socket, .events = POLLRDHUP}, 1, 0) == 0;
}

/* False: the rank has been ended. */
static bool begin_program(uint32_t index, int socket)
{
    struct client *client = &pmix.clients[index];
    const uint32_t number = world.numbers.at[index];
    if (client->socket >= 0 && world.ranks[index].is_in_program && is_open(client->socket))
        ranks_stop(index, 1, "rank %u started two MPI programs at once; does mpirun belong to another MPI library?",
                   number);
    while (client->socket >= 0 && ranks_is_running(index))
        member_sleep(&pmix.changed);
    if (world.ranks[index].is_in_program)
        ranks_stop(index, 1, "rank %u ended without MPI_Finalize", number);
    if (!ranks_is_running(index))
        return false;
    *client = (struct client){client->programs + 1, socket};
    agent_world_begin(&world, index, AGENT_FOR_PMIX);
    ranks_stop_if_stranded(index);
    return await_server(index);
}

static void serve_program(uint32_t index, int client)
{
    const uint16_t port = pmix.port;
    pmix.relays++;
    ranks_set_relayed(index, true);
    member_unlock();
    const int server = mpi_connect(port), error = errno;
    if (server >= 0) {
        relay(client, server);
        close(server);
    }
    member_lock();
    if (server < 0)
        ranks_stop(index, 1, "rank %u cannot reach the node's PMIx server: %s", world.numbers.at[index],
                   strerror(error));
    pmix.relays--;
    ranks_set_relayed(index, false);
}

static void *connection_thread(void *socket)
{
    const int client = (int)(intptr_t)socket;
    const uint32_t index = index_of_client(client);
    if (index != AGENT_NO_RANK) {
        member_lock();
        if (begin_program(index, client))
            serve_program(index, client);
        if (pmix.clients[index].socket == client)
            pmix.clients[index].socket = -1;
        os_cond_broadcast(&pmix.changed);
        member_unlock();
    }
    close(client);
    return NULL;
}

/* ---- for the agent ---- */

bool pmix_accept(int listener)
{
    const int client = accept_own_user(listener, NULL, NULL);
    if (client >= 0)
        steps_start_thread(connection_thread, (void *)(intptr_t)client);
    return client >= 0 || errno == ECONNABORTED || errno == EAGAIN;
}

void pmix_prepare(const struct mpi_world *mpi, char **words)
{
    size_t count = 0;
    while (environ[count])
        count++;
    pmix.variables = resize(NULL, (count + 1) * sizeof *pmix.variables);
    for (size_t i = 0; i < count; i++)
        pmix.variables[i] = text_of("%s", environ[i]);
    pmix.variables[count] = NULL;
    pmix.mpi = mpi;
    pmix.words = words;
    pmix.clients = resize(NULL, world.numbers.count * sizeof *pmix.clients);
    for (size_t index = 0; index < world.numbers.count; index++)
        pmix.clients[index] = (struct client){.socket = -1};
}

void pmix_allow_server(void)
{
    pmix.allows_server = true;
    os_cond_broadcast(&pmix.changed);
}

void pmix_finish(void)
{
    while (pmix.state == SERVER_FINISHED && !agent_is_killed(member.agent))
        member_sleep(&pmix.changed);
}
