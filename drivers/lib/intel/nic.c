/* The descriptor rings of Intel NICs. Each descriptor has a fixed buffer; a jumbo frame arrives in several. */
#include <driver/ethernet.h>
#include <driver/frame_buffers.h>
#include <driver/intel_nic.h>
#include <driver/receive_ring.h>
#include <driver/send_queue.h>

enum {
    RX_GROUP = RECEIVE_RING_MIN, /* buffers that are contiguous in memory */
    TX_ENTRIES = SEND_QUEUE_ENTRIES,
    BUFFER_BYTES = FRAME_BUFFER_SMALL,
    QUEUE_ENABLE = 1 << 25,
    ENABLE_MS = 100,
    WATCHDOG_MS = 5000
};
enum { DONE = 1, END_OF_PACKET = 2, LEGACY_RX_ERRORS = 0x97 << 8 };
enum {
    TX_END = 1 << 24,
    TX_ADD_CRC = 1 << 25,
    TX_REPORT = 1 << 27,
    TX_ADVANCED_DATA = 1 << 29 | 3 << 20,
    TX_PAYLOAD_SHIFT = 14
};

#define ADDRESS_VALID (1u << 31)

/* Receive, legacy: `low` has the length and `high` the status. Receive, advanced: the other way round. Transmit: `low`
 * has the length and the command, `high` the status. */
struct descriptor {
    uint64_t address;
    uint32_t low, high;
};

static struct dma {
    volatile struct descriptor tx[TX_ENTRIES], rx[];
} *dma;
static uint64_t dma_bus;
static struct frame_buffers tx_buffers, rx_buffers[RECEIVE_RING_MAX / RX_GROUP];

static struct {
    struct driver *driver;
    const struct intel_family *family;
    struct registers regs;
    uint32_t rx_entries;
    uint32_t received, released; /* running counts; a buffer is released at the end of its frame */
    struct send_queue tx;
    uint32_t sent_at_watchdog;
    bool link_changed, watchdog_set;
} nic;

#define BUS(member) (dma_bus + offsetof(struct dma, member))

static void post_receive(uint32_t i)
{
    dma->rx[i] = (struct descriptor){.address = frame_buffer_bus(&rx_buffers[i / RX_GROUP], i % RX_GROUP)};
}

static bool receive_one(void)
{
    uint32_t i = nic.received % nic.rx_entries;
    bool advanced = nic.family->advanced;
    uint32_t status = advanced ? dma->rx[i].low : dma->rx[i].high;
    if (!(status & DONE) || !netdev_can_receive())
        return false;
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    uint32_t bytes = (advanced ? dma->rx[i].high : dma->rx[i].low) & 0xffff;
    if (bytes > BUFFER_BYTES)
        driver_restart(nic.driver, "the device corrupted its receive ring");
    const uint8_t *buffer = frame_buffer(&rx_buffers[i / RX_GROUP], i % RX_GROUP);
    if (!(status & END_OF_PACKET))
        netdev_received_part(buffer, bytes);
    else if (advanced || !(status & LEGACY_RX_ERRORS))
        netdev_received(buffer, bytes);
    else
        netdev_received_bad();
    post_receive(i);
    nic.received++;
    if (status & END_OF_PACKET)
        nic.released = nic.received;
    return true;
}

static void write_receive_tail(void)
{
    reg_write(&nic.regs, nic.family->rx_queue + QUEUE_TAIL, (nic.released - 1) % nic.rx_entries);
}

static void reclaim(void)
{
    while (nic.tx.sent != nic.tx.queued && (dma->tx[nic.tx.sent % TX_ENTRIES].high & DONE))
        nic.tx.sent++;
}

static void *send_room(void *context)
{
    reclaim();
    return send_queue_has_space(&nic.tx) ? frame_buffer(&tx_buffers, nic.tx.queued % TX_ENTRIES) : NULL;
}

static void send(void *context, uint32_t bytes)
{
    uint32_t i = send_queue_add(&nic.tx, bytes) % TX_ENTRIES;
    bytes = ethernet_pad(frame_buffer(&tx_buffers, i), bytes);
    struct descriptor d = {frame_buffer_bus(&tx_buffers, i), bytes | TX_END | TX_ADD_CRC | TX_REPORT, 0};
    if (nic.family->advanced) {
        d.low |= TX_ADVANCED_DATA;
        d.high = bytes << TX_PAYLOAD_SHIFT;
    }
    dma->tx[i] = d;
}

static void set_watchdog(void)
{
    if (nic.watchdog_set || nic.tx.sent == nic.tx.queued)
        return;
    nic.watchdog_set = true;
    nic.sent_at_watchdog = nic.tx.sent;
    driver_timer(nic.driver, WATCHDOG_MS);
}

static void check_transmitter(void)
{
    nic.watchdog_set = false;
    reclaim();
    if (!nic.family->link_up(&nic.regs))
        return;
    if (nic.tx.sent == nic.sent_at_watchdog)
        driver_restart(nic.driver, "the transmitter hangs");
    set_watchdog();
}

static void send_end(void *context)
{
    reg_write(&nic.regs, nic.family->tx_queue + QUEUE_TAIL, nic.tx.queued % TX_ENTRIES);
    set_watchdog();
}

static uint64_t acknowledge(void)
{
    nic.link_changed |= nic.family->acknowledge(&nic.regs);
    return 0;
}

static void interrupt(void *context, uint64_t bits)
{
    uint32_t count = 0;
    while (count < nic.rx_entries && receive_one())
        count++;
    if (count > 0)
        write_receive_tail();
    if (nic.link_changed) {
        nic.link_changed = false;
        netdev_carrier(nic.family->link_up(&nic.regs));
        set_watchdog();
    }
    if (bits & DRIVER_TIMER_BIT)
        check_transmitter();
}

static void point_queue(uint32_t queue, uint64_t bus, uint32_t bytes)
{
    reg_write64(&nic.regs, queue + QUEUE_BASE, bus);
    reg_write(&nic.regs, queue + QUEUE_BYTES, bytes);
    reg_write(&nic.regs, queue + QUEUE_HEAD, 0);
    reg_write(&nic.regs, queue + QUEUE_TAIL, 0);
}

bool intel_queue_enable(const struct registers *r, uint32_t queue)
{
    reg_set(r, queue + QUEUE_CONTROL, QUEUE_ENABLE);
    return reg_wait(r, queue + QUEUE_CONTROL, QUEUE_ENABLE, QUEUE_ENABLE, ENABLE_MS);
}

static err_t make_rings(void)
{
    struct os_memory memory;
    nic.rx_entries = receive_ring_entries(nic.family->is_ten_gigabit ? 10000 : 1000);
    const uint32_t rx_bytes = nic.rx_entries * sizeof *dma->rx;
    err_t err = driver_dma(nic.driver, sizeof *dma + rx_bytes, &memory, &dma_bus);
    for (uint32_t group = 0; err == E_OK && group < nic.rx_entries / RX_GROUP; group++)
        err = frame_buffers_fit(&rx_buffers[group], nic.driver, RX_GROUP, NETDEV_MTU_DEFAULT);
    if (err == E_OK)
        err = frame_buffers_fit(&tx_buffers, nic.driver, TX_ENTRIES, NETDEV_MTU_DEFAULT);
    if (err != E_OK)
        return err;
    dma = memory.at;
    for (uint32_t i = 0; i < nic.rx_entries; i++)
        post_receive(i);
    point_queue(nic.family->rx_queue, BUS(rx), rx_bytes);
    point_queue(nic.family->tx_queue, BUS(tx), sizeof dma->tx);
    return driver_enable(nic.driver);
}

/* A reset loads the first receive filter from the NIC's EEPROM. */
static uint64_t read_mac(void)
{
    uint32_t at = nic.family->address;
    uint64_t mac = reg_read(&nic.regs, at) | (uint64_t)(reg_read(&nic.regs, at + 4) & 0xffff) << 32;
    if (mac == 0 || (mac & 1))
        driver_restart(nic.driver, "the NIC has no valid MAC address");
    reg_set(&nic.regs, at + 4, ADDRESS_VALID);
    return mac;
}

static err_t configure(void *context, uint32_t mtu, uint32_t vlan)
{
    err_t err = frame_buffers_fit(&tx_buffers, nic.driver, TX_ENTRIES, mtu);
    if (err == E_OK && mtu > NETDEV_MTU_DEFAULT)
        nic.family->allow_jumbo_frames(&nic.regs);
    return err;
}

static err_t accept_all(void *context)
{
    nic.family->accept_all(&nic.regs);
    return E_OK;
}

static uint32_t speed_mbps(void *context)
{
    return nic.family->speed_mbps(&nic.regs);
}

err_t intel_nic_run(struct driver *driver, const struct intel_family *family)
{
    static struct netdev_hardware hardware = {.mtu = NETDEV_MTU_DEFAULT,
                                              .configure = configure,
                                              .accept_all = accept_all,
                                              .speed_mbps = speed_mbps,
                                              .send_room = send_room,
                                              .send = send,
                                              .send_end = send_end,
                                              .interrupt = interrupt};
    nic.driver = driver;
    nic.family = family;
    driver->acknowledge = acknowledge;
    err_t err = registers_map(driver, 0, &nic.regs);
    if (err == E_OK)
        err = family->reset(driver, &nic.regs);
    if (err == E_OK)
        err = make_rings();
    if (err == E_OK)
        err = driver_irq(driver, 0);
    if (err == E_OK)
        err = family->start(driver, &nic.regs);
    if (err != E_OK)
        return err;
    hardware.mtu_max = family->allow_jumbo_frames ? NETDEV_MTU_MAX : NETDEV_MTU_DEFAULT;
    hardware.mac = read_mac();
    hardware.link_up = family->link_up(&nic.regs);
    write_receive_tail();
    return netdev_run(driver, &hardware);
}
