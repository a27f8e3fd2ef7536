/* The tables of sockets in /proc/net. They have the sockets among the descriptors that the caller may see. */
#include <abi/socket.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <os/syscall.h>
#include <search.h>
#include <shoal/network.h>
#include <string.h>

#include "proc.h"

struct listing {
    FILE *to;
    int kind;        /* SOCKET_TABLE */
    uint64_t server; /* the serial of its endpoint */
    void *seen;      /* a tree of badges */
    uint32_t rows;
};

static uint32_t setting(handle_t socket, enum socket_setting which)
{
    uint32_t value = 0;
    (void)socket_get(socket, DEADLINE_NEVER, which, &value);
    return value;
}

/* Words are printed as they lie in memory. */
static void write_address(FILE *to, uint32_t family, const struct socket_address *a)
{
    uint32_t words[4];
    memcpy(words, a->ip, sizeof words);
    for (size_t i = 0; i < (family == SOCKET_IPV6 ? COUNT_OF(words) : 1); i++)
        fprintf(to, "%08X", words[i]);
    fprintf(to, ":%04X ", a->port);
}

static void write_unix_name(FILE *to, const struct socket_address *a)
{
    fputs(a->length ? " " : "", to);
    for (size_t i = 0; i < a->length && i < sizeof a->name; i++)
        fputc(a->name[i] && a->name[i] != '\n' ? a->name[i] : '@', to);
    fputc('\n', to);
}

static void write_socket(struct listing *l, handle_t socket, uint32_t user)
{
    enum { ACCEPTS = 0x10000, UNCONNECTED = 1, CONNECTED = 3 };
    struct socket_address local = {0}, peer = {0};
    const uint32_t family = setting(socket, SOCKET_FAMILY), type = setting(socket, SOCKET_TYPE);
    if ((int)SOCKET_TABLE(family, family == SOCKET_UNIX ? 0 : type) != l->kind)
        return;
    uint64_t inode = 0;
    (void)file_stat(socket, DEADLINE_NEVER, NULL, NULL, NULL, NULL, &inode);
    (void)socket_address_of(socket, DEADLINE_NEVER, false, &local, sizeof local, NULL);
    const bool has_peer = !socket_address_of(socket, DEADLINE_NEVER, true, &peer, sizeof peer, NULL);
    if (family == SOCKET_UNIX) {
        fprintf(l->to, "%016x: 00000002 00000000 %08X %04X %02X %5lu", 0,
                setting(socket, SOCKET_IS_LISTENING) ? ACCEPTS : 0, type, has_peer ? CONNECTED : UNCONNECTED, inode);
        write_unix_name(l->to, &local);
    } else if (local.port) {
        struct socket_tcp_status status = {.state = has_peer ? SOCKET_TCP_ESTABLISHED : SOCKET_TCP_CLOSED};
        if (type == SOCKET_STREAM)
            (void)socket_tcp_status(socket, DEADLINE_NEVER, &status, sizeof status, NULL);
        fprintf(l->to, "%4u: ", l->rows++);
        write_address(l->to, family, &local);
        write_address(l->to, family, &peer);
        fprintf(l->to, "%02X %08X:%08X 00:00000000 00000000 %5u        0 %lu 1 %016x\n", status.state, status.in_flight,
                status.unaccepted + setting(socket, SOCKET_UNREAD_BYTES), user, inode, 0);
    }
}

/* Badges rise, and the tree does not balance itself, so they are compared by a hash. */
static int compare_badges(const void *a, const void *b)
{
    const uint64_t odd = 0x9e3779b97f4a7c15, of_a = (uint64_t)a * odd, of_b = (uint64_t)b * odd;
    return (of_a > of_b) - (of_a < of_b);
}

static void keep_badge(void *badge) {}

/* Only the network server is called, so no other server can delay the list. */
static void write_sockets_of(struct listing *l, pid_t pid)
{
    struct process_details process = {0};
    struct linked_file file;
    for (int fd = 0;; fd++) {
        fd = proc_next_descriptor(pid, fd);
        if (fd < 0)
            break;
        struct handle_info info;
        if (proc_take_descriptor(&(struct proc_subject){.pid = pid, .number = fd}, &file))
            continue;
        if (!os_handle_info(file.handle, &info) && !info.remote && info.serial == l->server &&
            !tfind((void *)info.badge, &l->seen, compare_badges) &&
            (process.pid || !shoal_process_details(pid, &process))) {
            (void)tsearch((void *)info.badge, &l->seen, compare_badges);
            write_socket(l, file.handle, process.user.effective);
        }
        os_handle_close(file.handle);
    }
}

void write_sockets(FILE *to, const struct proc_subject *unused, int kind)
{
    struct handle_info server = {0};
    handle_t net;
    if (kind == SOCKET_TABLE(SOCKET_UNIX, 0))
        fputs("Num       RefCount Protocol Flags    Type St Inode Path\n", to);
    else
        fprintf(to, "  sl  local_address %s   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n",
                kind >= SOCKET_TABLE(SOCKET_IPV6, 0) ? "remote_address" : "rem_address");
    if (shoal_network(&net))
        return;
    (void)os_handle_info(net, &server);
    os_handle_close(net);
    struct listing l = {.to = to, .kind = kind, .server = server.serial};
    for (pid_t pid = 0;; pid++) {
        pid = proc_next_process(pid);
        if (pid < 0)
            break;
        write_sockets_of(&l, pid);
    }
    tdestroy(l.seen, keep_badge);
}
