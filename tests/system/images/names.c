/* A Linux program for the tests of name lookups in images.
 *
 *   names serve             a DNS server on every address, over UDP and TCP; it ignores names that begin with "silent",
 *                           sends other datagrams first for "stray", has 400 addresses for "many", and takes 6 s
 *                           for "slow"
 *   names ask TYPE NAME     prints the result code and the number of answers; `ask-tcp` uses TCP
 *   names find NAME         prints the addresses that getaddrinfo finds, or its error
 *   names reverse ADDRESS   prints its host name
 *   names crowd NAME        leaves eight queries waiting for the network's server, and then finds NAME
 *   names options           sets the TCP options of common servers, and prints the routes that netlink lists */
#include <arpa/inet.h>
#include <linux/rtnetlink.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <resolv.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { HEAD_BYTES = 12, QUERY_MAX = 512, ANSWER_MAX = 8192 };

static size_t add(unsigned char *message, size_t length, unsigned char type, const void *data, unsigned char bytes)
{
    memcpy(message + length, (unsigned char[]){0xc0, HEAD_BYTES, 0, type, 0, 1, 0, 0, 0, 60, 0, bytes}, 12);
    memcpy(message + length + 12, data, bytes);
    if (++message[7] == 0)
        message[6]++;
    return length + 12 + bytes;
}

/* Returns the length of the answer, which replaces the query. 0: there is none. */
static size_t answer(unsigned char *m)
{
    const char *name = (char *)m + HEAD_BYTES;
    size_t length = HEAD_BYTES + strlen(name) + 5;
    const unsigned char type = m[length - 3];
    const bool is_known = strcmp(name + 1 + name[0], "\4test") == 0 || strstr(name, "\4_tcp\4test");
    m[2] = 0x81;
    m[3] = is_known ? 0x80 : 0x83;
    m[11] = 0;
    const int addresses = strncmp(name + 1, "many", 4) == 0 ? 400 : 3;
    for (int i = 0; is_known && type == T_A && i < addresses; i++)
        length = add(m, length, type, (unsigned char[]){10, 0, 0, (unsigned char)(101 + i)}, 4);
    if (is_known && type == T_SRV)
        length = add(m, length, type, "\0\0\0\0\0\120\2db\4test", 15);
    return strncmp(name + 1, "silent", 6) == 0 ? 0 : length;
}

static int bound(int type)
{
    const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(53)};
    const int fd = socket(AF_INET, type, 0);
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) || bind(fd, (const void *)&any, sizeof any) ||
        (type == SOCK_STREAM && listen(fd, 8))) {
        perror("bind");
        exit(1);
    }
    return fd;
}

static int serve_connections(int listener)
{
    for (int fd;; close(fd)) {
        fd = accept(listener, NULL, NULL);
        if (fd < 0)
            break;
        unsigned char m[2 + ANSWER_MAX] = {0};
        if (recv(fd, m, 2, MSG_WAITALL) != 2 || recv(fd, m + 2, m[1], MSG_WAITALL) != m[1])
            continue;
        const size_t length = answer(m + 2);
        memcpy(m, &(uint16_t){htons((uint16_t)length)}, 2);
        (void)send(fd, m, 2 + length, MSG_NOSIGNAL);
    }
    return 1;
}

static int serve(void)
{
    const int tcp = bound(SOCK_STREAM), udp = bound(SOCK_DGRAM);
    struct sockaddr_in peer;
    socklen_t bytes = sizeof peer;
    unsigned char m[ANSWER_MAX] = {0};
    if (fork() == 0)
        return serve_connections(tcp);
    while (recvfrom(udp, m, QUERY_MAX, 0, (void *)&peer, &bytes) > 0) {
        const size_t length = answer(m);
        if (memcmp(m + HEAD_BYTES + 1, "stray", 5) == 0) {
            m[0] ^= 1;
            (void)sendto(udp, m, 0, 0, (void *)&peer, bytes);
            (void)sendto(udp, m, length, 0, (void *)&peer, bytes);
            m[0] ^= 1;
        }
        if (memcmp(m + HEAD_BYTES + 1, "slow", 4) == 0)
            sleep(6);
        if (length)
            (void)sendto(udp, m, length, 0, (void *)&peer, bytes);
    }
    return 1;
}

static int ask(int type, const char *name, bool over_tcp)
{
    unsigned char query[QUERY_MAX], m[ANSWER_MAX];
    res_init();
    _res.options |= over_tcp ? RES_USEVC : 0;
    const int length = res_mkquery(QUERY, name, C_IN, type, NULL, 0, NULL, query, sizeof query);
    return res_send(query, length, m, sizeof m) < 0 || printf("code %d, %d answers\n", m[3] & 15, m[6] << 8 | m[7]) < 0;
}

static int find(const char *name)
{
    struct addrinfo *found = NULL;
    const int error = getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (error)
        puts(gai_strerror(error));
    for (const struct addrinfo *a = found; a; a = a->ai_next)
        puts(inet_ntoa(((struct sockaddr_in *)a->ai_addr)->sin_addr));
    return error != 0;
}

static int reverse(const char *text)
{
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {inet_addr(text)}};
    char name[NI_MAXHOST];
    return getnameinfo((const void *)&address, sizeof address, name, sizeof name, NULL, 0, NI_NAMEREQD) ||
           puts(name) < 0;
}

/* Fails if one of the eight was given up before NAME was found. */
static int crowd(const char *name)
{
    unsigned char query[QUERY_MAX];
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    const int length = res_mkquery(QUERY, "silent.test", C_IN, T_A, NULL, 0, NULL, query, sizeof query);
    if (connect(fd, (void *)&_res.nsaddr_list[0], sizeof _res.nsaddr_list[0]))
        return 1;
    for (int i = 0; i < 8; i++)
        (void)send(fd, query, (size_t)length, 0);
    return find(name) || recv(fd, query, sizeof query, MSG_DONTWAIT) >= 0;
}

static int options(void)
{
    static struct nlmsghdr rows[256];
    const struct {
        struct nlmsghdr header;
        struct rtmsg route;
    } request = {{sizeof request, RTM_GETROUTE, NLM_F_REQUEST | NLM_F_DUMP, 1, 0}, {.rtm_family = AF_INET}};
    const int tcp = socket(AF_INET, SOCK_STREAM, 0), netlink = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
    if (setsockopt(tcp, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){1000}, sizeof(int)) ||
        setsockopt(tcp, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){30}, sizeof(int)) ||
        send(netlink, &request, sizeof request, 0) < 0)
        return 1;
    ssize_t left = recv(netlink, rows, sizeof rows, 0);
    for (struct nlmsghdr *m = rows; NLMSG_OK(m, left) && m->nlmsg_type == RTM_NEWROUTE; m = NLMSG_NEXT(m, left)) {
        const struct rtmsg *route = NLMSG_DATA(m);
        ssize_t rest = (ssize_t)RTM_PAYLOAD(m);
        for (struct rtattr *a = RTM_RTA(route); RTA_OK(a, rest); a = RTA_NEXT(a, rest))
            if (a->rta_type == RTA_DST)
                printf("%s/%d\n", inet_ntoa(*(struct in_addr *)RTA_DATA(a)), route->rtm_dst_len);
    }
    return 0;
}

int main(int argc, char **argv)
{
    if (argc == 2) {
        if (strcmp(argv[1], "serve") == 0)
            return serve();
        return options();
    }
    if (argc == 4)
        return ask((int)strtol(argv[2], NULL, 10), argv[3], strcmp(argv[1], "ask-tcp") == 0);
    if (strcmp(argv[1], "reverse") == 0)
        return reverse(argv[2]);
    if (strcmp(argv[1], "crowd") == 0)
        return crowd(argv[2]);
    return find(argv[2]);
}
