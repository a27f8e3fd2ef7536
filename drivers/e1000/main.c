/* Intel gigabit NICs with legacy descriptors. One program serves the manifests e1000 (8254x) and e1000e (8257x, I21x).
 */
#include "errata.h"

#include <driver/intel_gigabit.h>
#include <string.h>

enum { IVAR = 0xe4, TIPG = 0x410, EXTCNF_CTRL = 0xf00, RX_QUEUE = 0x2800, TX_QUEUE = 0x3800, SECOND_TX_QUEUE = 0x3900 };
enum {
    TIPG_COPPER = 8 | 8 << 10 | 6 << 20,
    TXDCTL_WRITE_EACH = 1 << 24 | 1 << 22 | 1 << 16,
    RFCTL_EXTENDED = 1 << 15,
    CTRL_EXT_AUTO_MASK = 1 << 27 | 1 << 24,
    EXTCNF_OWN_MDIO = 1 << 5
};
enum { CAUSES_MSIX = 1 << 20 | 1 << 22 | 1 << 24, IVAR_ALL_TO_VECTOR_0 = 0x80808 }; /* RxQ0, TxQ0, Other */

enum { LOAD_MS = 100, PHY_SETUP_US = 25000 };

#define IVAR_EVERY_WRITE_BACK (1u << 31)
#define CTRL_EXT_PBA          (1u << 31)

static bool express, in_chipset, msix;

/* The MACs inside Intel's chipsets are always at 00:19.0 or 00:1f.6. */
static bool is_in_chipset(const struct device_info *info)
{
    enum { ID_82574L = 0x10d3 }; /* an emulator may put this one anywhere */
    return express && info->device != ID_82574L && (info->location == 0x19 << 3 || info->location == (0x1f << 3 | 6));
}

/* A chipset MAC shares its PHY with the management engine, and a reset needs model-specific workarounds. It is only
 * stopped, and keeps the firmware's set-up. */
static err_t reset(struct driver *driver, const struct registers *r)
{
    if (!express)
        return gigabit_reset(r);
    if (in_chipset) {
        gigabit_stop(r);
        return E_OK;
    }
    reg_set(r, EXTCNF_CTRL, EXTCNF_OWN_MDIO); /* keeps the management firmware off the PHY during the reset */
    err_t err = gigabit_reset(r);
    reg_clear(r, EXTCNF_CTRL, EXTCNF_OWN_MDIO);
    reg_wait(r, EECD, EECD_LOADED, EECD_LOADED, LOAD_MS);
    driver_sleep_us(PHY_SETUP_US); /* the NIC configures its PHY after it has read the EEPROM */
    return err;
}

static void start_express(const struct registers *r, uint16_t device_id)
{
    errata_apply(r, device_id);
    if (!in_chipset) {
        reg_set(r, EXTCNF_CTRL, EXTCNF_OWN_MDIO);
        if (reg_read(r, EXTCNF_CTRL) & EXTCNF_OWN_MDIO)
            gigabit_wake_phy(r);
        reg_clear(r, EXTCNF_CTRL, EXTCNF_OWN_MDIO);
    }
    reg_clear(r, CTRL_EXT, CTRL_EXT_AUTO_MASK);
    reg_set(r, CTRL_EXT, CTRL_EXT_DRIVER_LOADED | (msix ? CTRL_EXT_PBA : 0));
    reg_clear(r, RFCTL, RFCTL_EXTENDED);
    reg_write(r, TX_QUEUE + QUEUE_CONTROL, TXDCTL_WRITE_EACH);
    reg_write(r, SECOND_TX_QUEUE + QUEUE_CONTROL, TXDCTL_WRITE_EACH); /* unused, but the two must agree */
    if (msix)
        reg_write(r, IVAR, IVAR_ALL_TO_VECTOR_0 | IVAR_EVERY_WRITE_BACK);
}

static void unmask(const struct registers *r)
{
    reg_write(r, IMS, msix ? CAUSES_MSIX | CAUSE_LINK : CAUSES);
}

static err_t start(struct driver *driver, const struct registers *r)
{
    msix = driver_uses_msix(driver);
    if (express)
        start_express(r, driver->info.device);
    else
        gigabit_wake_phy(r);
    reg_write(r, TIPG, TIPG_COPPER);
    gigabit_start(r);
    unmask(r);
    return E_OK;
}

/* With MSI-X a read does not always clear the causes. Unmasking raises any that came between the read and the write. */
static bool acknowledge(const struct registers *r)
{
    if (!msix)
        return reg_read(r, ICR) & CAUSE_LINK;
    reg_write(r, IMC, UINT32_MAX);
    uint32_t causes = reg_read(r, ICR);
    reg_write(r, ICR, causes);
    unmask(r);
    return causes & CAUSE_LINK;
}

/* The 82573 has none. A chipset MAC needs changes in its PHY for them. */
static bool has_jumbo_frames(uint16_t id)
{
    return !in_chipset && id != 0x108b && id != 0x108c && id != 0x109a;
}

const char driver_name[] = "e1000";

err_t driver_main(struct driver *driver)
{
    static struct intel_family family = {.rx_queue = RX_QUEUE,
                                         .tx_queue = TX_QUEUE,
                                         .address = RAL0,
                                         .reset = reset,
                                         .start = start,
                                         .acknowledge = acknowledge,
                                         .link_up = gigabit_link_up,
                                         .speed_mbps = gigabit_speed_mbps,
                                         .accept_all = gigabit_accept_all};
    express = strncmp(driver->name, "e1000e", strlen("e1000e")) == 0;
    in_chipset = is_in_chipset(&driver->info);
    family.allow_jumbo_frames = has_jumbo_frames(driver->info.device) ? gigabit_allow_jumbo_frames : NULL;
    return intel_nic_run(driver, &family);
}
