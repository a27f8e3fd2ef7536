/* The built-in names of services and protocols. */
#include <netdb.h>
#include <string.h>

static char *no_aliases[1];

static struct servent *find_service(const char *name, int port, const char *protocol)
{
    static const struct {
        char *name;
        uint16_t port;
    } known[] = {{"echo", 7},    {"ftp", 21},  {"ssh", 22},  {"telnet", 23}, {"smtp", 25},
                 {"domain", 53}, {"tftp", 69}, {"http", 80}, {"ntp", 123},   {"https", 443}};
    static __thread struct servent entry;
    char *transport = protocol && strcmp(protocol, "udp") == 0 ? "udp" : "tcp";
    if (protocol && strcmp(protocol, transport) != 0)
        return NULL;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        entry = (struct servent){known[i].name, no_aliases, htons(known[i].port), transport};
        if (name ? strcmp(name, entry.s_name) == 0 : port == entry.s_port)
            return &entry;
    }
    return NULL;
}

struct servent *getservbyname(const char *name, const char *protocol)
{
    return find_service(name, 0, protocol);
}

struct servent *getservbyport(int port, const char *protocol)
{
    return find_service(NULL, port, protocol);
}

static struct protoent *find_protocol(const char *name, int number)
{
    static struct protoent known[] = {{"ip", no_aliases, IPPROTO_IP},
                                      {"icmp", no_aliases, IPPROTO_ICMP},
                                      {"tcp", no_aliases, IPPROTO_TCP},
                                      {"udp", no_aliases, IPPROTO_UDP},
                                      {"ipv6", no_aliases, IPPROTO_IPV6}};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (name ? strcmp(name, known[i].p_name) == 0 : number == known[i].p_proto)
            return &known[i];
    return NULL;
}

struct protoent *getprotobyname(const char *name)
{
    return find_protocol(name, 0);
}

struct protoent *getprotobynumber(int number)
{
    return find_protocol(NULL, number);
}
