/* The registers and shared structures of vmxnet3, revision 1. */
#pragma once

#include <abi/types.h>

enum { INTERRUPT_MASK = 0x000, TX_PRODUCED = 0x600, RX_PRODUCED = 0x800 }; /* BAR 0 */
enum {
    REVISION = 0x00,
    UPT_REVISION = 0x08,
    SHARED_LOW = 0x10,
    SHARED_HIGH = 0x18,
    COMMAND = 0x20,
    MAC_LOW = 0x28,
    MAC_HIGH = 0x30,
    CAUSE = 0x38,
    EVENTS = 0x40
}; /* BAR 1 */

#define COMMAND_ACTIVATE 0xcafe0000u
#define COMMAND_QUIESCE  0xcafe0001u
#define COMMAND_RESET    0xcafe0002u
#define COMMAND_RX_MODE  0xcafe0003u
#define COMMAND_GET_LINK 0xf00d0002u
#define SHARED_MAGIC     0xbabefee1u

enum {
    GUEST_64_BIT = 2,
    RX_UNICAST = 1,
    RX_BROADCAST = 4,
    RX_ALL_MULTICAST = 8,
    RX_ALL = 16,
    EVENT_QUEUE_ERRORS = 3,
    EVENT_LINK = 4
};
enum { INDEX_MASK = 0xfff, LENGTH_MASK = 0x3fff, TX_GENERATION_SHIFT = 14, GENERATION_SHIFT = 31 };
enum { TX_END = 1 << 12, TX_REPORT = 1 << 13, RX_WHOLE_FRAME = 3 << 14, RX_ERROR = 1 << 14 };

/* The generation bit is in `length`. */
struct descriptor {
    uint64_t address;
    uint32_t length, flags;
};

/* The generation bit is in `flags`. */
struct completion {
    uint32_t index, hash, length, flags;
};

/* Transmit: the command, data and completion rings. Receive: two command rings and the completion ring. */
struct queue {
    uint32_t control, threshold; /* receive: the low byte of `control` asks for writes to RX_PRODUCED */
    uint64_t reserved, rings[3], driver_data[2];
    uint32_t entries[3], driver_data_bytes;
    uint8_t interrupt, status_and_statistics[183];
};

struct shared {
    uint32_t magic, padding, driver_version, guest, revision, upt_revision;
    uint64_t features, driver_data, queues;
    uint32_t driver_data_bytes, queues_bytes, mtu;
    uint16_t rx_pieces_max;
    uint8_t tx_queue_count, rx_queue_count;
    uint32_t reserved[4];
    uint8_t auto_mask, interrupt_count, event_interrupt, moderation[25];
    uint32_t interrupt_control[3];
    uint32_t rx_mode, multicast_table[3], vlans[128];
    uint64_t optional_tables[6];
    volatile uint32_t events;
    uint32_t reserved_end[5];
};
static_assert(sizeof(struct queue) == 256 && sizeof(struct shared) == 720, "vmxnet3 layout");
