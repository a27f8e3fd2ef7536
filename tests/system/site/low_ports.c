/* low_ports ADDRESS: from port 700, connects to a listener of its own, and sends a datagram and an RPC call to a socket
 * of its own. Prints the port that each came from, or why it failed. */
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct addrinfo *address_of(const char *host, const char *port)
{
    struct addrinfo *at;
    if (getaddrinfo(host, port, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &at) != 0)
        exit(2);
    return at;
}

static int bound(const struct addrinfo *at, int type)
{
    const int fd = socket(at->ai_family, type, 0), on = 1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) || bind(fd, at->ai_addr, at->ai_addrlen))
        exit(3);
    return fd;
}

static void report(int failed, const struct sockaddr_in6 *from)
{
    if (failed)
        puts(errno == EACCES ? "denied" : strerror(errno));
    else
        puts(ntohs(from->sin6_port) == 700 ? "700" : "other");
}

int main(int argc, char **argv)
{
    const struct addrinfo *low = address_of(argv[1], "700"), *service = address_of(argv[1], "80");
    const uint32_t call[] = {1, 0, htonl(2), htonl(100003), htonl(3), 0}, reply[] = {1, htonl(1), 0, 0, 0, 0};
    struct sockaddr_in6 from;
    socklen_t bytes = sizeof from;
    char buffer[64];
    const int listener = bound(service, SOCK_STREAM), client = bound(low, SOCK_STREAM);
    report(listen(listener, 1) || connect(client, service->ai_addr, service->ai_addrlen) ||
               accept(listener, (void *)&from, &bytes) < 0,
           &from);
    const int receiver = bound(service, SOCK_DGRAM), sender = bound(low, SOCK_DGRAM);
    for (int i = 0; i < 2; i++)
        report(sendto(sender, i ? call : reply, sizeof call, 0, service->ai_addr, service->ai_addrlen) < 0 ||
                   recvfrom(receiver, buffer, sizeof buffer, 0, (void *)&from, &bytes) < 0,
               &from);
    return 0;
}
