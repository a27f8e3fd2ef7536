/* network_probe NAME: prints what getaddrinfo finds for each family. Without NAME: broadcasts in two ways.
 * network_probe -4 LABEL.DOMAIN COUNT: looks up LABEL.DOMAIN, LABEL1.DOMAIN and so on, all at once. */
#include <arpa/inet.h>
#include <errno.h>
#include <idl/net.h>
#include <idl/socket.h>
#include <netdb.h>
#include <pthread.h>
#include <shoal/network.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DISCARD_PORT = 9, AT_ONCE_MAX = 64 };

static void look_up(const char *name, const char *label, int family, int flags)
{
    const struct addrinfo hints = {.ai_family = family, .ai_flags = flags, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    char text[NI_MAXHOST];
    int error = getaddrinfo(name, NULL, &hints, &list);
    static pthread_mutex_t printing = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&printing);
    printf("%s %s:", name, label);
    for (const struct addrinfo *at = list; at; at = at->ai_next)
        if (getnameinfo(at->ai_addr, at->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0)
            printf(" %s", text);
    if (error == EAI_NONAME)
        puts(" none");
    else if (error == EAI_AGAIN)
        puts(" again");
    else
        puts(error ? gai_strerror(error) : "");
    pthread_mutex_unlock(&printing);
    freeaddrinfo(list);
}

static void *look_up_ipv4(void *name)
{
    look_up(name, "ipv4", AF_INET, 0);
    return NULL;
}

static int look_up_at_once(const char *name, long count)
{
    static char names[AT_ONCE_MAX][64];
    pthread_t threads[AT_ONCE_MAX];
    const int label = (int)strcspn(name, ".");
    for (int i = 0; i < count; i++) {
        if (i == AT_ONCE_MAX)
            return 1;
        snprintf(names[i], sizeof names[i], "%.*s%.0d%s", label, name, i, name + label);
        if (pthread_create(&threads[i], NULL, look_up_ipv4, names[i]) != 0)
            return 1;
    }
    for (int i = 0; i < count; i++)
        pthread_join(threads[i], NULL);
    return 0;
}

/* The messages that the C library of release 0.1 sends for socket and sendto. */
static err_t broadcast_as_released(void)
{
    handle_t net = HANDLE_NONE, udp = HANDLE_NONE;
    err_t err = shoal_network(&net);
    if (!err)
        err = net_socket(net, DEADLINE_NEVER, SOCK_DGRAM, &udp);
    if (err)
        return err;
    return socket_send_to(udp, DEADLINE_NEVER, INADDR_BROADCAST, DISCARD_PORT, "old", 3);
}

static bool broadcast_needs_option(void)
{
    const struct sockaddr_in all = {
        .sin_family = AF_INET, .sin_port = htons(DISCARD_PORT), .sin_addr = {INADDR_BROADCAST}};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    return sendto(fd, "bad", 3, 0, (const struct sockaddr *)&all, sizeof all) < 0 && errno == EACCES &&
           setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &(int){1}, sizeof(int)) == 0 &&
           sendto(fd, "new", 3, 0, (const struct sockaddr *)&all, sizeof all) == 3;
}

int main(int argc, char **argv)
{
    if (argc < 2)
        return broadcast_as_released() || !broadcast_needs_option();
    if (argc == 4)
        return look_up_at_once(argv[2], strtol(argv[3], NULL, 10));
    look_up(argv[1], "any", AF_UNSPEC, 0);
    look_up(argv[1], "ipv4", AF_INET, 0);
    look_up(argv[1], "ipv6", AF_INET6, 0);
    look_up(argv[1], "mapped", AF_INET6, AI_V4MAPPED);
    return 0;
}
