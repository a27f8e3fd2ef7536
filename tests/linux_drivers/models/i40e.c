/* An Intel X710. Its queues' contexts lie in the driver's memory. */
#include "intel.h"

#include <intel/i40e/i40e_adminq_cmd.h>
#include <intel/i40e/i40e_devids.h>
#include <intel/i40e/i40e_register.h>

enum {
    QUEUES = 768,
    VECTORS = 129,
    MAIN_VSI = 390,
    BRIDGE = 288,
    ELEMENT_VSI = 19,
    CONTEXT_UNIT = 512,
    FRAME_MAX = 9728
};
enum { NVM_CONTROL = 0, NVM_VALID = 0x40, NVM_CHECKSUM = 0x3f, NVM_SUM_OF_NOTHING = 0xbaba };
enum { RX_DONE = 1, RX_LAST = 2, RX_TAGGED = 4, RX_CHECKED = 8 };

static bool reports_link, strips_tags;

/* ---- commands ---- */

static void list_capabilities(struct i40e_aqc_list_capabilites *answer, void *buffer)
{
    static const struct intel_capability capabilities[] = {{CAP_FUNCTIONS, .number = 3},
                                                           {CAP_VSI, .number = 66},
                                                           {CAP_VMDQ, .number = 1},
                                                           {CAP_DCB, 1, 1, .physical = 8},
                                                           {CAP_RSS, 512, .logical = 6},
                                                           {CAP_RX_QUEUES, QUEUES, .physical = QUEUES},
                                                           {CAP_MSIX, .number = VECTORS},
                                                           {CAP_TX_QUEUES, QUEUES, .physical = QUEUES},
                                                           {CAP_FLOW_DIRECTOR, 512, .logical = 7168}};
    memcpy(buffer, capabilities, sizeof capabilities);
    answer->count = MODEL_COUNT(capabilities);
}

static struct i40e_aqc_get_link_status link_status(void)
{
    return (struct i40e_aqc_get_link_status){.command_flags = reports_link,
                                             .phy_type = I40E_PHY_TYPE_10GBASE_SR,
                                             .link_speed = model_has_link ? I40E_LINK_SPEED_10GB : 0,
                                             .link_info = I40E_AQ_MEDIA_AVAILABLE | model_has_link,
                                             .an_info = I40E_AQ_QUALIFIED_MODULE,
                                             .max_frame_size = FRAME_MAX};
}

static void add_addresses(const struct i40e_aqc_macvlan *list, struct i40e_aqc_add_macvlan_element_data *each)
{
    for (uint32_t i = 0; i < list->num_addresses; i++, each++) {
        const bool is_for_all = each->flags & I40E_AQC_MACVLAN_ADD_IGNORE_VLAN;
        model_filter(model_classify(each->mac_addr), is_for_all ? MODEL_ANY_VLAN : each->vlan_tag, true);
        each->match_method = 1;
    }
}

static void remove_addresses(const struct i40e_aqc_macvlan *list,
                             const struct i40e_aqc_remove_macvlan_element_data *each)
{
    for (uint32_t i = 0; i < list->num_addresses; i++, each++) {
        const bool is_for_all = each->flags & I40E_AQC_MACVLAN_DEL_IGNORE_VLAN;
        model_filter(model_classify(each->mac_addr), is_for_all ? MODEL_ANY_VLAN : each->vlan_tag, false);
    }
}

static void set_modes(const struct i40e_aqc_set_vsi_promiscuous_modes *modes)
{
    const bool has_vlan = modes->vlan_tag & I40E_AQC_SET_VSI_VLAN_VALID;
    const uint32_t vlan = has_vlan ? modes->vlan_tag & ~I40E_AQC_SET_VSI_VLAN_VALID : MODEL_ANY_VLAN;
    if (modes->valid_flags & I40E_AQC_SET_VSI_PROMISC_BROADCAST)
        model_filter(MODEL_BROADCAST, vlan, modes->promiscuous_flags & I40E_AQC_SET_VSI_PROMISC_BROADCAST);
    if (modes->valid_flags & I40E_AQC_SET_VSI_PROMISC_MULTICAST)
        model_filter(MODEL_MULTICAST, vlan, modes->promiscuous_flags & I40E_AQC_SET_VSI_PROMISC_MULTICAST);
}

static void update_vsi(const struct i40e_aqc_vsi_properties_data *vsi)
{
    if (vsi->valid_sections & I40E_AQ_VSI_PROP_VLAN_VALID)
        strips_tags = (vsi->port_vlan_flags & I40E_AQ_VSI_PVLAN_EMOD_MASK) != I40E_AQ_VSI_PVLAN_EMOD_NOTHING;
}

static void execute_for_switch(uint32_t opcode, void *parameters, void *buffer)
{
    struct i40e_aqc_add_get_update_vsi_completion *vsi = parameters;
    switch (opcode) {
    case i40e_aqc_opc_get_switch_config:
        *(struct i40e_aqc_get_switch_config_resp *)buffer = (struct i40e_aqc_get_switch_config_resp){
            .header = {1, 1, {0}}, .element = {{.element_type = ELEMENT_VSI, .seid = MAIN_VSI, .uplink_seid = 2}}};
        break;
    case i40e_aqc_opc_add_veb:
        ((struct i40e_aqc_add_veb_completion *)parameters)->veb_seid = BRIDGE;
        break;
    case i40e_aqc_opc_add_vsi:
        vsi->seid = MAIN_VSI + 1;
        break;
    case i40e_aqc_opc_update_vsi_parameters:
        if (vsi->seid == MAIN_VSI)
            update_vsi(buffer);
        break;
    case i40e_aqc_opc_query_vsi_bw_config:
    case i40e_aqc_opc_query_vsi_ets_sla_config:
        *(uint8_t *)buffer = 1; /* the first traffic class */
        break;
    case i40e_aqc_opc_add_macvlan:
        add_addresses(parameters, buffer);
        break;
    case i40e_aqc_opc_remove_macvlan:
        remove_addresses(parameters, buffer);
        break;
    case i40e_aqc_opc_set_vsi_promiscuous_modes:
        set_modes(parameters);
        break;
    default:
        break;
    }
}

static void execute(struct intel_command *command, void *buffer)
{
    void *parameters = command->parameters;
    struct i40e_aqc_get_link_status *link = parameters;
    switch (command->opcode) {
    case i40e_aqc_opc_get_version:
        *(struct i40e_aqc_get_version *)parameters =
            (struct i40e_aqc_get_version){.fw_major = 9, .fw_minor = 140, .api_major = 1, .api_minor = 15};
        break;
    case i40e_aqc_opc_list_func_capabilities:
        list_capabilities(parameters, buffer);
        break;
    case i40e_aqc_opc_mac_address_read:
        *(uint16_t *)parameters = I40E_AQC_LAN_ADDR_VALID;
        memcpy(buffer, model_mac, sizeof model_mac);
        break;
    case i40e_aqc_opc_get_phy_abilities:
        *(struct i40e_aq_get_phy_abilities_resp *)buffer = (struct i40e_aq_get_phy_abilities_resp){
            .phy_type = BIT(I40E_PHY_TYPE_10GBASE_SR), .link_speed = I40E_LINK_SPEED_10GB};
        break;
    case i40e_aqc_opc_get_link_status:
        reports_link = link->command_flags == I40E_AQ_LSE_ENABLE;
        *link = link_status();
        break;
    default:
        execute_for_switch(command->opcode, parameters, buffer);
    }
}

/* ---- registers ---- */

static void reset(bool is_global)
{
    reports_link = strips_tags = false;
    REG(I40E_PF_FUNC_RID) = REG(I40E_PFGEN_PORTNUM) = INTEL_PORT;
    REG(I40E_GLGEN_RSTCTL) = 8;
    REG(I40E_GLPCI_CNF2) = VECTORS << I40E_GLPCI_CNF2_MSI_X_PF_N_SHIFT | 5 << I40E_GLPCI_CNF2_MSI_X_VF_N_SHIFT;
    REG(I40E_PFLAN_QALLOC) = I40E_PFLAN_QALLOC_VALID_MASK | (2 * QUEUES - 1) << I40E_PFLAN_QALLOC_LASTQ_SHIFT | QUEUES;
    REG(I40E_PRTGL_SAH) = (uint32_t)FRAME_MAX << I40E_PRTGL_SAH_MFS_SHIFT;
    REG(I40E_GLNVM_ULD) = 0xff;
    REG(I40E_GLNVM_FLA) = I40E_GLNVM_FLA_LOCKED_MASK;
    REG(I40E_GLNVM_GENS) = 3 << I40E_GLNVM_GENS_SR_SIZE_SHIFT;
    REG(I40E_GLNVM_SRCTL) = I40E_GLNVM_SRCTL_DONE_MASK;
    REG(I40E_GLHMC_LANQMAX) = 2 * QUEUES;
    REG(I40E_GLHMC_FCOEFMAX) = 0xffff;
    REG(I40E_GLHMC_LANTXOBJSZ) = 7;
    REG(I40E_GLHMC_LANRXOBJSZ) = 5;
}

static void read_nvm(uint32_t request)
{
    const uint32_t word =
        (request & ~I40E_GLNVM_SRCTL_DONE_MASK & ~BIT(I40E_GLNVM_SRCTL_START_SHIFT)) >> I40E_GLNVM_SRCTL_ADDR_SHIFT;
    uint32_t value = word == NVM_CONTROL ? NVM_VALID : 0;
    if (word == NVM_CHECKSUM)
        value = NVM_SUM_OF_NOTHING;
    REG(I40E_GLNVM_SRDATA) = value << I40E_GLNVM_SRDATA_RDDATA_SHIFT;
    REG(I40E_GLNVM_SRCTL) = I40E_GLNVM_SRCTL_DONE_MASK;
}

static const void *first_context(uint32_t base_register)
{
    const uint32_t segment = REG(I40E_PFHMC_SDDATALOW);
    ASSERT(segment & BIT(I40E_PFHMC_SDDATALOW_PMSDVALID_SHIFT));
    return (uint8_t *)model_dma(REG(I40E_PFHMC_SDDATAHIGH), segment & ~0xfffu) +
           (size_t)REG(base_register) * CONTEXT_UNIT;
}

static void switch_transmit(bool runs)
{
    intel_stop_transmit();
    if (!runs)
        return;
    const void *context = first_context(I40E_GLHMC_LANTXBASE(INTEL_PORT));
    ASSERT(intel_field(context, 160, 1)); /* the driver wants a copy of the head */
    intel_start_transmit(intel_field(context, 32, 57), (uint32_t)intel_field(context, 161, 13),
                         model_dma(0, intel_field(context, 192, 64)));
}

static void write(uint32_t bar, uint32_t offset, uint64_t value)
{
    if (offset == I40E_QTX_TAIL(0)) {
        if (intel_transmit((uint32_t)value))
            intel_raise_for_queue(REG(I40E_QINT_TQCTL(0)), I40E_QINT_RQCTL_MSIX_INDX_MASK);
    } else if (offset == I40E_QTX_ENA(0)) {
        switch_transmit(intel_switch_queue(offset));
    } else if (offset == I40E_QRX_ENA(0)) {
        intel_switch_receive(intel_switch_queue(offset) ? first_context(I40E_GLHMC_LANRXBASE(INTEL_PORT)) : NULL);
    } else if (offset - I40E_QTX_ENA(0) < 4 * QUEUES || offset - I40E_QRX_ENA(0) < 4 * QUEUES) {
        intel_switch_queue(offset);
    } else if (offset == I40E_GLNVM_SRCTL) {
        read_nvm((uint32_t)value);
    } else {
        intel_write(offset, (uint32_t)value);
    }
}

static uint32_t interrupt_control(uint32_t vector)
{
    return vector ? I40E_PFINT_DYN_CTLN(vector - 1) : I40E_PFINT_DYN_CTL0;
}

/* ---- events ---- */

static void complete(uint64_t *descriptor, const struct model_frame *frame, uint32_t bytes, bool is_last)
{
    uint64_t status = (uint64_t)bytes << 38 | RX_DONE;
    if (is_last)
        status |= (uint64_t)intel_packet_type(frame) << 30 | RX_LAST | frame->was_tagged * RX_TAGGED |
                  frame->is_tcp * RX_CHECKED;
    descriptor[0] = (uint64_t)frame->tag << 16;
    __atomic_store_n(&descriptor[1], status, __ATOMIC_RELEASE);
}

static void receive(const uint8_t *frame, uint32_t bytes)
{
    if (intel_receive(frame, bytes, strips_tags, REG(I40E_QRX_TAIL(0)), complete))
        intel_raise_for_queue(REG(I40E_QINT_RQCTL(0)), I40E_QINT_RQCTL_MSIX_INDX_MASK);
}

/* The driver must ask for each event anew. */
static void link_changed(void)
{
    const struct i40e_aqc_get_link_status status = link_status();
    if (reports_link)
        intel_send_event(i40e_aqc_opc_get_link_status, &status, sizeof status);
    reports_link = false;
}

static void start(struct model_function *function)
{
    static const struct intel_family family = {
        .execute = execute,
        .reset = reset,
        .interrupt_control = interrupt_control,
        .causes = I40E_PFINT_ICR0,
        .reset_status = I40E_GLGEN_RSTAT,
        .function_control = I40E_PFGEN_CTRL,
        .event_cause = I40E_PFINT_ICR0_INTEVENT_MASK | I40E_PFINT_ICR0_ADMINQ_MASK,
        .reset_cause = I40E_PFINT_ICR0_INTEVENT_MASK | I40E_PFINT_ICR0_GRST_MASK};
    *function = (struct model_function){0x8086,         I40E_DEV_ID_SFP_XL710,
                                        VECTORS,        {[0] = 8 << 20, [3] = 32768},
                                        .table_bar = 3, .prefetchable_bars = BIT(0) | BIT(3)};
    if (model_has_variant("v710"))
        function->device = I40E_DEV_ID_5G_BASE_T_BC;
    intel_start(&family);
}

const struct model i40e_model = {"i40e",  start,        intel_read,        write,
                                 receive, link_changed, intel_begin_reset, intel_end_reset};
