/* VMware's vmxnet3: one queue each way. A ring entry is valid when its generation bit matches the ring's lap. */
#include "layout.h"

#include <driver/ethernet.h>
#include <driver/frame_buffers.h>
#include <driver/registers.h>
#include <driver/send_queue.h>
#include <string.h>

enum { RX_ENTRIES = 256, TX_ENTRIES = SEND_QUEUE_ENTRIES, TX_DATA_BYTES = 128 };

/* Rings are aligned to 512 bytes. The device requires `rx_bodies` and `tx_data`, which stay empty. */
static struct dma {
    uint8_t tx_data[TX_ENTRIES][TX_DATA_BYTES];
    volatile struct descriptor rx[RX_ENTRIES], rx_bodies[RX_ENTRIES], tx[TX_ENTRIES];
    volatile struct completion rx_done[2 * RX_ENTRIES], tx_done[TX_ENTRIES];
    struct queue tx_queue, rx_queue;
    struct shared shared;
} *dma;
static uint64_t dma_bus;
static struct frame_buffers rx_buffers, tx_buffers;

static struct driver *self;
static struct registers doorbells, control;
static uint32_t posted, received; /* running counts */
static struct send_queue tx;
static uint32_t rx_mode = RX_UNICAST | RX_BROADCAST | RX_ALL_MULTICAST;

#define BUS(member) (dma_bus + offsetof(struct dma, member))

static uint32_t generation(uint32_t count, uint32_t entries)
{
    return 1 - count / entries % 2;
}

static uint32_t command(uint32_t code)
{
    reg_write(&control, COMMAND, code);
    return reg_read(&control, COMMAND);
}

static void post_receive(void)
{
    uint32_t i = posted % RX_ENTRIES;
    dma->rx[i].address = frame_buffer_bus(&rx_buffers, i);
    __atomic_store_n(&dma->rx[i].length, rx_buffers.each_bytes | generation(posted++, RX_ENTRIES) << GENERATION_SHIFT,
                     __ATOMIC_RELEASE);
}

static bool receive_one(void)
{
    volatile struct completion *done = &dma->rx_done[received % (2 * RX_ENTRIES)];
    if (__atomic_load_n(&done->flags, __ATOMIC_ACQUIRE) >> GENERATION_SHIFT != generation(received, 2 * RX_ENTRIES))
        return false;
    uint32_t index = done->index, length = done->length, i = index & INDEX_MASK;
    if (i >= RX_ENTRIES || (length & LENGTH_MASK) > rx_buffers.each_bytes)
        driver_restart(self, "the device corrupted its receive ring");
    if ((index & RX_WHOLE_FRAME) == RX_WHOLE_FRAME && !(length & RX_ERROR))
        netdev_received(frame_buffer(&rx_buffers, i), length & LENGTH_MASK);
    received++;
    while (posted % RX_ENTRIES != i) /* the device may have skipped descriptors */
        post_receive();
    return true;
}

static void *send_room(void *context)
{
    while (tx.sent != tx.queued &&
           dma->tx_done[tx.sent % TX_ENTRIES].flags >> GENERATION_SHIFT == generation(tx.sent, TX_ENTRIES))
        tx.sent++;
    return send_queue_has_space(&tx) ? frame_buffer(&tx_buffers, tx.queued % TX_ENTRIES) : NULL;
}

static void send(void *context, uint32_t bytes)
{
    uint32_t i = tx.queued % TX_ENTRIES;
    uint32_t length = ethernet_pad(frame_buffer(&tx_buffers, i), bytes) |
                      generation(send_queue_add(&tx, bytes), TX_ENTRIES) << TX_GENERATION_SHIFT;
    dma->tx[i].address = frame_buffer_bus(&tx_buffers, i);
    dma->tx[i].flags = TX_END | TX_REPORT;
    __atomic_store_n(&dma->tx[i].length, length, __ATOMIC_RELEASE);
}

static void send_end(void *context)
{
    reg_write(&doorbells, TX_PRODUCED, tx.queued % TX_ENTRIES);
}

static uint64_t lower_pin(void)
{
    (void)reg_read(&control, CAUSE);
    return 0;
}

static void handle_events(uint32_t events)
{
    reg_write(&control, EVENTS, events);
    if (events & EVENT_QUEUE_ERRORS)
        driver_restart(self, "the device stopped a queue");
    if (events & EVENT_LINK)
        netdev_carrier(command(COMMAND_GET_LINK) & 1);
}

/* The device masks its interrupt when it raises it. Whatever happens meanwhile raises it again on unmasking. */
static void interrupt(void *context, uint64_t bits)
{
    uint32_t count = 0, events = dma->shared.events;
    while (count < RX_ENTRIES && netdev_can_receive() && receive_one())
        count++;
    if (count > 0 && (dma->rx_queue.control & 0xff))
        reg_write(&doorbells, RX_PRODUCED, posted % RX_ENTRIES);
    if (events)
        handle_events(events);
    reg_write(&doorbells, INTERRUPT_MASK, 0);
}

static err_t reset(void)
{
    if (!(reg_read(&control, REVISION) & 1) || !(reg_read(&control, UPT_REVISION) & 1))
        return E_NOT_SUPPORTED;
    reg_write(&control, REVISION, 1);
    reg_write(&control, UPT_REVISION, 1);
    reg_write(&control, COMMAND, COMMAND_QUIESCE);
    reg_write(&control, COMMAND, COMMAND_RESET);
    return driver_enable(self);
}

static void describe_rings(uint32_t mtu)
{
    memset(dma, 0, sizeof *dma);
    posted = received = tx.queued = tx.sent = 0;
    dma->tx_queue =
        (struct queue){.rings = {BUS(tx), BUS(tx_data), BUS(tx_done)}, .entries = {TX_ENTRIES, TX_ENTRIES, TX_ENTRIES}};
    dma->rx_queue = (struct queue){.rings = {BUS(rx), BUS(rx_bodies), BUS(rx_done)},
                                   .entries = {RX_ENTRIES, RX_ENTRIES, 2 * RX_ENTRIES}};
    dma->shared = (struct shared){.magic = SHARED_MAGIC,
                                  .driver_version = 1,
                                  .guest = GUEST_64_BIT,
                                  .revision = 1,
                                  .upt_revision = 1,
                                  .queues = BUS(tx_queue),
                                  .queues_bytes = 2 * sizeof(struct queue),
                                  .mtu = mtu,
                                  .rx_pieces_max = 1,
                                  .tx_queue_count = 1,
                                  .rx_queue_count = 1,
                                  .auto_mask = 1,
                                  .interrupt_count = 1,
                                  .rx_mode = rx_mode};
    memset(dma->shared.vlans, 0xff, sizeof dma->shared.vlans); /* the network server filters them */
    while (posted < RX_ENTRIES - 1)
        post_receive();
}

static err_t make_rings(void)
{
    struct os_memory memory;
    err_t err = driver_dma(self, sizeof *dma, &memory, &dma_bus);
    if (err != E_OK)
        return err;
    dma = memory.at;
    err = frame_buffers_fit(&rx_buffers, self, RX_ENTRIES, NETDEV_MTU_DEFAULT);
    if (err != E_OK)
        return err;
    return frame_buffers_fit(&tx_buffers, self, TX_ENTRIES, NETDEV_MTU_DEFAULT);
}

static err_t activate(uint32_t mtu)
{
    describe_rings(mtu);
    reg_write(&control, SHARED_LOW, (uint32_t)BUS(shared));
    reg_write(&control, SHARED_HIGH, (uint32_t)(BUS(shared) >> 32));
    if (command(COMMAND_ACTIVATE) != 0)
        return E_IO;
    reg_write(&doorbells, RX_PRODUCED, posted);
    reg_write(&control, COMMAND, COMMAND_RX_MODE);
    reg_write(&doorbells, INTERRUPT_MASK, 0);
    return E_OK;
}

/* The device reads its MTU only when it is activated. Frames in flight are lost. */
static err_t configure(void *context, uint32_t mtu, uint32_t vlan)
{
    if (mtu <= dma->shared.mtu)
        return E_OK;
    err_t err = frame_buffers_fit(&tx_buffers, self, TX_ENTRIES, mtu);
    if (err == E_OK)
        err = frame_buffers_fit(&rx_buffers, self, RX_ENTRIES, mtu);
    if (err != E_OK)
        return err;
    if (reset() != E_OK || activate(mtu) != E_OK)
        driver_restart(self, "the device rejected a larger MTU");
    netdev_carrier(command(COMMAND_GET_LINK) & 1);
    return E_OK;
}

static err_t accept_all(void *context)
{
    rx_mode |= RX_ALL;
    dma->shared.rx_mode = rx_mode;
    reg_write(&control, COMMAND, COMMAND_RX_MODE);
    return E_OK;
}

static uint32_t speed_mbps(void *context)
{
    return command(COMMAND_GET_LINK) >> 16;
}

const char driver_name[] = "vmxnet3";

err_t driver_main(struct driver *driver)
{
    static struct netdev_hardware hardware = {.mtu = NETDEV_MTU_DEFAULT,
                                              .mtu_max = NETDEV_MTU_MAX,
                                              .configure = configure,
                                              .accept_all = accept_all,
                                              .speed_mbps = speed_mbps,
                                              .send_room = send_room,
                                              .send = send,
                                              .send_end = send_end,
                                              .interrupt = interrupt};
    self = driver;
    err_t err = registers_map(driver, 0, &doorbells);
    if (err == E_OK)
        err = registers_map(driver, 1, &control);
    if (err == E_OK)
        err = reset();
    if (err == E_OK)
        err = driver_irq(driver, 0);
    if (err == E_OK)
        err = make_rings();
    if (err == E_OK)
        err = activate(NETDEV_MTU_DEFAULT);
    if (err != E_OK)
        return err;
    driver->acknowledge = driver_uses_msix(driver) ? NULL : lower_pin;
    hardware.mac = reg_read(&control, MAC_LOW) | (uint64_t)(reg_read(&control, MAC_HIGH) & 0xffff) << 32;
    hardware.link_up = command(COMMAND_GET_LINK) & 1;
    return netdev_run(driver, &hardware);
}
