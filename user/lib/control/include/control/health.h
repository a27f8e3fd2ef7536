/* Whether the nodes can serve /data. The answer comes from this node's file server, within two seconds. */
#pragma once

#include <control/control.h>

/* E_OK: /data works here, or is unused. E_TIMED_OUT: not known, which is usual for seconds after a node fails. */
err_t control_storage_check(struct control *c);

/* Adds faults of /data to the notes of the nodes. */
void control_note_storage(handle_t cluster, const struct cluster_status *status, struct cluster_node *nodes,
                          uint32_t count);
