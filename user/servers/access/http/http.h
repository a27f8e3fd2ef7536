/* One HTTP request and its response, as the handlers see them. */
#pragma once

#include "credentials.h"

#include <cli/json.h>

#define URL_BYTES_MAX  2048
#define BODY_BYTES_MAX 65536 /* the largest value of a key, and the capacity of a pipe */
#define WAIT_MS_MAX    60000u
#define TYPE_JSON      "application/json"
#define TYPE_TEXT      "text/plain; charset=utf-8"

struct exchange {
    uint32_t peer; /* IPv4, host byte order */
    const char *method;
    char url[URL_BYTES_MAX + 1], authorization[256];
    char *body; /* ends with 0 */
    size_t body_bytes;

    /* Set by the router. */
    const char *query;
    char name[SHOAL_KEY_MAX + 1]; /* what the route's `*` matched, decoded */
    enum role role;
    handle_t cluster; /* the role's handle */

    int status;
    const char *type;
    bool gzipped;
    char error[256];  /* if not empty, the response is {"error": ...} and `json` is discarded */
    struct json json; /* the response body; json.out also takes plain text */
};

/* exchange.c. The functions that return bool return false after they have set an error response. */
bool refuse(struct exchange *x, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
bool succeeded(struct exchange *x, err_t err);
bool url_decode(struct exchange *x, const char *from, size_t bytes, char to[SHOAL_KEY_MAX + 1]);
/* Fails if the query has a parameter that is not in the space-separated list. */
bool query_check(struct exchange *x, const char *known);
/* An absent parameter gives an empty text, or leaves the number unchanged. */
bool query_text(struct exchange *x, const char *name, char value[SHOAL_KEY_MAX + 1]);
bool query_number(struct exchange *x, const char *name, uint64_t least, uint64_t most, uint64_t *value);
/* Fences are strings in JSON: they can exceed the 53 bits that JavaScript numbers keep. */
void json_fence(struct json *j, uint64_t fence);
/* Whether a key or lock belongs to Shoal's own servers. */
bool is_internal(const char *name);

static inline uint64_t api_deadline(void)
{
    return shoal_in_ms(CLUSTER_LIMIT_MS);
}

/* command.c: runs a program with the request's role and writes its standard output to `out`. */
bool command_run(struct exchange *x, char *const arguments[], const char *input, FILE *out);

/* routes.c */
void route(struct exchange *x);

typedef void handler(struct exchange *x);
handler api_health, api_status, api_nodes, api_node_drain, api_node_resume, api_fs;
handler api_keys, api_key_get, api_key_put, api_key_delete, api_watch;
handler api_locks, api_lock_acquire, api_lease_renew, api_lease_release;
handler api_jobs, api_job_submit, api_job_show, api_job_why, api_job_logs, api_job_stop, api_job_scale;
handler api_metrics;

/* metrics.c */
void metrics_count_response(int status);
