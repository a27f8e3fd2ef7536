/* A Linux program's netlink request, on a node with as many addresses as it can have. The answer must parse with
 * Linux's own macros, and end with NLMSG_DONE or NLMSG_ERROR unless it is the route that was looked up. */
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <os/syscall.h>
#include <stdint.h>

struct if_data { /* as in Shoal's <ifaddrs.h> */
    uint32_t ifi_mtu;
    uint8_t ifi_address[6];
};

#undef linux
#define getifaddrs      fake_getifaddrs
#define freeifaddrs     (void)
#define send            check_answer
#define os_handle_close (void)
static int fake_getifaddrs(struct ifaddrs **list_out);
static ssize_t check_answer(int fd, const void *answer, size_t bytes, int flags);
#include "net/netlink.c" // NOLINT(bugprone-suspicious-include): the host's C library has the names above

#include "fuzz.h"

enum { LINKS = 2, IPV4_ADDRESSES = 2, IPV6_ADDRESSES = 5, ENTRIES = LINKS + IPV4_ADDRESSES + IPV6_ADDRESSES };
enum { ROUTES = 2 };

static struct nlmsghdr asked;
static uint8_t asked_family;
static unsigned answers, found_routes;

static int fake_getifaddrs(struct ifaddrs **list_out)
{
    static struct if_data data;
    static struct sockaddr_in6 ipv4 = {.sin6_family = AF_INET}, ipv6 = {.sin6_family = AF_INET6};
    static struct ifaddrs list[ENTRIES];
    for (int i = 0; i < ENTRIES; i++) {
        struct sockaddr *address = NULL;
        if (i >= LINKS)
            address = (void *)(i < LINKS + IPV4_ADDRESSES ? &ipv4 : &ipv6);
        list[i] =
            (struct ifaddrs){i + 1 < ENTRIES ? &list[i + 1] : NULL, "eth0", 0, address, address, {address}, &data};
    }
    *list_out = list;
    return 0;
}

static void check_found_route(const struct nlmsghdr *m, size_t bytes)
{
    const struct rtmsg *route = NLMSG_DATA(m);
    uint32_t values[RTA_MAX + 1] = {0};
    int rest = (int)RTM_PAYLOAD(m);
    MUST(m->nlmsg_len == bytes && m->nlmsg_seq == asked.nlmsg_seq && !m->nlmsg_flags && route->rtm_dst_len == 32);
    for (const struct rtattr *a = RTM_RTA(route); RTA_OK(a, rest); a = RTA_NEXT(a, rest))
        memcpy(&values[a->rta_type], RTA_DATA(a), sizeof *values);
    const uint32_t to = ntohl(values[RTA_DST]);
    const bool is_local = to >> 24 == 127 || to == 0x0a000001;
    const bool is_routed = !is_local && to >> 8 != 0x0a0000 && to >> 28 != 0xe && to != UINT32_MAX;
    MUST(rest == 0 && route->rtm_type == (is_local ? RTN_LOCAL : RTN_UNICAST) && values[RTA_OIF] == (is_local ? 1 : 2));
    MUST(ntohl(values[RTA_GATEWAY]) == (is_routed ? 0x0a0000fe : 0));
    MUST(ntohl(values[RTA_PREFSRC]) == (to >> 24 == 127 ? INADDR_LOOPBACK : 0x0a000001));
    found_routes++;
}

static ssize_t check_answer(int fd, const void *answer, size_t bytes, int flags)
{
    const struct nlmsghdr *m = answer;
    if (m->nlmsg_type == RTM_NEWROUTE && !(asked.nlmsg_flags & NLM_F_DUMP)) {
        check_found_route(m, bytes);
        return (ssize_t)bytes;
    }
    unsigned left = (unsigned)bytes, rows = 0;
    for (; NLMSG_OK(m, left) && m->nlmsg_type >= NLMSG_MIN_TYPE; m = NLMSG_NEXT(m, left), rows++) {
        const bool is_link = m->nlmsg_type == RTM_NEWLINK;
        const struct rtattr *a = is_link ? IFLA_RTA(NLMSG_DATA(m)) : IFA_RTA(NLMSG_DATA(m));
        int rest = (int)(is_link ? IFLA_PAYLOAD(m) : IFA_PAYLOAD(m));
        if (m->nlmsg_type == RTM_NEWROUTE) {
            a = RTM_RTA(NLMSG_DATA(m));
            rest = (int)RTM_PAYLOAD(m);
        }
        while (RTA_OK(a, rest))
            a = RTA_NEXT(a, rest);
        MUST(rest == 0 && m->nlmsg_seq == asked.nlmsg_seq);
    }
    MUST(NLMSG_OK(m, left) && m->nlmsg_len == left && m->nlmsg_seq == asked.nlmsg_seq);
    const unsigned addresses = (!asked_family || asked_family == AF_INET ? IPV4_ADDRESSES : 0) +
                               (!asked_family || asked_family == AF_INET6 ? IPV6_ADDRESSES : 0);
    if (m->nlmsg_type == NLMSG_DONE && asked.nlmsg_type == RTM_GETROUTE)
        MUST(rows == (!asked_family || asked_family == AF_INET ? ROUTES : 0));
    else if (m->nlmsg_type == NLMSG_DONE)
        MUST(rows == (asked.nlmsg_type == RTM_GETLINK ? LINKS : addresses));
    else if (found_routes)
        MUST(m->nlmsg_type == NLMSG_ERROR && !rows && ((const struct nlmsgerr *)NLMSG_DATA(m))->error == 0);
    else
        MUST(m->nlmsg_type == NLMSG_ERROR && !rows && ((const struct nlmsgerr *)NLMSG_DATA(m))->error < 0);
    answers++;
    return (ssize_t)bytes;
}

err_t net_status(handle_t service, uint64_t deadline, uint32_t *ipv4_out, uint32_t *netmask_out, uint32_t *gateway_out,
                 uint64_t *mac_out, char *text_out)
{
    *ipv4_out = 0x0a000001;
    *netmask_out = 0xffffff00;
    *gateway_out = 0x0a0000fe;
    return E_OK;
}

// clang-format off
err_t shoal_network(handle_t *net_out) { *net_out = 1; return E_OK; }
long unsupported(int error, const char *what, unsigned long value) { return -error; }
int linux_errno(int error) { return error; }
unsigned if_nametoindex(const char *name) { return strcmp(name, "lo") == 0 ? 1 : 2; }
// clang-format on

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    const bool is_whole = bytes > sizeof asked;
    if (is_whole) {
        memcpy(&asked, data, sizeof asked);
        asked_family = data[sizeof asked];
    }
    answers = found_routes = 0;
    MUST(netlink_request(0, &(struct iovec){(void *)data, bytes}, 1) == (is_whole ? (long)bytes : -EINVAL));
    MUST(found_routes <= 1 && answers == (found_routes ? !!(asked.nlmsg_flags & NLM_F_ACK) : is_whole));
    return 0;
}

struct traffic traffic_now(void)
{
    return (struct traffic){0};
}
