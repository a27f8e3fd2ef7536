/* Sockets in each state. All traffic goes to sockets of the same group, on loopback.
 * Where Linux's error is not that of POSIX, only Linux programs get it. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/time.h>
#include <sys/un.h>

#include "file_probes.h"

#define NAME(address)  (struct sockaddr *)&(address), sizeof(address)
#define MESSAGE(bytes) {.msg_iov = PIECE(bytes), .msg_iovlen = 1}

static struct sockaddr_in address;

/* Sets `address`. */
static int bound(int type)
{
    const int fd = socket(AF_INET, type, 0);
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (bind(fd, NAME(address)) || getsockname(fd, (struct sockaddr *)&address, &(socklen_t){sizeof address}))
        abort();
    return fd;
}

static int option(int fd, int level, int name)
{
    int value;
    return getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}) ? -1 : value;
}

static int name_bytes(int (*get)(int, struct sockaddr *, socklen_t *), int fd, socklen_t bytes)
{
    return get(fd, (struct sockaddr *)buffer, &bytes) ? -1 : (int)bytes;
}

static void probe_socket(const char *name, int fd)
{
    probe_label("%s", name);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    P(name_bytes((void *)getsockname, fd, 99));
    P(name_bytes((void *)getsockname, fd, -1));
    P(name_bytes((void *)getpeername, fd, 1));
    P(events_of(fd));
    P(accept(fd, NULL, NULL));
    LINUX(recv(fd, buffer, 1, 0));
    LINUX(send(fd, buffer, 1, MSG_NOSIGNAL));
    LINUX(send(fd, buffer, 1, MSG_NOSIGNAL | MSG_CONFIRM | MSG_WAITALL));
    P(bind(fd, (struct sockaddr *)&address, 1));
    P(connect(fd, (struct sockaddr *)&address, 1));
    P(option(fd, SOL_SOCKET, SO_TYPE));
    P(option(fd, SOL_SOCKET, SO_PROTOCOL));
    P(option(fd, SOL_SOCKET, SO_ACCEPTCONN));
    P(option(fd, SOL_SOCKET, 9999));
    LINUX(option(fd, 9999, 1));
    LINUX(option(fd, IPPROTO_IP, 9999));
    LINUX(option(fd, IPPROTO_TCP, TCP_NODELAY));
    P(getsockopt(fd, SOL_SOCKET, SO_TYPE, buffer, &(socklen_t){-1}));
    P(setsockopt(fd, SOL_SOCKET, SO_TYPE, &(int){1}, 4));
    P(setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, 1));
    P(setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, NULL, 4));
    P(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, -1}, 16));
    LINUX(setsockopt(fd, 9999, 1, &(int){1}, 4));
    LINUX(setsockopt(fd, IPPROTO_IP, IP_TTL, "\7", 1));
    LINUX(setsockopt(fd, IPPROTO_IP, IP_TTL, &(int){256}, 4));
    LINUX(bind(fd, bad, 16));
    LINUX(getsockname(fd, bad, &(socklen_t){16}));
    LINUX(getsockopt(fd, SOL_SOCKET, SO_TYPE, buffer, bad));
    LINUX(sendmsg(fd, bad, 0));
    LINUX(recvmsg(fd, bad, 0));
    P(shutdown(fd, 77));
    if (strstr(name, "new Unix"))
        FIXED(ENOTCONN, shutdown(fd, SHUT_WR));
    else
        P(shutdown(fd, SHUT_WR));
}

GROUP(socket_states)
{
    int ends[2];
    const int listener = bound(SOCK_STREAM), client = socket(AF_INET, SOCK_STREAM, 0);
    P(connect(socket(AF_INET, SOCK_STREAM, 0), NAME(address)));
    P(listen(listener, -1));
    P(bind(listener, NAME(address)));
    P(bind(client, NAME(address)));
    P(connect(listener, NAME(address)));
    P(connect(client, NAME(address)));
    P(connect(client, NAME(address)));
    P(listen(client, 1));
    P(accept4(listener, NULL, NULL, NO_FLAG));
    const int server = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    P(fcntl(server, F_GETFD));
    P(send(client, "ab", 2, MSG_MORE) + send(client, "c", 1, 0));
    P(recv(server, buffer, 3, MSG_WAITALL));
    LINUX(recv(server, buffer, 1, MSG_OOB));
    P(recv(server, buffer, 1, MSG_ERRQUEUE));
    probe_socket("closed", CLOSED);
    probe_socket("TCP listener", listener);
    probe_socket("TCP connection", client);
    probe_socket("new TCP", socket(AF_INET, SOCK_STREAM, 0));
    probe_socket("new UDP", socket(AF_INET, SOCK_DGRAM, 0));
    probe_socket("new Unix stream", socket(AF_UNIX, SOCK_STREAM, 0));
    probe_socket("new Unix datagram", socket(AF_UNIX, SOCK_DGRAM, 0));
    socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends);
    probe_socket("packet pair", ends[0]);
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    close(ends[1]);
    probe_socket("abandoned stream", ends[0]);
}

GROUP(socket_creation)
{
    int ends[2];
    P(socket(AF_UNSPEC, SOCK_STREAM, 0));
    P(socket(AF_INET, 75, 0));
    P(socket(AF_INET, SOCK_STREAM, IPPROTO_UDP));
    P(socket(AF_INET, SOCK_STREAM, -1));
    P(socket(AF_INET, SOCK_RAW, 0));
    OK(socket(AF_UNIX, SOCK_STREAM, PF_UNIX));
    P(socketpair(AF_INET, SOCK_STREAM, 0, ends));
    P(socketpair(AF_INET, SOCK_RAW, 0, ends));
    LINUX(socketpair(AF_UNIX, SOCK_STREAM, 0, bad));
    const int fd = socket(AF_UNIX, SOCK_DGRAM, 0);
    P(bind(fd, &(struct sockaddr){.sa_family = AF_UNIX}, 2));
    P(name_bytes((void *)getsockname, fd, 99));
}

GROUP(path_sockets)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX, .sun_path = "name"},
                       other = {.sun_family = AF_UNIX, .sun_path = "other"};
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    P(connect(client, NAME(name)));
    P(listen(listener, 1));
    P(bind(socket(AF_INET, SOCK_STREAM, 0), NAME(name)));
    P(bind(listener, NAME(name)));
    P(status_of("name").st_mode);
    P(bind(listener, NAME(other)));
    P(access("other", F_OK));
    P(bind(client, NAME(name)));
    P(connect(client, NAME(name)));
    P(listen(listener, 1));
    P(connect(socket(AF_UNIX, SOCK_DGRAM, 0), NAME(name)));
    P(connect(client, NAME(name)));
    P(connect(client, NAME(name)));
    P(name_bytes((void *)getpeername, client, 99));
}

GROUP(udp_msg_more)
{
    const int in = bound(SOCK_DGRAM), out = socket(AF_INET, SOCK_DGRAM, 0);
    P(send(out, "lost", 4, MSG_MORE));
    P(sendto(out, "a", 1, MSG_MORE, NAME(address)));
    P(write(dup(out), "b", 1));
    P(recv(in, buffer, 99, 0) == 2 && HOLDS("ab"));
    P(connect(out, NAME(address)));
    P(send(out, "head", 4, MSG_MORE));
    P(recv(in, buffer, 99, MSG_DONTWAIT));
    P(send(out, "body", 4, 0));
    P(recv(in, buffer, 99, 0) == 8 && HOLDS("headbody"));
    P(send(out, buffer, 40000, MSG_MORE));
    P(send(out, buffer, 40000, MSG_MORE));
    P(send(out, "next", 4, 0));
    P(recv(in, buffer, 99, 0));
}

GROUP(datagrams)
{
    const int in = bound(SOCK_DGRAM), out = socket(AF_INET, SOCK_DGRAM, 0);
    struct mmsghdr messages[] = {{MESSAGE(3)}, {MESSAGE(5)}, {MESSAGE(7)}};
    struct msghdr message = MESSAGE(2);
    P(listen(in, 1));
    P(connect(out, NAME(address)));
    P(send(out, buffer, 65508, 0));
    P(send(out, buffer, 1, MSG_OOB));
    LINUX(send(out, bad, 1, 0));
    P(sendmsg(out, &(struct msghdr){.msg_iov = PIECE(1), .msg_iovlen = IOV_MAX + 1}, 0));
    P(sendmmsg(CLOSED, messages, 0, 0));
    P(sendmmsg(out, messages, 3, 0));
    P(recv(in, buffer, 1, MSG_PEEK | MSG_TRUNC));
    P(unread(in));
    P(recvmsg(in, &message, 0) == 2 && message.msg_flags == MSG_TRUNC);
    P(recvmmsg(in, messages, 3, 0, &(struct timespec){-1, 0}));
    P(recvmmsg(in, messages, 3, 0, &(struct timespec){0, 0}));
    P(recvmmsg(in, messages + 1, 2, MSG_WAITFORONE, &(struct timespec){99, 0}));
    P(messages[1].msg_len);
    LINUX(recvmmsg(in, bad, 1, 0, NULL));
    messages[1].msg_hdr.msg_iov = bad;
    LINUX(sendmmsg(out, messages, 2, 0));
    P(connect(out, &(struct sockaddr){.sa_family = AF_UNSPEC}, 16));
    P(send(out, buffer, 1, 0));
}
