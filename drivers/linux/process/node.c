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

/* Unmaps the pages around some bytes. */
static void keep_only(const struct os_memory *memory, const void *at, uint64_t bytes)
{
    const uint64_t start = (uint64_t)memory->at, end = start + memory->bytes;
    const uint64_t first = (uint64_t)at / PAGE_BYTES * PAGE_BYTES;
    const uint64_t rest = ((uint64_t)at + bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    if (first > start)
        os_vm_unmap(os_process(), start, first - start);
    if (end > rest)
        os_vm_unmap(os_process(), rest, end - rest);
}

/* Only the file stays mapped, or `ps` would count the whole boot image as the driver's memory. */
const void *host_firmware(const char *name, bool is_optional, uint64_t *bytes_out)
{
    struct bundle_tree bundle;
    struct os_memory memory;
    char path[BUNDLE_NAME_MAX + 2];
    if (os_memory_attach(os_startup_handle(STARTUP_BUNDLE), VM_READ, &memory) != E_OK)
        return NULL;
    base_format(path, sizeof path, "/lib/firmware/%s", name);
    const struct bundle_part *part =
        bundle_tree_init(&bundle, memory.at, memory.bytes) == E_OK ? bundle_tree_find(&bundle, path) : NULL;
    if (!part) {
        if (!is_optional)
            os_log_warning("%s: the boot image has no %s; FIRMWARE=FOLDER adds it", the_driver->name, path);
        keep_only(&memory, memory.at, 0);
        return NULL;
    }
    const void *data = bundle_tree_bytes(&bundle, part);
    *bytes_out = part->bytes;
    keep_only(&memory, data, *bytes_out);
    return data;
}
