/* Endpoints by name, and the callers that wait for one. */
#include "supervisor.h"

#include <os/syscall.h>
#include <string.h>

static struct published *entry_of(const char *name)
{
    for (uint32_t i = 0; i < PUBLISHED_MAX; i++)
        if (supervisor.published[i].endpoint && strcmp(supervisor.published[i].name, name) == 0)
            return &supervisor.published[i];
    return NULL;
}

/* The instance that a service's own name means: the first. */
static const struct instance *first_instance(const char *service)
{
    for (uint32_t i = 0; i < supervisor.instance_count; i++)
        if (strcmp(supervisor.instances[i].manifest->name, service) == 0)
            return &supervisor.instances[i];
    return NULL;
}

handle_t published_find(const char *name)
{
    const struct published *entry = entry_of(name);
    if (!entry) {
        const struct instance *first = first_instance(name);
        entry = first ? entry_of(first->name) : NULL;
    }
    return entry ? entry->endpoint : HANDLE_NONE;
}

static bool is_alive(const struct instance *instance)
{
    return instance->state != INSTANCE_ENDED && instance->state != INSTANCE_FAILED;
}

static err_t mint(handle_t source, uint32_t user, handle_t *endpoint_out)
{
    return os_handle_mint(source, badge_of_user(user), RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO,
                          endpoint_out);
}

err_t published_mint(const char *name, uint32_t user, handle_t *endpoint_out)
{
    const struct published *entry = entry_of(name);
    if (user != OWNER_USER_ROLE && !user_is_account(user))
        return E_INVALID;
    return entry && entry->source ? mint(entry->source, user, endpoint_out) : E_NOT_FOUND;
}

err_t published_by(uint32_t instance, uint32_t user, handle_t *endpoint_out)
{
    *endpoint_out = HANDLE_NONE;
    if (user != OWNER_ADMIN && user != OWNER_USER_ROLE && !user_is_account(user))
        return E_INVALID;
    for (const struct published *entry = supervisor.published; entry < supervisor.published + PUBLISHED_MAX; entry++) {
        if (!entry->endpoint || entry->instance != instance)
            continue;
        if (entry->source && user != OWNER_ADMIN)
            return mint(entry->source, user, endpoint_out);
        if (!entry->source && user == OWNER_ADMIN)
            *endpoint_out = entry->endpoint;
    }
    return E_OK;
}

static void withdraw(struct published *entry)
{
    if (entry->endpoint)
        os_handle_close(entry->endpoint);
    if (entry->source)
        os_handle_close(entry->source);
    entry->endpoint = entry->source = HANDLE_NONE;
}

bool published_possible(const char *name)
{
    for (uint32_t i = 0; i < supervisor.instance_count; i++) {
        const struct instance *instance = &supervisor.instances[i];
        if (is_alive(instance) && manifest_may_publish(instance->manifest, instance->name, name))
            return true;
    }
    return false;
}

static void answer_lookups(void)
{
    for (uint32_t i = 0; i < LOOKUPS_MAX; i++) {
        struct waiting_lookup *lookup = &supervisor.lookups[i];
        if (!lookup->reply)
            continue;
        struct supervisor_lookup_out out = {.endpoint = published_find(lookup->name)};
        if (!out.endpoint && published_possible(lookup->name))
            continue;
        supervisor_lookup_reply(lookup->reply, out.endpoint ? E_OK : E_NOT_FOUND, &out);
        lookup->reply = HANDLE_NONE;
    }
}

err_t published_add(uint32_t instance, const char *name, handle_t endpoint)
{
    const struct instance *owner = &supervisor.instances[instance];
    if (strcmp(name, owner->manifest->name) == 0)
        name = owner->name; /* `serial` from the second port's driver means `serial1` */
    struct published *entry = owner->manifest->on_demand ? NULL : entry_of(name); /* those use the same names */
    for (uint32_t i = 0; i < PUBLISHED_MAX && !entry; i++)
        if (!supervisor.published[i].endpoint)
            entry = &supervisor.published[i];
    if (!entry)
        return E_FULL;
    handle_t source = strncmp(name, USER_SERVICE_PREFIX, strlen(USER_SERVICE_PREFIX)) == 0 ? endpoint : HANDLE_NONE;
    err_t err = source ? mint(source, OWNER_USER_ROLE, &endpoint) : E_OK;
    if (err)
        return err;
    withdraw(entry);
    entry->source = source;
    entry->instance = instance;
    entry->endpoint = endpoint;
    strcpy(entry->name, name);
    answer_lookups();
    return E_OK;
}

void published_drop(uint32_t instance)
{
    for (uint32_t i = 0; i < PUBLISHED_MAX; i++) {
        struct published *entry = &supervisor.published[i];
        if (entry->instance == instance)
            withdraw(entry);
    }
    answer_lookups(); /* those that wait for what can no longer come */
}
