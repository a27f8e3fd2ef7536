/* Routing netlink, as far as it lists interfaces, their addresses and IPv4 routes, and looks up the route to an IPv4
 * address. The descriptor is a Unix datagram socket that is connected to itself, and the answer to a request is sent to
 * it at once. */
#include <idl/net.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <string.h>
#include <unistd.h>

#include "../proc/traffic.h"
#include "sockets.h"

#define ANSWER_BYTES 2048u /* two interfaces with five addresses each take less than half */

enum { MESSAGE_ERROR = 2, MESSAGE_DONE = 3, NEW_LINK = 16, GET_LINK = 18, NEW_ADDRESS = 20, GET_ADDRESS = 22 };
enum { NEW_ROUTE = 24, GET_ROUTE = 26 };
enum { FLAG_MULTIPART = 2, FLAG_ACKNOWLEDGE = 4, FLAG_DUMP = 0x300 };
enum { ROUTE_DESTINATION = 1, ROUTE_INTERFACE = 4, ROUTE_GATEWAY = 5, ROUTE_SOURCE = 7, ROUTE_TABLE = 15 };

struct netlink_address {
    uint8_t length, family; /* as in a struct sockaddr */
    uint16_t padding;
    uint32_t port, groups;
};

struct header {
    uint32_t bytes;
    uint16_t type, flags;
    uint32_t sequence, port;
};

struct request {
    struct header header;
    uint8_t family;
};

struct attribute {
    uint16_t bytes, type;
};

struct route_header {
    uint8_t family, prefix_bits, source_bits, service, table, protocol, scope, type;
    uint32_t flags;
};

/* Addresses are in host order. A gateway of 0 means none. */
struct ipv4_settings {
    uint32_t own, mask, gateway;
};

struct route {
    uint32_t network, gateway, source;
    uint8_t prefix_bits;
    bool is_local;
};

struct answer {
    const struct request *request;
    struct header *last;
    size_t bytes;
    alignas(4) uint8_t data[ANSWER_BYTES];
};

long netlink_open(int type, int protocol)
{
    struct sockaddr_storage name;
    socklen_t length = sizeof name;
    if (protocol != 0)
        return unsupported(EPROTONOSUPPORT, "netlink protocol", (unsigned)protocol);
    const int fd = socket(AF_UNIX, SOCK_DGRAM | (type & (SOCK_NONBLOCK | SOCK_CLOEXEC)), 0);
    if (fd < 0)
        return -errno;
    if (!bind(fd, &(struct sockaddr){.sa_family = AF_UNIX}, offsetof(struct sockaddr_un, sun_path)) &&
        !getsockname(fd, (struct sockaddr *)&name, &length) && !connect(fd, (struct sockaddr *)&name, length) &&
        note_add(fd, (struct note){.kind = NOTE_NETLINK}))
        return fd;
    const int error = errno;
    close(fd);
    return -error;
}

bool is_netlink(int fd)
{
    const struct note *note = note_of(fd);
    return note && note->kind == NOTE_NETLINK;
}

/* Nothing announces changes, so no group can be joined. */
long netlink_bind(const void *address, socklen_t bytes)
{
    const struct netlink_address *a = address;
    if (bytes < sizeof *a)
        return -EINVAL;
    return a->groups ? unsupported(EPERM, "netlink groups", a->groups) : 0;
}

socklen_t netlink_address(struct sockaddr_storage *address, bool own)
{
    const struct netlink_address a = {.family = LINUX_AF_NETLINK, .port = own ? (uint32_t)getpid() : 0};
    memcpy(address, &a, sizeof a);
    return sizeof a;
}

/* ---- answers ---- */

static bool is_dump(const struct request *r)
{
    return r->header.flags & FLAG_DUMP;
}

static void append(struct answer *a, const void *from, size_t bytes)
{
    memcpy(a->data + a->bytes, from, bytes);
    a->bytes += (bytes + 3) & ~3ul;
    a->last->bytes = (uint32_t)(a->data + a->bytes - (uint8_t *)a->last);
}

static void add_message(struct answer *a, uint16_t type, const void *body, size_t bytes)
{
    const uint16_t flags = type != MESSAGE_ERROR && is_dump(a->request) ? FLAG_MULTIPART : 0;
    const struct header header = {0, type, flags, a->request->header.sequence, (uint32_t)getpid()};
    a->last = (struct header *)(a->data + a->bytes);
    append(a, &header, sizeof header);
    append(a, body, bytes);
}

static void add_attribute(struct answer *a, uint16_t type, const void *value, size_t bytes)
{
    const struct attribute header = {(uint16_t)(sizeof header + bytes), type};
    append(a, &header, sizeof header);
    append(a, value, bytes);
}

static void add_link(struct answer *a, const struct ifaddrs *i)
{
    enum { ETHERNET = 1, LOOPBACK = 772, HARDWARE_ADDRESS = 1, NAME = 3, MTU = 4, STATISTICS = 23 };
    const struct if_data *data = i->ifa_data;
    const struct {
        uint16_t family, type;
        uint32_t index, flags, changed;
    } link = {AF_UNSPEC, i->ifa_flags & IFF_LOOPBACK ? LOOPBACK : ETHERNET, if_nametoindex(i->ifa_name), i->ifa_flags,
              0};
    add_message(a, NEW_LINK, &link, sizeof link);
    add_attribute(a, NAME, i->ifa_name, strlen(i->ifa_name) + 1);
    add_attribute(a, MTU, &data->ifi_mtu, sizeof data->ifi_mtu);
    add_attribute(a, HARDWARE_ADDRESS, data->ifi_address, sizeof data->ifi_address);
    const struct traffic traffic = i->ifa_flags & IFF_LOOPBACK ? (struct traffic){0} : traffic_now();
    add_attribute(a, STATISTICS, &traffic, sizeof traffic);
}

static const uint8_t *bytes_of(const struct sockaddr *address)
{
    return address->sa_family == AF_INET ? (const uint8_t *)&((const struct sockaddr_in *)address)->sin_addr
                                         : ((const struct sockaddr_in6 *)address)->sin6_addr.s6_addr;
}

static void add_address(struct answer *a, const struct ifaddrs *i)
{
    enum { PERMANENT = 0x80, SCOPE_LINK = 253, SCOPE_HOST = 254, ADDRESS = 1, LOCAL = 2, LABEL = 3, BROADCAST = 4 };
    const bool is_ipv4 = i->ifa_addr->sa_family == AF_INET;
    const size_t bytes = is_ipv4 ? sizeof(struct in_addr) : sizeof(struct in6_addr);
    struct {
        uint8_t family, prefix_bits, flags, scope;
        uint32_t index;
    } address = {i->ifa_addr->sa_family, 0, PERMANENT, i->ifa_flags & IFF_LOOPBACK ? SCOPE_HOST : 0,
                 if_nametoindex(i->ifa_name)};
    for (size_t at = 0; at < bytes; at++)
        address.prefix_bits += __builtin_popcount(bytes_of(i->ifa_netmask)[at]);
    if (!is_ipv4 && IN6_IS_ADDR_LINKLOCAL(bytes_of(i->ifa_addr)))
        address.scope = SCOPE_LINK;
    add_message(a, NEW_ADDRESS, &address, sizeof address);
    add_attribute(a, ADDRESS, bytes_of(i->ifa_addr), bytes);
    if (!is_ipv4)
        return;
    add_attribute(a, LOCAL, bytes_of(i->ifa_addr), bytes);
    add_attribute(a, LABEL, i->ifa_name, strlen(i->ifa_name) + 1);
    if (i->ifa_broadaddr)
        add_attribute(a, BROADCAST, bytes_of(i->ifa_broadaddr), bytes);
}

static void add_number(struct answer *a, uint16_t type, uint32_t value)
{
    add_attribute(a, type, &value, sizeof value);
}

static void add_route(struct answer *a, struct route r)
{
    enum { MAIN_TABLE = 254, BY_KERNEL = 2, AT_BOOT = 3, SCOPE_LINK = 253, UNICAST = 1, LOCAL = 2, CLONED = 0x200 };
    struct route_header header = {
        .family = AF_INET, .prefix_bits = r.prefix_bits, .table = MAIN_TABLE, .type = r.is_local ? LOCAL : UNICAST};
    if (is_dump(a->request)) {
        header.protocol = r.gateway ? AT_BOOT : BY_KERNEL;
        header.scope = r.gateway ? 0 : SCOPE_LINK;
    } else {
        header.flags = CLONED;
    }
    add_message(a, NEW_ROUTE, &header, sizeof header);
    add_number(a, ROUTE_TABLE, MAIN_TABLE);
    if (r.prefix_bits)
        add_number(a, ROUTE_DESTINATION, htonl(r.network));
    if (r.gateway)
        add_number(a, ROUTE_GATEWAY, htonl(r.gateway));
    add_number(a, ROUTE_SOURCE, htonl(r.source));
    add_number(a, ROUTE_INTERFACE, if_nametoindex(r.is_local ? "lo" : "eth0"));
}

static bool read_settings(struct ipv4_settings *out)
{
    char text[NET_STATUS_TEXT_MAX + 1];
    handle_t net;
    if (shoal_network(&net) != E_OK)
        return false;
    const err_t err = net_status(net, DEADLINE_NEVER, &out->own, &out->mask, &out->gateway, NULL, text);
    os_handle_close(net);
    return !err;
}

static int add_routes(struct answer *a)
{
    struct ipv4_settings s = {0};
    if (!read_settings(&s))
        return ENETDOWN;
    const bool is_wanted = s.own && (!a->request->family || a->request->family == AF_INET);
    if (is_wanted && s.gateway)
        add_route(a, (struct route){.gateway = s.gateway, .source = s.own});
    if (is_wanted)
        add_route(a, (struct route){.network = s.own & s.mask,
                                    .prefix_bits = (uint8_t)__builtin_popcount(s.mask),
                                    .source = s.own});
    add_message(a, MESSAGE_DONE, &(int){0}, sizeof(int));
    return 0;
}

/* Leaves `destination` as it is if the request has none. False: the request is malformed. */
static bool read_destination(const uint8_t *request, size_t bytes, uint32_t *destination)
{
    struct attribute attribute;
    size_t at = sizeof(struct header) + sizeof(struct route_header);
    if (bytes < at)
        return false;
    for (; at + sizeof attribute <= bytes; at += (attribute.bytes + 3) & ~3ul) {
        memcpy(&attribute, request + at, sizeof attribute);
        if (attribute.bytes < sizeof attribute || attribute.bytes > bytes - at)
            break; /* as Linux does */
        if (attribute.type != ROUTE_DESTINATION)
            continue;
        if (attribute.bytes < sizeof attribute + sizeof *destination)
            return false;
        memcpy(destination, request + at + sizeof attribute, sizeof *destination);
        *destination = ntohl(*destination);
    }
    return true;
}

/* Returns an errno value. */
static int add_found_route(struct answer *a, const struct iovec *request)
{
    struct ipv4_settings s = {0};
    uint32_t to = INADDR_ANY;
    const size_t bytes = a->request->header.bytes;
    if (bytes > request->iov_len || !read_destination(request->iov_base, bytes, &to))
        return EINVAL;
    if (!read_settings(&s))
        return ENETDOWN;
    struct route r = {.network = to == INADDR_ANY ? INADDR_LOOPBACK : to, .prefix_bits = 32, .source = s.own};
    const bool is_loopback = r.network >> 24 == INADDR_LOOPBACK >> 24;
    const bool is_on_link = s.own && (!((to ^ s.own) & s.mask) || IN_MULTICAST(to) || to == INADDR_BROADCAST);
    r.is_local = is_loopback || to == s.own;
    if (is_loopback)
        r.source = INADDR_LOOPBACK;
    if (!r.is_local && !is_on_link) {
        if (!s.own || !s.gateway)
            return ENETUNREACH;
        r.gateway = s.gateway;
    }
    add_route(a, r);
    return 0;
}

/* Returns an errno value. */
static int add_listing(struct answer *a)
{
    const struct request *r = a->request;
    struct ifaddrs *all;
    if (r->header.type == GET_ROUTE && is_dump(r))
        return add_routes(a);
    if ((r->header.type != GET_LINK && r->header.type != GET_ADDRESS) || !is_dump(r))
        return (int)-unsupported(EOPNOTSUPP, "netlink request", r->header.type);
    if (getifaddrs(&all))
        return errno;
    for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
        if (r->header.type == GET_LINK && !i->ifa_addr)
            add_link(a, i);
        if (r->header.type == GET_ADDRESS && i->ifa_addr && (!r->family || r->family == i->ifa_addr->sa_family))
            add_address(a, i);
    }
    freeifaddrs(all);
    add_message(a, MESSAGE_DONE, &(int){0}, sizeof(int));
    return 0;
}

static bool send_answer(int fd, const struct answer *a)
{
    return send(fd, a->data, a->bytes, MSG_DONTWAIT) >= 0;
}

/* An error of 0 is an acknowledgement. */
static bool send_error(int fd, struct answer *a, int error)
{
    a->bytes = 0;
    add_message(a, MESSAGE_ERROR, &(int){error ? -linux_errno(error) : 0}, sizeof(int));
    append(a, &a->request->header, sizeof a->request->header);
    return send_answer(fd, a);
}

long netlink_request(int fd, const struct iovec *pieces, int count)
{
    struct request request = {0};
    struct answer answer = {.request = &request};
    if (count != 1 || pieces->iov_len <= sizeof request.header)
        return -EINVAL;
    memcpy(&request, pieces->iov_base, sizeof request.header + sizeof request.family);
    const bool is_lookup = request.header.type == GET_ROUTE && request.family == AF_INET && !is_dump(&request);
    int error;
    if (is_lookup)
        error = add_found_route(&answer, pieces);
    else
        error = add_listing(&answer);
    if (!error && !send_answer(fd, &answer))
        return -ENOBUFS;
    if ((error || (is_lookup && request.header.flags & FLAG_ACKNOWLEDGE)) && !send_error(fd, &answer, error))
        return -ENOBUFS;
    return (long)pieces->iov_len;
}
