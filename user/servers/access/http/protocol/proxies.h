/* Reverse proxies, which the configuration names in `trusted_proxies`.
 *
 * Each proxy appends the address of its own client to X-Forwarded-For. An entry is believed only if a trusted proxy
 * has appended it, so the client is the last entry that is not itself a trusted proxy. No other header counts, since a
 * proxy passes on those that it does not set. */
#pragma once

#include "http/http.h"

/* `address` is IPv4, in host byte order. */
bool proxy_is_trusted(uint32_t address);
/* Sets x->address, and changes x->peer from the other end of the connection to the client. Consumes the list. */
void proxy_find_client(struct exchange *x, char *forwarded_for);
