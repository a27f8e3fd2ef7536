/* One process's use of the view of a socket or of an epoll set. */
#pragma once

#include <abi/file.h>
#include <os/sync.h>

#include "../files/readiness/trust.h"

struct viewer {
    struct os_mutex lock; /* only tried: a second thread asks the server */
    uint32_t calls;       /* that a view could have spared, since `counted_from` */
    struct socket_view *page;
    uint64_t counted_from; /* by the TSC */
    struct trust trust;
};

/* These three return false if the server must be asked. Signals are held. */
bool viewer_poll(struct viewer *v, uint32_t *ready_out);
bool viewer_lacks_input(struct viewer *v); /* a receive would wait */
bool viewer_collect(struct viewer *v, struct watch_event *events, uint32_t most, uint32_t *count_out);

/* After the server was asked instead. Frequent calls that do not wait get a view. */
void viewer_note_answer(struct viewer *v, handle_t object, err_t err, bool could_wait);
void viewer_end(struct viewer *v);
