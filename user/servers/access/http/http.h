/* One HTTP request and its response, as the handlers see them.
 *
 * Each connection has a thread, which answers its requests in order, and an exchange belongs to that thread alone.
 * Handlers may block, and hold no lock while they do. They act for the client only through x->cluster and x->control.
 * Files and processes have the role of the process, so a route that uses them runs in a worker (worker.c).
 *
 * The folder protocol/ reads requests and sends responses, and api/ has the handlers that routes.c chooses from. */
#pragma once

#include "credentials/credentials.h"
#include "http/protocol/conditions.h"

#include <control/control.h>
#include <sys/types.h>

#define URL_BYTES_MAX      2048
#define BODY_BYTES_MAX     65536 /* the largest value of a key; uploads have no limit */
#define JOB_BODY_BYTES_MAX (2u << 20)
#define PART_BYTES         32768 /* of an upload or a download, moved at once */
#define WAIT_MS_MAX        60000u
#define TYPE_JSON          "application/json"
#define TYPE_TEXT          "text/plain; charset=utf-8"
#define TYPE_JSON_LINES    "application/x-ndjson"
#define TYPE_BYTES         "application/octet-stream"

struct exchange;

/* Where a request comes from and its response goes: a client's connection, or for a worker the server. `read` and
 * `write` block, and so does writing to x->json. */
struct transport {
    /* The next part of the request's body. 0 is its end; -1 comes with an error response. */
    ssize_t (*read)(struct exchange *x, char part[PART_BYTES]);
    /* A part of the response's body, which may be empty. False: the receiver is gone. */
    bool (*write)(struct exchange *x, const char *bytes, size_t count);
    /* Whether the client has hung up. NULL in a worker, which the server ends then. */
    bool (*is_closed)(struct exchange *x);
};

struct exchange {
    const struct transport *transport;
    void *context;         /* the transport's */
    struct ticket *ticket; /* of the connection; NULL in a worker */
    uint32_t peer;    /* whose rate limits apply: an IPv4 address in host byte order, or a digest of an IPv6 network */
    char address[46]; /* the client's, for the log and the events */
    const char *method;
    char url[URL_BYTES_MAX + 1], authorization[256];
    struct conditions conditions;
    char *body; /* ends with 0; NULL for an upload */
    size_t body_bytes;
    struct yyjson_doc *document; /* the body, once body_json has parsed it */
    uint64_t announced_bytes;    /* Content-Length, or 0 */
    bool awaits_continue;        /* the client sends the body only when it is asked to */

    /* Set by the router. */
    const char *query;
    char name[SHOAL_KEY_MAX + 1]; /* what the route's `*` matched, decoded */
    struct identity who;
    handle_t cluster; /* who.cluster; in a worker its own */
    struct control control;

    /* A response is held back until it is complete, long or `streamed`. An error that comes later cuts it off. */
    int status;
    const char *type;
    bool gzipped;
    bool streamed;
    bool endless;           /* it may pause for any time, and ends when the client hangs up */
    uint64_t length;        /* of a streamed body; 0: not known */
    struct version version; /* for ETag and Last-Modified */
    struct range range;     /* for Content-Range */
    char allowed[40];       /* the methods of the path, for the status 405 */
    char missing[200];      /* if not empty, the body is valid but incomplete for this reason */
    char error[512];        /* if not empty, the response is {"error": ...} and `json` is discarded */
    struct json json;       /* the response body; json.out also takes plain text */
};

/* exchange.c. The functions that return bool return false after they have set an error response. */
bool refuse(struct exchange *x, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
bool succeeded(struct exchange *x, err_t err);
/* Sets the error response for errno. */
bool refuse_errno(struct exchange *x, const char *path);
/* For a result of the control library. */
bool controlled(struct exchange *x, err_t err);
/* From here on, a warning of the control library means that the response is incomplete. */
void watch_for_gaps(struct exchange *x);
/* Opens the response object and its array `warnings`, which gets those of the control library until it is ended. */
void begin_with_warnings(struct exchange *x);
/* Opens x->json.out, which passes what is written to the transport. */
bool response_open(struct exchange *x);
/* Sends the status and the headers now, and the body as it is written. */
void response_stream(struct exchange *x);
/* Blocks. Reads the whole body into x->body. */
bool body_collect(struct exchange *x, uint32_t limit);
bool url_decode(struct exchange *x, const char *from, size_t bytes, char *to, size_t capacity);
/* Fails if the query has a parameter that is not in the space-separated list. */
bool query_check(struct exchange *x, const char *known);
/* An absent parameter gives an empty text, or leaves the number or flag unchanged. */
bool query_text(struct exchange *x, const char *name, char value[SHOAL_KEY_MAX + 1]);
bool query_number(struct exchange *x, const char *name, uint64_t least, uint64_t most, uint64_t *value);
bool query_flag(struct exchange *x, const char *name, bool *value);
/* Fences are strings in JSON: they can exceed the 53 bits that JavaScript numbers keep. */
void json_fence(struct json *j, uint64_t fence);
/* Whether a key or lock belongs to Shoal's own servers. */
bool is_internal(const char *name);

static inline uint64_t api_deadline(void)
{
    return shoal_in_ms(CLUSTER_LIMIT_MS);
}

/* json_body.c: the body as a JSON object, or NULL after an error. The router frees it when the handler has returned. */
struct yyjson_val *body_json(struct exchange *x);
void body_json_free(struct exchange *x);
/* A number of the body, as text that has the same value. It may be in `buffer`. NULL: the value is no number. */
#define NUMBER_BYTES 32
const char *body_number_text(struct yyjson_val *value, char buffer[NUMBER_BYTES]);

/* helpers.c: around the life of a process that serves a request. Releasing without a reservation does nothing. */
bool helper_reserve(struct exchange *x);
void helper_release(const struct exchange *x);

/* worker.c: has a process with the request's role answer it. Blocks. */
void worker_run(struct exchange *x, uint32_t route_index);

/* routes.c */
void route(struct exchange *x);
/* Calls the handler in this process. */
void route_handle(struct exchange *x, uint32_t route_index);

typedef void handler(struct exchange *x);
handler api_health, api_status, api_nodes, api_disks, api_fs, api_fs_usage, api_fs_group_usage;
handler api_node_drain, api_node_resume, api_node_promote, api_node_demote, api_node_remove;
handler api_keys, api_key_get, api_key_put, api_key_delete, api_watch;
handler api_locks, api_lock_acquire, api_lease_renew, api_lease_release;
handler api_images, api_jobs, api_job_show, api_job_why, api_job_logs, api_job_wait, api_job_stop, api_job_scale;
handler api_job_move, api_job_suspend, api_job_resume;
handler api_job_hold, api_job_release, api_job_requeue, api_job_signal, api_job_exec;
handler api_partitions, api_partition_set, api_partition_remove, api_limits, api_limits_set, api_usage;
handler api_licenses, api_license_set, api_license_remove, api_windows, api_window_set, api_window_remove;
handler api_job_attempts, api_job_samples, api_job_retry, api_job_remove, api_job_update, api_job_restart;
handler api_job_submit, api_job_plan, api_capacity, api_node_labels;
handler api_file_get, api_file_put, api_file_change, api_file_delete, api_directory_make;
handler api_processes, api_process_kill, api_node_log, api_command;
handler api_backup, api_upgrade, api_upgrade_start, api_upgrade_finalize;
handler api_credentials, api_credential_add, api_credential_revoke, api_credential_remove, api_link_end, api_site_ids;
handler api_metrics;

/* metrics.c */
void metrics_count_response(int status);
