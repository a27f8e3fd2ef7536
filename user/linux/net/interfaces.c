/* The ioctl requests that describe network interfaces, as in netdevice(7). */
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>

#include "../files/files.h"

enum {
    GET_NAME = 0x8910,
    GET_LIST = 0x8912,
    GET_FLAGS = 0x8913,
    GET_ADDRESS = 0x8915,
    GET_BROADCAST = 0x8919,
    GET_NETMASK = 0x891b,
    GET_MTU = 0x8921,
    GET_HARDWARE_ADDRESS = 0x8927,
    GET_INDEX = 0x8933,
    ETHTOOL = 0x8946
};
enum { ETHERNET = 1, LOOPBACK = 772 };

struct linux_ifreq {
    char name[16];
    union {
        uint16_t flags;
        int number;
        struct {
            uint16_t family;
            uint8_t bytes[14];
        } address;
        uint8_t padding[24];
    };
};

static long give_ipv4(const struct sockaddr *from, struct linux_ifreq *r)
{
    memset(&r->address, 0, sizeof r->address);
    r->address.family = AF_INET;
    if (from)
        memcpy(r->address.bytes + sizeof(in_port_t), &((const struct sockaddr_in *)from)->sin_addr, 4);
    return 0;
}

/* `ipv4` is NULL if the interface has no such address. */
static long describe(unsigned request, const struct ifaddrs *link, const struct ifaddrs *ipv4, struct linux_ifreq *r)
{
    const struct if_data *data = link->ifa_data;
    switch (request) {
    case GET_FLAGS:
        r->flags = (uint16_t)link->ifa_flags;
        return 0;
    case GET_MTU:
    case GET_INDEX:
        r->number = (int)(request == GET_MTU ? data->ifi_mtu : if_nametoindex(link->ifa_name));
        return 0;
    case GET_HARDWARE_ADDRESS:
        r->address.family = link->ifa_flags & IFF_LOOPBACK ? LOOPBACK : ETHERNET;
        memcpy(r->address.bytes, data->ifi_address, sizeof data->ifi_address);
        return 0;
    case GET_ADDRESS:
        if (!ipv4)
            return -EADDRNOTAVAIL;
        return give_ipv4(ipv4->ifa_addr, r);
    case GET_NETMASK:
        if (!ipv4)
            return -EADDRNOTAVAIL;
        return give_ipv4(ipv4->ifa_netmask, r);
    case GET_BROADCAST:
        if (!ipv4)
            return -EADDRNOTAVAIL;
        return give_ipv4(ipv4->ifa_broadaddr, r);
    default:
        return -EOPNOTSUPP; /* as for a driver without ethtool */
    }
}

struct linux_ifconf {
    int bytes;
    struct linux_ifreq *entries; /* NULL: only their size is asked for */
};

/* Those with an IPv4 address. */
static long list_interfaces(struct linux_ifconf *to)
{
    size_t capacity = SIZE_MAX;
    if (to->entries)
        capacity = to->bytes > 0 ? (size_t)to->bytes / sizeof *to->entries : 0;
    struct ifaddrs *list;
    size_t count = 0;
    writable(to->entries, to->entries ? capacity * sizeof *to->entries : 0);
    if (getifaddrs(&list))
        return -errno;
    for (const struct ifaddrs *i = list; i && count < capacity; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET)
            continue;
        struct linux_ifreq entry = {0};
        strlcpy(entry.name, i->ifa_name, sizeof entry.name);
        give_ipv4(i->ifa_addr, &entry);
        if (to->entries)
            to->entries[count] = entry;
        count++;
    }
    freeifaddrs(list);
    to->bytes = (int)(count * sizeof *to->entries);
    return 0;
}

bool is_interface_request(unsigned request)
{
    return request == GET_NAME || request == GET_LIST || request == GET_FLAGS || request == GET_ADDRESS ||
           request == GET_BROADCAST || request == GET_NETMASK || request == GET_MTU ||
           request == GET_HARDWARE_ADDRESS || request == GET_INDEX || request == ETHTOOL;
}

long interface_request(unsigned request, void *argument)
{
    if (request == GET_LIST)
        return list_interfaces(OUT((struct linux_ifconf *)argument));
    struct linux_ifreq *r = OUT((struct linux_ifreq *)argument);
    if (request == GET_NAME)
        return if_indextoname((unsigned)r->number, r->name) ? 0 : -ENODEV;
    const struct ifaddrs *link = NULL, *ipv4 = NULL;
    struct ifaddrs *list;
    if (getifaddrs(&list))
        return -errno;
    for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
        if (strncmp(i->ifa_name, r->name, sizeof r->name) != 0)
            continue;
        if (!i->ifa_addr)
            link = i;
        if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET)
            ipv4 = i;
    }
    const long answer = link ? describe(request, link, ipv4, r) : -ENODEV;
    freeifaddrs(list);
    return answer;
}
