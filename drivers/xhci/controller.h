/* An xHCI controller (specification 1.2): its command and event rings, and its root ports. */
#pragma once

#include <driver/driver.h>

enum { SLOTS_MAX = 31, RING_ENTRIES = 32, CONTROL_ENDPOINT = 1 };
enum usb_speed { SPEED_NONE = 0, SPEED_FULL = 1, SPEED_LOW = 2, SPEED_HIGH = 3 };
enum {
    TRB_NORMAL = 1 << 10,
    TRB_SETUP = 2 << 10,
    TRB_DATA = 3 << 10,
    TRB_STATUS = 4 << 10,
    TRB_LINK = 6 << 10,
    TRB_ENABLE_SLOT = 9 << 10,
    TRB_DISABLE_SLOT = 10 << 10,
    TRB_ADDRESS = 11 << 10,
    TRB_CONFIGURE = 12 << 10,
    TRB_EVALUATE = 13 << 10,
    TRB_TRANSFER_DONE = 32 << 10,
    TRB_COMMAND_DONE = 33 << 10,
    TRB_TYPE_MASK = 63 << 10
};
enum {
    TRB_CYCLE = 1,
    TRB_TOGGLE = 2,
    TRB_INTERRUPT = 1 << 5,
    TRB_IMMEDIATE = 1 << 6,
    TRB_IN = 1 << 16,
    TRB_SETUP_IN = 3 << 16
};

/* A transfer request block. */
struct trb {
    uint64_t parameter;
    uint32_t status, control;
};

/* RING_ENTRIES blocks, zero at first. */
struct ring {
    struct trb *entries;
    uint64_t bus;
    uint32_t count;
};

void ring_push(struct ring *ring, struct trb trb);

/* `received` is called when a transfer on an interrupt endpoint ends, also while the driver waits for something else.
 */
err_t controller_start(struct driver *driver, void (*received)(uint32_t slot, bool good));
void controller_handle_events(void);

uint32_t controller_context_bytes(void);
void controller_set_context(uint32_t slot, uint64_t bus);
void controller_doorbell(uint32_t slot, uint32_t endpoint);

/* Runs a command and returns the slot that it concerned, or 0 if it failed. */
uint32_t controller_command(uint32_t type, uint32_t slot, uint64_t parameter);

/* Runs the transfer that is queued on the slot's control endpoint. */
bool controller_control_transfer(uint32_t slot);

/* Root ports count from 1. */
uint32_t root_port_count(void);
/* True once after a device was plugged in or removed. */
bool root_port_changed(uint32_t port);
bool root_port_connected(uint32_t port);
/* SPEED_NONE: the reset failed, or it is a SuperSpeed device, which is no keyboard. */
enum usb_speed root_port_reset(uint32_t port);
