/* Writes the keys of os/account_site.h.
 *
 * 1. A record and the key that names the holder of its site id change in one transaction.
 * 2. That transaction requires that the site id has no holder, or this one. So no two users or groups share an id.
 * 3. It also requires that the holder exists, so a deleted group keeps no site id. */
#include "site_records.h"
#include "credentials/enrolment.h"

#include <base/assert.h>
#include <base/try.h>
#include <os/account.h>
#include <stdlib.h>

#define ATTEMPTS 8u

struct kind {
    const char *record_keys, *holder_keys, *word;
};
static const struct kind users = {SITE_USER_KEYS, SITE_UID_KEYS, "uid"},
                         groups = {SITE_GROUP_KEYS, SITE_GID_KEYS, "gid"};

/* Makes the transaction depend on the key's present state. The text is empty if the key is absent. */
static err_t depend_on(struct control *c, const char *key, struct shoal_txn *txn, char text[SITE_RECORD_BYTES])
{
    uint64_t revision;
    memset(text, 0, SITE_RECORD_BYTES);
    const err_t err =
        shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, text, SITE_RECORD_BYTES - 1, NULL, &revision);
    if (err)
        shoal_txn_if_absent(txn, key);
    else
        shoal_txn_if_revision(txn, key, revision);
    return enrolment_result(c, err == E_NOT_FOUND ? E_OK : err);
}

static err_t prepare(struct control *c, const struct kind *kind, uint32_t id, struct shoal_txn *txn,
                     struct site_change *change)
{
    char old[SITE_RECORD_BYTES];
    *change = (struct site_change){0};
    snprintf(change->key, sizeof change->key, "%s%u", kind->record_keys, id);
    const err_t err = depend_on(c, change->key, txn, old);
    if (old[0])
        snprintf(change->old_holder_key, sizeof change->old_holder_key, "%s%lu", kind->holder_keys,
                 strtoul(old, NULL, 10));
    return err;
}

err_t site_group_prepare_removal(struct control *c, uint32_t group, struct shoal_txn *txn, struct site_change *change)
{
    return prepare(c, &groups, group, txn, change);
}

void site_change_remove(const struct site_change *change, struct shoal_txn *txn)
{
    if (!change->old_holder_key[0])
        return;
    shoal_txn_delete(txn, SHOAL_THEN, change->key);
    shoal_txn_delete(txn, SHOAL_THEN, change->old_holder_key);
}

static err_t require_group(struct control *c, uint32_t group, struct shoal_txn *txn)
{
    char key[GROUP_KEY_BYTES], name[SITE_RECORD_BYTES];
    snprintf(key, sizeof key, GROUP_NAME_KEYS "%u", group);
    const err_t err = depend_on(c, key, txn, name);
    if (err || name[0])
        return err;
    return control_fail(c, E_CONFLICT, "the group was deleted meanwhile");
}

static err_t refuse_taken(struct control *c, const struct kind *kind, uint32_t site_id, uint32_t holder)
{
    char name[ACCOUNT_NAME_MAX + 1] = "root";
    if (holder != OWNER_ADMIN && os_account_name(c->cluster, holder, name))
        (void)os_group_name(c->cluster, holder, name);
    return control_fail(c, E_CONFLICT, "the site %s %u belongs to %s; run `access site clear %s` first", kind->word,
                        site_id, name, name);
}

static err_t plan_record(struct control *c, const struct kind *kind, uint32_t id, const char *record,
                         const struct site_change *change, struct shoal_txn *txn)
{
    char holder_key[SITE_KEY_BYTES], holder[SITE_RECORD_BYTES];
    const uint32_t site_id = (uint32_t)strtoul(record, NULL, 10);
    snprintf(holder_key, sizeof holder_key, "%s%u", kind->holder_keys, site_id);
    TRY(depend_on(c, holder_key, txn, holder));
    if (id_is_group(id))
        TRY(require_group(c, id, txn));
    if (holder[0] && strtoul(holder, NULL, 10) != id)
        return refuse_taken(c, kind, site_id, (uint32_t)strtoul(holder, NULL, 10));
    if (change->old_holder_key[0] && strcmp(change->old_holder_key, holder_key) != 0)
        shoal_txn_delete(txn, SHOAL_THEN, change->old_holder_key);
    shoal_txn_put(txn, SHOAL_THEN, holder_key, holder, (size_t)snprintf(holder, sizeof holder, "%u", id));
    shoal_txn_put(txn, SHOAL_THEN, change->key, record, strlen(record));
    return E_OK;
}

/* A record begins with its site id. */
static err_t store(struct control *c, const struct kind *kind, uint32_t id, const char *record)
{
    struct site_change change;
    struct shoal_txn txn;
    bool is_done = false;
    for (uint32_t i = 0; !is_done && i < ATTEMPTS; i++) {
        shoal_txn_begin(&txn);
        err_t err = prepare(c, kind, id, &txn, &change);
        if (err || (!record && !change.old_holder_key[0]))
            return err;
        if (!record) {
            site_change_remove(&change, &txn);
        } else {
            TRY(plan_record(c, kind, id, record, &change, &txn));
        }
        err = shoal_txn_commit(&txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &is_done, NULL);
        if (err)
            return enrolment_result(c, err);
    }
    if (is_done)
        return E_OK;
    return control_fail(c, E_CONFLICT, "other commands are changing this site id; try again");
}

err_t site_user_store(struct control *c, uint32_t user, const struct site_user *record)
{
    char text[SITE_RECORD_BYTES];
    ASSERT(user == OWNER_ADMIN || user_is_account(user));
    if (record)
        snprintf(text, sizeof text, "%u %u %d %s", record->uid, record->gid, record->is_imported, record->home);
    return store(c, &users, user, record ? text : NULL);
}

err_t site_group_store(struct control *c, uint32_t group, const struct site_group *record)
{
    char text[SITE_RECORD_BYTES];
    ASSERT(group == OWNER_ADMIN || user_is_account(group) || id_is_group(group));
    if (record)
        snprintf(text, sizeof text, "%u %d", record->gid, record->is_imported);
    return store(c, &groups, group, record ? text : NULL);
}
