/* The driver of a virtio network card: one receive and one transmit queue, a vector each; and one for commands. */
#include <driver/frame_buffers.h>
#include <driver/virtio.h>
#include <os/log.h>

#include <string.h>

#define F_MTU          (1ull << 3)
#define F_MAC          (1ull << 5)
#define F_MERGE        (1ull << 15)
#define F_STATUS       (1ull << 16)
#define F_CONTROL      (1ull << 17)
#define F_CONTROL_RX   (1ull << 18)
#define F_CONTROL_BOTH (F_CONTROL | F_CONTROL_RX)

enum { RX = 0, TX = 1, CONTROL = 2, CONFIG_VECTOR = 2 };
enum { CLASS_RX = 0, RX_ALL = 0, RX_ALL_MULTICAST = 1 };
enum { ENTRIES = 128, HEADER_BYTES = 12, BUFFER_COUNT_AT = 10 /* the short header ends before this field */ };
enum { CONFIG_MAC = 0, CONFIG_STATUS = 6, CONFIG_MTU = 10, STATUS_LINK_UP = 1, MTU_LEAST = 576 };

struct buffers {
    struct os_memory memory;
    uint64_t bus;
};

struct command {
    uint8_t class, what, on;
    uint8_t done; /* the device writes it */
};

static struct virtio virtio;
static struct buffers commands;
static struct frame_buffers rx, tx;
static uintptr_t tx_free[ENTRIES]; /* a stack of buffer numbers, which are also the queues' cookies */
static uint32_t tx_free_count;
static uint32_t header_bytes;
static uint32_t parts_left; /* buffers of the arriving frame that are still to come */

static uint64_t bus_of(const struct buffers *b, const void *at)
{
    return b->bus + (uint64_t)((const uint8_t *)at - (const uint8_t *)b->memory.at);
}

/* A legacy device may need the header in a descriptor of its own. */
static uint32_t pieces_of(uint32_t queue)
{
    return virtio.features & (VIRTIO_F_VERSION_1 | VIRTIO_F_ANY_LAYOUT | (queue == RX ? F_MERGE : 0)) ? 1 : 2;
}

static void add_buffer(uint32_t queue, const struct frame_buffers *buffers, uintptr_t n, uint32_t bytes)
{
    const uint64_t bus = frame_buffer_bus(buffers, (uint32_t)n);
    const uint32_t count = pieces_of(queue);
    const struct virtqueue_piece pieces[] = {{bus, count == 1 ? bytes : header_bytes, queue == RX},
                                             {bus + header_bytes, bytes - header_bytes, queue == RX}};
    virtqueue_add(&virtio.queues[queue], pieces, count, (void *)n);
}

static void post_receive(uintptr_t n)
{
    add_buffer(RX, &rx, n, rx.each_bytes);
}

/* Only a frame's first buffer has a header. */
static void take_buffer(const uint8_t *data, uint32_t bytes)
{
    if (parts_left == 0) {
        if (bytes < header_bytes)
            return;
        uint16_t count = 1;
        if (virtio.features & F_MERGE)
            memcpy(&count, data + BUFFER_COUNT_AT, sizeof count);
        parts_left = count ? count : 1;
        data += header_bytes;
        bytes -= header_bytes;
    }
    if (--parts_left > 0)
        netdev_received_part(data, bytes);
    else
        netdev_received(data, bytes);
}

static bool broken(err_t err)
{
    if (err == E_BAD_MESSAGE)
        os_log("virtio_net: the device corrupted its queue");
    return err == E_BAD_MESSAGE;
}

static void receive(void)
{
    uint32_t length;
    void *cookie;
    err_t err;
    bool any = false;
    while ((err = virtqueue_take(&virtio.queues[RX], &cookie, &length)) == E_OK) {
        take_buffer(frame_buffer(&rx, (uint32_t)(uintptr_t)cookie), length);
        post_receive((uintptr_t)cookie);
        any = true;
    }
    if (any)
        virtio_notify(&virtio, RX);
    if (broken(err))
        netdev_carrier(false);
}

/* Sent buffers are taken back when room is wanted, so a sent frame needs no interrupt unless the sender waits. */
static void reclaim(void)
{
    uint32_t length;
    void *cookie;
    while (virtqueue_take(&virtio.queues[TX], &cookie, &length) == E_OK)
        tx_free[tx_free_count++] = (uintptr_t)cookie;
}

static void *send_room(void *context)
{
    if (tx_free_count == 0)
        reclaim();
    if (tx_free_count == 0) {
        virtqueue_interrupts(&virtio.queues[TX], true);
        reclaim();
    }
    return tx_free_count > 0 ? frame_buffer(&tx, (uint32_t)tx_free[tx_free_count - 1]) + header_bytes : NULL;
}

static void send(void *context, uint32_t bytes)
{
    const uintptr_t n = tx_free[--tx_free_count];
    memset(frame_buffer(&tx, (uint32_t)n), 0, header_bytes);
    add_buffer(TX, &tx, n, header_bytes + bytes);
}

static void send_end(void *context)
{
    virtio_notify(&virtio, TX);
}

static bool link_state(void)
{
    uint16_t status = STATUS_LINK_UP;
    if (virtio.features & F_STATUS)
        virtio_config(&virtio, CONFIG_STATUS, &status, sizeof status);
    return status & STATUS_LINK_UP;
}

static void interrupt(void *context, uint64_t bits)
{
    if (bits & DRIVER_IRQ_BIT(RX))
        receive();
    if (bits & DRIVER_IRQ_BIT(TX)) {
        virtqueue_interrupts(&virtio.queues[TX], false);
        reclaim();
    }
    if (bits & DRIVER_IRQ_BIT(CONFIG_VECTOR))
        netdev_carrier(link_state());
}

static void command(uint32_t n, uint8_t what, bool on)
{
    struct command *c = (struct command *)commands.memory.at + n;
    *c = (struct command){CLASS_RX, what, on, 0};
    struct virtqueue_piece pieces[] = {{bus_of(&commands, c), offsetof(struct command, on), false},
                                       {bus_of(&commands, &c->on), 1, false},
                                       {bus_of(&commands, &c->done), 1, true}};
    virtqueue_add(&virtio.queues[CONTROL], pieces, 3, c);
}

/* A card gives all that its wire carries until it is told otherwise, and where that is shared most is for others. What
 * comes of it is not waited for: frames for others are dropped further up as well. */
static void receive_own_only(void)
{
    if ((virtio.features & F_CONTROL_BOTH) != F_CONTROL_BOTH)
        return;
    command(0, RX_ALL_MULTICAST, true);
    command(1, RX_ALL, false);
    virtio_notify(&virtio, CONTROL);
}

static err_t start_control(struct driver *driver)
{
    if ((virtio.features & F_CONTROL_BOTH) != F_CONTROL_BOTH)
        return E_OK;
    err_t err = virtio_queue(&virtio, CONTROL, ENTRIES, VIRTIO_NO_VECTOR);
    return err == E_OK ? driver_dma(driver, 4096, &commands.memory, &commands.bus) : err;
}

static err_t start_queues(struct driver *driver, uint32_t mtu)
{
    err_t err = virtio_queue(&virtio, RX, ENTRIES, RX);
    if (err == E_OK)
        err = virtio_queue(&virtio, TX, ENTRIES, TX);
    if (err == E_OK)
        err = virtio_config_interrupt(&virtio, CONFIG_VECTOR);
    if (err == E_OK)
        err = frame_buffers_fit(&rx, driver, ENTRIES, virtio.features & F_MERGE ? NETDEV_MTU_DEFAULT : mtu);
    if (err == E_OK)
        err = frame_buffers_fit(&tx, driver, ENTRIES, mtu);
    return err;
}

/* A device that names an MTU takes no more. */
static void read_mtu(struct netdev_hardware *hardware)
{
    uint16_t mtu = 0;
    if (virtio.features & F_MTU)
        virtio_config(&virtio, CONFIG_MTU, &mtu, sizeof mtu);
    if (mtu >= MTU_LEAST)
        hardware->mtu = mtu < NETDEV_MTU_MAX ? mtu : NETDEV_MTU_MAX;
    else if (virtio.features & F_MERGE)
        hardware->mtu_max = NETDEV_MTU_MAX;
}

static err_t configure(void *context, uint32_t mtu, uint32_t vlan)
{
    return frame_buffers_fit(&tx, virtio.driver, ENTRIES, mtu);
}

static uint32_t buffers_of(uint32_t queue)
{
    const uint32_t most = virtio.queues[queue].free_count / pieces_of(queue);
    return most < ENTRIES ? most : ENTRIES;
}

static err_t start(struct driver *driver, struct netdev_hardware *hardware)
{
    err_t err = virtio_open(&virtio, driver, F_MTU | F_MERGE | F_STATUS | F_CONTROL_BOTH | VIRTIO_F_ANY_LAYOUT, F_MAC);
    if (err != E_OK)
        return err;
    header_bytes = virtio.features & (VIRTIO_F_VERSION_1 | F_MERGE) ? HEADER_BYTES : BUFFER_COUNT_AT;
    read_mtu(hardware);
    err = start_queues(driver, hardware->mtu);
    if (err == E_OK)
        err = start_control(driver);
    if (err != E_OK)
        return err;
    for (uint32_t n = buffers_of(RX); n-- > 0;)
        post_receive(n);
    for (uint32_t n = buffers_of(TX); n-- > 0;)
        tx_free[tx_free_count++] = n;
    virtqueue_interrupts(&virtio.queues[TX], false);
    err = virtio_start(&virtio);
    if (err != E_OK)
        return err;
    virtio_notify(&virtio, RX);
    receive_own_only();
    virtio_config(&virtio, CONFIG_MAC, &hardware->mac, 6);
    hardware->link_up = link_state();
    return E_OK;
}

const char driver_name[] = "virtio_net";

err_t driver_main(struct driver *driver)
{
    static struct netdev_hardware hardware = {.mtu = NETDEV_MTU_DEFAULT,
                                              .configure = configure,
                                              .send_room = send_room,
                                              .send = send,
                                              .send_end = send_end,
                                              .interrupt = interrupt};
    err_t err = start(driver, &hardware);
    return err == E_OK ? netdev_run(driver, &hardware) : err;
}
