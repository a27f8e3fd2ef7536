/* The rings of abi/netdev.h with one driver. When the driver ends, its successor is attached to with fresh rings; what
 * was in the old ones is lost, as on any wire. */
#pragma once

#include <abi/bond_link.h>
#include <abi/netdev.h>
#include <base/ring.h>
#include <os/memory.h>

struct attachment {
    bool is_open;
    handle_t driver, to_driver;
    struct os_memory memory;
    struct netdev_shared *shared;
    struct ring_end rx, tx;
    uint64_t lost;
    uint64_t overtaking_bytes; /* of the datagrams that have passed waiting TCP data */
};

/* One for each of net.link_count. */
extern struct attachment attachments[BOND_LINKS_MAX];

/* The caller has set `driver`. After an error, it may try another version. */
err_t attachment_open(struct attachment *a, uint32_t version, uint64_t deadline, uint64_t *mac_out, uint32_t *mtu_out);
void attachment_close(struct attachment *a); /* also closes `driver` */
/* False if the driver has ended or has broken a ring. One that is only slow has no successor yet. */
bool attachment_works(const struct attachment *a, uint64_t deadline);
uint64_t attachment_lost(const struct attachment *a); /* frames dropped on either side of the rings */
