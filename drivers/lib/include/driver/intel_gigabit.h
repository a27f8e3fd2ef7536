/* Registers and steps that the e1000, e1000e and igb families have in common. */
#pragma once

#include <driver/intel_nic.h>

enum {
    CTRL = 0x00,
    STATUS = 0x08,
    EECD = 0x10,
    CTRL_EXT = 0x18,
    MDIC = 0x20,
    ICR = 0xc0,
    IMS = 0xd0,
    IMC = 0xd8,
    RCTL = 0x100,
    TCTL = 0x400,
    RFCTL = 0x5008,
    RAL0 = 0x5400
};
enum { CAUSE_SENT = 1, CAUSE_LINK = 1 << 2, CAUSE_RX_LOW = 1 << 4, CAUSE_OVERRUN = 1 << 6, CAUSE_RECEIVED = 1 << 7 };
enum { CAUSES = CAUSE_SENT | CAUSE_LINK | CAUSE_RX_LOW | CAUSE_OVERRUN | CAUSE_RECEIVED };
enum { EECD_LOADED = 1 << 9, CTRL_EXT_DRIVER_LOADED = 1 << 28 };

/* Masks interrupts, and stops the receiver and the transmitter. */
void gigabit_stop(const struct registers *r);

/* Also resets the MAC. The PHY is not reset, so a link that a BMC shares stays up. */
err_t gigabit_reset(const struct registers *r);

/* Powers the PHY up and starts negotiation unless the link is up. The caller owns the MDIO bus. */
void gigabit_wake_phy(const struct registers *r);

/* Lets the MAC follow the PHY, and starts the receiver and the transmitter. */
void gigabit_start(const struct registers *r);

bool gigabit_link_up(const struct registers *r);

uint32_t gigabit_speed_mbps(const struct registers *r);

void gigabit_accept_all(const struct registers *r);

void gigabit_allow_jumbo_frames(const struct registers *r);
