/* The network interfaces and their addresses. */
#pragma once

#include <sys/socket.h>

/* Each interface has one entry without an address, whose ifa_data is a struct if_data, and one for each address. */
struct ifaddrs {
    struct ifaddrs *ifa_next;
    char *ifa_name;
    unsigned ifa_flags;
    struct sockaddr *ifa_addr, *ifa_netmask, *ifa_broadaddr;
    void *ifa_data;
};
#define ifa_dstaddr ifa_broadaddr

struct if_data {
    uint32_t ifi_mtu;
    uint8_t ifi_address[6]; /* the MAC address */
};

__BEGIN_DECLS
int getifaddrs(struct ifaddrs **list);
void freeifaddrs(struct ifaddrs *list);
__END_DECLS
