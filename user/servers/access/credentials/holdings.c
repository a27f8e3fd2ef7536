/* A change reads its owner's guard key, counts the credentials, and commits only if the guard is unchanged. The same
 * transaction writes the guard. So requests on several nodes together neither exceed a limit nor remove the last key.
 * The transaction also requires that the account is not marked as removed. All admins share the guard of user id 0.
 *
 * The guard's value is "DAY COUNT": how often the account has changed its keys and tokens on that day of Unix time. */
#include "holdings.h"
#include "access.h"

#include <base/assert.h>
#include <base/time_units.h>
#include <base/try.h>
#include <control/cluster.h>
#include <control/events.h>
#include <os/account.h>
#include <os/log.h>
#include <shoal/txn.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define GUARD_PREFIX ACCESS_PREFIX "guards/"
#define ATTEMPTS     8u

struct change {
    const struct identity *who;
    const char *shown;        /* the credential, as it is listed */
    const char *key, *record; /* NULL: it is to be removed */
};

struct holdings {
    uint32_t keys, tokens, links;
    uint64_t oldest_revision;
    char oldest_link[SHOAL_KEY_MAX + 1];
    char found[2][SHOAL_KEY_MAX + 1]; /* the owner's entries for the credential: its own, and one from an admin */
    uint32_t found_count;
    bool is_taken; /* an admin has given it to somebody else */
};

static void count(struct holdings *h, const struct shoal_key *key)
{
    if (credential_is_of_kind(key->name, "ssh"))
        h->keys++;
    if (credential_is_of_kind(key->name, "token"))
        h->tokens++;
    if (credential_is_of_kind(key->name, "link") && (!h->links++ || key->revision < h->oldest_revision)) {
        h->oldest_revision = key->revision;
        strlcpy(h->oldest_link, key->name, sizeof h->oldest_link);
    }
}

static err_t survey(struct control *c, const struct change *change, struct holdings *h)
{
    char shown[DIGEST_TEXT_BYTES];
    struct shoal_keys keys;
    struct shoal_key key;
    struct identity owner;
    err_t err = shoal_keys_begin(&keys, c->cluster, CREDENTIAL_PREFIX);
    while (!err) {
        err = enrolment_next(c, &keys, &key, &owner);
        if (err)
            break;
        const bool is_own = owner.role == change->who->role && strcmp(owner.name, change->who->name) == 0;
        if (identity_has_expired(&owner)) {
            err = shoal_delete(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key.name, SHOAL_ANY_REVISION);
            if (err == E_NOT_FOUND)
                err = E_OK;
            continue;
        }
        if (is_own)
            count(h, &key);
        if (strcmp(change->shown, enrolment_show(key.name, shown)) != 0)
            continue;
        h->is_taken |= !is_own && !owner.is_self_service;
        if (is_own && h->found_count < COUNT_OF(h->found))
            strlcpy(h->found[h->found_count++], key.name, sizeof h->found[0]);
    }
    return err == E_NOT_FOUND ? E_OK : err;
}

static err_t plan_addition(struct control *c, const struct change *change, const struct holdings *h,
                           struct shoal_txn *txn)
{
    const bool is_link = credential_is_of_kind(change->key, "link");
    if (h->is_taken)
        return control_fail(c, E_CONFLICT, KEY_IS_TAKEN);
    if (change->who->is_self_service && !h->keys && !h->tokens)
        return control_fail(c, E_NO_RIGHT, "all credentials of %s were revoked; ask an admin", change->who->name);
    if (!is_link && h->keys + h->tokens >= OWN_CREDENTIALS_MAX)
        return control_fail(c, E_CONFLICT, "an account has at most %u keys and tokens; remove one with `access revoke`",
                            OWN_CREDENTIALS_MAX);
    shoal_txn_if_absent(txn, change->key);
    shoal_txn_put(txn, SHOAL_THEN, change->key, change->record, strlen(change->record));
    if (is_link && h->links >= LINKS_MAX)
        shoal_txn_delete(txn, SHOAL_THEN, h->oldest_link);
    return E_OK;
}

static err_t plan_removal(struct control *c, const struct holdings *h, struct shoal_txn *txn)
{
    if (!h->found_count)
        return E_NOT_FOUND;
    if (credential_is_of_kind(h->found[0], "ssh") && h->keys == h->found_count)
        return control_fail(c, E_CONFLICT, "this is your last SSH key; add another one first");
    if (credential_is_of_kind(h->found[0], "token") && h->keys + h->tokens == 1)
        return control_fail(c, E_CONFLICT, "this is your last token, and you have no SSH key; add one of them first");
    for (uint32_t i = 0; i < h->found_count; i++)
        shoal_txn_delete(txn, SHOAL_THEN, h->found[i]);
    return E_OK;
}

/* Makes the transaction depend on the key's present state. */
static err_t depend_on(struct control *c, const char *key, struct shoal_txn *txn, bool *exists_out,
                       char value_out[SECRET_BYTES])
{
    uint64_t revision;
    memset(value_out, 0, SECRET_BYTES);
    const err_t err =
        shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, value_out, SHOAL_VALUE_MAX, NULL, &revision);
    *exists_out = !err;
    if (err)
        shoal_txn_if_absent(txn, key);
    else
        shoal_txn_if_revision(txn, key, revision);
    return err == E_NOT_FOUND ? E_OK : err;
}

/* Counts a change in the guard's value. Returns its number among today's. */
static uint64_t count_today(char value[SECRET_BYTES])
{
    char *rest;
    const uint64_t today = (uint64_t)time(NULL) / S_PER_DAY, day = strtoull(value, &rest, 10);
    const uint64_t number = day == today ? strtoull(rest, NULL, 10) + 1 : 1;
    snprintf(value, SECRET_BYTES, "%lu %lu", today, number);
    return number;
}

/* `number` is from count_today(), or 0 for a dashboard link, which gets no event. */
static void report(struct control *c, const struct change *change, uint64_t number)
{
    char text[CONTROL_ACTION_BYTES];
    snprintf(text, sizeof text, "%s %s its credential %s", change->who->name, change->key ? "added" : "revoked",
             change->shown);
    os_log("access: %s", text);
    if (number == DAILY_EVENTS_MAX)
        strlcat(text, "; its further changes today are only in `log access`", sizeof text);
    if (number && number <= DAILY_EVENTS_MAX)
        control_event_report(c->cluster, change->who->name, 0, text);
}

static err_t attempt(struct control *c, const struct change *change, bool *is_done_out)
{
    char guard[sizeof GUARD_PREFIX + 10], mark[ACCOUNT_REMOVED_KEY_BYTES], value[SECRET_BYTES];
    struct holdings h = {0};
    struct shoal_txn txn;
    bool is_removed;
    snprintf(guard, sizeof guard, GUARD_PREFIX "%u", change->who->account);
    shoal_txn_begin(&txn);
    err_t err = depend_on(c, os_account_removed_key(change->who->account, mark), &txn, &is_removed, value);
    if (is_removed)
        return control_fail(c, E_NO_RIGHT, "the account %s was removed; ask an admin", change->who->name);
    if (!err)
        err = depend_on(c, guard, &txn, &(bool){false}, value);
    if (!err)
        err = survey(c, change, &h);
    if (err)
        return enrolment_result(c, err);
    if (change->key && h.found_count && !h.is_taken) {
        *is_done_out = true;
        return E_OK;
    }
    if (change->key)
        TRY(plan_addition(c, change, &h, &txn));
    else
        TRY(plan_removal(c, &h, &txn));
    const bool is_link = credential_is_of_kind(change->key ? change->key : h.found[0], "link");
    const uint64_t number = is_link ? 0 : count_today(value);
    shoal_txn_put(&txn, SHOAL_THEN, guard, value, strlen(value));
    err = shoal_txn_commit(&txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), is_done_out, NULL);
    if (!err && *is_done_out && change->who->is_self_service)
        report(c, change, number);
    return enrolment_result(c, err);
}

static err_t apply(struct control *c, const struct change *change)
{
    bool is_done = false;
    err_t err = enrolment_require_finalized(c);
    for (uint32_t i = 0; !err && !is_done && i < ATTEMPTS; i++)
        err = attempt(c, change, &is_done);
    if (err || is_done)
        return err;
    return control_fail(c, E_CONFLICT, "other requests are changing these credentials; try again");
}

err_t holdings_add(struct control *c, const struct identity *who, const char *key, const char *record)
{
    char shown[DIGEST_TEXT_BYTES];
    return apply(c, &(struct change){.who = who, .shown = enrolment_show(key, shown), .key = key, .record = record});
}

err_t holdings_revoke(struct control *c, const struct identity *who, const char *credential)
{
    ASSERT(who->is_self_service);
    return apply(c, &(struct change){.who = who, .shown = credential});
}

err_t holdings_freeze(struct control *c, uint32_t account)
{
    char mark[ACCOUNT_REMOVED_KEY_BYTES];
    const err_t err = shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), os_account_removed_key(account, mark), "", 0,
                                SHOAL_ABSENT, NULL);
    return enrolment_result(c, err == E_CONFLICT ? E_OK : err);
}
