/* What TCP and UDP sockets share: conversion between socket addresses and lwIP's, and IP options. */
#include "../members/members.h"

#include <string.h>

static const uint8_t mapped_prefix[12] = {[10] = 0xff, [11] = 0xff};

struct socket_address inet_ipv4_address(uint32_t ipv4, uint16_t port)
{
    struct socket_address address = {.family = SOCKET_IPV4, .port = port};
    ipv4 = lwip_htonl(ipv4);
    memcpy(address.ip, &ipv4, sizeof ipv4);
    return address;
}

uint32_t inet_ipv4_of(const struct socket_address *address)
{
    uint32_t ipv4;
    memcpy(&ipv4, address->ip, sizeof ipv4);
    return address->family == SOCKET_IPV4 ? lwip_ntohl(ipv4) : 0;
}

void inet_export(const struct sock *s, const ip_addr_t *ip, uint16_t port, struct socket_address *address_out)
{
    memset(address_out, 0, sizeof *address_out);
    address_out->family = s->family;
    address_out->port = port;
    if (IP_IS_V6(ip)) {
        memcpy(address_out->ip, ip_2_ip6(ip)->addr, sizeof address_out->ip);
        address_out->scope = ip6_addr_zone(ip_2_ip6(ip));
    } else if (s->family == SOCKET_IPV4) {
        memcpy(address_out->ip, ip_2_ip4(ip), sizeof(ip4_addr_t));
    } else if (!ip_addr_isany(ip)) {
        memcpy(address_out->ip, mapped_prefix, sizeof mapped_prefix);
        memcpy(address_out->ip + sizeof mapped_prefix, ip_2_ip4(ip), sizeof(ip4_addr_t));
    }
}

static err_t to_lwip(const struct sock *s, const struct socket_address *address, ip_addr_t *ip_out)
{
    if (address->family != s->family)
        return E_SOCKET_FAMILY;
    ip_addr_set_zero_ip4(ip_out);
    if (s->family == SOCKET_IPV4) {
        memcpy(ip_2_ip4(ip_out), address->ip, sizeof(ip4_addr_t));
        return E_OK;
    }
    if (memcmp(address->ip, mapped_prefix, sizeof mapped_prefix) == 0) {
        memcpy(ip_2_ip4(ip_out), address->ip + sizeof mapped_prefix, sizeof(ip4_addr_t));
        return s->settings[SOCKET_IPV6_ONLY] ? E_UNREACHABLE : E_OK;
    }
    IP_SET_TYPE(ip_out, IPADDR_TYPE_V6);
    memcpy(ip_2_ip6(ip_out)->addr, address->ip, sizeof address->ip);
    ip6_addr_assign_zone(ip_2_ip6(ip_out), IP6_UNKNOWN, &net.netif); /* there is one link */
    uint32_t zone = ip6_addr_zone(ip_2_ip6(ip_out));
    return zone && address->scope && address->scope != zone ? E_UNREACHABLE : E_OK;
}

bool inet_is_own(const ip_addr_t *ip)
{
    if (ip_addr_isany(ip) || ip_addr_isloopback(ip) || ip_addr_isbroadcast(ip, &net.netif))
        return true;
    return IP_IS_V6(ip) ? netif_get_ip6_addr_match(&net.netif, ip_2_ip6(ip)) >= 0
                        : ip_2_ip4(ip)->addr == netif_ip4_addr(&net.netif)->addr;
}

err_t inet_local(const struct sock *s, const struct socket_address *address, ip_addr_t *ip_out)
{
    if (to_lwip(s, address, ip_out) != E_OK)
        return E_SOCKET_NOT_LOCAL;
    if (!inet_is_own(ip_out) && !(s->type == SOCKET_STREAM && member_address_is(s, ip_out)))
        return E_SOCKET_NOT_LOCAL;
    if (IP_IS_V6(ip_out) && ip_addr_isany(ip_out) && !s->settings[SOCKET_IPV6_ONLY])
        *ip_out = *IP_ANY_TYPE;
    return E_OK;
}

err_t inet_destination(const struct sock *s, const struct socket_address *address, ip_addr_t *ip_out)
{
    err_t err = to_lwip(s, address, ip_out);
    if (err == E_OK && ip_addr_isany(ip_out))
        ip_addr_set_loopback(IP_IS_V6(ip_out), ip_out);
    return err;
}

void inet_configure(const struct sock *s, struct ip_pcb *pcb)
{
    const bool reuses = s->settings[SOCKET_REUSE_ADDRESS] || s->settings[SOCKET_REUSE_PORT];
    pcb->so_options = (s->settings[SOCKET_KEEP_ALIVE] ? SOF_KEEPALIVE : 0) | (reuses ? SOF_REUSEADDR : 0);
    pcb->ttl = (u8_t)s->settings[SOCKET_HOPS];
    pcb->tos = (u8_t)s->settings[SOCKET_TRAFFIC_CLASS];
}
