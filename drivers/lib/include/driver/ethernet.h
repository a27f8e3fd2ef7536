/* Ethernet's minimum frame length, for NICs that do not pad every frame themselves. */
#pragma once

#include <abi/types.h>

#define ETHERNET_FRAME_MIN 60u
#define ETHERNET_CRC_BYTES 4u

/* Returns the new length. */
static inline uint32_t ethernet_pad(uint8_t *frame, uint32_t bytes)
{
    while (bytes < ETHERNET_FRAME_MIN)
        frame[bytes++] = 0;
    return bytes;
}
