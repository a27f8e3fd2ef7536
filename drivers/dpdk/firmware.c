/* Firmware files come from the boot bundle, under the paths that they have on Linux. */
#include "adapter.h"

#include <bundle/tree.h>
#include <eal_firmware.h>
#include <os/log.h>
#include <os/startup.h>
#include <stdlib.h>
#include <string.h>

static char missing[BUNDLE_NAME_MAX + 1];

const char *dpdk_firmware_missing(void)
{
    return missing[0] ? missing : NULL;
}

/* The caller frees the copy. */
int rte_firmware_read(const char *path, void **copy_out, size_t *bytes_out)
{
    static struct bundle_tree bundle;
    struct os_memory memory;
    if (!bundle.base && (os_memory_attach(os_startup_handle(STARTUP_BUNDLE), VM_READ, &memory) != E_OK ||
                         bundle_tree_init(&bundle, memory.at, memory.bytes) != E_OK))
        dpdk_unsupported("a firmware file, without `bundle` in the manifest");
    const struct bundle_part *part = bundle_tree_find(&bundle, path);
    strlcpy(missing, part ? "" : path, sizeof missing);
    if (!part)
        return -1;
    *copy_out = malloc(part->bytes);
    if (!*copy_out) {
        os_log_error("%s: out of memory reading %s", dpdk_driver->name, path);
        return -1;
    }
    memcpy(*copy_out, bundle_tree_bytes(&bundle, part), part->bytes);
    *bytes_out = part->bytes;
    return 0;
}
