/* The cluster's format level, which only rises. */
#include <idl/cluster.h>
#include <os/startup.h>
#include <shoal/format_level.h>

bool shoal_level_is_below(uint32_t wanted)
{
    static _Atomic uint32_t known;
    uint8_t rows[CLUSTER_VERSIONS_ROWS_MAX];
    uint32_t level;
    if (known >= wanted ||
        cluster_versions(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, &level, rows, sizeof rows, NULL))
        return false;
    known = level;
    return level < wanted;
}
