/* An Intel E810. It takes any package, and a restarted driver finds that loaded. With `double`, the other port has put
 * the chip into its mode for two VLAN tags. */
#include "intel.h"

#include <intel/ice/ice_adminq_cmd.h>
#include <intel/ice/ice_devids.h>
#include <intel/ice/ice_hw_autogen.h>

enum { QUEUES = 1024, VECTORS = 1024, MAIN_VSI = 6, LAYERS = 9, FIRST_NODES = 3, CONTEXT_WORDS = 8, FRAME_MAX = 9728 };
enum { FLASH_BYTES = 10 << 20, NVM_VALID = 0x40, NVM_BANKS = 0x42, NVM_IN_SECTORS = 0x8000 };
enum { RECIPE_ADDRESS = 1, RECIPE_PROMISCUOUS = 3, RESOURCE_TYPES = 128 };
enum { RX_DONE = 1, RX_LAST = 2, RX_CHECKED = 8, RX_FIRST_TAG = 1 << 13, RX_SECOND_TAG = 1 << 11 };

typedef struct ice_aqc_txsched_elem_data node;

/* The transmit scheduler's tree, by id. */
static node nodes[1024] = {{0, 0, {.elem_type = ICE_AQC_ELEM_TYPE_ROOT_PORT}},
                           {0, 1, {.elem_type = ICE_AQC_ELEM_TYPE_TC}},
                           {1, 2, {.elem_type = ICE_AQC_ELEM_TYPE_ENTRY_POINT}}};
static struct {
    uint32_t node_count;
    uint16_t vsi_count, resources[RESOURCE_TYPES];
    bool reports_link, strips_inner_tag, strips_outer_tag, drops_tagged, has_first_tag_field;
} port;
static bool has_package;

/* ---- the scheduler ---- */

static uint32_t add_node(node added)
{
    ASSERT(port.node_count < MODEL_COUNT(nodes));
    added.node_teid = port.node_count;
    nodes[port.node_count] = added;
    return port.node_count++;
}

static void execute_for_nodes(struct ice_aq_desc *d, void *buffer)
{
    node *asked = buffer;
    struct ice_aqc_add_elem *added = buffer;
    if (d->opcode == ice_aqc_opc_get_sched_elems) {
        ASSERT(asked->node_teid < port.node_count);
        *asked = nodes[asked->node_teid];
    }
    if (d->opcode == ice_aqc_opc_add_sched_elems)
        for (node *n = added->generic; n < added->generic + added->hdr.num_elems; n++)
            n->node_teid = add_node(*n);
    d->params.sched_elem_cmd.num_elem_resp = d->params.sched_elem_cmd.num_elem_req;
}

static void add_queue(struct ice_aqc_add_tx_qgrp *group)
{
    struct ice_aqc_add_txqs_perq *queue = group->txqs;
    queue->q_teid = add_node((node){group->parent_teid, 0, {.elem_type = ICE_AQC_ELEM_TYPE_LEAF}});
    ASSERT(intel_field(queue->txq_ctx, 57, 3) == INTEL_PORT);
    if (queue->txq_id == 0)
        intel_start_transmit(intel_field(queue->txq_ctx, 0, 57), (uint32_t)intel_field(queue->txq_ctx, 135, 13), NULL);
}

static void describe_layers(struct ice_aqc_query_txsched_res_resp *answer)
{
    answer->sched_props.logical_levels = answer->sched_props.phys_levels = LAYERS;
    for (uint32_t i = 0; i < LAYERS; i++)
        answer->layer_props[i].max_sibl_grp_sz = 8;
}

static void execute_for_scheduler(struct ice_aq_desc *d, void *buffer)
{
    struct ice_aqc_get_topo_elem *branch = buffer;
    switch (d->opcode) {
    case ice_aqc_opc_query_sched_res:
        describe_layers(buffer);
        break;
    case ice_aqc_opc_get_dflt_topo:
        d->params.get_topo.num_branches = 1;
        branch->hdr.num_elems = FIRST_NODES;
        memcpy(branch->generic, nodes, FIRST_NODES * sizeof *nodes);
        break;
    case ice_aqc_opc_get_sched_elems:
    case ice_aqc_opc_add_sched_elems:
    case ice_aqc_opc_cfg_sched_elems:
    case ice_aqc_opc_move_sched_elems:
    case ice_aqc_opc_suspend_sched_elems:
    case ice_aqc_opc_resume_sched_elems:
    case ice_aqc_opc_delete_sched_elems:
        execute_for_nodes(d, buffer);
        break;
    case ice_aqc_opc_add_txqs:
        add_queue(buffer);
        break;
    case ice_aqc_opc_dis_txqs:
        if (buffer && ((struct ice_aqc_dis_txq_item *)buffer)->q_id[0] == 0)
            intel_stop_transmit();
        break;
    default:
        break;
    }
}

/* ---- the switch ---- */

static void update_vsi(const struct ice_aqc_vsi_props *vsi)
{
    const uint32_t inner = (vsi->inner_vlan_flags & ICE_AQ_VSI_INNER_VLAN_EMODE_M) >> ICE_AQ_VSI_INNER_VLAN_EMODE_S;
    const uint32_t outer = vsi->outer_vlan_flags & ICE_AQ_VSI_OUTER_VLAN_EMODE_M;
    if (vsi->valid_sections & ICE_AQ_VSI_PROP_VLAN_VALID)
        port.strips_inner_tag = inner != ICE_AQ_VSI_INNER_VLAN_EMODE_NOTHING;
    if (vsi->valid_sections & ICE_AQ_VSI_PROP_OUTER_TAG_VALID)
        port.strips_outer_tag = outer != ICE_AQ_VSI_OUTER_VLAN_EMODE_NOTHING;
    if (vsi->valid_sections & ICE_AQ_VSI_PROP_SW_VALID)
        port.drops_tagged = vsi->sw_flags2 & ICE_AQ_VSI_SW_FLAG_RX_VLAN_PRUNE_ENA;
}

static void add_rules(uint32_t count, struct ice_sw_rule_lkup_rx_tx *rule)
{
    for (; count > 0 && rule->hdr.type <= ICE_AQC_SW_RULES_T_LKUP_TX; count--) {
        if (rule->recipe_id == RECIPE_ADDRESS)
            model_filter(model_classify(rule->hdr_data), MODEL_ANY_VLAN, true);
        if (rule->recipe_id == RECIPE_PROMISCUOUS && (rule->hdr_data[0] & 1))
            model_filter(MODEL_MULTICAST, MODEL_ANY_VLAN, true);
        rule = (void *)(rule->hdr_data + rule->hdr_len);
    }
}

static void allocate_resources(struct ice_aqc_alloc_free_res_elem *list, uint32_t bytes)
{
    const uint32_t room = (bytes - sizeof *list) / sizeof *list->elem;
    for (uint32_t i = 0; i < list->num_elems && i < room; i++)
        list->elem[i].e.sw_resp = ++port.resources[list->res_type % RESOURCE_TYPES];
}

static void execute_for_switch(struct ice_aq_desc *d, void *buffer)
{
    uint16_t *vsi = &d->params.add_update_free_vsi_res.vsi_num;
    switch (d->opcode) {
    case ice_aqc_opc_get_sw_cfg:
        d->params.get_sw_conf.num_elems = 1;
        *(struct ice_aqc_get_sw_cfg_resp_elem *)buffer =
            (struct ice_aqc_get_sw_cfg_resp_elem){INTEL_PORT, 1, INTEL_PORT};
        break;
    case ice_aqc_opc_add_vsi:
        *vsi = MAIN_VSI + port.vsi_count++;
        __attribute__((fallthrough));
    case ice_aqc_opc_update_vsi:
        if ((*vsi & ICE_AQ_VSI_NUM_M) == MAIN_VSI)
            update_vsi(buffer);
        break;
    case ice_aqc_opc_add_sw_rules:
        add_rules(d->params.sw_rules.num_rules_fltr_entry_index, buffer);
        break;
    case ice_aqc_opc_alloc_res:
        allocate_resources(buffer, d->datalen);
        break;
    case ice_aqc_opc_get_vlan_mode_parameters:
        ((struct ice_aqc_get_vlan_mode *)buffer)->vlan_mode = model_has_variant("double");
        break;
    default:
        execute_for_scheduler(d, buffer);
    }
}

/* ---- the firmware ---- */

/* The flash is blank but for the places and sizes of its banks, in sectors. The driver reads all of the option ROM. */
static void read_nvm(struct ice_aq_desc *d, uint8_t *buffer)
{
    static const uint16_t words[] = {
        NVM_VALID, [NVM_BANKS] = NVM_IN_SECTORS | 32, 1024, NVM_IN_SECTORS | 2080, 125, NVM_IN_SECTORS | 2330, 7};
    const uint32_t offset = (uint32_t)d->params.nvm.offset_high << 16 | d->params.nvm.offset_low;
    for (uint32_t i = 0, at = offset; i < d->params.nvm.length; i++, at++)
        buffer[i] = at < sizeof words ? ((const uint8_t *)words)[at] : 0;
    if (offset + d->params.nvm.length > FLASH_BYTES)
        d->retval = ICE_AQ_RC_EINVAL;
}

static void list_packages(struct ice_aqc_get_pkg_info_resp *list)
{
    list->count = 1 + has_package;
    list->pkg_info[0] =
        (struct ice_aqc_get_pkg_info){{1, 3, 0, 0}, "in flash", .is_in_nvm = 1, .is_active = !has_package};
    list->pkg_info[1] = (struct ice_aqc_get_pkg_info){{1, 3, 1, 0}, "for the model", .is_active = 1};
}

static void execute_for_package(struct ice_aq_desc *d, void *buffer)
{
    switch (d->opcode) {
    case ice_aqc_opc_req_res:
        if (d->params.res_owner.res_id == ICE_AQC_RES_ID_GLBL_LOCK && has_package)
            d->params.res_owner.status = ICE_AQ_RES_GLBL_DONE;
        break;
    case ice_aqc_opc_download_pkg:
        has_package = d->params.download_pkg.flags & ICE_AQC_DOWNLOAD_PKG_LAST_BUF;
        break;
    case ice_aqc_opc_get_pkg_info_list:
        list_packages(buffer);
        break;
    case ice_aqc_opc_upload_section:
    case ice_aqc_opc_get_link_topo:
        d->retval = ICE_AQ_RC_ENOENT;
        break;
    default:
        execute_for_switch(d, buffer);
    }
}

static void list_capabilities(struct ice_aq_desc *d, void *buffer)
{
    static const struct intel_capability capabilities[] = {{CAP_FUNCTIONS, .number = 3},
                                                           {CAP_VSI, .number = 768},
                                                           {CAP_RSS, 2048, .logical = 8},
                                                           {CAP_FLOW_DIRECTOR, .number = 1},
                                                           {CAP_RDMA, .number = 1},
                                                           {CAP_MTU, .number = FRAME_MAX},
                                                           {CAP_RX_QUEUES, QUEUES, .physical = QUEUES},
                                                           {CAP_TX_QUEUES, QUEUES, .physical = QUEUES},
                                                           {CAP_MSIX, VECTORS, .physical = VECTORS}};
    memcpy(buffer, capabilities, sizeof capabilities);
    d->params.get_cap.count = MODEL_COUNT(capabilities);
}

static struct ice_aqc_get_link_status_data link_status(void)
{
    return (struct ice_aqc_get_link_status_data){.link_info = ICE_AQ_MEDIA_AVAILABLE | model_has_link,
                                                 .an_info = ICE_AQ_QUALIFIED_MODULE,
                                                 .max_frame_size = FRAME_MAX,
                                                 .link_speed = model_has_link ? ICE_AQ_LINK_SPEED_25GB : 0,
                                                 .phy_type_low = ICE_PHY_TYPE_LOW_25GBASE_SR};
}

static void get_link_status(struct ice_aq_desc *d, void *buffer)
{
    const struct ice_aqc_get_link_status_data status = link_status();
    ASSERT(d->params.get_link_status.lport_num == INTEL_PORT && d->datalen <= sizeof status);
    port.reports_link = d->params.get_link_status.cmd_flags == ICE_AQ_LSE_ENA;
    memcpy(buffer, &status, d->datalen);
}

static void execute(struct intel_command *command, void *buffer)
{
    struct ice_aq_desc *d = (void *)command;
    switch (d->opcode) {
    case ice_aqc_opc_get_ver:
        d->params.get_ver = (struct ice_aqc_get_ver){.fw_major = 7, .api_major = 1, .api_minor = 7};
        break;
    case ice_aqc_opc_list_func_caps:
    case ice_aqc_opc_list_dev_caps:
        list_capabilities(d, buffer);
        break;
    case ice_aqc_opc_nvm_read:
        read_nvm(d, buffer);
        break;
    case ice_aqc_opc_manage_mac_read:
        d->params.mac_read.flags = ICE_AQC_MAN_MAC_LAN_ADDR_VALID;
        d->params.mac_read.num_addr = 1;
        memcpy(((struct ice_aqc_manage_mac_read_resp *)buffer)->mac_addr, model_mac, sizeof model_mac);
        break;
    case ice_aqc_opc_get_phy_caps:
        *(struct ice_aqc_get_phy_caps_data *)buffer = (struct ice_aqc_get_phy_caps_data){
            .phy_type_low = ICE_PHY_TYPE_LOW_25GBASE_SR, .caps = ICE_AQC_PHY_EN_LINK};
        break;
    case ice_aqc_opc_get_link_status:
        get_link_status(d, buffer);
        break;
    default:
        execute_for_package(d, buffer);
    }
}

/* ---- registers ---- */

static void reset(bool is_global)
{
    port = (typeof(port)){.node_count = FIRST_NODES};
    has_package &= !is_global;
    REG(PF_FUNC_RID) = INTEL_PORT;
    REG(GLGEN_RSTCTL) = 35;
    REG(GLNVM_ULD) = UINT32_MAX;
    REG(GLNVM_FLA) = GLNVM_FLA_LOCKED_M;
    REG(GLNVM_GENS) = 6 << GLNVM_GENS_SR_SIZE_S;
    REG(GLQF_FD_SIZE) = 14336 << 16 | 2048;
}

static void switch_receive(bool runs)
{
    uint32_t context[CONTEXT_WORDS];
    for (uint32_t i = 0; i < CONTEXT_WORDS; i++)
        context[i] = REG(QRX_CONTEXT(i, 0));
    port.has_first_tag_field = intel_field(context, 119, 1);
    intel_switch_receive(runs ? context : NULL);
}

static void write(uint32_t bar, uint32_t offset, uint64_t value)
{
    if (offset == QTX_COMM_DBELL(0)) {
        if (intel_transmit((uint32_t)value))
            intel_raise_for_queue(REG(QINT_TQCTL(0)), QINT_TQCTL_MSIX_INDX_M);
    } else if (offset == QRX_CTRL(0)) {
        switch_receive(intel_switch_queue(offset));
    } else if (offset - QRX_CTRL(0) < 4 * QUEUES) {
        intel_switch_queue(offset);
    } else {
        intel_write(offset, (uint32_t)value);
    }
}

static uint32_t interrupt_control(uint32_t vector)
{
    return GLINT_DYN_CTL(vector);
}

/* ---- events ---- */

static void complete(uint64_t *descriptor, const struct model_frame *frame, uint32_t bytes, bool is_last)
{
    uint64_t status = RX_DONE;
    descriptor[0] = (uint64_t)bytes << 32 | intel_packet_type(frame) << 16;
    descriptor[2] = descriptor[3] = 0;
    if (is_last)
        status |= RX_LAST | frame->is_tcp * RX_CHECKED;
    if (is_last && frame->was_tagged && port.has_first_tag_field)
        status |= (uint64_t)frame->tag << 16 | RX_FIRST_TAG;
    else if (is_last && frame->was_tagged)
        descriptor[2] = (uint64_t)frame->tag << 48 | RX_SECOND_TAG;
    __atomic_store_n(&descriptor[1], status, __ATOMIC_RELEASE);
}

/* The model has no list of VLANs. The port must turn that filter off. */
static void receive(const uint8_t *frame, uint32_t bytes)
{
    const bool strips_tag = model_has_variant("double") ? port.strips_outer_tag : port.strips_inner_tag;
    if (port.drops_tagged && model_is_tagged(frame))
        return;
    if (intel_receive(frame, bytes, has_package && strips_tag, REG(QRX_TAIL(0)), complete))
        intel_raise_for_queue(REG(QINT_RQCTL(0)), QINT_RQCTL_MSIX_INDX_M);
}

static void link_changed(void)
{
    const struct ice_aqc_get_link_status_data status = link_status();
    if (port.reports_link)
        intel_send_event(ice_aqc_opc_get_link_status, &status, sizeof status);
    port.reports_link = false;
}

static void start(struct model_function *function)
{
    static const struct intel_family family = {.execute = execute,
                                               .reset = reset,
                                               .interrupt_control = interrupt_control,
                                               .causes = PFINT_OICR,
                                               .reset_status = GLGEN_RSTAT,
                                               .function_control = PFGEN_CTRL,
                                               .reset_cause = PFINT_OICR_GRST_M};
    *function = (struct model_function){0x8086,         ICE_DEV_ID_E810_XXV_SFP,
                                        VECTORS,        {[0] = 32 << 20, [3] = 65536},
                                        .table_bar = 3, .prefetchable_bars = BIT(0) | BIT(3)};
    intel_start(&family);
    has_package = model_was_restarted();
}

const struct model ice_model = {"ice",   start,        intel_read,        write,
                                receive, link_changed, intel_begin_reset, intel_end_reset};
