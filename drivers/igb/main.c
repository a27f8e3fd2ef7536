/* Intel 82576, 82580, I350, I210 and I211 with their internal copper PHY. */
#include <driver/ethernet.h>
#include <driver/intel_gigabit.h>

enum {
    PHY_POWER = 0xe14,
    GPIE = 0x1514,
    EIMS = 0x1524,
    EIMC = 0x1528,
    EIAC = 0x152c,
    IVAR0 = 0x1700,
    IVAR_MISC = 0x1740,
    RLPML = 0x5004,
    SWSM = 0x5b50,
    SW_FW_SYNC = 0x5b5c,
    RX_QUEUE = 0xc000,
    SRRCTL = 0xc00c,
    TX_QUEUE = 0xe000
};
enum { IVAR_VECTOR_0 = 0x80, SWSM_SOFTWARE = 1, SWSM_FIRMWARE = 2, LOAD_MS = 100, SEMAPHORE_MS = 100 };
enum { PHY_POWER_DISCONNECT = 1 << 5, RFCTL_NO_IPV6_EXTENSIONS = 1 << 16 };

#define GPIE_MSIX (1u << 31 | 1u << 4 | 1u) /* PBA support, multiple MSI-X, ICR clears on every read */

static err_t reset(struct driver *driver, const struct registers *r)
{
    err_t err = gigabit_reset(r);
    reg_wait(r, EECD, EECD_LOADED, EECD_LOADED, LOAD_MS); /* parts without an EEPROM never set it */
    reg_write(r, EIMC, UINT32_MAX);
    reg_write(r, RX_QUEUE + QUEUE_CONTROL, 0); /* queue 0 is enabled after a reset */
    reg_write(r, TX_QUEUE + QUEUE_CONTROL, 0);
    return err;
}

/* The management firmware cannot claim the PHY while the driver holds the semaphore that guards SW_FW_SYNC. */
static void wake_phy(const struct registers *r)
{
    static const uint32_t phy_of_port[] = {1 << 1, 1 << 2, 1 << 5, 1 << 6};
    uint32_t firmware_has_phy = phy_of_port[reg_read(r, STATUS) >> 2 & 3] << 16;
    reg_wait(r, SWSM, SWSM_SOFTWARE, 0, SEMAPHORE_MS); /* reading takes it; after a time-out its holder has died */
    reg_set(r, SWSM, SWSM_FIRMWARE);
    if ((reg_read(r, SWSM) & SWSM_FIRMWARE) && !(reg_read(r, SW_FW_SYNC) & firmware_has_phy))
        gigabit_wake_phy(r);
    reg_clear(r, SWSM, SWSM_SOFTWARE | SWSM_FIRMWARE);
}

static void start_msix(const struct registers *r)
{
    reg_write(r, GPIE, GPIE_MSIX);
    reg_write(r, IVAR0, IVAR_VECTOR_0 | IVAR_VECTOR_0 << 8);
    reg_write(r, IVAR_MISC, IVAR_VECTOR_0 << 8);
    reg_write(r, EIAC, 1);
    reg_write(r, EIMS, 1);
    reg_write(r, IMS, CAUSE_LINK);
}

static bool is_82576(uint16_t id)
{
    return id == 0x10c9 || id == 0x10e8 || id == 0x1526 || id == 0x150a;
}

static err_t start(struct driver *driver, const struct registers *r)
{
    if (!is_82576(driver->info.device))
        reg_clear(r, PHY_POWER, PHY_POWER_DISCONNECT); /* survives a reset, and keeps the link down */
    wake_phy(r);
    reg_set(r, RFCTL, RFCTL_NO_IPV6_EXTENSIONS); /* a malformed header can hang the receiver */
    reg_set(r, CTRL_EXT, CTRL_EXT_DRIVER_LOADED);
    reg_write(r, SRRCTL, SRRCTL_ADVANCED_2K);
    gigabit_start(r);
    if (!intel_queue_enable(r, RX_QUEUE) || !intel_queue_enable(r, TX_QUEUE))
        return E_TIMED_OUT;
    if (driver_uses_msix(driver))
        start_msix(r);
    else
        reg_write(r, IMS, CAUSES);
    return E_OK;
}

static bool acknowledge(const struct registers *r)
{
    return reg_read(r, ICR) & CAUSE_LINK;
}

static void allow_jumbo_frames(const struct registers *r)
{
    reg_write(r, RLPML, NETDEV_FRAME_BYTES(NETDEV_MTU_MAX) + ETHERNET_CRC_BYTES);
    gigabit_allow_jumbo_frames(r);
}

const char driver_name[] = "igb";

err_t driver_main(struct driver *driver)
{
    static const struct intel_family family = {.advanced = true,
                                               .rx_queue = RX_QUEUE,
                                               .tx_queue = TX_QUEUE,
                                               .address = RAL0,
                                               .reset = reset,
                                               .start = start,
                                               .acknowledge = acknowledge,
                                               .link_up = gigabit_link_up,
                                               .speed_mbps = gigabit_speed_mbps,
                                               .accept_all = gigabit_accept_all,
                                               .allow_jumbo_frames = allow_jumbo_frames};
    return intel_nic_run(driver, &family);
}
