/* test_sockets GROUP: socket behaviour over loopback. Portable: the same file runs on Linux as the oracle. */
#define _GNU_SOURCE 1
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition)    check(condition, #condition, __LINE__)
#define FAILS(call, number) CHECK((call) == -1 && errno == (number))
#define AT(place)           (struct sockaddr *)&(place).address, (place).length

struct place {
    struct sockaddr_storage address;
    socklen_t length;
};

static char pattern[70000], data[70000];
static const char *program;

static void check(int holds, const char *text, int line)
{
    if (holds)
        return;
    printf("line %d: %s (errno: %s)\n", line, text, strerror(errno));
    exit(1);
}

static struct place place_at(const char *host, const char *port)
{
    struct addrinfo *found;
    CHECK(getaddrinfo(host, port, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &found) == 0);
    struct place place = {.length = found->ai_addrlen};
    memcpy(&place.address, found->ai_addr, place.length);
    freeaddrinfo(found);
    return place;
}

static int bound(const char *host, int type, struct place *place)
{
    *place = place_at(host, "0");
    int fd = socket(place->address.ss_family, type, 0);
    CHECK(bind(fd, AT(*place)) == 0 && getsockname(fd, (struct sockaddr *)&place->address, &place->length) == 0);
    return fd;
}

static void connect_pair(int listener, struct place place, int fds[2])
{
    fds[0] = socket(place.address.ss_family, SOCK_STREAM, 0);
    CHECK(listen(listener, 8) == 0 && connect(fds[0], AT(place)) == 0);
    fds[1] = accept(listener, NULL, NULL);
    CHECK(fds[1] >= 0);
}

static int option(int fd, int level, int name)
{
    int value;
    return getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}) ? -1 : value;
}

static int await(int fd, short events)
{
    struct pollfd p = {.fd = fd, .events = events};
    CHECK(poll(&p, 1, -1) == 1);
    return p.revents;
}

/* Fills the connection without blocking, then reads everything back. */
static void check_backpressure(const int fds[2])
{
    size_t sent = 0, received = 0;
    ssize_t bytes;
    for (;;) {
        bytes = send(fds[0], pattern + sent % 251, 69001, MSG_DONTWAIT);
        if (bytes <= 0)
            break;
        sent += (size_t)bytes;
    }
    CHECK(errno == EAGAIN && sent > 65536 && shutdown(fds[0], SHUT_WR) == 0);
    for (;; received += (size_t)bytes) {
        bytes = recv(fds[1], data, 33333, 0);
        if (bytes <= 0)
            break;
        CHECK(memcmp(data, pattern + received % 251, (size_t)bytes) == 0);
    }
    CHECK(bytes == 0 && received == sent);
}

static void check_stream(const int fds[2])
{
    FAILS(recv(fds[1], data, 1, MSG_DONTWAIT), EAGAIN);
    CHECK(write(fds[0], "ab", 2) == 2 && send(fds[0], "cd", 2, 0) == 2);
    CHECK(recv(fds[1], data, 2, MSG_PEEK) == 2 && recv(fds[1], data, 4, MSG_WAITALL) == 4 && !memcmp(data, "abcd", 4));
    /* After a short read, the next still takes all that waits: edge-triggered programs rely on it. */
    CHECK(write(fds[0], "e", 1) == 1 && read(fds[1], data, sizeof data) == 1 && write(fds[0], pattern, 5000) == 5000);
    CHECK(recv(fds[1], data, 5000, MSG_PEEK | MSG_WAITALL) == 5000 && read(fds[1], data, sizeof data) == 5000);
    check_backpressure(fds);
    FAILS(send(fds[0], "x", 1, MSG_NOSIGNAL), EPIPE);
    CHECK(write(fds[1], "z", 1) == 1 && close(fds[1]) == 0 && recv(fds[0], data, 9, MSG_WAITALL) == 1);
    CHECK((await(fds[0], POLLIN) & POLLHUP) && close(fds[0]) == 0);
}

static void check_tcp(const char *host)
{
    struct place place;
    int fds[2], listener = bound(host, SOCK_STREAM, &place);
    int fd = socket(place.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    FAILS(bind(fd, AT(place)), EADDRINUSE);
    FAILS(connect(fd, AT(place)), EINPROGRESS);
    CHECK((await(fd, POLLOUT) & POLLERR) && option(fd, SOL_SOCKET, SO_ERROR) == ECONNREFUSED);
    CHECK(option(fd, SOL_SOCKET, SO_ERROR) == 0);
    CHECK(setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0);
    connect_pair(listener, place, fds);
    CHECK(option(fds[1], IPPROTO_TCP, TCP_NODELAY) == 1 && option(listener, SOL_SOCKET, SO_ACCEPTCONN) == 1);
    FAILS(connect(fds[0], AT(place)), EISCONN);
    check_stream(fds);
    fd = socket(place.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    FAILS(connect(fd, AT(place)), EINPROGRESS);
    CHECK(await(fd, POLLOUT) == POLLOUT);
    int other = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    CHECK(fcntl(other, F_GETFD) == FD_CLOEXEC);
    CHECK(setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)) == 0 && close(fd) == 0);
    FAILS(read(other, data, 1), ECONNRESET);
    connect_pair(listener, place, fds);
    CHECK(write(fds[0], "unread", 6) == 6 && await(fds[1], POLLIN) == POLLIN && close(fds[1]) == 0);
    FAILS(read(fds[0], data, 1), ECONNRESET);
}

static void check_messages(int from, int to, ssize_t most)
{
    struct iovec pieces[] = {{data, 2}, {data + 10, 3}};
    struct msghdr message = {.msg_iov = pieces, .msg_iovlen = 2};
    CHECK(send(from, pattern, (size_t)most, 0) == most && send(from, "", 0, 0) == 0 && write(from, "abcdefg", 7) == 7);
    CHECK(recv(to, data, 1, MSG_PEEK | MSG_TRUNC) == most);
    CHECK(recv(to, data, sizeof data, MSG_WAITALL) == most && !memcmp(data, pattern, (size_t)most));
    CHECK(recv(to, data, 9, 0) == 0 && recvmsg(to, &message, 0) == 5 && message.msg_flags == MSG_TRUNC);
    CHECK(sendmsg(from, &message, 0) == 5 && read(to, data, 9) == 5 && !memcmp(data, "abcde", 5));
    /* A long message arrives whole after short ones. */
    CHECK(send(from, pattern, (size_t)most, 0) == most && send(from, "x", 1, 0) == 1);
    CHECK(read(to, data, sizeof data) == most && read(to, data, sizeof data) == 1);
    CHECK(send(from, pattern, (size_t)most, 0) == most && recv(to, data, sizeof data, MSG_PEEK) == most);
    CHECK(read(to, data, sizeof data) == most && !memcmp(data, pattern, (size_t)most));
    CHECK(setsockopt(to, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 10000}, sizeof(struct timeval)) == 0);
    FAILS(read(to, data, 1), EAGAIN);
}

static void check_udp(const char *host, ssize_t most)
{
    struct place a, b, sender = {.length = sizeof sender.address};
    int from = bound(host, SOCK_DGRAM, &a), to = bound(host, SOCK_DGRAM, &b);
    FAILS(send(from, "x", 1, 0), EDESTADDRREQ);
    FAILS(sendto(from, pattern, sizeof pattern, 0, AT(b)), EMSGSIZE);
    CHECK(sendto(from, "x", 1, 0, AT(b)) == 1);
    CHECK(recvfrom(to, data, 9, 0, (struct sockaddr *)&sender.address, &sender.length) == 1);
    CHECK(sender.length == a.length && !memcmp(&sender.address, &a.address, a.length) && connect(from, AT(b)) == 0);
    check_messages(from, to, most);
}

static void test_ipv4(void)
{
    check_tcp("127.0.0.1");
    check_udp("127.0.0.1", 65507);
}

static void test_ipv6(void)
{
    check_tcp("::1");
    check_udp("::1", 65479);
    check_tcp("::ffff:127.0.0.1");
}

static void check_passing(const int fds[2])
{
    _Alignas(8) char control[CMSG_SPACE(sizeof(int))];
    struct msghdr message = {
        .msg_iov = &(struct iovec){data, 1}, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    struct cmsghdr *header = (struct cmsghdr *)control;
    int ends[2], *passed = (int *)CMSG_DATA(header);
    CHECK(pipe(ends) == 0);
    *header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    *passed = ends[1];
    CHECK(sendmsg(fds[0], &message, 0) == 1 && sendmsg(fds[0], &message, 0) == 1 && close(ends[1]) == 0);
    *passed = -1;
    FAILS(sendmsg(fds[0], &message, 0), EBADF);
    CHECK(recvmsg(fds[1], &message, 0) == 1 && write(*passed, "p", 1) == 1 && close(*passed) == 0);
    message.msg_controllen = 0;
    CHECK(recvmsg(fds[1], &message, 0) == 1 && message.msg_flags == MSG_CTRUNC);
    CHECK(read(ends[0], data, 9) == 1);
    CHECK(read(ends[0], data, 9) == 0);
}

static void test_pairs(void)
{
    int fds[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0);
    check_passing(fds);
    check_stream(fds);
    CHECK(socketpair(AF_UNIX, SOCK_DGRAM, 0, fds) == 0);
    check_passing(fds);
    check_messages(fds[0], fds[1], 65536);
    CHECK(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fds) == 0);
    check_messages(fds[0], fds[1], 65536);
    CHECK(close(fds[0]) == 0 && read(fds[1], data, 1) == 0);
}

static void test_paths(void)
{
    struct place place = {.length = sizeof(struct sockaddr_un)};
    struct stat status;
    int fds[2], listener = socket(AF_UNIX, SOCK_STREAM, 0), fd = socket(AF_UNIX, SOCK_STREAM, 0);
    memcpy(&place.address, &(struct sockaddr_un){.sun_family = AF_UNIX, .sun_path = "test.sock"}, place.length);
    FAILS(connect(fd, AT(place)), ENOENT);
    CHECK(bind(listener, AT(place)) == 0 && stat("test.sock", &status) == 0 && S_ISSOCK(status.st_mode));
    FAILS(bind(fd, AT(place)), EADDRINUSE);
    FAILS(connect(socket(AF_UNIX, SOCK_DGRAM, 0), AT(place)), EPROTOTYPE);
    connect_pair(listener, place, fds);
    check_stream(fds);
    close(listener);
    FAILS(connect(fd, AT(place)), ECONNREFUSED);
    fd = socket(AF_UNIX, SOCK_DGRAM, 0);
    CHECK(unlink("test.sock") == 0 && bind(fd, AT(place)) == 0);
    CHECK(sendto(socket(AF_UNIX, SOCK_DGRAM, 0), "hi", 2, 0, AT(place)) == 2 && read(fd, data, 9) == 2);
    CHECK(unlink("test.sock") == 0);
}

static void test_errors(void)
{
    struct place place = place_at("192.0.2.1", "0");
    int fds[2], fd = socket(AF_INET, SOCK_STREAM, 0);
    FAILS(socket(999, SOCK_STREAM, 0), EAFNOSUPPORT);
    FAILS(socket(AF_INET, SOCK_STREAM, IPPROTO_UDP), EPROTONOSUPPORT);
    FAILS(socketpair(AF_INET, SOCK_STREAM, 0, fds), EOPNOTSUPP);
    FAILS(bind(fd, AT(place)), EADDRNOTAVAIL);
    FAILS(bind(fd, (struct sockaddr *)&place.address, 4), EINVAL);
    FAILS(accept(fd, NULL, NULL), EINVAL);
    FAILS(recv(fd, data, 1, 0), ENOTCONN);
    FAILS(shutdown(fd, SHUT_RDWR), ENOTCONN);
    FAILS(getpeername(fd, (struct sockaddr *)&place.address, &place.length), ENOTCONN);
    FAILS(option(fd, SOL_SOCKET, 0x7777), ENOPROTOOPT);
    FAILS(setsockopt(fd, IPPROTO_IP, IP_TTL, &(int){300}, sizeof(int)), EINVAL);
    FAILS(listen(socket(AF_INET, SOCK_DGRAM, 0), 1), EOPNOTSUPP);
    CHECK(pipe(fds) == 0);
    FAILS(listen(fds[0], 1), ENOTSOCK);
}

static int sharing(struct place place)
{
    int fd = socket(place.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    CHECK(setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int)) == 0);
    return bind(fd, AT(place)) || listen(fd, 64) ? -1 : fd;
}

/* Linux distributes by a hash, so all 40 connections reach one listener once in 2^39 runs. */
static void test_shared_port(void)
{
    struct place place = place_at("127.0.0.1", "0"), own;
    struct pollfd listeners[2] = {{sharing(place), POLLIN, 0}};
    int accepted[2] = {0};
    CHECK(getsockname(listeners[0].fd, (struct sockaddr *)&place.address, &place.length) == 0);
    listeners[1] = (struct pollfd){sharing(place), POLLIN, 0};
    CHECK(option(listeners[1].fd, SOL_SOCKET, SO_REUSEPORT) == 1);
    CHECK(option(listeners[1].fd, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_TCP);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0);
    FAILS(bind(fd, AT(place)), EADDRINUSE);
    for (int i = 0; i < 40; i++) {
        CHECK(connect(socket(AF_INET, SOCK_STREAM, 0), AT(place)) == 0 && poll(listeners, 2, -1) == 1);
        const int which = listeners[1].revents != 0;
        if (close(accept(listeners[which].fd, NULL, NULL)) == 0)
            accepted[which]++;
    }
    CHECK(accepted[0] && accepted[1] && accepted[0] + accepted[1] == 40 && close(listeners[1].fd) == 0);
    CHECK(connect(fd, AT(place)) == 0 && await(listeners[0].fd, POLLIN) == POLLIN);
    CHECK(listen(bound("127.0.0.1", SOCK_STREAM, &own), 1) == 0);
    FAILS(sharing(own), EADDRINUSE);
}

/* The data of the control message of that type. */
static void *control_of(struct msghdr *message, int type)
{
    struct cmsghdr *c = CMSG_FIRSTHDR(message);
    while (c && c->cmsg_type != type)
        c = CMSG_NXTHDR(message, c);
    CHECK(c != NULL);
    return CMSG_DATA(c);
}

/* What one datagram's header said is used for the answer. */
static void check_details(const char *host, int level, const int options[3], const int types[3])
{
    struct place place, other;
    const int server = bound(host, SOCK_DGRAM, &place), client = bound(host, SOCK_DGRAM, &other);
    _Alignas(struct cmsghdr) char control[200];
    struct iovec piece = {data, 1};
    struct msghdr message = {.msg_iov = &piece, .msg_iovlen = 1, .msg_control = control, .msg_controllen = 200};
    for (int i = 0; i < 6; i++)
        CHECK(setsockopt(i < 3 ? server : client, level, options[i % 3], &(int){1}, sizeof(int)) == 0);
    CHECK(connect(server, AT(other)) == 0 && sendto(client, "x", 1, 0, AT(place)) == 1);
    CHECK(recvmsg(server, &message, 0) == 1 && *(int *)control_of(&message, types[1]) == 64);
    const struct in_pktinfo *ipv4 = control_of(&message, types[0]);
    const struct in6_pktinfo *ipv6 = control_of(&message, types[0]);
    CHECK(level == IPPROTO_IP ? ipv4->ipi_ifindex == 1 && ipv4->ipi_addr.s_addr == htonl(INADDR_LOOPBACK)
                              : ipv6->ipi6_ifindex == 1 && IN6_IS_ADDR_LOOPBACK(&ipv6->ipi6_addr));
    *(int *)control_of(&message, types[1]) = 7;
    *(unsigned char *)control_of(&message, types[2]) = 0x20;
    CHECK(sendmsg(server, &message, 0) == 1 && send(server, "y", 1, 0) == 1 && recvmsg(client, &message, 0) == 1);
    CHECK(*(int *)control_of(&message, types[1]) == 7 && *(unsigned char *)control_of(&message, types[2]) == 0x20);
    *(int *)control_of(&message, types[1]) = 256;
    FAILS(sendmsg(server, &message, 0), EINVAL);
    message.msg_controllen = CMSG_SPACE(level == IPPROTO_IP ? sizeof *ipv4 : sizeof *ipv6) + CMSG_SPACE(sizeof(int));
    CHECK(recvmsg(client, &message, 0) == 1 && message.msg_flags == MSG_CTRUNC);
    CHECK(*(int *)control_of(&message, types[1]) == 64);
}

static void test_details(void)
{
    check_details("127.0.0.1", IPPROTO_IP, (int[]){IP_PKTINFO, IP_RECVTTL, IP_RECVTOS},
                  (int[]){IP_PKTINFO, IP_TTL, IP_TOS});
    check_details("::1", IPPROTO_IPV6, (int[]){IPV6_RECVPKTINFO, IPV6_RECVHOPLIMIT, IPV6_RECVTCLASS},
                  (int[]){IPV6_PKTINFO, IPV6_HOPLIMIT, IPV6_TCLASS});
}

static void test_text(void)
{
    static const char *const good[] = {
        "::", "::1", "1::", "1:0:0:2::3", "1::2:0:0:3:4", "1:2:3:4:5:6:0:8", "::ffff:1.2.3.4"};
    static const char *const bad[] = {"",        ":",    ":::",      "1::2::3", "1:2:3:4:5:6:7", "1::2:3:4:5:6:7:8",
                                      "12345::", "::1:", "1.2.3.4::"};
    struct in6_addr address;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        CHECK(inet_pton(AF_INET6, good[i], &address) == 1 && !strcmp(inet_ntop(AF_INET6, &address, data, 46), good[i]));
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        CHECK(inet_pton(AF_INET6, bad[i], &address) == 0);
    CHECK(inet_addr("0x7f.1") == htonl(INADDR_LOOPBACK) && inet_pton(AF_INET, "1.2.3.04", &address) == 0);
    struct place place = place_at("fe80::1%lo", "8080");
    CHECK(getnameinfo(AT(place), data, 50, data + 50, 9, NI_NUMERICHOST | NI_NUMERICSERV) == 0);
    CHECK(!strcmp(data, "fe80::1%lo") && !strcmp(data + 50, "8080"));
}

static void test_many(void)
{
    enum { CONNECTIONS = 1500 };
    static int fds[CONNECTIONS][2];
    struct place place;
    int listener = bound("127.0.0.1", SOCK_STREAM, &place), number;
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){4096, 4096}) == 0);
    for (int i = 0; i < CONNECTIONS; i++) {
        connect_pair(listener, place, fds[i]);
        CHECK(write(fds[i][0], &i, sizeof i) == sizeof i);
    }
    for (int i = 0; i < CONNECTIONS; i++)
        CHECK(read(fds[i][1], &number, sizeof number) == sizeof number && number == i);
}

/* The child of test_exec. */
static void echo_inherited(void)
{
    int pending;
    CHECK(option(40, SOL_SOCKET, SO_TYPE) == SOCK_SEQPACKET && await(40, POLLIN) == POLLIN);
    CHECK(ioctl(40, FIONREAD, &pending) == 0 && pending == 60000);
    CHECK(read(40, data, sizeof data) == pending && write(40, data, 60000) == pending);
}

static void test_exec(void)
{
    int fds[2], status;
    CHECK(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) == 0 && await(fds[0], POLLOUT) == POLLOUT);
    CHECK(write(fds[0], data, 60000) == 60000);
    if (fork() == 0) {
        CHECK(await(fds[1], POLLIN) == POLLIN && read(fds[1], data, sizeof data) == 60000 && dup2(fds[1], 40) == 40);
        _exit(execlp(program, program, "inherited", NULL));
    }
    CHECK(close(fds[1]) == 0 && write(fds[0], pattern, 60000) == 60000 && (await(fds[0], POLLIN) & POLLIN));
    CHECK(read(fds[0], data, sizeof data) == 60000 && !memcmp(data, pattern, 60000));
    CHECK(wait(&status) > 0 && status == 0 && read(fds[0], data, 1) == 0);
}

static void caught(int number) {}

static void test_signals(void)
{
    int fds[2];
    sigset_t alarm_only, before;
    fd_set readable;
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0);
    CHECK(sigaction(SIGALRM, &(struct sigaction){.sa_handler = caught}, NULL) == 0);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){{0, 100000}, {0, 100000}}, NULL) == 0);
    FAILS(recv(fds[0], data, 1, 0), EINTR);
    FAILS(poll(&(struct pollfd){.fd = fds[0], .events = POLLIN}, 1, -1), EINTR);
    CHECK(sigemptyset(&alarm_only) == 0 && sigaddset(&alarm_only, SIGALRM) == 0);
    CHECK(sigprocmask(SIG_BLOCK, &alarm_only, &before) == 0);
    FD_ZERO(&readable);
    FD_SET(fds[0], &readable);
    FD_SET(fds[1], &readable);
    FAILS(pselect(fds[1] + 1, &readable, NULL, NULL, NULL, &before), EINTR);
    CHECK(poll(NULL, 0, 150) == 0 && write(fds[1], "x", 1) == 1);
    CHECK(select(fds[1] + 1, &readable, NULL, NULL, NULL) == 1 && !FD_ISSET(fds[1], &readable));
    CHECK(read(fds[0], data, 9) == 1);
}

/* test_sockets serve, and test_sockets dial ADDRESS on another node: a stream and a full-size datagram. */
static void serve(void)
{
    struct place place = place_at("::", "7100");
    int listener = socket(AF_INET6, SOCK_STREAM, 0), datagrams = socket(AF_INET6, SOCK_DGRAM, 0);
    CHECK(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0);
    CHECK(bind(listener, AT(place)) == 0 && bind(datagrams, AT(place)) == 0 && listen(listener, 1) == 0);
    CHECK(write(STDOUT_FILENO, "\n", 1) == 1);
    int fd = accept(listener, NULL, NULL);
    CHECK(read(datagrams, data, sizeof data) == 65479 && write(fd, data, 65479) == 65479);
}

static int dial(const char *host)
{
    struct place place = place_at(host, "7100");
    int fd = socket(place.address.ss_family, SOCK_STREAM, 0);
    CHECK(getchar() == '\n' && connect(fd, AT(place)) == 0);
    CHECK(sendto(socket(place.address.ss_family, SOCK_DGRAM, 0), pattern, 65479, 0, AT(place)) == 65479);
    CHECK(recv(fd, data, sizeof data, MSG_WAITALL) == 65479 && !memcmp(data, pattern, 65479));
    return 0;
}

/* Shoal only: the network server ends while one pair has a ring and the other a view. */
static void outlive_server(void)
{
    int ringed[2], viewed[2];
    CHECK(!socketpair(AF_UNIX, SOCK_STREAM, 0, ringed) && !socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, viewed));
    for (int i = 0; i < 200; i++)
        CHECK(write(ringed[1], "x", 1) == 1 && read(ringed[0], data, 1) == 1 && read(viewed[0], data, 1) < 0);
    CHECK(puts("busy") >= 0 && !fflush(stdout));
    while (read(viewed[0], data, 1) < 0 && errno == EAGAIN)
        usleep(1000);
    CHECK(errno == EIO);
    FAILS(read(ringed[0], data, 1), EIO);
    puts("failed");
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } groups[] = {{"ipv4", test_ipv4},       {"ipv6", test_ipv6},        {"pairs", test_pairs},
                  {"paths", test_paths},     {"errors", test_errors},    {"text", test_text},
                  {"many", test_many},       {"exec", test_exec},        {"inherited", echo_inherited},
                  {"signals", test_signals}, {"serve", serve},           {"shared_port", test_shared_port},
                  {"details", test_details}, {"outlive", outlive_server}};
    program = argv[0];
    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (char)(i % 251);
    for (size_t i = 0; argc == 2 && i < sizeof groups / sizeof *groups; i++)
        if (strcmp(argv[1], groups[i].name) == 0) {
            groups[i].run();
            return 0;
        }
    return argc == 3 ? dial(argv[2]) : 2;
}
