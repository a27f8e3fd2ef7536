/* talker STOP ADDRESS: holds TCP connections of every kind within one task, while tests move it. ADDRESS is its first
 * node's. It prints `ready`, exchanges numbers with a child until the file STOP exists, checks all, and prints
 * `intact`.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition)                                                                                               \
    ((condition) ? (void)0 : (printf("line %d: %s: %s\n", __LINE__, #condition, strerror(errno)), exit(1)))

struct listener {
    int fd;
    struct sockaddr_in address;
};

static struct listener listen_at(const char *ip)
{
    struct listener l = {socket(AF_INET, SOCK_STREAM, 0), {.sin_family = AF_INET}};
    socklen_t length = sizeof l.address;
    CHECK(inet_pton(AF_INET, ip, &l.address.sin_addr) == 1);
    CHECK(!bind(l.fd, (struct sockaddr *)&l.address, length) && !listen(l.fd, 8));
    CHECK(!getsockname(l.fd, (struct sockaddr *)&l.address, &length));
    return l;
}

static int connect_to(const struct listener *l)
{
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!connect(fd, (const struct sockaddr *)&l->address, sizeof l->address));
    return fd;
}

static uint8_t pattern(size_t offset)
{
    return (uint8_t)(offset + offset / 251);
}

/* Writes until it would wait, and returns how much. */
static size_t fill(int fd)
{
    for (size_t offset = 0;;) {
        uint8_t data[3000];
        for (size_t i = 0; i < sizeof data; i++)
            data[i] = pattern(offset + i);
        const ssize_t sent = send(fd, data, sizeof data, MSG_DONTWAIT);
        CHECK(sent > 0 || errno == EAGAIN);
        if (sent < 0)
            return offset;
        offset += (size_t)sent;
    }
}

static void check_to_the_end(int fd, size_t bytes)
{
    uint8_t data[3000];
    size_t offset = 0;
    for (ssize_t got = read(fd, data, sizeof data); got != 0; got = read(fd, data, sizeof data)) {
        CHECK(got > 0);
        for (ssize_t i = 0; i < got; i++)
            CHECK(data[i] == pattern(offset++));
    }
    CHECK(offset == bytes);
}

static void check_carries(int from, int to)
{
    char text[5] = "";
    CHECK(write(from, "word", 4) == 4 && recv(to, text, 4, MSG_WAITALL) == 4 && strcmp(text, "word") == 0);
}

static _Noreturn void echo(int fd)
{
    char byte;
    while (read(fd, &byte, 1) == 1)
        CHECK(write(fd, &byte, 1) == 1);
    _exit(0);
}

/* The first pair has a ring at each capture, and the second has views. Both have unread bytes. */
static _Noreturn void keep_memory_shared(const char *stop)
{
    int ringed[2], viewed[2];
    const int set = epoll_create1(0);
    CHECK(!socketpair(AF_UNIX, SOCK_STREAM, 0, ringed) && !socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, viewed));
    CHECK(!epoll_ctl(set, EPOLL_CTL_ADD, viewed[0], &(struct epoll_event){.events = EPOLLIN}));
    for (uint32_t round = 1, got; round % 256 || access(stop, F_OK) != 0; round++) {
        const uint32_t numbers[2] = {round, ~round};
        CHECK(write(ringed[1], numbers, sizeof numbers) > 0 && write(viewed[1], numbers, sizeof numbers) > 0);
        for (int i = 0; i < 2; i++) {
            CHECK(epoll_wait(set, &(struct epoll_event){0}, 1, 0) == 1);
            CHECK(read(ringed[0], &got, sizeof got) == sizeof got && got == numbers[i]);
            CHECK(read(viewed[0], &got, sizeof got) == sizeof got && got == numbers[i]);
            if (i == 0 && round % 256 == 0)
                usleep(100000);
        }
    }
    _exit(0);
}

/* It waits for edges, so a lost event stops it. */
static void exchange(int fd, const char *stop)
{
    const int set = epoll_create1(0);
    CHECK(!epoll_ctl(set, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN | EPOLLET}));
    for (uint64_t round = 0, answer; access(stop, F_OK) != 0; round++) {
        CHECK(write(fd, &round, sizeof round) == sizeof round);
        for (size_t have = 0; have < sizeof answer;) {
            const ssize_t got = recv(fd, (char *)&answer + have, sizeof answer - have, MSG_DONTWAIT);
            CHECK(got > 0 || (got < 0 && errno == EAGAIN && epoll_wait(set, &(struct epoll_event){0}, 1, -1) == 1));
            have += got > 0 ? (size_t)got : 0;
        }
        CHECK(answer == round);
        usleep(20000);
    }
}

int main(int argc, char **argv)
{
    CHECK(argc == 3);
    const pid_t sharer = fork();
    if (!sharer)
        keep_memory_shared(argv[1]);
    const struct listener loopback = listen_at("127.0.0.1"), own = listen_at(argv[2]);
    const int busy = connect_to(&own);
    const pid_t child = fork();
    if (!child) {
        close(busy);
        echo(accept(own.fd, NULL, NULL));
    }
    const int half = connect_to(&loopback), other_half = accept(loopback.fd, NULL, NULL);
    const int waiting = connect_to(&loopback), closed = connect_to(&loopback);
    const size_t half_bytes = fill(half), closed_bytes = fill(closed);
    CHECK(!shutdown(half, SHUT_WR) && !close(closed));
    CHECK(puts("ready") >= 0 && !fflush(stdout));

    exchange(busy, argv[1]);

    struct sockaddr_in peer;
    int status;
    CHECK(!getpeername(busy, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}));
    CHECK(peer.sin_port == own.address.sin_port && peer.sin_addr.s_addr == own.address.sin_addr.s_addr);
    CHECK(!close(busy) && waitpid(child, &status, 0) == child && status == 0);
    CHECK(waitpid(sharer, &status, 0) == sharer && status == 0);
    check_to_the_end(other_half, half_bytes);
    check_carries(other_half, half);
    check_carries(waiting, accept(loopback.fd, NULL, NULL));
    check_to_the_end(accept(loopback.fd, NULL, NULL), closed_bytes);
    const int late = connect_to(&own);
    check_carries(late, accept(own.fd, NULL, NULL));
    puts("intact");
}
