/* TCP connections within a task, and through streams.h those to the other members of its job. */
#pragma once

#include "streams.h"

/* A capture calls these in order, the last two for each socket. */
void connections_clear(void);
void connections_find_queued(const struct object *socket);
/* Saves the connection that the socket is, or those in a listener's queue. False: one cannot be saved. */
bool connections_save(const struct object *socket, bool listens);

/* `by_badge` has the new handles, by server and old badge. */
void connections_restore(struct map *by_badge);
/* After the listeners and the epoll instances. */
void connections_start(const struct map *by_badge);

/* A TCP listener on its node's own IPv4 address continues on that of the next node. */
static inline bool listener_follows_node(const struct saved_socket *s)
{
    return s->listens && s->family == SOCKET_IPV4 && s->local.ip[0] != 0 && s->local.ip[0] != 127 &&
           !is_members_address(&s->local);
}
