/* The servers of the nodes, and the scheduler. The handle of a server is the number of its node. */
#include "../../../user/lib/control/private.h"
#include "accounts/accounts.h"
#include "accounts/role.h"
#include "nodes/node_view.h"
#include "nodes/protection.h"
#include "world.h"

#include <abi/move.h>
#include <control/disk_health.h>
#include <control/events.h>
#include <control/jobs.h>
#include <control/node.h>
#include <control/processes.h>
#include <control/running_nodes.h>
#include <idl/cluster.h>
#include <idl/jobs.h>
#include <idl/process.h>
#include <jobs/registration.h>
#include <os/account.h>
#include <unistd.h>

static err_t reach(uint32_t node, handle_t *server_out)
{
    *server_out = node ? node : world.self;
    struct mock_node *n = &world.nodes[*server_out];
    n->asked++;
    if (world.on_call)
        world.on_call(*server_out);
    if (!node_is_up(*server_out))
        return E_NOT_DELIVERED;
    if (n->is_silent)
        return E_TIMED_OUT;
    if (world.now_ns < n->restarts_until_ns)
        return E_NOT_FOUND;
    n->heard_ns = world.now_ns;
    return E_OK;
}

err_t node_clock(handle_t service, uint64_t deadline, uint64_t *time_ns_out, uint32_t *source_out,
                 uint32_t *reference_out, int64_t *offset_ns_out, uint64_t *age_ns_out, uint64_t *generation_out)
{
    *time_ns_out = world.now_ns + (uint64_t)world.nodes[service].ahead_ns;
    *source_out = service == 1 ? CLOCK_SOURCE_OWN : CLOCK_SOURCE_NODE;
    *reference_out = 1;
    *age_ns_out = 0;
    return E_OK;
}

/* Only the node after the lost one has its lines. */
err_t node_last_lines(handle_t service, uint64_t deadline, uint32_t node, uint64_t id, uint64_t *time_ms_out,
                      void *text_out, uint32_t text_room, uint32_t *text_length_out)
{
    *time_ms_out = 1;
    *text_length_out = (uint32_t)sprintf(text_out, "kept by %u", service);
    return service == node + 1 ? E_OK : E_NOT_FOUND;
}

/* As a node of an earlier release. */
err_t node_encryption(handle_t service, uint64_t deadline, uint32_t first, void *rows_out, uint32_t rows_room,
                      uint32_t *rows_length_out)
{
    return E_BAD_SYSCALL;
}

err_t node_disks(handle_t service, uint64_t deadline, uint32_t first, void *rows_out, uint32_t rows_room,
                 uint32_t *rows_length_out)
{
    struct disk_health *disk = memset(rows_out, 0, sizeof *disk);
    sprintf(disk->serial, "serial-%u", service);
    *rows_length_out = sizeof *disk;
    return E_OK;
}

err_t jobs_evacuate(handle_t service, uint64_t deadline, uint32_t step, handle_t authority, uint32_t *remaining_out,
                    char *refusal_out)
{
    struct mock_node *n = &world.nodes[service];
    n->evacuations = step == EVACUATION_CANCEL ? 0 : n->evacuations + 1;
    *remaining_out = world.now_ns < n->busy_until_ns;
    strcpy(refusal_out, n->obstacle ? n->obstacle : "");
    return E_OK;
}

err_t registration_read(handle_t cluster, uint64_t deadline, uint32_t node, uint64_t *fence_out,
                        struct registration *out)
{
    *out = (struct registration){0};
    strcpy(out->obstacle, world.nodes[node].obstacle ? world.nodes[node].obstacle : "");
    return E_OK;
}

static struct node_set service_nodes(void)
{
    struct node_set nodes = {0};
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++)
        if (world.nodes[node].has_service && !world.nodes[node].is_evicted)
            node_set_add(&nodes, node);
    return nodes;
}

err_t control_jobs_each(struct control *c, control_job_visit *visit, void *context)
{
    visit(&(struct job_row){.restart = JOB_RESTART_ALWAYS, .count = 2}, context);
    return E_OK;
}

/* The job has a task on each node. */
err_t table_tasks_each(struct control *c, uint64_t job, control_task_visit *visit, void *context)
{
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++)
        if (world.nodes[node].exists)
            visit(&(struct task_row){.node = node, .state = TASK_RUNNING}, context);
    return E_OK;
}

struct node_set control_running_nodes(struct control *c, struct control_running_nodes *known, const struct job_row *job)
{
    return service_nodes();
}

struct node_set control_member_nodes(struct control *c)
{
    struct node_set nodes = {0};
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++)
        if (world.nodes[node].has_member)
            node_set_add(&nodes, node);
    return nodes;
}

err_t control_node_evict(struct control *c, uint32_t node)
{
    world.nodes[node].is_evicted = true;
    const struct node_set left = service_nodes();
    CHECK(!world.nodes[node].has_service || !node_set_is_empty(&left));
    return E_OK;
}

err_t control_job_nodes(struct control *c, enum job_intent intent, struct control_job_nodes *nodes)
{
    return E_OK;
}

const struct job_node_row *control_job_node(const struct control_job_nodes *nodes, uint32_t node)
{
    static struct job_node_row row;
    row.tasks = world.now_ns < world.nodes[node].busy_until_ns;
    if (world.nodes[node].has_service && !world.nodes[node].is_evicted)
        row.tasks++;
    row.drained = world.nodes[node].role == CLUSTER_MEMBERS_DRAIN;
    return &row;
}

int await_node_for_reboot(uint32_t node)
{
    while (world.now_ns < world.nodes[node].busy_until_ns)
        usleep(1000000);
    return 0;
}

bool node_view_open(const char *node, struct node_view *view)
{
    *view = (struct node_view){.has_cluster = true};
    return !shoal_cluster_status(1, DEADLINE_NEVER, &view->cluster);
}

err_t process_signal(handle_t service, uint64_t deadline, int64_t which, uint32_t number, uint64_t detail)
{
    world.nodes[service].kills++;
    return world.nodes[service].runs_account ? E_OK : E_NOT_FOUND;
}

/* Each node has two processes, on two pages. */
err_t process_list(handle_t service, uint64_t deadline, uint64_t position, uint64_t *next_out, void *rows_out,
                   uint32_t rows_room, uint32_t *rows_length_out)
{
    *(struct process_row *)rows_out =
        (struct process_row){.id = PROCESS_ID(service, position + 1), .kind = PROCESS_SERVER};
    *rows_length_out = position < 2 ? sizeof(struct process_row) : 0;
    *next_out = position + 1;
    return E_OK;
}

// clang-format off
err_t cluster_node_service(handle_t s, uint64_t d, uint32_t node, const char *name, handle_t *out) { return reach(node, out); }
err_t cluster_jobs_server(handle_t s, uint64_t d, uint32_t node, handle_t *out) { return reach(node, out); }
err_t os_spawn_service(uint64_t d, handle_t *out) { return reach(0, out); }
err_t os_node_processes(handle_t s, uint64_t d, uint32_t node, handle_t *out) { return reach(node, out); }
err_t jobs_stacks(handle_t s, uint64_t d, uint64_t job, bool all, handle_t a, handle_t *control, handle_t *report) { *report = s; return E_OK; }
err_t node_stopped(handle_t s, uint64_t d, bool *stopped, bool *leaving) { *leaving = world.nodes[s].is_leaving; return E_OK; }
err_t process_number(handle_t s, uint64_t d, uint64_t kernel_id, uint64_t *id) { *id = kernel_id + 100; return E_OK; }
err_t process_services(handle_t s, uint64_t d, uint32_t at, uint32_t *next, void *rows, uint32_t room, uint32_t *bytes) { *bytes = 0; return E_OK; }
err_t process_topology(handle_t s, uint64_t d, void *topology, uint32_t room, uint32_t *bytes) { return E_OK; }
err_t control_jobs_query(struct control *c, const struct control_job_filter *f, control_summary_visit *visit, void *context) { return E_OK; }
err_t control_job_stop(struct control *c, struct job_row *job) { return E_OK; }
err_t control_job_wait(struct control *c, struct job_row *job, uint64_t deadline) { return E_OK; }
void control_event_report_command(uint32_t node, int argc, char *const *argv) {}
uint64_t node_view_deadline(void) { return DEADLINE_NEVER; }
void protection_show(const struct node_view *view, struct json *j) {}
err_t role_open(struct identity *who) { return E_OK; }
void role_close(struct identity *who) {}
err_t os_login(handle_t cluster, uint64_t deadline, handle_t *service) { return E_OK; }
void os_log_at(enum log_severity severity, const char *format, ...) {}
void os_log_event(enum log_event event, enum log_severity severity, const char *format, ...) {}
// clang-format on
