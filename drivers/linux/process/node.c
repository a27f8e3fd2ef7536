/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* What Linux gets from the node: the log, the date, the SMBIOS table and firmware files. */
#include "linux_process.h"

#include <base/format.h>
#include <bundle/tree.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>

void host_log(uint32_t level, const char *line)
{
    os_log_at(log_severity_of_level(level), "%s: %s", the_driver->name, line);
}

uint64_t host_date_ns(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS);
}

uint32_t host_smbios(void *to, uint32_t capacity)
{
    const struct sys_result result = os_control(the_driver->device, OP_DEVICE_SMBIOS, (uint64_t)to, capacity, 0, 0);
    return result.err == E_OK ? (uint32_t)result.value : 0;
}

const void *host_firmware(const char *name, uint64_t *bytes_out)
{
    static struct bundle_tree bundle;
    struct os_memory memory;
    char path[BUNDLE_NAME_MAX + 2];
    if (!bundle.base && (os_memory_attach(os_startup_handle(STARTUP_BUNDLE), VM_READ, &memory) != E_OK ||
                         bundle_tree_init(&bundle, memory.at, memory.bytes) != E_OK))
        return NULL;
    base_format(path, sizeof path, "/lib/firmware/%s", name);
    const struct bundle_part *part = bundle_tree_find(&bundle, path);
    if (!part) {
        os_log_warning("%s: the boot image has no %s; FIRMWARE=FOLDER adds it", the_driver->name, path);
        return NULL;
    }
    *bytes_out = part->bytes;
    return bundle_tree_bytes(&bundle, part);
}
