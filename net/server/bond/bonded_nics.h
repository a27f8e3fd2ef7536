/* The NICs of the bond: finds them, attaches to their drivers, and says whether each can be used. */
#pragma once

#include <abi/bond_link.h>

enum obstacle {
    OBSTACLE_NONE,
    OBSTACLE_ABSENT,
    OBSTACLE_NO_DRIVER,
    OBSTACLE_ADDRESS,
    OBSTACLE_NO_CARRIER,
    OBSTACLE_STALLED,
    OBSTACLE_MTU
};

struct bonded_nic {
    uint64_t mac;
    char driver[32]; /* empty: it has not been found */
    uint32_t mbps;   /* 0: unknown */
    uint64_t received_bytes, sent_bytes;

    bool answers; /* in the last survey */
    bool takes_address, knows_speed;
    uint32_t default_mtu, mtu; /* mtu 0: it is not configured */
    uint32_t idle_checks;      /* in a row, at which frames waited and none had left */
    uint64_t sent_position;
};

extern struct bonded_nic bonded_nics[BOND_LINKS_MAX]; /* net.link_count of them */

void bonded_nics_start(void);
/* Call these two once a second. The first notices drivers that have ended or hang. The second prepares new NICs, and
 * brings the card up when the bond's address can be chosen. */
void bonded_nics_check(void);
void bonded_nics_search(void);
void bonded_nics_read_speeds(void); /* a carrier has changed */
enum obstacle bonded_nic_obstacle(uint32_t link);
