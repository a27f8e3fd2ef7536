/* Connections to the other file servers, made on demand. Each has a receiving and a sending task.
 *   - host_send never blocks. If the connection is closed or its queue is full, all calls to that node fail.
 *   - Nothing is sent again on a new connection; the callers retry.
 *   - Any task may close a connection. Only its receiving task frees it, after the sending task has ended.
 *   - A connection ends when its peer is down or has rebooted, or the cluster key has changed.
 *   - All nodes may dial at once. Those beyond the limit of handshakes wait in the listener's queue. Only an address
 *     with more handshakes than a file server ever begins is rejected, so that it cannot occupy them all.
 *   - In a large cluster, an idle connection is *shut down*. Each side sends a farewell as its last record, and reads
 * until that of the other side. So no message is lost and no call fails. Later messages take a new connection. */
#include "server/network/channel.h"
#include "store/drives.h"
#include "store/replica.h"

#include <idl/net.h>
#include <idl/socket.h>
#include <seal/primitives.h>

#define FS_PORT                7402u
#define HANDSHAKES_PER_ADDRESS 16u
#define HANDSHAKES_MIN         32u
#define BYTES_PER_HANDSHAKE    (2u << 20) /* of the server's memory; its buffers and its stack take an eighth of that */
#define BACKLOG                (2 * CLUSTER_NODES_MAX)
#define REDIAL_DELAY           (NS_PER_S / 4)
#define IDLE_LIMIT             (3 * PATIENCE) /* longer than any call waits */

struct connection {
    struct connection *next;
    struct channel channel;
    struct peer_address address;
    uint32_t accepted_from; /* IPv4 */
    bool closed, sending;
    bool is_retiring, has_heard_farewell;
    bool is_used;        /* since the last review */
    uint64_t idle_since; /* as the reviews have seen it */
    struct queue queue;
    struct event changed;
};

static struct connection *connections; /* newest first; accepted ones only once they are authenticated */
static struct connection *unauthenticated;
static uint32_t handshakes; /* the length of that list */
static struct event handshake_ended;

static void close_connection(struct connection *c)
{
    if (c->closed)
        return;
    c->closed = true;
    for (struct envelope *envelope = queue_pop(&c->queue); envelope; envelope = queue_pop(&c->queue))
        envelope_free(envelope);
    host_wake(&c->changed);
    rpc_peer_failed(&the_fs, c->channel.node);
}

static void say_farewell(struct connection *c)
{
    if (!c->is_retiring && !c->closed)
        queue_push(&c->queue, channel_farewell(&c->channel));
    c->is_retiring = c->is_used = true;
    host_wake(&c->changed);
}

static void send_task(void *argument)
{
    enum { BOTH_DIRECTIONS = 2 };
    struct connection *c = argument;
    while (!c->closed) {
        if (!c->queue.first && c->has_heard_farewell)
            c->closed = true;
        else if (!c->queue.first)
            host_wait(&c->changed, DEADLINE_NEVER);
        else if (channel_send(&c->channel, &c->queue) != E_OK)
            close_connection(c);
    }
    UNLOCKED(socket_shutdown(c->channel.socket, DEADLINE_NEVER, BOTH_DIRECTIONS)); /* wakes the receiver */
    c->sending = false;
    host_wake(&c->changed);
}

/* Waits briefly for a busy store, but not for a stalled one: replies share the connection. */
static void apply_back_pressure(struct drive *drive)
{
    if (drive->replica.inbox.bytes > inbox_bytes_max() && !drive->replica.is_congested) {
        const uint64_t deadline = host_now() + NS_PER_S;
        while (drive->replica.inbox.bytes > inbox_bytes_max() && host_now() < deadline)
            host_wait(&drive->replica.drained, deadline);
    }
    drive->replica.is_congested = drive->replica.inbox.bytes > inbox_bytes_max();
}

static void receive_until_closed(struct connection *c)
{
    struct envelope *envelope;
    c->sending = task_start(send_task, c) == E_OK;
    while (c->sending && !c->closed && channel_receive(&c->channel, DEADLINE_NEVER, &envelope) == E_OK) {
        c->is_used = true;
        if (channel_is_farewell(envelope)) {
            envelope_free(envelope);
            c->has_heard_farewell = true;
            say_farewell(c);
            break;
        }
        struct drive *drive = envelope->header.op == RPC_REPLY ? NULL : drive_for_request(&the_fs, &envelope->header);
        serve_peer(envelope);
        if (drive)
            apply_back_pressure(drive);
    }
    if (!c->has_heard_farewell)
        close_connection(c);
    while (c->sending)
        host_wait(&c->changed, DEADLINE_NEVER);
}

static void unlist(struct connection **link, const struct connection *c)
{
    while (*link && *link != c)
        link = &(*link)->next;
    if (*link)
        *link = c->next;
}

static void destroy(struct connection *c)
{
    unlist(&connections, c);
    channel_destroy(&c->channel);
    release(c);
}

static err_t open_socket(uint64_t deadline, handle_t *socket)
{
    enum { TCP = 1 };
    handle_t net;
    TRY(os_lookup("net", deadline, &net));
    err_t err = net_socket(net, deadline, TCP, socket);
    os_handle_close(net);
    return err;
}

static err_t dial(struct connection *c)
{
    uint64_t deadline = host_now() + RPC_PATIENCE;
    TRY(cluster_find_peer(c->channel.node, &c->address));
    TRY(UNLOCKED(open_socket(deadline, &c->channel.socket)));
    TRY(UNLOCKED(socket_connect(c->channel.socket, deadline, c->address.ipv4, FS_PORT)));
    return channel_greet(&c->channel, true);
}

static void dial_task(void *argument)
{
    struct connection *c = argument;
    if (dial(c) == E_OK) {
        receive_until_closed(c);
    } else {
        close_connection(c);
        pause_for(REDIAL_DELAY); /* meanwhile, sends to the node fail at once */
    }
    destroy(c);
}

/* A greeting can be a replay. The first record proves that the peer has the key. A removed node has the key too,
 * and its number may be another's by now, so the address must be the one of that number. */
static void accepted_task(void *argument)
{
    struct connection *c = argument;
    struct envelope *first;
    bool proven = !channel_greet(&c->channel, false) && !cluster_find_peer(c->channel.node, &c->address) &&
                  c->address.ipv4 == c->accepted_from &&
                  !channel_receive(&c->channel, host_now() + RPC_PATIENCE, &first);
    unlist(&unauthenticated, c);
    handshakes--;
    host_wake(&handshake_ended);
    if (proven) {
        c->next = connections;
        connections = c;
        serve_peer(first);
        receive_until_closed(c);
    }
    destroy(c);
}

static struct connection *connection_to(uint32_t node)
{
    struct connection *c = connections;
    while (c && (c->channel.node != node || c->is_retiring || (c->closed && c->sending)))
        c = c->next;
    if (c)
        return c;
    c = allocate(sizeof *c);
    c->channel.node = node;
    c->next = connections;
    connections = c;
    if (task_start(dial_task, c) == E_OK)
        return c;
    destroy(c);
    return NULL;
}

/* A request for several replicas is queued for each before any is sent. */
static void share_body(struct envelope *envelope)
{
    for (struct connection *c = connections; c && !envelope->parcel; c = c->next)
        if (c->queue.first && c->queue.last->body == envelope->body && c->channel.cipher == SEAL_AES)
            channel_share_body(envelope, c->queue.last);
}

void host_send(struct fs *fs, struct envelope *envelope)
{
    struct connection *c = connection_to(envelope->node);
    if (!c || c->closed || c->queue.bytes > 2 * inbox_bytes_max()) {
        rpc_peer_failed(fs, envelope->node);
        envelope_free(envelope);
        return;
    }
    if (c->channel.cipher == SEAL_AES)
        share_body(envelope);
    c->is_used = true;
    queue_push(&c->queue, envelope);
    host_wake(&c->changed);
}

/* A peer that does not return the farewell has failed. */
static void end_if_idle(struct connection *c)
{
    if (c->is_used || !c->sending || !c->idle_since)
        c->idle_since = host_now();
    c->is_used = false;
    if (host_now() - c->idle_since < IDLE_LIMIT)
        return;
    if (c->is_retiring)
        close_connection(c);
    else if (fs_is_in_large_cluster(&the_fs))
        say_farewell(c);
}

/* The table is usually in the order of the numbers, without gaps. */
static bool is_current(const struct connection *c, const struct array *node_states)
{
    const struct node_state *nodes = node_states->at;
    const size_t count = node_states->bytes / sizeof *nodes;
    for (size_t i = 0; i < count; i++) {
        const struct node_state *node = &nodes[(c->channel.node - 1 + i) % count];
        if (node->node == c->channel.node && node->up && node->boot == c->address.boot)
            return true;
    }
    return !c->address.ipv4;
}

void transport_review(const struct array *node_states)
{
    uint8_t key[SEAL_KEY_BYTES];
    uint64_t key_id = 0;
    bool knows_key = connections && cluster_service_key(&key_id, key) == E_OK;
    seal_wipe(key, sizeof key);
    for (struct connection *c = connections; c; c = c->next) {
        if (!is_current(c, node_states) || (knows_key && c->sending && c->channel.key_id != key_id))
            close_connection(c);
        else
            end_if_idle(c);
    }
}

static err_t open_listener(handle_t *listener)
{
    enum { REUSE_ADDRESS = 3 };
    TRY(open_socket(DEADLINE_NEVER, listener));
    TRY(socket_option(*listener, DEADLINE_NEVER, REUSE_ADDRESS, 1));
    TRY(socket_bind(*listener, DEADLINE_NEVER, 0, FS_PORT));
    return socket_listen(*listener, DEADLINE_NEVER, BACKLOG);
}

static uint32_t handshakes_with(uint32_t ipv4)
{
    uint32_t count = 0;
    for (const struct connection *c = unauthenticated; c; c = c->next)
        if (c->accepted_from == ipv4)
            count++;
    return count;
}

static uint64_t handshakes_max(void)
{
    return smaller(larger(host_memory_bytes() / BYTES_PER_HANDSHAKE, HANDSHAKES_MIN), BACKLOG);
}

static err_t accept_one(handle_t listener)
{
    while (handshakes >= handshakes_max())
        host_wait(&handshake_ended, DEADLINE_NEVER);
    struct connection *c = allocate(sizeof *c);
    err_t err = UNLOCKED(socket_accept(listener, DEADLINE_NEVER, &c->channel.socket, &c->accepted_from, NULL));
    if (err || handshakes_with(c->accepted_from) >= HANDSHAKES_PER_ADDRESS || task_start(accepted_task, c) != E_OK) {
        destroy(c);
        return err;
    }
    c->next = unauthenticated;
    unauthenticated = c;
    handshakes++;
    return E_OK;
}

/* Starts over when the network server restarts. */
void transport_listen(void *unused)
{
    for (err_t err = E_OK; err != E_NOT_FOUND; pause_for(NS_PER_S)) {
        handle_t listener = HANDLE_NONE;
        for (err = UNLOCKED(open_listener(&listener)); !err;)
            err = accept_one(listener);
        if (listener)
            os_handle_close(listener);
    }
}
