/* The driver of a virtio network card: one receive and one transmit queue, a vector each; and one for commands. */
#include <driver/frame_buffers.h>
#include <driver/send_queue.h>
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
#define F_SPEED        (1ull << 63)
#define F_CONTROL_BOTH (F_CONTROL | F_CONTROL_RX)

enum { RX = 0, TX = 1, CONTROL = 2, CONFIG_VECTOR = 2 };
enum { CLASS_RX = 0, RX_ALL = 0, RX_ALL_MULTICAST = 1 };
enum { ENTRIES = 128, RX_ENTRIES = 256 };
enum { TX_LAP_BYTES = NETDEV_QUEUED_BYTES_MAX, TX_ALIGN = 64 };
enum { SUM_PARTIAL = 1, SUM_VERIFIED = 2, SEGMENT_IPV4 = 1, SEGMENT_IPV6 = 4, TCP_SUM_AT = 16 };
enum { CONFIG_MAC = 0, CONFIG_STATUS = 6, CONFIG_MTU = 10, CONFIG_SPEED = 12, STATUS_LINK_UP = 1, MTU_LEAST = 576 };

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
static struct frame_buffers rx;
/* Frames to send follow each other in laps of TX_LAP_BYTES. The last of a lap goes beyond its end, and does not wrap.
 */
static struct buffers tx;
static struct send_queue tx_queue;
static bool tx_done[SEND_QUEUE_ENTRIES]; /* the device may finish frames in any order */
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

static void add_buffer(uint32_t queue, uint64_t bus, uintptr_t n, uint32_t bytes)
{
    const uint32_t count = pieces_of(queue);
    const struct virtqueue_piece pieces[] = {{bus, count == 1 ? bytes : header_bytes, queue == RX},
                                             {bus + header_bytes, bytes - header_bytes, queue == RX}};
    virtqueue_add(&virtio.queues[queue], pieces, count, (void *)n);
}

static void post_receive(uintptr_t n)
{
    add_buffer(RX, frame_buffer_bus(&rx, (uint32_t)n), n, rx.each_bytes);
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
        os_log_error("virtio_net: the device corrupted its queue");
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
        tx_done[(uintptr_t)cookie] = true;
    for (; tx_done[tx_queue.sent % SEND_QUEUE_ENTRIES]; tx_queue.sent++)
        tx_done[tx_queue.sent % SEND_QUEUE_ENTRIES] = false;
}

static uint32_t span_of(uint32_t frame_bytes)
{
    return (header_bytes + frame_bytes + TX_ALIGN - 1) / TX_ALIGN * TX_ALIGN;
}

static bool has_space(uint32_t frame_bytes)
{
    return send_queue_has_space(&tx_queue) && send_queue_bytes(&tx_queue) + span_of(frame_bytes) <= TX_LAP_BYTES &&
           virtio.queues[TX].free_count >= pieces_of(TX);
}

/* After false, an interrupt follows. */
static bool make_space(uint32_t frame_bytes)
{
    if (has_space(frame_bytes))
        return true;
    reclaim();
    if (!has_space(frame_bytes)) {
        virtqueue_interrupts(&virtio.queues[TX], true);
        reclaim();
    }
    return has_space(frame_bytes);
}

static uint8_t *next_buffer(void)
{
    return (uint8_t *)tx.memory.at + tx_queue.bytes_before[tx_queue.queued % SEND_QUEUE_ENTRIES] % TX_LAP_BYTES;
}

/* Returns where the frame belongs, or NULL. The frame overwrites a field that the device's header lacks. */
static void *begin_sending(struct header header, uint32_t frame_bytes)
{
    if (!make_space(frame_bytes))
        return NULL;
    *(struct header *)next_buffer() = header;
    return next_buffer() + header_bytes;
}

static void *send_room(void *context)
{
    return begin_sending((struct header){0}, NETDEV_FRAME_BYTES(NETDEV_MTU_MAX));
}

static void send(void *context, uint32_t bytes)
{
    const uint64_t bus = bus_of(&tx, next_buffer());
    add_buffer(TX, bus, send_queue_add(&tx_queue, span_of(bytes)) % SEND_QUEUE_ENTRIES, header_bytes + bytes);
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
    void *frame = begin_sending(header_for(tcp), tcp->bytes);
    if (!frame)
        return E_FULL;
    netdev_copy(source, 0, frame, tcp->bytes);
    send(context, tcp->bytes);
    return E_OK;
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

static err_t accept_all(void *context)
{
    if ((virtio.features & F_CONTROL_BOTH) == F_CONTROL_BOTH) {
        command(2, RX_ALL, true);
        virtio_notify(&virtio, CONTROL);
    }
    return E_OK;
}

static uint32_t speed_mbps(void *context)
{
    uint32_t mbps = 0;
    if (virtio.features & F_SPEED)
        virtio_config(&virtio, CONFIG_SPEED, &mbps, sizeof mbps);
    return mbps <= INT32_MAX ? mbps : 0;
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

/* Each buffer of a frame costs work, so a device that delivers frames of 64 KiB gets large ones if memory allows. */
static err_t make_receive_buffers(struct driver *driver, uint32_t mtu)
{
    if ((virtio.features & F_RX_LARGE) && frame_buffers_fit(&rx, driver, entries_of(RX), NETDEV_MTU_MAX) == E_OK)
        return E_OK;
    return frame_buffers_fit(&rx, driver, entries_of(RX), virtio.features & F_MERGE ? NETDEV_MTU_DEFAULT : mtu);
}

static err_t start_queues(struct driver *driver, uint32_t mtu)
{
    err_t err = virtio_queue(&virtio, RX, entries_of(RX), RX);
    if (err == E_OK)
        err = virtio_queue(&virtio, TX, ENTRIES, TX);
    if (err == E_OK)
        err = virtio_config_interrupt(&virtio, CONFIG_VECTOR);
    if (err == E_OK)
        err = driver_dma(driver, TX_LAP_BYTES + span_of(NETDEV_LARGE_FRAME_MAX), &tx.memory, &tx.bus);
    if (err == E_OK)
        err = make_receive_buffers(driver, mtu);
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

static uint32_t buffers_of(uint32_t queue)
{
    const uint32_t most = virtio.queues[queue].free_count / pieces_of(queue);
    return most < entries_of(queue) ? most : entries_of(queue);
}

/* Without F_MERGE, large receives would take 64 KiB for each buffer. */
static err_t negotiate(struct driver *driver)
{
    const uint64_t wanted = F_MTU | F_MERGE | F_STATUS | F_CONTROL_BOTH | VIRTIO_F_ANY_LAYOUT | F_TX_SUM | F_RX_SUM |
                            F_TSO_IPV4 | F_TSO_IPV6 | F_SPEED;
    const err_t err = virtio_open(&virtio, driver, wanted | F_RX_LARGE, F_MAC);
    if (err == E_OK && (virtio.features & F_RX_LARGE) && !(virtio.features & F_MERGE))
        return virtio_open(&virtio, driver, wanted, F_MAC);
    return err;
}

static struct netdev_offloads offloads_with(uint64_t tso)
{
    return (struct netdev_offloads){virtio.features & F_TX_SUM, virtio.features & tso ? NETDEV_LARGE_FRAME_MAX : 0};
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
                                              .accept_all = accept_all,
                                              .speed_mbps = speed_mbps,
                                              .send_room = send_room,
                                              .send = send,
                                              .send_tcp = send_tcp,
                                              .send_end = send_end,
                                              .interrupt = interrupt};
    err_t err = start(driver, &hardware);
    return err == E_OK ? netdev_run(driver, &hardware) : err;
}
