/* The cluster address, a second IPv4 address that at most one node answers for. The address server chooses the node
 * and hands the lock to this server. These rules hold whatever becomes of that process:
 *
 * 1. Each renewal asks the kernel about the lock, and permits answers for TERM_MS, but never beyond the node's lease.
 *    Every frame from or for the address is checked against that time. After it, connections stall until a renewal.
 * 2. A new holder first probes by ARP for longer than TERM_MS. The previous holder has fallen silent by then, also if
 *    it lost the lock before its lease ended.
 * 3. If another host claims the address, the holder falls silent and probes again.
 * 4. The holder drops the address when the lock is lost, when renewals have ceased, and when the hardware clock shows
 *    that the machine was paused, which the lease does not notice. It then closes the lock's only handle.
 * 5. The hardware clock counts whole seconds, so a short pause may not show. The holder therefore also answers only
 *    while that clock is before the end of the lease. It then overruns the lease by under a second, which the next
 *    holder's probes outlast. This needs a hardware clock that runs during a pause, within 2 % of the other clock.
 *
 * lwIP accepts packets for the address through a second netif. Its link is never up, so no route uses it and no
 * connection gets the address as its source. */
#include "floating.h"

#include "arp.h"
#include "frames.h"

#include <abi/cluster_address.h>
#include <base/assert.h>
#include <base/time_units.h>
#include <os/fence.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <port/timer.h>

#include <string.h>

enum { TERM_MS = 750, ABANDONED_MS = 5000, UNEXPLAINED_MS = 1500 };
enum { DRIFT_DIVISOR = 50 };
enum { PROBES = 4, PROBE_MS = 250, ANNOUNCEMENTS = 3, ANNOUNCE_MS = 1000 };
enum { CLAIMS_OF_A_RIVAL = 5, RIVAL_MS = 2000 }; /* a previous holder objects fewer times */
static_assert(TERM_MS < PROBES * PROBE_MS && TERM_MS > 3 * CLUSTER_ADDRESS_RENEW_MS, "rules 1 and 2");
static_assert(PROBES * PROBE_MS >= MS_PER_S, "rule 5");

static struct {
    ip4_addr_t address; /* 0: none is configured */
    struct netif netif;
    handle_t lock;
    uint64_t until_ns, lease_ns;
    bool is_probing, was_paused;
    uint32_t sent;   /* probes, or else announcements */
    uint32_t claims; /* by other hosts, since this one last answered */
    uint64_t claimant;
    uint64_t hardware_s, hardware_read_us;
    int64_t least_lead_us; /* of the hardware clock over the monotonic one. Each renewal of the lease allows it some
                              drift */
    struct timer step, abandoned;
} floating;

static void set_timer(struct timer *t, uint64_t ms)
{
    timer_set(t, timer_now_us() + ms * 1000);
}

static int64_t lead_us(uint64_t hardware_s, uint64_t monotonic_ns)
{
    return (int64_t)(hardware_s * US_PER_S - monotonic_ns / NS_PER_US);
}

static void start_comparing_clocks(void)
{
    floating.hardware_read_us = timer_now_us();
    floating.hardware_s = port_hardware_clock_s();
    floating.least_lead_us = lead_us(floating.hardware_s, port_clock_ns());
}

/* The hardware clock jumps by more than 2^32 when it is set. Short pauses add up. */
static void look_for_pause(void)
{
    const uint64_t now_us = timer_now_us();
    if (now_us == floating.hardware_read_us)
        return;
    const uint64_t hardware_s = port_hardware_clock_s();
    if (hardware_s - floating.hardware_s > UINT32_MAX) {
        start_comparing_clocks();
        return;
    }
    const int64_t lead = lead_us(hardware_s, port_clock_ns());
    floating.least_lead_us = LWIP_MIN(floating.least_lead_us, lead);
    if (lead - floating.least_lead_us > UNEXPLAINED_MS * (int64_t)US_PER_MS) {
        floating.was_paused = true;
        set_timer(&floating.abandoned, 0); /* lwIP may be in the middle of a connection's work */
    }
    floating.hardware_s = hardware_s;
    floating.hardware_read_us = now_us;
}

static bool answers(void)
{
    if (!floating.lock)
        return false;
    look_for_pause();
    if (floating.is_probing || floating.was_paused || port_clock_ns() >= floating.until_ns)
        return false;
    return lead_us(floating.hardware_s, floating.lease_ns) <= floating.least_lead_us; /* rule 5 */
}

/* A DHCP server may have leased the address to this node, which must then stay reachable. */
static bool is_floating(uint32_t address)
{
    return address == floating.address.addr && address && address != netif_ip4_addr(&net.netif)->addr;
}

bool floating_is_held(const ip_addr_t *ip)
{
    return IP_IS_V4(ip) && is_floating(ip_2_ip4(ip)->addr) && answers();
}

/* ---- taking and dropping ---- */

static void announce(void)
{
    if (answers()) {
        arp_announce(floating.address);
        floating.sent++;
    }
    if (floating.sent < ANNOUNCEMENTS)
        set_timer(&floating.step, floating.sent ? ANNOUNCE_MS : PROBE_MS);
}

static void step(struct timer *t)
{
    ASSERT(floating.lock);
    if (floating.is_probing && floating.sent < PROBES) {
        arp_probe(floating.address);
        floating.sent++;
        set_timer(t, PROBE_MS);
        return;
    }
    if (floating.is_probing) {
        floating.is_probing = false;
        floating.sent = floating.claims = 0;
    }
    announce();
}

static void probe_after(uint64_t ms)
{
    floating.is_probing = true;
    floating.sent = 0;
    set_timer(&floating.step, ms);
}

/* The resets leave only if this node may still answer. */
static void drop(void)
{
    if (!floating.lock)
        return;
    for (struct tcp_pcb *pcb = tcp_active_pcbs, *next; pcb; pcb = next) {
        next = pcb->next;
        if (IP_IS_V4_VAL(pcb->local_ip) && is_floating(ip_2_ip4(&pcb->local_ip)->addr))
            tcp_abort(pcb);
    }
    timer_set(&floating.step, TIMER_NEVER);
    timer_set(&floating.abandoned, TIMER_NEVER);
    os_handle_close(floating.lock);
    floating.lock = HANDLE_NONE;
}

static void abandon(struct timer *t)
{
    os_log_warning("net: dropped the cluster address, because %s",
                   floating.was_paused ? "the machine was paused" : "the address server is silent");
    drop();
}

/* ---- frames ---- */

static const struct ip_hdr *ipv4_of_frame(const struct pbuf *p)
{
    const struct eth_hdr *ethernet = p->payload;
    if (p->len < SIZEOF_ETH_HDR + IP_HLEN || ethernet->type != PP_HTONS(ETHTYPE_IP))
        return NULL;
    return (const void *)(ethernet + 1);
}

static void take_arp(const struct etharp_hdr *arp)
{
    if (arp_is_foreign_claim(arp, floating.address)) {
        memcpy(&floating.claimant, &arp->shwaddr, ETH_HWADDR_LEN);
        if (floating.claims < CLAIMS_OF_A_RIVAL)
            floating.claims++;
        probe_after(floating.claims == CLAIMS_OF_A_RIVAL ? RIVAL_MS : PROBE_MS);
    } else if (arp_asks_for(arp, floating.address) && answers()) {
        arp_answer(arp, floating.address);
    }
}

bool floating_admits(const struct pbuf *p)
{
    if (!floating.address.addr)
        return true;
    const struct etharp_hdr *arp = arp_of_frame(p);
    const struct ip_hdr *ip = ipv4_of_frame(p);
    if (arp && floating.lock)
        take_arp(arp);
    return !ip || !is_floating(ip->dest.addr) || (answers() && !frame_is_vital(p->payload, p->len));
}

bool floating_may_send(const struct pbuf *p)
{
    const struct ip_hdr *ip = floating.address.addr ? ipv4_of_frame(p) : NULL;
    return !ip || !is_floating(ip->src.addr) || answers();
}

/* ---- messages ---- */

static lwip_err_t init_netif(struct netif *netif)
{
    netif->name[0] = 'c';
    netif->name[1] = 'a';
    return ERR_OK;
}

/* It comes after the NIC's netif, whose index programs know. */
static void add_netif(void)
{
    if (netif_is_up(&floating.netif))
        return;
    netif_add(&floating.netif, &floating.address, &(ip4_addr_t){IPADDR_BROADCAST}, NULL, NULL, init_netif, ip_input);
    netif_set_up(&floating.netif);
}

void floating_start(void)
{
    setting_addresses("cluster_address", &floating.address, 1);
    floating.step.expired = step;
    floating.abandoned.expired = abandon;
}

err_t floating_handle_address(struct request *r, const struct net_cluster_address_in *in,
                              struct net_cluster_address_out *out)
{
    out->ipv4 = lwip_ntohl(floating.address.addr);
    return out->ipv4 ? E_OK : E_NOT_FOUND;
}

err_t floating_handle_hold(struct request *r, const struct net_hold_cluster_address_in *in,
                           struct net_hold_cluster_address_out *out)
{
    if (r->badge)
        return E_ACCESS;
    if (!floating.address.addr)
        return E_NOT_FOUND;
    if (!address_ready())
        return E_UNREACHABLE;
    drop();
    add_netif();
    floating.lock = request_take(r, in->lock);
    floating.until_ns = floating.lease_ns = floating.claims = 0;
    floating.was_paused = false;
    start_comparing_clocks();
    set_timer(&floating.abandoned, ABANDONED_MS);
    probe_after(0);
    return E_OK;
}

err_t floating_handle_renew(struct request *r, const struct net_renew_cluster_address_in *in,
                            struct net_renew_cluster_address_out *out)
{
    const uint64_t term_ns = os_deadline_ms(TERM_MS);
    uint64_t lease_ns;
    if (r->badge)
        return E_ACCESS;
    if (!floating.lock || os_fence_until(floating.lock, term_ns, &lease_ns) != E_OK) {
        floating.until_ns = 0;
        drop();
        return E_STALE_FENCE;
    }
    floating.until_ns = LWIP_MIN(term_ns, lease_ns);
    if (floating.lease_ns && lease_ns > floating.lease_ns)
        floating.least_lead_us += (int64_t)((lease_ns - floating.lease_ns) / NS_PER_US / DRIFT_DIVISOR);
    floating.lease_ns = lease_ns;
    if (!netif_is_link_up(&net.netif)) /* the next link may have another MAC address, or lead to other hosts */
        probe_after(PROBE_MS);
    if (!floating.was_paused)
        set_timer(&floating.abandoned, ABANDONED_MS);
    out->answers = answers();
    out->rival = floating.claims == CLAIMS_OF_A_RIVAL ? floating.claimant : 0;
    return E_OK;
}

err_t floating_handle_drop(struct request *r, const struct net_drop_cluster_address_in *in,
                           struct net_drop_cluster_address_out *out)
{
    if (r->badge)
        return E_ACCESS;
    drop();
    return E_OK;
}
