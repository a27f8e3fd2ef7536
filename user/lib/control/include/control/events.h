/* The cluster's events: joins, losses, elections, faults, upgrades and the actions of admins. */
#pragma once

#include <control/control.h>

#define CONTROL_EVENT_BYTES 420u /* of a stored line, with its end */

struct control_event {
    uint64_t time_ms;
    const char *kind;
    uint32_t node;     /* 0: it concerns none */
    const char *actor; /* empty: the system */
    const char *text;
    uint32_t node_id;     /* the low bits of that node's id; 0: unknown */
    bool former;          /* when read: the node was removed, and another one has its number */
    bool earlier_expired; /* in a listing: it is the first, because the earlier ones have expired */
};

#define CONTROL_THIS_NODE UINT32_MAX /* for a report, also before the node has a number */

/* Start with a zeroed one. */
struct control_event_cursor {
    uint64_t page;
    uint32_t offset;
    bool earlier_expired; /* events had expired before the first visit */
};

typedef void control_event_visit(const struct control_event *event, void *context);

/* Visits the events after the cursor, oldest first, and advances it. It needs no quorum. */
err_t control_events_each(struct control *c, struct control_event_cursor *cursor, control_event_visit *visit,
                          void *context);
void control_event_json(const struct control_event *event, void *json);

/* Has this node's server record an admin's action. A failure is not reported: the action itself is done.
 * A NULL actor is the session's: $SHOAL_ACTOR, or the console. */
void control_event_report(handle_t cluster, const char *actor, uint32_t node, const char *text);
#define CONTROL_ACTION_BYTES 256u
void control_event_command_text(int argc, char *const *argv, char text[CONTROL_ACTION_BYTES]);
/* Reports this program's command line. */
void control_event_report_command(uint32_t node, int argc, char *const *argv);

/* For the node server. Appending a line again after an unknown outcome stores it once. */
void control_event_encode(const struct control_event *event, char line[CONTROL_EVENT_BYTES]);
err_t control_event_append(handle_t cluster, const char *line);
