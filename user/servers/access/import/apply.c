/* Carries out the steps of an import. */
#include "accounts/accounts.h"
#include "accounts/group_records.h"
#include "accounts/site_records.h"
#include "credentials/holdings.h"
#include "import.h"

#include <base/try.h>
#include <os/account.h>

static err_t delete_key(struct control *c, const char *key)
{
    const err_t err = shoal_delete(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, SHOAL_ANY_REVISION);
    return enrolment_result(c, err == E_NOT_FOUND ? E_OK : err);
}

/* A credential's record has the account's name, and so has the cluster key of one that counts only under that name. One
 * that is revoked meanwhile stays revoked. */
static err_t rename_credential(struct control *c, const struct key_row *row, const char *name)
{
    char old_key[SHOAL_KEY_MAX + 1], key[SHOAL_KEY_MAX + 1], record[SECRET_BYTES];
    struct shoal_txn txn;
    const char *rest = strchr(row->value + strlen("account "), ' '), *slash = strrchr(row->name, '/');
    snprintf(old_key, sizeof old_key, CREDENTIAL_PREFIX "%s", row->name);
    if (slash == strchr(row->name, '/'))
        strlcpy(key, old_key, sizeof key);
    else
        snprintf(key, sizeof key, CREDENTIAL_PREFIX "%.*s/%s", (int)(slash - row->name), row->name, name);
    snprintf(record, sizeof record, "account %s%s", name, rest ? rest : "");
    shoal_txn_begin(&txn);
    shoal_txn_if_revision(&txn, old_key, row->revision);
    shoal_txn_put(&txn, SHOAL_THEN, key, record, strlen(record));
    if (strcmp(key, old_key) != 0)
        shoal_txn_delete(&txn, SHOAL_THEN, old_key);
    return enrolment_result(c, shoal_txn_commit(&txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &(bool){false}, NULL));
}

static err_t rename_account(struct import *im, const struct entry *account)
{
    const struct credential *held = credentials_of(&im->stored.credentials, account->id);
    err_t err = account_move_home(im->control, account->old_name, account->name);
    for (; !err && held->account == account->id; held++)
        err = rename_credential(im->control, held->row, account->name);
    if (err)
        return err;
    return account_rename(im->control, account->id, account->old_name, account->name);
}

static err_t store_account(struct import *im, struct entry *account)
{
    static struct taken_ids taken;
    struct site_user record = {.uid = account->site_id, .gid = account->gid, .is_imported = true};
    strlcpy(record.home, account->home, sizeof record.home);
    TRY(account_create(im->control, &taken, account->name, &account->id));
    return site_user_store(im->control, account->id, &record);
}

static err_t store_group(struct control *c, struct entry *group)
{
    err_t err = E_OK;
    if (group->owner)
        group->id = group->owner->id;
    else if (group->id == NO_ID)
        err = group_create_bare(c, group->name, &group->id);
    if (!err && group->former_owner)
        err = site_group_store(c, group->former_owner->id, NULL);
    if (err)
        return err;
    return site_group_store(c, group->id, &(struct site_group){group->site_id, true});
}

static err_t add_key(struct control *c, const struct step *step)
{
    char key[SHOAL_KEY_MAX + 1], mark[ACCOUNT_REMOVED_KEY_BYTES], record[ACCOUNT_NAME_MAX + 48];
    struct shoal_txn txn;
    bool is_added;
    snprintf(record, sizeof record, "account %s %u 1 0" IMPORTED_MARK, step->account->name, step->account->id);
    shoal_txn_begin(&txn);
    shoal_txn_if_absent(&txn, os_account_removed_key(step->account->id, mark));
    shoal_txn_put(&txn, SHOAL_THEN, imported_key_name(step, key), record, strlen(record));
    const err_t err = shoal_txn_commit(&txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &is_added, NULL);
    if (err || is_added)
        return enrolment_result(c, err);
    return control_fail(c, E_CONFLICT, "it was removed meanwhile");
}

static err_t carry_out(struct import *im, enum step_kind kind, const struct step *s)
{
    char key[SHOAL_KEY_MAX + 1];
    struct control *c = im->control;
    char *const member[] = {s->account ? (char *)s->account->name : NULL, NULL};
    switch (kind) {
    case STEP_RENAME_ACCOUNT:
        return rename_account(im, s->account);
    case STEP_RENAME_GROUP:
        return group_rename(c, s->group->old_name, s->group->name);
    case STEP_CLOSE:
        return holdings_freeze(c, s->id);
    case STEP_REVOKE_KEY:
        return delete_key(c, imported_key_name(s, key));
    case STEP_LEAVE:
        return group_remove(c, s->text, member);
    case STEP_SITE_PATH:
        return site_path_store(im);
    case STEP_ACCOUNT:
        return store_account(im, s->account);
    case STEP_GROUP:
        return store_group(c, s->group);
    case STEP_JOIN:
        return group_add(c, s->group->name, member);
    default:
        return add_key(c, s);
    }
}

/* The credentials are read again, because an account could add one until it was frozen. */
static err_t revoke_closed(struct import *im)
{
    char key[SHOAL_KEY_MAX + 1];
    struct credentials all;
    err_t err = credentials_read(im->control, &all);
    for (size_t i = 0; i < im->steps[STEP_CLOSE].count; i++) {
        const uint32_t id = im->steps[STEP_CLOSE].at[i].id;
        for (const struct credential *held = credentials_of(&all, id); !err && held->account == id; held++) {
            snprintf(key, sizeof key, CREDENTIAL_PREFIX "%s", held->row->name);
            err = delete_key(im->control, key);
        }
    }
    return err;
}

static bool has_failed(const struct entry *entry)
{
    return entry && (entry->state != ENTRY_TAKEN || (entry->owner && entry->owner->state != ENTRY_TAKEN));
}

static err_t apply_step(struct import *im, enum step_kind kind, const struct step *s)
{
    err_t err = E_OK;
    if (!has_failed(s->account) && !has_failed(s->group))
        err = carry_out(im, kind, s);
    if ((err != E_CONFLICT && err != E_NOT_FOUND) || kind == STEP_CLOSE)
        return err;
    if (!s->account)
        skip(im, &im->groups, s->group, "%s", im->control->error);
    else if (kind == STEP_ACCOUNT || kind == STEP_RENAME_ACCOUNT)
        skip(im, &im->accounts, s->account, "%s", im->control->error);
    else
        report(im, "skipped a change of %s: %s", s->account->name, im->control->error);
    return E_OK;
}

err_t plan_apply(struct import *im)
{
    err_t err = E_OK;
    for (enum step_kind kind = 0; kind < STEP_KINDS; kind++) {
        for (size_t i = 0; !err && i < im->steps[kind].count; i++)
            err = apply_step(im, kind, &im->steps[kind].at[i]);
        if (!err && kind == STEP_CLOSE && im->steps[kind].count)
            err = revoke_closed(im);
    }
    return err;
}
