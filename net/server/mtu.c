/* The MTU: from `mtu =`, else from DHCP, else the NIC's default; never more than the NIC grants. */
#include "server.h"

#include <abi/netdev.h>
#include <os/log.h>
#include <port/hooks.h>

enum { MTU_LEAST = 1280, RETRY_MS = 1000 };

static uint32_t from_dhcp, from_nic;

static void apply(void);

static void retry(void *unused)
{
    if (net.card)
        apply();
}

/* Blocks. A driver that has to restart its port may answer too late; it is then asked again. */
static void apply(void)
{
    const uint32_t configured = setting_number("mtu"), from_network = from_dhcp ? from_dhcp : from_nic;
    const uint32_t wanted = configured ? configured : LWIP_MIN(from_network, NETDEV_MTU_MAX);
    uint32_t granted;
    err_t err = card_configure(wanted, &granted);
    sys_untimeout(retry, NULL);
    if (err == E_UNKNOWN || err == E_NOT_DELIVERED)
        sys_timeout(RETRY_MS, retry, NULL);
    if (err != E_OK)
        granted = LWIP_MIN(wanted, from_nic);
    if (granted < wanted)
        os_log("net: the MTU is %u instead of %u: %s", granted, wanted,
               err == E_OK ? "the NIC supports no more" : os_error_text(err));
    net.netif.mtu = net.netif.mtu6 = (u16_t)granted;
    nd6_clear_destination_cache();
}

void mtu_start(uint32_t nic_default)
{
    from_nic = LWIP_MIN(nic_default, NETDEV_MTU_MAX);
    apply();
}

static void set_from_dhcp(uint32_t mtu)
{
    if (mtu == from_dhcp)
        return;
    from_dhcp = mtu;
    apply();
}

/* Servers send only the options that are asked for. lwIP's list of those is the last option of its requests. */
void mtu_dhcp_request(struct dhcp_msg *message, uint8_t type, uint16_t *options_bytes)
{
    uint8_t *option = message->options, *end = message->options + *options_bytes;
    if (type != DHCP_DISCOVER && type != DHCP_REQUEST)
        return;
    while (option + 2 + option[1] < end)
        option += 2 + option[1];
    OS_ASSERT(option[0] == DHCP_OPTION_PARAMETER_REQUEST_LIST && *options_bytes + 2 <= DHCP_OPTIONS_LEN);
    option[1]++;
    message->options[(*options_bytes)++] = DHCP_OPTION_MTU;
    if (type == DHCP_DISCOVER && !address_ready())
        set_from_dhcp(0); /* it ended with the lease */
}

/* `type` is 0 if the message names its type after this option. */
void mtu_dhcp_option(uint8_t state, uint8_t type, uint8_t option, uint8_t bytes, const struct pbuf *p, uint16_t offset)
{
    const bool awaits_ack = state == DHCP_STATE_REQUESTING || state == DHCP_STATE_REBOOTING ||
                            state == DHCP_STATE_RENEWING || state == DHCP_STATE_REBINDING;
    uint16_t value;
    if (option != DHCP_OPTION_MTU || !awaits_ack || (type != DHCP_ACK && type != 0) || bytes != sizeof value ||
        pbuf_copy_partial(p, &value, sizeof value, offset) != sizeof value)
        return;
    const uint32_t mtu = lwip_ntohs(value);
    if (mtu < MTU_LEAST)
        os_log("net: DHCP's MTU of %u is below %u and is ignored", mtu, MTU_LEAST);
    set_from_dhcp(mtu < MTU_LEAST ? 0 : mtu);
}
