/* A holder, which has a thread for each agent. The rules are in holder.h. */
#define _GNU_SOURCE
#include "holder.h"
#include "member.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <images/start.h>
#include <mpi/channel.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>
#include <wire/wire.h>

#define END_BYTES     40u
#define SHORTAGE_US   100000u
#define MESSAGE_BYTES (sizeof(struct channel_header) + LINK_BYTES)

static struct {
    struct os_mutex lock;
    struct os_cond idle;
    uint32_t agents;
} holder;

/* ---- one agent ---- */

struct order {
    const char *image, *directory;
    char **texts; /* the words, NULL, the variables, NULL */
    char **variables;
};

static char *get_text(struct wire_reader *r)
{
    return (char *)wire_take(r, strnlen((const char *)r->from + r->used, wire_left(r)) + 1);
}

/* The caller frees `texts` in any case. */
static bool decode_order(const char *data, size_t bytes, struct order *o)
{
    struct wire_reader r = wire_reader(data, bytes);
    const size_t words = wire_get_u32(&r), variables = wire_get_u32(&r);
    if (!words || words + variables > bytes)
        return false;
    o->image = get_text(&r);
    o->directory = get_text(&r);
    o->texts = resize(NULL, (words + variables + 2) * sizeof *o->texts);
    o->variables = o->texts + words + 1;
    for (size_t i = 0; i < words + variables + 2; i++)
        o->texts[i] = i == words || i == words + variables + 1 ? NULL : get_text(&r);
    return !r.failed;
}

/* The agents of a member share the writable layer of the job's image, which is the holder's. */
static err_t spawn_agent(const struct order *o, int socket, int up, int messages, struct spawned *process_out)
{
    image_hash own;
    const bool inherits_root = o->image[0] && image_current(own) && strcmp(own, o->image) == 0;
    char **command = children_command(o->image[0] && !inherits_root ? o->image : NULL, o->texts);
    struct spawn s = {.path = command[0],
                      .arguments = command,
                      .environment = o->variables,
                      .directory = o->directory,
                      .contained = true,
                      .deadline = DEADLINE_NEVER};
    s.handles[STARTUP_NAMES] = os_startup_handle(STARTUP_NAMES);
    if (inherits_root)
        s.handles[STARTUP_ROOT] = shoal_root();
    os_spawn_fd(&s, STDIN_FILENO, shoal_fd_handle(STDIN_FILENO));
    os_spawn_fd(&s, STDOUT_FILENO, shoal_fd_handle(messages));
    os_spawn_fd(&s, STDERR_FILENO, shoal_fd_handle(messages));
    os_spawn_fd(&s, LINK_DOWN_FD, shoal_fd_handle(socket));
    os_spawn_fd(&s, LINK_UP_FD, shoal_fd_handle(up));
    err_t err = os_spawn_service(DEADLINE_NEVER, &s.service);
    if (!err) {
        err = os_spawn(&s, process_out);
        os_handle_close(s.service);
    }
    free(command);
    return err;
}

/* `message` begins with room for the header, so that it goes out as one segment. */
static bool send_message(int socket, enum holder_kind kind, char *message, size_t bytes)
{
    const struct channel_header header = {kind, (uint32_t)bytes};
    memcpy(message, &header, sizeof header);
    return send_all(socket, message, (uint32_t)(sizeof header + bytes));
}

/* False: the parent is gone. */
static bool relay(int socket, int up, int messages)
{
    static const enum holder_kind kinds[] = {HOLDER_MESSAGE, HOLDER_LINK};
    struct pollfd ends[] = {{.fd = messages, .events = POLLIN}, {.fd = up, .events = POLLIN}};
    char *message = resize(NULL, MESSAGE_BYTES);
    bool has_parent = true;
    while (has_parent && (ends[0].fd >= 0 || ends[1].fd >= 0)) {
        if (poll(ends, 2, -1) < 0) {
            usleep(SHORTAGE_US);
            continue;
        }
        const size_t i = ends[0].revents ? 0 : 1;
        const ssize_t got = read(ends[i].fd, message + sizeof(struct channel_header), LINK_BYTES);
        if (got > 0)
            has_parent = send_message(socket, kinds[i], message, (size_t)got);
        else
            ends[i].fd = -1;
    }
    free(message);
    return has_parent;
}

static void close_if_open(int fd)
{
    if (fd >= 0)
        close(fd);
}

/* An error: the agent never ran. */
static err_t run_agent(const struct order *o, int socket, struct group_end *ended_out)
{
    int up[2] = {-1, -1}, messages[2] = {-1, -1};
    struct spawned process = {0};
    err_t err = E_NO_MEMORY;
    if (pipe2(up, O_CLOEXEC) == 0 && pipe2(messages, O_CLOEXEC) == 0)
        err = spawn_agent(o, socket, up[1], messages[1], &process);
    close_if_open(up[1]);
    close_if_open(messages[1]);
    if (!err) {
        if (!relay(socket, up[0], messages[0]))
            (void)task_signal(process.control, SIGKILL);
        group_measure(&process, ended_out);
        os_handle_close(process.control);
    }
    close_if_open(up[0]);
    close_if_open(messages[0]);
    return err;
}

static void send_end(int socket, err_t of_start, const struct group_end *ended)
{
    char message[sizeof(struct channel_header) + END_BYTES];
    struct wire_writer w = wire_writer(message + sizeof(struct channel_header), END_BYTES);
    wire_put_u32(&w, (uint32_t)of_start);
    wire_put_u32(&w, (uint32_t)ended->err);
    wire_put_u32(&w, ended->end.cause);
    wire_put_u32(&w, ended->end.code);
    wire_put_u64(&w, ended->end.detail);
    wire_put_u64(&w, ended->cpu_ns);
    wire_put_u64(&w, ended->peak_bytes);
    ASSERT(!w.failed && w.used == END_BYTES);
    (void)send_message(socket, HOLDER_END, message, END_BYTES);
}

static void serve_parent(int socket)
{
    char unread[512];
    struct channel_header header;
    struct order order = {0};
    struct group_end ended = {0};
    char *data = channel_receive(socket, &header);
    if (!data)
        return;
    err_t err = E_BAD_MESSAGE;
    if (header.kind == HOLDER_START && decode_order(data, header.bytes, &order))
        err = run_agent(&order, socket, &ended);
    free(order.texts);
    free(data);
    send_end(socket, err, &ended);
    while (recv(socket, unread, sizeof unread, 0) > 0)
        continue;
}

static void *agent_thread(void *argument)
{
    const int socket = (int)(intptr_t)argument;
    (void)setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    serve_parent(socket);
    close(socket);
    os_mutex_lock(&holder.lock);
    if (--holder.agents == 0)
        os_cond_signal(&holder.idle);
    os_mutex_unlock(&holder.lock);
    return NULL;
}

/* ---- listening ---- */

static void *accept_thread(void *listener)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    for (;;) {
        struct sockaddr_in peer;
        const int socket =
            accept4((int)(intptr_t)listener, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}, SOCK_CLOEXEC);
        if (socket < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ECONNABORTED)) {
            usleep(SHORTAGE_US);
        } else if (socket < 0) {
            slurm_die("cannot accept the job's steps: %s", strerror(errno));
        } else if (!members_have_address(peer.sin_addr.s_addr)) {
            close(socket);
        } else {
            os_mutex_lock(&holder.lock);
            holder.agents++;
            os_mutex_unlock(&holder.lock);
            steps_start_thread(agent_thread, (void *)(intptr_t)socket);
        }
    }
    return NULL;
}

static uint16_t start_listening(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {members_address(members_own())}};
    socklen_t bytes = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, bytes) != 0 || listen(listener, SOMAXCONN) != 0 ||
        getsockname(listener, (struct sockaddr *)&address, &bytes) != 0)
        slurm_die("cannot listen for the job's steps: %s", strerror(errno));
    steps_start_thread(accept_thread, (void *)(intptr_t)listener);
    return ntohs(address.sin_port);
}

uint16_t holder_start_for_root(void)
{
    return start_listening(0);
}

/* Signals for the job are meant for its steps. The agents would end with this process, before their grace period. */
void holder_run(void)
{
    sigset_t signals;
    if (!members_count())
        slurm_die("this node's network server does not know the job's members");
    sigfillset(&signals);
    sigprocmask(SIG_SETMASK, &signals, NULL);
    steps_allow_many_descriptors();
    (void)start_listening(HOLDER_PORT);
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    while (sigwaitinfo(&signals, NULL) != SIGTERM)
        continue;
    os_mutex_lock(&holder.lock);
    while (holder.agents)
        (void)os_cond_wait(&holder.idle, &holder.lock, DEADLINE_NEVER);
    sigprocmask(SIG_UNBLOCK, &signals, NULL);
    raise(SIGTERM);
    _exit(128 + SIGTERM);
}
