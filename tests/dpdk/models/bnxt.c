/* A Broadcom BCM57414, or with `thor` a BCM57504. With `truflow`, its firmware offers flow offload and then refuses it.
 * All rings of a Thor share one doorbell, which memory cannot queue, so their positions come from the driver. */
#include "model.h"

#include <base/assert.h>
#include <bnxt.h>
#include <bnxt_hwrm.h>
#include <bnxt_ring.h>
#include <bnxt_rxq.h>
#include <bnxt_rxr.h>
#include <bnxt_txq.h>
#include <bnxt_txr.h>

enum {
    RINGS = 64,
    ANSWER_BYTES = 1024,
    COMMAND_DOORBELL = 0x100,
    DOORBELL_BAR = 2,
    DOORBELL_BYTES = 0x80,
    ARM_COMPLETIONS = 6
};

static struct ring {
    uint32_t (*at)[4], length, head, vector;
    struct ring *done, *notices;
    bool is_armed;
} rings[RINGS], *rx, *tx;
static uint16_t ring_count;
static bool is_thor;

static void describe(struct device_info *info)
{
    is_thor = model_has_variant("thor");
    info->vendor = PCI_VENDOR_ID_BROADCOM;
    info->device = is_thor ? BROADCOM_DEV_ID_57504 : BROADCOM_DEV_ID_57414;
    info->bar_bytes[0] = 65536;
    info->bar_bytes[DOORBELL_BAR] = 1 << 20;
}

static void *next_entry(struct ring *r)
{
    return r->at[r->head++ % r->length];
}

static void complete(struct ring *r, uint32_t type, uint32_t opaque)
{
    const bool phase = !(r->head / r->length & 1);
    volatile uint32_t *d = next_entry(r);
    d[0] = type;
    d[1] = opaque;
    d[3] = 0;
    d[2] = phase;
}

#define ANSWER(name, ...) *(struct hwrm_##name##_output *)out = ((struct hwrm_##name##_output){__VA_ARGS__})
#define RESOURCES                                                                                                      \
    .max_rsscos_ctx = 64, .max_cmpl_rings = 128, .max_tx_rings = 128, .max_rx_rings = 128, .max_l2_ctxs = 256,         \
    .max_vnics = 128, .max_stat_ctx = 128, .max_hw_ring_grps = 128

static void answer_query(uint32_t type, void *out)
{
    switch (type) {
    case HWRM_VER_GET:
        ANSWER(ver_get, .hwrm_intf_maj_8b = 1, .hwrm_intf_min_8b = 10, .hwrm_intf_upd_8b = 2, .hwrm_fw_maj_8b = 226,
               .max_req_win_len = 128, .max_resp_len = ANSWER_BYTES, .max_ext_req_len = 512, .def_req_timeout = 500,
               .chip_num = dpdk_driver->info.device,
               .dev_caps_cfg =
                   model_has_variant("truflow") ? HWRM_VER_GET_OUTPUT_DEV_CAPS_CFG_CFA_TRUFLOW_SUPPORTED : 0);
        break;
    case HWRM_FUNC_QCAPS:
        ANSWER(func_qcaps, .fid = 1, RESOURCES, .max_rx_em_flows = 8192);
        memcpy(((struct hwrm_func_qcaps_output *)out)->mac_address, model_mac, sizeof model_mac);
        break;
    case HWRM_FUNC_QCFG:
        ANSWER(func_qcfg, .alloc_rsscos_ctx = 64, .alloc_cmpl_rings = 128, .alloc_tx_rings = 128, .alloc_rx_rings = 128,
               .alloc_l2_ctx = 256, .alloc_vnics = 128, .alloc_stat_ctx = 128, .alloc_hw_ring_grps = 128);
        break;
    case HWRM_VNIC_QCAPS:
        ANSWER(vnic_qcaps, .max_aggs_supported = is_thor ? 64 : 0);
        break;
    case HWRM_FUNC_RESOURCE_QCAPS:
        ANSWER(func_resource_qcaps, RESOURCES, .max_msix = 128);
        break;
    case HWRM_FUNC_BACKING_STORE_QCAPS:
        ANSWER(func_backing_store_qcaps, .qp_max_l2_entries = 1024, .qp_entry_size = 512, .srq_max_l2_entries = 1024,
               .srq_entry_size = 64, .cq_max_l2_entries = 2048, .cq_entry_size = 64, .tqm_entry_size = 64,
               .tqm_max_entries_per_ring = 65536, .tqm_fp_rings_count = 8);
        break;
    case HWRM_PORT_PHY_QCFG:
        ANSWER(port_phy_qcfg, .link = HWRM_PORT_PHY_QCFG_OUTPUT_LINK_LINK, .link_speed = 250, .duplex_cfg = 1,
               .support_speeds = 0x140);
        break;
    }
}

static uint16_t add_ring(const struct hwrm_ring_alloc_input *in)
{
    ASSERT(ring_count < RINGS);
    rings[ring_count] =
        (struct ring){model_dma(0, in->page_tbl_addr), in->length, .vector = in->logical_id,
                      .done = &rings[in->cmpl_ring_id % RINGS], .notices = &rings[in->nq_ring_id % RINGS]};
    if (in->ring_type == HWRM_RING_ALLOC_INPUT_RING_TYPE_TX)
        tx = &rings[ring_count];
    if (in->ring_type == HWRM_RING_ALLOC_INPUT_RING_TYPE_RX)
        rx = &rings[ring_count];
    return ring_count++;
}

static void execute(const struct hwrm_short_input *window)
{
    static uint32_t last_id;
    const struct input *in =
        window->signature == HWRM_SHORT_INPUT_SIGNATURE_SHORT_CMD ? model_dma(0, window->req_addr) : (void *)window;
    struct output *out = model_dma(0, in->resp_addr);
    switch (in->req_type) {
    case HWRM_RING_ALLOC:
        ANSWER(ring_alloc, .ring_id = add_ring((const void *)in));
        break;
    case HWRM_RING_FREE:
        rx = tx = NULL;
        if (in->cmpl_ring < RINGS)
            complete(&rings[in->cmpl_ring], CMPL_BASE_TYPE_HWRM_DONE, 0);
        break;
    case HWRM_VNIC_ALLOC:
    case HWRM_STAT_CTX_ALLOC:
    case HWRM_RING_GRP_ALLOC:
    case HWRM_CFA_L2_FILTER_ALLOC:
    case HWRM_VNIC_RSS_COS_LB_CTX_ALLOC:
        ANSWER(vnic_alloc, .vnic_id = ++last_id); /* all have their id in this place */
        break;
    case HWRM_TF_SESSION_OPEN:
        out->error_code = HWRM_ERR_CODE_RESOURCE_ALLOC_ERROR;
        break;
    default:
        answer_query(in->req_type, out);
    }
    out->resp_len = ANSWER_BYTES;
    __atomic_store_n((uint8_t *)out + ANSWER_BYTES - 1, HWRM_RESP_VALID_KEY, __ATOMIC_RELEASE);
}

static const struct bnxt *driver_state(void)
{
    return rte_eth_devices[0].data->dev_private;
}

static void transmit_frame(void)
{
    const struct tx_bd_short *first = next_entry(tx), *d = first;
    struct model_request request = {0};
    if ((first->flags_type & TX_BD_LONG_TYPE_MASK) == TX_BD_LONG_TYPE_TX_BD_LONG) {
        const struct tx_bd_long_hi *more = next_entry(tx);
        request.checksum = more->lflags & TX_BD_LONG_LFLAGS_TCP_UDP_CHKSUM;
        if (more->lflags & TX_BD_LONG_LFLAGS_LSO) {
            request.segment_bytes = more->kid_or_ts_high_mss;
            request.data_at = 2 * more->kid_or_ts_low_hdr_size;
        }
    }
    for (;; d = next_entry(tx)) {
        model_add_piece(model_dma(0, d->address), d->len);
        if (d->flags_type & TX_BD_LONG_FLAGS_PACKET_END)
            break;
    }
    model_send(&request);
    if (!(first->flags_type & TX_BD_LONG_FLAGS_NO_CMPL))
        complete(tx->done, TX_CMPL_TYPE_TX_L2, first->opaque);
}

/* The driver has finished a burst when its last frame asks for a completion. */
static bool has_burst(void)
{
    const uint16_t queued = (uint16_t)(driver_state()->tx_queues[0]->tx_ring->tx_raw_prod - tx->head);
    for (uint32_t at = 0; at < queued;) {
        const uint32_t flags = tx->at[(tx->head + at) % tx->length][0];
        if (!(flags & TX_BD_LONG_FLAGS_NO_CMPL))
            return true;
        at += (flags & TX_BD_LONG_FLAGS_BD_CNT_MASK) >> TX_BD_LONG_FLAGS_BD_CNT_SFT;
    }
    return false;
}

static void read_doorbell(void)
{
    const size_t offset = is_thor ? DB_PF_OFFSET : rx->done->vector * DOORBELL_BYTES;
    const uint64_t value = __atomic_exchange_n((uint64_t *)(model_bars[DOORBELL_BAR] + offset), 0, __ATOMIC_ACQUIRE);
    if (!value)
        return;
    ASSERT(is_thor == (value >> 32 != 0));
    if (!is_thor)
        rx->done->is_armed = !(value & DB_IRQ_DIS);
    else if (value >> 60 == ARM_COMPLETIONS)
        rings[(value >> DBR_XID_SFT) % RINGS].is_armed = true;
}

static void step(void)
{
    if (__atomic_exchange_n(&REG(COMMAND_DOORBELL), 0, __ATOMIC_ACQUIRE))
        execute((void *)model_bars[0]);
    if (!tx || !model_port_started())
        return;
    read_doorbell();
    while (has_burst())
        transmit_frame();
}

static void receive(const void *frame, uint32_t bytes)
{
    if (!rx || (uint16_t)rx->head == driver_state()->rx_queues[0]->rx_ring->rx_raw_prod)
        return;
    const struct rx_prod_pkt_bd *d = next_entry(rx);
    struct ring *source = rx->done;
    ASSERT(bytes <= d->len);
    memcpy(model_dma(0, d->address), frame, bytes);
    complete(source, bytes << 16 | CMPL_BASE_TYPE_RX_L2, d->opaque);
    complete(source, 0, 0);
    if (!source->is_armed)
        return;
    source->is_armed = false;
    if (is_thor) {
        source = source->notices;
        ASSERT(source->head - driver_state()->rxtx_nq_ring->cp_raw_cons <= 1);
        complete(source, CMPL_BASE_TYPE_CQ_NOTIFICATION, 0);
    }
    model_interrupt(source->vector);
}

const struct model model = {.describe = describe, .step = step, .receive = receive};
