/* What is to run: the list, the manifests, and the Devices that match them. */
#include "supervisor.h"

#include <base/format.h>
#include <os/log.h>
#include <string.h>

/* Only the first `id_count` of the manifest's PCI ids count. */
static bool device_matches(const struct manifest *m, uint32_t id_count, const struct device_info *d)
{
    if (d->kind != m->device_kind)
        return false;
    if (m->pci_class && m->pci_class == (uint32_t)(d->class_code << 16 | d->subclass << 8 | d->interface))
        return true;
    for (uint32_t i = 0; i < id_count; i++)
        if (m->devices[i].vendor == d->vendor && m->devices[i].device == d->device)
            return true;
    return m->device_kind != DEVICE_PCI;
}

/* True if the driver does not leave this device to its alternative. */
static bool keeps(const struct manifest *m, const struct device_info *d)
{
    const char *choice = configuration_get(m->alternative_key);
    if (!choice)
        return device_matches(m, m->kept_count, d);
    return strcmp(choice, "shoal") == 0 && device_matches(m, m->device_count, d);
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
static void instances_for_devices(const struct manifest *m, const struct manifest *replaced)
{
    char last = m->name[strlen(m->name) - 1];
    const char *separator = last >= '0' && last <= '9' ? "-" : ""; /* e1000-0 */
    uint32_t found = 0;
    for (uint32_t d = 0; device_at(d); d++) {
        if (!device_matches(m, m->device_count, device_at(d)) || (m->optional && found > 0))
            continue;
        if (m->device_kind == DEVICE_PCI && driver_of_device(d))
            continue;
        if (replaced && keeps(replaced, device_at(d)))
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

static const struct bundle_part *manifest_find(const char *name)
{
    char path[MANIFEST_NAME_MAX + 8];
    base_format(path, sizeof path, "/svc/%s", name);
    return bundle_tree_find(&supervisor.bundle, path);
}

/* False if the service is not to start. */
static bool manifest_read(const char *name, struct manifest *m)
{
    char file[MANIFEST_NAME_MAX + 8];
    struct manifest_error error;
    const struct bundle_part *part = manifest_find(name);
    if (!part) {
        os_log_warning("supervisor: etc/supervisor.conf: there is no svc/%s in the bundle; %s is not started", name,
                       name);
        return false;
    }
    if (manifest_parse(name, bundle_tree_bytes(&supervisor.bundle, part), part->bytes, m, &error))
        return condition_holds(m);
    base_format(file, sizeof file, "svc/%s", name);
    report(file, &error);
    os_log_warning("supervisor: %s is not started", name);
    return false;
}

/* A driver that finds no device takes no place among the services. */
static void service_add(const struct manifest *read, const struct manifest *replaced)
{
    if (supervisor.manifest_count == SERVICES_MAX) {
        os_log_warning("supervisor: more than %u services are configured; %s is not started", SERVICES_MAX, read->name);
        return;
    }
    const uint32_t instances_before = supervisor.instance_count;
    struct manifest *m = &supervisor.manifests[supervisor.manifest_count];
    *m = *read;
    if (m->device_kind)
        instances_for_devices(m, replaced);
    else if (!m->on_demand)
        instance_add(m, NO_DEVICE);
    if (supervisor.instance_count > instances_before || m->on_demand)
        supervisor.manifest_count++;
}

/* An alternative stands where its driver does in the list, so the choice between them does not reorder the NICs. Only
 * some images have it. It chooses first, and the listed driver gets the devices that remain. */
static void service_plan(const char *name)
{
    static struct manifest listed, alternative;
    if (!manifest_read(name, &listed))
        return;
    if (listed.alternative[0] && manifest_find(listed.alternative) && manifest_read(listed.alternative, &alternative))
        service_add(&alternative, &listed);
    service_add(&listed, NULL);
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
    list_plan("/etc/drivers.conf"); /* an operator's own drivers get the first choice of devices */
    list_plan("/etc/drivers-first.conf");
    if (!list_plan("/etc/supervisor.conf"))
        os_panic("supervisor: the bundle has no etc/supervisor.conf");
    list_plan("/etc/drivers-last.conf"); /* so that they do not renumber the disks and NICs of the other drivers */
}
