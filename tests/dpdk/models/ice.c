/* An Intel E810 without flash. Its reset shows only in the admin queue.
 * ice.pkg is not free software, so the driver runs in its safe mode, but offers the usual offloads. */
#include "intel.h"

#include <base/assert.h>
#include <ice_ethdev.h>

enum { QUEUE = 1, LAYERS = 9, FIRST_NODES = 3, DESCRIPTOR_FORMATS = 32 };

typedef struct ice_aqc_txsched_elem_data node;

/* The transmit scheduler's tree, by id. */
static node nodes[4096] = {{0, 0, {.elem_type = ICE_AQC_ELEM_TYPE_ROOT_PORT}},
                           {0, 1, {.elem_type = ICE_AQC_ELEM_TYPE_TC}},
                           {1, 2, {.elem_type = ICE_AQC_ELEM_TYPE_ENTRY_POINT}}};
static uint32_t node_count = FIRST_NODES, rx_head, tx_head;
static bool is_sending, is_reset;
static eth_dev_infos_get_t real_info;

typeof(ice_init_nvm) skip_flash __asm__("__wrap_ice_init_nvm");

enum ice_status skip_flash(struct ice_hw *hw)
{
    ((struct ice_adapter *)hw->back)->devargs.safe_mode_support = 1;
    return ICE_SUCCESS;
}

static int usual_info(struct rte_eth_dev *device, struct rte_eth_dev_info *info)
{
    struct ice_adapter *adapter = device->data->dev_private;
    adapter->is_safe_mode = false;
    const int result = real_info(device, info);
    adapter->is_safe_mode = true;
    return result;
}

static void probed(struct rte_eth_dev *device)
{
    static struct eth_dev_ops operations;
    operations = *device->dev_ops;
    real_info = operations.dev_infos_get;
    operations.dev_infos_get = usual_info;
    device->dev_ops = &operations;
}

static void describe(struct device_info *info)
{
    info->vendor = ICE_INTEL_VENDOR_ID;
    info->device = ICE_DEV_ID_E810_XXV_SFP;
    info->bar_bytes[0] = 32 << 20;
}

static void *buffer_of(const struct ice_aq_desc *d)
{
    return model_dma(d->params.generic.addr_high, d->params.generic.addr_low);
}

static uint32_t add_node(node added)
{
    ASSERT(node_count < RTE_DIM(nodes));
    added.node_teid = node_count;
    nodes[node_count] = added;
    return node_count++;
}

static void execute_for_nodes(struct ice_aq_desc *d)
{
    node *asked = buffer_of(d);
    struct ice_aqc_add_elem *added = buffer_of(d);
    if (d->opcode == ice_aqc_opc_get_sched_elems)
        *asked = nodes[asked->node_teid];
    if (d->opcode == ice_aqc_opc_add_sched_elems)
        for (node *n = added->generic; n < added->generic + added->hdr.num_elems; n++)
            n->node_teid = add_node(*n);
    d->params.sched_elem_cmd.num_elem_resp = d->params.sched_elem_cmd.num_elem_req;
}

static void execute_for_scheduler(struct ice_aq_desc *d)
{
    switch (d->opcode) {
    case ice_aqc_opc_query_sched_res: {
        struct ice_aqc_query_txsched_res_resp *r = buffer_of(d);
        r->sched_props.logical_levels = r->sched_props.phys_levels = LAYERS;
        for (uint32_t i = 0; i < LAYERS; i++)
            r->layer_props[i].max_sibl_grp_sz = 8;
        break;
    }
    case ice_aqc_opc_get_dflt_topo: {
        struct ice_aqc_get_topo_elem *branch = buffer_of(d);
        d->params.get_topo.num_branches = 1;
        branch->hdr.num_elems = FIRST_NODES;
        memcpy(branch->generic, nodes, FIRST_NODES * sizeof *nodes);
        break;
    }
    case ice_aqc_opc_get_sched_elems:
    case ice_aqc_opc_add_sched_elems:
    case ice_aqc_opc_cfg_sched_elems:
    case ice_aqc_opc_delete_sched_elems:
        execute_for_nodes(d);
        break;
    case ice_aqc_opc_add_txqs: {
        struct ice_aqc_add_tx_qgrp *group = buffer_of(d);
        group->txqs[0].q_teid = add_node((node){group->parent_teid, 0, {.elem_type = ICE_AQC_ELEM_TYPE_LEAF}});
        is_sending |= group->txqs[0].txq_id == QUEUE;
        tx_head = REG(QTX_COMM_DBELL(QUEUE)) = 0;
        break;
    }
    case ice_aqc_opc_dis_txqs:
        is_sending = false;
        break;
    }
}

static void execute(struct ice_aq_desc *d)
{
    static const struct capability capabilities[] = {
        CAPABILITY(CAP_FUNCTIONS, 3, 0, 0),    CAPABILITY(CAP_VSI, 768, 0, 0),        CAPABILITY(CAP_RSS, 2048, 8, 0),
        CAPABILITY(CAP_RX_QUEUES, 1024, 0, 0), CAPABILITY(CAP_TX_QUEUES, 1024, 0, 0), CAPABILITY(CAP_MSIX, 1024, 0, 0),
        CAPABILITY(CAP_FLOW_DIRECTOR, 1, 0, 0)};
    static uint16_t last_id;
    switch (d->opcode) {
    case ice_aqc_opc_get_ver:
        d->params.get_ver = (struct ice_aqc_get_ver){.fw_major = 7, .api_major = 1, .api_minor = 7};
        break;
    case ice_aqc_opc_list_func_caps:
    case ice_aqc_opc_list_dev_caps:
        memcpy(buffer_of(d), capabilities, sizeof capabilities);
        d->params.get_cap.count = RTE_DIM(capabilities);
        break;
    case ice_aqc_opc_get_sw_cfg:
        d->params.get_sw_conf.num_elems = 1;
        break;
    case ice_aqc_opc_manage_mac_read:
        d->params.mac_read.flags = ICE_AQC_MAN_MAC_LAN_ADDR_VALID;
        d->params.mac_read.num_addr = 1;
        memcpy(((struct ice_aqc_manage_mac_read_resp *)buffer_of(d))->mac_addr, model_mac, sizeof model_mac);
        break;
    case ice_aqc_opc_get_link_status: {
        struct ice_aqc_get_link_status_data *link = buffer_of(d);
        link->link_info = ICE_AQ_LINK_UP | ICE_AQ_MEDIA_AVAILABLE;
        link->link_speed = ICE_AQ_LINK_SPEED_25GB;
        break;
    }
    case ice_aqc_opc_add_vsi:
        d->params.add_update_free_vsi_res.vsi_num = ++last_id;
        break;
    case ice_aqc_opc_alloc_res:
        ((struct ice_aqc_alloc_free_res_elem *)buffer_of(d))->elem[0].e.sw_resp = ++last_id;
        break;
    default:
        execute_for_scheduler(d);
    }
    d->flags |= ICE_AQ_FLAG_DD | ICE_AQ_FLAG_CMP;
}

static void step(void)
{
    if (model_reset_is_due()) {
        is_reset = true;
        REG(PF_FW_ATQLEN) = REG(PF_FW_ATQH) = REG(QRX_CTRL(QUEUE)) = 0;
        REG(PFINT_OICR) = PFINT_OICR_INTEVENT_M | PFINT_OICR_GRST_M;
        model_interrupt(CONTROL_VECTOR);
    }
    if (is_reset)
        return;
    REG(GLNVM_ULD) = UINT32_MAX;
    REG(PFGEN_CTRL) = 0;
    REG(PFLAN_RX_QALLOC) = PFLAN_RX_QALLOC_VALID_M;
    REG(GLQF_FD_SIZE) = 14336 << GLQF_FD_SIZE_FD_BSIZE_S | 2048;
    for (uint32_t i = 0; i < DESCRIPTOR_FORMATS; i++)
        REG(GLFLXP_RXDID_FLAGS(i, 0)) = 1;
    while (REG(PF_FW_ATQH) != REG(PF_FW_ATQT)) {
        execute((struct ice_aq_desc *)model_dma(REG(PF_FW_ATQBAH), REG(PF_FW_ATQBAL)) + REG(PF_FW_ATQH));
        REG(PF_FW_ATQH) = (REG(PF_FW_ATQH) + 1) % (REG(PF_FW_ATQLEN) & PF_FW_ATQLEN_ATQLEN_M);
    }
    if (!intel_queue_runs(QRX_CTRL(QUEUE)))
        rx_head = 0;
    if (is_sending && model_port_started())
        intel_transmit(&tx_head, REG(QTX_COMM_DBELL(QUEUE)));
}

static void receive(const void *frame, uint32_t bytes)
{
    volatile uint64_t *d = REG(QRX_CTRL(QUEUE)) ? intel_receive(&rx_head, REG(QRX_TAIL(QUEUE)), frame, bytes) : NULL;
    if (!d)
        return;
    d[0] = (uint64_t)bytes << 32;
    d[1] = RX_DONE_AND_LAST;
    const uint32_t vector = REG(QINT_RQCTL(QUEUE)) & QINT_RQCTL_MSIX_INDX_M;
    if (vector && (REG(GLINT_DYN_CTL(vector)) & GLINT_DYN_CTL_INTENA_M)) {
        REG(GLINT_DYN_CTL(vector)) = 0;
        model_interrupt(vector);
    }
}

const struct model model = {.describe = describe, .step = step, .receive = receive, .probed = probed};
