/* Gives out serials in rising order. After the last one of the node's slice (abi/pids.h) they begin again, and skip
 * those that still name a process, a group or a session. */
#include "process.h"

#include <base/assert.h>

#define USABLE (PID_SLICE_SERIALS - PROCESS_SERIAL_FIRST)
/* A client may still ask for a process that ended with the previous server, so each server begins elsewhere. This has
 * no factor in common with USABLE. */
#define RESTART_STRIDE 100003u

static_assert(3 * CHILDREN_MAX < USABLE, "a serial is always free");

static uint32_t last;
static bool may_repeat;

void serials_start(uint32_t restarts)
{
    last = PROCESS_SERIAL_FIRST - 1 + (uint32_t)((uint64_t)restarts * RESTART_STRIDE % USABLE);
    may_repeat = restarts != 0;
}

static bool is_in_use(uint32_t serial)
{
    for_each_child(c)
    {
        if (c->serial == serial || pid_serial(c->group) == serial || pid_serial(c->session) == serial)
            return true;
    }
    return false;
}

uint32_t serial_take(void)
{
    do {
        if (++last == PID_SLICE_SERIALS) {
            last = PROCESS_SERIAL_FIRST;
            may_repeat = true;
        }
    } while (may_repeat && is_in_use(last));
    ASSERT(last >= PROCESS_SERIAL_FIRST && last < PID_SLICE_SERIALS);
    return last;
}

uint32_t serial_last(void)
{
    return last;
}
