/* What the drivers and DPDK's libraries link against, but Shoal does not provide.
 *
 * A function that is neither implemented nor listed here fails the link. This file includes no header of DPDK, so the
 * definitions need not repeat their prototypes. */
#include "adapter.h"

#include <os/log.h>

void dpdk_unsupported(const char *request)
{
    os_log_error("%s: unsupported request: %s", dpdk_driver ? dpdk_driver->name : driver_name, request);
    driver_unused(LOG_SEVERITY_ERROR, "the driver made an unsupported request; see the log");
}

#define UNSUPPORTED(name)                                                                                              \
    void name(void);                                                                                                   \
    void name(void)                                                                                                    \
    {                                                                                                                  \
        dpdk_unsupported(#name);                                                                                       \
    }

/* An offer of a service to a client that never exists here. It succeeds. */
#define IGNORED(name)                                                                                                  \
    long name(void);                                                                                                   \
    long name(void)                                                                                                    \
    {                                                                                                                  \
        return 0;                                                                                                      \
    }

#include "unsupported.def"

/* The trace points are never enabled. */
_Thread_local void *per_lcore_trace_mem;
_Thread_local volatile int per_lcore_trace_point_sz;
