/* Services that run only on demand, with one instance for each argument. One that has ended gives up its place. */
#include "supervisor.h"

#include <base/format.h>
#include <string.h>

bool instance_is_vacant(const struct instance *instance)
{
    return instance->manifest->on_demand && (instance->state == INSTANCE_ENDED || instance->state == INSTANCE_FAILED);
}

static const struct manifest *manifest_of(const char *service)
{
    for (const struct manifest *m = supervisor.manifests; m < supervisor.manifests + supervisor.manifest_count; m++)
        if (m->on_demand && strcmp(m->name, service) == 0)
            return m;
    return NULL;
}

static uint32_t instance_find(const struct manifest *m, const char *argument)
{
    for (uint32_t i = 0; i < supervisor.instance_count; i++) {
        const struct instance *instance = &supervisor.instances[i];
        if (instance->manifest == m && !instance_is_vacant(instance) && strcmp(instance->argument, argument) == 0)
            return i;
    }
    return NO_INSTANCE;
}

static err_t instance_begin(const struct manifest *m, const struct supervisor_demand_in *in)
{
    uint32_t index = 0;
    while (index < supervisor.instance_count && !instance_is_vacant(&supervisor.instances[index]))
        index++;
    if (index == INSTANCES_MAX)
        return E_FULL;
    if (index == supervisor.instance_count)
        supervisor.instance_count++;
    struct instance *instance = &supervisor.instances[index];
    *instance = (struct instance){.manifest = m, .device = NO_DEVICE};
    base_format(instance->name, sizeof instance->name, "%s-%s", m->name, in->label);
    strcpy(instance->argument, in->argument);
    instance_try_start(index);
    return instance->state == INSTANCE_FAILED ? E_NO_DEVICE : E_OK;
}

err_t demand_serve(struct request *r, const struct supervisor_demand_in *in, struct supervisor_demand_out *out)
{
    const struct instance *caller = caller_of(r);
    const struct manifest *m = manifest_of(in->manifest);
    if (!caller || !manifest_may_lookup(caller->manifest, in->manifest))
        return E_ACCESS;
    if (!m)
        return E_NO_DEVICE;
    const uint32_t index = instance_find(m, in->argument);
    if (index == NO_INSTANCE)
        return instance_begin(m, in);
    out->endpoint_give = in->user != OWNER_ADMIN;
    return published_by(index, in->user, &out->endpoint);
}
