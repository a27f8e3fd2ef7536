/* Waiting for a change of a job's step table, on any node.
 *
 *   - The table's names server queues an event for each write, so a change between two waits ends the second.
 *   - A wait may end without a change. The first does, since it only begins to watch. So read the table after each.
 *   - If the server cannot watch, each wait is a short pause. */
#pragma once

#include <jobs/step_table.h>

struct step_changes {
    handle_t names; /* borrowed */
    bool is_local, is_open;
    bool includes_closes; /* by writers, which is all that a killed srun does */
    int queue;            /* a descriptor while it is open; -1: the server cannot watch */
    char path[96];
};

void step_changes_await(struct step_changes *c, uint64_t deadline);
/* A later wait opens it again. */
void step_changes_close(struct step_changes *c);
