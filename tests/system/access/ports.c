/* ports KIND ADDRESS PORT...: binds sockets with address and port reuse, prints each outcome, and keeps them until its
 * input ends. KIND is udp, tcp, listen, or forge: a UDP socket that then sends with 127.0.0.1 as its source. */
#define _GNU_SOURCE
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

static int forge(int fd)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(9), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct {
        struct cmsghdr head;
        struct in_pktinfo source;
    } control = {{.cmsg_len = CMSG_LEN(sizeof control.source), .cmsg_level = IPPROTO_IP, .cmsg_type = IP_PKTINFO},
                 {.ipi_spec_dst = to.sin_addr}};
    struct msghdr message = {.msg_name = &to,
                             .msg_namelen = sizeof to,
                             .msg_iov = &(struct iovec){"x", 1},
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};
    return sendmsg(fd, &message, 0) != 1;
}

static const char *failure_word(void)
{
    if (errno == EADDRINUSE)
        return "in-use";
    return errno == EACCES ? "denied" : strerror(errno);
}

static const char *take(const char *kind, const char *address, const char *port)
{
    const int is_udp = strcmp(kind, "udp") == 0 || strcmp(kind, "forge") == 0, on = 1;
    struct addrinfo *at;
    if (getaddrinfo(address, port, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &at) != 0)
        return "bad-address";
    const int fd = socket(at->ai_family, is_udp ? SOCK_DGRAM : SOCK_STREAM, 0);
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on) || bind(fd, at->ai_addr, at->ai_addrlen) ||
        (strcmp(kind, "listen") == 0 && listen(fd, 1)) || (strcmp(kind, "forge") == 0 && forge(fd)))
        return failure_word();
    return "ok";
}

int main(int argc, char **argv)
{
    for (int i = 1; i + 2 < argc; i += 3)
        puts(take(argv[i], argv[i + 1], argv[i + 2]));
    fflush(stdout);
    while (getchar() != EOF)
        continue;
    return 0;
}
