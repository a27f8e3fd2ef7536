/* size-request epoll | poll          a server that echoes small messages
 * size-request count COMMAND...      starts a server, and marks the time in which the other machine sends it requests
 * size-request ask PROTOCOL ADDRESS  the other machine; PROTOCOL is echo, redis, http or etcd */
#include "../linux/grpc.h"
#include "measure.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/uio.h>

enum { PORT = 5001, MARK_PORT = 5002, DIAL_TRIES = 1000, DIAL_PAUSE_US = 300000, WARM_UP = 100, ROUNDS = 500 };
enum { HEADER_BYTES = 48, NOBODY = 65534 };

#define KEY   "bench/00000000/0000"
#define VALUE "0123456789abcdef0123456789abcdef"

static char data[16384];
static in_addr_t server_address;
static int connection;
static struct grpc etcd;

void require(bool holds, const char *what)
{
    if (!holds)
        err(1, "%s", what);
}

static int without_delay(int s)
{
    MUST(!setsockopt(s, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
    return s;
}

/* ---- the counted machine ---- */

static int accept_one(uint16_t port, int flags)
{
    const struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
    const int s = socket(AF_INET, SOCK_STREAM, 0);
    MUST(!bind(s, (const void *)&at, sizeof at) && !listen(s, 1));
    return without_delay(accept4(s, NULL, NULL, flags));
}

static void serve_with_epoll(void)
{
    const int s = accept_one(PORT, SOCK_NONBLOCK), set = epoll_create1(0);
    struct epoll_event event = {.events = EPOLLIN};
    MUST(!epoll_ctl(set, EPOLL_CTL_ADD, s, &event));
    for (ssize_t bytes; epoll_wait(set, &event, 1, -1) == 1 && (bytes = read(s, data, sizeof data)) > 0;)
        MUST(write(s, data, bytes) == bytes);
}

/* These are the calls of an MPI library, except that `poll` waits: a count would include the spinning. */
static void serve_with_poll(void)
{
    struct pollfd s = {.fd = accept_one(PORT, SOCK_NONBLOCK), .events = POLLIN};
    for (ssize_t bytes; poll(&s, 1, -1) == 1 && (bytes = recv(s.fd, data, sizeof data, 0)) > HEADER_BYTES;) {
        const struct iovec parts[] = {{data, HEADER_BYTES}, {data + HEADER_BYTES, bytes - HEADER_BYTES}};
        MUST(writev(s.fd, parts, 2) == bytes);
    }
}

static void count_requests(char **command)
{
    if (fork() == 0)
        MUST(!setuid(NOBODY) && !execv(command[0], command)); /* as root, nginx would need /etc/passwd */
    const int s = accept_one(MARK_PORT, 0);
    measure_begin();
    MUST(write(s, data, 1) == 1 && read(s, data, 1) == 1);
    measure_end("request", ROUNDS);
}

/* ---- the client ---- */

/* The server may still be starting. */
int dial(int type, unsigned node, uint16_t port)
{
    const struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {server_address}};
    for (int tries = 0;; tries++) {
        const int s = socket(AF_INET, type, 0);
        if (!connect(s, (const void *)&to, sizeof to))
            return without_delay(s);
        MUST(tries < DIAL_TRIES);
        close(s);
        usleep(DIAL_PAUSE_US);
    }
}

static void exchange(const char *request, const char *answer_end)
{
    MUST(write(connection, request, strlen(request)) == (ssize_t)strlen(request));
    for (ssize_t bytes = 0, more; !memmem(data, bytes, answer_end, strlen(answer_end)); bytes += more)
        MUST((more = read(connection, data + bytes, sizeof data - bytes)) > 0);
}

static void ask_echo(void)
{
    exchange(KEY VALUE "\n", KEY VALUE "\n");
}

static void ask_redis(void)
{
    exchange("*2\r\n$3\r\nGET\r\n$19\r\n" KEY "\r\n", VALUE "\r\n");
}

static void ask_http(void)
{
    exchange("GET /page HTTP/1.1\r\nHost: server\r\n\r\n", VALUE "\n");
}

static void call_etcd(const char *method, const char *value)
{
    struct buffer message = {0};
    protobuf_text(&message, 1, KEY);
    if (value)
        protobuf_text(&message, 2, value);
    grpc_call(&etcd, method, &message);
    while (!grpc_receive(&etcd))
        ;
    MUST(etcd.succeeded);
}

static void ask_etcd(void)
{
    call_etcd("/etcdserverpb.KV/Range", NULL);
}

static void repeat(void (*ask)(void))
{
    for (int i = 0; i < WARM_UP; i++)
        ask();
    const int marks = dial(SOCK_STREAM, 0, MARK_PORT);
    MUST(read(marks, data, 1) == 1);
    for (int i = 0; i < ROUNDS; i++)
        ask();
    MUST(write(marks, data, 1) == 1 && read(marks, data, 1) == 0);
}

static void send_requests(const char *protocol, const char *host)
{
    server_address = inet_addr(host);
    if (strcmp(protocol, "etcd") == 0) {
        grpc_open(&etcd, PORT);
        call_etcd("/etcdserverpb.KV/Put", VALUE);
        repeat(ask_etcd);
        return;
    }
    connection = dial(SOCK_STREAM, 0, PORT);
    if (strcmp(protocol, "redis") == 0) {
        exchange("SET " KEY " " VALUE "\r\n", "+OK\r\n");
        repeat(ask_redis);
    } else {
        repeat(strcmp(protocol, "http") == 0 ? ask_http : ask_echo);
    }
}

int main(int count, char **words)
{
    if (count == 2 && strcmp(words[1], "epoll") == 0)
        serve_with_epoll();
    else if (count == 2 && strcmp(words[1], "poll") == 0)
        serve_with_poll();
    else if (count > 2 && strcmp(words[1], "count") == 0)
        count_requests(words + 2);
    else if (count == 4 && strcmp(words[1], "ask") == 0)
        send_requests(words[2], words[3]);
    else
        errx(2, "usage: size-request epoll | poll | count COMMAND... | ask PROTOCOL ADDRESS");
    return 0;
}
