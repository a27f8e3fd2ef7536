/* The process server. */
#include "debugging/debuggers.h"

#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/watch.h>
#include <string.h>

struct process_server_state server_state;

static void on_notified(struct server *s, uint64_t bits)
{
    if (bits & NOTIFY_REPLY_CANCELLED)
        waiters_drop_cancelled();
    if (bits & ((1ull << BIT_CHILDREN) - 1))
        children_check(bits);
    if (bits & BIT_SAMPLE)
        activity_sample();
    if (bits & BIT_SERVER_ENDED)
        flocks_sweep();
}

static void on_closed(struct server *s, uint64_t badge)
{
    struct child *c = child_by_badge(badge);
    if (badge & BADGE_SHARED)
        shared_token_closed((uint32_t)badge);
    else if (badge & BADGE_REFERENCE)
        reference_closed(badge);
    else if (c && (badge & BADGE_SELF) && c->state == CHILD_CREATED)
        child_kill(c, SIGNAL_KILL);
    else if (c && !(badge & (BADGE_SELF | BADGE_FOUND)) && c->owned)
        child_owner_gone(c);
}

static void make_bundle(void)
{
    struct os_memory memory;
    server_state.bundle_memory = os_startup_handle(STARTUP_BUNDLE);
    if (os_memory_attach(server_state.bundle_memory, VM_READ, &memory) ||
        bundle_tree_init(&server_state.bundle, memory.at, memory.bytes))
        os_panic("process: the boot bundle cannot be read");
    uint32_t *slots;
    if (!os_pages(bundle_tree_index_bytes(&server_state.bundle), (void **)&slots)) /* or each search is linear */
        bundle_tree_index(&server_state.bundle, slots);
}

static uint32_t count_restarts(const struct startup *startup)
{
    const char *word = (const char *)startup + startup->envv_offset;
    uint32_t restarts = 0;
    for (uint32_t i = 0; i < startup->envc; i++, word += strlen(word) + 1)
        if (strncmp(word, "restarts=", 9) == 0)
            for (const char *digit = word + 9; *digit >= '0' && *digit <= '9'; digit++)
                restarts = restarts * 10 + (uint32_t)(*digit - '0');
    return restarts;
}

static uint32_t table_capacity(void)
{
    enum { BYTES_PER_PROCESS = 256 * 1024, LEAST = 80 };
    struct budget_info programs = {0};
    os_control(server_state.jobs_budget, OP_BUDGET_INFO, (uint64_t)&programs, 0, 0, 0);
    uint64_t count = programs.limit_bytes / BYTES_PER_PROCESS;
    return count < LEAST ? LEAST : count > CHILDREN_MAX ? CHILDREN_MAX : (uint32_t)count;
}

_Noreturn void os_main(const struct startup *startup)
{
    static const struct service services[] = {
        PROCESS_SERVED_BY(&process_handlers), CONTROL_SERVED_BY(&control_handlers),
        CAPTURE_SERVED_BY(&capture_handlers), FILE_SERVED_BY(&reference_handlers),
        TRACING_SERVED_BY(&tracing_handlers), SAMPLING_SERVED_BY(&sampling_handlers),
        FLOCKS_SERVED_BY(&flocks_handlers)};
    server_state.jobs_budget = os_startup_handle(STARTUP_EXTRA);
    const uint32_t restarts = count_restarts(startup);
    serials_start(restarts);
    server_state.capacity = table_capacity();
    make_bundle();
    err_t err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server_state.endpoint);
    if (!err)
        err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &server_state.notification);
    struct server server = {.endpoint = server_state.endpoint,
                            .services = services,
                            .service_count = sizeof services / sizeof *services,
                            .notified = on_notified,
                            .closed = on_closed};
    if (!err)
        err = os_server_bind(&server, server_state.notification);
    if (!err)
        err = watches_start(&server, &reference_watch_ops);
    activity_sample();
    children_recover();
    breakpoints_recover();
    flocks_recover();
    if (!err)
        err = os_publish_for_users("process", server_state.endpoint);
    if (!err)
        err = os_publish("process", server_state.endpoint);
    offers_start();
    if (!err)
        err = os_serve(&server);
    os_panic("process: %s", os_error_text(err));
}
