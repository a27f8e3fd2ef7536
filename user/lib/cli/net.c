#include <cli/net.h>
#include <netdb.h>
#include <netinet/in.h>
#include <os/log.h>
#include <shoal/network.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

handle_t net_service(const char *program)
{
    handle_t net = HANDLE_NONE;
    err_t err = shoal_network(&net);
    if (err != E_OK)
        fprintf(stderr, "%s: no network server on this node: %s\n", program, os_error_text(err));
    return err == E_OK ? net : HANDLE_NONE;
}

int net_address(const char *program, const char *name, uint32_t *ipv4_out)
{
    char node[16];
    bool number = name[0] && strlen(name) < 4 && strspn(name, "0123456789") == strlen(name);
    snprintf(node, sizeof node, "node%.4s", name);
    struct addrinfo *found;
    const int err = getaddrinfo(number ? node : name, NULL,
                                &(struct addrinfo){.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, &found);
    if (!err) {
        *ipv4_out = ntohl(((const struct sockaddr_in *)(const void *)found->ai_addr)->sin_addr.s_addr);
        freeaddrinfo(found);
    } else if (err == EAI_AGAIN) {
        fprintf(stderr, "%s: %s: the DNS servers or the scheduler failed or did not answer\n", program, name);
    } else {
        fprintf(stderr, "%s: %s: unknown host: %s\n", program, name,
                err == EAI_NONAME ? "expected a node, a running job, a DNS name or an address" : gai_strerror(err));
    }
    return err != 0;
}

int net_number(const char *program, const char *what, const char *text, long low, long high, long *out)
{
    char *end;
    *out = strtol(text, &end, 10);
    if (end != text && *end == 0 && *out >= low && *out <= high)
        return 0;
    fprintf(stderr, "%s: %s: a whole number from %ld to %ld is expected, not `%s`\n", program, what, low, high, text);
    return 1;
}
