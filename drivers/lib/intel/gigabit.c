/* Reset and start-up of Intel's gigabit MACs. */
#include <driver/intel_gigabit.h>

enum {
    CTRL_MASTER_OFF = 1 << 2,
    CTRL_LINK_RESET = 1 << 3,
    CTRL_LINK_UP = 1 << 6,
    CTRL_FORCED = 3 << 11,
    CTRL_RESET = 1 << 26,
    CTRL_VLAN = 1 << 30
};
enum {
    STATUS_LINK = 2,
    STATUS_100_MBPS = 1 << 6,
    STATUS_1000_MBPS = 1 << 7,
    RCTL_ENABLE = 2,
    RCTL_ALL_UNICAST = 1 << 3,
    RCTL_ALL_MULTICAST = 1 << 4,
    RCTL_LONG_FRAMES = 1 << 5,
    RCTL_BROADCAST = 1 << 15,
    RCTL_STRIP_CRC = 1 << 26
};
enum { TCTL_ENABLE = 2, TCTL_PAD = 8, TCTL_COLLISIONS_MASK = 0x3ffff0, TCTL_COLLISIONS = 15 << 4 | 63 << 12 };
enum { MDIC_PHY = 1 << 21, MDIC_WRITE = 1 << 26, MDIC_READ = 2 << 26, MDIC_READY = 1 << 28, MDIC_ERROR = 1 << 30 };
enum { PHY_RESTART = 1 << 9, PHY_POWER_DOWN = 1 << 11, PHY_NEGOTIATE = 1 << 12 };
enum { DRAIN_US = 10000, RESET_US = 25000, RESET_MS = 1000, MDIO_MS = 100, LINK_SEEN_MS = 10 };

void gigabit_stop(const struct registers *r)
{
    reg_write(r, IMC, UINT32_MAX);
    reg_write(r, RCTL, 0);
    reg_clear(r, TCTL, TCTL_ENABLE);
    (void)reg_read(r, ICR);
    driver_sleep_us(DRAIN_US);
}

err_t gigabit_reset(const struct registers *r)
{
    gigabit_stop(r);
    reg_set(r, CTRL, CTRL_RESET);
    driver_sleep_us(RESET_US); /* no access until the EEPROM is loaded again */
    if (!reg_wait(r, CTRL, CTRL_RESET, 0, RESET_MS))
        return E_TIMED_OUT;
    reg_write(r, IMC, UINT32_MAX);
    (void)reg_read(r, ICR);
    return E_OK;
}

/* Reads or writes the PHY's control register. */
static bool access_phy(const struct registers *r, uint32_t request)
{
    reg_write(r, MDIC, MDIC_PHY | request);
    return reg_wait(r, MDIC, MDIC_READY | MDIC_ERROR, MDIC_READY, MDIO_MS);
}

void gigabit_wake_phy(const struct registers *r)
{
    reg_set(r, CTRL, CTRL_LINK_UP); /* STATUS shows the PHY's link only with this */
    if (reg_wait(r, STATUS, STATUS_LINK, STATUS_LINK, LINK_SEEN_MS) || !access_phy(r, MDIC_READ))
        return;
    uint32_t control = reg_read(r, MDIC) & 0xffff;
    access_phy(r, MDIC_WRITE | (control & ~PHY_POWER_DOWN) | PHY_NEGOTIATE | PHY_RESTART);
}

void gigabit_start(const struct registers *r)
{
    reg_write(r, CTRL,
              (reg_read(r, CTRL) & ~(CTRL_MASTER_OFF | CTRL_LINK_RESET | CTRL_FORCED | CTRL_VLAN)) | CTRL_LINK_UP);
    reg_write(r, TCTL, (reg_read(r, TCTL) & ~TCTL_COLLISIONS_MASK) | TCTL_COLLISIONS | TCTL_PAD | TCTL_ENABLE);
    reg_write(r, RCTL, RCTL_ENABLE | RCTL_ALL_MULTICAST | RCTL_BROADCAST | RCTL_STRIP_CRC);
}

bool gigabit_link_up(const struct registers *r)
{
    return reg_read(r, STATUS) & STATUS_LINK;
}

uint32_t gigabit_speed_mbps(const struct registers *r)
{
    const uint32_t status = reg_read(r, STATUS);
    if (status & STATUS_1000_MBPS)
        return 1000;
    return status & STATUS_100_MBPS ? 100 : 10;
}

void gigabit_accept_all(const struct registers *r)
{
    reg_set(r, RCTL, RCTL_ALL_UNICAST);
}

void gigabit_allow_jumbo_frames(const struct registers *r)
{
    reg_set(r, RCTL, RCTL_LONG_FRAMES);
}
