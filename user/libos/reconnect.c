/* Finding a process server again after its restart. */
#include <abi/cluster.h>
#include <abi/file.h>
#include <abi/monitor.h>
#include <abi/pids.h>
#include <base/try.h>
#include <idl/cluster.h>
#include <idl/names.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/nodes.h>
#include <os/service.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <os/syscall.h>

#include "private.h"

#define PAUSE_MS   20u
#define ASK_MS     10000u
#define NODE_IS_UP 1u

bool os_endpoint_is_alive(handle_t endpoint)
{
    handle_t copy;
    return os_handle_dup(endpoint, 0, &copy) == E_OK && os_handle_close(copy) == E_OK;
}

static err_t ask_cluster(handle_t cluster, uint64_t deadline, handle_t *service_out)
{
    struct cluster_status status;
    uint32_t length;
    TRY(cluster_status(cluster, deadline, &status, sizeof status, &length));
    return os_node_processes(cluster, deadline, status.node, service_out);
}

/* The supervisor itself waits for as long as the server can still come. */
static err_t ask_supervisor(uint64_t deadline, handle_t *service_out)
{
    const err_t err = os_lookup("process", deadline, service_out);
    return err == E_NOT_FOUND ? E_NOT_SUPPORTED : err;
}

/* A program that another node has started has that node's names. */
static err_t look_up(uint64_t deadline, handle_t *service_out)
{
    const handle_t names = os_startup_handle(STARTUP_NAMES), cluster = os_startup_handle(STARTUP_CLUSTER);
    struct handle_info info;
    if (os_startup_handle(STARTUP_SUPERVISOR))
        return ask_supervisor(deadline, service_out);
    if (os_endpoint_is_alive(names) && os_handle_info(names, &info) == E_OK && !info.remote)
        return names_open(names, deadline, OPEN_READ | OPEN_WRITE, 0, "/svc/process", service_out, NULL, NULL);
    if (!os_endpoint_is_alive(cluster))
        return E_NO_RIGHT;
    return ask_cluster(cluster, deadline, service_out);
}

/* The supervisor restarts the server for ever, and may hand out a dead one's endpoint until it has noticed the exit. */
static bool may_pass(err_t err)
{
    return err == E_GONE || err == E_DROPPED || err == E_NOT_FOUND || err == E_NO_ENTRY || err == E_NOT_DELIVERED ||
           err == E_UNKNOWN || err == E_AGAIN || err == E_INTERRUPTED;
}

static err_t await_service(uint64_t deadline, bool introduces, handle_t *handle_out)
{
    const uint32_t never_woken = 0;
    for (;; os_futex_wait(&never_woken, 0, os_deadline_ms(PAUSE_MS))) {
        handle_t service;
        err_t err = look_up(deadline, &service);
        if (!err && introduces) {
            err = process_introduce(service, deadline, PID_OF(os_startup()->process_id), os_process(), handle_out);
            os_handle_close(service);
        } else if (!err) {
            *handle_out = service;
        }
        if (!may_pass(err) || os_deadline_ms(0) >= deadline)
            return err;
    }
}

err_t os_process_introduce(uint64_t deadline)
{
    handle_t self;
    TRY(await_service(deadline, true, &self));
    os_startup_set(STARTUP_CONTROL, self);
    return E_OK;
}

/* STARTUP_CONTROL comes first because it identifies the caller, whose limits and process group the child inherits. */
err_t os_spawn_service(uint64_t deadline, handle_t *service_out)
{
    const uint32_t rights = RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO;
    const handle_t own = os_startup_handle(STARTUP_CONTROL);
    err_t err = E_NOT_SUPPORTED;
    if (own)
        err = os_handle_dup(own, rights, service_out);
    if (err && os_startup_handle(STARTUP_SUPERVISOR))
        return await_service(deadline, false, service_out);
    if (err != E_GONE || os_process_introduce(deadline) != E_OK)
        return err;
    return os_handle_dup(os_startup_handle(STARTUP_CONTROL), rights, service_out);
}

/* ---- other nodes ---- */

static uint64_t alive_at_ns[CLUSTER_NODES_MAX + 1];

void remote_note_alive(uint32_t node)
{
    if (node <= CLUSTER_NODES_MAX)
        alive_at_ns[node] = os_deadline_ms(0);
}

static bool is_up(handle_t cluster, uint32_t node)
{
    struct cluster_node page[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    uint32_t next, bytes;
    return os_nodes_page(cluster, os_deadline_ms(ASK_MS), node, &next, page, sizeof page, &bytes) == E_OK && bytes &&
           page[0].node == node && page[0].state == NODE_IS_UP;
}

/* After a reboot, the same id can name another process. */
static err_t check_same_boot(handle_t service, uint32_t node)
{
    struct node_activity activity;
    const uint64_t span_ns = os_deadline_ms(0) - alive_at_ns[node];
    TRY(process_activity(service, os_deadline_ms(ASK_MS), UINT32_MAX, &activity, sizeof activity, NULL, NULL, 0, NULL));
    return activity.uptime_ns > span_ns ? E_OK : E_CONFLICT;
}

err_t remote_service_again(uint32_t node, uint64_t deadline, handle_t *service_out)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    const uint32_t never_woken = 0;
    while (node <= CLUSTER_NODES_MAX && alive_at_ns[node] && is_up(cluster, node)) {
        err_t err = os_node_processes(cluster, os_deadline_ms(ASK_MS), node, service_out);
        if (!err) {
            err = check_same_boot(*service_out, node);
            if (!err)
                return E_OK;
            os_handle_close(*service_out);
        }
        if (!may_pass(err) || os_deadline_ms(0) >= deadline)
            break;
        os_futex_wait(&never_woken, 0, os_deadline_ms(10 * PAUSE_MS));
    }
    return E_GONE;
}
