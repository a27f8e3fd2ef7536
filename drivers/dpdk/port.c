/* One DPDK port as a netdev: one queue each way, and a copy between DPDK's buffers and the client's rings.
 *
 * The port is polled, with a pause that doubles while nothing arrives. A receive interrupt ends the pause early. Once
 * interrupts are seen to announce the frames, only a slow tick remains; if they stop doing so, polling resumes.
 * A driver written for polling may limit its device's interrupts: e1000 allows 60 a second. So from a long run of
 * frames until the next quiet moment, the port is also polled unless interrupts follow each other closely. */
#include "adapter.h"
#include "offloads.h"

#include <driver/ethernet.h>
#include <driver/netdev.h>
#include <driver/receive_ring.h>
#include <ethdev_driver.h>
#include <os/log.h>
#include <os/setting.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <rte_alarm.h>
#include <rte_timer.h>

#define BIT_MORE (1ull << 49) /* frames are left in the receive queue */
#define BIT_LINK (1ull << 50)

#define PAUSE_MIN_NS  (100 * NS_PER_US)
#define PAUSE_MAX_NS  (8 * NS_PER_MS)
#define CLOSE_NS      (4 * NS_PER_MS)
#define TICK_NS       (250 * NS_PER_MS)
#define SEND_STALL_NS (5000 * NS_PER_MS)

enum {
    PORT = 0,
    QUEUE = 0,
    RX_AT_ONCE = 256,
    RAM_BYTES_FOR_AN_ENTRY = 256 << 10, /* so that the buffers of a fast NIC do not crowd a small node */
    TX_ENTRIES = 256,
    BURST = 32,
    JUMBO_BUFFER_BYTES = 9216 + RTE_PKTMBUF_HEADROOM,
    LINK_CHECK_US = 1000000,
    BUSY_FRAMES = 8,    /* sent or received at once */
    UNANNOUNCED_MAX = 3 /* receptions in a row without an interrupt, after which the port is polled */
};

static struct {
    struct netdev_hardware hardware;
    struct rte_mempool *pool;
    struct rte_mbuf *room, *unsent[BURST], *arrived[BURST];
    struct dpdk_offloads offloads;
    uint16_t unsent_count, unsent_buffers, arrived_count, delivered, rx_entries, tx_entries;
    uint32_t mtu, vlan;
    bool has_interrupts, filters_vlans, busy, close_interrupts;
    uint32_t unannounced;
    uint64_t pause_ns, timer_ns, stalled_ns, interrupt_ns;
} port = {.tx_entries = TX_ENTRIES, .pause_ns = PAUSE_MIN_NS};

__attribute__((weak)) struct dpdk_quirks dpdk_quirks;

static void check(int result, const char *step)
{
    if (result >= 0)
        return;
    char reason[128];
    snprintf(reason, sizeof reason, "cannot %s: %s", step, rte_strerror(-result));
    driver_restart(dpdk_driver, reason);
}

/* A timer that is due earlier stays. */
static void set_timer(void)
{
    bool polled = (port.busy && !port.close_interrupts) || port.unannounced >= UNANNOUNCED_MAX || port.unsent_count > 0;
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), due = now + (polled ? port.pause_ns : TICK_NS);
    if (port.timer_ns > now && port.timer_ns <= due)
        return;
    port.timer_ns = due;
    os_control(dpdk_driver->notification, OP_NOTIFICATION_TIMER, due, DRIVER_TIMER_BIT, 0, 0);
}

/* Gives the driver as many of the unsent frames as it takes. Without link, the others are dropped. */
static void transmit(void)
{
    if (port.unsent_count == 0)
        return;
    uint16_t taken = rte_eth_tx_burst(PORT, QUEUE, port.unsent, port.unsent_count);
    if (!port.hardware.link_up) {
        rte_pktmbuf_free_bulk(port.unsent + taken, port.unsent_count - taken);
        taken = port.unsent_count;
    }
    port.unsent_count -= taken;
    port.unsent_buffers = 0;
    for (uint16_t i = 0; i < port.unsent_count; i++) {
        port.unsent[i] = port.unsent[taken + i];
        port.unsent_buffers += port.unsent[i]->nb_segs;
    }
    if (taken > 0)
        port.stalled_ns = 0;
    else if (port.stalled_ns == 0)
        port.stalled_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    else if (os_clock(CLOCK_ID_MONOTONIC_NS) - port.stalled_ns > SEND_STALL_NS)
        driver_restart(dpdk_driver, "the transmit queue has stalled");
}

static bool make_space(void)
{
    if (port.unsent_buffers >= BURST)
        transmit();
    return port.unsent_buffers < BURST;
}

static struct rte_mbuf *allocate(void)
{
    struct rte_mbuf *buffer = rte_pktmbuf_alloc(port.pool);
    if (!buffer)
        driver_restart(dpdk_driver, "the driver holds more buffers than its queues have entries");
    return buffer;
}

static void add_unsent(struct rte_mbuf *frame)
{
    port.unsent[port.unsent_count++] = frame;
    port.unsent_buffers += frame->nb_segs;
}

static void *send_room(void *context)
{
    if (!make_space())
        return NULL;
    if (!port.room)
        port.room = allocate();
    return rte_pktmbuf_mtod(port.room, void *);
}

static void send_frame(void *context, uint32_t bytes)
{
    rte_pktmbuf_append(port.room, (uint16_t)ethernet_pad(rte_pktmbuf_mtod(port.room, uint8_t *), bytes));
    add_unsent(port.room);
    port.room = NULL;
}

static err_t send_tcp(void *context, const struct netdev_tcp *tcp, const struct netdev_source *source)
{
    if (!make_space())
        return E_FULL;
    struct rte_mbuf *frame = dpdk_offloaded_frame(&rte_eth_devices[PORT], tcp, source, allocate);
    if (frame)
        add_unsent(frame);
    return frame ? E_OK : E_NOT_SUPPORTED;
}

static void send_end(void *context)
{
    port.busy |= port.unsent_buffers >= BUSY_FRAMES;
    transmit();
    port.pause_ns = PAUSE_MIN_NS; /* an answer is likely */
    set_timer();
}

/* False if the client has no space for all frames of the last burst. */
static bool deliver(void)
{
    while (port.delivered < port.arrived_count && netdev_can_receive()) {
        struct rte_mbuf *frame = port.arrived[port.delivered++], *part = frame;
        if (port.offloads.rx && dpdk_is_verified(frame))
            netdev_received_sum((struct netdev_sum){.state = NETDEV_SUM_VERIFIED});
        for (; part->next; part = part->next)
            netdev_received_part(rte_pktmbuf_mtod(part, void *), part->data_len);
        netdev_received(rte_pktmbuf_mtod(part, void *), part->data_len);
    }
    if (port.delivered < port.arrived_count)
        return false;
    rte_pktmbuf_free_bulk(port.arrived, port.arrived_count);
    port.delivered = port.arrived_count = 0;
    return true;
}

/* Ends with an empty queue and the interrupt armed before that was seen, or before BIT_MORE or NETDEV_BIT_RESUME. */
static uint32_t receive(void)
{
    bool armed = false;
    for (uint32_t total = 0;;) {
        if (!deliver())
            return total;
        const uint32_t count = port.arrived_count = rte_eth_rx_burst(PORT, QUEUE, port.arrived, BURST);
        total += count;
        if (total >= RX_AT_ONCE) {
            os_signal(dpdk_driver->notification, BIT_MORE);
            return total;
        }
        if (count == 0 && (armed || !port.has_interrupts))
            return total;
        armed = count == 0;
        if (armed && rte_eth_dev_rx_intr_enable(PORT, QUEUE) != 0)
            port.has_interrupts = false;
    }
}

static bool has_link(void)
{
    struct rte_eth_link link;
    rte_eth_linkstatus_get(&rte_eth_devices[PORT], &link);
    return link.link_status == RTE_ETH_LINK_UP;
}

static void note_announcement(void)
{
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
    port.close_interrupts = now - port.interrupt_ns < CLOSE_NS;
    port.interrupt_ns = now;
    port.unannounced = 0;
}

static void interrupt(void *context, uint64_t bits)
{
    if ((bits & BIT_LINK) && has_link() != port.hardware.link_up)
        netdev_carrier(!port.hardware.link_up);
    transmit();
    uint32_t received = receive();
    if (bits & DRIVER_IRQ_BIT(RECEIVE_VECTOR))
        note_announcement();
    else if (received && (bits & DRIVER_TIMER_BIT) && port.unannounced < UNANNOUNCED_MAX)
        port.unannounced++;
    port.pause_ns = received ? PAUSE_MIN_NS : RTE_MIN(2 * port.pause_ns, PAUSE_MAX_NS);
    port.busy = received >= BUSY_FRAMES || (port.busy && port.pause_ns < PAUSE_MAX_NS);
    if (bits & DRIVER_TIMER_BIT) {
        port.timer_ns = 0;
        rte_timer_manage();
    }
    set_timer();
}

/* In the control thread. Not every driver reports link changes, and none does in every interrupt mode. */
static void check_link(void *unused)
{
    struct rte_eth_dev *device = &rte_eth_devices[PORT];
    if (dpdk_quirks.was_reset && dpdk_quirks.was_reset())
        driver_restart(dpdk_driver, "the NIC was reset");
    device->dev_ops->link_update(device, 0);
    os_signal(dpdk_driver->notification, BIT_LINK);
    check(rte_eal_alarm_set(LINK_CHECK_US, check_link, NULL), "set an alarm");
}

/* In either thread. A new process is the only recovery. */
static int handle_event(uint16_t id, enum rte_eth_event_type event, void *unused, void *detail)
{
    if (event == RTE_ETH_EVENT_INTR_LSC)
        os_signal(dpdk_driver->notification, BIT_LINK);
    else if (event == RTE_ETH_EVENT_INTR_RESET || event == RTE_ETH_EVENT_INTR_RMV ||
             event == RTE_ETH_EVENT_ERR_RECOVERING || event == RTE_ETH_EVENT_RECOVERY_FAILED)
        driver_restart(dpdk_driver, "the driver reports a device failure");
    return 0;
}

static void configure_device(void)
{
    const struct rte_eth_dev *device = &rte_eth_devices[PORT];
    bool msix = rte_intr_cap_multiple(device->intr_handle);
    port.has_interrupts = (!msix || dpdk_driver->info.irqs > RECEIVE_VECTOR) && device->dev_ops->rx_queue_intr_enable;
    struct rte_eth_conf conf = {
        .rxmode = {.mtu = port.mtu, .offloads = port.offloads.rx | (port.vlan ? RTE_ETH_RX_OFFLOAD_VLAN_FILTER : 0)},
        .txmode = {.offloads = port.offloads.tx},
        .intr_conf = {.lsc = (device->data->dev_flags & RTE_ETH_DEV_INTR_LSC) != 0, .rxq = port.has_interrupts}};
    int result = rte_eth_dev_configure(PORT, 1, 1, &conf);
    if (result < 0 && port.has_interrupts && !msix) { /* not every driver can share its one interrupt */
        conf.intr_conf.rxq = port.has_interrupts = false;
        result = rte_eth_dev_configure(PORT, 1, 1, &conf);
    }
    check(result, "configure the port");
}

/* There are two sizes of buffer, and a pool is never freed: a stopped driver may still hold some of it. */
static struct rte_mempool *pool_for(uint32_t mtu)
{
    uint32_t count = 2u * port.rx_entries + port.tx_entries + 4 * BURST; /* vmxnet3 fills two receive rings */
    bool jumbo = mtu > NETDEV_MTU_DEFAULT;
    const char *name = jumbo ? "jumbo" : "standard";
    struct rte_mempool *pool = rte_mempool_lookup(name);
    if (!pool)
        pool = rte_pktmbuf_pool_create(name, count, 0, 0, jumbo ? JUMBO_BUFFER_BYTES : RTE_MBUF_DEFAULT_BUF_SIZE, 0);
    return pool;
}

/* IPv6 needs multicast. A driver without a multicast filter (ena, gve) passes what its network delivers. */
static void set_filters(void)
{
    int result = rte_eth_allmulticast_enable(PORT);
    if (result != 0 && result != -ENOTSUP)
        os_log_error("%s: cannot receive multicast: %s", dpdk_driver->name, rte_strerror(-result));
    if (port.vlan)
        check(rte_eth_dev_vlan_filter(PORT, (uint16_t)port.vlan, 1), "accept the VLAN");
}

/* ena tells its device the MTU only on this call. Blocks. */
static void announce_mtu(void)
{
    int result = port.mtu > NETDEV_MTU_DEFAULT ? rte_eth_dev_set_mtu(PORT, (uint16_t)port.mtu) : 0;
    if (result != 0 && result != -ENOTSUP)
        os_log_error("%s: cannot set the MTU to %u: %s", dpdk_driver->name, port.mtu, rte_strerror(-result));
}

/* Blocks. */
static void start(void)
{
    configure_device();
    check(rte_eth_rx_queue_setup(PORT, QUEUE, port.rx_entries, 0, NULL, port.pool), "set up the receive queue");
    check(rte_eth_tx_queue_setup(PORT, QUEUE, port.tx_entries, 0, NULL), "set up the transmit queue");
    announce_mtu();
    check(rte_eth_dev_start(PORT), "start the port");
    set_filters();
    check(rte_eal_alarm_set(1, check_link, NULL), "set an alarm");
    port.unannounced = UNANNOUNCED_MAX;
    set_timer();
}

/* Blocks. */
static void stop(void)
{
    rte_eal_alarm_cancel(check_link, NULL);
    rte_pktmbuf_free_bulk(port.unsent, port.unsent_count);
    rte_pktmbuf_free(port.room);
    port.unsent_count = port.unsent_buffers = 0;
    port.room = NULL;
    port.stalled_ns = 0;
    check(rte_eth_dev_stop(PORT), "stop the port");
}

/* Blocks. Restarting the port can drop the link, so the MTU is never lowered. A NIC without a VLAN filter passes all
 * tags. */
static err_t configure(void *context, uint32_t mtu, uint32_t vlan)
{
    mtu = RTE_MAX(mtu, port.mtu);
    vlan = port.filters_vlans ? vlan : 0;
    if (mtu == port.mtu && vlan == port.vlan)
        return E_OK;
    struct rte_mempool *pool = pool_for(mtu);
    if (!pool)
        return E_NO_MEMORY;
    stop();
    port.pool = pool;
    port.mtu = mtu;
    port.vlan = vlan;
    start();
    return E_OK;
}

/* `speeds` has a bit for each speed, in rising order. A NIC that names none counts as having 10 Gbit/s. */
static uint16_t receive_entries(uint32_t speeds)
{
    struct system_info system = {0};
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0);
    uint32_t entries = RECEIVE_RING_MAX;
    if (speeds < RTE_ETH_LINK_SPEED_20G)
        entries = receive_ring_entries(RTE_ETH_SPEED_NUM_10G);
    if (speeds && speeds < RTE_ETH_LINK_SPEED_5G)
        entries =
            receive_ring_entries(speeds & RTE_ETH_LINK_SPEED_2_5G ? RTE_ETH_SPEED_NUM_2_5G : RTE_ETH_SPEED_NUM_1G);
    while (entries > RECEIVE_RING_MIN && entries > system.usable_bytes / RAM_BYTES_FOR_AN_ENTRY)
        entries /= 2;
    return (uint16_t)entries;
}

/* A driver that cannot spread a frame over several buffers (gve) does not use large ones either. */
static void describe(void)
{
    struct rte_eth_dev_info info;
    struct rte_ether_addr mac;
    check(rte_eth_dev_info_get(PORT, &info), "describe the port");
    port.rx_entries = receive_entries(info.speed_capa);
    check(rte_eth_dev_adjust_nb_rx_tx_desc(PORT, &port.rx_entries, &port.tx_entries), "size the queues");
    check(rte_eth_macaddr_get(PORT, &mac), "read the MAC address");
    uint32_t most = info.rx_offload_capa & RTE_ETH_RX_OFFLOAD_SCATTER ? NETDEV_MTU_MAX : NETDEV_MTU_DEFAULT;
    most = RTE_MIN(most, info.max_mtu);
    port.mtu = RTE_MIN(most, rte_eth_devices[PORT].data->mtu);
    port.filters_vlans = info.rx_offload_capa & RTE_ETH_RX_OFFLOAD_VLAN_FILTER;
    port.offloads = dpdk_offloads_of(&info);
    port.hardware = (struct netdev_hardware){.mtu = port.mtu,
                                             .mtu_max = most,
                                             .send_room = send_room,
                                             .send = send_frame,
                                             .send_tcp = send_tcp,
                                             .offloads = {port.offloads.netdev, port.offloads.netdev},
                                             .send_end = send_end,
                                             .interrupt = interrupt,
                                             .configure = configure};
    memcpy(&port.hardware.mac, &mac, sizeof mac);
}

static uint32_t setting_number(const char *key)
{
    return os_setting(key) ? (uint32_t)strtoul(os_setting(key), NULL, 10) : 0;
}

/* Starts with what the network server will ask for, so that `configure` need not restart the port. */
static void anticipate_configuration(void)
{
    uint32_t mtu = setting_number("mtu");
    if (!mtu && dpdk_quirks.starts_with_jumbo_frames)
        mtu = NETDEV_MTU_MAX;
    mtu = RTE_MIN(mtu, port.hardware.mtu_max);
    port.mtu = RTE_MAX(port.mtu, mtu);
    port.vlan = port.filters_vlans ? setting_number("vlan") : 0;
}

err_t dpdk_port_run(void)
{
    if (dpdk_quirks.probed)
        dpdk_quirks.probed(&rte_eth_devices[PORT]);
    describe();
    anticipate_configuration();
    for (enum rte_eth_event_type event = RTE_ETH_EVENT_INTR_LSC; event < RTE_ETH_EVENT_MAX; event++)
        check(rte_eth_dev_callback_register(PORT, event, handle_event, NULL), "register for events");
    port.pool = pool_for(port.mtu);
    if (!port.pool)
        return E_NO_MEMORY;
    start();
    port.hardware.link_up = has_link();
    return netdev_run(dpdk_driver, &port.hardware);
}
