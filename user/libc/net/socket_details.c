/* Control messages about the IP header of a datagram: its local address, hop limit and traffic class. */
#include <errno.h>
#include <idl/socket.h>
#include <netinet/in.h>
#include <string.h>

#include "socket_private.h"

/* ---- receiving ---- */

void socket_add_control(struct msghdr *message, socklen_t capacity, int level, int type, const void *data, size_t bytes)
{
    const size_t at = CMSG_ALIGN(message->msg_controllen);
    if (!message->msg_control || at + CMSG_LEN(bytes) > capacity) {
        message->msg_flags |= MSG_CTRUNC;
        return;
    }
    struct cmsghdr *control = (struct cmsghdr *)((char *)message->msg_control + at);
    *control = (struct cmsghdr){(socklen_t)CMSG_LEN(bytes), level, type};
    memcpy(CMSG_DATA(control), data, bytes);
    message->msg_controllen = (socklen_t)(at + CMSG_LEN(bytes));
}

static void add_ipv4(const struct socket_details *d, struct msghdr *message, socklen_t capacity)
{
    struct in_pktinfo local = {.ipi_ifindex = d->interface};
    memcpy(&local.ipi_addr, d->local_ip, sizeof local.ipi_addr);
    local.ipi_spec_dst = local.ipi_addr;
    if (d->given & SOCKET_DETAIL_LOCAL)
        socket_add_control(message, capacity, IPPROTO_IP, IP_PKTINFO, &local, sizeof local);
    if (d->given & SOCKET_DETAIL_HOPS)
        socket_add_control(message, capacity, IPPROTO_IP, IP_TTL, &(int){d->hops}, sizeof(int));
    if (d->given & SOCKET_DETAIL_CLASS)
        socket_add_control(message, capacity, IPPROTO_IP, IP_TOS, &d->traffic_class, sizeof d->traffic_class);
}

static void add_ipv6(const struct socket_details *d, struct msghdr *message, socklen_t capacity)
{
    struct in6_pktinfo local = {.ipi6_ifindex = d->interface};
    memcpy(&local.ipi6_addr, d->local_ip, sizeof local.ipi6_addr);
    if (d->given & SOCKET_DETAIL_LOCAL)
        socket_add_control(message, capacity, IPPROTO_IPV6, IPV6_PKTINFO, &local, sizeof local);
    if (d->given & SOCKET_DETAIL_HOPS)
        socket_add_control(message, capacity, IPPROTO_IPV6, IPV6_HOPLIMIT, &(int){d->hops}, sizeof(int));
    if (d->given & SOCKET_DETAIL_CLASS)
        socket_add_control(message, capacity, IPPROTO_IPV6, IPV6_TCLASS, &(int){d->traffic_class}, sizeof(int));
}

void socket_details_export(const struct socket_address *from, struct msghdr *message)
{
    const socklen_t capacity = message->msg_controllen;
    message->msg_controllen = 0;
    (from->family == SOCKET_IPV4 ? add_ipv4 : add_ipv6)(&from->details, message, capacity);
}

/* ---- sending. These return 0 or an errno value. ---- */

static int take_local(const struct cmsghdr *c, size_t bytes, size_t at, size_t address_bytes, struct socket_details *d)
{
    if (c->cmsg_len < CMSG_LEN(bytes))
        return EINVAL;
    memcpy(d->local_ip, CMSG_DATA(c) + at, address_bytes);
    d->given |= SOCKET_DETAIL_LOCAL;
    return 0;
}

/* IPv6 takes -1 for the socket's own setting, and IP_TOS a single byte. */
static int take_number(const struct cmsghdr *c, enum socket_detail which, struct socket_details *d)
{
    const bool ipv6 = c->cmsg_level == IPPROTO_IPV6, is_tos = !ipv6 && which == SOCKET_DETAIL_CLASS;
    int value = 0;
    if (c->cmsg_len != CMSG_LEN(sizeof value) && !(is_tos && c->cmsg_len == CMSG_LEN(1)))
        return EINVAL;
    memcpy(&value, CMSG_DATA(c), c->cmsg_len - CMSG_LEN(0));
    int least = 1;
    if (ipv6)
        least = -1;
    else if (is_tos)
        least = 0;
    if (value < least || value > UINT8_MAX)
        return EINVAL;
    *(which == SOCKET_DETAIL_HOPS ? &d->hops : &d->traffic_class) = (uint8_t)value;
    d->given |= value < 0 ? 0 : which;
    return 0;
}

static int take_ipv4(const struct cmsghdr *c, struct socket_address *to)
{
    static const uint8_t mapped_prefix[12] = {[10] = 0xff, [11] = 0xff};
    uint8_t *ip = to->details.local_ip;
    if (c->cmsg_type == IP_TTL || c->cmsg_type == IP_TOS)
        return take_number(c, c->cmsg_type == IP_TTL ? SOCKET_DETAIL_HOPS : SOCKET_DETAIL_CLASS, &to->details);
    if (c->cmsg_type != IP_PKTINFO ||
        take_local(c, sizeof(struct in_pktinfo), offsetof(struct in_pktinfo, ipi_spec_dst), sizeof(struct in_addr),
                   &to->details))
        return EINVAL;
    if (to->family == SOCKET_IPV6) {
        memcpy(ip + sizeof mapped_prefix, ip, sizeof(struct in_addr));
        memcpy(ip, mapped_prefix, sizeof mapped_prefix);
    }
    return 0;
}

static int take_ipv6(const struct cmsghdr *c, struct socket_details *d)
{
    if (c->cmsg_type == IPV6_HOPLIMIT || c->cmsg_type == IPV6_TCLASS)
        return take_number(c, c->cmsg_type == IPV6_HOPLIMIT ? SOCKET_DETAIL_HOPS : SOCKET_DETAIL_CLASS, d);
    if (c->cmsg_type != IPV6_PKTINFO)
        return EINVAL;
    return take_local(c, sizeof(struct in6_pktinfo), 0, sizeof(struct in6_addr), d);
}

int socket_details_import(struct open_file *file, const struct msghdr *message, struct socket_address *to)
{
    int error = 0;
    for (struct cmsghdr *c = CMSG_FIRSTHDR(message); c && !error; c = CMSG_NXTHDR(message, c)) {
        const size_t left = message->msg_controllen - (size_t)((char *)c - (char *)message->msg_control);
        const bool ipv6 = c->cmsg_level == IPPROTO_IPV6;
        if (c->cmsg_len < CMSG_LEN(0) || c->cmsg_len > left)
            return EINVAL;
        if (c->cmsg_level == SOL_SOCKET)
            continue;
        if (!to->family && socket_address_of(file->handle, DEADLINE_NEVER, true, to, sizeof *to, NULL))
            return 0; /* sending reports that there is no destination */
        if (to->family == SOCKET_UNIX || (!ipv6 && c->cmsg_level != IPPROTO_IP))
            return EINVAL;
        if (!ipv6)
            error = take_ipv4(c, to);
        else if (to->family == SOCKET_IPV6)
            error = take_ipv6(c, &to->details);
        else
            error = 0;
    }
    return error;
}
