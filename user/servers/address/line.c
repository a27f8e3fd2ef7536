/* Keeps the line for the lock short, because the tables have few places for waiters.
 *
 * A node in the line sends nothing. Each of the others looks at the line once in as many seconds as there are nodes,
 * at a phase of its own. The leader thus serves one read a second, whatever the size of the cluster. */
#include "server.h"

#include <string.h>
#include <time.h>

enum { LINE_NODES = 8 }; /* with the holder */

static void await_turn(const struct cluster_status *status)
{
    const uint64_t period_ms = 1000ull * status->nodes_known;
    const uint64_t wait_ms = period_ms - (shoal_now_ns() / 1000000 + status->boot_id[0] % period_ms) % period_ms;
    nanosleep(&(struct timespec){(time_t)(wait_ms / 1000), (long)(wait_ms % 1000 * 1000000)}, NULL);
}

bool line_has_place(const char *lock, const struct cluster_status *status)
{
    struct cluster_lock rows[CLUSTER_LOCK_LIST_ROWS_MAX / sizeof(struct cluster_lock)];
    uint32_t bytes;
    if (status->nodes_known <= LINE_NODES)
        return true;
    await_turn(status);
    if (cluster_lock_list(shoal_cluster(), os_deadline_ms(QUORUM_MS), CLUSTER_ADDRESS_PREFIX, NULL, rows, sizeof rows,
                          &bytes))
        return false;
    for (const struct cluster_lock *row = rows; row < rows + bytes / sizeof *rows; row++)
        if (strncmp(row->name, lock, sizeof row->name) == 0)
            return row->holders + row->waiters < LINE_NODES;
    return true;
}
