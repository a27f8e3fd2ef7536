/* /v1/locks and /v1/leases. */
#include "access.h"
#include "http/http.h"
#include "lease.h"

#include <idl/lease.h>
#include <os/syscall.h>
#include <shoal/waits.h>
#include <stdlib.h>
#include <string.h>

enum { TTL_MS_LEAST = 1000, TTL_MS_DEFAULT = 15000 };

static void write_requests(struct json *j, const struct cluster_lock_request *rows, uint32_t count, bool holding)
{
    json_array(j, holding ? "holders" : "waiters");
    for (uint32_t i = 0; i < count; i++) {
        if ((rows[i].fence != 0) != holding)
            continue;
        json_object(j, NULL);
        json_uint(j, "node", rows[i].node);
        if (holding)
            json_fence(j, rows[i].fence);
        json_end(j);
    }
    json_end(j);
}

static void write_lock(struct json *j, const struct cluster_lock_request *rows, uint32_t count)
{
    static const char *const modes[] = {"unknown", "exclusive", "shared", "semaphore", "election", "barrier"};
    json_object(j, NULL);
    json_text(j, "name", rows->name, strnlen(rows->name, sizeof rows->name));
    json_string(j, "mode", modes[rows->mode < COUNT_OF(modes) ? rows->mode : 0]);
    write_requests(j, rows, count, true);
    write_requests(j, rows, count, false);
    json_end(j);
}

void api_locks(struct exchange *x)
{
    struct shoal_waits *waits = malloc(sizeof *waits);
    if (!waits) {
        succeeded(x, E_NO_MEMORY);
        return;
    }
    succeeded(x, shoal_waits_read(waits, x->cluster, api_deadline()));
    json_array(&x->json, NULL);
    for (uint32_t first = 0, end = 0; first < waits->count; first = end) {
        while (end < waits->count && waits->rows[end].lock == waits->rows[first].lock)
            end++;
        if (!is_internal(waits->rows[first].name))
            write_lock(&x->json, &waits->rows[first], end - first);
    }
    json_end(&x->json);
    free(waits);
}

static void write_lease(struct json *j, const char *id, uint64_t fence, uint64_t ttl_ms)
{
    json_object(j, NULL);
    json_string(j, "lease", id);
    json_fence(j, fence);
    json_uint(j, "ttl_ms", ttl_ms);
    json_end(j);
}

void api_lock_acquire(struct exchange *x)
{
    struct lease_request request = {.ttl_ms = TTL_MS_DEFAULT};
    uint64_t fence;
    strlcpy(request.lock, x->name, sizeof request.lock);
    if (is_internal(x->name))
        refuse(x, 403, "locks under .shoal/ belong to Shoal's own servers");
    else if (!token_generate(request.id))
        refuse(x, 500, "this node has no entropy source");
    else if (query_number(x, "ttl_ms", TTL_MS_LEAST, SHOAL_LOCK_DELAY_MAX_MS, &request.ttl_ms) &&
             query_number(x, "wait_ms", 0, WAIT_MS_MAX, &request.wait_ms) &&
             query_number(x, "shared", 0, 1, &request.shared) && succeeded(x, lease_acquire(&request, &fence)))
        write_lease(&x->json, request.id, fence, request.ttl_ms);
}

static bool lease_answered(struct exchange *x, err_t err)
{
    if (err == E_NOT_FOUND || err == E_GONE || err == E_STALE_FENCE)
        return refuse(x, 404, "no such lease: it expired, was released, or its node was lost");
    return succeeded(x, err);
}

void api_lease_renew(struct exchange *x)
{
    handle_t holder;
    uint64_t fence, ttl_ms;
    if (!lease_answered(x, lease_find(x->name, api_deadline(), &holder)))
        return;
    if (lease_answered(x, lease_renew(holder, api_deadline(), &fence, &ttl_ms)))
        write_lease(&x->json, x->name, fence, ttl_ms);
    os_handle_close(holder);
}

void api_lease_release(struct exchange *x)
{
    handle_t holder;
    if (!lease_answered(x, lease_find(x->name, api_deadline(), &holder)))
        return;
    if (lease_answered(x, lease_release(holder, api_deadline())))
        fputs("{}\n", x->json.out);
    os_handle_close(holder);
}
