/* Load on the local etcd member, with Shoal's sizes: keys and lock names of 19 bytes, values of 32. */
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "grpc.h"

enum { ETCD_PORT = 2379, CLIENTS_MAX = 32, LEASE_S = 600, GAP_PACE_MS = 20 };
enum request { PUT, GET, GRANT, LOCK, UNLOCK };

static struct client {
    struct grpc connection;
    enum request request;
    uint64_t lease, began_ns;
    char key[20], lock_key[40];
} clients[CLIENTS_MAX];
static struct pollfd sockets[CLIENTS_MAX];

static void open_client(unsigned i)
{
    struct client *c = &clients[i];
    grpc_open(&c->connection, ETCD_PORT);
    sockets[i] = (struct pollfd){.fd = c->connection.fd, .events = POLLIN};
    c->lease = now_ns();
    snprintf(c->key, sizeof c->key, "bench/%08x/%04u", (unsigned)getpid(), i);
    snprintf(c->lock_key, sizeof c->lock_key, "%s/%lx", c->key, c->lease);
}

static void ask(struct client *c, enum request request)
{
    static const char *const methods[] = {"/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range",
                                          "/etcdserverpb.Lease/LeaseGrant", "/v3lockpb.Lock/Lock",
                                          "/v3lockpb.Lock/Unlock"};
    struct buffer message;
    message.used = 0;
    if (request == GRANT)
        protobuf_number(&message, 1, LEASE_S);
    else
        protobuf_text(&message, 1, request == UNLOCK ? c->lock_key : c->key);
    if (request == PUT)
        protobuf_text(&message, 2, "0123456789abcdef0123456789abcdef");
    if (request == GRANT || request == LOCK)
        protobuf_number(&message, 2, c->lease);
    if (request != UNLOCK)
        c->began_ns = now_ns();
    c->request = request;
    grpc_call(&c->connection, methods[request], &message);
}

static void prepare(unsigned count, enum request request)
{
    for (unsigned i = 0; i < count; i++) {
        open_client(i);
        ask(&clients[i], request);
        while (!grpc_receive(&clients[i].connection))
            ;
        require(clients[i].connection.succeeded, "the first request");
    }
}

int etcd_load(const char *operation, unsigned milliseconds, unsigned count)
{
    enum request first = PUT;
    if (strcmp(operation, "get") == 0)
        first = GET;
    else if (strcmp(operation, "lock") == 0)
        first = LOCK;
    unsigned failed = 0;
    require((first != PUT || strcmp(operation, "put") == 0) && count <= CLIENTS_MAX, "arguments");
    prepare(count, first == LOCK ? GRANT : PUT);
    const uint64_t began = now_ns(), end = began + milliseconds * 1000000ull;
    for (unsigned i = 0; i < count; i++)
        ask(&clients[i], first);
    for (unsigned busy = count; busy > 0 && poll(sockets, count, -1) > 0;)
        for (unsigned i = 0; i < count; i++) {
            struct client *c = &clients[i];
            if (!sockets[i].revents || !grpc_receive(&c->connection))
                continue;
            failed += !c->connection.succeeded;
            if (c->request != LOCK)
                record(c->began_ns);
            if (c->request == LOCK || now_ns() < end)
                ask(c, c->request == LOCK ? UNLOCK : first);
            else
                busy--;
        }
    return report(began, failed);
}

/* Puts take the connections in turn, so none waits behind a put that went to the lost leader. */
static void put_in_turn(unsigned turn)
{
    struct client *c = &clients[turn % CLIENTS_MAX];
    if (!c->connection.succeeded) {
        close(c->connection.fd);
        open_client(turn % CLIENTS_MAX);
    }
    ask(c, PUT);
}

/* Reports the longest time between two acknowledged puts, as soon as it reaches long_ms. */
int etcd_gap(unsigned limit_ms, unsigned long_ms)
{
    prepare(CLIENTS_MAX, PUT);
    puts("begun");
    fflush(stdout);
    uint64_t last = now_ns(), due = last, end = last + limit_ms * 1000000ull, longest = 0;
    for (unsigned turn = 0; now_ns() < end && longest < long_ms * 1000000ull;) {
        if (now_ns() >= due) {
            due = now_ns() + GAP_PACE_MS * 1000000ull;
            put_in_turn(turn++);
        }
        poll(sockets, CLIENTS_MAX, GAP_PACE_MS);
        for (unsigned i = 0; i < CLIENTS_MAX; i++)
            if (sockets[i].revents && grpc_receive(&clients[i].connection) && clients[i].connection.succeeded) {
                longest = now_ns() - last > longest ? now_ns() - last : longest;
                last = now_ns();
            }
    }
    printf("{\"longest_us\":%lu}\n", longest / 1000);
    return 0;
}
