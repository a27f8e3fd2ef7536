/* What the network server needs of os/watch.h to show sets in views (abi/socket_view.h). A set's socket_view messages
 * go to the server's own handlers. */
#pragma once

#include <abi/socket_view.h>
#include <os/watch.h>

struct view; /* the server's */

struct watch_view_ops {
    void (*withdraw)(struct view *view); /* the set's queue changes */
    void (*close)(struct view *view);    /* the set ends, or is saved */
};

void watch_views_start(const struct watch_view_ops *ops);
/* Where a set keeps its view, or NULL. */
struct view **watch_view_of(uint64_t set_badge);
/* Of all sets that watch the source: watch_changed will follow. */
void watch_views_withdraw(const struct watch_source *source);
/* False: a view cannot show this queue. */
bool watch_view_fill(uint64_t set_badge, struct socket_view_watch *queue_out, uint16_t *count_out);
