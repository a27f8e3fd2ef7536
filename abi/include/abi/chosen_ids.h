/* The ids and capabilities that a process has chosen. They are nominal: they take from what its role allows, and the
 * process can overwrite them. */
#pragma once

#include <abi/monitor.h>

/* A process keeps this at CHOSEN_IDS_VA, for the process server, from its first change on. If it has only inherited a
 * change, it does so before it acts on another process. */
struct chosen_ids {
    struct shown_ids user, group;
    uint32_t is_restricted; /* to processes that have its ids */
    uint32_t exemptions;    /* from that, which are in progress */
};
#define CHOSEN_IDS_VA (PROCESS_PARTS_VA - 0x4000)

/* Optional. Follows struct inherited_more. Zeros are the defaults. */
struct inherited_rights {
    uint64_t unbounded; /* capabilities that have left the bounding set */
    uint64_t withheld;  /* those that root does not get back */
    uint64_t inheritable, ambient;
    uint32_t secure_bits, no_new_privileges;
    uint32_t personality; /* belongs to the Linux runtime */
    uint32_t group_count; /* The groups follow, in order. struct inherited_user has only the first few. */
};
