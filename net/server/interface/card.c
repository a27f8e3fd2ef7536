/* The network card as lwIP's netif. It has one link, which is the NIC of nic_choice.h, or it has the links of a bond.
 */
#include "../server.h"

#include "../../peer/peer.h"
#include "../bond/bond.h"
#include "../tcp/flow.h"
#include "attachment.h"
#include "floating.h"
#include "frames.h"
#include "nic_choice.h"

#include <idl/netdev.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <port/timer.h>

#include <string.h>

enum { INPUT_AT_ONCE = 64, INPUT_BYTES_AT_ONCE = 192 * 1024, CALL_MS = 2000, CONFIGURE_MS = 5000 };
enum { OVERTAKING_BYTES_MAX = 96 * 1024 };

static struct attachment *const only = &attachments[0]; /* without a bond */
static struct {
    bool none; /* this machine has no card that a driver knows */
    bool added;
} card;

/* ---- frames ---- */

uint32_t card_link_of(const struct tcp_pcb *pcb)
{
    return net.is_bond ? bond_link_of_connection(pcb) : 0;
}

static bool has_space(struct attachment *a, enum traffic traffic)
{
    const uint32_t limit = a->tx.capacity / 8 * traffic;
    if (a->is_open && ring_used(&a->tx) >= limit && ring_producer_may_sleep(&a->tx, a->tx.capacity - limit))
        return false;
    if (traffic == TRAFFIC_BULK)
        a->overtaking_bytes = 0;
    return true;
}

bool card_has_space(uint32_t link, enum traffic traffic)
{
    return has_space(&attachments[link], traffic);
}

/* Datagrams do not slow down by themselves, and could keep the ring too full for bulk data. */
static bool must_yield(uint32_t link, const struct pbuf *p)
{
    if (!flows_wait_for_link(link) || frame_is_tcp(p->payload, p->len))
        return false;
    attachments[link].overtaking_bytes += p->tot_len;
    return attachments[link].overtaking_bytes > OVERTAKING_BYTES_MAX;
}

static inline __attribute__((always_inline)) lwip_err_t output_on(uint32_t link, const struct pbuf *p)
{
    struct attachment *a = &attachments[link];
    if (!a->is_open)
        return ERR_IF;
    if (!floating_may_send(p))
        return ERR_OK;
    const bool may_pass = frame_is_vital(p->payload, p->len) || (!must_yield(link, p) && has_space(a, TRAFFIC_USUAL));
    if (may_pass && frame_put(&a->tx, p) == E_OK)
        return ERR_OK;
    a->lost++;
    return ERR_MEM;
}

static lwip_err_t output(struct netif *netif, struct pbuf *p)
{
    return output_on(0, p);
}

static lwip_err_t output_on_bond(struct netif *netif, struct pbuf *p)
{
    uint32_t link;
    return bond_link_of_frame(p, &link) ? output_on(link, p) : ERR_IF;
}

static inline __attribute__((always_inline)) void take_input(uint32_t link, bool is_bond)
{
    struct attachment *a = &attachments[link];
    uint32_t bytes, total = 0;
    for (uint32_t n = 0; a->is_open && n < INPUT_AT_ONCE && total < INPUT_BYTES_AT_ONCE; n++) {
        if (ring_peek(&a->rx, &bytes) != E_OK)
            break;
        if (!is_bond || !bond_intercept(link, bytes))
            a->lost += !frame_take(&a->rx, bytes);
        total += bytes;
    }
    if (a->is_open && !ring_consumer_may_sleep(&a->rx))
        os_signal(net.notification, BIT_RINGS);
}

void card_input(void)
{
    if (!net.is_bond) {
        take_input(0, false);
        return;
    }
    for (uint32_t link = 0; link < net.link_count; link++)
        take_input(link, true);
}

/* False: the driver has ended. */
static bool wake_driver(struct attachment *a)
{
    if (!a->is_open)
        return true;
    const bool tx = ring_must_wake_consumer(&a->tx), rx = ring_must_wake_producer(&a->rx);
    return !(tx || rx) || os_signal(a->to_driver, NETDEV_BIT_DATA) == E_OK;
}

void card_flush(void)
{
    bool all_live = wake_driver(&attachments[0]);
    for (uint32_t link = 1; link < net.link_count; link++)
        all_live &= wake_driver(&attachments[link]);
    if (all_live)
        return;
    card_check();
    os_signal(net.notification, BIT_RINGS); /* for what the check has sent, and for flows that now have another link */
}

/* ---- drivers ---- */

static lwip_err_t init(struct netif *netif)
{
    netif->name[0] = 'e';
    netif->name[1] = 'n';
    netif->output = routes_output;
    netif->linkoutput = net.is_bond ? output_on_bond : output;
    netif->hwaddr_len = ETH_HWADDR_LEN;
    netif->flags = NETIF_FLAG_BROADCAST | NETIF_FLAG_ETHARP | NETIF_FLAG_ETHERNET | NETIF_FLAG_MLD6;
    return ERR_OK;
}

err_t card_configure(uint32_t mtu, uint32_t *granted_out)
{
    if (net.is_bond)
        return bond_configure(mtu, granted_out);
    timer_forget_now();
    return net.card ? netdev_configure(only->driver, os_deadline_ms(CONFIGURE_MS), mtu, net.vlan, granted_out) : E_GONE;
}

void card_bring_up(uint64_t mac, uint32_t mtu)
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
}

static void detach(void)
{
    net.card = false;
    netif_set_link_down(&net.netif);
    attachment_close(only);
}

static err_t attach(handle_t driver)
{
    uint64_t mac = 0;
    uint32_t mtu = 0;
    only->driver = driver;
    err_t err = E_INVALID;
    for (uint32_t version = NETDEV_VERSION_POOL; version > 0 && (err == E_INVALID || err == E_NO_MEMORY); version--)
        err = attachment_open(only, version, os_deadline_ms(CALL_MS), &mac, &mtu);
    if (err == E_OK)
        card_bring_up(mac, mtu);
    else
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
    if (net.is_bond) {
        bond_check();
        return;
    }
    const bool works = net.card && attachment_works(only, os_deadline_ms(CALL_MS));
    if (works && !nic_should_change(only->shared->link_up))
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
    if (net.is_bond)
        bond_links_changed();
    else if (only->shared->link_up)
        netif_set_link_up(&net.netif);
    else
        netif_set_link_down(&net.netif);
}

bool card_absent(void)
{
    return card.none;
}

const char *card_state(void)
{
    if (net.is_bond && !net.card)
        return "waiting for a NIC of the bond";
    if (net.is_bond)
        return netif_is_link_up(&net.netif) ? "link up" : "the bond has no active link";
    if (net.card)
        return only->shared->link_up ? "link up" : "no carrier";
    return card.none ? "no NIC" : "waiting for the NIC driver";
}

uint64_t card_lost(void)
{
    uint64_t lost = 0;
    for (uint32_t link = 0; link < net.link_count; link++)
        lost += attachment_lost(&attachments[link]);
    return lost;
}
