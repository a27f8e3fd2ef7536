/* /healthz, /v1/status, /v1/nodes, /v1/fs, /v1/backup and /v1/upgrade. */
#include "http/http.h"

#include <control/backup.h>
#include <control/cluster.h>
#include <control/disk_health.h>
#include <control/health.h>
#include <control/quotas.h>
#include <control/storage.h>
#include <os/syscall.h>
#include <stdatomic.h>
#include <stdlib.h>

#define STORAGE_CHECK_MS 2000u

/* The check asks every node, and anybody may call /healthz, so its result is kept for a while. */
static bool storage_is_unavailable(void)
{
    static _Atomic uint64_t valid_until;
    static _Atomic bool unavailable;
    uint64_t until = valid_until;
    if (shoal_now_ns() >= until &&
        atomic_compare_exchange_strong(&valid_until, &until, shoal_in_ms(STORAGE_CHECK_MS))) {
        struct control c;
        control_open(&c, shoal_cluster(), api_deadline());
        err_t err = control_storage_check(&c);
        control_close(&c);
        if (err != E_TIMED_OUT)
            unavailable = err != E_OK;
    }
    return unavailable;
}

/* NULL: there is none. */
static const char *health_fault(void)
{
    struct cluster_status s;
    if (shoal_cluster_status(shoal_cluster(), api_deadline(), &s))
        return "no quorum";
    if (s.cannot_commit && s.log_failing)
        return "the log disk fails";
    if (!s.quorum)
        return "no quorum";
    if (s.cannot_commit)
        return "cannot commit";
    return storage_is_unavailable() ? "/data is unavailable" : NULL;
}

void api_health(struct exchange *x)
{
    const char *fault = health_fault();
    x->status = fault ? 503 : 200;
    x->type = TYPE_TEXT;
    fprintf(x->json.out, "%s\n", fault ? fault : "ok");
}

void api_status(struct exchange *x)
{
    struct cluster_status s;
    struct json *j = &x->json;
    if (!succeeded(x, shoal_cluster_status(x->cluster, api_deadline(), &s)))
        return;
    json_object(j, NULL);
    JSON_FIELD(j, "cluster", s.cluster_name);
    json_uint(j, "node", s.node);
    json_bool(j, "quorum", s.quorum);
    JSON_FIELD(j, "waiting_for", s.waiting);
    json_string(j, "token_role", role_name(x->who.role));
    json_uint(j, "time_ms", os_clock(CLOCK_ID_REALTIME_NS) / 1000000);
    json_string(j, "token_name", x->who.name);
    control_status_json(j, "raft", &s);
    json_end(j);
}

/* *only_out is NULL if the request names no nodes. */
static bool select_nodes(struct exchange *x, struct node_set *set, const struct node_set **only_out)
{
    char text[SHOAL_KEY_MAX + 1];
    if (!query_text(x, "nodes", text))
        return false;
    *only_out = text[0] ? set : NULL;
    return !text[0] || controlled(x, control_node_set_parse(&x->control, text, set));
}

void api_nodes(struct exchange *x)
{
    struct node_set set = {0};
    const struct node_set *only;
    if (select_nodes(x, &set, &only))
        controlled(x, control_nodes_write(&x->control, &x->json, only));
}

void api_disks(struct exchange *x)
{
    struct node_set set = {0};
    const struct node_set *only;
    if (select_nodes(x, &set, &only))
        controlled(x, control_disks_write(&x->control, &x->json, only));
}

static void change_membership(struct exchange *x, enum cluster_members action)
{
    char message[CONTROL_TEXT_BYTES];
    x->control.deadline = shoal_in_ms(WAIT_MS_MAX);
    if (!controlled(x, control_node_change(&x->control, x->name, action, message)))
        return;
    json_object(&x->json, NULL);
    json_string(&x->json, "message", message);
    json_end(&x->json);
}

void api_node_drain(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_DRAIN);
}

void api_node_resume(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_ADD);
}

void api_node_promote(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_PROMOTE);
}

void api_node_demote(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_DEMOTE);
}

void api_node_remove(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_REMOVE);
}

void api_fs(struct exchange *x)
{
    struct control_storage *storage = malloc(sizeof *storage);
    if (!storage)
        succeeded(x, E_NO_MEMORY);
    else if (controlled(x, control_storage_read(&x->control, storage)))
        control_storage_json(&x->json, storage);
    free(storage);
}

static void answer_usage(struct exchange *x, bool of_groups)
{
    json_array(&x->json, NULL);
    if (controlled(x, control_space_each(&x->control, of_groups, control_space_json, &x->json)))
        json_end(&x->json);
}

void api_fs_usage(struct exchange *x)
{
    answer_usage(x, false);
}

void api_fs_group_usage(struct exchange *x)
{
    answer_usage(x, true);
}

void api_backup(struct exchange *x)
{
    struct control_backup backup;
    bool local = false;
    x->control.deadline = DEADLINE_NEVER;
    if (!query_flag(x, "local", &local) || !controlled(x, control_backup_begin(&x->control, local, &backup)))
        return;
    x->type = TYPE_BYTES;
    x->length = backup.bytes;
    controlled(x, control_backup_write(&x->control, &backup, x->json.out));
}

void api_upgrade(struct exchange *x)
{
    struct control_versions versions = {0};
    if (succeeded(x, control_versions_read(x->cluster, &versions)))
        control_versions_json(&x->json, &versions);
    free(versions.rows);
}

void api_upgrade_finalize(struct exchange *x)
{
    struct control_versions versions = {0};
    if (controlled(x, control_upgrade_finalize(&x->control, &versions)))
        control_versions_json(&x->json, &versions);
    free(versions.rows);
}
