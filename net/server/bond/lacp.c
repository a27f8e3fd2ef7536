#include "lacp.h"

#include <base/assert.h>
#include <base/compare.h>

enum { FAST_MS = 1000, SLOW_MS = 30000, PERIODS = 3 };
enum { SYSTEM_PRIORITY = 0xffff, KEY = 1, PORT_PRIORITY = 0xff }; /* the switch's choices come first */
enum { ASSUMED_MBPS = 1000 };

static uint32_t index_of(const struct lacp *l, const struct lacp_port *p)
{
    return (uint32_t)(p - l->ports);
}

struct lacp_pdu lacp_pdu_of(const struct lacp *l, uint32_t port)
{
    ASSERT(port < BOND_LINKS_MAX);
    const struct lacp_port *p = &l->ports[port];
    return (struct lacp_pdu){{l->system, SYSTEM_PRIORITY, KEY, PORT_PRIORITY, (uint16_t)(port + 1), p->state},
                             p->partner};
}

/* ---- what a port hears ---- */

static bool is_same_group(const struct lacp_end *a, const struct lacp_end *b)
{
    return a->system == b->system && a->system_priority == b->system_priority && a->key == b->key;
}

static bool is_same_end(const struct lacp_end *a, const struct lacp_end *b)
{
    return is_same_group(a, b) && a->port == b->port && a->port_priority == b->port_priority &&
           !((a->state ^ b->state) & LACP_AGGREGATES);
}

static void take_pdu(struct lacp *l, struct lacp_port *p, const struct lacp_pdu *pdu, uint64_t now_ms)
{
    const bool is_looped_back = pdu->actor.system == l->system;
    if (l->mode == LACP_OFF || p->hears == HEARS_DISABLED || is_looped_back || !pdu->actor.system)
        return;
    const struct lacp_end own = lacp_pdu_of(l, index_of(l, p)).actor;
    const bool knows_us = is_same_end(&pdu->partner, &own);
    if (!is_same_end(&pdu->actor, &p->partner)) {
        l->distributing &= ~(1u << index_of(l, p));
        p->role = ROLE_LISTENING;
        p->has_news = true;
    }
    if (!knows_us || ((pdu->partner.state ^ own.state) & (LACP_IS_ACTIVE | LACP_WANTS_FAST | LACP_IN_SYNC)))
        p->has_news = true;
    p->partner = pdu->actor;
    if (!knows_us && (pdu->actor.state & LACP_AGGREGATES))
        p->partner.state &= ~LACP_IN_SYNC;
    p->hears = HEARS_CURRENT;
    p->hears_until_ms = now_ms + (uint64_t)PERIODS * (l->mode == LACP_FAST ? FAST_MS : SLOW_MS);
}

static void expire(struct lacp_port *p, uint64_t now_ms)
{
    p->hears = HEARS_EXPIRED;
    p->hears_until_ms = now_ms + (uint64_t)PERIODS * FAST_MS;
    p->partner.state = (p->partner.state & ~LACP_IN_SYNC) | LACP_WANTS_FAST;
}

static bool has_deadline(const struct lacp_port *p)
{
    return p->hears == HEARS_CURRENT || p->hears == HEARS_EXPIRED;
}

static void pass_time(struct lacp_port *p, uint64_t now_ms)
{
    if (!has_deadline(p) || now_ms < p->hears_until_ms)
        return;
    if (p->hears == HEARS_CURRENT) {
        expire(p, now_ms);
    } else {
        p->hears = HEARS_DEFAULTED;
        p->partner = (struct lacp_end){0};
    }
}

static void take_event(struct lacp *l, const struct lacp_event *event, uint64_t now_ms)
{
    struct lacp_port *p = &l->ports[event->port];
    if (event->kind == LACP_PDU_ARRIVED) {
        take_pdu(l, p, &event->pdu, now_ms);
    } else if (event->kind == LACP_LINK_DOWN) {
        p->hears = HEARS_DISABLED;
        p->partner = (struct lacp_end){0};
    } else if (event->kind == LACP_LINK_UP) {
        p->mbps = event->mbps;
        if (l->mode == LACP_OFF)
            p->hears = HEARS_DEFAULTED;
        else if (p->hears == HEARS_DISABLED)
            expire(p, now_ms);
    }
}

/* ---- roles ---- */

static bool is_in_group_of(const struct lacp_port *p, const struct lacp_port *other)
{
    if (p->hears != HEARS_CURRENT)
        return false;
    return p == other ||
           (is_same_group(&p->partner, &other->partner) && (p->partner.state & other->partner.state & LACP_AGGREGATES));
}

static bool is_selected(enum lacp_role role)
{
    return role == ROLE_NEGOTIATING || role == ROLE_ALONE || role == ROLE_AGGREGATED;
}

struct merit {
    uint64_t first, second, third;
};

static bool is_better(struct merit a, struct merit b)
{
    if (a.first != b.first)
        return a.first > b.first;
    return a.second != b.second ? a.second > b.second : a.third > b.third;
}

static struct merit merit_of_group(const struct lacp *l, const struct lacp_port *member)
{
    uint64_t in_sync_mbps = 0, all_mbps = 0;
    bool is_in_use = false;
    for (const struct lacp_port *p = l->ports; p < l->ports + BOND_LINKS_MAX; p++) {
        if (!is_in_group_of(p, member))
            continue;
        const uint32_t mbps = p->mbps ? p->mbps : ASSUMED_MBPS;
        if (p->partner.state & LACP_IN_SYNC)
            in_sync_mbps += mbps;
        all_mbps += mbps;
        is_in_use |= is_selected(p->role);
    }
    return (struct merit){in_sync_mbps, all_mbps, is_in_use};
}

/* A switch without LACP may forward on one port only, and the link that booted the machine is known to work. So
 * it takes over when it is ready, unless it has failed in that role. */
static struct merit merit_alone(const struct lacp *l, const struct lacp_port *p)
{
    const bool is_preferred = index_of(l, p) == l->preferred_port, is_alone = p->role == ROLE_ALONE;
    if (l->mode == LACP_OFF || l->has_failed_over)
        return (struct merit){is_alone, is_preferred, p->mbps};
    return (struct merit){is_preferred, is_alone, p->mbps};
}

/* A port of the group to use, or else the port that works alone, or NULL. */
static const struct lacp_port *choose(const struct lacp *l)
{
    const struct lacp_port *grouped = NULL, *alone = NULL;
    for (const struct lacp_port *p = l->ports; p < l->ports + BOND_LINKS_MAX; p++) {
        if (p->hears == HEARS_CURRENT && (!grouped || is_better(merit_of_group(l, p), merit_of_group(l, grouped))))
            grouped = p;
        if (p->hears == HEARS_DEFAULTED && (!alone || is_better(merit_alone(l, p), merit_alone(l, alone))))
            alone = p;
    }
    return grouped ? grouped : alone;
}

static bool is_slower(const struct lacp *l, const struct lacp_port *port)
{
    for (const struct lacp_port *p = l->ports; p < l->ports + BOND_LINKS_MAX; p++)
        if (port->mbps && p->mbps > port->mbps && is_in_group_of(p, port) && (p->partner.state & LACP_IN_SYNC))
            return true;
    return false;
}

static enum lacp_role role_of(const struct lacp *l, const struct lacp_port *p, const struct lacp_port *chosen)
{
    const uint8_t ready = LACP_IN_SYNC | LACP_COLLECTS;
    if (p->hears == HEARS_DISABLED)
        return ROLE_DOWN;
    if (p->hears == HEARS_EXPIRED)
        return p->partner.system ? ROLE_NO_PARTNER : ROLE_LISTENING;
    ASSERT(chosen);
    if (p->hears == HEARS_DEFAULTED && chosen->hears == HEARS_CURRENT)
        return ROLE_NO_PARTNER;
    if (p->hears == HEARS_DEFAULTED)
        return p == chosen ? ROLE_ALONE : ROLE_BACKUP;
    if (!is_in_group_of(p, chosen))
        return ROLE_OTHER_GROUP;
    if (is_slower(l, p))
        return ROLE_SLOWER;
    return (p->partner.state & ready) == ready ? ROLE_AGGREGATED : ROLE_NEGOTIATING;
}

static uint8_t state_of(const struct lacp *l, const struct lacp_port *p)
{
    uint8_t state = LACP_IS_ACTIVE | LACP_AGGREGATES;
    if (p->role == ROLE_DOWN)
        return 0;
    if (l->mode == LACP_FAST)
        state |= LACP_WANTS_FAST;
    if (is_selected(p->role))
        state |= LACP_IN_SYNC;
    if (p->role == ROLE_NEGOTIATING && (p->partner.state & LACP_IN_SYNC))
        state |= LACP_COLLECTS;
    if (p->role == ROLE_ALONE || p->role == ROLE_AGGREGATED)
        state |= LACP_COLLECTS | LACP_DISTRIBUTES;
    if (!p->partner.system)
        state |= LACP_DEFAULTED;
    if (p->hears == HEARS_EXPIRED)
        state |= LACP_EXPIRED;
    return state;
}

/* ---- sending ---- */

static uint64_t next_send_ms(const struct lacp_port *p)
{
    const bool is_slow = p->hears == HEARS_CURRENT && !(p->partner.state & LACP_WANTS_FAST);
    const uint64_t periodic_ms = p->sent_ms + (is_slow ? SLOW_MS : FAST_MS);
    return larger(p->has_news ? 0 : periodic_ms, p->may_send_ms[0]);
}

static void note_sent(struct lacp_port *p, uint64_t now_ms)
{
    for (uint32_t i = 1; i < LACP_SENDS_A_SECOND; i++)
        p->may_send_ms[i - 1] = p->may_send_ms[i];
    p->may_send_ms[LACP_SENDS_A_SECOND - 1] = now_ms + FAST_MS;
    p->sent_ms = now_ms;
    p->has_news = false;
}

static void update_port(const struct lacp *l, struct lacp_port *p, uint64_t now_ms, struct lacp_update *update)
{
    const uint32_t bit = 1u << index_of(l, p);
    const uint8_t state = state_of(l, p);
    p->has_news |= state != p->state;
    p->state = state;
    if (is_selected(p->role))
        update->collecting |= bit;
    if (state & LACP_DISTRIBUTES)
        update->distributing |= bit;
    if (l->mode == LACP_OFF || p->role == ROLE_DOWN)
        return;
    if (next_send_ms(p) <= now_ms) {
        update->sending |= bit;
        note_sent(p, now_ms);
    }
    update->next_ms = smaller(update->next_ms, next_send_ms(p));
    if (has_deadline(p))
        update->next_ms = smaller(update->next_ms, p->hears_until_ms);
}

struct lacp_update lacp_step(struct lacp *l, const struct lacp_event *event, uint64_t now_ms)
{
    struct lacp_update update = {.next_ms = UINT64_MAX};
    ASSERT(event->port < BOND_LINKS_MAX);
    take_event(l, event, now_ms);
    for (struct lacp_port *p = l->ports; p < l->ports + BOND_LINKS_MAX; p++)
        pass_time(p, now_ms);
    const struct lacp_port *chosen = choose(l);
    for (struct lacp_port *p = l->ports; p < l->ports + BOND_LINKS_MAX; p++) {
        if (p->role == ROLE_ALONE && p->hears == HEARS_DISABLED && index_of(l, p) == l->preferred_port)
            l->has_failed_over = true;
        p->role = role_of(l, p, chosen);
        update_port(l, p, now_ms, &update);
    }
    update.has_moved = update.distributing && !(update.distributing & l->distributing);
    l->distributing = update.distributing;
    ASSERT(!(update.distributing & ~update.collecting) && update.next_ms > now_ms);
    return update;
}
