/* 1,000 mocked nodes dial one file server at once. The handle of a connection is its place in the listener's queue. */
#include "server/network/channel.h"

#include <idl/net.h>
#include <idl/socket.h>
#include <pthread.h>
#include <stdlib.h>
#include <test/check.h>
#include <test/unreached.h>

enum { NODES = CLUSTER_NODES_MAX, FLOOD = 200, FLOODER = NODES + 1, LISTENER = 9999 };

struct fs the_fs = {.node = 1};
static pthread_mutex_t tasks = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t woken = PTHREAD_COND_INITIALIZER, progressed = PTHREAD_COND_INITIALIZER,
                      answered = PTHREAD_COND_INITIALIZER;
static uint64_t memory_bytes;
static uint32_t address_of[FLOOD + 3 * NODES + 1], dialed, accepted, backlog;
static uint32_t greeting, most_greeting, served, dropped;
static bool nodes_answer, is_listener_waiting;

// clang-format off
void tasks_unlock(void) { pthread_mutex_unlock(&tasks); }
err_t tasks_relock(err_t result) { pthread_mutex_lock(&tasks); return result; }
void host_wake(struct event *event) { is_listener_waiting = false; pthread_cond_broadcast(&woken); }
uint64_t host_now(void) { return 0; }
uint64_t host_memory_bytes(void) { return memory_bytes; }
err_t os_lookup(const char *name, uint64_t deadline, handle_t *out) { *out = LISTENER; return E_OK; }
err_t os_handle_close(handle_t handle) { return E_OK; }
err_t net_socket(handle_t net, uint64_t deadline, uint32_t kind, handle_t *out) { *out = LISTENER; return E_OK; }
err_t socket_option(handle_t s, uint64_t deadline, uint32_t which, uint32_t value) { return E_OK; }
err_t socket_bind(handle_t s, uint64_t deadline, uint32_t ipv4, uint32_t port) { return E_OK; }
err_t socket_listen(handle_t s, uint64_t deadline, uint32_t length) { backlog = length; return E_OK; }
err_t cluster_find_peer(uint32_t node, struct peer_address *address) { address->ipv4 = node; return E_OK; }
void rpc_peer_failed(struct fs *fs, uint32_t node) {}
// clang-format on

void *host_resize(void *memory, size_t bytes)
{
    if (bytes)
        return realloc(memory, bytes);
    free(memory);
    return NULL;
}

/* Only the listener waits for an event, since no connection gets a sending task. */
void host_wait(struct event *event, uint64_t deadline)
{
    is_listener_waiting = true;
    pthread_cond_signal(&progressed);
    pthread_cond_wait(&woken, &tasks);
}

struct task {
    void (*run)(void *);
    void *argument;
};

static __thread bool has_been_served;

static void *run_task(void *task)
{
    const struct task t = *(struct task *)task;
    free(task);
    pthread_mutex_lock(&tasks);
    t.run(t.argument);
    pthread_mutex_unlock(&tasks);
    return NULL;
}

/* A connection ends after its first message, because its sending task cannot start. */
err_t task_start(void (*run)(void *), void *argument)
{
    pthread_t thread;
    if (has_been_served)
        return E_NO_MEMORY;
    struct task *task = malloc(sizeof *task);
    *task = (struct task){run, argument};
    CHECK(!pthread_create(&thread, NULL, run_task, task) && !pthread_detach(thread));
    return E_OK;
}

err_t socket_accept(handle_t listener, uint64_t deadline, handle_t *socket_out, uint32_t *ipv4_out, uint32_t *port_out)
{
    pthread_mutex_lock(&tasks);
    while (accepted == dialed)
        pthread_cond_wait(&answered, &tasks);
    *socket_out = ++accepted;
    *ipv4_out = address_of[accepted];
    pthread_mutex_unlock(&tasks);
    return E_OK;
}

/* The flooder never sends its greeting. */
err_t channel_greet(struct channel *c, bool has_dialed)
{
    c->node = address_of[c->socket];
    most_greeting = (uint32_t)larger(most_greeting, ++greeting);
    pthread_cond_signal(&progressed);
    while (!nodes_answer || c->node == FLOODER)
        pthread_cond_wait(&answered, &tasks);
    greeting--;
    return E_OK;
}

err_t channel_receive(struct channel *c, uint64_t deadline, struct envelope **envelope)
{
    *envelope = allocate(sizeof **envelope);
    return E_OK;
}

void serve_peer(struct envelope *envelope)
{
    envelope_free(envelope);
    has_been_served = true;
    served++;
    pthread_cond_signal(&progressed);
}

void channel_destroy(struct channel *c)
{
    if (!has_been_served)
        dropped++;
    pthread_cond_signal(&progressed);
}

static void dial(uint32_t address)
{
    address_of[++dialed] = address;
    pthread_cond_broadcast(&answered);
}

/* No node answers before the server has accepted all that it will. */
static void burst(void)
{
    const uint32_t pending = greeting;
    nodes_answer = false;
    served = dropped = most_greeting = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        dial(node);
    while (greeting - pending + dropped < NODES && !is_listener_waiting)
        pthread_cond_wait(&progressed, &tasks);
    nodes_answer = true;
    pthread_cond_broadcast(&answered);
    while (served + dropped < NODES)
        pthread_cond_wait(&progressed, &tasks);
    CHECK_EQUAL(dropped, 0);
    CHECK(backlog >= NODES);
}

static void test_a_small_server_lets_the_nodes_wait(void)
{
    memory_bytes = 16u << 20;
    CHECK_EQUAL(task_start(transport_listen, NULL), E_OK);
    burst();
    CHECK(most_greeting <= 32);
}

static void test_one_address_cannot_occupy_all_handshakes(void)
{
    for (uint32_t i = 0; i < FLOOD; i++)
        dial(FLOODER);
    while (greeting + dropped < FLOOD)
        pthread_cond_wait(&progressed, &tasks);
    CHECK_EQUAL(greeting, 16);
    burst();
}

static void test_slow_nodes_delay_no_other_at_a_large_server(void)
{
    memory_bytes = 8ull << 30;
    burst();
    CHECK_EQUAL(most_greeting, 16 + NODES);
}

int main(void)
{
    pthread_mutex_lock(&tasks);
    test_a_small_server_lets_the_nodes_wait();
    test_one_address_cannot_occupy_all_handshakes();
    test_slow_nodes_delay_no_other_at_a_large_server();
    return 0;
}

UNREACHED(pause_for)
UNREACHED(channel_is_farewell)
UNREACHED(drive_for_request)
UNREACHED(channel_send)
UNREACHED(socket_shutdown)
UNREACHED(channel_farewell)
