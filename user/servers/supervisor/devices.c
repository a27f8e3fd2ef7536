/* The machine's devices and the drivers that were matched to them. */
#include "supervisor.h"

#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

enum { DEVICES_SEEN_MAX = 1032 /* as many as the kernel lists */ };

static struct device_info devices[DEVICES_SEEN_MAX];
static uint32_t device_count;

void devices_read(void)
{
    for (; device_count < DEVICES_SEEN_MAX; device_count++) {
        struct sys_result r = os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_DEVICE, device_count, 0, 0, 0);
        if (r.err)
            return;
        os_control((handle_t)r.value, OP_DEVICE_INFO, (uint64_t)&devices[device_count], 0, 0, 0);
        os_handle_close((handle_t)r.value);
    }
}

const struct device_info *device_at(uint32_t index)
{
    return index < device_count ? &devices[index] : NULL;
}

const struct instance *driver_of_device(uint32_t index)
{
    for (uint32_t i = 0; i < supervisor.instance_count; i++)
        if (supervisor.instances[i].device == index)
            return &supervisor.instances[i];
    return NULL;
}

const struct instance *driver_of_class(const char *device_class, uint32_t index)
{
    for (uint32_t i = 0; i < supervisor.instance_count; i++)
        if (strcmp(supervisor.instances[i].manifest->device_class, device_class) == 0 && index-- == 0)
            return &supervisor.instances[i];
    return NULL;
}

bool driver_is_peer(const struct manifest *m, const char *name)
{
    for (uint32_t i = 0; i < supervisor.instance_count; i++)
        if (strcmp(supervisor.instances[i].name, name) == 0)
            return manifest_may_lookup(m, supervisor.instances[i].manifest->device_class);
    return false;
}
