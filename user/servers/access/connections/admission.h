/* Limits on a server's connections: in all, and from one address, so that one host cannot shut the others out. Of the
 * connections whose user is known, each account has a share.
 * `lock` guards the fields that follow it. `open` is the sum of the visitors' counts, and a visitor keeps its place in
 * the table while it has a connection. No function waits for a connection. */
#pragma once

#include "connection.h"
#include "rate.h"

#include <pthread.h>

struct ticket; /* of an admitted connection */

struct admission {
    const char *server, *resource; /* for the log */
    uint64_t bytes_each;
    struct rate per_address;            /* new connections; all addresses together may have twice that */
    bool (*is_proxy)(uint32_t address); /* for such an address only the limits of all apply; may be NULL */

    pthread_mutex_t lock;
    uint32_t open;
    struct ticket *assigned; /* those with a user */
    struct rate arrivals, log_lines;
    struct visitor {
        uint32_t address, open;
        struct rate arrivals;
    } visitors[CONNECTIONS_MAX];
};

#define ADMISSION(name, connections, bytes, rate, burst)                                                               \
    {.server = (name),                                                                                                 \
     .resource = (connections),                                                                                        \
     .bytes_each = (bytes),                                                                                            \
     .per_address = {rate, burst, 0},                                                                                  \
     .lock = PTHREAD_MUTEX_INITIALIZER,                                                                                \
     .arrivals = {2 * (rate), 2 * (burst), 0},                                                                         \
     .log_lines = {1, 1, 0}}

/* Runs `serve` in a thread of its own, and counts the connection until that returns. False: a limit is reached, and the
 * socket is still the caller's. */
bool admission_serve(struct admission *a, handle_t socket, uint32_t peer,
                     void (*serve)(handle_t socket, struct ticket *ticket));
/* Counts the connection for `user`, until it ends or is unassigned. False: that user's share is used up. */
bool admission_assign(struct ticket *ticket, uint32_t user);
void admission_unassign(struct ticket *ticket);
bool admission_is_idle(struct admission *a);
