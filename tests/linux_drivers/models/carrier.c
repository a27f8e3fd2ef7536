/* The 82574 beneath a model. */
#include "carrier.h"

#include <abi/setup.h>
#include <base/assert.h>
#include <driver/intel_nic.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

enum { SLOTS = 32, SLOT_BYTES = 16384, DONE = 1, END_WITH_CRC = 3 };
enum { CTRL = 0, STATUS = 8, ICR = 0xc0, IMS = 0xd0, RCTL = 0x100, TCTL = 0x400 };
enum { RX_QUEUE = 0x2800, TX_QUEUE = 0x3800, ADDRESS = 0x5400 };
enum { CTRL_RESET = 1 << 26, STATUS_LINK = 2, CAUSE_LINK = 4, CAUSE_RECEIVED = 0x80 };
enum { TCTL_ON_WITH_PADDING = 0xa, RCTL_ALL_FRAMES_IN_16K = 0x0601803a };

static struct dma {
    volatile struct {
        uint64_t bus;
        uint16_t bytes;
        uint8_t unused, command, status, rest[3];
    } rx[SLOTS], tx[SLOTS];
    uint8_t in[SLOTS][SLOT_BYTES], out[SLOT_BYTES];
} *dma;
static volatile uint32_t *registers;
static uint32_t rx_next, tx_next;
static handle_t irq;

#define REG(offset) registers[(offset) / 4]

static void point_queue(uint32_t queue, uint64_t bus, uint32_t tail)
{
    REG(queue + QUEUE_BASE) = (uint32_t)bus;
    REG(queue + QUEUE_BASE + 4) = (uint32_t)(bus >> 32);
    REG(queue + QUEUE_BYTES) = sizeof dma->rx;
    REG(queue + QUEUE_HEAD) = 0;
    REG(queue + QUEUE_TAIL) = tail;
}

/* driver_dma() would take the memory from Linux's heap. */
static void create_rings(const struct driver *driver)
{
    struct os_memory memory;
    ASSERT(os_memory_create(sizeof *dma, MEMORY_DMA, &memory) == E_OK);
    const struct sys_result bus = os_control(driver->device, OP_DEVICE_DMA, memory.handle, 0, 0, 0);
    ASSERT(bus.err == E_OK);
    dma = memory.at;
    for (uint32_t i = 0; i < SLOTS; i++) {
        dma->rx[i].bus = bus.value + offsetof(struct dma, in[i]);
        dma->tx[i].bus = bus.value + offsetof(struct dma, out);
    }
    point_queue(RX_QUEUE, bus.value, SLOTS - 1);
    point_queue(TX_QUEUE, bus.value + sizeof dma->rx, 0);
}

void carrier_start(struct driver *driver, uint32_t notification, uint8_t mac_out[ETH_ALEN])
{
    struct os_memory memory;
    ASSERT(driver_bar(driver, 0, &memory) == E_OK);
    registers = memory.at;
    REG(CTRL) = CTRL_RESET;
    REG(RCTL) = REG(TCTL) = 0; /* QEMU 7.2 keeps these through a reset */
    const uint32_t address[] = {REG(ADDRESS), REG(ADDRESS + 4)};
    memcpy(mac_out, address, ETH_ALEN);
    create_rings(driver);
    ASSERT(driver_enable(driver) == E_OK);
    const struct sys_result routed = os_control(driver->device, OP_DEVICE_IRQ_KIND, 0, os_budget(), IRQ_KIND_MSI, 0);
    irq = (handle_t)routed.value;
    ASSERT(routed.err == E_OK && os_control(irq, OP_IRQ_BIND, notification, DRIVER_IRQ_BIT(0), 0, 0).err == E_OK);
    REG(IMS) = CAUSE_LINK | CAUSE_RECEIVED;
    REG(TCTL) = TCTL_ON_WITH_PADDING;
    REG(RCTL) = RCTL_ALL_FRAMES_IN_16K;
}

bool carrier_has_link(void)
{
    return REG(STATUS) & STATUS_LINK;
}

/* QEMU sends during the write to the tail, so one buffer is enough. */
void carrier_send(const void *frame, uint32_t bytes)
{
    ASSERT(bytes <= NETDEV_FRAME_BYTES(NETDEV_MTU_MAX));
    memcpy(dma->out, frame, bytes);
    dma->tx[tx_next].bytes = (uint16_t)bytes;
    dma->tx[tx_next].command = END_WITH_CRC;
    __atomic_signal_fence(__ATOMIC_RELEASE);
    REG(TX_QUEUE + QUEUE_TAIL) = tx_next = (tx_next + 1) % SLOTS;
}

void carrier_receive(void)
{
    os_control(irq, OP_IRQ_ACK, 0, 0, 0, 0);
    REG(ICR) = UINT32_MAX;
    for (uint32_t n = 0; n < SLOTS && (dma->rx[rx_next].status & DONE); n++) {
        function_receive(dma->in[rx_next], dma->rx[rx_next].bytes);
        dma->rx[rx_next].status = 0;
        REG(RX_QUEUE + QUEUE_TAIL) = rx_next;
        rx_next = (rx_next + 1) % SLOTS;
    }
}
