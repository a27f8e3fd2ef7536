/* IPv4 address conflict detection. The node uses a new address at once and sends ARP probes (RFC 5227) meanwhile, so
 * the check adds nothing to the boot. A contested new lease is declined; any other conflict is reported. */
#include "arp.h"
#include "floating.h"

#include <base/format.h>
#include <os/log.h>

#include <string.h>

enum { PROBES = 3, PROBE_MS = 1000, RETRY_MS = 2000, REPORT_MS = 60000 };

static ip4_addr_t watched;
static uint32_t probes_sent;
static char report[64];

static void probe(void *context)
{
    if (probes_sent++ == PROBES)
        return;
    sys_timeout(PROBE_MS, probe, NULL);
    arp_probe(watched);
}

static uint8_t *put_option(uint8_t *at, uint8_t code, const void *value, uint8_t bytes)
{
    at[0] = code;
    at[1] = bytes;
    memcpy(at + 2, value, bytes);
    return at + 2 + bytes;
}

/* lwIP's own DHCPDECLINE exists only together with its blocking check. */
static void send_decline(const struct dhcp *lease)
{
    struct udp_pcb client = {.local_port = 68, .ttl = UDP_TTL};
    struct dhcp_msg message = {.op = DHCP_BOOTREQUEST,
                               .htype = 1,
                               .hlen = ETH_HWADDR_LEN,
                               .xid = lwip_htonl(lease->xid),
                               .cookie = PP_HTONL(DHCP_MAGIC_COOKIE)};
    memcpy(message.chaddr, net.netif.hwaddr, ETH_HWADDR_LEN);
    uint8_t *at = put_option(message.options, DHCP_OPTION_MESSAGE_TYPE, &(uint8_t){DHCP_DECLINE}, 1);
    at = put_option(at, DHCP_OPTION_REQUESTED_IP, &watched, sizeof watched);
    at = put_option(at, DHCP_OPTION_SERVER_ID, ip_2_ip4(&lease->server_ip_addr), sizeof watched);
    *at = DHCP_OPTION_END;
    struct pbuf *p = pbuf_alloc(PBUF_TRANSPORT, sizeof message, PBUF_RAM);
    if (!p)
        return;
    pbuf_take(p, &message, sizeof message);
    udp_sendto_if_src(&client, p, IP_ADDR_BROADCAST, 67, &net.netif, IP4_ADDR_ANY);
    pbuf_free(p);
}

static void ask_again(void *context)
{
    dhcp_start(&net.netif);
}

static void decline(void)
{
    struct dhcp *lease = netif_dhcp_data(&net.netif);
    send_decline(lease);
    lease->state = DHCP_STATE_BACKING_OFF; /* so that stopping sends no DHCPRELEASE */
    dhcp_release_and_stop(&net.netif);
    netif_set_addr(&net.netif, NULL, NULL, NULL);
    sys_timeout(RETRY_MS, ask_again, NULL);
}

/* Forgets what was reported and probes, so a conflict that lasts is reported again. */
static void check(void *context)
{
    report[0] = 0;
    probes_sent = 0;
    sys_untimeout(probe, NULL);
    if (watched.addr)
        probe(NULL);
}

static void found_conflict(const uint8_t *mac)
{
    if (report[0])
        return;
    base_format(report, sizeof report, ", address conflict with %02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2],
                mac[3], mac[4], mac[5]);
    os_log_error("net: %s%s", ip4addr_ntoa(&watched), report);
    if (probes_sent <= PROBES && dhcp_supplied_address(&net.netif))
        decline();
    else
        sys_timeout(REPORT_MS, check, NULL);
}

lwip_err_t conflict_input(struct pbuf *p, struct netif *netif)
{
    const struct etharp_hdr *arp = arp_of_frame(p);
    if (arp && watched.addr && arp_is_foreign_claim(arp, watched))
        found_conflict(arp->shwaddr.addr);
    return floating_admits(p) ? ethernet_input(p, netif) : ERR_VAL;
}

void conflict_watch(void)
{
    uint32_t address = netif_is_link_up(&net.netif) ? netif_ip4_addr(&net.netif)->addr : 0;
    if (address == watched.addr)
        return;
    watched.addr = address;
    sys_untimeout(check, NULL);
    check(NULL);
}

const char *conflict_report(void)
{
    return report;
}
