/* Runs the machine of lacp.h on the bonded NICs. */
#include "bond.h"

#include "../interface/announcement.h"
#include "../interface/attachment.h"
#include "bonded_nics.h"
#include "link_report.h"
#include "slow_frames.h"
#include "spread.h"

#include <base/time_units.h>
#include <os/log.h>
#include <os/setting.h>
#include <port/timer.h>

#include <string.h>

enum { MULTICAST_BIT = 1 };

static struct lacp lacp;
static uint32_t collecting;
static struct timer timer;

/* A switch without LACP learns from these frames too. So while a link works alone, it exchanges addresses with the NIC
 * that has given the bond its own. */
static uint64_t source_of(uint32_t link)
{
    for (uint32_t alone = 0; alone < net.link_count; alone++) {
        if (lacp.ports[alone].role == ROLE_ALONE && link == alone)
            return lacp.system;
        if (lacp.ports[alone].role == ROLE_ALONE && bonded_nics[link].mac == lacp.system)
            return bonded_nics[alone].mac;
    }
    return bonded_nics[link].mac;
}

static void send_slow_frame(uint32_t link, const uint8_t frame[SLOW_FRAME_BYTES])
{
    struct attachment *a = &attachments[link];
    if (!a->is_open ||
        ring_put(&a->tx, &(struct netdev_frame){0}, sizeof(struct netdev_frame), frame, SLOW_FRAME_BYTES))
        a->lost++;
}

static void step(const struct lacp_event *event)
{
    const struct lacp_update update = lacp_step(&lacp, event, timer_now_us() / US_PER_MS);
    collecting = update.collecting;
    for (uint32_t link = 0; link < net.link_count; link++) {
        if (!(update.sending >> link & 1))
            continue;
        uint8_t frame[SLOW_FRAME_BYTES];
        const struct lacp_pdu pdu = lacp_pdu_of(&lacp, link);
        slow_frame_encode(frame, source_of(link), &pdu);
        send_slow_frame(link, frame);
    }
    timer_set(&timer, update.next_ms == UINT64_MAX ? TIMER_NEVER : update.next_ms * US_PER_MS);
    if (update.distributing)
        netif_set_link_up(&net.netif);
    else
        netif_set_link_down(&net.netif);
    if (update.has_moved)
        announcement_start();
}

static void on_timer(struct timer *t)
{
    step(&(struct lacp_event){.kind = LACP_TIME_PASSED});
    link_report_changes(&lacp);
}

static void step_link(uint32_t link)
{
    if (bonded_nic_obstacle(link) == OBSTACLE_NONE)
        step(&(struct lacp_event){.kind = LACP_LINK_UP, .port = link, .mbps = bonded_nics[link].mbps});
}

/* Links that have come are taken before those that have gone, so that lwIP's link stays up if it can. The first of
 * them may begin to work alone, so the preferred one leads. */
static void step_links(void)
{
    if (!net.card)
        return;
    memcpy(&lacp.system, net.netif.hwaddr, ETH_HWADDR_LEN);
    for (uint32_t link = 0; link < net.link_count; link++) {
        if (bonded_nics[link].mac != lacp.system)
            continue;
        lacp.preferred_port = link;
        step_link(link);
    }
    for (uint32_t link = 0; link < net.link_count; link++)
        step_link(link);
    for (uint32_t link = 0; link < net.link_count; link++)
        if (bonded_nic_obstacle(link) != OBSTACLE_NONE)
            step(&(struct lacp_event){.kind = LACP_LINK_DOWN, .port = link});
    link_report_changes(&lacp);
}

void bond_start(void)
{
    const char *mode = os_setting("bond");
    if (!mode || strcmp(mode, "off") == 0) {
        if (os_setting("bond_nics"))
            os_log_warning("net: `bond_nics` has no effect while `bond` is off");
        return;
    }
    net.is_bond = true;
    if (strcmp(mode, "lacp") == 0)
        lacp.mode = LACP_FAST;
    else if (strcmp(mode, "lacp-slow") == 0)
        lacp.mode = LACP_SLOW;
    timer.expired = on_timer;
    bonded_nics_start();
}

void bond_check(void)
{
    bonded_nics_check();
    step_links();
    bonded_nics_search();
    timer_forget_now();
    step_links();
}

void bond_links_changed(void)
{
    bonded_nics_read_speeds();
    step_links();
}

bool bond_link_of_frame(const struct pbuf *frame, uint32_t *link_out)
{
    if (!lacp.distributing)
        return false;
    *link_out = spread_frame(frame, lacp.distributing);
    bonded_nics[*link_out].sent_bytes += frame->tot_len;
    return true;
}

uint32_t bond_link_of_connection(const struct tcp_pcb *pcb)
{
    return lacp.distributing ? spread_connection(pcb, lacp.distributing) : 0;
}

static void take_slow_frame(uint32_t link, uint32_t frame_bytes)
{
    uint8_t frame[SLOW_FRAME_BYTES] = {0};
    struct lacp_event event = {.kind = LACP_PDU_ARRIVED, .port = link};
    ring_copy(&attachments[link].rx, sizeof(struct netdev_frame), frame, LWIP_MIN(frame_bytes, sizeof frame));
    if (slow_frame_decode(frame, &event.pdu)) {
        step(&event);
        link_report_changes(&lacp);
    } else if (lacp.mode != LACP_OFF && slow_frame_answer_marker(frame, source_of(link))) {
        send_slow_frame(link, frame);
    }
}

/* The NICs do not filter by address. A switch may also send the bond's own broadcast to another of its links. */
static bool is_for_us(const struct eth_hdr *header)
{
    if (memcmp(&header->src, net.netif.hwaddr, ETH_HWADDR_LEN) == 0)
        return false;
    return (header->dest.addr[0] & MULTICAST_BIT) || memcmp(&header->dest, net.netif.hwaddr, ETH_HWADDR_LEN) == 0;
}

bool bond_intercept(uint32_t link, uint32_t bytes)
{
    struct ring_end *rx = &attachments[link].rx;
    struct eth_hdr header;
    if (bytes >= sizeof(struct netdev_frame) + sizeof header) {
        const uint32_t frame_bytes = bytes - sizeof(struct netdev_frame);
        ring_copy(rx, sizeof(struct netdev_frame), &header, sizeof header);
        if (header.type == PP_HTONS(SLOW_FRAME_TYPE)) {
            take_slow_frame(link, frame_bytes);
        } else if ((collecting >> link & 1) && is_for_us(&header)) {
            bonded_nics[link].received_bytes += frame_bytes;
            return false;
        }
    }
    ring_drop(rx, bytes);
    return true;
}

err_t bond_handle_list(struct request *r, const struct net_bond_in *in, struct net_bond_out *out)
{
    static struct bond_link rows[BOND_LINKS_MAX];
    if (!net.is_bond)
        return E_NOT_FOUND;
    for (uint32_t link = 0; link < net.link_count; link++)
        rows[link] = link_report_row(&lacp, link);
    out->mode = os_setting("bond");
    out->mode_length = (uint32_t)strlen(out->mode);
    out->links = (const void *)rows;
    out->links_length = net.link_count * sizeof *rows;
    net_bond_reply(request_keep(r), E_OK, out);
    return REPLY_LATER;
}
