/* Spreads flows over links by a hash of the destination address and both ports. All packets of a flow take one link,
 * and so stay in order. A fragment's hash has no ports. */
#pragma once

#include <port/lwip.h>

/* `links` has a bit for each link that can be chosen, and is not 0. */
uint32_t spread_frame(const struct pbuf *frame, uint32_t links);
uint32_t spread_connection(const struct tcp_pcb *pcb, uint32_t links); /* as its frames */
