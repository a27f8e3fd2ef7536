/* nc [-l] [HOST] PORT: joins standard input and output to a TCP connection. */
#include <cli/net.h>
#include <cli/options.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <os/syscall.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static const char usage[] =
    "usage: nc HOST PORT | nc -l PORT     e.g. nc -l 7000 >/tmp/file, elsewhere nc 10.0.0.1 7000 </tmp/file\n";

static int failed(const char *what)
{
    fprintf(stderr, "nc: %s: %s\n", what, strerror(errno));
    return -1;
}

static int connect_to(const char *host, long port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    uint32_t ipv4;
    if (net_address("nc", host, &ipv4))
        return -1;
    to.sin_addr.s_addr = htonl(ipv4);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) != 0)
        return failed(host);
    return fd;
}

static int wait_for_one(long port)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    int one = 1, listener = socket(AF_INET, SOCK_STREAM, 0);
    if (listener < 0)
        return failed("socket");
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(listener, (struct sockaddr *)&at, sizeof at) != 0 || listen(listener, 1) != 0)
        return failed("listen");
    int fd = accept(listener, NULL, NULL);
    close(listener);
    return fd < 0 ? failed("accept") : fd;
}

/* Moves what is there. 0 at the end, -1 on failure. */
static int move(int from, int to, const char *what)
{
    static char data[65536];
    ssize_t bytes = read(from, data, sizeof data), done = 0;
    if (bytes < 0)
        return failed(what);
    while (done < bytes) {
        ssize_t n = write(to, data + done, (size_t)(bytes - done));
        if (n <= 0)
            return failed(what);
        done += n;
    }
    return bytes > 0;
}

/* A peer that has closed both halves looks the same, until it forgets the connection and resets a probe. */
static void probe_peer(int fd)
{
    const int on = 1, idle_s = 2, interval_s = 10;
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

/* The peer has ended its half and may still read, so the rest of a file or a pipe is sent. Returns the exit status. */
static int finish_sending(int fd)
{
    struct pollfd polls[2] = {{.fd = fd}, {.fd = 0, .events = POLLIN}};
    int more = !isatty(0);
    close(1); /* its reader may be what writes the input */
    probe_peer(fd);
    while (more > 0) {
        if (poll(polls, 2, -1) < 0)
            return failed("poll") != 0;
        if (!polls[1].revents) {
            fputs("nc: the connection was closed before the end of the input\n", stderr);
            return 1;
        }
        more = move(0, fd, "sending");
    }
    return more != 0;
}

static int join(int fd)
{
    struct pollfd polls[2] = {{.fd = fd, .events = POLLIN}, {.fd = 0, .events = POLLIN}};
    bool has_received = false, has_sent = false;
    int more;
    for (;;) {
        if (poll(polls, 2, -1) < 0)
            return failed("poll") != 0;
        if (polls[0].revents) {
            more = move(fd, 1, "receiving");
            const bool only_receives =
                has_received && !has_sent && !polls[1].revents; /* as over SSH, with an idle pipe */
            if (more <= 0)
                return more != 0 || (polls[1].fd == 0 && !only_receives && finish_sending(fd));
            has_received = true;
        }
        if (polls[1].revents) {
            more = move(0, fd, "sending");
            if (more < 0)
                return 1;
            has_sent = true;
            if (more == 0) { /* our end of the conversation; the other side may go on */
                shutdown(fd, SHUT_WR);
                polls[1].fd = -1;
            }
        }
    }
}

int main(int argc, char **argv)
{
    bool listening = false;
    long port;
    const struct cli_option nc_options[] = {CLI_FLAG(NULL, 'l', &listening), CLI_END};
    struct cli_parser p = {.min = 1, .max = 2};
    if (!cli_parse(&p, nc_options, argv + 1) || p.count != (listening ? 1 : 2))
        return cli_usage(&p, usage);
    if (net_number("nc", "port", p.operands[p.count - 1], 1, 65535, &port))
        return 2;
    int fd = listening ? wait_for_one(port) : connect_to(p.operands[0], port);
    return fd < 0 ? 1 : join(fd);
}
