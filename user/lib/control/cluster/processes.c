/* Lists and signals the processes of all nodes. */
#include "../private.h"

#include <abi/signal.h>
#include <base/try.h>
#include <base/vector.h>
#include <control/nodes.h>
#include <control/processes.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/pids.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <shoal/cluster.h>
#include <signal.h>
#include <strings.h>
#include <unistd.h>

#define NODE_MS 5000u

enum { ROW_PREPARING, ROW_RUNNING };

bool control_process_id_read(const char *text, uint64_t *id_out)
{
    char *dot, *end;
    unsigned long node = strtoul(text, &dot, 10);
    if (dot != text && !*dot && node < (NODES_MAX + 1) * PID_SERIALS) { /* a pid */
        *id_out = os_pid_process(os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(NODE_MS), (uint32_t)node);
        return true;
    }
    if (dot == text || *dot != '.' || node > CLUSTER_NODES_MAX)
        return false;
    unsigned long serial = strtoul(dot + 1, &end, 10);
    if (*end || end == dot + 1 || serial > UINT32_MAX)
        return false;
    *id_out = PROCESS_ID(node, serial);
    return true;
}

bool control_signal_read(const char *text, uint32_t *signal_out)
{
    *signal_out = sched_signal_number(text);
    if (*signal_out)
        return true;
    if (!text[0] || text[strspn(text, "0123456789")] || strtoul(text, NULL, 10) >= NSIG)
        return false;
    *signal_out = (uint32_t)strtoul(text, NULL, 10);
    return true;
}

const char *control_process_state_text(const struct process_row *row, char text[CONTROL_TEXT_BYTES])
{
    if (row->state == ROW_PREPARING)
        return "preparing";
    if (row->state == ROW_RUNNING)
        return row->code ? "stopped" : "running";
    os_spawn_end_text(&(struct spawn_end){row->cause, row->code, 0}, text, CONTROL_TEXT_BYTES);
    if (!text[0])
        snprintf(text, CONTROL_TEXT_BYTES, "ended, status %u", row->code);
    return text;
}

/* ---- reaching a node ---- */

/* Zeroed without a cluster. */
static struct cluster_status own_status(const struct control *c)
{
    struct cluster_status status;
    return c->cluster && !shoal_cluster_status(c->cluster, DEADLINE_NEVER, &status) ? status
                                                                                    : (struct cluster_status){0};
}

err_t control_process_service(struct control *c, uint32_t node, handle_t *service_out)
{
    if (!node || own_status(c).node == node)
        return os_spawn_service(deadline_in(c, NODE_MS), service_out);
    if (!c->cluster)
        return E_NOT_SUPPORTED;
    return os_node_processes(c->cluster, deadline_in(c, NODE_MS), node, service_out);
}

const char *control_node_error_text(struct control *c, uint32_t node, err_t err, char text[CONTROL_TEXT_BYTES])
{
    struct cluster_node member;
    if (err != E_NOT_DELIVERED || own_status(c).state != CLUSTER_MEMBER)
        return control_error_text(c->cluster, err, text);
    if (control_node_read(c->cluster, DEADLINE_NEVER, node, &member))
        return "no such node; `nodes` lists them";
    return member.state == CLUSTER_NODE_UP ? control_error_text(c->cluster, err, text)
                                           : "the node is down or cut off; see `nodes`";
}

/* ---- listing ---- */

err_t control_processes_of(struct control *c, handle_t service, const struct control_process_query *query)
{
    struct process_row rows[PROCESS_LIST_ROWS_MAX / sizeof(struct process_row)];
    uint32_t bytes;
    for (uint64_t position = 0, next;; position = next) {
        err_t err = process_list(service, deadline_in(c, NODE_MS), position, &next, rows, sizeof rows, &bytes);
        if (err)
            return control_fail(c, err, "the process server does not answer");
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; i++)
            if (query->servers || rows[i].kind != PROCESS_SERVER)
                query->visit(&rows[i], query->context);
        if (!bytes || next <= position)
            return E_OK;
    }
}

static err_t list_node(struct control *c, uint32_t node, const struct control_process_query *query)
{
    handle_t service;
    err_t err = control_process_service(c, node, &service);
    if (err)
        return control_fail(c, err, "no answer from node %u", node);
    err = control_processes_of(c, service, query);
    os_handle_close(service);
    return err;
}

struct listing {
    const struct cluster_node *member;
    bool is_asked, servers, lacks_memory;
    err_t err;
    VECTOR(struct process_row) rows;
};

static void keep_row(const struct process_row *row, void *context)
{
    struct listing *listing = context;
    struct process_row *kept = VECTOR_ADD(&listing->rows, realloc);
    if (kept)
        *kept = *row;
    else
        listing->lacks_memory = true;
}

static err_t ask_for_processes(struct control *c, uint32_t index, void *all)
{
    struct listing *listing = (struct listing *)all + index;
    if (listing->is_asked)
        listing->err = list_node(c, listing->member->node,
                                 &(struct control_process_query){listing->servers, keep_row, NULL, listing});
    if (listing->lacks_memory)
        return control_fail(c, E_NO_MEMORY, "no memory for the list of the processes");
    return E_OK;
}

/* Visits the rows in the order of the nodes. */
static err_t list_members(struct control *c, const struct control_nodes *members, uint32_t self,
                          const struct control_process_query *query)
{
    struct listing *all = calloc(members->count, sizeof *all);
    uint32_t count = 0;
    if (!all)
        return control_fail(c, E_NO_MEMORY, "no memory for the list of the nodes");
    for (const struct cluster_node *m = members->rows; m < members->rows + members->count; m++)
        if (m->state != CLUSTER_NODE_REMOVED)
            all[count++] = (struct listing){
                .member = m, .is_asked = m->state == CLUSTER_NODE_UP || m->node == self, .servers = query->servers};
    const err_t err = control_ask_each(c, count, ask_for_processes, all);
    for (const struct listing *listing = all; listing < all + count; listing++) {
        for (size_t i = 0; !err && i < listing->rows.count; i++)
            query->visit(&listing->rows.at[i], query->context);
        if (!err && (!listing->is_asked || listing->err))
            query->silent(listing->member->node, listing->member, query->context);
        free(listing->rows.at);
    }
    free(all);
    return err;
}

err_t control_processes_each(struct control *c, const struct control_process_query *query)
{
    struct control_nodes members = {0};
    const uint32_t self = own_status(c).node;
    bool is_member = false;
    if (c->cluster && control_nodes_read(c->cluster, DEADLINE_NEVER, &members) == E_NO_MEMORY)
        return control_fail(c, E_NO_MEMORY, "no memory for the list of the nodes");
    for (uint32_t i = 0; i < members.count; i++)
        is_member |= members.rows[i].node == self && members.rows[i].state != CLUSTER_NODE_REMOVED;
    err_t err = E_OK;
    if (members.count)
        err = list_members(c, &members, self, query);
    free(members.rows);
    if (err || is_member)
        return err;
    err = list_node(c, self, query);
    if (err)
        query->silent(self, NULL, query->context);
    return err;
}

struct writer {
    struct control *control;
    struct json *json;
};

static void process_json(const struct process_row *row, void *context)
{
    struct json *j = ((struct writer *)context)->json;
    char text[CONTROL_TEXT_BYTES];
    snprintf(text, sizeof text, "%u.%u", PROCESS_ID_NODE(row->id), PROCESS_ID_SERIAL(row->id));
    json_object(j, NULL);
    json_string(j, "id", text);
    json_uint(j, "node", PROCESS_ID_NODE(row->id));
    JSON_FIELD(j, "command", row->command);
    json_string(j, "state", row->state <= ROW_RUNNING ? control_process_state_text(row, text) : "ended");
    json_bool(j, "server", row->kind == PROCESS_SERVER);
    json_uint(j, "memory_bytes", row->memory_bytes);
    json_uint(j, "cpu_ms", row->cpu_ns / 1000000);
    json_uint(j, "threads", row->threads);
    json_end(j);
}

static void warn_of_silence(uint32_t node, const struct cluster_node *member, void *context)
{
    control_warn(((struct writer *)context)->control, "no answer from node %u", node);
}

err_t control_processes_write(struct control *c, struct json *j, bool servers)
{
    json_array(j, NULL);
    err_t err = control_processes_each(
        c, &(struct control_process_query){servers, process_json, warn_of_silence, &(struct writer){c, j}});
    json_end(j);
    return err;
}

/* ---- signals ---- */

static err_t send_signal(struct control *c, uint64_t id, uint32_t signal)
{
    handle_t service;
    TRY(control_process_service(c, PROCESS_ID_NODE(id), &service));
    bool possible = PROCESS_ID_SERIAL(id) > 0 && PROCESS_ID_SERIAL(id) < PID_SERIALS;
    err_t err;
    if (possible)
        err = process_signal(service, deadline_in(c, NODE_MS), pid_of_process(id), signal, SIGNAL_DETAIL(getpid(), 0));
    else
        err = E_NOT_FOUND;
    os_handle_close(service);
    return err == E_NODE_BOUND ? E_NOT_FOUND : err; /* the serial is beyond the node's slice */
}

err_t control_process_signal(struct control *c, uint64_t id, uint32_t signal)
{
    char text[CONTROL_TEXT_BYTES];
    uint32_t node = PROCESS_ID_NODE(id), serial = PROCESS_ID_SERIAL(id);
    err_t err = send_signal(c, id, signal);
    if (err == E_AGAIN)
        return control_fail(c, E_CONFLICT, "%u.%u: its task is moving and did not get the signal", node, serial);
    if (err == E_ACCESS)
        return control_fail(c, E_NO_RIGHT, "%u.%u: %s", node, serial,
                            serial >= PROCESS_SERIAL_FIRST
                                ? "permission denied: it belongs to an admin or another user"
                                : "the node's supervisor runs it; `service stop NAME` ends it");
    if (!err)
        return E_OK;
    const char *reason;
    if (err == E_NOT_FOUND)
        reason = "no such process; `ps` lists them";
    else if (node)
        reason = control_node_error_text(c, node, err, text);
    else
        reason = control_error_text(c->cluster, err, text);
    return control_fail(c, err, "%u.%u: %s", node, serial, reason);
}
