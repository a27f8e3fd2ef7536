/* The ports that the system chooses. The range is Linux's, which /proc/sys/net/ipv4/ip_local_port_range repeats. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { EPHEMERAL_FIRST = 32768, EPHEMERAL_LAST = 60999, EPHEMERAL_PORTS = EPHEMERAL_LAST - EPHEMERAL_FIRST + 1 };

/* Those of one protocol. All zero: none is in use. */
struct ephemeral_ports {
    uint64_t used[(EPHEMERAL_PORTS + 63) / 64];
    uint16_t latest; /* that was offered */
};

static inline bool is_ephemeral(uint16_t port)
{
    return port >= EPHEMERAL_FIRST && port <= EPHEMERAL_LAST;
}

/* Ignores a port outside the range. */
void ephemeral_mark(struct ephemeral_ports *ports, uint16_t port, bool is_used);
/* Offers the unused ports in turn, so that a released one rests for as long as possible. 0: all are in use. */
uint16_t ephemeral_offer(struct ephemeral_ports *ports);
