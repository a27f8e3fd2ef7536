/* Where lwIP calls into the network server. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct dhcp_msg;
struct ip_addr;
struct pbuf;
struct tcp_hdr;
struct tcp_pcb;

void options_dhcp_request(struct dhcp_msg *message, uint8_t type, uint16_t *options_bytes);
void resolve_inspect(struct pbuf *packet);
/* dhcp.c is compiled to call this in place of dns_setserver. */
void resolve_dhcp_server(uint8_t index, const struct ip_addr *server);
/* False: drop the segment. */
bool flow_input(struct tcp_pcb *pcb, struct tcp_hdr *header, uint16_t option_bytes, uint16_t data_bytes);
bool flow_output(struct tcp_pcb *pcb); /* false: lwIP is to send */
uint16_t flow_reassembly_limit(void);  /* how many frames a connection may hold out of order */

#define LWIP_HOOK_TCP_OUTPUT flow_output
#define LWIP_HOOK_TCP_INPACKET_PCB(pcb, header, option_bytes, adjacent_bytes, more_options, p)                         \
    (flow_input(pcb, header, adjacent_bytes, (p)->tot_len) ? ERR_OK : ERR_VAL)
#define LWIP_HOOK_DHCP_APPEND_OPTIONS(netif, dhcp, state, message, type, bytes)                                        \
    options_dhcp_request(message, type, bytes)
#define LWIP_HOOK_ETHARP_GET_GW(netif, hop) (hop) /* routes_output has chosen it */
#define LWIP_HOOK_IP4_INPUT(packet, netif)  (resolve_inspect(packet), 0)
