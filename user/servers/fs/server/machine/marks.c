/* What the store asks of the kernel's cluster service: the format level, and its mark. */
#include "server/server.h"

#include <idl/cluster.h>

#define SERVICE      os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(5000)
#define ANY_REVISION UINT64_MAX

uint32_t host_format_level(struct fs *fs)
{
    uint8_t rows[CLUSTER_VERSIONS_ROWS_MAX];
    uint32_t level = 0, length;
    return UNLOCKED(cluster_versions(SERVICE, &level, rows, sizeof rows, &length)) ? 0 : level;
}

err_t host_mark_get(struct fs *fs, uint64_t store, uint64_t *mark)
{
    uint8_t value[CLUSTER_GET_VALUE_MAX];
    uint64_t revision;
    uint32_t length;
    struct lock_name key = fs_lock_name("mark", store, 0);
    TRY(UNLOCKED(cluster_get(SERVICE, key.text, &revision, value, sizeof value, &length)));
    return slice_get((struct slice){value, length}, mark, sizeof *mark) ? E_OK : E_NOT_FOUND;
}

err_t host_mark_put(struct fs *fs, uint64_t store, uint64_t mark)
{
    struct lock_name key = fs_lock_name("mark", store, 0);
    return UNLOCKED(cluster_put(SERVICE, ANY_REVISION, key.text, &mark, sizeof mark, NULL));
}
