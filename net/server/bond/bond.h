/* Several NICs as one card. Link N is attachments[N], and port N of lacp.h.
 *   - The bond has the MAC address of one of its NICs, and keeps it whatever becomes of that NIC.
 *   - lwIP's link is up while some link distributes. So DHCP waits for the bond, and one lost link changes nothing
 * above.
 *   - lwIP gets only frames from links that collect. So it sees each broadcast once.
 *   - No call to a driver waits long, since the other links' partners would give the bond up meanwhile. */
#pragma once

#include "../server.h"

#include <idl/net.h>

void bond_start(void); /* sets net.is_bond */

/* ---- for card.c ---- */
void bond_check(void);
void bond_links_changed(void);
err_t bond_configure(uint32_t mtu, uint32_t *granted_out);
bool bond_link_of_frame(const struct pbuf *frame, uint32_t *link_out); /* false: no link carries traffic */
uint32_t bond_link_of_connection(const struct tcp_pcb *pcb);
/* Looks at a link's next record, which has `bytes`. True: it was not for lwIP, and has been removed. */
bool bond_intercept(uint32_t link, uint32_t bytes);

err_t bond_handle_list(struct request *r, const struct net_bond_in *in, struct net_bond_out *out);
