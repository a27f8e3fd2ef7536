/* Intel 82599, X540, X550, X552 and X553. No emulator has them: this driver has run only against the register model in
 * tests/host/ixgbe. An SFP+ port without link is set to 10 Gbit/s; others keep the mode that their EEPROM or PHY
 * selects. */
#include <driver/ethernet.h>
#include <driver/intel_nic.h>

enum {
    CTRL = 0x00,
    CTRL_EXT = 0x18,
    ESDP = 0x20,
    EICR = 0x800,
    EIAC = 0x810,
    EITR0 = 0x820,
    EIMS = 0x880,
    EIMC = 0x888,
    GPIE = 0x898,
    IVAR0 = 0x900,
    IVAR_MISC = 0xa00,
    RX_QUEUE = 0x1000,
    DCA_RXCTRL = 0x100c,
    SRRCTL = 0x1014,
    RDRXCTL = 0x2f00,
    RXCTRL = 0x3000,
    HLREG0 = 0x4240,
    MAXFRS = 0x4268,
    AUTOC = 0x42a0,
    LINKS = 0x42a4,
    AUTOC2 = 0x42a8,
    DMATXCTL = 0x4a80,
    FCTRL = 0x5080,
    TX_QUEUE = 0x6000,
    SECRXCTRL = 0x8d00,
    SECRXSTAT = 0x8d04,
    RAL0 = 0xa200,
    EEC = 0x10010,
    EEC_X553 = 0x15ff8
};
enum {
    CTRL_LINK_RESET = 1 << 3,
    CTRL_RESET = 1 << 26,
    CTRL_EXT_SNOOP = 1 << 16,
    CTRL_EXT_DRIVER_LOADED = 1 << 28,
    EEC_LOADED = 1 << 9
};
enum {
    RDRXCTL_STRIP_CRC = 1 << 1,
    RDRXCTL_DMA_READY = 1 << 3,
    RDRXCTL_MUST_BE_CLEAR = 31 << 17,
    RDRXCTL_MUST_BE_SET = 3 << 25,
    HLREG0_ADD_CRC = 1,
    HLREG0_STRIP_CRC = 2,
    HLREG0_JUMBO = 4,
    HLREG0_PAD = 1 << 10
};
enum {
    FCTRL_ALL_MULTICAST = 1 << 8,
    FCTRL_ALL_UNICAST = 1 << 9,
    FCTRL_BROADCAST = 1 << 10,
    SRRCTL_DROP = 1 << 28,
    DCA_MUST_BE_CLEAR = 1 << 12,
    SECRX_HALT = 2,
    SECRX_READY = 1
};
enum { AUTOC_RESTART = 1 << 12, LINKS_UP = 1 << 30, ESDP_LASER_OFF = 1 << 3, ENABLE = 1 };
enum { AUTOC_MODE = 7 << 13, AUTOC_10G_SERIAL = 3 << 13, AUTOC2_LINK_OFF = 7 << 28 };
enum { TXDCTL_PREFETCH = 1 << 8 | 32 }; /* without these thresholds the transmitter can hang */
enum { CAUSE_QUEUES = 1, CAUSE_LINK = 1 << 20, CAUSES_ALL = 0x7fffffff, IVAR_VECTOR_0 = 0x80, EITR_10_US = 5 << 3 };
enum { DRAIN_US = 2000, SETTLE_US = 100000, WAIT_MS = 1000 };

#define GPIE_MSIX (1u << 31 | 1u << 4)

static bool is_x552(uint16_t id)
{
    return (id >= 0x15aa && id <= 0x15ae) || id == 0x15b0;
}

static bool is_x553(uint16_t id)
{
    return (id >= 0x15c2 && id <= 0x15c8) || id == 0x15ce || id == 0x15e4 || id == 0x15e5;
}

/* These have no AUTOC register, and their link is never reset. */
static bool has_firmware_phy(uint16_t id)
{
    return id == 0x1528 || id == 0x1560 || id == 0x1563 || id == 0x15d1 || is_x552(id) || is_x553(id);
}

static bool has_sfp_cage(uint16_t id)
{
    return id == 0x10fb || id == 0x1507 || id == 0x154d || id == 0x1557;
}

static bool link_up(const struct registers *r)
{
    (void)reg_read(r, LINKS); /* clears the latched state */
    return reg_read(r, LINKS) & LINKS_UP;
}

/* An X550 at 2.5 or 5 Gbit/s sets a further bit, and its speed counts as unknown. */
static uint32_t speed_mbps(const struct registers *r)
{
    enum { LINKS_OTHER_SPEED = 1 << 27, LINKS_SPEED_SHIFT = 28 };
    static const uint32_t speeds[] = {0, 100, 1000, 10000};
    const uint32_t links = reg_read(r, LINKS);
    return links & LINKS_OTHER_SPEED ? 0 : speeds[links >> LINKS_SPEED_SHIFT & 3];
}

/* A link that is up may carry a BMC's traffic, so it is left alone. */
static err_t reset(struct driver *driver, const struct registers *r)
{
    reg_write(r, EIMC, CAUSES_ALL);
    reg_clear(r, RXCTRL, ENABLE);
    driver_sleep_us(DRAIN_US);
    reg_set(r, CTRL, CTRL_RESET | (link_up(r) || has_firmware_phy(driver->info.device) ? 0 : CTRL_LINK_RESET));
    driver_sleep_us(DRAIN_US);
    if (!reg_wait(r, CTRL, CTRL_RESET | CTRL_LINK_RESET, 0, WAIT_MS))
        return E_TIMED_OUT;
    driver_sleep_us(SETTLE_US);
    reg_write(r, EIMC, CAUSES_ALL);
    bool ready = reg_wait(r, is_x553(driver->info.device) ? EEC_X553 : EEC, EEC_LOADED, EEC_LOADED, WAIT_MS) &&
                 reg_wait(r, RDRXCTL, RDRXCTL_DMA_READY, RDRXCTL_DMA_READY, WAIT_MS);
    return ready ? E_OK : E_TIMED_OUT;
}

static void start_link(uint16_t id, const struct registers *r)
{
    if (has_sfp_cage(id))
        reg_clear(r, ESDP, ESDP_LASER_OFF);
    if (has_firmware_phy(id) || link_up(r))
        return;
    reg_clear(r, AUTOC2, AUTOC2_LINK_OFF); /* some EEPROMs leave the link off until a driver runs */
    uint32_t mode = reg_read(r, AUTOC);
    reg_write(r, AUTOC, (has_sfp_cage(id) ? (mode & ~AUTOC_MODE) | AUTOC_10G_SERIAL : mode) | AUTOC_RESTART);
}

static void enable_receiver(const struct registers *r)
{
    reg_set(r, SECRXCTRL, SECRX_HALT); /* the receiver must not start in the middle of a frame */
    reg_wait(r, SECRXSTAT, SECRX_READY, SECRX_READY, WAIT_MS);
    reg_set(r, RXCTRL, ENABLE);
    reg_clear(r, SECRXCTRL, SECRX_HALT);
}

/* The filters may change only while the receiver is off. */
static void accept_all(const struct registers *r)
{
    reg_clear(r, RXCTRL, ENABLE);
    reg_set(r, FCTRL, FCTRL_ALL_UNICAST);
    enable_receiver(r);
}

static bool start_receiver(const struct registers *r)
{
    reg_write(r, RDRXCTL, (reg_read(r, RDRXCTL) & ~RDRXCTL_MUST_BE_CLEAR) | RDRXCTL_MUST_BE_SET | RDRXCTL_STRIP_CRC);
    reg_write(r, FCTRL, FCTRL_ALL_MULTICAST | FCTRL_BROADCAST);
    reg_write(r, SRRCTL, SRRCTL_ADVANCED_2K | SRRCTL_DROP);
    reg_clear(r, DCA_RXCTRL, DCA_MUST_BE_CLEAR);
    if (!intel_queue_enable(r, RX_QUEUE))
        return false;
    enable_receiver(r);
    return true;
}

static void start_interrupts(bool msix, const struct registers *r)
{
    reg_write(r, GPIE, msix ? GPIE_MSIX : 0);
    reg_write(r, IVAR0, IVAR_VECTOR_0 | IVAR_VECTOR_0 << 8);
    reg_write(r, IVAR_MISC, msix ? IVAR_VECTOR_0 << 8 : 0);
    reg_write(r, EIAC, msix ? CAUSE_QUEUES : 0);
    reg_write(r, EITR0, EITR_10_US);
    reg_write(r, EIMS, CAUSE_QUEUES | CAUSE_LINK);
}

static err_t start(struct driver *driver, const struct registers *r)
{
    start_link(driver->info.device, r);
    reg_set(r, CTRL_EXT, CTRL_EXT_SNOOP | CTRL_EXT_DRIVER_LOADED);
    reg_set(r, HLREG0, HLREG0_ADD_CRC | HLREG0_STRIP_CRC | HLREG0_PAD);
    reg_write(r, TX_QUEUE + QUEUE_CONTROL, TXDCTL_PREFETCH);
    reg_set(r, DMATXCTL, ENABLE);
    if (!intel_queue_enable(r, TX_QUEUE) || !start_receiver(r))
        return E_TIMED_OUT;
    start_interrupts(driver_uses_msix(driver), r);
    return E_OK;
}

static bool acknowledge(const struct registers *r)
{
    uint32_t causes = reg_read(r, EICR);
    reg_write(r, EICR, causes);
    return causes & CAUSE_LINK;
}

static void allow_jumbo_frames(const struct registers *r)
{
    reg_write(r, MAXFRS, (NETDEV_FRAME_BYTES(NETDEV_MTU_MAX) + ETHERNET_CRC_BYTES) << 16);
    reg_set(r, HLREG0, HLREG0_JUMBO);
}

const char driver_name[] = "ixgbe";

err_t driver_main(struct driver *driver)
{
    static const struct intel_family family = {.advanced = true,
                                               .is_ten_gigabit = true,
                                               .rx_queue = RX_QUEUE,
                                               .tx_queue = TX_QUEUE,
                                               .address = RAL0,
                                               .reset = reset,
                                               .start = start,
                                               .acknowledge = acknowledge,
                                               .link_up = link_up,
                                               .speed_mbps = speed_mbps,
                                               .accept_all = accept_all,
                                               .allow_jumbo_frames = allow_jumbo_frames};
    return intel_nic_run(driver, &family);
}
