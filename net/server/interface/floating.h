/* The cluster address. floating.c has the rules. */
#pragma once

#include "../server.h"

#include <idl/net.h>

void floating_start(void);
bool floating_is_held(const ip_addr_t *ip); /* it is the cluster address, and this node answers for it now */
/* Every frame from the NIC and to the NIC passes one of these. False: it is to be discarded. */
bool floating_admits(const struct pbuf *p);
bool floating_may_send(const struct pbuf *p);

err_t floating_handle_address(struct request *r, const struct net_cluster_address_in *in,
                              struct net_cluster_address_out *out);
err_t floating_handle_hold(struct request *r, const struct net_hold_cluster_address_in *in,
                           struct net_hold_cluster_address_out *out);
err_t floating_handle_renew(struct request *r, const struct net_renew_cluster_address_in *in,
                            struct net_renew_cluster_address_out *out);
err_t floating_handle_drop(struct request *r, const struct net_drop_cluster_address_in *in,
                           struct net_drop_cluster_address_out *out);
