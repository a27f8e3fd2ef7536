/* An Amazon ENA that completes IPv4 checksums. With `llq`, the driver writes its transmit descriptors and the frames'
 * headers into the device, as on all recent instances. Its firmware hangs until the driver resets it. */
#include "model.h"

#include <amazon/ena/ena_common_defs.h>

#include <amazon/ena/ena_admin_defs.h>
#include <amazon/ena/ena_eth_io_defs.h>
#include <amazon/ena/ena_regs_defs.h>

enum { DOORBELLS = 0x1000, UNMASKS = 0x1800, TABLE = 0x2000, QUEUE_BAR = 2, QUEUES = 16, DEPTH = 1024 };
enum { LINE_BYTES = 128, BEFORE_HEADER = 2, BUFFERS_MAX = 17, HEADER_MAX = 96, LINK_BYTES = 18, KEEP_ALIVE_MS = 1000 };

struct queue {
    void *at;
    uint16_t depth, head, tail;
    uint32_t vector;
    struct queue *done;
};

static struct {
    struct queue queues[QUEUES], *rx, *tx;
    uint16_t admin_head, event_tail;
    uint32_t mtu, event_groups;
    bool sends_events, is_hung, is_unmasked, has_cause;
} nic;
static uint64_t lines[DEPTH * LINE_BYTES / 8];

static void *base(uint32_t low_register)
{
    return model_dma(REG(low_register + 4), REG(low_register));
}

static uint8_t phase(uint32_t count, uint32_t entries)
{
    return !(count / entries & 1);
}

/* ---- events ---- */

static void send_event(uint16_t group, uint32_t word)
{
    if (!nic.sends_events || nic.is_hung || !(nic.event_groups & BIT(group)) ||
        nic.event_tail == (uint16_t)REG(ENA_REGS_AENQ_HEAD_DB_OFF))
        return;
    const uint32_t entries = REG(ENA_REGS_AENQ_CAPS_OFF) & ENA_REGS_AENQ_CAPS_AENQ_DEPTH_MASK;
    struct ena_admin_aenq_entry *entry =
        (struct ena_admin_aenq_entry *)base(ENA_REGS_AENQ_BASE_LO_OFF) + nic.event_tail % entries;
    entry->inline_data_w4[0] = word;
    entry->aenq_common_desc.group = group;
    __atomic_store_n(&entry->aenq_common_desc.flags, phase(nic.event_tail++, entries), __ATOMIC_RELEASE);
    model_interrupt(0);
}

static void link_changed(void)
{
    send_event(ENA_ADMIN_LINK_CHANGE, model_has_link);
}

static void keep_alive(void)
{
    send_event(ENA_ADMIN_KEEP_ALIVE, 0);
    model_set_alarm(KEEP_ALIVE_MS);
}

static void hang(void)
{
    nic.is_hung = true;
}

/* Both queues share a vector, which each interrupt masks. */
static void deliver(void)
{
    if (!nic.has_cause || !nic.is_unmasked || !nic.tx)
        return;
    nic.has_cause = nic.is_unmasked = false;
    model_interrupt(nic.tx->done->vector);
}

/* ---- commands ---- */

static void get_feature(uint32_t id, struct ena_admin_get_feat_resp *r)
{
    switch (id) {
    case ENA_ADMIN_DEVICE_ATTRIBUTES:
        r->u.dev_attr.supported_features = ~(BIT(ENA_ADMIN_MAX_QUEUES_EXT) | BIT(ENA_ADMIN_HW_HINTS) |
                                             BIT(ENA_ADMIN_RSS_HASH_FUNCTION) | BIT(ENA_ADMIN_RSS_HASH_INPUT));
        if (!model_has_variant("llq"))
            r->u.dev_attr.supported_features &= ~BIT(ENA_ADMIN_LLQ);
        r->u.dev_attr.max_mtu = 9216;
        memcpy(r->u.dev_attr.mac_addr, model_mac, sizeof model_mac);
        break;
    case ENA_ADMIN_MAX_QUEUES_NUM:
        r->u.max_queue = (struct ena_admin_queue_feature_desc){.max_sq_num = QUEUES / 2,
                                                               .max_sq_depth = DEPTH,
                                                               .max_cq_num = QUEUES / 2,
                                                               .max_cq_depth = DEPTH,
                                                               .max_header_size = HEADER_MAX,
                                                               .max_packet_tx_descs = BUFFERS_MAX,
                                                               .max_packet_rx_descs = BUFFERS_MAX};
        break;
    case ENA_ADMIN_LLQ:
        r->u.llq = (struct ena_admin_feature_llq_desc){.max_llq_num = 1,
                                                       .max_llq_depth = DEPTH,
                                                       .header_location_ctrl_supported = ENA_ADMIN_INLINE_HEADER,
                                                       .entry_size_ctrl_supported = ENA_ADMIN_LIST_ENTRY_SIZE_128B,
                                                       .desc_num_before_header_supported = BEFORE_HEADER,
                                                       .descriptors_stride_ctrl_supported =
                                                           ENA_ADMIN_MULTIPLE_DESCS_PER_ENTRY};
        break;
    case ENA_ADMIN_AENQ_CONFIG:
        r->u.aenq.supported_groups = BIT(ENA_ADMIN_AENQ_GROUPS_NUM) - 1;
        break;
    case ENA_ADMIN_RSS_INDIRECTION_TABLE_CONFIG:
        r->u.ind_table.max_size = 7;
        break;
    case ENA_ADMIN_INTERRUPT_MODERATION:
        r->u.intr_moderation.intr_delay_resolution = 1;
        break;
    case ENA_ADMIN_STATELESS_OFFLOAD_CONFIG:
        r->u.offload.tx = ENA_ADMIN_FEATURE_OFFLOAD_DESC_TX_L4_IPV4_CSUM_PART_MASK;
        r->u.offload.rx_supported = ENA_ADMIN_FEATURE_OFFLOAD_DESC_RX_L4_IPV4_CSUM_MASK;
        break;
    default:
        break;
    }
}

static void set_feature(const struct ena_admin_set_feat_cmd *command)
{
    if (command->feat_common.feature_id == ENA_ADMIN_AENQ_CONFIG)
        nic.event_groups = command->u.aenq.enabled_groups;
    if (command->feat_common.feature_id == ENA_ADMIN_MTU)
        nic.mtu = command->u.mtu.mtu;
}

static uint16_t add_queue(void *at, uint16_t depth)
{
    uint16_t index = 0;
    while (nic.queues[index].at)
        ASSERT(++index < QUEUES);
    ASSERT(depth > 0 && depth <= DEPTH && (depth & (depth - 1)) == 0);
    nic.queues[index] = (struct queue){.at = at, .depth = depth};
    return index;
}

static void remove_queue(uint16_t index)
{
    ASSERT(index < QUEUES && nic.queues[index].at);
    nic.queues[index].at = NULL;
    nic.rx = nic.tx = NULL;
}

static void create_completions(const struct ena_admin_aq_create_cq_cmd *in,
                               struct ena_admin_acq_create_cq_resp_desc *out)
{
    out->cq_idx = add_queue(model_dma(in->cq_ba.mem_addr_high, in->cq_ba.mem_addr_low), in->cq_depth);
    out->cq_interrupt_unmask_register_offset = UNMASKS + 4u * out->cq_idx;
    nic.queues[out->cq_idx].vector = in->msix_vector;
}

static void create_submissions(const struct ena_admin_aq_create_sq_cmd *in,
                               struct ena_admin_acq_create_sq_resp_desc *out)
{
    const bool is_in_device =
        (in->sq_caps_2 & ENA_ADMIN_AQ_CREATE_SQ_CMD_PLACEMENT_POLICY_MASK) == ENA_ADMIN_PLACEMENT_POLICY_DEV;
    out->sq_idx =
        add_queue(is_in_device ? lines : model_dma(in->sq_ba.mem_addr_high, in->sq_ba.mem_addr_low), in->sq_depth);
    out->sq_doorbell_offset = DOORBELLS + 4u * out->sq_idx;
    struct queue *q = &nic.queues[out->sq_idx];
    q->done = &nic.queues[in->cq_idx % QUEUES];
    if (in->sq_identity >> ENA_ADMIN_AQ_CREATE_SQ_CMD_SQ_DIRECTION_SHIFT == ENA_ADMIN_SQ_DIRECTION_TX)
        nic.tx = q;
    else
        nic.rx = q;
}

static void execute(const void *in, void *out)
{
    const struct ena_admin_set_feat_cmd *command = in;
    switch (command->aq_common_descriptor.opcode) {
    case ENA_ADMIN_GET_FEATURE:
        get_feature(command->feat_common.feature_id, out);
        break;
    case ENA_ADMIN_SET_FEATURE:
        set_feature(command);
        break;
    case ENA_ADMIN_CREATE_CQ:
        create_completions(in, out);
        break;
    case ENA_ADMIN_CREATE_SQ:
        create_submissions(in, out);
        break;
    case ENA_ADMIN_DESTROY_CQ:
        remove_queue(((const struct ena_admin_aq_destroy_cq_cmd *)in)->cq_idx);
        break;
    case ENA_ADMIN_DESTROY_SQ:
        remove_queue(((const struct ena_admin_aq_destroy_sq_cmd *)in)->sq.sq_idx);
        break;
    default:
        break;
    }
}

static void execute_commands(uint16_t tail)
{
    const uint32_t entries = REG(ENA_REGS_AQ_CAPS_OFF) & ENA_REGS_AQ_CAPS_AQ_DEPTH_MASK;
    for (; nic.admin_head != tail; nic.admin_head++) {
        const struct ena_admin_aq_entry *in =
            (struct ena_admin_aq_entry *)base(ENA_REGS_AQ_BASE_LO_OFF) + nic.admin_head % entries;
        struct ena_admin_acq_entry out = {.acq_common_descriptor = {.command = in->aq_common_descriptor.command_id,
                                                                    .flags = phase(nic.admin_head, entries)}};
        execute(in, &out);
        ((struct ena_admin_acq_entry *)base(ENA_REGS_ACQ_BASE_LO_OFF))[nic.admin_head % entries] = out;
        if (!REG(ENA_REGS_INTR_MASK_OFF))
            model_interrupt(0);
    }
}

/* ---- frames ---- */

/* In the device, a frame starts a new line. Its first line has the header in place of most descriptors. */
static const struct ena_eth_io_tx_desc *descriptor_of(const struct queue *q, uint32_t index, uint16_t *entries_out)
{
    const struct ena_eth_io_tx_desc *ring = q->at;
    const uint32_t each = LINE_BYTES / sizeof *ring;
    if (q->at != lines) {
        *entries_out = (uint16_t)(index + 1);
        return &ring[(q->head + index) % q->depth];
    }
    const uint32_t place = index < BEFORE_HEADER ? index : index - BEFORE_HEADER + each;
    *entries_out = (uint16_t)(place / each + 1);
    return &ring[(q->head * each + place) % (q->depth * each)];
}

static void transmit_frame(struct queue *q)
{
    uint16_t entries;
    const struct ena_eth_io_tx_desc *start = descriptor_of(q, 0, &entries), *d;
    uint32_t index = (start->len_ctrl & ENA_ETH_IO_TX_DESC_META_DESC_MASK) != 0;
    const struct ena_eth_io_tx_desc *first = descriptor_of(q, index, &entries);
    ASSERT(start->len_ctrl & ENA_ETH_IO_TX_DESC_FIRST_MASK);
    ASSERT((start->len_ctrl >> ENA_ETH_IO_TX_DESC_PHASE_SHIFT & 1) == phase(q->head, q->depth));
    if (q->at == lines)
        model_add_piece(start + BEFORE_HEADER, first->buff_addr_hi_hdr_sz >> ENA_ETH_IO_TX_DESC_HEADER_LENGTH_SHIFT);
    do {
        ASSERT(index <= BUFFERS_MAX);
        d = descriptor_of(q, index++, &entries);
        model_add_piece(model_dma(d->buff_addr_hi_hdr_sz & ENA_ETH_IO_TX_DESC_ADDR_HI_MASK, d->buff_addr_lo),
                        d->len_ctrl & ENA_ETH_IO_TX_DESC_LENGTH_MASK);
    } while (!(d->len_ctrl & ENA_ETH_IO_TX_DESC_LAST_MASK));
    ASSERT(entries <= (uint16_t)(q->tail - q->head));
    q->head += entries;
    model_send(&(struct model_request){.checksum = first->meta_ctrl & ENA_ETH_IO_TX_DESC_L4_CSUM_EN_MASK,
                                       .adds_to_pseudo_sum = true});
    struct ena_eth_io_tx_cdesc *done = (struct ena_eth_io_tx_cdesc *)q->done->at + q->done->head % q->done->depth;
    done->req_id = (uint16_t)(first->meta_ctrl >> ENA_ETH_IO_TX_DESC_REQ_ID_LO_SHIFT);
    done->flags = phase(q->done->head++, q->done->depth);
    nic.has_cause = true;
}

static void ring_doorbell(struct queue *q, uint16_t tail)
{
    q->tail = tail;
    while (q == nic.tx && q->head != q->tail)
        transmit_frame(q);
    deliver();
}

static const struct ena_eth_io_rx_desc *buffer_at(const struct queue *q, uint16_t position)
{
    return (struct ena_eth_io_rx_desc *)q->at + position % q->depth;
}

static bool has_room(const struct queue *q, uint32_t bytes)
{
    uint32_t room = 0;
    for (uint16_t at = q->head; at != q->tail && room < bytes; at++)
        room += buffer_at(q, at)->length;
    return room >= bytes;
}

static void receive(const uint8_t *data, uint32_t bytes)
{
    struct model_frame frame;
    if (!nic.rx || nic.is_hung || bytes > nic.mtu + LINK_BYTES || !has_room(nic.rx, bytes) ||
        !model_accept(data, bytes, false, &frame))
        return;
    struct queue *q = nic.rx->done;
    for (uint32_t status = ENA_ETH_IO_RX_CDESC_BASE_FIRST_MASK; frame.bytes; status = 0) {
        const struct ena_eth_io_rx_desc *d = buffer_at(nic.rx, nic.rx->head++);
        struct ena_eth_io_rx_cdesc_base *done = (struct ena_eth_io_rx_cdesc_base *)q->at + q->head % q->depth;
        done->length = (uint16_t)model_fill_buffer(&frame, model_dma(d->buff_addr_hi, d->buff_addr_lo), d->length);
        done->req_id = d->req_id;
        if (!frame.bytes)
            status |= ENA_ETH_IO_RX_CDESC_BASE_LAST_MASK;
        if (frame.is_tcp && !frame.is_ipv6)
            status |= ENA_ETH_IO_RX_CDESC_BASE_L4_CSUM_CHECKED_MASK | ENA_ETH_IO_L3_PROTO_IPV4 |
                      ENA_ETH_IO_L4_PROTO_TCP << ENA_ETH_IO_RX_CDESC_BASE_L4_PROTO_IDX_SHIFT;
        status |= (uint32_t)phase(q->head++, q->depth) << ENA_ETH_IO_RX_CDESC_BASE_PHASE_SHIFT;
        __atomic_store_n(&done->status, status, __ATOMIC_RELEASE);
    }
    nic.has_cause = true;
    deliver();
}

/* ---- registers ---- */

static void reset(void)
{
    memset(&nic, 0, sizeof nic);
    model_clear_registers();
    REG(ENA_REGS_CONTROLLER_VERSION_OFF) = 1;
    REG(ENA_REGS_CAPS_OFF) = 48 << ENA_REGS_CAPS_DMA_ADDR_WIDTH_SHIFT | ENA_REGS_CAPS_RESET_TIMEOUT_MASK;
    REG(ENA_REGS_DEV_STS_OFF) = ENA_REGS_DEV_STS_READY_MASK;
}

static void control(uint32_t value)
{
    REG(ENA_REGS_DEV_STS_OFF) = ENA_REGS_DEV_STS_READY_MASK;
    if (!(value & ENA_REGS_DEV_CTL_DEV_RESET_MASK))
        return;
    reset();
    REG(ENA_REGS_DEV_STS_OFF) |= ENA_REGS_DEV_STS_RESET_IN_PROGRESS_MASK;
}

/* The driver asks for a register's value, and gets it by DMA. */
static void answer_read(uint32_t request)
{
    const uint16_t offset = (uint16_t)(request >> ENA_REGS_MMIO_REG_READ_REG_OFF_SHIFT);
    *(struct ena_admin_ena_mmio_req_read_less_resp *)base(ENA_REGS_MMIO_RESP_LO_OFF) =
        (struct ena_admin_ena_mmio_req_read_less_resp){(uint16_t)request, offset, REG(offset)};
}

static void write_to_queues(uint32_t offset, uint32_t value)
{
    if (offset == ENA_REGS_AQ_DB_OFF) {
        execute_commands((uint16_t)value);
    } else if (offset == ENA_REGS_AENQ_HEAD_DB_OFF && !nic.sends_events) {
        nic.sends_events = true;
        link_changed();
    } else if (offset - DOORBELLS < 4 * QUEUES) {
        ring_doorbell(&nic.queues[(offset - DOORBELLS) / 4], (uint16_t)value);
    } else if (offset - UNMASKS < 4 * QUEUES) {
        nic.is_unmasked = value & ENA_ETH_IO_INTR_REG_INTR_UNMASK_MASK;
        deliver();
    }
}

static void write(uint32_t bar, uint32_t offset, uint64_t value)
{
    if (bar == QUEUE_BAR)
        lines[offset / 8] = value;
    else if (offset == ENA_REGS_DEV_CTL_OFF)
        control((uint32_t)value);
    else if (offset == ENA_REGS_MMIO_REG_READ_OFF)
        answer_read((uint32_t)value);
    else if (!nic.is_hung)
        write_to_queues(offset, (uint32_t)value);
}

static void start(struct model_function *function)
{
    *function = (struct model_function){0x1d0f,
                                        0xec20,
                                        9,
                                        {[0] = 16384, [QUEUE_BAR] = sizeof lines},
                                        .table_offset = TABLE,
                                        .prefetchable_bars = BIT(QUEUE_BAR),
                                        .narrow_bars = BIT(0) | BIT(QUEUE_BAR)};
    for (enum model_addresses addresses = 0; addresses < MODEL_OTHER_ADDRESS; addresses++)
        model_filter(addresses, MODEL_ANY_VLAN, true);
    reset();
    keep_alive();
}

const struct model ena_model = {"ena", start, NULL, write, receive, link_changed, hang, keep_alive};
