/* The control library, locks and leases. Each function records its arguments in world->call. */
#include "lease.h"
#include "world.h"

#include <abi/bond_link.h>
#include <control/backup.h>
#include <control/cluster.h>
#include <control/disk_health.h>
#include <control/events.h>
#include <control/health.h>
#include <control/images.h>
#include <control/job_samples.h>
#include <control/moves.h>
#include <control/node.h>
#include <control/nodes.h>
#include <control/overdue.h>
#include <control/processes.h>
#include <control/quotas.h>
#include <control/storage.h>
#include <idl/fs.h>
#include <idl/lease.h>
#include <idl/names.h>
#include <idl/net.h>
#include <images/store.h>
#include <os/service.h>
#include <shoal/locks.h>
#include <shoal/nodes.h>
#include <shoal/waits.h>
#include <stdarg.h>
#include <test/unreached.h>

/* `c` is NULL outside the control library. */
static __attribute__((format(printf, 2, 3))) err_t called(struct control *c, const char *format, ...)
{
    const size_t used = strlen(world->call);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(world->call + used, sizeof world->call - used, format, arguments);
    va_end(arguments);
    if (c)
        world->caller = identity_of(c->cluster);
    if (!fault_now())
        return E_OK;
    if (!c)
        return E_NOT_DELIVERED;
    return control_fail(c, E_NOT_DELIVERED, "%s", AWKWARD);
}

/* A job's or a store's row. */
static err_t row(struct json *j, err_t err)
{
    json_object(j, NULL);
    json_string(j, "name", AWKWARD);
    json_uint(j, "id", 7);
    json_uint(j, "pending", 0);
    json_uint(j, "running", 1);
    json_end(j);
    return err;
}

err_t control_job_logs(struct control *c, const struct job_row *job, const struct control_log_query *q, FILE *out)
{
    for (uint64_t i = 0; i < q->tail_bytes; i++)
        fputc('x', out);
    if (q->all)
        return control_fail(c, E_IO, "%s", AWKWARD);
    return called(c, " logs %d", (int)q->rank);
}

err_t control_node_label(struct control *c, const char *node, char *const *changes)
{
    err_t err = called(c, "label %s", node);
    while (!err && *changes)
        err = called(c, " %s", *changes++);
    return err;
}

err_t shoal_waits_read(struct shoal_waits *waits, handle_t cluster, uint64_t deadline)
{
    waits->rows[0] = (struct cluster_lock_request){.lock = 1, .fence = UINT64_MAX, .mode = 1, .name = AWKWARD};
    waits->rows[1] = (struct cluster_lock_request){.lock = 1, .mode = 1, .name = AWKWARD};
    waits->rows[2] = (struct cluster_lock_request){.lock = 2, .fence = 1, .name = ".shoal/scheduler"};
    const err_t err = called(NULL, "waits");
    waits->count = err ? 0 : 3;
    return err;
}

#define OR_NONE(text) ((text) ? (text) : "-")

// clang-format off
err_t control_job_find(struct control *c, const char *word, struct job_row *job) { *job = (struct job_row){.count = 1}; return called(c, "%s", word); }
err_t control_job_summary(struct control *c, const char *word, struct job_summary *job) { return control_job_find(c, word, &job->row); }
err_t control_job_stop(struct control *c, struct job_row *job) { return called(c, " stop"); }
err_t control_job_stop_rank(struct control *c, struct job_row *job, uint32_t rank) { return called(c, " stop %u", rank); }
err_t control_job_scale(struct control *c, struct job_row *job, uint32_t count) { return called(c, " scale %u", count); }
err_t control_job_remove(struct control *c, const struct job_row *job) { return called(c, " remove"); }
err_t control_job_retry(struct control *c, struct job_summary *job, uint32_t *queued) { return called(c, " retry"); }
err_t control_job_move(struct control *c, struct job_row *job, const char *node, struct control_move how) { return called(c, " move %s %u %d", node, how.rank, how.force); }
err_t control_job_suspend(struct control *c, struct job_row *job, struct control_move how) { return called(c, " suspend %d", how.force); }
err_t control_job_resume(struct control *c, struct job_row *job) { return called(c, " resume"); }
err_t control_job_wait(struct control *c, struct job_row *job, uint64_t deadline) { return called(c, " wait %lu", (deadline - the_kernel.now_ns) / 1000000); }
err_t control_summary_refresh(struct control *c, struct job_summary *job) { return called(c, " refresh"); }
err_t control_job_fit(struct control *c, uint64_t job, struct control_fit *fit) { return called(c, " fit"); }
err_t control_job_nodes(struct control *c, enum job_intent intent, struct control_job_nodes *nodes) { return called(c, " capacity"); }
err_t control_job_write(struct control *c, struct json *j, const struct job_summary *job) { return row(j, called(c, " show")); }
err_t control_samples_write(struct control *c, struct json *j, const struct job_summary *job, uint32_t rank) { return row(j, called(c, " samples %u", rank)); }
err_t control_attempts_write(struct control *c, struct json *j, const struct job_summary *job, uint32_t rank) { return row(j, called(c, " attempts %u", rank)); }
err_t control_jobs_write(struct control *c, struct json *j, const struct control_job_filter *f) { return row(j, called(c, "jobs %s %s %u", OR_NONE(f->state), OR_NONE(f->text), f->last)); }
err_t control_overdue_each(struct control *c, control_overdue_visit *visit, void *context) { visit(&(struct overdue_row){.job = 7, .tasks = 2, .name = "sum"}, context); return called(c, " overdue"); }
err_t control_saved_each(struct control *c, uint32_t most, control_saved_visit *visit, void *context) { visit(&(struct saved_job_row){.job = 7, .saved_s = 1800000060, .name = "sum", .obstacle = "rank 1: no"}, context); return called(c, " saved"); }
err_t control_jobs_each(struct control *c, control_job_visit *visit, void *context) { visit(NULL, context); return called(c, " each"); }
err_t control_images_write(struct control *c, struct json *j) { return row(j, called(c, "images")); }
err_t control_nodes_write(struct control *c, struct json *j, const struct node_set *only) { return row(j, only ? called(c, " nodes %u", node_set_next(only, 0)) : called(c, "nodes")); }
err_t control_disks_write(struct control *c, struct json *j, const struct node_set *only) { return row(j, called(c, " disks %u", only ? node_set_next(only, 0) : 0)); }
err_t control_node_set_parse(struct control *c, const char *text, struct node_set *set) { node_set_add(set, 1000); return called(c, "%s", text); }
err_t control_node_disks_write(struct control *c, struct json *j, uint32_t node) { return row(j, E_OK); }
err_t control_node_change(struct control *c, const char *node, enum cluster_members action, char *message) { strcpy(message, AWKWARD); return called(c, "%s %s", action == CLUSTER_MEMBERS_DRAIN ? "drain" : "other", node); }
err_t control_processes_write(struct control *c, struct json *j, bool servers) { return row(j, called(c, "processes %d", servers)); }
bool control_process_id_read(const char *text, uint64_t *id) { return (*id = strtoull(text, NULL, 10)); }
bool control_signal_read(const char *text, uint32_t *signal) { return (*signal = strcmp(text, "TERM") == 0 ? 15 : 0); }
err_t control_process_signal(struct control *c, uint64_t id, uint32_t signal) { return called(c, "signal %lu %u", id, signal); }
err_t control_kernel_log(struct control *c, const char *node, const char *filter, FILE *out) { return called(c, "log %s %s", node, OR_NONE(filter)); }
err_t control_storage_check(struct control *c) { return called(c, "check"); }
err_t control_storage_read(struct control *c, struct control_storage *storage) { return called(c, " storage"); }
err_t control_space_each(struct control *c, bool of_groups, control_space_visitor *visit, void *context) { visit(NULL, NULL, context); return called(c, of_groups ? " space of groups" : " space"); }
void control_space_json(const struct quota_usage *usage, const char *account, void *json) { row(json, E_OK); }
err_t control_backup_begin(struct control *c, bool local, struct control_backup *backup) { backup->bytes = 6; return called(c, "backup %d", local); }
err_t control_backup_write(struct control *c, const struct control_backup *backup, FILE *out) { fputs("backup", out); return called(c, " write"); }
err_t control_level_read(handle_t cluster, uint32_t *level) { *level = world->level; return called(NULL, "versions"); }
err_t control_versions_read(handle_t cluster, struct control_versions *v) { v->level = world->level; return called(NULL, "versions"); }
err_t control_upgrade_finalize(struct control *c, struct control_versions *v) { return called(c, "finalize"); }
err_t os_lookup(const char *name, uint64_t deadline, handle_t *endpoint_out) { return os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, endpoint_out); }
err_t net_bond(handle_t service, uint64_t deadline, char *mode_out, void *links_out, uint32_t links_room, uint32_t *links_length_out)
{
    const struct bond_link links[] = {{.nic = "igb0", .mac = 0xa2, .partner = 0xb2, .partner_port = 7, .is_up = true}, {.mac = 0xc2}};
    *links_length_out = sizeof links;
    memcpy(links_out, links, sizeof links);
    return E_OK;
}
err_t names_open(handle_t service, uint64_t deadline, uint32_t flags, uint32_t mode, const char *path, handle_t *file_out, uint32_t *kind_out, uint64_t *bytes_out) { return os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, file_out); }
err_t fs_counters(handle_t service, uint64_t deadline, uint64_t *permit_requests_out) { *permit_requests_out = 12; return E_OK; }
err_t control_clock_read(handle_t cluster, uint32_t node, uint32_t samples, struct control_clock *clock) { return E_OK; }
void control_event_report(handle_t cluster, const char *actor, uint32_t node, const char *text) { snprintf(world->event, sizeof world->event, "%s %s", actor, text); }
void control_event_report_command(uint32_t node, int argc, char *const *argv) {}
err_t control_ask_each(struct control *c, uint32_t count, control_question *ask, void *context) { return E_OK; }
int image_store_take_over(uint32_t store, uint32_t user) { return 0; }
void control_job_json(struct json *j, const struct job_row *job) { row(j, E_OK); }
err_t control_row_write(struct control *c, struct json *j, const struct job_row *job) { return row(j, E_OK); }
err_t control_summary_write(struct control *c, struct json *j, const struct job_summary *job) { return row(j, E_OK); }
err_t control_why_write(struct control *c, struct json *j, const struct job_row *job, const struct control_fit *fit) { return row(j, E_OK); }
void control_job_nodes_json(struct json *j, const struct control_job_nodes *nodes) { row(j, E_OK); }
void control_storage_json(struct json *j, const struct control_storage *storage) { row(j, E_OK); }
void control_versions_json(struct json *j, const struct control_versions *v) { row(j, E_OK); }
void control_status_json(struct json *j, const char *key, const struct cluster_status *status) {}
err_t shoal_node_number(handle_t cluster, uint64_t deadline, const char *word, uint32_t *node) { return E_OK; }
err_t control_nodes_read(handle_t cluster, uint64_t deadline, struct control_nodes *list) { list->rows = malloc(sizeof *list->rows);
if (list->rows) list->rows[list->count++] = (struct cluster_node){.node = 1, .state = 1, .name = "a\"b\\\n"}; return E_OK; }
void shoal_locks_begin(struct shoal_locks *locks, handle_t cluster) {}
err_t shoal_locks_next(struct shoal_locks *locks, uint64_t deadline, const struct cluster_lock **lock) { return E_NOT_FOUND; }
err_t lease_acquire(const struct lease_request *r, uint64_t *fence) { *fence = UINT64_MAX; return called(NULL, "acquire %s %lu", r->lock, r->ttl_ms); }
err_t lease_renew(handle_t holder, uint64_t deadline, uint64_t *fence, uint64_t *ttl_ms) { *fence = *ttl_ms = 1; return called(NULL, "renew"); }
err_t lease_release(handle_t holder, uint64_t deadline) { return called(NULL, "release"); }
// clang-format on

UNREACHED(account_end_work)
UNREACHED(api_job_plan)
UNREACHED(api_job_restart)
UNREACHED(api_job_submit)
UNREACHED(api_job_update)
UNREACHED(cluster_get_large)
UNREACHED(cluster_put_large)
UNREACHED(control_job_hold)
UNREACHED(control_job_requeue)
UNREACHED(control_job_signal)
UNREACHED(control_limits_set)
UNREACHED(control_node_find)
UNREACHED(control_owners_write)
UNREACHED(control_partition_remove)
UNREACHED(control_partition_set)
UNREACHED(control_partitions_write)
UNREACHED(control_license_remove)
UNREACHED(control_license_set)
UNREACHED(control_licenses_write)
UNREACHED(control_window_remove)
UNREACHED(control_window_set)
UNREACHED(control_windows_write)
UNREACHED(control_waiting_text)
UNREACHED(control_nodes_text)
UNREACHED(control_process_service)
UNREACHED(image_store_error)
UNREACHED(process_machine)
UNREACHED(sched_read_signal_target)
