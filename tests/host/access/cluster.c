/* The cluster service's keys. As in the kernel, only the admin's handle reaches those under ACCESS_PREFIX. */
#include "access.h"
#include "world.h"

#include <abi/transaction.h>
#include <idl/cluster.h>

#define EACH_KEY(k) for (struct key * (k) = world->keys; (k) < world->keys + COUNT_OF(world->keys); (k)++)
#define PADDED(n)   (((n) + 7) & ~(size_t)7)

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static err_t admit(handle_t cluster, const char *name, bool needs_quorum)
{
    if (fault_now() || (needs_quorum && world->no_quorum))
        return E_NOT_DELIVERED;
    return identity_of(cluster) != ADMIN_CLUSTER && starts_with(name, ACCESS_PREFIX) ? E_NO_RIGHT : E_OK;
}

/* Or an unused slot. */
static struct key *find(const char *name)
{
    struct key *unused = NULL;
    EACH_KEY(k)
    {
        if (k->revision && strcmp(k->name, name) == 0)
            return k;
        if (!k->revision)
            unused = k;
    }
    CHECK(unused);
    return unused;
}

static err_t get(err_t err, const char *name, uint64_t *revision_out, void *value, uint32_t room, uint32_t *bytes_out)
{
    const struct key *k = find(name);
    if (err)
        return err;
    if (!k->revision)
        return E_NOT_FOUND;
    if (k->bytes > room)
        return E_TOO_LONG;
    memcpy(value, k->value, k->bytes);
    if (revision_out)
        *revision_out = k->revision;
    if (bytes_out)
        *bytes_out = k->bytes;
    return E_OK;
}

/* A NULL value deletes. */
static err_t change(const char *name, uint64_t if_revision, const void *value, uint32_t bytes, uint64_t *revision_out)
{
    struct key *k = find(name);
    if (!value && !k->revision)
        return E_NOT_FOUND;
    if (if_revision != SHOAL_ANY_REVISION && if_revision != k->revision)
        return E_CONFLICT;
    *k = (struct key){.bytes = bytes, .revision = value ? world->revision + 1 : 0};
    strlcpy(k->name, name, sizeof k->name);
    if (value)
        memcpy(k->value, value, bytes);
    world->revision++;
    if (revision_out)
        *revision_out = world->revision;
    return E_OK;
}

err_t cluster_get(handle_t cluster, uint64_t deadline, const char *name, uint64_t *revision_out, void *value,
                  uint32_t room, uint32_t *bytes_out)
{
    return get(admit(cluster, name, true), name, revision_out, value, room, bytes_out);
}

err_t cluster_get_local(handle_t cluster, uint64_t deadline, const char *name, uint64_t *revision_out, void *value,
                        uint32_t room, uint32_t *bytes_out)
{
    const err_t err = admit(cluster, name, false);
    return get(!err && world->copy_is_behind ? E_NOT_FOUND : err, name, revision_out, value, room, bytes_out);
}

err_t cluster_put(handle_t cluster, uint64_t deadline, uint64_t if_revision, const char *name, const void *value,
                  uint32_t bytes, uint64_t *revision_out)
{
    const err_t err = admit(cluster, name, true);
    if (err)
        return err;
    return change(name, if_revision, value, bytes, revision_out);
}

err_t cluster_del(handle_t cluster, uint64_t deadline, uint64_t if_revision, const char *name, uint64_t *revision_out)
{
    return cluster_put(cluster, deadline, if_revision, name, NULL, 0, revision_out);
}

/* One key per page. */
err_t cluster_list(handle_t cluster, uint64_t deadline, const char *prefix, const char *after, void *page,
                   uint32_t room, uint32_t *bytes_out)
{
    const struct key *next = NULL;
    EACH_KEY(k)
    {
        if (k->revision && starts_with(k->name, prefix) && strcmp(k->name, after) > 0 &&
            (!next || strcmp(k->name, next->name) < 0))
            next = k;
    }
    *bytes_out = 0;
    if (next) {
        const uint64_t head[2] = {next->revision, next->bytes | strlen(next->name) << 32};
        strcpy(mempcpy(page, head, sizeof head), next->name);
        *bytes_out = (uint32_t)(sizeof head + PADDED(strlen(next->name)));
    }
    return admit(cluster, prefix, true);
}

err_t cluster_txn(handle_t cluster, uint64_t deadline, const void *steps, uint32_t bytes, uint64_t *revision_out,
                  uint32_t *held_out)
{
    const err_t err = admit(cluster, "", true);
    struct txn_step s;
    void (*const meanwhile)(void) = world->before_commit;
    world->before_commit = NULL;
    if (meanwhile)
        meanwhile();
    *held_out = !err;
    for (size_t at = 0; *held_out && at < bytes; at += PADDED(sizeof s + s.name_bytes + s.value_bytes)) {
        const char *step = (const char *)steps + at;
        char name[SHOAL_KEY_MAX + 1] = "";
        memcpy(&s, step, sizeof s);
        memcpy(name, step + sizeof s, s.name_bytes);
        if (s.kind == TXN_VALUE)
            *held_out = find(name)->revision && find(name)->bytes == s.value_bytes &&
                        memcmp(find(name)->value, step + sizeof s + s.name_bytes, s.value_bytes) == 0;
        else if (s.section == TXN_IF)
            *held_out = s.number == (s.kind == TXN_FENCE ? world->fence : find(name)->revision) &&
                        (s.kind != TXN_REVISION || s.number != SHOAL_ABSENT);
        else
            change(name, SHOAL_ANY_REVISION, s.kind == TXN_PUT ? step + sizeof s + s.name_bytes : NULL, s.value_bytes,
                   revision_out);
    }
    return err;
}

/* Reports the keys that were put after `revision`. */
err_t cluster_watch_next(handle_t cluster, uint64_t deadline, uint32_t watched, uint64_t revision, uint32_t part,
                         const char *prefix, uint64_t *revision_out, uint32_t *part_out, uint64_t *oldest_out,
                         void *changes, uint32_t room, uint32_t *bytes_out)
{
    *bytes_out = 0;
    EACH_KEY(k)
    {
        const struct cluster_change c = {k->revision, 0, CLUSTER_CHANGE_PUT, (uint32_t)strlen(k->name), k->bytes, 0};
        if (k->revision <= revision || !starts_with(k->name, prefix))
            continue;
        memcpy(mempcpy(mempcpy((char *)changes + *bytes_out, &c, sizeof c), k->name, c.name_bytes), k->value, k->bytes);
        *bytes_out += PADDED(sizeof c + c.name_bytes + k->bytes);
    }
    *revision_out = world->revision;
    if (*bytes_out)
        return admit(cluster, prefix, true);
    the_kernel.now_ns = deadline;
    return E_TIMED_OUT;
}

err_t shoal_cluster_status(handle_t cluster, uint64_t deadline, struct cluster_status *status_out)
{
    *status_out = (struct cluster_status){.state = CLUSTER_MEMBER, .quorum = !world->no_quorum};
    memset(status_out->cluster_name, '"', sizeof status_out->cluster_name);
    return admit(cluster, "", false);
}

err_t shoal_cluster_wait(handle_t cluster, uint64_t deadline)
{
    return admit(cluster, "", true);
}

err_t shoal_cluster_permits(handle_t cluster, uint64_t deadline, uint32_t *classes_out, char *prefix_out)
{
    *classes_out = identity_of(cluster) == ADMIN_CLUSTER ? ~ACCOUNT_BITS : USER_CLASSES;
    if (user_is_account(identity_of(cluster)))
        *classes_out |= identity_of(cluster) << ACCOUNT_SHIFT;
    return admit(cluster, "", false);
}
