/* Decides which links of a bond carry traffic, with LACP (IEEE 802.1AX) or without. It is a pure step function.
 *
 * 1. The bond is always the active side, and all its ports have one key.
 * 2. A partner's word lasts for three of the periods that the bond asks for. A port without a partner listens for 3 s,
 *    and then counts as not having one.
 * 3. Ports with the same partner system and key form a group, and one group is in use. That is the one with the most
 *    bandwidth in sync, then with the most bandwidth, then the present one. So no timer has to wait for more ports.
 * 4. A port stands by while a faster one of its group is in sync.
 * 5. A port of that group collects. It distributes while its partner is in sync, collects, and knows the port
 * correctly.
 * 6. While no port has a partner, one port works alone. It keeps that role for as long as it can.
 * 7. A port sends at the rate that its partner asks for, and at once when either side has news. It sends at most three
 *    times in a second. */
#pragma once

#include <abi/bond_link.h>

enum lacp_mode { LACP_OFF, LACP_FAST, LACP_SLOW };

enum lacp_state_bit {
    LACP_IS_ACTIVE = 1,
    LACP_WANTS_FAST = 2,
    LACP_AGGREGATES = 4,
    LACP_IN_SYNC = 8,
    LACP_COLLECTS = 16,
    LACP_DISTRIBUTES = 32,
    LACP_DEFAULTED = 64,
    LACP_EXPIRED = 128
};

/* One end of a link. `system` is a MAC address with its first byte lowest. */
struct lacp_end {
    uint64_t system;
    uint16_t system_priority, key, port_priority, port;
    uint8_t state;
};

struct lacp_pdu {
    struct lacp_end actor, partner;
};

enum lacp_role {
    ROLE_DOWN,
    ROLE_LISTENING,
    ROLE_NO_PARTNER,
    ROLE_NEGOTIATING,
    ROLE_OTHER_GROUP, /* this role and the later ones are those of a link that works */
    ROLE_SLOWER,
    ROLE_BACKUP,
    ROLE_ALONE,
    ROLE_AGGREGATED
};

enum { LACP_SENDS_A_SECOND = 3 };

struct lacp_port {
    enum lacp_role role;
    enum { HEARS_DISABLED, HEARS_EXPIRED, HEARS_DEFAULTED, HEARS_CURRENT } hears;
    struct lacp_end partner; /* zeroed: none */
    uint32_t mbps;
    uint8_t state;
    bool has_news;
    uint64_t hears_until_ms, sent_ms, may_send_ms[LACP_SENDS_A_SECOND];
};

/* Set the first three fields, and zero the rest. */
struct lacp {
    enum lacp_mode mode;
    uint64_t system;
    uint32_t preferred_port; /* to work alone */
    uint32_t distributing;
    bool has_failed_over; /* the preferred port has lost its link while it worked alone */
    struct lacp_port ports[BOND_LINKS_MAX];
};

struct lacp_event {
    enum { LACP_TIME_PASSED, LACP_LINK_UP, LACP_LINK_DOWN, LACP_PDU_ARRIVED } kind;
    uint32_t port;
    uint32_t mbps; /* of a link that is up; 0: unknown. The event may repeat */
    struct lacp_pdu pdu;
};

/* Sets of ports have one bit for each. */
struct lacp_update {
    uint32_t collecting, distributing;
    uint32_t sending; /* these send lacp_pdu_of now */
    bool has_moved;   /* all traffic now takes other links, so the switches have to learn the address again */
    uint64_t next_ms; /* step again by then; UINT64_MAX: never */
};

struct lacp_update lacp_step(struct lacp *l, const struct lacp_event *event, uint64_t now_ms);
struct lacp_pdu lacp_pdu_of(const struct lacp *l, uint32_t port);
