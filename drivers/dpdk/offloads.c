#include "offloads.h"

#include <ethdev_driver.h>
#include <rte_net.h>

enum {
    PIECE_BYTES = 2048, /* also in a jumbo buffer, so that the transmit queue's entries bound its bytes */
    PIECES_MAX = 16     /* some NICs take fewer than their driver says */
};

static bool has_all(uint64_t offered, uint64_t wanted)
{
    return (offered & wanted) == wanted;
}

/* virtio does not offer the IPv4 checksum. That keeps its partial sums out, whose place DPDK does not report. */
struct dpdk_offloads dpdk_offloads_of(const struct rte_eth_dev_info *info)
{
    const uint64_t basic = RTE_ETH_TX_OFFLOAD_TCP_CKSUM | RTE_ETH_TX_OFFLOAD_MULTI_SEGS;
    struct dpdk_offloads chosen = {0};
    if (has_all(info->rx_offload_capa, RTE_ETH_RX_OFFLOAD_CHECKSUM))
        chosen.rx = RTE_ETH_RX_OFFLOAD_CHECKSUM;
    if (has_all(info->tx_offload_capa, basic))
        chosen.tx = info->tx_offload_capa & (basic | RTE_ETH_TX_OFFLOAD_IPV4_CKSUM | RTE_ETH_TX_OFFLOAD_TCP_TSO);
    const uint32_t pieces = info->tx_desc_lim.nb_seg_max; /* 0: not stated */
    chosen.netdev.checksum = chosen.tx != 0;
    if (chosen.tx & RTE_ETH_TX_OFFLOAD_TCP_TSO)
        chosen.netdev.tso_bytes = (pieces && pieces < PIECES_MAX ? pieces : PIECES_MAX) * PIECE_BYTES;
    return chosen;
}

static void describe(struct rte_mbuf *frame, const struct netdev_tcp *tcp, uint64_t offloads)
{
    frame->l2_len = tcp->ip_at;
    frame->l3_len = tcp->tcp_at - tcp->ip_at;
    frame->l4_len = tcp->data_at - tcp->tcp_at;
    frame->tso_segsz = tcp->segment_bytes;
    frame->ol_flags = RTE_MBUF_F_TX_TCP_CKSUM | (tcp->is_ipv6 ? RTE_MBUF_F_TX_IPV6 : RTE_MBUF_F_TX_IPV4);
    if (tcp->segment_bytes)
        frame->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
    if (tcp->segment_bytes && !tcp->is_ipv6 && (offloads & RTE_ETH_TX_OFFLOAD_IPV4_CKSUM))
        frame->ol_flags |= RTE_MBUF_F_TX_IP_CKSUM;
}

struct rte_mbuf *dpdk_offloaded_frame(const struct rte_eth_dev *device, const struct netdev_tcp *tcp,
                                      const struct netdev_source *source, struct rte_mbuf *(*allocate)(void))
{
    struct rte_mbuf *frame = allocate();
    for (struct rte_mbuf *piece = frame;; piece = piece->next) {
        piece->data_len = (uint16_t)RTE_MIN(tcp->bytes - frame->pkt_len, (uint32_t)PIECE_BYTES);
        netdev_copy(source, frame->pkt_len, rte_pktmbuf_mtod(piece, void *), piece->data_len);
        frame->pkt_len += piece->data_len;
        if (frame->pkt_len == tcp->bytes)
            break;
        piece->next = allocate();
        frame->nb_segs++;
    }
    describe(frame, tcp, device->data->dev_conf.txmode.offloads);
    if (device->tx_pkt_prepare ? rte_eth_tx_prepare(device->data->port_id, 0, &frame, 1) == 1
                               : rte_net_intel_cksum_prepare(frame) == 0)
        return frame;
    rte_pktmbuf_free(frame);
    return NULL;
}

/* Some drivers call every sum good that the NIC did not look at. */
bool dpdk_is_verified(const struct rte_mbuf *frame)
{
    return (frame->ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK) == RTE_MBUF_F_RX_L4_CKSUM_GOOD &&
           (frame->packet_type & RTE_PTYPE_L4_MASK) == RTE_PTYPE_L4_TCP;
}
