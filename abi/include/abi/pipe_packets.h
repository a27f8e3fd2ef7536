/* A write to a pipe end with OPEN_DIRECT makes one *packet* of at most PIPE_ATOMIC_BYTES.
 *   - A read or peek covers one packet, or the ordinary bytes before the next.
 *   - A read discards the rest of its packet. An inline read of the greatest length does not, because programs of
 *     earlier releases send that for a longer buffer.
 *   - Bytes of a packet that are given back form a packet again.
 *   - A pipe holds one packet for each page of its capacity.
 *   - Once an end has had the flag, file.flags reports it for all ends, and the pipe gives no ring or read-ahead. */
#pragma once

#include <abi/types.h>

/* As enum saved_kind, on a pipe end: one record with all its struct pipe_packet. load: after its bytes. */
#define SAVED_PACKETS 112u

struct pipe_packet {
    uint32_t offset; /* from the pipe's first unread byte */
    uint32_t bytes;
};
