/* /metrics in the Prometheus text format. docs/operations/monitoring.md lists the series, and
 * docs/programming/add-a-message.md says how to add one. */
#include "access.h"
#include "http/http.h"
#include "http/protocol/tls.h"

#include <abi/bond_link.h>
#include <abi/file.h>
#include <base/mac_text.h>
#include <base/time_units.h>
#include <control/disk_health.h>
#include <control/jobs.h>
#include <control/node.h>
#include <control/nodes.h>
#include <control/overdue.h>
#include <idl/fs.h>
#include <idl/names.h>
#include <idl/net.h>
#include <math.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/locks.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum { STATUS_CODES = 600, RAFT_LEADER = 4, JOBS_LABELLED_MAX = 200 };

static _Atomic uint64_t responses[STATUS_CODES];

void metrics_count_response(int status)
{
    responses[status % STATUS_CODES]++;
}

/* ---- the format ---- */

struct page {
    FILE *out;
    const char *family;
};

static void family(struct page *p, const char *name, const char *help)
{
    p->family = name;
    fprintf(p->out, "# HELP shoal_%s %s\n# TYPE shoal_%s %s\n", name, help, name,
            strstr(name, "_total") ? "counter" : "gauge");
}

static void write_label(FILE *out, const char *name, const char *value)
{
    fprintf(out, "%s=\"", name);
    for (; *value; value++) {
        if (strchr("\\\"\n", *value))
            fputc('\\', out);
        fputc(*value == '\n' ? 'n' : *value, out);
    }
    fputc('"', out);
}

/* `labels` alternates names and values, and ends with NULL. */
static void write_sample(struct page *p, double value, const char *const labels[])
{
    fprintf(p->out, "shoal_%s", p->family);
    for (size_t i = 0; labels[i]; i += 2) {
        fputc(i ? ',' : '{', p->out);
        write_label(p->out, labels[i], labels[i + 1]);
    }
    fprintf(p->out, "%s %.16g\n", labels[0] ? "}" : "", value);
}
#define SAMPLE(p, value, ...)        write_sample(p, (double)(value), (const char *[]){__VA_ARGS__, NULL})
#define METRIC(p, name, value, help) (family(p, name, help), SAMPLE(p, value, NULL))

/* ---- this node ---- */

static void write_machine(struct page *p)
{
    struct system_info m = {0};
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&m, 0, 0, 0);
    family(p, "build_info", "The version that this node runs.");
    SAMPLE(p, 1, "version", m.version);
    METRIC(p, "uptime_seconds", shoal_now_ns() / (double)NS_PER_S, "Time since this node booted.");
    METRIC(p, "time_seconds", os_clock(CLOCK_ID_REALTIME_NS) / (double)NS_PER_S, "This node's clock, since 1970.");
    METRIC(p, "cpus", m.cpus, "Running CPUs.");
    METRIC(p, "cpu_idle_seconds_total", m.idle_ns / (double)NS_PER_S, "Idle time, summed over CPUs.");
    METRIC(p, "memory_bytes", m.usable_bytes, "Usable memory.");
    METRIC(p, "memory_free_bytes", m.free_bytes, "Free memory.");
    METRIC(p, "certificate_expiry_seconds", tls_expiry_s(),
           "When the first certificate of the HTTPS chain expires, since 1970.");
    family(p, "http_responses_total", "Responses since the HTTPS server started.");
    for (int status = 0; status < STATUS_CODES; status++) {
        char code[12];
        if (responses[status] || status == 200)
            SAMPLE(p, responses[status], "code", itoa(status, code, 10));
    }
}

static void write_clock(struct page *p, handle_t cluster)
{
    struct control_clock clock = {0};
    const bool answers = !control_clock_read(cluster, 0, 1, &clock);
    METRIC(p, "clock_synchronized", answers && clock.source != CLOCK_SOURCE_HARDWARE,
           "Whether the clock follows an NTP server or the cluster.");
    METRIC(p, "clock_offset_seconds", -(double)clock.offset_ns / (double)NS_PER_S,
           "How far the clock was ahead of its source at the last reading.");
}

#define LINK_SAMPLE(p, l, value, ...) SAMPLE(p, value, "nic", (l)->nic, "mac", mac_text((l)->mac).text, __VA_ARGS__)

static void write_links(struct page *p, const struct bond_link *links, const struct bond_link *end)
{
    unsigned up = 0;
    family(p, "bond_link_up", "Whether a link of the bond carries traffic or can take over.");
    for (const struct bond_link *l = links; l < end; up += l++->is_up)
        LINK_SAMPLE(p, l, l->is_up, NULL);
    METRIC(p, "bond_links_up", up, "Links of the bond that are up.");
    family(p, "bond_link_active", "Whether a link carries traffic.");
    for (const struct bond_link *l = links; l < end; l++)
        LINK_SAMPLE(p, l, l->is_active, NULL);
    family(p, "bond_link_losses_total", "How often a link has ceased to be up.");
    for (const struct bond_link *l = links; l < end; l++)
        LINK_SAMPLE(p, l, l->losses, NULL);
    family(p, "bond_link_received_bytes_total", "Bytes received on a link.");
    for (const struct bond_link *l = links; l < end; l++)
        LINK_SAMPLE(p, l, l->received_bytes, NULL);
    family(p, "bond_link_sent_bytes_total", "Bytes sent on a link.");
    for (const struct bond_link *l = links; l < end; l++)
        LINK_SAMPLE(p, l, l->sent_bytes, NULL);
    family(p, "bond_link_partner_info", "The switch and port at the other end of a link, by LACP.");
    for (const struct bond_link *l = links; l < end; l++) {
        char port[12];
        if (l->partner)
            LINK_SAMPLE(p, l, 1, "partner", mac_text(l->partner).text, "port", utoa(l->partner_port, port, 10));
    }
}

static void write_bond(struct page *p)
{
    struct bond_link links[BOND_LINKS_MAX];
    char mode[NET_BOND_MODE_MAX + 1];
    uint32_t bytes;
    handle_t net;
    if (os_lookup("net", api_deadline(), &net) != E_OK)
        return;
    if (net_bond(net, api_deadline(), mode, links, sizeof links, &bytes) == E_OK)
        write_links(p, links, links + bytes / sizeof *links);
    os_handle_close(net);
}

/* A file server that is starting or stuck must not hold up the node's other series. */
static void write_fs_counters(struct page *p)
{
    const uint64_t deadline = os_deadline_ms(MS_PER_S);
    uint64_t permit_requests;
    handle_t server;
    if (names_open(os_startup_handle(STARTUP_NAMES), deadline, OPEN_READ | OPEN_WRITE, 0, "/svc/fs", &server, NULL,
                   NULL))
        return;
    if (fs_counters(server, deadline, &permit_requests) == E_OK)
        METRIC(p, "fs_permit_requests_total", permit_requests,
               "Requests of this node for a permit to use a file in /data.");
    os_handle_close(server);
}

static void write_raft(struct page *p, const struct cluster_status *s)
{
    METRIC(p, "raft_quorum", s->quorum, "Whether this node sees a leader with a quorum.");
    METRIC(p, "raft_leader", s->role == RAFT_LEADER, "Whether this node is the leader.");
    METRIC(p, "raft_voter", s->voter, "Whether this node votes.");
    METRIC(p, "raft_durable", s->durable, "Whether this node's log is on a disk.");
    METRIC(p, "raft_can_commit", s->quorum && !s->cannot_commit, "Whether this node can commit changes.");
    METRIC(p, "raft_log_failing", s->log_failing, "Whether this node's log disk fails, stalls or is missing.");
    METRIC(p, "raft_log_used_ratio", s->log_used_percent / 100.0, "Used part of the log disk's record area.");
    METRIC(p, "tables_used_ratio", s->tables_used_percent / 100.0, "Used part of the capacity for keys.");
    METRIC(p, "raft_term", s->term, "Current term.");
    METRIC(p, "raft_commit_index", s->commit, "Last committed entry.");
    METRIC(p, "raft_applied_index", s->applied, "Last applied entry.");
    METRIC(p, "raft_durable_index", s->durable_index, "Last entry flushed to the log.");
    METRIC(p, "link_sent_bytes_total", s->bytes_sent, "Bytes sent on cluster links.");
    METRIC(p, "link_received_bytes_total", s->bytes_received, "Bytes received on cluster links.");
    family(p, "link_rejected_frames_total", "Cluster frames that were dropped.");
    SAMPLE(p, s->frames_wrong_key, "reason", "wrong_key");
    SAMPLE(p, s->frames_replayed, "reason", "replayed");
    SAMPLE(p, s->frames_damaged, "reason", "damaged");
    SAMPLE(p, s->frames_foreign, "reason", "foreign");
}

/* ---- the cluster ---- */

static void write_nodes(struct page *p, handle_t cluster)
{
    struct control_nodes nodes = {0};
    char number[12];
    (void)control_nodes_read(cluster, api_deadline(), &nodes);
    family(p, "node_up", "Whether this node hears from a member.");
    for (const struct cluster_node *n = nodes.rows; n < nodes.rows + nodes.count; n++)
        if (n->state != CLUSTER_NODE_REMOVED)
            SAMPLE(p, n->state == CLUSTER_NODE_UP, "node", utoa(n->node, number, 10), "name", n->name);
    family(p, "node_log_failing", "Whether a member's log disk fails, stalls or is missing.");
    for (const struct cluster_node *n = nodes.rows; n < nodes.rows + nodes.count; n++)
        if (n->state != CLUSTER_NODE_REMOVED)
            SAMPLE(p, n->log_failing, "node", utoa(n->node, number, 10), "name", n->name);
    free(nodes.rows);
}

static bool write_locks(struct page *p, handle_t cluster)
{
    struct shoal_locks locks;
    const struct cluster_lock *lock;
    uint64_t holders = 0, waiters = 0, deadline = api_deadline();
    err_t err;
    shoal_locks_begin(&locks, cluster);
    for (;;) {
        err = shoal_locks_next(&locks, deadline, &lock);
        if (err != E_OK)
            break;
        holders += is_internal(lock->name) ? 0 : lock->holders;
        waiters += is_internal(lock->name) ? 0 : lock->waiters;
    }
    if (err != E_NOT_FOUND)
        return false;
    METRIC(p, "lock_holders", holders, "Holders of locks in the cluster.");
    METRIC(p, "lock_waiters", waiters, "Requests that wait for a lock.");
    return true;
}

static double number_of(yyjson_val *object, const char *field)
{
    yyjson_val *value = yyjson_obj_get(object, field);
    return yyjson_is_num(value) ? yyjson_get_num(value) : NAN;
}

static const char *text_of(yyjson_val *object, const char *field)
{
    const char *text = yyjson_get_str(yyjson_obj_get(object, field));
    return text ? text : "";
}

static void list_job(const struct job_row *job, void *json)
{
    control_job_json(json, job);
}

/* Without the history, which a scrape must not read. */
static void list_table_jobs(struct exchange *x)
{
    json_array(&x->json, NULL);
    controlled(x, control_jobs_each(&x->control, list_job, &x->json));
    json_end(&x->json);
}

static void write_jobs(struct page *p, yyjson_val *jobs)
{
    static const char *const states[] = {"pending", "running", "succeeded", "failed", "stopping", "stopped"};
    enum { TASK_STATES = 4 }; /* the first of `states` */
    family(p, "jobs", "Jobs in the cluster's table.");
    for (size_t i = 0; i < COUNT_OF(states); i++) {
        unsigned count = 0;
        yyjson_arr_iter each = yyjson_arr_iter_with(jobs);
        for (yyjson_val *job = yyjson_arr_iter_next(&each); job; job = yyjson_arr_iter_next(&each))
            if (strcmp(text_of(job, "state"), states[i]) == 0)
                count++;
        SAMPLE(p, count, "state", states[i]);
    }
    family(p, "job_tasks", "Tasks of unfinished jobs.");
    unsigned labelled = 0;
    yyjson_arr_iter each_job = yyjson_arr_iter_with(jobs);
    for (;;) {
        yyjson_val *job = yyjson_arr_iter_next(&each_job);
        if (!job || labelled >= JOBS_LABELLED_MAX)
            break;
        char id[24];
        if (number_of(job, "pending") + number_of(job, "running") == 0)
            continue;
        labelled++;
        snprintf(id, sizeof id, "%.0f", number_of(job, "id"));
        for (size_t i = 0; i < TASK_STATES; i++)
            SAMPLE(p, number_of(job, states[i]), "id", id, "name", text_of(job, "name"), "state", states[i]);
    }
}

struct overdue_totals {
    struct page *page;
    uint64_t jobs, tasks;
};

static void write_overdue_job(const struct overdue_row *row, void *context)
{
    struct overdue_totals *totals = context;
    char id[24];
    snprintf(id, sizeof id, "%llu", (unsigned long long)row->job);
    if (totals->jobs++ < JOBS_LABELLED_MAX)
        SAMPLE(totals->page, row->tasks, "id", id, "name", row->name);
    totals->tasks += row->tasks;
}

static bool write_overdue(struct page *p, handle_t cluster)
{
    struct overdue_totals totals = {.page = p};
    struct control c;
    family(p, "job_checkpoints_overdue", "Tasks of a job whose checkpoints are overdue.");
    control_open(&c, cluster, api_deadline());
    const err_t err = control_overdue_each(&c, write_overdue_job, &totals);
    control_close(&c);
    if (!err)
        METRIC(p, "checkpoints_overdue", totals.tasks, "Tasks in the cluster whose checkpoints are overdue.");
    return !err;
}

struct saved_jobs {
    uint32_t count;
    struct saved_job_row rows[JOBS_LABELLED_MAX];
};

static void keep_saved_job(const struct saved_job_row *row, void *context)
{
    struct saved_jobs *jobs = context;
    jobs->rows[jobs->count++] = *row;
}

static void write_saved_job(struct page *p, const struct saved_job_row *row, uint64_t value)
{
    char id[24];
    snprintf(id, sizeof id, "%llu", (unsigned long long)row->job);
    SAMPLE(p, value, "id", id, "name", row->name);
}

static bool write_saved(struct page *p, handle_t cluster)
{
    struct saved_jobs *jobs = calloc(1, sizeof *jobs);
    struct control c;
    if (!jobs)
        return false;
    control_open(&c, cluster, api_deadline());
    const err_t err = control_saved_each(&c, JOBS_LABELLED_MAX, keep_saved_job, jobs);
    control_close(&c);
    family(p, "job_checkpoint_timestamp_seconds", "Unix time of a movable job's last checkpoint, or 0.");
    for (uint32_t i = 0; i < jobs->count; i++)
        write_saved_job(p, &jobs->rows[i], jobs->rows[i].saved_s);
    family(p, "job_checkpoint_prevented", "1 if the last try to save a movable job has failed.");
    for (uint32_t i = 0; i < jobs->count; i++)
        write_saved_job(p, &jobs->rows[i], jobs->rows[i].obstacle[0] != 0);
    free(jobs);
    return !err;
}

/* 0 for the lost store of a replaced disk. */
static uint32_t node_of_store(yyjson_val *store)
{
    return strcmp(text_of(store, "state"), "lost") == 0 ? 0 : (uint32_t)yyjson_get_uint(yyjson_obj_get(store, "node"));
}

/* Without a field, whether one of them has failed. */
static double sum_of_stores(yyjson_val *stores, uint32_t node, const char *field)
{
    double sum = 0;
    yyjson_arr_iter each = yyjson_arr_iter_with(stores);
    for (yyjson_val *store = yyjson_arr_iter_next(&each); store; store = yyjson_arr_iter_next(&each)) {
        if (node_of_store(store) != node)
            continue;
        if (field)
            sum += number_of(store, field);
        else if (strcmp(text_of(store, "state"), "failed") == 0)
            sum = 1;
    }
    return sum;
}

static void write_stores(struct page *p, yyjson_val *stores, const char *name, const char *field, const char *help)
{
    struct node_set nodes = {0};
    char number[12];
    family(p, name, help);
    yyjson_arr_iter each = yyjson_arr_iter_with(stores);
    for (yyjson_val *store = yyjson_arr_iter_next(&each); store; store = yyjson_arr_iter_next(&each))
        node_set_add(&nodes, node_of_store(store));
    EACH_NODE_OF (node, &nodes)
        SAMPLE(p, sum_of_stores(stores, node, field), "node", utoa(node, number, 10));
}

static void write_fs(struct page *p, yyjson_val *fs)
{
    static const char *const states[] = {"unused", "healthy", "repairing", "degraded", "unavailable"};
    family(p, "fs_health", "1 for the current state of the cluster file system.");
    for (size_t i = 0; i < COUNT_OF(states); i++)
        SAMPLE(p, strcmp(text_of(fs, "health"), states[i]) == 0, "state", states[i]);
    METRIC(p, "fs_size_bytes", number_of(fs, "total_bytes"), "Capacity of the cluster file system.");
    METRIC(p, "fs_free_bytes", number_of(fs, "free_bytes"), "Free space in the cluster file system.");
    METRIC(p, "fs_available_replicas", number_of(fs, "available_replicas"), "Replicas that can be reached.");
    yyjson_val *stores = yyjson_obj_get(fs, "stores");
    write_stores(p, stores, "fs_store_failed", NULL, "Whether a node's data partition reports errors.");
    write_stores(p, stores, "fs_store_size_bytes", "total_bytes", "Capacity of a node's data partition.");
    write_stores(p, stores, "fs_store_free_bytes", "free_bytes", "Free space in a node's data partition.");
}

static void write_owners(struct page *p, yyjson_val *owners, const char *name, const char *field, const char *help)
{
    family(p, name, help);
    yyjson_arr_iter each = yyjson_arr_iter_with(owners);
    for (yyjson_val *owner = yyjson_arr_iter_next(&each); owner; owner = yyjson_arr_iter_next(&each)) {
        char id[12];
        if (yyjson_is_num(yyjson_obj_get(owner, field)))
            SAMPLE(p, number_of(owner, field), "account", text_of(owner, "account"), "uid",
                   utoa((unsigned)number_of(owner, "user"), id, 10));
    }
}

static void write_fs_usage(struct page *p, yyjson_val *owners)
{
    write_owners(p, owners, "fs_used_bytes", "bytes", "Data of an account or a role in /data.");
    write_owners(p, owners, "fs_used_files", "files", "Files of an account or a role in /data.");
    write_owners(p, owners, "fs_quota_bytes", "quota_bytes", "An account's limit of data.");
    write_owners(p, owners, "fs_quota_files", "quota_files", "An account's limit of files.");
}

static void list_own_disks(struct exchange *x)
{
    json_array(&x->json, NULL);
    succeeded(x, control_node_disks_write(&x->control, &x->json, 0));
    json_end(&x->json);
}

static void write_disk_sample(struct page *p, yyjson_val *disk, double value)
{
    SAMPLE(p, value, "disk", text_of(disk, "name"), "serial", text_of(disk, "serial"));
}

static void write_disk_figure(struct page *p, yyjson_val *disks, const char *field, double scale)
{
    yyjson_arr_iter each = yyjson_arr_iter_with(disks);
    for (yyjson_val *disk = yyjson_arr_iter_next(&each); disk; disk = yyjson_arr_iter_next(&each))
        if (yyjson_is_num(yyjson_obj_get(disk, field)))
            write_disk_sample(p, disk, number_of(disk, field) * scale);
}

static void write_encryption(struct page *p, yyjson_val *disks)
{
    family(p, "disk_encryption_info", "How a disk's partitions are encrypted.");
    yyjson_arr_iter each = yyjson_arr_iter_with(disks);
    for (yyjson_val *disk = yyjson_arr_iter_next(&each); disk; disk = yyjson_arr_iter_next(&each)) {
        const char *state = text_of(disk, "encryption");
        if (state[0] && strcmp(state, "none") != 0)
            SAMPLE(p, 1, "disk", text_of(disk, "name"), "serial", text_of(disk, "serial"), "state", state);
    }
}

static void write_disks(struct page *p, yyjson_val *disks)
{
    unsigned warning = 0;
    write_encryption(p, disks);
    family(p, "disk_warning", "Whether a disk warns about its health.");
    yyjson_arr_iter each = yyjson_arr_iter_with(disks);
    for (yyjson_val *disk = yyjson_arr_iter_next(&each); disk; disk = yyjson_arr_iter_next(&each)) {
        const bool warns = strcmp(text_of(disk, "health"), "warning") == 0;
        if (warns)
            warning++;
        if (strcmp(text_of(disk, "health"), "unknown") != 0)
            write_disk_sample(p, disk, warns);
    }
    METRIC(p, "disks_with_warnings", warning, "Disks of this node that warn about their health.");
    family(p, "disk_temperature_celsius", "A disk's temperature.");
    write_disk_figure(p, disks, "temperature_celsius", 1);
    family(p, "disk_wear_ratio", "Used part of an SSD's rated endurance.");
    write_disk_figure(p, disks, "wear_percent", 0.01);
    family(p, "disk_media_errors", "Uncorrected errors or bad sectors that a disk has counted.");
    write_disk_figure(p, disks, "media_errors", 1);
    family(p, "disk_power_on_seconds", "Time for which a disk has had power.");
    write_disk_figure(p, disks, "power_on_hours", 3600);
}

/* Writes metrics from the JSON response of another route. Its failure does not fail the scrape. */
static bool write_from(struct page *p, handle_t cluster, handler *source, void (*convert)(struct page *, yyjson_val *))
{
    char *text = NULL;
    size_t bytes = 0;
    struct exchange inner = {.query = "", .json.out = open_memstream(&text, &bytes)};
    if (!inner.json.out)
        return false;
    control_open(&inner.control, cluster, api_deadline());
    source(&inner);
    control_close(&inner.control);
    yyjson_doc *document = fclose(inner.json.out) || inner.error[0] ? NULL : yyjson_read(text, bytes, 0);
    free(text);
    if (!document)
        return false;
    convert(p, yyjson_doc_get_root(document));
    yyjson_doc_free(document);
    return true;
}

void api_metrics(struct exchange *x)
{
    struct page p = {.out = x->json.out};
    struct cluster_status status;
    bool local = false;
    if (!query_flag(x, "local", &local) || !succeeded(x, shoal_cluster_status(x->cluster, api_deadline(), &status)))
        return;
    x->type = "text/plain; version=0.0.4; charset=utf-8";
    write_machine(&p);
    write_clock(&p, x->cluster);
    write_from(&p, x->cluster, list_own_disks, write_disks);
    write_bond(&p);
    write_fs_counters(&p);
    write_raft(&p, &status);
    if (local)
        return;
    write_nodes(&p, x->cluster);
    bool locks = status.quorum && !status.cannot_commit && write_locks(&p, x->cluster);
    bool jobs = locks && write_from(&p, x->cluster, list_table_jobs, write_jobs) && write_overdue(&p, x->cluster) &&
                write_saved(&p, x->cluster);
    bool fs = locks && write_from(&p, x->cluster, api_fs, write_fs);
    bool fs_usage = fs && write_from(&p, x->cluster, api_fs_usage, write_fs_usage);
    family(&p, "collector_success", "Whether a group of cluster-wide metrics could be read.");
    SAMPLE(&p, locks, "collector", "locks");
    SAMPLE(&p, jobs, "collector", "jobs");
    SAMPLE(&p, fs, "collector", "fs");
    SAMPLE(&p, fs_usage, "collector", "fs_usage");
}
