/* A pin is a shared flock, so taking and releasing it cost one Raft entry each. Keeping it must cost none.
 *
 * Nothing reports that a pin has ended. That happens only when the node loses its lease or the file server restarts,
 * and the file server then holds its own lease under a new fence. So the pin is taken again when that fence differs. */
#include "pin.h"

#include <abi/cluster.h>
#include <abi/system_keys.h>
#include <base/compare.h>
#include <base/time_units.h>
#include <base/try.h>
#include <idl/cluster.h>
#include <images/store.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CHECK_NS     (10 * NS_PER_S)
#define RETRY_MIN_NS NS_PER_S
#define RETRY_MAX_NS (64 * NS_PER_S)
#define ASK_MS       1000u

/* 0: the file server has no lease. A listing starts after a name, so it is given one that sorts just before. */
static err_t read_lease(uint64_t *fence_out)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    const uint64_t deadline = os_deadline_ms(ASK_MS);
    struct cluster_status status;
    struct cluster_lock rows[CLUSTER_LOCK_LIST_ROWS_MAX / sizeof(struct cluster_lock)];
    char name[sizeof FILE_LEASE_PREFIX "4294967295"], before[sizeof name + 1], last[CLUSTER_LOCK_LIST_LAST_MAX + 1];
    uint32_t bytes;
    *fence_out = 0;
    TRY(cluster_status(cluster, deadline, &status, sizeof status, &bytes));
    const int length = snprintf(name, sizeof name, FILE_LEASE_PREFIX "%u", (unsigned)status.node);
    snprintf(before, sizeof before, "%s~", name);
    before[length - 1]--;
    TRY(cluster_lock_list(cluster, deadline, before, last, rows, sizeof rows, &bytes));
    for (size_t i = 0; i < bytes / sizeof *rows; i++)
        if (rows[i].holders && strcmp(rows[i].name, name) == 0)
            *fence_out = rows[i].fence;
    return E_OK;
}

void pin_keep(struct pin *pin, uint32_t store, const char *hash)
{
    uint64_t lease;
    if (os_clock(CLOCK_ID_MONOTONIC_NS) < pin->due_ns)
        return;
    const err_t err = read_lease(&lease); /* before the pin, so that a loss in between shows at the next check */
    const int old = pin->fd;
    if (old < 0 || (!err && (!lease || lease != pin->lease))) {
        pin->fd = image_pin(store, hash);
        pin->lease = lease;
        if (old >= 0)
            close(old);
    }
    if (pin->fd < 0)
        pin->retry_ns = smaller(larger(2 * pin->retry_ns, RETRY_MIN_NS), RETRY_MAX_NS);
    else
        pin->retry_ns = 0;
    pin->due_ns = os_clock(CLOCK_ID_MONOTONIC_NS) + (pin->fd < 0 ? pin->retry_ns : CHECK_NS);
}

void pin_release(struct pin *pin)
{
    if (pin->fd >= 0)
        close(pin->fd);
    *pin = (struct pin){.fd = -1};
}
