/* Specifications on their way to and from clients.
 *
 * A client sends a large one in parts, which are *staged* in memory. Nothing is committed before the request that uses
 * it, so a lost client or scheduler leaves nothing in the tables. One user can take half of the staging capacity. What
 * a client has abandoned goes when another upload begins. */
#include <base/assert.h>
#include <base/try.h>

#include "scheduler.h"

#define UPLOADS_MAX 64u
#define USER_BYTES  SCHED_LARGE_SPEC_MAX
#define IDLE_MS     20000u

static struct upload {
    uint8_t *encoded; /* NULL: the slot is free */
    uint64_t token, expires;
    uint32_t user, total, received;
} uploads[UPLOADS_MAX];

static uint8_t answer[SCHEDULER_SPEC_PART_PART_MAX];

/* ---- receiving ---- */

static struct upload *find_upload(uint32_t user, uint64_t token)
{
    for (struct upload *u = uploads; u < uploads + UPLOADS_MAX; u++)
        if (u->encoded && u->user == user && u->token == token)
            return u;
    return NULL;
}

static err_t begin_upload(uint32_t user, uint64_t token, uint32_t total)
{
    const uint64_t now = now_ns();
    struct upload *unused = NULL;
    uint32_t all_bytes = total, own_bytes = total, own_count = 1;
    for (struct upload *u = uploads; u < uploads + UPLOADS_MAX; u++) {
        if (!u->encoded || u->expires <= now || (u->user == user && u->token == token)) {
            free(u->encoded);
            u->encoded = NULL;
            unused = u;
            continue;
        }
        all_bytes += u->total;
        own_bytes += u->user == user ? u->total : 0;
        if (u->user == user)
            own_count++;
    }
    if (!unused || own_count > UPLOADS_MAX / 2 || own_bytes > USER_BYTES || all_bytes > 2 * USER_BYTES)
        return E_AGAIN;
    *unused = (struct upload){.encoded = malloc(total), .token = token, .user = user, .total = total};
    return unused->encoded ? E_OK : E_NO_MEMORY;
}

err_t handle_stage(struct request *r, const struct scheduler_stage_in *in, struct scheduler_stage_out *out)
{
    const uint32_t user = cluster_user((uint32_t)r->badge);
    if (in->total > SCHED_LARGE_SPEC_MAX || !in->part_length || (uint64_t)in->offset + in->part_length > in->total)
        return E_INVALID;
    if (!in->offset)
        TRY(begin_upload(user, in->token, in->total));
    struct upload *u = find_upload(user, in->token);
    if (!u || u->total != in->total || u->received != in->offset)
        return E_AGAIN;
    memcpy(u->encoded + u->received, in->part, in->part_length);
    u->received += in->part_length;
    u->expires = os_deadline_ms(IDLE_MS);
    return E_OK;
}

err_t spec_receive(struct request *r, const void *encoded, uint32_t bytes, struct sched_spec *spec_out)
{
    static uint8_t *taken;
    struct sched_staged staged = {.zero = 1};
    free(taken);
    taken = NULL;
    if (bytes == sizeof staged)
        memcpy(&staged, encoded, bytes);
    if (!staged.zero) {
        struct upload *u = find_upload(cluster_user((uint32_t)r->badge), staged.token);
        if (!u || u->received != u->total)
            return E_AGAIN;
        encoded = taken = u->encoded;
        bytes = u->total;
        u->encoded = NULL;
    }
    if (!sched_spec_decode(encoded, bytes, spec_out))
        return E_BAD_MESSAGE;
    if (upload_claim(r->badge, spec_out))
        return E_OK;
    os_handle_close(request_keep(r)); /* after E_DROPPED, a client of any release connects and uploads again */
    return REPLY_LATER;
}

/* ---- sending ---- */

/* Copies the encoded bytes from `start` to `end` into `answer`, and returns the size. Other accounts get no variables,
 * and no hashes: whoever knows the hash of an input can have it delivered. */
static uint32_t copy_visible(const struct request *r, const struct sched_version *version, uint32_t start, uint32_t end)
{
    const uint8_t *encoded = version->encoded;
    ASSERT(start <= end && end <= version->bytes && end - start <= sizeof answer);
    if (may_look_into((uint32_t)r->badge, version->spec.classes)) {
        memcpy(answer, encoded + start, end - start);
        return end - start;
    }
    const uint32_t items = version->bytes - version->spec.items_bytes;
    uint32_t used = 0, at = start;
    for (; at < items && at < end; at++)
        answer[used++] = encoded[at];
    uint32_t tag_at = at;
    while (tag_at > items && encoded[tag_at - 1])
        tag_at--;
    for (; at < end; at++) {
        const bool is_hash = at > tag_at && at <= tag_at + SCHED_HASH_CHARS && encoded[tag_at] == SCHED_FILE;
        if (encoded[tag_at] != SCHED_ENV)
            answer[used++] = is_hash ? '0' : encoded[at];
        if (!encoded[at])
            tag_at = at + 1;
    }
    return used;
}

static const struct sched_version *find_version(uint64_t id, uint32_t number)
{
    const struct sched_job *job = sched_find(sched, id);
    if (!job)
        return NULL;
    return number == UINT32_MAX ? job->current : sched_version(job, number);
}

static err_t copy_small(const struct request *r, const struct sched_version *version, uint32_t *bytes_out)
{
    if (!version)
        return E_NOT_FOUND;
    if (version->large)
        return E_TOO_LONG;
    *bytes_out = copy_visible(r, version, 0, version->bytes);
    return E_OK;
}

err_t handle_spec(struct request *r, const struct scheduler_spec_in *in, struct scheduler_spec_out *out)
{
    out->spec = answer;
    return copy_small(r, find_version(in->job, UINT32_MAX), &out->spec_length);
}

err_t handle_version(struct request *r, const struct scheduler_version_in *in, struct scheduler_version_out *out)
{
    out->spec = answer;
    return copy_small(r, find_version(in->job, in->version), &out->spec_length);
}

err_t handle_spec_part(struct request *r, const struct scheduler_spec_part_in *in, struct scheduler_spec_part_out *out)
{
    const struct sched_version *version = find_version(in->job, in->version);
    if (!version)
        return E_NOT_FOUND;
    const uint32_t start = in->offset < version->bytes ? in->offset : version->bytes;
    out->serial = version->large ? version->large->serial : 0;
    out->total = version->bytes;
    out->next = version->bytes - start > sizeof answer ? start + (uint32_t)sizeof answer : version->bytes;
    out->part = answer;
    out->part_length = copy_visible(r, version, start, out->next);
    return E_OK;
}

err_t handle_time_limit(struct request *r, const struct scheduler_time_limit_in *in,
                        struct scheduler_time_limit_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    if (!job)
        return E_NOT_FOUND;
    out->limit_ms = sched_rank_spec(&job->spec, in->rank).timeout_ms;
    out->cutoff_s = sched_cutoff_s(&job->spec);
    return E_OK;
}
