/* A line with LOG_EVENT_BOND_LINK becomes an event, and the cluster keeps only so many of those.
 *   - What a healthy link goes through while the node starts has no such line.
 *   - A link that keeps changing gets BURST lines, and then one in each PAUSE_MS with its state of that moment. */
#include "link_report.h"

#include "../server.h"
#include "bonded_nics.h"

#include <base/format.h>
#include <base/mac_text.h>
#include <base/time_units.h>
#include <os/log.h>
#include <port/timer.h>

#include <string.h>

enum { BURST = 12, PAUSE_MS = 60000 };

struct state {
    const char *text;
    enum { USUAL, PASSING, UNUSUAL } kind;
};

static struct history {
    const struct state *logged;
    uint64_t logged_partner, rested_ms;
    uint32_t losses;
    bool is_up, has_been_up;
} histories[BOND_LINKS_MAX];

static const struct state *state_of(const struct lacp *l, uint32_t link)
{
    static const struct state obstacles[] = {[OBSTACLE_ABSENT] = {"no such NIC was found", USUAL},
                                             [OBSTACLE_NO_DRIVER] = {"no working driver", USUAL},
                                             [OBSTACLE_ADDRESS] = {"its driver cannot use the bond's address", UNUSUAL},
                                             [OBSTACLE_NO_CARRIER] = {"no carrier", USUAL},
                                             [OBSTACLE_STALLED] = {"the NIC does not send", UNUSUAL},
                                             [OBSTACLE_MTU] = {"its MTU is below the bond's", UNUSUAL}};
    static const struct state roles[] = {[ROLE_DOWN] = {"starting", PASSING},
                                         [ROLE_LISTENING] = {"waiting for an LACP partner", PASSING},
                                         [ROLE_NO_PARTNER] = {"no LACP partner answers", UNUSUAL},
                                         [ROLE_NEGOTIATING] = {"its partner is not ready", PASSING},
                                         [ROLE_OTHER_GROUP] = {"standby, leads to another switch or group", USUAL},
                                         [ROLE_SLOWER] = {"standby, slower than the others", UNUSUAL},
                                         [ROLE_BACKUP] = {"standby", USUAL},
                                         [ROLE_ALONE] = {"active, but the switch does not speak LACP", UNUSUAL},
                                         [ROLE_AGGREGATED] = {"active", USUAL}};
    const enum obstacle obstacle = bonded_nic_obstacle(link);
    if (obstacle != OBSTACLE_NONE)
        return &obstacles[obstacle];
    if (l->ports[link].role == ROLE_ALONE && l->mode == LACP_OFF)
        return &roles[ROLE_AGGREGATED];
    return &roles[l->ports[link].role];
}

static bool is_up(const struct lacp_port *port)
{
    return port->role >= ROLE_OTHER_GROUP;
}

struct bond_link link_report_row(const struct lacp *l, uint32_t link)
{
    const struct bonded_nic *nic = &bonded_nics[link];
    const struct lacp_port *port = &l->ports[link];
    struct bond_link row = {.mac = nic->mac,
                            .partner = port->partner.system,
                            .received_bytes = nic->received_bytes,
                            .sent_bytes = nic->sent_bytes,
                            .speed_mbps = nic->mbps,
                            .losses = histories[link].losses,
                            .partner_port = port->partner.port,
                            .partner_key = port->partner.key,
                            .is_up = is_up(port),
                            .is_active = l->distributing >> link & 1};
    base_format(row.nic, sizeof row.nic, "%s", nic->driver);
    base_format(row.state, sizeof row.state, "%s", state_of(l, link)->text);
    return row;
}

static void log_link(const struct bond_link *row, bool is_event)
{
    char partner[48] = "";
    const struct mac_text mac = mac_text(row->mac);
    const char *name = row->nic[0] ? row->nic : mac.text;
    if (row->partner)
        base_format(partner, sizeof partner, "; partner %s port %u", mac_text(row->partner).text, row->partner_port);
    if (is_event)
        os_log_event(LOG_EVENT_BOND_LINK, row->is_up ? LOG_SEVERITY_INFO : LOG_SEVERITY_WARNING,
                     "net: bond: link %s: %s%s", name, row->state, partner);
    else
        os_log("net: link %s: %s%s", name, row->state, partner);
}

static void report_change(const struct lacp *l, uint32_t link, uint64_t now_ms)
{
    struct history *h = &histories[link];
    const struct lacp_port *port = &l->ports[link];
    const struct state *state = state_of(l, link);
    const bool was_lost = h->is_up && !is_up(port);
    if (was_lost)
        h->losses++;
    h->is_up = is_up(port);
    const bool has_changed = state != h->logged || (port->partner.system && port->partner.system != h->logged_partner);
    if (has_changed && (state->kind != PASSING || was_lost) && h->rested_ms < now_ms + (uint64_t)BURST * PAUSE_MS) {
        const struct bond_link row = link_report_row(l, link);
        log_link(&row, h->has_been_up || state->kind == UNUSUAL);
        h->logged = state;
        h->logged_partner = row.partner;
        h->rested_ms = LWIP_MAX(h->rested_ms, now_ms) + PAUSE_MS;
    }
    h->has_been_up |= h->is_up;
}

void link_report_changes(const struct lacp *l)
{
    for (uint32_t link = 0; link < net.link_count; link++)
        report_change(l, link, timer_now_us() / US_PER_MS);
}
