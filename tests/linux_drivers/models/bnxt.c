/* A Broadcom BCM57414, or with `thor` a BCM57504. A Thor keeps its contexts in the driver's memory. With `roce` its
 * firmware offers RDMA, for which the driver adds about 100 MiB of them. */
#include "model.h"

#include <broadcom/bnxt/bnxt_hsi.h>

enum { RINGS = 16, NO_RING = 0xffff, ENTRY_BYTES = 16, ANSWER_BYTES = 1024, COMMAND_DOORBELL = 0x100 };
enum { DOORBELL_BAR = 2, TABLE_BAR = 4, VECTORS = 128, SILENT_MS = 1500, INDEX_MASK = 0xffffff };
/* Each ring of a BCM57414 has a doorbell of its own. A Thor has one, whose value names the ring. */
enum { DOORBELL_BYTES = 0x80, KEY_TX = 0, KEY_RX = 1, KEY_COMPLETIONS = 2, KEY_PUSH = 4, NO_INTERRUPT = 1 << 27 };
enum { THOR_DOORBELL = 0x10000, THOR_ID_MASK = 0xfffff, THOR_ARMS_COMPLETIONS = 6, THOR_ARMS_NOTICES = 11 };
enum { TX_LAST = 0x40, TX_SILENT = 0x80, TX_TYPE_MASK = 0x3f, TX_LONG = 0x10, TX_CHECKSUM = 1, TX_SEGMENTS = 0x20 };
enum {
    DONE_SENT = 0,
    DONE_RECEIVED = 0x11,
    DONE_MORE = 0x12,
    DONE_COMMAND = 0x20,
    DONE_EVENT = 0x2e,
    DONE_NOTICE = 0x30
};
enum { RX_CHECKED = 2, RX_TAGGED = 0x10, TAG_TYPE = 0x8100 };

struct ring {
    bool exists, is_armed;
    uint8_t type;
    uint64_t address, handle;
    uint32_t page_bytes; /* 0: the ring has no page table */
    uint32_t length, logical_id;
    uint32_t used, doorbell; /* the model's count of entries, and the driver's position */
    struct ring *done;       /* where its work is reported; for a completion ring only on a Thor */
};

static struct {
    struct ring rings[RINGS], *rx, *more, *events;
    struct hwrm_func_qcfg_output reserved;
    uint32_t last_id, frame_max;
    bool strips_tags;
} nic;
static enum { RUNNING, RESET_ANNOUNCED, RESETTING, RESET_UNREPORTED } firmware;
static bool is_thor;

/* ---- rings ---- */

static struct ring *ring_of(uint32_t id)
{
    ASSERT(id < RINGS && nic.rings[id].exists);
    return &nic.rings[id];
}

static uint32_t *entry_at(const struct ring *r, uint32_t position)
{
    const uint32_t offset = position % r->length * ENTRY_BYTES;
    if (!r->page_bytes)
        return model_dma(0, r->address + offset);
    const uint64_t *pages = model_dma(0, r->address);
    const uint64_t entry = pages[offset / r->page_bytes]; /* with flags in its low bits */
    return model_dma(0, entry - entry % r->page_bytes + offset % r->page_bytes);
}

/* For a ring that the driver fills, its unused entries. */
static uint32_t offered(const struct ring *r)
{
    return (r->doorbell - r->used) % r->length;
}

static void *buffer_of(const uint32_t *entry)
{
    return model_dma(entry[3], entry[2]);
}

static void complete(struct ring *r, uint32_t first, uint32_t second, uint32_t third, uint32_t fourth)
{
    const bool phase = !(r->used / r->length & 1);
    uint32_t *entry = entry_at(r, r->used++);
    ASSERT(offered(r) != 0); /* the driver's ring is long enough */
    entry[0] = first;
    entry[1] = second;
    entry[3] = fourth;
    __atomic_store_n(&entry[2], third | phase, __ATOMIC_RELEASE);
}

/* An armed ring that has news raises its vector or, on a Thor, reports to its ring of notices. */
static void notify(struct ring *r)
{
    for (; r->is_armed && offered(r) != 0; r = r->done) {
        r->is_armed = false;
        if (!r->done) {
            model_interrupt(r->logical_id);
            return;
        }
        complete(r->done, DONE_NOTICE, (uint32_t)r->handle, 0, (uint32_t)(r->handle >> 32));
    }
}

static uint16_t add_ring(const struct hwrm_ring_alloc_input *in)
{
    uint16_t id = 0;
    while (nic.rings[id].exists)
        ASSERT(++id < RINGS);
    ASSERT(in->length > 0 && (in->length & (in->length - 1)) == 0);
    struct ring *r = &nic.rings[id];
    *r = (struct ring){.exists = true,
                       .type = in->ring_type,
                       .address = in->page_tbl_addr,
                       .handle = in->cq_handle,
                       .page_bytes = in->page_tbl_depth ? BIT(in->page_size) : 0,
                       .length = in->length,
                       .logical_id = in->logical_id};
    if (in->ring_type == RING_ALLOC_REQ_RING_TYPE_TX)
        r->done = ring_of(in->cmpl_ring_id);
    if (in->ring_type == RING_ALLOC_REQ_RING_TYPE_RX_AGG)
        nic.more = r;
    if (in->enables & RING_ALLOC_REQ_ENABLES_NQ_RING_ID_VALID)
        r->done = ring_of(in->nq_ring_id);
    return id;
}

static void remove_ring(struct ring *r)
{
    r->exists = false;
    nic.rx = nic.more = NULL;
    if (r == nic.events)
        nic.events = NULL;
}

/* ---- events ---- */

static void send_event(uint32_t id, uint32_t times, uint32_t data)
{
    if (!nic.events)
        return;
    complete(nic.events, id << 16 | DONE_EVENT, 0, times << 8, data);
    notify(nic.events);
}

static void link_changed(void)
{
    send_event(ASYNC_EVENT_CMPL_EVENT_ID_LINK_STATUS_CHANGE, 0, model_has_link);
}

/* The firmware waits for the driver to leave. It is then silent for longer than the least time that it has named. */
static void begin_reset(void)
{
    enum { LEAST_TENTHS = 5, MOST_TENTHS = 200 };
    firmware = RESET_ANNOUNCED;
    send_event(ASYNC_EVENT_CMPL_EVENT_ID_RESET_NOTIFY, MOST_TENTHS << 8 | LEAST_TENTHS,
               ASYNC_EVENT_CMPL_RESET_NOTIFY_EVENT_DATA1_REASON_CODE_MANAGEMENT_RESET_REQUEST);
}

static void end_reset(void)
{
    firmware = RESET_UNREPORTED;
}

static void forget_driver(void)
{
    memset(&nic, 0, sizeof nic);
    model_clear_filters();
}

/* ---- commands ---- */

#define ANSWER(name, ...) *(struct hwrm_##name##_output *)out = ((struct hwrm_##name##_output){__VA_ARGS__})
#define RESOURCES                                                                                                      \
    .max_rsscos_ctx = 64, .max_cmpl_rings = 256, .max_tx_rings = 128, .max_rx_rings = 128, .max_l2_ctxs = 256,         \
    .max_vnics = 128, .max_stat_ctx = 128, .max_hw_ring_grps = 128

static uint16_t chip(void)
{
    return is_thor ? 0x1751 : 0x16d7;
}

static void describe_function(void *out)
{
    uint32_t flags = FUNC_QCAPS_RESP_FLAGS_HOT_RESET_CAPABLE;
    if (!is_thor)
        flags |= FUNC_QCAPS_RESP_FLAGS_PUSH_MODE_SUPPORTED;
    if (model_has_variant("roce"))
        flags |= FUNC_QCAPS_RESP_FLAGS_ROCE_V2_SUPPORTED;
    ANSWER(func_qcaps, .fid = 2, .port_id = 1, .flags = flags, RESOURCES, .max_rx_em_flows = 8192);
    memcpy(((struct hwrm_func_qcaps_output *)out)->mac_address, model_mac, sizeof model_mac);
}

/* The headers do not define the sizes of the contexts. These are guesses. */
static void describe_contexts(void *out)
{
    ANSWER(func_backing_store_qcaps, .qp_max_entries = 1 << 17, .qp_max_l2_entries = 1024, .qp_entry_size = 512,
           .srq_max_entries = 1 << 14, .srq_max_l2_entries = 1024, .srq_entry_size = 64, .cq_max_entries = 1 << 18,
           .cq_max_l2_entries = 2048, .cq_entry_size = 64, .vnic_max_vnic_entries = 128, .vnic_entry_size = 64,
           .stat_max_entries = 128, .stat_entry_size = 256, .tqm_entry_size = 4, .tqm_min_entries_per_ring = 1024,
           .tqm_max_entries_per_ring = 1 << 18, .tqm_fp_rings_count = 8, .mrav_max_entries = 1 << 19,
           .mrav_entry_size = 128, .tim_max_entries = 1 << 17, .tim_entry_size = 4);
}

static uint16_t answer_query(uint32_t type, void *out)
{
    switch (type) {
    case HWRM_VER_GET:
        ANSWER(ver_get, .hwrm_intf_maj_8b = 1, .hwrm_intf_min_8b = 10, .hwrm_intf_upd_8b = 2, .hwrm_fw_maj_8b = 226,
               .max_req_win_len = 128, .max_resp_len = ANSWER_BYTES, .max_ext_req_len = 512, .def_req_timeout = 500,
               .chip_num = chip());
        break;
    case HWRM_FUNC_QCAPS:
        describe_function(out);
        break;
    case HWRM_FUNC_QCFG:
        memcpy(out, &nic.reserved, sizeof nic.reserved);
        break;
    case HWRM_FUNC_RESOURCE_QCAPS:
        ANSWER(func_resource_qcaps, RESOURCES, .max_msix = VECTORS);
        break;
    case HWRM_FUNC_BACKING_STORE_QCAPS:
        if (!is_thor)
            return HWRM_ERR_CODE_CMD_NOT_SUPPORTED;
        describe_contexts(out);
        break;
    case HWRM_RING_AGGINT_QCAPS:
        ANSWER(ring_aggint_qcaps, .timer_units = 80);
        break;
    case HWRM_QUEUE_QPORTCFG:
        ANSWER(queue_qportcfg, .max_configurable_queues = 1);
        break;
    case HWRM_VNIC_QCAPS:
        ANSWER(vnic_qcaps, .flags = VNIC_QCAPS_RESP_FLAGS_VLAN_STRIP_CAP, .max_aggs_supported = is_thor ? 64 : 0);
        break;
    case HWRM_PORT_PHY_QCAPS:
        ANSWER(port_phy_qcaps, .port_cnt = 2, .supported_speeds_force_mode = PORT_PHY_QCFG_RESP_SUPPORT_SPEEDS_25GB);
        break;
    case HWRM_PORT_PHY_QCFG:
        ANSWER(port_phy_qcfg, .link = model_has_link ? PORT_PHY_QCFG_RESP_LINK_LINK : PORT_PHY_QCFG_RESP_LINK_NO_LINK,
               .link_speed = PORT_PHY_QCFG_RESP_LINK_SPEED_25GB, .force_link_speed = PORT_PHY_QCFG_RESP_LINK_SPEED_25GB,
               .duplex_cfg = 1, .duplex_state = 1, .support_speeds = PORT_PHY_QCFG_RESP_SUPPORT_SPEEDS_25GB);
        break;
    default:
        break;
    }
    return HWRM_ERR_CODE_SUCCESS;
}

static void configure_function(const struct hwrm_func_cfg_input *in)
{
    if (in->enables & FUNC_CFG_REQ_ENABLES_ASYNC_EVENT_CR)
        nic.events = ring_of(in->async_event_cr);
    if (in->enables & (FUNC_CFG_REQ_ENABLES_NUM_TX_RINGS | FUNC_CFG_REQ_ENABLES_NUM_VNICS))
        nic.reserved = (struct hwrm_func_qcfg_output){.alloc_rsscos_ctx = in->num_rsscos_ctxs,
                                                      .alloc_cmpl_rings = in->num_cmpl_rings,
                                                      .alloc_tx_rings = in->num_tx_rings,
                                                      .alloc_rx_rings = in->num_rx_rings,
                                                      .alloc_vnics = in->num_vnics,
                                                      .alloc_hw_ring_grps = in->num_hw_ring_grps,
                                                      .alloc_stat_ctx = in->num_stat_ctxs,
                                                      .alloc_msix = in->num_msix};
}

static void group_rings(const struct hwrm_ring_grp_alloc_input *in)
{
    nic.rx = ring_of(in->rr);
    nic.rx->done = ring_of(in->cr);
    nic.more = in->ar == NO_RING ? NULL : ring_of(in->ar);
}

static void configure_vnic(const struct hwrm_vnic_cfg_input *in)
{
    nic.frame_max = in->mru;
    nic.strips_tags = in->flags & VNIC_CFG_REQ_FLAGS_VLAN_STRIP_MODE;
    if (!(in->enables & VNIC_CFG_REQ_ENABLES_DEFAULT_RX_RING_ID))
        return;
    nic.rx = ring_of(in->default_rx_ring_id);
    nic.rx->done = ring_of(in->default_cmpl_ring_id);
}

static void set_mask(const struct hwrm_cfa_l2_set_rx_mask_input *in)
{
    model_filter(MODEL_BROADCAST, MODEL_ANY_VLAN, in->mask & CFA_L2_SET_RX_MASK_REQ_MASK_BCAST);
    model_filter(MODEL_MULTICAST, MODEL_ANY_VLAN, in->mask & CFA_L2_SET_RX_MASK_REQ_MASK_ALL_MCAST);
}

static void execute_for_driver(uint32_t type, void *out)
{
    if (type == HWRM_FUNC_DRV_RGTR) {
        ANSWER(func_drv_rgtr, .flags = FUNC_DRV_RGTR_RESP_FLAGS_IF_CHANGE_SUPPORTED);
    } else if (type == HWRM_FUNC_DRV_IF_CHANGE && firmware == RESET_UNREPORTED) {
        ANSWER(func_drv_if_change, .flags = FUNC_DRV_IF_CHANGE_RESP_FLAGS_HOT_FW_RESET_DONE);
        firmware = RUNNING;
    } else if (type == HWRM_FUNC_DRV_UNRGTR && firmware == RESET_ANNOUNCED) {
        firmware = RESETTING;
        forget_driver();
        model_set_alarm(SILENT_MS);
    }
}

static uint16_t execute(uint32_t type, const void *in, void *out)
{
    switch (type) {
    case HWRM_FUNC_RESET:
        forget_driver();
        break;
    case HWRM_FUNC_DRV_RGTR:
    case HWRM_FUNC_DRV_IF_CHANGE:
    case HWRM_FUNC_DRV_UNRGTR:
        execute_for_driver(type, out);
        break;
    case HWRM_FUNC_CFG:
        configure_function(in);
        break;
    case HWRM_RING_ALLOC:
        ANSWER(ring_alloc, .ring_id = add_ring(in));
        break;
    case HWRM_RING_FREE:
        remove_ring(ring_of(((const struct hwrm_ring_free_input *)in)->ring_id));
        break;
    case HWRM_RING_GRP_ALLOC:
        group_rings(in);
        break;
    case HWRM_VNIC_CFG:
        configure_vnic(in);
        break;
    case HWRM_CFA_L2_SET_RX_MASK:
        set_mask(in);
        break;
    case HWRM_CFA_L2_FILTER_ALLOC:
        model_filter(model_classify(((const struct hwrm_cfa_l2_filter_alloc_input *)in)->l2_addr), MODEL_ANY_VLAN,
                     true);
        break;
    case HWRM_CFA_L2_FILTER_FREE:
        model_clear_filters();
        break;
    case HWRM_VNIC_ALLOC:
    case HWRM_STAT_CTX_ALLOC:
    case HWRM_VNIC_RSS_COS_LB_CTX_ALLOC:
        ANSWER(vnic_alloc, .vnic_id = ++nic.last_id); /* all have their id in this place */
        break;
    default:
        return answer_query(type, out);
    }
    return HWRM_ERR_CODE_SUCCESS;
}

/* A command that is too long for the window lies in the driver's memory. */
static void take_command(void)
{
    uint64_t window[HWRM_MAX_REQ_LEN / 8];
    for (uint32_t i = 0; i < MODEL_COUNT(window); i++)
        window[i] = (uint64_t)REG(8 * i + 4) << 32 | REG(8 * i);
    const struct hwrm_short_input *pointer = (void *)window;
    const struct input *in =
        pointer->signature == SHORT_REQ_SIGNATURE_SHORT_CMD ? model_dma(0, pointer->req_addr) : window;
    struct output *out = memset(model_dma(0, in->resp_addr), 0, ANSWER_BYTES);
    const uint16_t error = execute(in->req_type, in, out);
    *out = (struct output){error, in->req_type, in->seq_id, ANSWER_BYTES};
    ((uint8_t *)out)[ANSWER_BYTES - 1] = HWRM_RESP_VALID_KEY;
    if (in->cmpl_ring == NO_RING)
        return;
    complete(ring_of(in->cmpl_ring), (uint32_t)in->seq_id << 16 | DONE_COMMAND, 0, 0, 0);
    notify(ring_of(in->cmpl_ring));
}

/* ---- frames ---- */

static void transmit_frame(struct ring *r)
{
    const uint32_t start = r->used, available = offered(r);
    const uint32_t *first = entry_at(r, r->used++), *options = entry_at(r, r->used++);
    ASSERT((first[0] & TX_TYPE_MASK) == TX_LONG && options[3] == 0); /* the NIC is to insert no tag */
    struct model_request request = {.checksum = options[0] & (TX_CHECKSUM | TX_SEGMENTS)};
    if (options[0] & TX_SEGMENTS) {
        request.segment_bytes = options[1];
        request.data_at = 2 * (options[0] >> 16);
    }
    for (const uint32_t *d = first;; d = entry_at(r, r->used++)) {
        ASSERT(r->used - start <= available);
        model_add_piece(buffer_of(d), d[0] >> 16);
        if (d[0] & TX_LAST)
            break;
    }
    ASSERT((first[0] >> 8 & 31) == (r->used - start) % 32);
    model_send(&request);
    if (!(first[0] & TX_SILENT))
        complete(r->done, DONE_SENT, first[1], 0, 0);
}

static uint32_t capacity(const struct ring *r, uint32_t index)
{
    return entry_at(r, r->used + index)[0] >> 16;
}

/* What does not fit the first buffer goes into further ones from a second ring. */
static void receive(const uint8_t *data, uint32_t bytes)
{
    struct model_frame frame;
    if (!nic.rx || !offered(nic.rx) || bytes > nic.frame_max || !model_accept(data, bytes, nic.strips_tags, &frame))
        return;
    uint32_t further = 0;
    for (uint32_t room = capacity(nic.rx, 0); room < frame.bytes; room += capacity(nic.more, further++))
        if (!nic.more || further == offered(nic.more))
            return;
    struct ring *done = nic.rx->done;
    const uint32_t *d = entry_at(nic.rx, nic.rx->used++);
    uint32_t filled = model_fill_buffer(&frame, buffer_of(d), d[0] >> 16);
    complete(done, filled << 16 | DONE_RECEIVED, d[1], further << 1, 0);
    complete(done, frame.is_tcp * RX_CHECKED | frame.was_tagged * RX_TAGGED, (uint32_t)TAG_TYPE << 16 | frame.tag, 0,
             0);
    while (frame.bytes) {
        d = entry_at(nic.more, nic.more->used++);
        filled = model_fill_buffer(&frame, buffer_of(d), d[0] >> 16);
        complete(done, filled << 16 | DONE_MORE, d[1], 0, 0);
    }
    notify(done);
}

/* ---- registers ---- */

static void ring_doorbell(struct ring *r, uint32_t position, bool arms)
{
    ASSERT(position < r->length);
    r->doorbell = position;
    r->is_armed = arms;
    if (r->type != RING_ALLOC_REQ_RING_TYPE_TX) {
        notify(r);
        return;
    }
    while (offered(r))
        transmit_frame(r);
    notify(r->done);
}

/* A short frame may follow its doorbell. The model takes it from the ring, which has it too. */
static void write_own_doorbell(uint32_t offset, uint32_t value)
{
    static const uint8_t types[] = {[KEY_TX] = RING_ALLOC_REQ_RING_TYPE_TX,
                                    [KEY_RX] = RING_ALLOC_REQ_RING_TYPE_RX,
                                    [KEY_COMPLETIONS] = RING_ALLOC_REQ_RING_TYPE_L2_CMPL,
                                    [KEY_PUSH] = RING_ALLOC_REQ_RING_TYPE_TX};
    const uint32_t key = value >> 28;
    if (offset % DOORBELL_BYTES)
        return;
    ASSERT(key < MODEL_COUNT(types));
    for (struct ring *r = nic.rings; r < nic.rings + RINGS; r++)
        if (r->exists && r->type == types[key] && r->logical_id == offset / DOORBELL_BYTES)
            ring_doorbell(r, value & INDEX_MASK, key == KEY_COMPLETIONS && !(value & NO_INTERRUPT));
}

static void write_shared_doorbell(uint32_t offset, uint64_t value)
{
    const uint32_t type = (uint32_t)(value >> 60), id = (value >> 32) & THOR_ID_MASK;
    ASSERT(offset == THOR_DOORBELL && id < RINGS);
    struct ring *r = &nic.rings[id];
    if (r->exists)
        ring_doorbell(r, value & INDEX_MASK, r->is_armed || type == THOR_ARMS_COMPLETIONS || type == THOR_ARMS_NOTICES);
}

static void write(uint32_t bar, uint32_t offset, uint64_t value)
{
    if (firmware == RESETTING)
        return;
    if (bar == 0 && offset == COMMAND_DOORBELL)
        take_command();
    else if (bar == DOORBELL_BAR && is_thor)
        write_shared_doorbell(offset, value);
    else if (bar == DOORBELL_BAR)
        write_own_doorbell(offset, (uint32_t)value);
}

static void start(struct model_function *function)
{
    is_thor = model_has_variant("thor");
    *function = (struct model_function){0x14e4,
                                        chip(),
                                        VECTORS,
                                        {[0] = 65536, [DOORBELL_BAR] = 1 << 20, [TABLE_BAR] = 8192},
                                        .table_bar = TABLE_BAR,
                                        .prefetchable_bars = BIT(0) | BIT(DOORBELL_BAR) | BIT(TABLE_BAR)};
}

const struct model bnxt_model = {"bnxt_en", start, NULL, write, receive, link_changed, begin_reset, end_reset};
