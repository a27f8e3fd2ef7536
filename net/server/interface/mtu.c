/* The MTU: from `mtu =`, else from DHCP, else the NIC's default; never more than the NIC grants. */
#include "../server.h"

#include <abi/netdev.h>
#include <os/log.h>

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
        os_log_warning("net: the MTU is %u instead of %u: %s", granted, wanted,
                       err == E_OK ? "the NIC supports no more" : os_error_text(err));
    net.netif.mtu = net.netif.mtu6 = (u16_t)granted;
    nd6_clear_destination_cache();
}

void mtu_start(uint32_t nic_default)
{
    from_nic = LWIP_MIN(nic_default, NETDEV_MTU_MAX);
    apply();
}

void mtu_from_dhcp(uint32_t mtu)
{
    if (mtu && mtu < MTU_LEAST) {
        os_log_warning("net: DHCP's MTU of %u is below %u and is ignored", mtu, MTU_LEAST);
        mtu = 0;
    }
    if (mtu == from_dhcp)
        return;
    from_dhcp = mtu;
    apply();
}
