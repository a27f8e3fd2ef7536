/* Each step that prepares a NIC may be repeated, so one that fails or is answered late is left to the next search. */
#include "bonded_nics.h"

#include "../interface/attachment.h"
#include "../interface/nic_choice.h"
#include "bond.h"

#include <base/mac_text.h>
#include <idl/netdev.h>
#include <os/log.h>
#include <os/service.h>
#include <os/setting.h>
#include <port/timer.h>

#include <string.h>

enum { MOMENT_MS = 2, ANSWER_MS = 200, STALLED_CHECKS = 3 };

struct bonded_nic bonded_nics[BOND_LINKS_MAX];
static bool takes_any_nic;
static uint64_t address; /* of the bond; until the card is up, the best so far */
static uint32_t wanted_mtu;

static struct bonded_nic *find(uint64_t mac)
{
    for (uint32_t link = 0; link < net.link_count; link++)
        if (bonded_nics[link].mac == mac)
            return &bonded_nics[link];
    return NULL;
}

static struct bonded_nic *add(uint64_t mac)
{
    static bool has_warned;
    if (net.link_count < BOND_LINKS_MAX) {
        bonded_nics[net.link_count].mac = mac;
        return &bonded_nics[net.link_count++];
    }
    if (!has_warned)
        os_log_warning("net: a bond has at most %u NICs, so %s and any further ones are left out", BOND_LINKS_MAX,
                       mac_text(mac).text);
    has_warned = true;
    return NULL;
}

void bonded_nics_start(void)
{
    const char *list = os_setting("bond_nics");
    takes_any_nic = !list;
    net.link_count = 0;
    while (list && *list) {
        const uint64_t mac = setting_next_mac(&list);
        if (!mac)
            os_log_error("net: `bond_nics` has an entry that is no MAC address; it is ignored");
        else if (!find(mac))
            add(mac);
    }
}

static void note_nic(const struct surveyed_nic *found, void *unused)
{
    struct bonded_nic *nic = find(found->mac);
    if (!nic && takes_any_nic)
        nic = add(found->mac);
    if (!nic)
        return;
    memcpy(nic->driver, found->driver, sizeof nic->driver);
    nic->answers = true;
    if (!net.card && (!address || found->mac == nic_preferred_mac()))
        address = found->mac;
}

/* The pool and the residents serve one pair of rings, so a bond copies its data. */
static void attach(struct bonded_nic *nic, struct attachment *a)
{
    uint64_t mac;
    if (os_lookup(nic->driver, os_deadline_ms(ANSWER_MS), &a->driver) != E_OK)
        return;
    if (attachment_open(a, NETDEV_VERSION_OFFLOADS, os_deadline_ms(ANSWER_MS), &mac, &nic->default_mtu) != E_OK)
        attachment_close(a);
    nic->takes_address = nic->knows_speed = false;
    nic->mtu = nic->idle_checks = 0;
}

static err_t configure(struct bonded_nic *nic, const struct attachment *a)
{
    const err_t err = netdev_configure(a->driver, os_deadline_ms(ANSWER_MS), wanted_mtu, net.vlan, &nic->mtu);
    if (err != E_OK)
        nic->mtu = 0;
    return err;
}

err_t bond_configure(uint32_t mtu, uint32_t *granted_out)
{
    err_t err = E_GONE;
    wanted_mtu = *granted_out = mtu;
    for (uint32_t link = 0; link < net.link_count; link++) {
        if (!attachments[link].is_open)
            continue;
        const err_t result = configure(&bonded_nics[link], &attachments[link]);
        if (result == E_OK)
            *granted_out = LWIP_MIN(*granted_out, bonded_nics[link].mtu);
        if (err != E_OK)
            err = result;
    }
    timer_forget_now();
    return err;
}

static void read_speed(struct bonded_nic *nic, const struct attachment *a)
{
    uint32_t mbps = 0;
    err_t err = E_OK;
    if (a->shared->link_up)
        err = netdev_speed(a->driver, os_deadline_ms(ANSWER_MS), &mbps);
    nic->knows_speed = err != E_UNKNOWN && err != E_NOT_DELIVERED;
    if (nic->knows_speed)
        nic->mbps = mbps;
}

void bonded_nics_read_speeds(void)
{
    for (uint32_t link = 0; link < net.link_count; link++) {
        bonded_nics[link].knows_speed = false;
        if (attachments[link].is_open && bonded_nics[link].answers)
            read_speed(&bonded_nics[link], &attachments[link]);
    }
    timer_forget_now();
}

static void prepare(struct bonded_nic *nic, struct attachment *a)
{
    if (!a->is_open)
        attach(nic, a);
    if (!a->is_open)
        return;
    if (!nic->takes_address)
        nic->takes_address = nic->mac == address || netdev_accept_all(a->driver, os_deadline_ms(ANSWER_MS)) == E_OK;
    if (!nic->mtu && net.card)
        configure(nic, a);
    if (!nic->knows_speed)
        read_speed(nic, a);
}

/* A hung driver or NIC keeps its carrier. */
static void watch_progress(struct bonded_nic *nic, struct attachment *a)
{
    const uint32_t waiting_bytes = ring_used(&a->tx);
    const uint64_t position = a->tx.position - waiting_bytes;
    if (waiting_bytes && position == nic->sent_position && a->shared->link_up)
        nic->idle_checks++;
    else
        nic->idle_checks = 0;
    nic->sent_position = position;
}

static void bring_up(void)
{
    uint32_t mtu = UINT32_MAX;
    for (uint32_t link = 0; link < net.link_count; link++)
        if (attachments[link].is_open)
            mtu = LWIP_MIN(mtu, bonded_nics[link].default_mtu);
    if (mtu == UINT32_MAX)
        return;
    nic_end_start();
    card_bring_up(address, mtu);
}

void bonded_nics_check(void)
{
    for (uint32_t link = 0; link < net.link_count; link++) {
        struct attachment *a = &attachments[link];
        if (a->is_open && attachment_works(a, os_deadline_ms(MOMENT_MS)))
            watch_progress(&bonded_nics[link], a);
        else
            attachment_close(a);
    }
    timer_forget_now();
}

void bonded_nics_search(void)
{
    for (uint32_t link = 0; link < net.link_count; link++)
        bonded_nics[link].answers = false;
    if (!net.card)
        address = 0;
    const bool expects_more = nic_survey(note_nic, NULL);
    if (!address || (expects_more && address != nic_preferred_mac())) /* the node is known by its first address */
        return;
    for (uint32_t link = 0; link < net.link_count; link++)
        if (bonded_nics[link].answers)
            prepare(&bonded_nics[link], &attachments[link]);
    if (!net.card)
        bring_up();
}

enum obstacle bonded_nic_obstacle(uint32_t link)
{
    const struct bonded_nic *nic = &bonded_nics[link];
    if (!nic->driver[0])
        return OBSTACLE_ABSENT;
    if (!attachments[link].is_open || !nic->mtu)
        return OBSTACLE_NO_DRIVER;
    if (!nic->takes_address)
        return OBSTACLE_ADDRESS;
    if (!attachments[link].shared->link_up)
        return OBSTACLE_NO_CARRIER;
    if (nic->idle_checks >= STALLED_CHECKS)
        return OBSTACLE_STALLED;
    return nic->mtu < net.netif.mtu ? OBSTACLE_MTU : OBSTACLE_NONE;
}
