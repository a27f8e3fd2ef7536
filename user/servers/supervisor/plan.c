/* What is to run: the list, the manifests, and the Devices that match them. */
#include "supervisor.h"

#include <base/format.h>
#include <os/log.h>
#include <string.h>

static bool device_matches(const struct manifest *m, const struct device_info *d)
{
    if (d->kind != m->device_kind)
        return false;
    if (m->pci_class && m->pci_class == (uint32_t)(d->class_code << 16 | d->subclass << 8 | d->interface))
        return true;
    for (uint32_t i = 0; i < m->device_count; i++)
        if (m->devices[i].vendor == d->vendor && m->devices[i].device == d->device)
            return true;
    return m->device_kind != DEVICE_PCI;
}

static struct instance *instance_add(const struct manifest *m, uint32_t device)
{
    if (supervisor.instance_count == INSTANCES_MAX) {
        os_log_warning("supervisor: %s: more than %u processes are configured; this one is left out", m->name,
                       INSTANCES_MAX);
        return NULL;
    }
    struct instance *instance = &supervisor.instances[supervisor.instance_count++];
    *instance = (struct instance){.manifest = m, .device = device};
    strcpy(instance->name, m->name);
    return instance;
}

/* One instance for each matching Device, numbered; serial ports by their own number. */
static void instances_for_devices(const struct manifest *m)
{
    char last = m->name[strlen(m->name) - 1];
    const char *separator = last >= '0' && last <= '9' ? "-" : ""; /* e1000-0 */
    uint32_t found = 0;
    for (uint32_t d = 0; device_at(d); d++) {
        if (!device_matches(m, device_at(d)) || (m->optional && found > 0))
            continue;
        if (m->device_kind == DEVICE_PCI && driver_of_device(d))
            continue;
        struct instance *instance = instance_add(m, d);
        uint32_t number = m->device_kind == DEVICE_SERIAL_PORTS ? device_at(d)->location - 1 : found;
        if (instance && !m->optional)
            base_format(instance->name, sizeof instance->name, "%s%s%u", m->name, separator, number % 100);
        found++;
    }
    if (found == 0 && m->optional)
        instance_add(m, NO_DEVICE);
}

static bool condition_holds(const struct manifest *m)
{
    const char *value = configuration_get(m->condition_key);
    bool matches = value && (strcmp(m->condition_value, "any") == 0 || strcmp(value, m->condition_value) == 0);
    if (m->needs[0] && !published_possible(m->needs))
        return false;
    return m->condition_key[0] == 0 || matches != m->condition_negated;
}

static void report(const char *file, const struct manifest_error *error)
{
    os_log_warning("supervisor: %s:%u: '%s' is invalid: expected %s", file, error->line, error->found, error->expected);
}

static void service_plan(const char *name)
{
    char path[MANIFEST_NAME_MAX + 8];
    struct manifest_error error;
    base_format(path, sizeof path, "/svc/%s", name);
    const struct bundle_part *part = bundle_tree_find(&supervisor.bundle, path);
    struct manifest *m = &supervisor.manifests[supervisor.manifest_count];
    if (supervisor.manifest_count == SERVICES_MAX) {
        os_log_warning("supervisor: more than %u services are configured; %s is not started", SERVICES_MAX, name);
    } else if (!part) {
        os_log_warning("supervisor: etc/supervisor.conf: there is no svc/%s in the bundle; %s is not started", name,
                       name);
    } else if (!manifest_parse(name, bundle_tree_bytes(&supervisor.bundle, part), part->bytes, m, &error)) {
        report(path + 1, &error);
        os_log_warning("supervisor: %s is not started", name);
    } else if (condition_holds(m)) {
        supervisor.manifest_count++;
        if (m->device_kind)
            instances_for_devices(m);
        else
            instance_add(m, NO_DEVICE);
    }
}

/* False if the bundle has no such list. */
static bool list_plan(const char *path)
{
    static struct manifest_list list;
    struct manifest_error error;
    const struct bundle_part *part = bundle_tree_find(&supervisor.bundle, path);
    if (!part)
        return false;
    if (!manifest_parse_list(bundle_tree_bytes(&supervisor.bundle, part), part->bytes, &list, &error)) {
        report(path + 1, &error);
        os_panic("supervisor: nothing can be started");
    }
    for (uint32_t i = 0; i < list.count; i++)
        service_plan(list.name[i]);
    return true;
}

void plan_make(void)
{
    devices_read();
    list_plan("/etc/drivers-first.conf");
    list_plan("/etc/drivers.conf"); /* only some images have these drivers; they get the first choice of devices */
    if (!list_plan("/etc/supervisor.conf"))
        os_panic("supervisor: the bundle has no etc/supervisor.conf");
    list_plan("/etc/drivers-last.conf"); /* so that they do not renumber the disks and NICs of the other drivers */
}
