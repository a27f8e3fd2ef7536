/* quotas.msg, and the keys that hold the limits as decimal numbers. */
#include "files/accounts/quota.h"
#include "heal/heal.h"
#include "server/server.h"

#include <abi/cluster.h>
#include <base/format.h>
#include <idl/cluster.h>
#include <stdlib.h>

#define SERVICE      os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(5000)
#define ANY_REVISION UINT64_MAX
#define DIGITS_MAX   20u
#define SHARES_KEY   ".shoal/fs/quota/shares"

static_assert(CHARGES_MAX * sizeof(struct quota_usage) <= QUOTAS_USAGE_ROWS_MAX, "an answer fits in a reply");

static struct lock_name key_of(uint32_t user, uint32_t resource)
{
    struct lock_name key;
    base_format(key.text, sizeof key.text, QUOTA_KEY_FORMAT, user, quota_resource_name(resource));
    return key;
}

err_t host_quota_get(struct fs *fs, uint32_t user, uint32_t resource, uint64_t *limit)
{
    char text[DIGITS_MAX + 1];
    uint32_t length;
    TRY(UNLOCKED(cluster_get_local(SERVICE, key_of(user, resource).text, NULL, text, DIGITS_MAX, &length)));
    text[length] = 0;
    *limit = strtoull(text, NULL, 10);
    return E_OK;
}

err_t host_space_shares_get(struct fs *fs)
{
    char text[DIGITS_MAX];
    uint32_t length;
    return UNLOCKED(cluster_get_local(SERVICE, SHARES_KEY, NULL, text, sizeof text, &length));
}

err_t host_space_shares_enable(struct fs *fs)
{
    return UNLOCKED(cluster_put(SERVICE, ANY_REVISION, SHARES_KEY, "on", 2, NULL));
}

static err_t store_limit(struct lock_name key, uint64_t limit)
{
    char text[DIGITS_MAX + 1];
    if (limit == QUOTA_SHARE)
        TRY(host_space_shares_enable(&the_fs));
    if (limit == QUOTA_SHARE || limit == QUOTA_DEFAULT)
        return UNLOCKED(cluster_del(SERVICE, ANY_REVISION, key.text, NULL));
    base_format(text, sizeof text, "%llu", (unsigned long long)limit);
    return UNLOCKED(cluster_put(SERVICE, ANY_REVISION, key.text, text, (uint32_t)strlen(text), NULL));
}

static err_t on_set(struct request *r, const struct quotas_set_in *in, struct quotas_set_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    if (in->resource >= QUOTA_RESOURCES || (in->user != QUOTA_ALL_ACCOUNTS && !quota_can_limit(in->user)))
        return E_INVALID;
    if (in->limit == QUOTA_SHARE && (in->user != QUOTA_ALL_ACCOUNTS || in->resource != QUOTA_BYTES))
        return E_INVALID;
    const err_t err = store_limit(key_of(in->user, in->resource), in->limit);
    quota_forget(&the_fs);
    if (!err || err == E_NOT_FOUND)
        return E_OK;
    return err == E_FULL ? err : E_IO;
}

static err_t on_get(struct request *r, const struct quotas_get_in *in, struct quotas_get_out *out)
{
    uint64_t limits[QUOTA_RESOURCES];
    TRY(quota_limits(&the_fs, in->user, limits));
    *out = (struct quotas_get_out){limits[QUOTA_BYTES], limits[QUOTA_FILES]};
    return E_OK;
}

/* It does not create /data. */
static err_t on_usage(struct request *r, const struct quotas_usage_in *in, struct quotas_usage_out *out)
{
    struct array charges = {0}, rows = {0};
    *out = (struct quotas_usage_out){.rows = request_scratch(r)};
    err_t err = E_OK;
    if (!the_fs.roster)
        err = roster_refresh(&the_fs);
    if (err)
        return err == E_NOT_FOUND ? E_OK : E_IO;
    const uint32_t last = in->first < GROUP_ID_FIRST ? GROUP_ID_FIRST - 1 : GROUP_ID_LAST;
    err = usage_read(&the_fs, (struct user_range){in->first, last}, NS_PER_S, &charges);
    EACH (const struct charge, charge, charges) {
        struct quota_usage row = {charge->user, .limits = {QUOTA_NONE, QUOTA_NONE}};
        memcpy(row.used, charge->amounts, sizeof row.used);
        if (!err && quota_can_limit(row.user))
            err = quota_limits(&the_fs, row.user, row.limits);
        array_add(&rows, SLICE_OF(row));
        out->next = rows.bytes == CHARGES_MAX * sizeof row ? row.user + 1 : 0;
    }
    array_free(&charges);
    out->rows = request_output(r, &rows, &out->rows_length);
    return err;
}

static err_t on_enforce(struct request *r, const struct quotas_enforce_in *in, struct quotas_enforce_out *out)
{
    if (!r->badge || badge_user(r->badge))
        return E_BAD_MESSAGE;
    badge_opener(r->badge)->is_limited = true;
    return E_OK;
}

static err_t on_refused(struct request *r, const struct quotas_refused_in *in, struct quotas_refused_out *out)
{
    out->shortage = refusal_of(in->share);
    return r->badge ? E_NO_RIGHT : E_OK;
}

const struct quotas_server quota_handlers = {
    .enforce = on_enforce, .usage = on_usage, .get = on_get, .set = on_set, .refused = on_refused};
