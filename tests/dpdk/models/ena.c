/* An Amazon ENA that completes IPv4 checksums. It has the BAR of the low-latency queues, but does not offer them. */
#include "model.h"

#include <base/assert.h>
#include <ena_com.h>

enum {
    ADMIN_ENTRIES = 32,
    EVENT_ENTRIES = 16,
    DOORBELLS = 0x1000,
    UNMASKS = 0x1800,
    QUEUE_BAR = 2,
    KEEP_ALIVE_MS = 1000
};

static struct queue {
    void *at;
    uint16_t depth, head;
    uint32_t vector, control_register;
    struct queue *done;
} queues[64], *rx, *tx;
static uint16_t admin_head, event_tail, queue_count;
static bool sends_events;

static void describe(struct device_info *info)
{
    info->vendor = 0x1d0f;
    info->device = 0xec20;
    info->bar_bytes[0] = info->bar_bytes[QUEUE_BAR] = 16384;
}

static void *base(uint32_t low_register)
{
    return model_dma(REG(low_register + 4), REG(low_register));
}

static uint8_t phase(uint32_t count, uint32_t entries)
{
    return !(count / entries & 1);
}

static void send_event(uint16_t group, uint32_t word)
{
    struct ena_admin_aenq_entry *ring = base(ENA_REGS_AENQ_BASE_LO_OFF);
    ring[event_tail % EVENT_ENTRIES] = (struct ena_admin_aenq_entry){
        .aenq_common_desc = {.group = group, .flags = phase(event_tail, EVENT_ENTRIES)}, .inline_data_w4 = {word}};
    event_tail++;
    model_interrupt(CONTROL_VECTOR);
}

static void get_feature(uint32_t id, struct ena_admin_get_feat_resp *r)
{
    switch (id) {
    case ENA_ADMIN_DEVICE_ATTRIBUTES:
        r->u.dev_attr.supported_features = ~(1u << ENA_ADMIN_LLQ | 1u << ENA_ADMIN_MAX_QUEUES_EXT);
        r->u.dev_attr.max_mtu = 9216;
        memcpy(r->u.dev_attr.mac_addr, model_mac, sizeof model_mac);
        break;
    case ENA_ADMIN_MAX_QUEUES_NUM:
        r->u.max_queue = (struct ena_admin_queue_feature_desc){.max_sq_num = 8,
                                                               .max_sq_depth = 1024,
                                                               .max_cq_num = 8,
                                                               .max_cq_depth = 1024,
                                                               .max_header_size = 96,
                                                               .max_packet_tx_descs = 17,
                                                               .max_packet_rx_descs = 17};
        break;
    case ENA_ADMIN_AENQ_CONFIG:
        r->u.aenq.supported_groups = (2u << ENA_ADMIN_KEEP_ALIVE) - 1;
        break;
    case ENA_ADMIN_RSS_INDIRECTION_TABLE_CONFIG:
        r->u.ind_table.max_size = 7;
        break;
    case ENA_ADMIN_STATELESS_OFFLOAD_CONFIG:
        r->u.offload.tx = ENA_ADMIN_FEATURE_OFFLOAD_DESC_TX_L4_IPV4_CSUM_PART_MASK;
        break;
    }
}

static struct queue *add_queue(struct ena_common_mem_addr address, uint16_t depth, uint32_t registers)
{
    ASSERT(queue_count < RTE_DIM(queues));
    queues[queue_count] = (struct queue){model_dma(address.mem_addr_high, address.mem_addr_low), depth,
                                         .control_register = registers + 4 * queue_count};
    return &queues[queue_count++];
}

static void create_completions(const struct ena_admin_aq_create_cq_cmd *in,
                               struct ena_admin_acq_create_cq_resp_desc *out)
{
    out->cq_idx = queue_count;
    struct queue *q = add_queue(in->cq_ba, in->cq_depth, UNMASKS);
    q->vector = in->msix_vector;
    out->cq_interrupt_unmask_register_offset = q->control_register;
}

static void create_submissions(const struct ena_admin_aq_create_sq_cmd *in,
                               struct ena_admin_acq_create_sq_resp_desc *out)
{
    out->sq_idx = queue_count;
    struct queue *q = add_queue(in->sq_ba, in->sq_depth, DOORBELLS);
    q->done = &queues[in->cq_idx];
    out->sq_doorbell_offset = q->control_register;
    if (in->sq_identity >> ENA_ADMIN_AQ_CREATE_SQ_CMD_SQ_DIRECTION_SHIFT == ENA_ADMIN_SQ_DIRECTION_TX)
        tx = q;
    else
        rx = q;
}

static void execute(const void *in, void *out)
{
    const struct ena_admin_set_feat_cmd *command = in;
    switch (command->aq_common_descriptor.opcode) {
    case ENA_ADMIN_GET_FEATURE:
        get_feature(command->feat_common.feature_id, out);
        break;
    case ENA_ADMIN_SET_FEATURE:
        if (command->feat_common.feature_id == ENA_ADMIN_AENQ_CONFIG) {
            sends_events = true;
            send_event(ENA_ADMIN_LINK_CHANGE, 1);
        } else if (command->feat_common.feature_id == ENA_ADMIN_MTU) {
            os_log("model: MTU %u", command->u.mtu.mtu);
        }
        break;
    case ENA_ADMIN_CREATE_CQ:
        create_completions(in, out);
        break;
    case ENA_ADMIN_CREATE_SQ:
        create_submissions(in, out);
        break;
    case ENA_ADMIN_DESTROY_SQ:
        rx = tx = NULL;
        break;
    }
}

/* The driver asks for a register's value, and gets it by DMA. */
static void answer_read(void)
{
    const uint32_t request = __atomic_exchange_n(&REG(ENA_REGS_MMIO_REG_READ_OFF), 0, __ATOMIC_ACQUIRE);
    const bool resets = REG(ENA_REGS_DEV_CTL_OFF) & ENA_REGS_DEV_CTL_DEV_RESET_MASK;
    if (!request)
        return;
    REG(ENA_REGS_CONTROLLER_VERSION_OFF) = 1;
    REG(ENA_REGS_CAPS_OFF) = 48 << ENA_REGS_CAPS_DMA_ADDR_WIDTH_SHIFT | ENA_REGS_CAPS_RESET_TIMEOUT_MASK;
    REG(ENA_REGS_DEV_STS_OFF) = ENA_REGS_DEV_STS_READY_MASK | (resets ? ENA_REGS_DEV_STS_RESET_IN_PROGRESS_MASK : 0);
    volatile struct ena_admin_ena_mmio_req_read_less_resp *answer = base(ENA_REGS_MMIO_RESP_LO_OFF);
    answer->reg_off = request >> ENA_REGS_MMIO_REG_READ_REG_OFF_SHIFT;
    answer->reg_val = REG(answer->reg_off);
    answer->req_id = (uint16_t)request;
}

static bool has_entry(const struct queue *q)
{
    return q && q->head != (uint16_t)REG(q->control_register);
}

static void transmit_frame(void)
{
    const struct ena_eth_io_tx_desc *ring = tx->at, *d;
    if (ring[tx->head % tx->depth].len_ctrl & ENA_ETH_IO_TX_DESC_META_DESC_MASK)
        tx->head++;
    const uint32_t control = ring[tx->head % tx->depth].meta_ctrl;
    do {
        d = &ring[tx->head++ % tx->depth];
        model_add_piece(model_dma(d->buff_addr_hi_hdr_sz & ENA_ETH_IO_TX_DESC_ADDR_HI_MASK, d->buff_addr_lo),
                        d->len_ctrl & ENA_ETH_IO_TX_DESC_LENGTH_MASK);
    } while (!(d->len_ctrl & ENA_ETH_IO_TX_DESC_LAST_MASK));
    model_send(
        &(struct model_request){.checksum = control & ENA_ETH_IO_TX_DESC_L4_CSUM_EN_MASK, .adds_to_pseudo_sum = true});
    volatile struct ena_eth_io_tx_cdesc *done =
        (struct ena_eth_io_tx_cdesc *)tx->done->at + tx->done->head % tx->done->depth;
    done->req_id = control >> ENA_ETH_IO_TX_DESC_REQ_ID_LO_SHIFT;
    done->flags = phase(tx->done->head++, tx->done->depth);
}

static void step(void)
{
    static uint64_t alive_ns;
    answer_read();
    for (; admin_head != (uint16_t)REG(ENA_REGS_AQ_DB_OFF); admin_head++) {
        const struct ena_admin_aq_entry *in =
            (struct ena_admin_aq_entry *)base(ENA_REGS_AQ_BASE_LO_OFF) + admin_head % ADMIN_ENTRIES;
        struct ena_admin_acq_entry out = {.acq_common_descriptor = {.command = in->aq_common_descriptor.command_id,
                                                                    .flags = phase(admin_head, ADMIN_ENTRIES)}};
        execute(in, &out);
        ((struct ena_admin_acq_entry *)base(ENA_REGS_ACQ_BASE_LO_OFF))[admin_head % ADMIN_ENTRIES] = out;
        if (!REG(ENA_REGS_INTR_MASK_OFF))
            model_interrupt(CONTROL_VECTOR);
    }
    if (sends_events && os_deadline_ms(0) > alive_ns) {
        alive_ns = os_deadline_ms(KEEP_ALIVE_MS);
        send_event(ENA_ADMIN_KEEP_ALIVE, 0);
    }
    while (has_entry(tx))
        transmit_frame();
}

static void receive(const void *frame, uint32_t bytes)
{
    if (!has_entry(rx))
        return;
    const struct ena_eth_io_rx_desc *d = (struct ena_eth_io_rx_desc *)rx->at + rx->head++ % rx->depth;
    struct queue *q = rx->done;
    volatile struct ena_eth_io_rx_cdesc_base *done = (struct ena_eth_io_rx_cdesc_base *)q->at + q->head % q->depth;
    ASSERT(bytes <= d->length);
    memcpy(model_dma(d->buff_addr_hi, d->buff_addr_lo), frame, bytes);
    done->length = (uint16_t)bytes;
    done->req_id = d->req_id;
    done->status = ENA_ETH_IO_RX_CDESC_BASE_FIRST_MASK | ENA_ETH_IO_RX_CDESC_BASE_LAST_MASK |
                   phase(q->head++, q->depth) << ENA_ETH_IO_RX_CDESC_BASE_PHASE_SHIFT;
    if (REG(q->control_register) & ENA_ETH_IO_INTR_REG_INTR_UNMASK_MASK) {
        REG(q->control_register) = 0;
        model_interrupt(q->vector);
    }
}

const struct model model = {
    .describe = describe, .step = step, .receive = receive, .prefetchable_bars = 1 << QUEUE_BAR};
