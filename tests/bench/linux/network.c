/* Round trips of 64 bytes and TCP bulk between two Linux guests. */
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer.h"

enum { ECHO_PORT = 5100, SINK_PORT = 5101, BYTES = 64, SUBNET = 0x0a4d0000 /* 10.77.0.0 */ };

static char data[65536];

int dial(int type, unsigned node, uint16_t port)
{
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(node ? SUBNET + node : INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, type, 0);
    require(connect(fd, (struct sockaddr *)&to, sizeof to) == 0, "connect");
    return fd;
}

static int bound(int type, uint16_t port)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd = socket(AF_INET, type, 0);
    require(bind(fd, (struct sockaddr *)&at, sizeof at) == 0 && (type == SOCK_DGRAM || listen(fd, 4) == 0), "bind");
    return fd;
}

static void echo(int fd)
{
    struct sockaddr from;
    socklen_t length = sizeof from;
    for (ssize_t bytes; (bytes = recvfrom(fd, data, BYTES, 0, &from, &length)) > 0;)
        sendto(fd, data, (size_t)bytes, 0, &from, length);
}

static void sink(int fd)
{
    while (read(fd, data, sizeof data) > 0)
        ;
    send(fd, "", 1, 0);
}

static void start_server(int type, uint16_t port, void (*handle)(int fd))
{
    int listener = bound(type, port);
    if (fork() != 0)
        return;
    if (type == SOCK_DGRAM)
        handle(listener);
    for (int fd; (fd = accept(listener, NULL, NULL)) >= 0; close(fd))
        handle(fd);
    _exit(1);
}

/* Returns once the servers are listening. */
int serve(void)
{
    start_server(SOCK_DGRAM, ECHO_PORT, echo);
    start_server(SOCK_STREAM, ECHO_PORT, echo);
    start_server(SOCK_STREAM, SINK_PORT, sink);
    return 0;
}

int round_trips(int type, unsigned count, unsigned node)
{
    const int fd = dial(type, node, ECHO_PORT);
    const uint64_t began = now_ns();
    for (unsigned i = 0; i < count; i++) {
        const uint64_t start = now_ns();
        require(send(fd, data, BYTES, 0) == BYTES && recv(fd, data, BYTES, MSG_WAITALL) == BYTES, "echo");
        record(start);
    }
    return report(began, 0);
}

int bulk(unsigned mebibytes, unsigned node)
{
    const int fd = dial(SOCK_STREAM, node, SINK_PORT);
    const uint64_t began = now_ns(), total = (uint64_t)mebibytes << 20;
    for (uint64_t sent = 0; sent < total; sent += sizeof data)
        require(write(fd, data, sizeof data) == sizeof data, "write");
    require(shutdown(fd, SHUT_WR) == 0 && read(fd, data, 1) == 1, "confirmation");
    printf("{\"mbit_s\":%.1f}\n", (double)total * 8000 / (double)(now_ns() - began));
    return 0;
}
