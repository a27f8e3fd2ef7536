/* Where lwIP calls into the network server. */
#pragma once

#include <stdint.h>

struct dhcp_msg;
struct ip_addr;
struct pbuf;

void options_dhcp_request(struct dhcp_msg *message, uint8_t type, uint16_t *options_bytes);
void options_dhcp_received(uint8_t state, uint8_t type, uint8_t option, uint8_t bytes, const struct pbuf *p,
                           uint16_t offset);
void resolve_inspect(struct pbuf *packet);
/* dhcp.c is compiled to call this in place of dns_setserver. */
void resolve_dhcp_server(uint8_t index, const struct ip_addr *server);

#define LWIP_HOOK_DHCP_APPEND_OPTIONS(netif, dhcp, state, message, type, bytes)                                        \
    options_dhcp_request(message, type, bytes)
#define LWIP_HOOK_DHCP_PARSE_OPTION(netif, dhcp, state, message, type, option, bytes, p, offset)                       \
    ((void)(message), options_dhcp_received(state, type, option, bytes, p, offset))
#define LWIP_HOOK_IP4_INPUT(packet, netif) (resolve_inspect(packet), 0)
