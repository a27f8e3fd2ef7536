/* What a member of a job has in the network server: its identity, and its ends of the TCP connections to other members.
 * These are its *streams*. net/server/members/members.h has the rules. For any other task, nothing here has an effect.
 */
#pragma once

#include <abi/members.h>

#include "mover.h"

/* The task must be frozen from this call to the end of the final capture, and every member must have made it before any
 * begins that capture. */
void connections_save_senders(void);
/* After the final capture. The exclusive or over all members is 0 if the images have both ends of each stream. */
uint64_t connections_checksum(void);

/* A capture calls the first before its sockets, and the second for each stream that it finds. */
void streams_begin(void);
void stream_save(handle_t socket, uint64_t place, uint64_t owner, const struct saved_stream *described);

/* A restore calls the first before it creates sockets, and the second for each new TCP or UDP socket. */
void streams_restore_identity(void);
void streams_claim(handle_t socket);
void stream_restore_unsent(handle_t socket, uint64_t badge);
/* False: the task is no member. */
bool streams_bind_without_node(handle_t socket, const struct socket_address *address);

/* These are for both. */
bool is_members_address(const struct socket_address *address); /* its own */
