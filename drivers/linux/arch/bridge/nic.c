/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Offers the function's network interface to the process. The interface has no address, and a handler takes every frame
 * before Linux's protocols see it. VLAN tags are part of the frames that the process sends and receives. */
#include <linux/etherdevice.h>
#include <linux/ethtool.h>
#include <linux/if_arp.h>
#include <linux/if_vlan.h>
#include <linux/rtnetlink.h>
#include <linux/swap.h>
#include <linux/tcp.h>
#include <net/sch_generic.h>
#include <shoal/internal.h>

/* ice can only switch its two VLAN filters together. */
#define UNWANTED_FEATURES                                                                                              \
    (NETIF_F_GRO | NETIF_F_GRO_HW | NETIF_F_LRO | NETIF_F_HW_VLAN_CTAG_FILTER | NETIF_F_HW_VLAN_STAG_FILTER)

enum { RECEIVED_SHARE = 8 }; /* frames that wait for the process may fill this fraction of the heap */
enum { RING_SHARE = 2, RING_ENTRY_PAGES = 2 /* with jumbo frames */, RING_ENTRIES_MIN = 256, RECOVERY_S = 30 };

static_assert(MAX_SKB_FRAGS < LINUX_FRAME_PARTS);

static struct net_device *nic;
static struct sk_buff_head received;
static struct sk_buff *prepared;
static unsigned long received_bytes, queued_bytes, queued_bytes_max;
static bool has_news, sender_waits, had_link;

static const struct linux_frame *list_parts(struct sk_buff *skb, struct linux_frame *frame)
{
    frame->parts[0].at = skb->data;
    frame->parts[0].bytes = skb_headlen(skb);
    frame->count = 1 + skb_shinfo(skb)->nr_frags;
    for (u32 i = 1; i < frame->count; i++) {
        frame->parts[i].at = skb_frag_address(&skb_shinfo(skb)->frags[i - 1]);
        frame->parts[i].bytes = skb_frag_size(&skb_shinfo(skb)->frags[i - 1]);
    }
    return frame;
}

/* ---- receiving ---- */

static void take_frame(struct sk_buff *skb)
{
    __skb_push(skb, skb->data - skb_mac_header(skb));
    if (skb_vlan_tag_present(skb))
        skb = __vlan_hwaccel_push_inside(skb);
    if (!skb || received_bytes > PFN_PHYS(max_mapnr) / RECEIVED_SHARE ||
        (skb_has_frag_list(skb) && skb_linearize(skb))) {
        kfree_skb(skb);
        return;
    }
    received_bytes += skb->truesize;
    __skb_queue_tail(&received, skb);
    has_news = true;
}

static rx_handler_result_t on_frame(struct sk_buff **frame)
{
    take_frame(*frame);
    return RX_HANDLER_CONSUMED;
}

/* Drivers pass on nearly all frames with this function. The link redirects it here, since the netdev library merges
 * segments itself, and Linux's way to the handler costs a tenth of all that a frame does. */
typeof(napi_gro_receive) __wrap_napi_gro_receive;

gro_result_t __wrap_napi_gro_receive(struct napi_struct *napi, struct sk_buff *skb)
{
    take_frame(skb);
    return GRO_CONSUMED;
}

const struct linux_frame *linux_nic_receive(void)
{
    static struct linux_frame frame;
    static struct sk_buff *skb;
    const unsigned long flags = arch_local_irq_save();
    if (skb)
        napi_consume_skb(skb, NAPI_POLL_WEIGHT); /* into the cache from which the driver takes its next one */
    arch_local_irq_restore(flags);
    skb = __skb_dequeue(&received);
    if (!skb)
        return NULL;
    received_bytes -= skb->truesize;
    frame.is_verified = skb->ip_summed == CHECKSUM_UNNECESSARY;
    return list_parts(skb, &frame);
}

/* ---- sending ---- */

static void on_sent(struct sk_buff *skb)
{
    BUG_ON(queued_bytes < skb->mark);
    queued_bytes -= skb->mark;
    has_news |= sender_waits;
}

const struct linux_frame *linux_nic_prepare(u32 head_bytes, u32 bytes)
{
    static struct linux_frame frame;
    int error;
    BUG_ON(prepared || head_bytes > bytes);
    if (queued_bytes < queued_bytes_max)
        prepared = alloc_skb_with_frags(NET_SKB_PAD + head_bytes, bytes - head_bytes, PAGE_ALLOC_COSTLY_ORDER, &error,
                                        GFP_NOWAIT);
    sender_waits = !prepared;
    if (!prepared)
        return NULL;
    skb_reserve(prepared, NET_SKB_PAD);
    skb_put(prepared, head_bytes);
    prepared->data_len = bytes - head_bytes;
    prepared->len = bytes;
    return list_parts(prepared, &frame);
}

/* After a reset, a driver may start its queue again without sending what waits there. Linux counts on the next frame to
 * set that off, and a sender that waits for room brings none. */
static void resume_queues(void)
{
    rcu_read_lock();
    for (u32 i = 0; i < nic->real_num_tx_queues; i++) {
        struct netdev_queue *queue = netdev_get_tx_queue(nic, i);
        if (!netif_xmit_stopped(queue) && qdisc_qlen_sum(rcu_dereference(queue->qdisc)))
            netif_schedule_queue(queue);
    }
    rcu_read_unlock();
}

static void request_offloads(struct sk_buff *skb, const struct linux_tcp *tcp)
{
    skb_set_network_header(skb, tcp->ip_at);
    BUG_ON(!skb_partial_csum_set(skb, tcp->tcp_at, offsetof(struct tcphdr, check)));
    if (!tcp->segment_bytes)
        return;
    skb_shinfo(skb)->gso_size = tcp->segment_bytes;
    skb_shinfo(skb)->gso_segs = DIV_ROUND_UP(skb->len - tcp->data_at, tcp->segment_bytes);
    skb_shinfo(skb)->gso_type = vlan_get_protocol(skb) == htons(ETH_P_IPV6) ? SKB_GSO_TCPV6 : SKB_GSO_TCPV4;
}

void linux_nic_send(u32 bytes, const struct linux_tcp *tcp)
{
    struct sk_buff *skb = xchg(&prepared, NULL);
    skb_trim(skb, bytes);
    skb_reset_mac_header(skb);
    skb_set_network_header(skb, ETH_HLEN);
    skb->protocol = eth_hdr(skb)->h_proto;
    skb->dev = nic;
    if (tcp)
        request_offloads(skb, tcp);
    skb->mark = skb->truesize; /* which may change on the way */
    queued_bytes += skb->mark;
    skb->destructor = on_sent;
    dev_queue_xmit(skb);
}

/* ---- the interface ---- */

static bool has_link(void)
{
    return netif_running(nic) && netif_device_present(nic) && netif_carrier_ok(nic) && netif_oper_up(nic);
}

/* A driver takes its link down or detaches its interface while it resets the NIC. If the reset fails, most leave it so,
 * and call no notifier. That looks like a pulled cable, so each lasting loss of the link gets one new process. */
static void give_up(struct timer_list *unused)
{
    if (system_state == SYSTEM_RUNNING)
        host_panic(netif_device_present(nic) ? "the link has not come back" : "the driver has detached its interface");
}

static DEFINE_TIMER(recovery, give_up);

static bool needs_recovery(void)
{
    return !has_link() && !timer_pending(&recovery) && system_state == SYSTEM_RUNNING &&
           (had_link || !netif_device_present(nic));
}

bool linux_nic_has_news(void)
{
    return has_news || had_link != has_link() || needs_recovery();
}

bool linux_nic_take_news(void)
{
    if (needs_recovery())
        mod_timer(&recovery, jiffies + RECOVERY_S * HZ);
    else if (!had_link && has_link())
        del_timer(&recovery);
    if (sender_waits)
        resume_queues();
    has_news = false;
    had_link = has_link();
    return had_link;
}

static int on_event(struct notifier_block *block, unsigned long event, void *info)
{
    struct net_device *device = netdev_notifier_info_to_dev(info);
    if (event == NETDEV_REGISTER && !nic && device->type == ARPHRD_ETHER)
        nic = device;
    if ((event == NETDEV_DOWN || event == NETDEV_UNREGISTER) && device == nic && system_state == SYSTEM_RUNNING)
        host_panic("the driver has closed its interface");
    return NOTIFY_DONE;
}

/* The receive ring gets a share of what the probe has left. ice's own choice would take 16 MiB. A driver that refuses
 * keeps its ring. */
static void fit_ring_to_heap(void)
{
    const struct ethtool_ops *operations = nic->ethtool_ops;
    const u32 most =
        rounddown_pow_of_two(max_t(u32, nr_free_pages() / RING_SHARE / RING_ENTRY_PAGES, RING_ENTRIES_MIN));
    struct ethtool_ringparam ring = {.cmd = ETHTOOL_GRINGPARAM};
    struct kernel_ethtool_ringparam more = {};
    if (!operations->get_ringparam || !operations->set_ringparam)
        return;
    operations->get_ringparam(nic, &ring, &more, NULL);
    if (ring.rx_pending <= most)
        return;
    ring.cmd = ETHTOOL_SRINGPARAM;
    ring.rx_pending = most;
    operations->set_ringparam(nic, &ring, &more, NULL);
}

static long start(void *unused)
{
    static struct notifier_block events = {.notifier_call = on_event};
    register_netdevice_notifier(&events);
    /* A node is known by its address. A driver invents one for a chip that does not answer. */
    if (!nic || nic->addr_assign_type == NET_ADDR_RANDOM)
        return false;
    skb_queue_head_init(&received);
    rtnl_lock();
    nic->wanted_features &= ~UNWANTED_FEATURES;
    netdev_update_features(nic);
    fit_ring_to_heap();
    nic->gro_flush_timeout = nic->napi_defer_hard_irqs =
        0; /* a short timer costs more than the interrupt that it saves */
    int error = netdev_rx_handler_register(nic, on_frame, NULL);
    if (!error)
        error = dev_change_flags(nic, nic->flags | IFF_UP | IFF_ALLMULTI, NULL);
    rtnl_unlock();
    return !error;
}

bool linux_nic_start(u32 limit)
{
    queued_bytes_max = limit;
    return shoal_call(start, NULL);
}

void linux_nic_describe(struct linux_nic_info *info)
{
    const netdev_features_t features = nic->features;
    const u32 tso_bytes = min(nic->gso_max_size, nic->tso_max_size);
    *info = (struct linux_nic_info){
        .mtu_max = max(nic->max_mtu, nic->mtu),
        .checksums = {features & (NETIF_F_HW_CSUM | NETIF_F_IP_CSUM), features & (NETIF_F_HW_CSUM | NETIF_F_IPV6_CSUM)},
        .tso_bytes = {features & NETIF_F_TSO ? tso_bytes : 0, features & NETIF_F_TSO6 ? tso_bytes : 0}};
    memcpy(&info->mac, nic->dev_addr, ETH_ALEN);
}

struct settings {
    u32 mtu, vlan;
};

static long configure(void *argument)
{
    const struct settings *settings = argument;
    rtnl_lock();
    int error = dev_set_mtu(nic, settings->mtu);
    if (!error && settings->vlan && (nic->features & NETIF_F_HW_VLAN_CTAG_FILTER))
        error = nic->netdev_ops->ndo_vlan_rx_add_vid(nic, htons(ETH_P_8021Q), settings->vlan);
    rtnl_unlock();
    return !error;
}

bool linux_nic_configure(u32 mtu, u32 vlan)
{
    return shoal_call(configure, &(struct settings){mtu, vlan});
}

static long accept_all(void *unused)
{
    rtnl_lock();
    const int error = dev_set_promiscuity(nic, 1);
    rtnl_unlock();
    return !error;
}

bool linux_nic_accept_all(void)
{
    return shoal_call(accept_all, NULL);
}

static long read_speed(void *unused)
{
    struct ethtool_link_ksettings link = {};
    if (!nic->ethtool_ops->get_link_ksettings)
        return 0;
    rtnl_lock();
    const int error = nic->ethtool_ops->get_link_ksettings(nic, &link);
    rtnl_unlock();
    return error || link.base.speed == SPEED_UNKNOWN ? 0 : link.base.speed;
}

u32 linux_nic_speed_mbps(void)
{
    return shoal_call(read_speed, NULL);
}
