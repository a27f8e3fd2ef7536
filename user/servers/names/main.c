/* The names server: files of the boot bundle, /tmp in memory, endpoints under paths, pipes. */
#include "events/memory_events.h"
#include "files/seals.h"
#include "paths/proxies.h"
#include "spill/spill.h"

#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

struct names names;

static void on_notified(struct server *s, uint64_t bits)
{
    if (bits & NOTIFY_REPLY_CANCELLED) {
        pipes_drop_cancelled();
        locks_advance();
    }
    if (bits & BIT_TIMERS) {
        counters_alarm();
        rings_alarm();
        parked_alarm();
        windows_review();
        mapped_review();
    }
}

static void on_closed(struct server *s, uint64_t badge)
{
    parked_forget(badge);
    open_closed(badge);
}

static void make_bundle(void)
{
    struct os_memory memory;
    if (os_memory_attach(os_startup_handle(STARTUP_BUNDLE), VM_READ, &memory) != E_OK ||
        bundle_tree_init(&names.bundle, memory.at, memory.bytes) != E_OK)
        os_panic("names: the boot bundle cannot be read");
}

/* Arguments: PATH=SERVICE for each service that programs may reach by a path. */
static void add_services(const struct startup *startup)
{
    const char *word = (const char *)startup + startup->argv_offset;
    for (uint32_t i = 0; i < startup->argc; i++, word += strlen(word) + 1) {
        const char *equals = strchr(word, '=');
        char text[64];
        if (!equals || (size_t)(equals - word) >= sizeof text)
            continue;
        memcpy(text, word, (size_t)(equals - word));
        text[equals - word] = 0;
        devices_add_service(text, equals + 1);
    }
}

_Noreturn void os_main(const struct startup *startup)
{
    static const struct service paths[] = {NAMES_SERVED_BY(&tree_handlers), DIRECTORY_SERVED_BY(&directory_handlers),
                                           INOTIFY_SERVED_BY(&inotify_handlers)};
    static const struct service files = FILE_SERVED_BY(&file_handlers);
    static const struct service services[] = {
        {NAMES_SERVICE, tree_dispatch, &paths[0]},     {FILE_SERVICE, disk_errors_dispatch, &files},
        DIRECT_READ_SERVED_BY(&direct_read_handlers),  {DIRECTORY_SERVICE, tree_dispatch, &paths[1]},
        CAPTURE_SERVED_BY(&capture_handlers),          PIPE_RING_SERVED_BY(&ring_handlers),
        {INOTIFY_SERVICE, queues_dispatch, &paths[2]}, SPECIAL_SERVED_BY(&special_handlers),
        {SCRATCH_SERVICE, spill_dispatch, NULL},       RING_END_SERVED_BY(&ring_end_handlers),
        SEALING_SERVED_BY(&sealing_handlers),          NAME_LIMITS_SERVED_BY(&limits_handlers)};
    vfs_has_member = vfs_cluster_has_member;
    make_bundle();
    memory_init();
    disk_errors_init();
    devices_init();
    ring_server_start(&rings_ops);
    add_services(startup);
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &names.endpoint) != E_OK ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &names.notification) != E_OK)
        os_panic("names: no endpoint");
    struct server server = {.endpoint = names.endpoint,
                            .services = services,
                            .service_count = sizeof services / sizeof *services,
                            .notified = on_notified,
                            .closed = on_closed};
    err_t err = os_server_bind(&server, names.notification);
    if (!err)
        err = watches_start(&server, &polls_ops);
    if (!err)
        err = os_publish_for_users("names", names.endpoint);
    if (!err)
        err = os_publish("names", names.endpoint);
    if (!err)
        err = os_serve(&server);
    os_panic("names: %s", os_error_text(err));
}
