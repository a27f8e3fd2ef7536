/* An Intel X710. Its reset shows only in the chip's counter. */
#include "intel.h"

#include <i40e_prototype.h>

enum { QUEUE = 1, QUEUES = 1536, VECTORS = 129, LINK_MS = 1000 };

static bool phy_on = true, is_reset;
static uint64_t link_ns;
static uint32_t rx_head, tx_head;

static void describe(struct device_info *info)
{
    info->vendor = I40E_INTEL_VENDOR_ID;
    info->device = I40E_DEV_ID_SFP_XL710;
    info->bar_bytes[0] = 8 << 20;
}

static void *answer_buffer(const struct i40e_aq_desc *d)
{
    return memset(model_dma(d->params.external.addr_high, d->params.external.addr_low), 0, d->datalen);
}

static void execute(struct i40e_aq_desc *d)
{
    static const struct capability capabilities[] = {CAPABILITY(CAP_VSI, 384, 0, 0),
                                                     CAPABILITY(CAP_VMDQ, 1, 0, 0),
                                                     CAPABILITY(CAP_DCB, 1, 1, 8),
                                                     CAPABILITY(CAP_RSS, 512, 6, 0),
                                                     CAPABILITY(CAP_RX_QUEUES, QUEUES, 0, 0),
                                                     CAPABILITY(CAP_TX_QUEUES, QUEUES, 0, 0),
                                                     CAPABILITY(CAP_MSIX, VECTORS, 0, 0),
                                                     CAPABILITY(CAP_FLOW_DIRECTOR, 1024, 7168, 0),
                                                     CAPABILITY(CAP_FUNCTIONS, 1, 0, 0)};
    void *p = d->params.raw;
    switch (d->opcode) {
    case i40e_aqc_opc_get_version:
        *(struct i40e_aqc_get_version *)p =
            (struct i40e_aqc_get_version){.fw_major = 9, .fw_minor = 140, .api_major = 1, .api_minor = 15};
        break;
    case i40e_aqc_opc_list_func_capabilities:
        memcpy(answer_buffer(d), capabilities, sizeof capabilities);
        ((struct i40e_aqc_list_capabilites *)p)->count = RTE_DIM(capabilities);
        break;
    case i40e_aqc_opc_mac_address_read:
        *(uint16_t *)p = I40E_AQC_LAN_ADDR_VALID;
        memcpy(answer_buffer(d), model_mac, sizeof model_mac);
        break;
    case i40e_aqc_opc_get_switch_config:
        *(struct i40e_aqc_get_switch_config_resp *)answer_buffer(d) = (struct i40e_aqc_get_switch_config_resp){
            .header.num_reported = 1,
            .element = {{.element_type = I40E_SWITCH_ELEMENT_TYPE_VSI, .seid = 390, .uplink_seid = 2}}};
        break;
    case i40e_aqc_opc_get_phy_abilities:
        *(struct i40e_aq_get_phy_abilities_resp *)answer_buffer(d) =
            (struct i40e_aq_get_phy_abilities_resp){.phy_type = phy_on, .link_speed = I40E_LINK_SPEED_10GB};
        break;
    case i40e_aqc_opc_set_phy_config:
        phy_on = ((struct i40e_aq_set_phy_config *)p)->phy_type;
        link_ns = os_deadline_ms(LINK_MS);
        break;
    case i40e_aqc_opc_get_link_status:
        ((struct i40e_aqc_get_link_status *)p)->link_info = phy_on && os_deadline_ms(0) > link_ns;
        ((struct i40e_aqc_get_link_status *)p)->link_speed = I40E_LINK_SPEED_10GB;
        break;
    default:
        if ((d->flags & I40E_AQ_FLAG_BUF) && !(d->flags & I40E_AQ_FLAG_RD) && d->datalen)
            answer_buffer(d);
    }
    d->flags |= I40E_AQ_FLAG_DD | I40E_AQ_FLAG_CMP;
}

static void set_fixed_registers(void)
{
    REG(I40E_GLPCI_CNF2) = VECTORS << I40E_GLPCI_CNF2_MSI_X_PF_N_SHIFT | 5 << I40E_GLPCI_CNF2_MSI_X_VF_N_SHIFT;
    REG(I40E_PFGEN_CTRL) = 0;
    REG(I40E_GLNVM_ULD) = 0xff;
    REG(I40E_GLNVM_FLA) = I40E_GLNVM_FLA_LOCKED_MASK;
    REG(I40E_GLNVM_GENS) = 6 << I40E_GLNVM_GENS_SR_SIZE_SHIFT;
    REG(I40E_GLNVM_SRCTL) = I40E_GLNVM_SRCTL_DONE_MASK;
    REG(I40E_GLHMC_LANQMAX) = QUEUES;
    REG(I40E_GLHMC_LANTXOBJSZ) = 7;
    REG(I40E_GLHMC_LANRXOBJSZ) = 5;
    REG(I40E_GLHMC_FCOEFMAX) = 0xffff;
}

static void step(void)
{
    if (model_reset_is_due()) {
        is_reset = true;
        REG(I40E_QRX_ENA(QUEUE)) = REG(I40E_QTX_ENA(QUEUE)) = 0;
        REG(I40E_GLGEN_RSTAT) = 1 << I40E_GLGEN_RSTAT_GLOBRCNT_SHIFT;
        REG(I40E_PFINT_ICR0) = I40E_PFINT_ICR0_INTEVENT_MASK | I40E_PFINT_ICR0_GRST_MASK;
        model_interrupt(CONTROL_VECTOR);
    }
    if (is_reset)
        return;
    set_fixed_registers();
    while (REG(I40E_PF_ATQH) != REG(I40E_PF_ATQT)) {
        execute((struct i40e_aq_desc *)model_dma(REG(I40E_PF_ATQBAH), REG(I40E_PF_ATQBAL)) + REG(I40E_PF_ATQH));
        REG(I40E_PF_ATQH) = (REG(I40E_PF_ATQH) + 1) % (REG(I40E_PF_ATQLEN) & I40E_PF_ATQLEN_ATQLEN_MASK);
    }
    if (!intel_queue_runs(I40E_QRX_ENA(QUEUE)))
        rx_head = 0;
    if (intel_queue_runs(I40E_QTX_ENA(QUEUE)))
        intel_transmit(&tx_head, REG(I40E_QTX_TAIL(QUEUE)));
    else
        tx_head = REG(I40E_QTX_TAIL(QUEUE)) = 0;
}

static void receive(const void *frame, uint32_t bytes)
{
    volatile uint64_t *d =
        REG(I40E_QRX_ENA(QUEUE)) ? intel_receive(&rx_head, REG(I40E_QRX_TAIL(QUEUE)), frame, bytes) : NULL;
    if (!d)
        return;
    d[0] = 0;
    d[1] = (uint64_t)bytes << I40E_RXD_QW1_LENGTH_PBUF_SHIFT | RX_DONE_AND_LAST;
    const uint32_t vector = REG(I40E_QINT_RQCTL(QUEUE)) & I40E_QINT_RQCTL_MSIX_INDX_MASK;
    if (vector && (REG(I40E_PFINT_DYN_CTLN(vector - 1)) & I40E_PFINT_DYN_CTLN_INTENA_MASK))
        model_interrupt(vector);
}

const struct model model = {.describe = describe, .step = step, .receive = receive};
