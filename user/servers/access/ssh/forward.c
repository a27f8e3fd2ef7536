/* Forwarded connections: `ssh -L`, -W, -J and -D. A thread resolves and connects, so that a slow target holds up no
 * other channel. The request is answered when that has ended. A connection to the forwarded agent or to a port of
 * `ssh -R` goes the other way: the server asks for its channel. */
#include "connections/connection.h"
#include "ssh.h"

#include <abi/file.h>
#include <errno.h>
#include <fcntl.h>
#include <libssh/callbacks.h>
#include <libssh/server.h>
#include <libssh/ssh2.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FORWARDS_MAX = 64, CHUNK_BYTES = 32000 };

static struct forward {
    struct forward *next;
    ssh_message request; /* until it is answered */
    _Atomic bool attempted;
    const char *failure;
    ssh_channel ssh;
    struct ssh_channel_callbacks_struct callbacks;
    int socket;
    struct arrival arrival; /* of a connection that goes the other way; the agent's has port 0 */
    bool is_opening;        /* the client has not yet confirmed its channel */
    bool client_closed, input_ended, output_ended;
    struct input input;
} *forwards;
static uint32_t forward_count;

static const char *connect_to(const struct addrinfo *found, int *socket_out)
{
    int error = EHOSTUNREACH;
    for (; found; found = found->ai_next) {
        *socket_out = socket(found->ai_family, SOCK_STREAM, 0);
        if (*socket_out >= 0 && connect(*socket_out, found->ai_addr, found->ai_addrlen) == 0)
            return NULL;
        error = errno;
        close(*socket_out);
    }
    *socket_out = -1;
    return strerror(error);
}

/* Blocks. */
static void *attempt(void *context)
{
    struct forward *f = context;
    struct addrinfo *found;
    char port[12];
    snprintf(port, sizeof port, "%d", ssh_message_channel_request_open_destination_port(f->request));
    int error = getaddrinfo(ssh_message_channel_request_open_destination(f->request), port,
                            &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    f->failure = error ? gai_strerror(error) : connect_to(found, &f->socket);
    if (!error)
        freeaddrinfo(found);
    f->attempted = true;
    os_signal(server_notification(), BIT_DESCRIPTOR);
    return NULL;
}

void forward_open(ssh_message message)
{
    struct forward *f = forward_count < FORWARDS_MAX ? calloc(1, sizeof *f) : NULL;
    if (f)
        *f = (struct forward){.next = forwards, .request = open_request_copy(message), .socket = -1};
    if (f && f->request && connection_start_thread(attempt, f)) {
        forwards = f;
        forward_count++;
        return;
    }
    open_request_refuse(message, SSH2_OPEN_RESOURCE_SHORTAGE, "too many forwarded connections");
    if (f)
        ssh_message_free(f->request);
    free(f);
}

/* Until the client has ended its input, closing the socket resets it, also if this process is killed. */
static void expect_input(const struct forward *f, bool is_expected)
{
    setsockopt(f->socket, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = is_expected}, sizeof(struct linger));
}

static void on_close(ssh_session session, ssh_channel ssh, void *context)
{
    struct forward *f = context;
    f->client_closed = true;
}

static void watch_for_close(struct forward *f)
{
    f->callbacks = (struct ssh_channel_callbacks_struct){
        .size = sizeof f->callbacks, .userdata = f, .channel_close_function = on_close};
    ssh_set_channel_callbacks(f->ssh, &f->callbacks);
    expect_input(f, true);
}

/* At the limit, programs wait in the socket's backlog. */
static bool accept_for_client(void)
{
    struct arrival arrival = {0};
    if (forward_count == FORWARDS_MAX)
        return false;
    int accepted = agent_socket_accept(&arrival.session);
    if (accepted < 0)
        accepted = remote_port_accept(&arrival);
    if (accepted < 0)
        return false;
    if (arrival.port)
        setsockopt(accepted, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    struct forward *f = malloc(sizeof *f);
    if (!f) {
        close(accepted);
        return true;
    }
    *f = (struct forward){.next = forwards,
                          .ssh = ssh_channel_new(arrival.session),
                          .socket = accepted,
                          .arrival = arrival,
                          .is_opening = true};
    if (f->ssh)
        watch_for_close(f);
    forwards = f;
    forward_count++;
    return true;
}

static void continue_opening(struct forward *f)
{
    ssh_session session = ssh_channel_get_session(f->ssh);
    const struct arrival *a = &f->arrival;
    ssh_set_blocking(session, false);
    const int result = a->port
                           ? ssh_channel_open_reverse_forward(f->ssh, a->address, a->port, a->origin, a->origin_port)
                           : ssh_channel_open_auth_agent(f->ssh);
    ssh_set_blocking(session, true);
    f->is_opening = result == SSH_AGAIN;
    if (result == SSH_ERROR) { /* a refused channel must not be closed */
        ssh_channel_free(f->ssh);
        f->ssh = NULL;
    }
}

static void answer(struct forward *f)
{
    f->ssh = f->failure ? NULL : ssh_channel_new(open_request_session(f->request));
    if (f->ssh) {
        watch_for_close(f);
        setsockopt(f->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        fcntl(f->socket, F_SETFL, O_NONBLOCK);
        ssh_message_channel_request_open_reply_accept_channel(f->request, f->ssh);
    } else {
        open_request_refuse(f->request, SSH2_OPEN_CONNECT_FAILED, f->failure ? f->failure : strerror(ENOMEM));
    }
    ssh_message_free(f->request);
    f->request = NULL;
}

static bool move_input(struct forward *f)
{
    enum flow flow = f->input_ended ? FLOW_WAITS : input_move(&f->input, f->ssh, f->socket);
    if (flow == FLOW_ENDED) {
        f->input_ended = true;
        expect_input(f, false);
        shutdown(f->socket, SHUT_WR);
    }
    return flow != FLOW_WAITS;
}

static bool move_output(struct forward *f)
{
    static char chunk[CHUNK_BYTES];
    const uint32_t window = ssh_channel_window_size(f->ssh);
    if (f->output_ended || f->client_closed || !window || !server_poll(f->socket, POLL_READABLE))
        return false;
    ssize_t bytes = read(f->socket, chunk, window < sizeof chunk ? window : sizeof chunk);
    if (bytes < 0 && errno == EAGAIN)
        return false;
    f->output_ended = bytes <= 0;
    f->input_ended |= bytes < 0;
    if (bytes > 0)
        ssh_channel_write(f->ssh, chunk, (uint32_t)bytes);
    else
        ssh_channel_send_eof(f->ssh);
    return true;
}

static void release(struct forward *f)
{
    if (f->ssh) {
        ssh_remove_channel_callbacks(f->ssh, &f->callbacks);
        ssh_channel_close(f->ssh);
        ssh_channel_free(f->ssh);
    }
    if (f->socket >= 0)
        close(f->socket);
    free(f->input.bytes);
    free(f);
    forward_count--;
}

/* What the client sent before it closed the channel is still delivered. */
static bool is_over(const struct forward *f)
{
    return !f->request && (!f->ssh || (f->input_ended && (f->output_ended || f->client_closed)));
}

bool forwards_step(void)
{
    bool moved = accept_for_client();
    for (struct forward *f = forwards; f; f = f->next) { /* libssh's callbacks can add to the front meanwhile */
        if (f->request && f->attempted) {
            answer(f);
            moved = true;
        }
        if (f->ssh && f->is_opening)
            continue_opening(f);
        if (f->ssh && !f->is_opening) {
            moved |= move_input(f);
            moved |= move_output(f);
        }
    }
    for (struct forward **link = &forwards, *f;;) {
        f = *link;
        if (!f)
            break;
        if (!is_over(f)) {
            link = &f->next;
            continue;
        }
        *link = f->next;
        release(f);
        moved = true;
    }
    return moved;
}
