/* Finding the cluster's scheduler, and the nodes on which a job runs. */
#include <abi/cluster.h>
#include <idl/cluster.h>
#include <idl/jobs.h>
#include <idl/scheduler.h>
#include <os/hosts.h>
#include <os/job.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>

#define ATTEMPT_MS   5000u /* an isolated server is frozen and does not answer */
#define PAUSE_MIN_MS 4u
#define PAUSE_MAX_MS 128u

/* Asks the server of *node, which returns a connection or names another node. */
static err_t ask(handle_t cluster, enum job_intent intent, uint64_t deadline, uint32_t *node, handle_t *scheduler_out)
{
    handle_t server;
    err_t err = cluster_jobs_server(cluster, deadline, *node, &server);
    if (err)
        return err == E_NOT_FOUND ? E_AGAIN : err;
    err = jobs_connect(server, deadline, intent, cluster, node, scheduler_out);
    os_handle_close(server);
    return err;
}

static err_t connect_once(handle_t cluster, enum job_intent intent, uint64_t deadline, handle_t *scheduler_out)
{
    uint32_t node = 0;
    *scheduler_out = HANDLE_NONE;
    err_t err = ask(cluster, intent, deadline, &node, scheduler_out);
    if (!err && !*scheduler_out)
        err = ask(cluster, intent, deadline, &node, scheduler_out);
    return !err && !*scheduler_out ? E_AGAIN : err;
}

static bool is_transient(err_t err)
{
    return err == E_AGAIN || err == E_NOT_DELIVERED || err == E_UNKNOWN || err == E_GONE || err == E_DROPPED ||
           err == E_TIMED_OUT;
}

static uint64_t attempt_deadline(uint64_t deadline)
{
    uint64_t limit = os_deadline_ms(ATTEMPT_MS);
    return limit < deadline ? limit : deadline;
}

/* Blocks, a little longer each time. False: no time is left for another attempt. */
static bool back_off(uint32_t *pause_ms, uint64_t deadline)
{
    uint32_t word = 0;
    if (os_deadline_ms(*pause_ms) >= deadline)
        return false;
    (void)os_futex_wait(&word, 0, os_deadline_ms(*pause_ms));
    *pause_ms *= *pause_ms < PAUSE_MAX_MS ? 2 : 1;
    return true;
}

err_t os_scheduler_connect(handle_t cluster, enum job_intent intent, uint64_t deadline, handle_t *scheduler_out)
{
    uint32_t pause_ms = PAUSE_MIN_MS;
    do {
        err_t err = connect_once(cluster, intent, attempt_deadline(deadline), scheduler_out);
        if (!is_transient(err))
            return err;
    } while (back_off(&pause_ms, deadline));
    return E_NOT_DELIVERED;
}

static err_t find_nodes(handle_t cluster, const char *name, uint64_t deadline, uint32_t nodes_out[NODES_MAX],
                        uint32_t *count_out)
{
    struct cluster_status status;
    handle_t scheduler;
    uint32_t bytes;
    if (!cluster || cluster_status(cluster, deadline, &status, sizeof status, &bytes))
        return E_NOT_FOUND;
    if (status.reason == CLUSTER_REASON_NOT_FINALIZED)
        return E_NOT_FOUND;
    if (!status.quorum && status.state < CLUSTER_FOLLOW) /* a member waits, since it may only be an election */
        return E_NOT_FOUND;
    err_t err = connect_once(cluster, JOB_INTENT_QUERY, deadline, &scheduler);
    if (err)
        return err;
    err = scheduler_resolve_any(scheduler, deadline, name, nodes_out, NODES_MAX * sizeof nodes_out[0], &bytes);
    *count_out = err ? 0 : bytes / (uint32_t)sizeof nodes_out[0];
    os_handle_close(scheduler);
    return err == E_TOO_LONG ? E_NOT_FOUND : err;
}

err_t os_job_addresses(const char *name, uint64_t deadline, uint32_t *ipv4_out, uint32_t capacity, uint32_t *count_out)
{
    uint32_t addresses[NODES_MAX] = {0}, nodes[NODES_MAX], count = 0;
    handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    char label[HOST_NAME_BYTES];
    (void)os_host_shorten(name, label);
    err_t err = !cluster || os_node_address(label, &(uint32_t){0}) ? E_NOT_FOUND : E_OK;
    for (uint32_t pause_ms = PAUSE_MIN_MS; !err;) {
        err = find_nodes(cluster, label, attempt_deadline(deadline), nodes, &count);
        if (!is_transient(err))
            break;
        err = back_off(&pause_ms, deadline) ? E_OK : E_NOT_DELIVERED;
    }
    *count_out = 0;
    if (!err)
        err = os_node_addresses(deadline, nodes, count, addresses);
    for (uint32_t i = 0; !err && i < count && *count_out < capacity; i++)
        if (addresses[i])
            ipv4_out[(*count_out)++] = addresses[i];
    if (err)
        return err;
    return *count_out ? E_OK : E_NOT_FOUND;
}
