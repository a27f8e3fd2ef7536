/* See ephemeral.h. */
#include "ephemeral.h"

#include <port/lwip.h>

void ephemeral_mark(struct ephemeral_ports *ports, uint16_t port, bool is_used)
{
    if (!is_ephemeral(port))
        return;
    const uint32_t place = port - EPHEMERAL_FIRST;
    if (is_used)
        ports->used[place / 64] |= 1ull << place % 64;
    else
        ports->used[place / 64] &= ~(1ull << place % 64);
}

/* Returns EPHEMERAL_PORTS or more if no port from that place on is unused. */
static uint32_t first_unused(const struct ephemeral_ports *ports, uint32_t place)
{
    for (; place < EPHEMERAL_PORTS; place += 64 - place % 64) {
        const uint64_t unused = ~ports->used[place / 64] >> place % 64;
        if (unused)
            return place + (uint32_t)__builtin_ctzll(unused);
    }
    return place;
}

uint16_t ephemeral_offer(struct ephemeral_ports *ports)
{
    if (!ports->latest) /* peers may remember the connections of the server's previous run */
        ports->latest = (uint16_t)(EPHEMERAL_FIRST + port_random() % EPHEMERAL_PORTS);
    uint32_t place = first_unused(ports, ports->latest - EPHEMERAL_FIRST + 1u);
    if (place >= EPHEMERAL_PORTS)
        place = first_unused(ports, 0);
    if (place >= EPHEMERAL_PORTS)
        return 0;
    ports->latest = (uint16_t)(EPHEMERAL_FIRST + place);
    return ports->latest;
}
