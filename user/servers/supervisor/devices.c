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

/* A driver that keeps failing gets none, or its clients would hardly ever serve their other devices. */
uint32_t driver_patience_ms(const char *name)
{
    for (const struct instance *d = supervisor.instances; d < supervisor.instances + supervisor.instance_count; d++) {
        if (strcmp(d->name, name) != 0)
            continue;
        const uint64_t limit_ms = d->manifest->patience_s * 1000ull;
        const uint64_t used_ms = (os_clock(CLOCK_ID_MONOTONIC_NS) - d->started_ns) / 1000000;
        if (d->state == INSTANCE_BACKING_OFF && d->silent_starts == 0)
            return (uint32_t)limit_ms;
        if (d->state == INSTANCE_RUNNING && d->silent_starts == 1 && used_ms < limit_ms)
            return (uint32_t)(limit_ms - used_ms);
    }
    return 0;
}

bool driver_is_peer(const struct manifest *m, const char *name)
{
    for (uint32_t i = 0; i < supervisor.instance_count; i++)
        if (strcmp(supervisor.instances[i].name, name) == 0)
            return manifest_may_lookup(m, supervisor.instances[i].manifest->device_class);
    return false;
}
