/* The network card as lwIP's netif: the rings of abi/netdev.h with the driver. When the driver ends, its successor is
 * attached to with fresh rings; what was in the old ones is lost, as on any wire. */
#include "../server.h"

#include "../../peer/peer.h"
#include "../tcp/flow.h"
#include "floating.h"
#include "frames.h"
#include "nic_choice.h"
#include "residents.h"
#include "send_pool.h"

#include <abi/netdev.h>
#include <abi/paging.h>
#include <base/ring.h>
#include <idl/netdev.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/syscall.h>
#include <port/heap.h>
#include <port/timer.h>

#include <string.h>

enum { INPUT_AT_ONCE = 64, INPUT_BYTES_AT_ONCE = 192 * 1024, CALL_MS = 2000, CONFIGURE_MS = 5000 };
enum { LARGE_RING_BYTES = 1 << 20, LARGE_HEAP_BYTES = 128 << 20, OVERTAKING_BYTES_MAX = 96 * 1024 };

static struct {
    handle_t driver, to_driver;
    struct os_memory memory;
    struct netdev_shared *shared;
    struct ring_end rx, tx;
    uint64_t lost;
    uint64_t overtaking_bytes; /* of the datagrams that have passed waiting TCP data */
    bool none;                 /* this machine has no card that a driver knows */
    bool added;
} card;

static void free_rings(void)
{
    if (!card.memory.at)
        return;
    card.lost += card.shared->rx_dropped + card.shared->tx_dropped;
    residents_end();
    send_pool_end();
    os_memory_destroy(&card.memory);
}

static void detach(void)
{
    net.card = false;
    netif_set_link_down(&net.netif);
    free_rings();
    if (card.to_driver)
        os_handle_close(card.to_driver);
    if (card.driver)
        os_handle_close(card.driver);
    card.driver = card.to_driver = HANDLE_NONE;
}

static err_t make_rings(uint32_t version)
{
    const bool is_large = version >= NETDEV_VERSION_OFFLOADS && heap_bytes() >= LARGE_HEAP_BYTES;
    const uint32_t capacity = is_large ? LARGE_RING_BYTES : NETDEV_RING_BYTES;
    uint32_t rx_bytes = capacity, pool_bytes = 0;
    if (version == NETDEV_VERSION_POOL) { /* on a large node, a connection's whole window can be resident */
        rx_bytes = 2 * (is_large ? TCP_WND : capacity);
        pool_bytes = send_pool_wanted_bytes();
    }
    /* Shared memory outlives this server's Budget, so the driver does not fault when this server ends. */
    err_t err = os_memory_create(sizeof *card.shared + rx_bytes + capacity + pool_bytes, MEMORY_SHARED, &card.memory);
    if (err != E_OK)
        return err;
    card.shared = card.memory.at;
    uint8_t *bytes = (uint8_t *)(card.shared + 1);
    card.shared->version = version;
    net.offloads = version >= NETDEV_VERSION_OFFLOADS;
    memset(bytes, 0, rx_bytes); /* any traffic would touch all of these pages in time */
    ring_create(&card.shared->rx, rx_bytes);
    ring_create(&card.shared->tx, capacity);
    ring_attach(&card.rx, &card.shared->rx, bytes, rx_bytes, true);
    ring_attach(&card.tx, &card.shared->tx, bytes + rx_bytes, capacity, false);
    residents_start(&card.rx, rx_bytes - capacity);
    send_pool_start(&card.tx, bytes + rx_bytes + capacity, pool_bytes);
    return E_OK;
}

bool card_has_space(enum traffic traffic)
{
    const uint32_t limit = card.tx.capacity / 8 * traffic;
    const bool has_space =
        !net.card || ring_used(&card.tx) < limit || !ring_producer_may_sleep(&card.tx, card.tx.capacity - limit);
    if (has_space && traffic == TRAFFIC_BULK)
        card.overtaking_bytes = 0;
    return has_space;
}

/* Datagrams do not slow down by themselves, and could keep the ring too full for bulk data. */
static bool must_yield(const struct pbuf *p)
{
    if (!flows_wait_for_nic() || frame_is_tcp(p->payload, p->len))
        return false;
    card.overtaking_bytes += p->tot_len;
    return card.overtaking_bytes > OVERTAKING_BYTES_MAX;
}

static lwip_err_t output(struct netif *netif, struct pbuf *p)
{
    if (!net.card)
        return ERR_IF;
    if (!floating_may_send(p))
        return ERR_OK;
    const bool may_pass = frame_is_vital(p->payload, p->len) || (!must_yield(p) && card_has_space(TRAFFIC_USUAL));
    if (may_pass && frame_put(&card.tx, p) == E_OK)
        return ERR_OK;
    card.lost++;
    return ERR_MEM;
}

static lwip_err_t init(struct netif *netif)
{
    netif->name[0] = 'e';
    netif->name[1] = 'n';
    netif->output = routes_output;
    netif->linkoutput = output;
    netif->hwaddr_len = ETH_HWADDR_LEN;
    netif->flags = NETIF_FLAG_BROADCAST | NETIF_FLAG_ETHARP | NETIF_FLAG_ETHERNET | NETIF_FLAG_MLD6;
    return ERR_OK;
}

void card_input(void)
{
    uint32_t bytes, total = 0;
    for (uint32_t n = 0; net.card && n < INPUT_AT_ONCE && total < INPUT_BYTES_AT_ONCE; n++) {
        if (ring_peek(&card.rx, &bytes) != E_OK)
            break;
        card.lost += !frame_take(&card.rx, bytes);
        total += bytes;
    }
    if (net.card && !ring_consumer_may_sleep(&card.rx))
        os_signal(net.notification, BIT_RINGS);
}

err_t card_configure(uint32_t mtu, uint32_t *granted_out)
{
    timer_forget_now();
    return net.card ? netdev_configure(card.driver, os_deadline_ms(CONFIGURE_MS), mtu, net.vlan, granted_out) : E_GONE;
}

static void bring_up(uint64_t mac, uint32_t mtu)
{
    timer_forget_now();
    if (!card.added) {
        netif_add_noaddr(&net.netif, NULL, init, ethernet_input);
        netif_set_default(&net.netif);
        card.added = true;
    }
    memcpy(net.netif.hwaddr, &mac, ETH_HWADDR_LEN);
    net.card = true;
    frames_start();
    mtu_start(mtu);
    netif_set_up(&net.netif);
    card_link();
    address_start();
    peer_state_changed();
    os_signal(net.notification, BIT_RINGS); /* after card_input, the driver wakes us */
}

static err_t attach_version(handle_t driver, uint32_t version)
{
    uint64_t mac;
    uint32_t mtu;
    handle_t to_client;
    err_t err = make_rings(version);
    if (err == E_OK)
        err = os_handle_dup(net.notification, RIGHT_SIGNAL | RIGHT_TRANSFER, &to_client);
    if (err == E_OK) {
        err =
            netdev_attach(driver, os_deadline_ms(CALL_MS), card.memory.handle, to_client, &card.to_driver, &mac, &mtu);
        os_handle_close(to_client);
    }
    if (err == E_OK)
        bring_up(mac, mtu);
    return err;
}

static err_t attach(handle_t driver)
{
    card.driver = driver;
    err_t err = E_INVALID;
    for (uint32_t version = NETDEV_VERSION_POOL; version > 0 && (err == E_INVALID || err == E_NO_MEMORY); version--) {
        free_rings();
        err = attach_version(driver, version);
    }
    if (err != E_OK)
        detach();
    return err;
}

/* Looks without waiting long: sockets to this machine itself go on meanwhile. */
static void search(void)
{
    handle_t driver;
    err_t err = nic_choose(&driver);
    card.none = err == E_NOT_FOUND;
    if (err == E_OK)
        err = attach(driver);
    if (err != E_OK && err != E_NOT_FOUND && err != E_TIMED_OUT)
        os_log_error("net: NIC error: %s", os_error_text(err));
}

void card_check(void)
{
    uint32_t up;
    err_t err = net.card ? netdev_link(card.driver, os_deadline_ms(CALL_MS), &up) : E_GONE;
    bool slow = err == E_NOT_DELIVERED || err == E_UNKNOWN; /* it has no successor */
    bool works = (err == E_OK || slow) && !card.rx.broken && !card.tx.broken;
    if (works && !nic_should_change(card.shared->link_up))
        return;
    if (net.card && !works)
        os_log_warning("net: the NIC driver ended; waiting for its restart");
    detach();
    peer_state_changed();
    search();
}

void card_link(void)
{
    if (!net.card)
        return;
    if (card.shared->link_up)
        netif_set_link_up(&net.netif);
    else
        netif_set_link_down(&net.netif);
}

void card_flush(void)
{
    if (!net.card)
        return;
    bool tx = ring_must_wake_consumer(&card.tx), rx = ring_must_wake_producer(&card.rx);
    if ((tx || rx) && os_signal(card.to_driver, NETDEV_BIT_DATA) != E_OK)
        card_check();
}

bool card_absent(void)
{
    return card.none;
}

const char *card_state(void)
{
    if (net.card)
        return card.shared->link_up ? "link up" : "no carrier";
    return card.none ? "no NIC" : "waiting for the NIC driver";
}

uint64_t card_lost(void)
{
    return card.lost + (net.card ? card.shared->rx_dropped + card.shared->tx_dropped : 0);
}
