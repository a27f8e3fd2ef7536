/* The driver of a virtio network card: one receive and one transmit queue, a vector each; and one for commands. */
#include <driver/frame_buffers.h>
#include <driver/virtio.h>
#include <os/log.h>

#define F_TX_SUM       (1ull << 0)
#define F_RX_SUM       (1ull << 1)
#define F_MTU          (1ull << 3)
#define F_MAC          (1ull << 5)
#define F_RX_LARGE     (3ull << 7)
#define F_TSO_IPV4     (1ull << 11)
#define F_TSO_IPV6     (1ull << 12)
#define F_MERGE        (1ull << 15)
#define F_STATUS       (1ull << 16)
#define F_CONTROL      (1ull << 17)
#define F_CONTROL_RX   (1ull << 18)
#define F_CONTROL_BOTH (F_CONTROL | F_CONTROL_RX)

enum { RX = 0, TX = 1, CONTROL = 2, CONFIG_VECTOR = 2 };
enum { CLASS_RX = 0, RX_ALL = 0, RX_ALL_MULTICAST = 1 };
enum { ENTRIES = 128, RX_ENTRIES = 256 };
enum { SUM_PARTIAL = 1, SUM_VERIFIED = 2, SEGMENT_IPV4 = 1, SEGMENT_IPV6 = 4, TCP_SUM_AT = 16 };
enum { CONFIG_MAC = 0, CONFIG_STATUS = 6, CONFIG_MTU = 10, STATUS_LINK_UP = 1, MTU_LEAST = 576 };

struct header {
    uint8_t flags, segmentation;
    uint16_t headers_bytes, segment_bytes, sum_start, sum_offset;
    uint16_t buffer_count; /* a legacy device without F_MERGE lacks this field */
};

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
static uint32_t tx_free_count, tx_queued_bytes;
static struct {
    uint32_t bytes, next; /* `next` is ENTRIES in a frame's last buffer */
} tx_queued[ENTRIES];
static uint32_t header_bytes;
static uint32_t parts_left; /* buffers of the arriving frame that are still to come */
static uint32_t parts[NETDEV_PARTS_MAX], part_count;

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

static void begin_frame(const struct header *header)
{
    parts_left = (virtio.features & F_MERGE) && header->buffer_count ? header->buffer_count : 1;
    if (parts_left > NETDEV_PARTS_MAX)
        driver_restart(virtio.driver, "the device spread a frame over too many buffers");
    if ((virtio.features & F_RX_SUM) && (header->flags & (SUM_PARTIAL | SUM_VERIFIED)))
        netdev_received_sum((struct netdev_sum){header->flags & SUM_PARTIAL ? NETDEV_SUM_PARTIAL : NETDEV_SUM_VERIFIED,
                                                header->sum_start, header->sum_offset});
}

/* Only a frame's first buffer has a header. */
static void take_buffer(uint32_t n, uint32_t bytes)
{
    const uint8_t *data = frame_buffer(&rx, n);
    if (parts_left == 0) {
        if (bytes < header_bytes) {
            post_receive(n);
            return;
        }
        begin_frame((const struct header *)data);
        data += header_bytes;
        bytes -= header_bytes;
    }
    if (--parts_left > 0) {
        parts[part_count++] = n;
        netdev_received_part(data, bytes);
        return;
    }
    netdev_received(data, bytes);
    post_receive(n);
    while (part_count > 0)
        post_receive(parts[--part_count]);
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
    err_t err = E_OK;
    uint32_t count = 0; /* buffers beyond one lap bring another interrupt */
    for (; count < RX_ENTRIES && (parts_left > 0 || netdev_can_receive()); count++) {
        err = virtqueue_take(&virtio.queues[RX], &cookie, &length);
        if (err != E_OK)
            break;
        take_buffer((uint32_t)(uintptr_t)cookie, length);
    }
    if (count > 0)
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
        for (uintptr_t n = (uintptr_t)cookie; n != ENTRIES; n = tx_queued[n].next) {
            tx_free[tx_free_count++] = n;
            tx_queued_bytes -= tx_queued[n].bytes;
        }
}

static bool has_space(uint32_t buffers)
{
    return tx_free_count >= buffers && tx_queued_bytes < NETDEV_QUEUED_BYTES_MAX;
}

/* After false, an interrupt follows. */
static bool make_space(uint32_t buffers)
{
    if (has_space(buffers))
        return true;
    reclaim();
    if (!has_space(buffers)) {
        virtqueue_interrupts(&virtio.queues[TX], true);
        reclaim();
    }
    return has_space(buffers);
}

static uint32_t use_buffer(uint32_t bytes, bool is_last)
{
    const uint32_t n = (uint32_t)tx_free[--tx_free_count];
    tx_queued[n].bytes = bytes;
    tx_queued[n].next = is_last ? ENTRIES : (uint32_t)tx_free[tx_free_count - 1];
    tx_queued_bytes += bytes;
    return n;
}

static void *send_room(void *context)
{
    return make_space(1) ? frame_buffer(&tx, (uint32_t)tx_free[tx_free_count - 1]) + header_bytes : NULL;
}

static void send(void *context, uint32_t bytes)
{
    const uint32_t n = use_buffer(bytes, true);
    struct header *header = (struct header *)frame_buffer(&tx, n);
    __builtin_memset(header, 0, offsetof(struct header, buffer_count));
    if (header_bytes == sizeof *header)
        header->buffer_count = 0;
    add_buffer(TX, &tx, n, header_bytes + bytes);
}

static struct header header_for(const struct netdev_tcp *tcp)
{
    struct header header = {.flags = SUM_PARTIAL, .sum_start = (uint16_t)tcp->tcp_at, .sum_offset = TCP_SUM_AT};
    if (tcp->segment_bytes) {
        header.segmentation = tcp->is_ipv6 ? SEGMENT_IPV6 : SEGMENT_IPV4;
        header.headers_bytes = (uint16_t)tcp->data_at;
        header.segment_bytes = (uint16_t)tcp->segment_bytes;
    }
    return header;
}

static err_t send_tcp(void *context, const struct netdev_tcp *tcp, const struct netdev_source *source)
{
    if (!make_space((header_bytes + tcp->bytes + tx.each_bytes - 1) / tx.each_bytes))
        return E_FULL;
    struct virtqueue_piece pieces[NETDEV_PARTS_MAX];
    const uintptr_t first = tx_free[tx_free_count - 1];
    uint32_t count = 0;
    *(struct header *)frame_buffer(&tx, (uint32_t)first) = header_for(tcp);
    for (uint32_t done = 0, start = header_bytes; done < tcp->bytes; start = 0) {
        const bool is_last = tcp->bytes - done <= tx.each_bytes - start;
        const uint32_t bytes = is_last ? tcp->bytes - done : tx.each_bytes - start, n = use_buffer(bytes, is_last);
        const uint32_t apart = pieces_of(TX) == 1 ? 0 : start;
        netdev_copy(source, done, frame_buffer(&tx, n) + start, bytes);
        if (apart)
            pieces[count++] = (struct virtqueue_piece){frame_buffer_bus(&tx, n), apart, false};
        pieces[count++] = (struct virtqueue_piece){frame_buffer_bus(&tx, n) + apart, start + bytes - apart, false};
        done += bytes;
    }
    return virtqueue_add(&virtio.queues[TX], pieces, count, (void *)first);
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
    if (bits & (DRIVER_IRQ_BIT(RX) | NETDEV_BIT_RESUME))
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

/* Without F_MERGE, each receive buffer may have to hold a jumbo frame. */
static uint32_t entries_of(uint32_t queue)
{
    return queue == RX && (virtio.features & F_MERGE) ? RX_ENTRIES : ENTRIES;
}

static err_t start_queues(struct driver *driver, uint32_t mtu)
{
    err_t err = virtio_queue(&virtio, RX, entries_of(RX), RX);
    if (err == E_OK)
        err = virtio_queue(&virtio, TX, ENTRIES, TX);
    if (err == E_OK)
        err = virtio_config_interrupt(&virtio, CONFIG_VECTOR);
    if (err == E_OK)
        err = frame_buffers_fit(&rx, driver, entries_of(RX), virtio.features & F_MERGE ? NETDEV_MTU_DEFAULT : mtu);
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
    return most < entries_of(queue) ? most : entries_of(queue);
}

/* Without F_MERGE, large receives would take 64 KiB for each buffer. */
static err_t negotiate(struct driver *driver)
{
    const uint64_t wanted = F_MTU | F_MERGE | F_STATUS | F_CONTROL_BOTH | VIRTIO_F_ANY_LAYOUT | F_TX_SUM | F_RX_SUM |
                            F_TSO_IPV4 | F_TSO_IPV6;
    const err_t err = virtio_open(&virtio, driver, wanted | F_RX_LARGE, F_MAC);
    if (err == E_OK && (virtio.features & F_RX_LARGE) && !(virtio.features & F_MERGE))
        return virtio_open(&virtio, driver, wanted, F_MAC);
    return err;
}

static struct netdev_offloads offloads_with(uint64_t tso)
{
    return (struct netdev_offloads){virtio.features & F_TX_SUM,
                                    virtio.features & tso ? tx_free_count / 2 * FRAME_BUFFER_SMALL : 0};
}

static err_t start(struct driver *driver, struct netdev_hardware *hardware)
{
    err_t err = negotiate(driver);
    if (err != E_OK)
        return err;
    header_bytes = virtio.features & (VIRTIO_F_VERSION_1 | F_MERGE) ? sizeof(struct header)
                                                                    : offsetof(struct header, buffer_count);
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
    hardware->offloads[0] = offloads_with(F_TSO_IPV4);
    hardware->offloads[1] = offloads_with(F_TSO_IPV6);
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
                                              .send_tcp = send_tcp,
                                              .send_end = send_end,
                                              .interrupt = interrupt};
    err_t err = start(driver, &hardware);
    return err == E_OK ? netdev_run(driver, &hardware) : err;
}
