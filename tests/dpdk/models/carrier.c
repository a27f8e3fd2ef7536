#include "carrier.h"

#include "../../../drivers/dpdk/adapter.h"

#include <base/assert.h>
#include <driver/intel_nic.h>
#include <string.h>

enum { SLOTS = 64, SLOT_BYTES = 16384, DONE = 1, END_WITH_CRC = 3 };
enum { CTRL = 0, ICR = 0xc0, ICS = 0xc8, IMS = 0xd0, EIAC = 0xdc, IVAR = 0xe4, RCTL = 0x100, TCTL = 0x400 };
enum { RX_QUEUE = 0x2800, TX_QUEUE = 0x3800, ADDRESS = 0x5400 };
enum { CTRL_RESET = 1 << 26, TCTL_ON_WITH_PADDING = 0xa, RCTL_ALL_FRAMES_IN_16K = 0x0601803a };

/* The unused second queues raise vectors 0 and 1. */
enum { CAUSE_0 = 1 << 21, CAUSE_1 = 1 << 23, IVAR_SECOND_QUEUES = 8 << 4 | 9 << 12 };

static struct dma {
    volatile struct {
        uint64_t bus;
        uint16_t bytes;
        uint8_t unused, command, status, rest[3];
    } rx[SLOTS], tx[SLOTS];
    uint8_t in[SLOTS][SLOT_BYTES], out[SLOTS][SLOT_BYTES];
} * dma;
static volatile uint32_t *registers;
static uint32_t rx_next, tx_next;

#define REG(offset) registers[(offset) / 4]

static void point_queue(uint32_t queue, uint64_t bus, uint32_t tail)
{
    REG(queue + QUEUE_BASE) = (uint32_t)bus;
    REG(queue + QUEUE_BYTES) = sizeof dma->rx;
    REG(queue + QUEUE_HEAD) = 0;
    REG(queue + QUEUE_TAIL) = tail;
}

void carrier_start(uint8_t *mac_out)
{
    struct os_memory memory;
    uint64_t bus;
    ASSERT(real_bar(dpdk_driver, 0, &memory) == E_OK);
    registers = memory.at;
    REG(CTRL) = CTRL_RESET;
    REG(RCTL) = REG(TCTL) = 0; /* QEMU 7.2 keeps these through a reset */
    const uint32_t address[] = {REG(ADDRESS), REG(ADDRESS + 4)};
    memcpy(mac_out, address, 6);
    ASSERT(real_dma(dpdk_driver, sizeof *dma, &memory, &bus) == E_OK);
    dma = memory.at;
    for (uint32_t i = 0; i < SLOTS; i++) {
        dma->rx[i].bus = bus + offsetof(struct dma, in[i]);
        dma->tx[i].bus = bus + offsetof(struct dma, out[i]);
    }
    point_queue(RX_QUEUE, bus, SLOTS - 1);
    point_queue(TX_QUEUE, bus + sizeof dma->rx, 0);
    REG(IVAR) = IVAR_SECOND_QUEUES;
    REG(EIAC) = CAUSE_0 | CAUSE_1;
    REG(TCTL) = TCTL_ON_WITH_PADDING;
    REG(RCTL) = RCTL_ALL_FRAMES_IN_16K;
}

void carrier_interrupt(uint32_t vector)
{
    const uint32_t cause = vector ? CAUSE_1 : CAUSE_0;
    ASSERT(vector < 2);
    REG(ICR) = cause;
    REG(IMS) = cause;
    REG(ICS) = cause;
}

/* QEMU sends during the write to the tail. */
void carrier_send(const void *frame, uint32_t bytes)
{
    ASSERT(bytes <= NETDEV_FRAME_BYTES(NETDEV_MTU_MAX));
    memcpy(dma->out[tx_next], frame, bytes);
    dma->tx[tx_next].bytes = (uint16_t)bytes;
    dma->tx[tx_next].command = END_WITH_CRC;
    REG(TX_QUEUE + QUEUE_TAIL) = tx_next = (tx_next + 1) % SLOTS;
}

void carrier_receive(void (*take)(const void *frame, uint32_t bytes))
{
    for (uint32_t n = 0; n < SLOTS && (dma->rx[rx_next].status & DONE); n++) {
        take(dma->in[rx_next], dma->rx[rx_next].bytes);
        dma->rx[rx_next].status = 0;
        REG(RX_QUEUE + QUEUE_TAIL) = rx_next;
        rx_next = (rx_next + 1) % SLOTS;
    }
}
