/* /v1/keys and /v1/watch. */
#include "http/http.h"

#include <idl/cluster.h>
#include <openssl/evp.h>
#include <shoal/txn.h>
#include <stdlib.h>
#include <string.h>

enum { PAGE_KEYS = 1000, WATCH_WAIT_MS = 30000 };

/* `value` is convenient for text; `value_base64` is exact for any bytes. */
static void write_value(struct exchange *x, const void *value, size_t bytes)
{
    unsigned char *encoded = malloc((bytes + 2) / 3 * 4 + 1);
    if (!encoded) {
        succeeded(x, E_NO_MEMORY);
        return;
    }
    const size_t length = (size_t)EVP_EncodeBlock(encoded, value, (int)bytes);
    json_text(&x->json, "value", value, bytes);
    json_text(&x->json, "value_base64", encoded, length);
    free(encoded);
}

static void begin_key(struct json *j, const char *key, uint64_t revision)
{
    json_object(j, NULL);
    json_string(j, "key", key);
    json_uint(j, "revision", revision);
}

void api_keys(struct exchange *x)
{
    char prefix[SHOAL_KEY_MAX + 1];
    uint64_t limit = PAGE_KEYS, deadline = api_deadline();
    struct shoal_keys keys;
    struct shoal_key key;
    err_t err;
    if (!query_text(x, "prefix", prefix) || !query_number(x, "limit", 1, PAGE_KEYS, &limit) ||
        !succeeded(x, shoal_keys_begin(&keys, x->cluster, prefix)) || !query_text(x, "after", keys.after))
        return;
    json_object(&x->json, NULL);
    json_array(&x->json, "keys");
    for (err = shoal_keys_next(&keys, deadline, &key); err == E_OK; err = shoal_keys_next(&keys, deadline, &key)) {
        if (is_internal(key.name) && !is_internal(prefix))
            continue;
        if (limit-- == 0)
            break;
        begin_key(&x->json, key.name, key.revision);
        json_uint(&x->json, "bytes", key.value_bytes);
        json_end(&x->json);
    }
    json_end(&x->json);
    json_bool(&x->json, "more", err == E_OK);
    json_end(&x->json);
    succeeded(x, err == E_NOT_FOUND ? E_OK : err);
}

static struct version key_version(uint64_t revision)
{
    struct version version = {.exists = revision != SHOAL_ABSENT};
    if (version.exists)
        snprintf(version.tag, sizeof version.tag, "%llu", (unsigned long long)revision);
    return version;
}

void api_key_get(struct exchange *x)
{
    char value[SHOAL_LARGE_VALUE_MAX];
    size_t bytes;
    uint64_t revision;
    if (!succeeded(x, shoal_get(x->cluster, api_deadline(), x->name, value, sizeof value, &bytes, &revision)))
        return;
    x->version = key_version(revision);
    if (!conditions_hold(x, &x->version))
        return;
    begin_key(&x->json, x->name, revision);
    write_value(x, value, bytes);
    json_end(&x->json);
}

struct condition {
    uint64_t revision, fence;
    char lock[SHOAL_KEY_MAX + 1];
};

static bool read_condition(struct exchange *x, struct condition *c)
{
    *c = (struct condition){.revision = SHOAL_ANY_REVISION};
    if (!query_number(x, "if_revision", 0, SHOAL_ANY_REVISION - 1, &c->revision) ||
        !query_number(x, "fence", 1, UINT64_MAX, &c->fence) || !query_text(x, "lock", c->lock))
        return false;
    return !c->fence == !c->lock[0] || refuse(x, 400, "lock and fence must be given together");
}

/* Turns the conditions in the headers into the revision for which they hold. */
static bool bind_revision(struct exchange *x, struct condition *c)
{
    char value[SHOAL_LARGE_VALUE_MAX];
    size_t bytes;
    uint64_t revision;
    if (!conditions_guard_change(x))
        return true;
    const err_t err = shoal_get(x->cluster, api_deadline(), x->name, value, sizeof value, &bytes, &revision);
    if (err == E_NOT_FOUND)
        revision = SHOAL_ABSENT;
    else if (!succeeded(x, err))
        return false;
    const struct version version = key_version(revision);
    if (!conditions_hold(x, &version))
        return false;
    if (c->revision != SHOAL_ANY_REVISION && c->revision != revision)
        return succeeded(x, E_CONFLICT);
    c->revision = revision;
    return true;
}

static err_t change_under_lock(struct exchange *x, const struct condition *c, bool remove, uint64_t *revision_out)
{
    struct shoal_txn txn;
    bool held;
    shoal_txn_begin(&txn);
    shoal_txn_if_held(&txn, c->lock, c->fence);
    if (c->revision == SHOAL_ABSENT)
        shoal_txn_if_absent(&txn, x->name);
    else if (c->revision != SHOAL_ANY_REVISION)
        shoal_txn_if_revision(&txn, x->name, c->revision);
    if (remove)
        shoal_txn_delete(&txn, SHOAL_THEN, x->name);
    else
        shoal_txn_put(&txn, SHOAL_THEN, x->name, x->body, x->body_bytes);
    err_t err = shoal_txn_commit(&txn, x->cluster, api_deadline(), &held, revision_out);
    return err || held ? err : E_CONFLICT;
}

static void change(struct exchange *x, bool remove)
{
    struct condition c;
    uint64_t revision;
    if (!read_condition(x, &c) || !bind_revision(x, &c))
        return;
    err_t err;
    if (c.fence)
        err = change_under_lock(x, &c, remove, &revision);
    else if (remove)
        err = cluster_del(x->cluster, api_deadline(), c.revision, x->name, &revision);
    else
        err = shoal_put(x->cluster, api_deadline(), x->name, x->body, x->body_bytes, c.revision, &revision);
    if (err == E_CONFLICT && c.fence)
        refuse(x, 412, "the lock is no longer held with this fence%s; nothing was changed",
               c.revision == SHOAL_ANY_REVISION ? "" : ", or the key has another revision");
    if (x->error[0] || !succeeded(x, err))
        return;
    if (!remove)
        x->version = key_version(revision);
    begin_key(&x->json, x->name, revision);
    json_end(&x->json);
}

void api_key_put(struct exchange *x)
{
    change(x, false);
}

void api_key_delete(struct exchange *x)
{
    change(x, true);
}

struct watch {
    char prefix[SHOAL_KEY_MAX + 1];
    uint64_t revision, oldest;
    uint32_t part, bytes;
    alignas(struct cluster_change) char changes[CLUSTER_WATCH_NEXT_CHANGES_MAX];
};

static err_t watch_advance(struct watch *w, handle_t cluster, uint64_t deadline)
{
    return cluster_watch_next(cluster, deadline, CLUSTER_WATCH_KEYS, w->revision, w->part, w->prefix, &w->revision,
                              &w->part, &w->oldest, w->changes, sizeof w->changes, &w->bytes);
}

/* Returns whether it wrote any. */
static bool write_changes(struct exchange *x, const struct watch *w)
{
    struct json *j = &x->json;
    bool any = false;
    for (size_t at = 0; at < w->bytes;) {
        const struct cluster_change *c = (const void *)(w->changes + at);
        const char *name = (const char *)(c + 1);
        char key[SHOAL_KEY_MAX + 1];
        at += (sizeof *c + c->name_bytes + c->value_bytes + 7) & ~(size_t)7;
        snprintf(key, sizeof key, "%.*s", (int)c->name_bytes, name);
        if (is_internal(key) && !is_internal(w->prefix))
            continue;
        begin_key(j, key, c->revision);
        json_string(j, "type", c->kind == CLUSTER_CHANGE_PUT ? "put" : "delete");
        if (c->kind == CLUSTER_CHANGE_PUT && !c->left_out)
            write_value(x, name + c->name_bytes, c->value_bytes);
        json_end(j);
        any = true;
    }
    return any;
}

/* A long poll. The response carries the position to continue from, on this node or another. */
void api_watch(struct exchange *x)
{
    struct watch w = {0};
    uint64_t part = 0, wait_ms = WATCH_WAIT_MS;
    if (!query_text(x, "prefix", w.prefix) || !query_number(x, "revision", 0, UINT64_MAX, &w.revision) ||
        !query_number(x, "part", 0, UINT32_MAX, &part) || !query_number(x, "wait_ms", 100, WAIT_MS_MAX, &wait_ms))
        return;
    w.part = (uint32_t)part;
    if (w.revision == 0 && !succeeded(x, watch_advance(&w, x->cluster, api_deadline())))
        return;
    uint64_t deadline = shoal_in_ms(wait_ms);
    err_t err;
    json_object(&x->json, NULL);
    json_array(&x->json, "changes");
    do
        err = watch_advance(&w, x->cluster, deadline);
    while (!err && !w.oldest && !write_changes(x, &w));
    json_end(&x->json);
    json_uint(&x->json, "revision", w.revision);
    json_uint(&x->json, "part", w.part);
    json_end(&x->json);
    if (w.oldest)
        refuse(x, 410, "the history begins at revision %llu; read the keys again", (unsigned long long)w.oldest);
    else if (shoal_now_ns() < deadline)
        succeeded(x, err);
}
