/* The links of a bond, as net.bond lists them. MAC addresses have their first byte lowest. */
#pragma once

#include <abi/types.h>

#define BOND_LINKS_MAX 8u

struct bond_link {
    uint64_t mac;     /* the NIC's own */
    uint64_t partner; /* the LACP system id of the switch; 0: none */
    uint64_t received_bytes, sent_bytes;
    uint32_t speed_mbps; /* 0: unknown */
    uint32_t losses;     /* how often it has ceased to be up */
    uint16_t partner_port, partner_key;
    uint16_t is_up;     /* it carries traffic, or can take over */
    uint16_t is_active; /* it carries traffic */
    char nic[32];       /* the name of its driver, or empty */
    char state[64];     /* for people */
};
_Static_assert(sizeof(struct bond_link) == 144, "bond_link");
