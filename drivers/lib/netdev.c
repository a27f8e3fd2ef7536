/* The netdev kind. */
#include "net/receiver.h"
#include "net/sender.h"

#include <driver/netdev.h>
#include <idl/netdev.h>
#include <os/syscall.h>

struct card {
    struct driver *driver;
    struct netdev_hardware *hardware;
    struct os_memory memory; /* the client's; at NULL: no client */
    handle_t to_client;
    struct netdev_shared *shared;
    struct receiver rx;
    struct sender tx;
    bool paused; /* frames were left in the NIC */
    bool accepts_all;
    uint32_t mtu; /* that the hardware is prepared for */
};

static struct card card;
static struct arrival arriving;

static void detach(void)
{
    if (!card.memory.at)
        return;
    os_memory_destroy(&card.memory);
    os_handle_close(card.to_client);
    card.memory.at = NULL;
}

static void signal_client(uint64_t bits)
{
    if (os_signal(card.to_client, bits) != E_OK)
        detach();
}

bool netdev_can_receive(void)
{
    const bool can = !card.memory.at || !card.rx.offloads || receiver_has_space(&card.rx);
    card.paused |= !can;
    return can;
}

void netdev_received_sum(struct netdev_sum sum)
{
    arriving.sum = sum;
}

void netdev_received_part(const void *part, uint32_t bytes)
{
    arrival_add(&arriving, part, bytes);
}

static void end_frame(bool delivered)
{
    arriving.count = arriving.bytes = 0;
    arriving.sum.state = NETDEV_SUM_UNKNOWN;
    if (!delivered && card.memory.at)
        card.shared->rx_dropped++;
}

void netdev_received_bad(void)
{
    end_frame(false);
}

bool netdev_received(const void *frame, uint32_t bytes)
{
    arrival_add(&arriving, frame, bytes);
    const bool delivered = card.memory.at && receiver_take(&card.rx, &arriving, card.mtu);
    end_frame(delivered);
    return delivered;
}

static void wake_client(void)
{
    bool rx = ring_must_wake_consumer(&card.rx.ring), tx = ring_must_wake_producer(&card.tx.ring);
    if (rx || tx)
        signal_client(NETDEV_BIT_DATA);
}

static void notified(void *context, uint64_t bits)
{
    driver_irq_again(card.driver, bits);
    if (card.paused)
        bits |= NETDEV_BIT_RESUME;
    card.paused = false;
    if (bits >> 32)
        card.hardware->interrupt(card.hardware->context, bits);
    if (!card.memory.at)
        return;
    receiver_flush(&card.rx);
    sender_run(&card.tx, card.mtu);
    wake_client();
}

void netdev_carrier(bool up)
{
    card.hardware->link_up = up;
    if (!card.memory.at)
        return;
    card.shared->link_up = up;
    signal_client(NETDEV_BIT_LINK);
}

static err_t take_client(struct os_memory *memory, handle_t to_client)
{
    struct netdev_shared *shared = memory->at;
    uint8_t *rings = (uint8_t *)(shared + 1);
    struct ring_end rx, tx;
    if (memory->bytes < sizeof *shared)
        return E_INVALID;
    const uint32_t version = __atomic_load_n(&shared->version, __ATOMIC_RELAXED);
    const bool offloads = version >= NETDEV_VERSION_OFFLOADS;
    const uint32_t rx_bytes = offloads ? __atomic_load_n(&shared->rx.capacity, __ATOMIC_RELAXED) : NETDEV_RING_BYTES;
    const uint32_t tx_bytes = offloads ? __atomic_load_n(&shared->tx.capacity, __ATOMIC_RELAXED) : NETDEV_RING_BYTES;
    const uint64_t pool_at = sizeof *shared + rx_bytes + tx_bytes;
    if (version < 1 || version > NETDEV_VERSION_POOL || smaller(rx_bytes, tx_bytes) < NETDEV_RING_BYTES ||
        memory->bytes < pool_at || ring_attach(&rx, &shared->rx, rings, rx_bytes, false) != E_OK ||
        ring_attach(&tx, &shared->tx, rings + rx_bytes, tx_bytes, true) != E_OK)
        return E_INVALID;
    detach();
    notified(NULL, 0); /* discards the frames that waited for the previous client */
    card.memory = *memory;
    card.shared = shared;
    card.rx = (struct receiver){.ring = rx, .offloads = offloads};
    card.tx =
        (struct sender){.ring = tx, .hardware = card.hardware, .dropped = &shared->tx_dropped, .offloads = offloads};
    if (version == NETDEV_VERSION_POOL) {
        card.tx.pool = (uint8_t *)shared + pool_at;
        card.tx.pool_bytes = memory->bytes - pool_at;
    }
    card.to_client = to_client;
    shared->link_up = card.hardware->link_up;
    sender_run(&card.tx, card.mtu);
    return E_OK;
}

static err_t handle_attach(struct request *r, const struct netdev_attach_in *in, struct netdev_attach_out *out)
{
    struct os_memory memory;
    handle_t to_driver;
    err_t err = os_handle_dup(card.driver->notification, RIGHT_SIGNAL | RIGHT_TRANSFER | RIGHT_DUP, &to_driver);
    if (err != E_OK)
        return err;
    err = os_memory_attach(in->memory, VM_READ | VM_WRITE, &memory);
    if (err == E_OK) {
        request_take(r, in->memory);
        err = take_client(&memory, in->to_client);
        if (err != E_OK)
            os_memory_destroy(&memory);
    }
    if (err != E_OK) {
        os_handle_close(to_driver);
        return err;
    }
    request_take(r, in->to_client);
    out->to_driver = to_driver;
    out->to_driver_give = true;
    out->mac = card.hardware->mac;
    out->mtu = card.hardware->mtu;
    return E_OK;
}

/* A lower MTU limits only what the client sends: its peers may not know about it. */
static err_t handle_configure(struct request *r, const struct netdev_configure_in *in, struct netdev_configure_out *out)
{
    const struct netdev_hardware *hardware = card.hardware;
    const uint32_t most = hardware->mtu_max ? hardware->mtu_max : hardware->mtu;
    out->granted = in->mtu < most ? in->mtu : most;
    uint32_t mtu = out->granted;
    if (mtu < NETDEV_MTU_DEFAULT)
        mtu = most < NETDEV_MTU_DEFAULT ? most : NETDEV_MTU_DEFAULT;
    err_t err = hardware->configure ? hardware->configure(hardware->context, mtu, in->vlan) : E_OK;
    if (err == E_OK)
        card.mtu = mtu;
    return err;
}

static err_t handle_link(struct request *r, const struct netdev_link_in *in, struct netdev_link_out *out)
{
    out->up = card.hardware->link_up;
    return E_OK;
}

static err_t handle_probe(struct request *r, const struct netdev_probe_in *in, struct netdev_probe_out *out)
{
    out->mac = card.hardware->mac;
    out->up = card.hardware->link_up;
    return E_OK;
}

static err_t handle_accept_all(struct request *r, const struct netdev_accept_all_in *in,
                               struct netdev_accept_all_out *out)
{
    if (!card.hardware->accept_all)
        return E_NOT_SUPPORTED;
    const err_t err = card.accepts_all ? E_OK : card.hardware->accept_all(card.hardware->context);
    card.accepts_all = err == E_OK;
    return err;
}

static err_t handle_speed(struct request *r, const struct netdev_speed_in *in, struct netdev_speed_out *out)
{
    const struct netdev_hardware *hardware = card.hardware;
    out->mbps = hardware->link_up && hardware->speed_mbps ? hardware->speed_mbps(hardware->context) : 0;
    return E_OK;
}

err_t netdev_run(struct driver *driver, struct netdev_hardware *hardware)
{
    static const struct netdev_server handlers = {.attach = handle_attach,
                                                  .link = handle_link,
                                                  .probe = handle_probe,
                                                  .configure = handle_configure,
                                                  .accept_all = handle_accept_all,
                                                  .speed = handle_speed};
    static const struct service service = NETDEV_SERVED_BY(&handlers);
    card.driver = driver;
    card.hardware = hardware;
    card.mtu = hardware->mtu;
    return driver_run(driver, &service, notified, NULL, NULL);
}
