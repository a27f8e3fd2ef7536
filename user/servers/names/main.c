/* The names server: files of the boot bundle, /tmp in memory, endpoints under paths, pipes. */
#include "counters/counters.h"
#include "events/events.h"
#include "files/files.h"
#include "memory/memory.h"
#include "paths/paths.h"
#include "pipes/pipes.h"
#include "spill/spill.h"
#include "tasks/tasks.h"

#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>

static void on_notified(struct server *s, uint64_t bits)
{
    if (bits & NOTIFY_REPLY_CANCELLED) {
        pipes_drop_cancelled();
        locks_advance();
    }
    if (bits & BIT_TIMERS) {
        names_alarm_fired();
        counters_alarm();
        rings_alarm();
        spill_alarm();
    }
}

static void on_closed(struct server *s, uint64_t badge)
{
    parked_forget(badge);
    open_closed(badge);
}

_Noreturn void os_main(const struct startup *startup)
{
    static const struct service paths[] = {NAMES_SERVED_BY(&tree_handlers), DIRECTORY_SERVED_BY(&directory_handlers),
                                           INOTIFY_SERVED_BY(&inotify_handlers), NET_MOUNTS_SERVED_BY(&net_handlers)};
    static const struct service files = FILE_SERVED_BY(&file_handlers);
    static const struct service services[] = {
        {NAMES_SERVICE, tree_dispatch, &paths[0]},     {FILE_SERVICE, disk_errors_dispatch, &files},
        DIRECT_READ_SERVED_BY(&direct_read_handlers),  {DIRECTORY_SERVICE, tree_dispatch, &paths[1]},
        CAPTURE_SERVED_BY(&capture_handlers),          PIPE_RING_SERVED_BY(&ring_handlers),
        {INOTIFY_SERVICE, queues_dispatch, &paths[2]}, SPECIAL_SERVED_BY(&special_handlers),
        {SCRATCH_SERVICE, spill_dispatch, NULL},       RING_END_SERVED_BY(&ring_end_handlers),
        SEALING_SERVED_BY(&sealing_handlers),          NAME_LIMITS_SERVED_BY(&limits_handlers),
        {NET_MOUNTS_SERVICE, tree_dispatch, &paths[3]}};
    names_init();
    files_init();
    memory_init();
    pipes_init();
    spill_init();
    tasks_init();
    paths_init(startup);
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
