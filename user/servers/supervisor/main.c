/* The supervisor: the first process. Its death ends the node. */
#include "supervisor.h"

#include <abi/paging.h>
#include <base/format.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

struct supervisor supervisor;

const char *configuration_get(const char *key)
{
    const struct startup *own = os_startup();
    const char *word = (const char *)own + own->envv_offset;
    size_t bytes = strlen(key);
    for (uint32_t i = 0; i < own->envc; i++, word += strlen(word) + 1)
        if (strncmp(word, key, bytes) == 0 && word[bytes] == '=')
            return word + bytes + 1;
    return NULL;
}

/* ---- the supervisor service ---- */

struct instance *caller_of(const struct request *r)
{
    return r->badge >= 1 && r->badge <= supervisor.instance_count ? &supervisor.instances[r->badge - 1] : NULL;
}

static bool may_lookup(const struct instance *caller, const char *name)
{
    return caller && (manifest_may_lookup(caller->manifest, name) || driver_is_peer(caller->manifest, name));
}

static err_t handle_publish(struct request *r, const struct supervisor_publish_in *in,
                            struct supervisor_publish_out *out)
{
    struct instance *caller = caller_of(r);
    if (!caller || !manifest_may_publish(caller->manifest, caller->name, in->name))
        return E_ACCESS;
    err_t err = published_add((uint32_t)r->badge - 1, in->name, in->endpoint);
    if (err)
        return err;
    request_take(r, in->endpoint);
    caller->silent_starts = 0;
    if (strcmp(in->name, "names") == 0)
        instances_renew_names();
    instances_try_start();
    return E_OK;
}

static err_t keep_lookup(struct request *r, const char *name)
{
    for (uint32_t i = 0; i < LOOKUPS_MAX; i++) {
        struct waiting_lookup *lookup = &supervisor.lookups[i];
        if (lookup->reply)
            continue;
        strcpy(lookup->name, name);
        lookup->reply = request_keep(r);
        return REPLY_LATER;
    }
    return E_FULL;
}

static err_t handle_lookup(struct request *r, const struct supervisor_lookup_in *in, struct supervisor_lookup_out *out)
{
    const struct instance *caller = caller_of(r);
    if (!may_lookup(caller, in->name))
        return E_ACCESS;
    out->endpoint = published_find(in->name);
    if (out->endpoint)
        return E_OK;
    return published_possible(in->name) ? keep_lookup(r, in->name) : E_NOT_FOUND;
}

static err_t handle_find(struct request *r, const struct supervisor_find_in *in, struct supervisor_find_out *out)
{
    const struct instance *caller = caller_of(r);
    if (!may_lookup(caller, in->name))
        return E_ACCESS;
    out->endpoint = published_find(in->name);
    return out->endpoint ? E_OK : E_NOT_FOUND;
}

static err_t handle_find_for(struct request *r, const struct supervisor_find_for_in *in,
                             struct supervisor_find_for_out *out)
{
    out->endpoint_give = true;
    return may_lookup(caller_of(r), in->name) ? published_mint(in->name, in->user, &out->endpoint) : E_ACCESS;
}

static void fill_row(uint32_t index, struct service_row *row)
{
    const struct instance *instance = &supervisor.instances[index];
    struct process_info info = {0};
    bool runs = instance->state == INSTANCE_RUNNING;
    if (runs)
        os_control(instance->process, OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0);
    *row = (struct service_row){.memory_bytes = info.memory_bytes,
                                .cpu_ns = info.cpu_ns,
                                .kernel_serial = info.serial,
                                .serial = LABEL_FIRST + index,
                                .kind = instance->manifest->terminal[0] ? PROCESS_TERMINAL : PROCESS_SERVER,
                                .state = instance->state,
                                .restarts = instance->restarts,
                                .threads = info.threads};
    strcpy(row->name, instance->name);
    strcpy(row->progress, instance->progress);
    strcpy(row->last_end, instance->last_end);
}

_Static_assert(sizeof((struct instance *)0)->name <= sizeof((struct service_row *)0)->name &&
                   sizeof((struct instance *)0)->progress <= sizeof((struct service_row *)0)->progress &&
                   sizeof((struct instance *)0)->last_end <= sizeof((struct service_row *)0)->last_end,
               "texts fit");

static err_t handle_services(struct request *r, const struct supervisor_services_in *in,
                             struct supervisor_services_out *out)
{
    static struct service_row rows[SUPERVISOR_SERVICES_ROWS_MAX / sizeof(struct service_row)];
    uint32_t count = 0;
    out->next = in->position;
    for (; out->next < supervisor.instance_count && count < sizeof rows / sizeof rows[0]; out->next++)
        if (!instance_is_vacant(&supervisor.instances[out->next]))
            fill_row(out->next, &rows[count++]);
    out->rows = rows;
    out->rows_length = count * (uint32_t)sizeof rows[0];
    return E_OK;
}

static err_t handle_stop(struct request *r, const struct supervisor_stop_in *in, struct supervisor_stop_out *out)
{
    const struct instance *caller = caller_of(r);
    if (!caller || !manifest_may_lookup(caller->manifest, "supervisor"))
        return E_ACCESS;
    for (uint32_t i = 0; i < supervisor.instance_count; i++) {
        const struct instance *instance = &supervisor.instances[i];
        if (instance->state != INSTANCE_RUNNING || strcmp(instance->name, in->name) != 0)
            continue;
        return instance_stop(instance);
    }
    return E_NOT_FOUND;
}

static err_t set_progress(struct request *r, enum log_severity severity, const char *text)
{
    struct instance *caller = caller_of(r);
    if (!caller)
        return E_ACCESS;
    strcpy(caller->progress, text);
    os_log_at(severity, "%s: %s", caller->name, text);
    return E_OK;
}

static err_t handle_state(struct request *r, const struct supervisor_state_in *in, struct supervisor_state_out *out)
{
    return set_progress(r, LOG_SEVERITY_INFO, in->text);
}

static err_t handle_state_at(struct request *r, const struct supervisor_state_at_in *in,
                             struct supervisor_state_at_out *out)
{
    return log_is_severity(in->severity) ? set_progress(r, (enum log_severity)in->severity, in->text) : E_INVALID;
}

static err_t handle_driver(struct request *r, const struct supervisor_driver_in *in, struct supervisor_driver_out *out)
{
    if (!may_lookup(caller_of(r), in->device_class))
        return E_ACCESS;
    const struct instance *driver = driver_of_class(in->device_class, in->index);
    if (!driver)
        return E_NOT_FOUND;
    out->name = driver->name;
    out->name_length = (uint32_t)strlen(driver->name);
    return E_OK;
}

static err_t handle_patience(struct request *r, const struct supervisor_patience_in *in,
                             struct supervisor_patience_out *out)
{
    out->left_ms = driver_patience_ms(in->name);
    return may_lookup(caller_of(r), in->name) ? E_OK : E_ACCESS;
}

static err_t handle_device(struct request *r, const struct supervisor_device_in *in, struct supervisor_device_out *out)
{
    out->info = device_at(in->index);
    if (!out->info)
        return E_NOT_FOUND;
    const struct instance *driver = driver_of_device(in->index);
    out->info_length = sizeof(struct device_info);
    out->state = driver ? driver->state : INSTANCE_ENDED;
    out->driver = driver ? driver->name : "";
    out->driver_length = (uint32_t)strlen(out->driver);
    out->progress = driver ? driver->progress : "";
    out->progress_length = (uint32_t)strlen(out->progress);
    return E_OK;
}

static err_t handle_watch_ends(struct request *r, const struct supervisor_watch_ends_in *in,
                               struct supervisor_watch_ends_out *out)
{
    const struct instance *caller = caller_of(r);
    if (!caller || strcmp(caller->name, "process") != 0)
        return E_ACCESS;
    if (supervisor.ends_watcher)
        os_handle_close(supervisor.ends_watcher);
    supervisor.ends_watcher = request_take(r, in->notification);
    supervisor.ends_bits = in->bits;
    return E_OK;
}

const struct supervisor_server supervisor_handlers = {.publish = handle_publish,
                                                      .lookup = handle_lookup,
                                                      .services = handle_services,
                                                      .stop = handle_stop,
                                                      .state = handle_state,
                                                      .state_at = handle_state_at,
                                                      .find = handle_find,
                                                      .find_for = handle_find_for,
                                                      .demand = demand_serve,
                                                      .driver = handle_driver,
                                                      .device = handle_device,
                                                      .patience = handle_patience,
                                                      .watch_ends = handle_watch_ends,
                                                      .lasting_budget = lasting_budget,
                                                      .keep = lasting_keep,
                                                      .kept = lasting_kept,
                                                      .forget = lasting_forget};

/* ---- the loop ---- */

static void drop_cancelled_lookups(void)
{
    for (uint32_t i = 0; i < LOOKUPS_MAX; i++) {
        struct waiting_lookup *lookup = &supervisor.lookups[i];
        if (!lookup->reply || reply_wanted(lookup->reply))
            continue;
        os_handle_close(lookup->reply);
        lookup->reply = HANDLE_NONE;
    }
}

static void on_notified(struct server *s, uint64_t bits)
{
    if (bits & NOTIFY_REPLY_CANCELLED)
        drop_cancelled_lookups();
    for (uint32_t i = 0; i < supervisor.instance_count; i++)
        if (bits & BIT_ENDED(i))
            instance_ended(i);
    if (bits & BIT_TIMER)
        instances_wake();
}

/* Programs may use whatever the services do not; the kernel keeps a reserve from them. */
static void make_jobs_budget(void)
{
    if (os_create(os_budget(), OBJECT_BUDGET, UINT64_MAX, 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &supervisor.jobs_budget))
        os_panic("supervisor: no Budget for programs");
}

static void make_bundle(void)
{
    struct os_memory memory;
    supervisor.bundle_memory = os_startup_handle(STARTUP_BUNDLE);
    if (os_memory_attach(supervisor.bundle_memory, VM_READ, &memory) ||
        bundle_tree_init(&supervisor.bundle, memory.at, memory.bytes))
        os_panic("supervisor: the boot bundle cannot be read");
}

/* That of the network server and its driver: above programs, or every busy one would hold up the servers that call
 * here; below the cluster's thread. */
static void take_priority(void)
{
    enum { PRIORITY = 22 };
    if (os_control(os_startup_handle(STARTUP_THREAD), OP_THREAD_PRIORITY, PRIORITY, 0, 0, 0).err)
        os_panic("supervisor: its priority is refused");
}

_Noreturn void os_main(const struct startup *startup)
{
    static const struct service services[] = {SUPERVISOR_SERVED_BY(&supervisor_handlers)};
    setup_kernel_policy();
    setup_warn_about_configuration();
    make_bundle();
    plan_make();
    make_jobs_budget();
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &supervisor.endpoint) ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &supervisor.notification))
        os_panic("supervisor: no endpoint");
    struct server server = {
        .endpoint = supervisor.endpoint, .services = services, .service_count = 1, .notified = on_notified};
    err_t err = os_server_bind(&server, supervisor.notification);
    if (!err) {
        spinning_watch();
        instances_try_start();
        take_priority();
        err = os_serve(&server);
    }
    os_panic("supervisor: %s", os_error_text(err));
}
