#include "attachment.h"

#include "../server.h"
#include "residents.h"
#include "send_pool.h"

#include <abi/paging.h>
#include <base/assert.h>
#include <idl/netdev.h>
#include <os/syscall.h>
#include <port/heap.h>

#include <string.h>

enum { LARGE_RING_BYTES = 1 << 20, LARGE_HEAP_BYTES = 128 << 20 };

struct attachment attachments[BOND_LINKS_MAX];

static void free_rings(struct attachment *a)
{
    if (!a->memory.at)
        return;
    a->lost += a->shared->rx_dropped + a->shared->tx_dropped;
    residents_end();
    send_pool_end();
    os_memory_destroy(&a->memory);
}

static err_t make_rings(struct attachment *a, uint32_t version)
{
    const bool is_large = version >= NETDEV_VERSION_OFFLOADS && heap_bytes() >= LARGE_HEAP_BYTES;
    const uint32_t capacity = is_large ? LARGE_RING_BYTES : NETDEV_RING_BYTES;
    uint32_t rx_bytes = capacity, pool_bytes = 0;
    if (version == NETDEV_VERSION_POOL) { /* on a large node, a connection's whole window can be resident */
        rx_bytes = 2 * (is_large ? TCP_WND : capacity);
        pool_bytes = send_pool_wanted_bytes();
    }
    /* Shared memory outlives this server's Budget, so the driver does not fault when this server ends. */
    err_t err = os_memory_create(sizeof *a->shared + rx_bytes + capacity + pool_bytes, MEMORY_SHARED, &a->memory);
    if (err != E_OK)
        return err;
    a->shared = a->memory.at;
    uint8_t *bytes = (uint8_t *)(a->shared + 1);
    a->shared->version = version;
    net.offloads = version >= NETDEV_VERSION_OFFLOADS;
    memset(bytes, 0, rx_bytes); /* any traffic would touch all of these pages in time */
    ring_create(&a->shared->rx, rx_bytes);
    ring_create(&a->shared->tx, capacity);
    ring_attach(&a->rx, &a->shared->rx, bytes, rx_bytes, true);
    ring_attach(&a->tx, &a->shared->tx, bytes + rx_bytes, capacity, false);
    if (version == NETDEV_VERSION_POOL) {
        residents_start(&a->rx, rx_bytes - capacity);
        send_pool_start(&a->tx, bytes + rx_bytes + capacity, pool_bytes);
    }
    return E_OK;
}

err_t attachment_open(struct attachment *a, uint32_t version, uint64_t deadline, uint64_t *mac_out, uint32_t *mtu_out)
{
    handle_t to_client;
    ASSERT(!a->is_open && (version != NETDEV_VERSION_POOL || !net.is_bond));
    free_rings(a);
    err_t err = make_rings(a, version);
    if (err == E_OK)
        err = os_handle_dup(net.notification, RIGHT_SIGNAL | RIGHT_TRANSFER, &to_client);
    if (err != E_OK)
        return err;
    err = netdev_attach(a->driver, deadline, a->memory.handle, to_client, &a->to_driver, mac_out, mtu_out);
    os_handle_close(to_client);
    a->is_open = err == E_OK;
    if (a->is_open)
        os_signal(net.notification, BIT_RINGS); /* after card_input, the driver wakes us */
    return err;
}

void attachment_close(struct attachment *a)
{
    free_rings(a);
    if (a->to_driver)
        os_handle_close(a->to_driver);
    if (a->driver)
        os_handle_close(a->driver);
    *a = (struct attachment){.lost = a->lost};
}

bool attachment_works(const struct attachment *a, uint64_t deadline)
{
    uint32_t up;
    const err_t err = netdev_link(a->driver, deadline, &up);
    return (err == E_OK || err == E_NOT_DELIVERED || err == E_UNKNOWN) && !a->rx.broken && !a->tx.broken;
}

uint64_t attachment_lost(const struct attachment *a)
{
    return a->lost + (a->is_open ? a->shared->rx_dropped + a->shared->tx_dropped : 0);
}
