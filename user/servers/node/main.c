/* The node server's first thread. */
#include "server.h"

#include <base/try.h>
#include <os/thread.h>
#include <pthread.h>

#define PRIORITY    18u /* as in node.svc: above programs, whose load must not disturb the clock */
#define STACK_BYTES ((size_t)128 * 1024)
#define CALL_RIGHTS (RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO)

bool can_commit(const struct cluster_status *status)
{
    return status->quorum && !status->cannot_commit;
}

bool is_admin(handle_t authority)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes = 0;
    return !cluster_permissions_of(shoal_cluster(), DEADLINE_NEVER, authority, &classes, prefix) &&
           classes & CLUSTER_MAY_ADMIN;
}

bool has_restarted(void)
{
    const char *restarts = os_setting("restarts");
    return restarts && strcmp(restarts, "0") != 0;
}

static void *thread_main(void *entry)
{
    os_control(os_self()->handle, OP_THREAD_PRIORITY, PRIORITY, 0, 0, 0);
    ((void (*)(void))entry)();
    return NULL;
}

static void thread_start(void (*entry)(void))
{
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    if (pthread_create(&thread, &attributes, thread_main, (void *)entry))
        os_panic("node: no memory for a thread");
}

static err_t offer(handle_t endpoint, const char *name, uint64_t badge)
{
    handle_t callable;
    if (badge)
        TRY(os_handle_mint(endpoint, badge, CALL_RIGHTS, &callable));
    else
        TRY(os_handle_dup(endpoint, CALL_RIGHTS, &callable));
    return cluster_node_offer(shoal_cluster(), DEADLINE_NEVER, name, callable);
}

int main(void)
{
    static const struct node_server handlers = {.clock = clock_handle_read,
                                                .set_time = clock_handle_set,
                                                .record = recorder_handle_record,
                                                .report = recorder_handle_report,
                                                .last_lines = kept_handle_read,
                                                .keep_lines = kept_handle_keep,
                                                .disks = disk_health_handle_read,
                                                .encryption = encryption_handle_rows,
                                                .encrypt = encryption_handle_convert,
                                                .stopped = shutdown_handle_stopped,
                                                .all_stopped = shutdown_handle_all_stopped};
    static const struct service services[] = {NODE_SERVED_BY(&handlers)};
    struct server server = {.services = services, .service_count = 1};
    if (!shoal_cluster())
        return 0;
    recorder_init();
    log_init();
    disk_health_init();
    err_t err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server.endpoint);
    if (!err)
        err = offer(server.endpoint, NODE_OFFER, 0);
    if (!err)
        err = offer(server.endpoint, NODE_SERVERS_OFFER, BADGE_SERVER);
    if (!err)
        err = offer(server.endpoint, NODE_ADMINS_OFFER, BADGE_ADMIN);
    if (!err) {
        thread_start(shutdown_thread);
        thread_start(voters_thread);
        thread_start(clock_thread);
        thread_start(recorder_thread);
        thread_start(log_thread);
        thread_start(disk_health_thread);
        thread_start(nfs_locks_thread);
        err = os_serve(&server);
    }
    os_panic("node: %s", os_error_text(err));
}
