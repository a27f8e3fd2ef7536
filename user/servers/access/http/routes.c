/* Rate limits, authentication, and the table of routes. web/openapi.yaml describes the same routes. */
#include "access.h"
#include "connections/admission.h"
#include "connections/connection.h"
#include "connections/rate.h"
#include "http.h"
#include <base/assert.h>
#include <control/events.h>

#include <os/log.h>
#include <pthread.h>
#include <shoal/nodes.h>
#include <string.h>

enum { REQUESTS_PER_SECOND = 500, FAILURES_PER_SECOND = 2, FAILURES_BURST = 20, PEER_BUCKETS = 251 };
#define CONTROL_LIMIT_MS 30000u

enum needs {
    NOTHING = 0,
    TOKEN = 1,
    QUORUM = 2 | TOKEN,
    ROLE_FILES = 4,  /* uses files or processes, so a worker answers unless the token has the server's own role */
    WORKER = 8,      /* can take much memory or time, so a worker always answers */
    PATH = 16,       /* its `*` is a file's path, which the handler decodes */
    UPLOAD = 32,     /* the handler reads the body, which has no limit */
    JOB_BODY = 64,   /* the body may be large, and is then read only with a valid token */
    VERSIONED = 128, /* the handler evaluates the conditions (conditions.h) */
    JOB_FILES = QUORUM | ROLE_FILES,
    FILES = TOKEN | ROLE_FILES | PATH | VERSIONED,
};

static const struct route {
    const char *method, *pattern, *parameters;
    uint32_t needs;
    handler *handle;
} routes[] = {
    {"GET", "/healthz", "", NOTHING, api_health},
    {"GET", "/metrics", "local", TOKEN, api_metrics},
    {"GET", "/v1/status", "", TOKEN, api_status},
    {"GET", "/v1/nodes", "nodes", TOKEN, api_nodes},
    {"GET", "/v1/disks", "nodes", TOKEN, api_disks},
    {"POST", "/v1/nodes/*/drain", "", QUORUM, api_node_drain},
    {"POST", "/v1/nodes/*/resume", "", QUORUM, api_node_resume},
    {"POST", "/v1/nodes/*/promote", "", QUORUM, api_node_promote},
    {"POST", "/v1/nodes/*/demote", "", QUORUM, api_node_demote},
    {"POST", "/v1/nodes/*/remove", "", QUORUM, api_node_remove},
    {"POST", "/v1/nodes/*/labels", "", QUORUM, api_node_labels},
    {"GET", "/v1/nodes/*/log", "process", TOKEN | ROLE_FILES, api_node_log},
    {"GET", "/v1/processes", "all", TOKEN | ROLE_FILES, api_processes},
    {"POST", "/v1/processes/*/kill", "signal", TOKEN | ROLE_FILES, api_process_kill},
    {"POST", "/v1/commands", "", TOKEN, api_command},
    {"GET", "/v1/backup", "local", TOKEN, api_backup},
    {"GET", "/v1/upgrade", "", TOKEN, api_upgrade},
    {"POST", "/v1/upgrade", "node force wait_s batch", TOKEN, api_upgrade_start},
    {"POST", "/v1/upgrade/finalize", "", QUORUM, api_upgrade_finalize},
    {"GET", "/v1/credentials", "", QUORUM | WORKER, api_credentials},
    {"POST", "/v1/credentials", "", QUORUM | WORKER, api_credential_add},
    {"DELETE", "/v1/credentials", "credential", QUORUM | WORKER, api_credential_revoke},
    {"DELETE", "/v1/credentials/*", "stop", QUORUM | WORKER, api_credential_remove},
    {"DELETE", "/v1/link", "", QUORUM, api_link_end},
    {"GET", "/v1/site-ids", "", QUORUM | WORKER, api_site_ids},
    {"GET", "/v1/capacity", "", QUORUM, api_capacity},
    {"GET", "/v1/partitions", "", QUORUM, api_partitions},
    {"POST", "/v1/partitions/*", "", QUORUM, api_partition_set},
    {"DELETE", "/v1/partitions/*", "", QUORUM, api_partition_remove},
    {"GET", "/v1/licenses", "", QUORUM, api_licenses},
    {"POST", "/v1/licenses/*", "", QUORUM, api_license_set},
    {"DELETE", "/v1/licenses/*", "", QUORUM, api_license_remove},
    {"GET", "/v1/windows", "", QUORUM, api_windows},
    {"POST", "/v1/windows/*", "", QUORUM, api_window_set},
    {"DELETE", "/v1/windows/*", "", QUORUM, api_window_remove},
    {"GET", "/v1/limits", "", QUORUM, api_limits},
    {"POST", "/v1/limits/*", "", QUORUM, api_limits_set},
    {"GET", "/v1/usage", "since", JOB_FILES, api_usage},
    {"POST", "/v1/plan", "directory", JOB_FILES | JOB_BODY, api_job_plan},
    {"GET", "/v1/images", "", JOB_FILES, api_images},
    {"GET", "/v1/jobs", "state name owner text since last", JOB_FILES, api_jobs},
    {"POST", "/v1/jobs", "directory", JOB_FILES | JOB_BODY, api_job_submit},
    {"GET", "/v1/jobs/*/logs", "rank all label json follow stdout stderr tail_bytes", QUORUM | WORKER, api_job_logs},
    {"GET", "/v1/jobs/*/why", "", JOB_FILES, api_job_why},
    {"GET", "/v1/jobs/*/wait", "wait_ms", QUORUM, api_job_wait},
    {"GET", "/v1/jobs/*/attempts", "rank", QUORUM | WORKER, api_job_attempts},
    {"GET", "/v1/jobs/*/samples", "rank", QUORUM, api_job_samples},
    {"POST", "/v1/jobs/*/retry", "", JOB_FILES, api_job_retry},
    {"POST", "/v1/jobs/*/update", "directory", JOB_FILES | JOB_BODY, api_job_update},
    {"POST", "/v1/jobs/*/restart", "", JOB_FILES, api_job_restart},
    {"PUT", "/v1/jobs/*", "directory", JOB_FILES | JOB_BODY, api_job_update},
    {"DELETE", "/v1/jobs/*", "", QUORUM, api_job_remove},
    {"POST", "/v1/jobs/*/stop", "rank", QUORUM, api_job_stop},
    {"POST", "/v1/jobs/*/hold", "", QUORUM, api_job_hold},
    {"POST", "/v1/jobs/*/release", "", QUORUM, api_job_release},
    {"POST", "/v1/jobs/*/requeue", "rank", QUORUM, api_job_requeue},
    {"POST", "/v1/jobs/*/signal", "signal rank to", QUORUM, api_job_signal},
    {"POST", "/v1/jobs/*/exec", "rank", QUORUM, api_job_exec},
    {"POST", "/v1/jobs/*/scale", "count", QUORUM, api_job_scale},
    {"POST", "/v1/jobs/*/move", "node rank force", QUORUM, api_job_move},
    {"POST", "/v1/jobs/*/suspend", "force", QUORUM, api_job_suspend},
    {"POST", "/v1/jobs/*/resume", "", QUORUM, api_job_resume},
    {"GET", "/v1/jobs/*", "", JOB_FILES, api_job_show},
    {"GET", "/v1/keys", "prefix after limit", QUORUM, api_keys},
    {"GET", "/v1/keys/*", "", QUORUM | VERSIONED, api_key_get},
    {"PUT", "/v1/keys/*", "if_revision lock fence", QUORUM | VERSIONED, api_key_put},
    {"DELETE", "/v1/keys/*", "if_revision lock fence", QUORUM | VERSIONED, api_key_delete},
    {"GET", "/v1/watch", "prefix revision part wait_ms", QUORUM, api_watch},
    {"GET", "/v1/locks", "", QUORUM, api_locks},
    {"POST", "/v1/locks/*", "ttl_ms wait_ms shared", QUORUM, api_lock_acquire},
    {"PUT", "/v1/leases/*", "", QUORUM, api_lease_renew},
    {"DELETE", "/v1/leases/*", "", QUORUM, api_lease_release},
    {"GET", "/v1/fs", "", QUORUM, api_fs},
    {"GET", "/v1/fs/usage", "", QUORUM, api_fs_usage},
    {"GET", "/v1/fs/group-usage", "", QUORUM, api_fs_group_usage},
    {"GET", "/v1/files/*", "offset", FILES, api_file_get},
    {"PUT", "/v1/files/*", "mode", FILES | UPLOAD, api_file_put},
    {"POST", "/v1/files/*", "mode", FILES, api_directory_make},
    {"PATCH", "/v1/files/*", "group mode", FILES, api_file_change},
    {"DELETE", "/v1/files/*", "", FILES, api_file_delete},
};

static const struct asset {
    const char *url, *file, *type;
} assets[] = {
    {"/", "index.html", "text/html; charset=utf-8"},      {"/dashboard.css", "dashboard.css", "text/css"},
    {"/dashboard.js", "dashboard.js", "text/javascript"}, {"/plots.js", "plots.js", "text/javascript"},
    {"/views.js", "views.js", "text/javascript"},         {"/dygraph.js", "dygraph.js.gz", "text/javascript"},
    {"/jobs.js", "jobs.js", "text/javascript"},           {"/elements.js", "elements.js", "text/javascript"},
    {"/nodes.js", "nodes.js", "text/javascript"},         {"/session.js", "session.js", "text/javascript"},
    {"/openapi.yaml", "openapi.yaml", TYPE_TEXT},
};

static bool admit(struct rate buckets[PEER_BUCKETS], uint32_t peer, uint32_t per_second, uint32_t burst)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    struct rate *rate = &buckets[peer % PEER_BUCKETS];
    pthread_mutex_lock(&lock);
    rate->per_second = per_second;
    rate->burst = burst;
    bool admitted = rate_admit(rate, shoal_now_ns());
    pthread_mutex_unlock(&lock);
    return admitted;
}

static bool authenticate(struct exchange *x)
{
    static const char scheme[] = "Bearer ";
    static struct rate failures[PEER_BUCKETS];
    if (strncasecmp(x->authorization, scheme, strlen(scheme)) != 0)
        return refuse(x, 401, "send a token in the header 'Authorization: Bearer TOKEN'");
    const char *token = x->authorization + strlen(scheme);
    if (!token_is_plausible(token) && !admit(failures, x->peer, FAILURES_PER_SECOND, FAILURES_BURST))
        return refuse(x, 429, "too many invalid tokens"); /* before the read that involves the leader */
    x->who = identity_of_token(token);
    if (x->who.role != ROLE_NONE) {
        if (x->ticket && !admission_assign(x->ticket, role_user(&x->who)))
            return refuse(x, 429, "your share of this node's HTTPS connections is used up");
        err_t err = role_open(&x->who);
        x->cluster = x->who.cluster;
        return succeeded(x, err);
    }
    if (x->who.read_error)
        return refuse(x, 503, "this node cannot check the token now: %s", shoal_error_text(x->who.read_error));
    os_log_warning("https: refused a token from %s", x->address);
    return refuse(x, 401, "invalid token");
}

/* A pattern has at most one `*`, which matches one or more characters. */
static bool matches(const char *pattern, const char *path)
{
    size_t head = strcspn(pattern, "*");
    if (!pattern[head])
        return strcmp(pattern, path) == 0;
    const char *tail = pattern + head + 1;
    return strlen(path) >= strlen(pattern) && strncmp(pattern, path, head) == 0 &&
           strcmp(path + strlen(path) - strlen(tail), tail) == 0;
}

void route_handle(struct exchange *x, uint32_t route_index)
{
    ASSERT(route_index < COUNT_OF(routes));
    x->method = routes[route_index].method; /* a worker has no other */
    control_open(&x->control, x->cluster, shoal_in_ms(CONTROL_LIMIT_MS));
    routes[route_index].handle(x);
    body_json_free(x);
    control_close(&x->control);
}

static bool decode_name(struct exchange *x, const struct route *r)
{
    const char *star = strchr(r->pattern, '*');
    return !star || r->needs & PATH ||
           url_decode(x, x->url + (star - r->pattern), strlen(x->url) - strlen(r->pattern) + 1, x->name,
                      sizeof x->name);
}

/* Commands, which include a rolling upgrade, record themselves. */
static void record_admin_action(const struct exchange *x, const struct route *r)
{
    static const char *const prefixes[] = {"/v1/nodes/", "/v1/credentials", "/v1/upgrade/", "/v1/backup"};
    char text[CONTROL_ACTION_BYTES], actor[ACTOR_BYTES];
    if (x->error[0] || x->who.role != ROLE_ADMIN || (strcmp(r->method, "GET") == 0 && r->handle != api_backup))
        return;
    snprintf(text, sizeof text, "%s %.200s", r->method, x->url);
    uint32_t node = 0;
    if (strncmp(r->pattern, prefixes[0], strlen(prefixes[0])) == 0)
        (void)shoal_node_number(x->cluster, shoal_in_ms(CONTROL_LIMIT_MS), x->name, &node);
    for (size_t i = 0; i < COUNT_OF(prefixes); i++)
        if (strncmp(r->pattern, prefixes[i], strlen(prefixes[i])) == 0)
            control_event_report(x->cluster, actor_text_at(x->who.name, x->address, actor), node, text);
}

/* The token of a dashboard link stays in a browser's history, so it has only the routes that the page needs.
 * None of them may run a command of the caller's choice, because that could create a lasting credential. */
static bool serves_dashboard(const struct route *r)
{
    static handler *const actions[] = {api_job_stop,   api_job_retry,   api_job_release,
                                       api_node_drain, api_node_resume, api_link_end};
    static const char *const views[] = {"/v1/status", "/v1/nodes", "/v1/disks",    "/v1/fs",
                                        "/v1/locks",  "/v1/jobs",  "/v1/capacity", "/v1/images"};
    bool serves = false;
    for (size_t i = 0; i < COUNT_OF(actions); i++)
        serves |= r->handle == actions[i];
    for (size_t i = 0; i < COUNT_OF(views); i++)
        serves |= strcmp(r->method, "GET") == 0 && strncmp(r->pattern, views[i], strlen(views[i])) == 0;
    return serves;
}

/* Such a resource has no tag and no date. Whether it exists is not known before its handler has run. */
static bool allows_unversioned(struct exchange *x)
{
    if (conditions_guard_change(x))
        return refuse(x, 400, "only files and keys can be changed with If-Match, If-None-Match or If-Unmodified-Since");
    return !x->conditions.if_match[0] || strcmp(x->conditions.if_match, "*") == 0 ||
           refuse(x, 412, "the condition If-Match does not hold; only files and keys have entity tags");
}

static void follow(struct exchange *x, const struct route *r)
{
    const bool may_be_large = r->needs & JOB_BODY && (!x->announced_bytes || x->announced_bytes > BODY_BYTES_MAX);
    if ((!(r->needs & UPLOAD) && !may_be_large && !body_collect(x, BODY_BYTES_MAX)) ||
        (r->needs & TOKEN && !authenticate(x)) || (may_be_large && !body_collect(x, JOB_BODY_BYTES_MAX)) ||
        !query_check(x, r->parameters) || !decode_name(x, r) || (!(r->needs & VERSIONED) && !allows_unversioned(x)))
        return;
    ASSERT(r->needs == NOTHING || x->who.role != ROLE_NONE);
    if (x->who.expires_s && !serves_dashboard(r))
        refuse(x, 403, "a dashboard link does not allow this; create a token with `access add-token`");
    else if ((r->needs & QUORUM) == QUORUM && !has_quorum())
        refuse(x, 503, "this node has no quorum; try another node");
    else if (r->needs & WORKER || x->body_bytes > BODY_BYTES_MAX ||
             (r->needs & ROLE_FILES && x->who.role != ROLE_ADMIN))
        worker_run(x, (uint32_t)(r - routes));
    else
        route_handle(x, (uint32_t)(r - routes));
    record_admin_action(x, r);
}

static void send_asset(struct exchange *x, const struct asset *asset)
{
    char path[64], chunk[4000];
    snprintf(path, sizeof path, "/share/web/%s", asset->file);
    if (!body_collect(x, BODY_BYTES_MAX))
        return;
    x->type = asset->type;
    x->gzipped = strstr(path, ".gz") != NULL;
    FILE *file = fopen(path, "r");
    while (file) {
        const size_t bytes = fread(chunk, 1, sizeof chunk, file);
        if (!bytes)
            break;
        fwrite(chunk, 1, bytes, x->json.out);
    }
    if (!file || ferror(file))
        refuse(x, 500, "cannot read %s", path);
    if (file)
        fclose(file);
}

/* A target may be a whole URL (RFC 9112, 3.2.2). Like the header Host, its host does not matter. */
static void drop_origin(char *url)
{
    if (strncasecmp(url, "https://", strlen("https://")) != 0 && strncasecmp(url, "http://", strlen("http://")) != 0)
        return;
    const char *path = strstr(url, "//") + strlen("//");
    path += strcspn(path, "/?");
    if (*path == '/')
        path++;
    url[0] = '/';
    memmove(url + 1, path, strlen(path) + 1);
}

static void split_query(struct exchange *x)
{
    char *query = x->url + strcspn(x->url, "?");
    if (*query)
        *query++ = 0;
    x->query = query;
    for (query = strchr(query, '+'); query; query = strchr(query, '+'))
        *query = ' ';
}

static void note_allowed(struct exchange *x, const char *method)
{
    const size_t used = strlen(x->allowed);
    if (strstr(x->allowed, method))
        return;
    snprintf(x->allowed + used, sizeof x->allowed - used, "%s%s%s", used ? ", " : "", method,
             strcmp(method, "GET") == 0 ? ", HEAD" : "");
}

void route(struct exchange *x)
{
    static struct rate requests[PEER_BUCKETS];
    if (!admit(requests, x->peer, REQUESTS_PER_SECOND, REQUESTS_PER_SECOND)) {
        refuse(x, 429, "more than %d requests per second", REQUESTS_PER_SECOND);
        return;
    }
    drop_origin(x->url);
    split_query(x);
    for (const struct asset *asset = assets; asset < assets + COUNT_OF(assets); asset++)
        if (strcmp(x->method, "GET") == 0 && strcmp(x->url, asset->url) == 0)
            return send_asset(x, asset);
    for (const struct route *r = routes; r < routes + COUNT_OF(routes); r++) {
        if (!matches(r->pattern, x->url))
            continue;
        if (strcmp(r->method, x->method) == 0)
            return follow(x, r);
        note_allowed(x, r->method);
    }
    if (x->announced_bytes <= BODY_BYTES_MAX && !x->awaits_continue)
        (void)body_collect(x, BODY_BYTES_MAX); /* an unread body would close the connection */
    if (x->allowed[0])
        refuse(x, 405, "no such method for this path; see /openapi.yaml");
    else
        refuse(x, 404, "no such path; see /openapi.yaml");
}
