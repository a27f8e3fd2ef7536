/* Host names to addresses, and back. */
#include <abi/ids.h>
#include <abi/members.h>
#include <idl/net.h>
#include <net/if.h>
#include <netdb.h>
#include <os/hosts.h>
#include <os/job.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "socket_private.h"

#define AI_KNOWN (AI_PASSIVE | AI_CANONNAME | AI_NUMERICHOST | AI_NUMERICSERV | AI_V4MAPPED | AI_ALL | AI_ADDRCONFIG)
#define NI_KNOWN (NI_NUMERICHOST | NI_NUMERICSERV | NI_NOFQDN | NI_NAMEREQD | NI_DGRAM | NI_NUMERICSCOPE)

#define LISTED_MAX      16u /* addresses from gethostbyname */
#define JOB_LOOKUP_MS   2000
#define JOB_PATIENCE_MS 15000 /* if DNS does not have the name either; longer than a failover */

/* An unused address has no family. */
struct host {
    struct socket_address ipv4, ipv6;
    uint32_t job_nodes[NODES_MAX], job_node_count; /* for the name of a job; the first is also in ipv4 */
};

static const struct host loopback = {.ipv4 = {SOCKET_IPV4, .ip = {127, 0, 0, 1}},
                                     .ipv6 = {SOCKET_IPV6, .ip = {[15] = 1}}};
static const struct host wildcard = {.ipv4.family = SOCKET_IPV4, .ipv6.family = SOCKET_IPV6};

static bool is_number(const char *text)
{
    return *text && !text[strspn(text, "0123456789")];
}

static bool parse_numeric(const char *name, struct host *host)
{
    char text[INET6_ADDRSTRLEN] = "";
    const size_t length = strcspn(name, "%");
    if (inet_aton(name, (struct in_addr *)host->ipv4.ip)) {
        host->ipv4.family = SOCKET_IPV4;
        return true;
    }
    if (length >= sizeof text || inet_pton(AF_INET6, memcpy(text, name, length), host->ipv6.ip) != 1)
        return false;
    if (name[length]) {
        const char *zone = name + length + 1;
        host->ipv6.scope = is_number(zone) ? (uint32_t)strtoul(zone, NULL, 10) : if_nametoindex(zone);
        if (!host->ipv6.scope)
            return false;
    }
    host->ipv6.family = SOCKET_IPV6;
    return true;
}

/* E_NOT_FOUND: it is no job's name, as far as this program may know. E_AGAIN: the scheduler did not answer in time. */
static err_t find_job(const char *name, uint64_t wait_ms, struct host *host)
{
    err_t err = os_job_addresses(name, os_deadline_ms(wait_ms), host->job_nodes, NODES_MAX, &host->job_node_count);
    bool is_silent =
        err == E_NOT_DELIVERED || err == E_UNKNOWN || err == E_TIMED_OUT || err == E_GONE || err == E_DROPPED;
    return !err ? E_OK : is_silent ? E_AGAIN : E_NOT_FOUND;
}

/* DNS, and nodes. A name without a dot is tried in each search domain first. `ipv6_out` NULL: asks for IPv4. */
static err_t search(handle_t net, const char *name, uint32_t *ipv4_out, uint8_t ipv6_out[16])
{
    char domains[NET_SEARCH_DOMAINS_MAX + 1], full[NET_RESOLVE_NAME_MAX + 1], *rest = domains;
    if (strchr(name, '.') || os_node_address(name, &(uint32_t){0}) || net_search(net, DEADLINE_NEVER, domains) ||
        !domains[0])
        rest = NULL;
    for (;;) {
        const char *domain = strsep(&rest, " ");
        if (domain && (size_t)snprintf(full, sizeof full, "%s.%s", name, domain) >= sizeof full)
            continue;
        const char *tried = domain ? full : name;
        const err_t err = ipv6_out ? net_resolve_ipv6(net, DEADLINE_NEVER, tried, ipv6_out, 16, NULL)
                                   : net_resolve(net, DEADLINE_NEVER, tried, ipv4_out);
        if (err != E_NOT_FOUND || !domain)
            return err;
    }
}

static int ask_server(const char *name, const struct addrinfo *hints, struct host *host)
{
    handle_t net;
    uint32_t ipv4;
    if (!*name || strlen(name) > NET_RESOLVE_NAME_MAX)
        return EAI_NONAME;
    if (shoal_network(&net) != E_OK)
        return EAI_FAIL;
    /* A job goes ahead of DNS, but cannot take over a domain name. */
    bool is_label = !strchr(name, '.') || os_host_shorten(name, (char[HOST_NAME_BYTES]){0});
    err_t job = is_label ? find_job(name, JOB_LOOKUP_MS, host) : E_NOT_FOUND;
    err_t err = job ? search(net, name, &ipv4, NULL) : E_OK;
    if (err && (!is_label || job == E_AGAIN))
        job = find_job(name, is_label ? JOB_PATIENCE_MS : JOB_LOOKUP_MS, host);
    if (!job) {
        ipv4 = ntohl(host->job_nodes[0]);
        err = E_OK;
    } else if (err && is_label && job == E_AGAIN) {
        err = E_AGAIN;
    }
    if (err == E_OK) {
        host->ipv4.family = SOCKET_IPV4;
        memcpy(host->ipv4.ip, &(uint32_t){htonl(ipv4)}, sizeof ipv4);
    }
    if (!host->job_node_count &&
        (hints->ai_family == AF_INET6 || (hints->ai_family == AF_UNSPEC && err == E_NOT_FOUND))) {
        err_t err6 = search(net, name, NULL, host->ipv6.ip);
        if (err6 == E_OK)
            host->ipv6.family = SOCKET_IPV6;
        else if (err6 != E_NOT_FOUND)
            err = err6;
    }
    os_handle_close(net);
    return err == E_OK || err == E_NOT_FOUND ? 0 : EAI_AGAIN;
}

/* Drops the addresses that the caller did not ask for, or maps IPv4 into IPv6. */
static void select_family(struct host *host, const struct addrinfo *hints)
{
    if (hints->ai_family == AF_INET)
        host->ipv6.family = SOCKET_UNSPECIFIED;
    if (hints->ai_family != AF_INET6 || !host->ipv4.family)
        return;
    struct socket_address mapped = {.ip = {[10] = 0xff, [11] = 0xff}};
    memcpy(mapped.ip + 12, host->ipv4.ip, 4);
    if ((hints->ai_flags & AI_V4MAPPED) && (!host->ipv6.family || (hints->ai_flags & AI_ALL)))
        mapped.family = SOCKET_IPV6;
    host->ipv4 = mapped;
}

/* Returns 0 or an EAI_ error. */
static int resolve(const char *name, const struct addrinfo *hints, struct host *host)
{
    int error = 0;
    memset(host, 0, sizeof *host);
    if (!name) {
        *host = hints->ai_flags & AI_PASSIVE ? wildcard : loopback;
    } else if (!parse_numeric(name, host) && !(hints->ai_flags & AI_NUMERICHOST)) {
        if (strcasecmp(name, "localhost") == 0)
            *host = loopback;
        else
            error = ask_server(name, hints, host);
    }
    select_family(host, hints);
    return host->ipv4.family || host->ipv6.family ? 0 : error ? error : EAI_NONAME;
}

static int service_port(const char *service, int flags, uint16_t *port_out)
{
    if (!*service || is_number(service)) {
        unsigned long number = strtoul(service, NULL, 10);
        *port_out = (uint16_t)number;
        return number > UINT16_MAX ? EAI_SERVICE : 0;
    }
    if (flags & AI_NUMERICSERV)
        return EAI_NONAME;
    const struct servent *entry = getservbyname(service, NULL);
    *port_out = entry ? ntohs((uint16_t)entry->s_port) : 0;
    return entry ? 0 : EAI_SERVICE;
}

/* Puts an entry at the front of the list if the hints allow it. Returns false when out of memory. */
static bool prepend(struct addrinfo **list, const struct socket_address *address, int type,
                    const struct addrinfo *hints)
{
    const int protocol = type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP;
    if (!address->family || (hints->ai_socktype && hints->ai_socktype != type) ||
        (hints->ai_protocol && hints->ai_protocol != protocol))
        return true;
    struct addrinfo *info = malloc(sizeof *info + sizeof(struct sockaddr_in6));
    if (!info)
        return false;
    *info = (struct addrinfo){.ai_family = address->family,
                              .ai_socktype = type,
                              .ai_protocol = protocol,
                              .ai_addrlen = sizeof(struct sockaddr_in6),
                              .ai_addr = (struct sockaddr *)(info + 1),
                              .ai_next = *list};
    socket_address_export(address, info->ai_addr, &info->ai_addrlen);
    *list = info;
    return true;
}

static int make_list(const char *name, const struct host *host, const struct addrinfo *hints,
                     struct addrinfo **list_out)
{
    struct addrinfo *list = NULL;
    struct socket_address ipv4 = host->ipv4;
    bool complete = prepend(&list, &host->ipv6, SOCK_DGRAM, hints) && prepend(&list, &host->ipv6, SOCK_STREAM, hints);
    for (uint32_t n = host->job_node_count ? host->job_node_count : 1; complete && n > 0; n--) {
        if (host->job_node_count)
            memcpy(ipv4.ip + (ipv4.family == SOCKET_IPV6 ? 12 : 0), &host->job_nodes[n - 1], sizeof(in_addr_t));
        complete = prepend(&list, &ipv4, SOCK_DGRAM, hints) && prepend(&list, &ipv4, SOCK_STREAM, hints);
    }
    if (complete && list && name && (hints->ai_flags & AI_CANONNAME)) {
        list->ai_canonname = strdup(name);
        complete = list->ai_canonname != NULL;
    }
    if (!complete) {
        freeaddrinfo(list);
        return EAI_MEMORY;
    }
    *list_out = list;
    return list ? 0 : EAI_SOCKTYPE;
}

int getaddrinfo(const char *restrict host, const char *restrict service, const struct addrinfo *restrict hints,
                struct addrinfo **restrict result)
{
    static const struct addrinfo none;
    struct host found;
    uint16_t port = 0;
    hints = hints ? hints : &none;
    if (!host && !service)
        return EAI_NONAME;
    if ((hints->ai_flags & ~AI_KNOWN) || (!host && (hints->ai_flags & AI_CANONNAME)))
        return EAI_BADFLAGS;
    if (hints->ai_family != AF_UNSPEC && hints->ai_family != AF_INET && hints->ai_family != AF_INET6)
        return EAI_FAMILY;
    int error = service ? service_port(service, hints->ai_flags, &port) : 0;
    if (!error)
        error = resolve(host, hints, &found);
    found.ipv4.port = found.ipv6.port = port;
    return error ? error : make_list(host, &found, hints, result);
}

void freeaddrinfo(struct addrinfo *list)
{
    while (list) {
        struct addrinfo *next = list->ai_next;
        free(list->ai_canonname);
        free(list);
        list = next;
    }
}

const char *gai_strerror(int error)
{
    static const char *const texts[] = {
        [0] = "success",
        [EAI_AGAIN] = "temporary failure in name resolution",
        [EAI_BADFLAGS] = "invalid flags",
        [EAI_FAIL] = "the network server is not available",
        [EAI_FAMILY] = "address family not supported",
        [EAI_MEMORY] = "out of memory",
        [EAI_NONAME] = "no such host",
        [EAI_SERVICE] = "no such service or port",
        [EAI_SOCKTYPE] = "socket type not supported",
        [EAI_SYSTEM] = "system error",
        [EAI_OVERFLOW] = "the name is too long for its buffer",
    };
    return (size_t)error < sizeof texts / sizeof *texts && texts[error] ? texts[error] : "unknown error";
}

static bool member_name_of(uint32_t ipv4, char name_out[NODE_HOST_NAME_BYTES])
{
    struct member_identity own;
    if (!shoal_is_member(&own))
        return false;
    const uint32_t rank = ntohl(ipv4) - member_address(&own, 0);
    if (rank < own.count)
        strlcpy(name_out, own.hosts[rank].name, NODE_HOST_NAME_BYTES);
    return rank < own.count;
}

/* DNS is not asked: only the loopback addresses, the nodes and the members of the caller's job have a name. */
static bool name_of(const struct socket_address *address, char name_out[NODE_HOST_NAME_BYTES])
{
    uint32_t ipv4;
    const uint8_t *own = address->family == SOCKET_IPV4 ? loopback.ipv4.ip : loopback.ipv6.ip;
    strcpy(name_out, "localhost");
    memcpy(&ipv4, address->ip, sizeof ipv4);
    return memcmp(address->ip, own, sizeof address->ip) == 0 ||
           (address->family == SOCKET_IPV4 && (member_name_of(ipv4, name_out) || os_node_host_name(ipv4, name_out)));
}

static int format_host(const struct socket_address *address, char *to, socklen_t room, int flags)
{
    char text[INET6_ADDRSTRLEN], zone[IF_NAMESIZE] = "";
    _Static_assert(sizeof text >= NODE_HOST_NAME_BYTES, "it holds a name too");
    if ((flags & NI_NUMERICHOST) || !name_of(address, text)) {
        if (flags & NI_NAMEREQD)
            return EAI_NONAME;
        inet_ntop(address->family, address->ip, text, sizeof text);
    }
    if (address->scope && ((flags & NI_NUMERICSCOPE) || !if_indextoname(address->scope, zone)))
        snprintf(zone, sizeof zone, "%u", address->scope);
    return (socklen_t)snprintf(to, room, "%s%s%s", text, *zone ? "%" : "", zone) < room ? 0 : EAI_OVERFLOW;
}

int getnameinfo(const struct sockaddr *restrict address, socklen_t length, char *restrict host, socklen_t host_room,
                char *restrict service, socklen_t service_room, int flags)
{
    struct socket_address a;
    if (flags & ~NI_KNOWN)
        return EAI_BADFLAGS;
    if (socket_address_import(address, length, &a) || (a.family != SOCKET_IPV4 && a.family != SOCKET_IPV6))
        return EAI_FAMILY;
    int error = host && host_room ? format_host(&a, host, host_room, flags) : 0;
    if (error || !service || !service_room)
        return error;
    const struct servent *entry = flags & NI_NUMERICSERV ? NULL : getservbyport(htons(a.port), NULL);
    int needed =
        entry ? snprintf(service, service_room, "%s", entry->s_name) : snprintf(service, service_room, "%u", a.port);
    return (socklen_t)needed < service_room ? 0 : EAI_OVERFLOW;
}

int *__h_errno_location(void)
{
    static __thread int error;
    return &error;
}

const char *hstrerror(int error)
{
    return gai_strerror(error == 0 ? 0 : error == TRY_AGAIN ? EAI_AGAIN : error == NO_RECOVERY ? EAI_FAIL : EAI_NONAME);
}

struct hostent *gethostbyname(const char *name)
{
    static __thread in_addr_t found[LISTED_MAX];
    static __thread char *addresses[LISTED_MAX + 1], *aliases[1], copy[NI_MAXHOST];
    static __thread struct hostent entry;
    struct host host;
    int error = resolve(name, &(struct addrinfo){.ai_family = AF_INET}, &host);
    if (error) {
        h_errno = error == EAI_NONAME ? HOST_NOT_FOUND : error == EAI_AGAIN ? TRY_AGAIN : NO_RECOVERY;
        return NULL;
    }
    strlcpy(copy, name, sizeof copy);
    memset(addresses, 0, sizeof addresses);
    addresses[0] = memcpy(found, host.ipv4.ip, sizeof *found);
    for (uint32_t i = 1; i < host.job_node_count && i < LISTED_MAX; i++)
        addresses[i] = memcpy(&found[i], &host.job_nodes[i], sizeof *found);
    entry = (struct hostent){copy, aliases, AF_INET, sizeof *found, addresses};
    return &entry;
}

struct hostent *gethostbyaddr(const void *address, socklen_t length, int family)
{
    struct socket_address a = {.family = SOCKET_IPV4};
    char name[NODE_HOST_NAME_BYTES];
    if (family == AF_INET && length == sizeof(struct in_addr)) {
        memcpy(a.ip, address, length);
        if (name_of(&a, name))
            return gethostbyname(name);
    }
    h_errno = HOST_NOT_FOUND;
    return NULL;
}
