/* What Intel's NIC families share: one receive and one transmit ring of 16-byte descriptors, and the order of start-up.
 * A family supplies the registers that differ. */
#pragma once

#include <driver/netdev.h>
#include <driver/registers.h>

/* Offsets in a queue's block of registers. */
enum { QUEUE_BASE = 0x00, QUEUE_BYTES = 0x08, QUEUE_HEAD = 0x10, QUEUE_TAIL = 0x18, QUEUE_CONTROL = 0x28 };

/* SRRCTL: 2 KiB buffers, advanced descriptors with one buffer each. */
enum { SRRCTL_ADVANCED_2K = 1 << 25 | 2 };

struct intel_family {
    bool advanced; /* advanced descriptors; otherwise legacy ones */
    bool is_ten_gigabit;
    uint32_t rx_queue, tx_queue; /* register blocks of queue 0 */
    uint32_t address;            /* RAL0 */
    /* Stops DMA and interrupts. Bus mastering is still off. */
    err_t (*reset)(struct driver *driver, const struct registers *r);
    /* Starts the link, both queues and interrupts. The rings' addresses are set, and the receive tail is written next.
     */
    err_t (*start)(struct driver *driver, const struct registers *r);
    /* Clears the interrupt's causes. True if the link may have changed. */
    bool (*acknowledge)(const struct registers *r);
    bool (*link_up)(const struct registers *r);
    uint32_t (*speed_mbps)(const struct registers *r);
    void (*accept_all)(const struct registers *r); /* unicast frames */
    /* Raises the limit on frames to NETDEV_MTU_MAX or more. NULL: the NIC has no jumbo frames. */
    void (*allow_jumbo_frames)(const struct registers *r);
};

/* Sets the enable bit of an igb or ixgbe queue and waits for it. */
bool intel_queue_enable(const struct registers *r, uint32_t queue);

/* Serves the NIC. Returns only an error. */
err_t intel_nic_run(struct driver *driver, const struct intel_family *family);
