/* Adds, lists and revokes SSH keys and API tokens. */
#include "enrolment.h"
#include "accounts/accounts.h"
#include "holdings.h"
#include "self_service.h"

#include <base/assert.h>
#include <base/levels.h>
#include <base/try.h>
#include <control/cluster.h>
#include <os/account.h>
#include <os/account_site.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@-"
#define NO_CREDENTIAL   "%s has no key or token; see `access list`"

err_t enrolment_result(struct control *c, err_t err)
{
    if (!err)
        return E_OK;
    return control_fail(c, err, "%s", err == E_NOT_DELIVERED ? "this node has no quorum" : shoal_error_text(err));
}

err_t enrolment_begin(struct control *c)
{
    uint32_t classes;
    char prefix[CLUSTER_PREFIX_MAX + 1];
    if (shoal_cluster_permits(c->cluster, DEADLINE_NEVER, &classes, prefix) || !(classes & CLUSTER_MAY_KEY))
        return control_fail(c, E_NO_RIGHT, "this command needs the admin role");
    ssh_init();
    return E_OK;
}

err_t enrolment_begin_as(struct control *c, struct identity *caller)
{
    uint32_t classes;
    char prefix[CLUSTER_PREFIX_MAX + 1];
    const err_t err = shoal_cluster_permits(c->cluster, DEADLINE_NEVER, &classes, prefix);
    const uint32_t account = err ? 0 : cluster_account(classes);
    if (!account)
        return enrolment_begin(c);
    *caller = (struct identity){.role = ROLE_ACCOUNT, .account = account};
    return enrolment_result(c, os_account_name(c->cluster, account, caller->name));
}

err_t enrolment_require_finalized(struct control *c)
{
    uint32_t level;
    const err_t err = control_level_read(c->cluster, &level);
    if (!err && level < LEVEL_PREVIOUS_RELEASE)
        return control_fail(c, E_CONFLICT, "an admin must run `upgrade finalize` first");
    return enrolment_result(c, err);
}

/* Whether enrolment_begin_as() found an account. This only chooses the route; the server checks the rights. */
static bool is_asking(const struct identity *who)
{
    return who->account && !who->is_self_service;
}

static err_t ask(struct control *c, const struct identity *who, struct self_request *request,
                 struct self_answer *answer_out)
{
    request->role = who->role;
    strlcpy(request->name, who->name, sizeof request->name);
    const err_t err = broker_call(c->cluster, request, answer_out);
    if (err == E_NO_RIGHT)
        return control_fail(c, err, "this command needs all of the account's permissions");
    if (err)
        return control_fail(c, err, "the access server did not answer: %s", shoal_error_text(err));
    if (answer_out->err)
        return control_fail(c, answer_out->err, "%s", answer_out->error);
    return E_OK;
}

static err_t ask_for_change(struct control *c, const struct identity *who, enum self_action action,
                            const char *argument, char text_out[DIGEST_TEXT_BYTES])
{
    struct self_request request = {.action = action};
    struct self_answer answer;
    if (strlcpy(request.argument, argument, sizeof request.argument) >= sizeof request.argument)
        return control_fail(c, E_INVALID, "the input is longer than %u bytes", SELF_ARGUMENT_BYTES - 1);
    const err_t err = ask(c, who, &request, &answer);
    strlcpy(text_out, err ? "" : answer.texts[0], DIGEST_TEXT_BYTES);
    return err;
}

static err_t ask_for_list(struct control *c, const struct identity *who, enrolment_visit *visit, void *context)
{
    struct self_request request = {.action = SELF_LIST};
    struct self_answer answer = {.count = SELF_PAGE};
    err_t err = E_OK;
    for (; answer.count == SELF_PAGE; request.skipped += SELF_PAGE) {
        err = ask(c, who, &request, &answer);
        if (err)
            break;
        for (uint32_t i = 0; i < answer.count; i++)
            visit(who, answer.texts[i], context);
    }
    return err;
}

err_t enrolment_set_name(struct control *c, const char *name, struct identity *who)
{
    if (!name[0] || name[strspn(name, NAME_CHARACTERS)] ||
        strlcpy(who->name, name, sizeof who->name) >= sizeof who->name)
        return control_fail(c, E_INVALID, "a name has 1 to %d letters, digits or characters of '_.@-'",
                            ACCOUNT_NAME_MAX);
    return E_OK;
}

/* Linearizable, unlike the read for a login: a revocation must not miss a credential that this node's copy lacks. */
static err_t read_identity(struct control *c, const char *key, struct identity *who_out)
{
    char record[SECRET_BYTES] = "";
    err_t err = shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, record, SHOAL_VALUE_MAX, NULL, NULL);
    *who_out = identity_parse(record);
    return err == E_TOO_LONG ? E_OK : err;
}

/* E_NOT_FOUND is the end. Skips a credential that is revoked meanwhile. */
err_t enrolment_next(struct control *c, struct shoal_keys *keys, struct shoal_key *key, struct identity *who_out)
{
    for (;;) {
        TRY(shoal_keys_next(keys, shoal_in_ms(CLUSTER_LIMIT_MS), key));
        err_t err = read_identity(c, key->name, who_out);
        if (err != E_NOT_FOUND)
            return err;
    }
}

static err_t store(struct control *c, const char *kind, const char *digest, const struct identity *who)
{
    char key[SHOAL_KEY_MAX + 1], record[ACCOUNT_NAME_MAX + 48];
    uint32_t account = 0;
    ASSERT(who->role != ROLE_NONE && who->name[0]);
    if (who->is_self_service && strcmp(kind, "ssh") == 0)
        snprintf(key, sizeof key, CREDENTIAL_PREFIX "ssh/%s/%s", digest, who->name);
    else
        snprintf(key, sizeof key, CREDENTIAL_PREFIX "%s/%s", kind, digest);
    if (who->is_self_service || who->expires_s) {
        snprintf(record, sizeof record, "%s %s %u %d %lu", role_name(who->role), who->name, who->account,
                 who->is_self_service, who->expires_s);
        return holdings_add(c, who, key, record);
    }
    if (who->role == ROLE_ACCOUNT)
        TRY(account_obtain(c, who->name, &account));
    if (account)
        snprintf(record, sizeof record, "account %s %u", who->name, account);
    else
        snprintf(record, sizeof record, "%s %s", role_name(who->role), who->name);
    err_t err = shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, record, strlen(record), SHOAL_ABSENT, NULL);
    struct identity known = *who;
    if (err == E_CONFLICT)
        err = read_identity(c, key, &known);
    if (!err && (known.role != who->role || strcmp(known.name, who->name) != 0))
        return control_fail(c, E_CONFLICT, "this key already belongs to %s (%s); run `access revoke %s` first",
                            known.name, role_name(known.role), enrolment_show(key, (char[DIGEST_TEXT_BYTES]){0}));
    return enrolment_result(c, err);
}

/* The fingerprint that `ssh-keygen -l` and the log show. */
static void fingerprint_text(const char *digest, char text[DIGEST_TEXT_BYTES])
{
    unsigned char hash[DIGEST_TEXT_BYTES / 2] = {0};
    for (size_t i = 0; i < sizeof hash && digest[2 * i] && digest[2 * i + 1]; i++)
        hash[i] = (unsigned char)strtoul((char[]){digest[2 * i], digest[2 * i + 1], 0}, NULL, 16);
    char *fingerprint = ssh_get_fingerprint_hash(SSH_PUBLICKEY_HASH_SHA256, hash, sizeof hash);
    strlcpy(text, fingerprint ? fingerprint : digest, DIGEST_TEXT_BYTES);
    free(fingerprint);
}

const char *enrolment_show(const char *cluster_key, char shown[DIGEST_TEXT_BYTES])
{
    const char *credential = cluster_key + strlen(CREDENTIAL_PREFIX);
    if (strncmp(credential, "ssh/", strlen("ssh/")) == 0)
        fingerprint_text(credential + strlen("ssh/"), shown);
    else
        snprintf(shown, DIGEST_TEXT_BYTES, "%.22s", credential);
    return shown;
}

err_t enrolment_parse_key(struct control *c, const char *line, char digest_out[DIGEST_TEXT_BYTES])
{
    const char *after = line + strcspn(line, "\r\n");
    if (strstr(line, "PRIVATE KEY"))
        return control_fail(c, E_INVALID, "this is a private key; give the .pub file");
    if (strstr(line, "BEGIN SSH2 PUBLIC KEY"))
        return control_fail(c, E_INVALID, "this key is in PuTTY's format; convert it with `ssh-keygen -i -f FILE`");
    if (after[strspn(after, " \t\r\n")])
        return control_fail(c, E_INVALID, "the input has several lines; add one key at a time");
    ssh_key key = public_key_parse(line);
    bool valid = key && public_key_digest(key, digest_out);
    ssh_key_free(key);
    if (!valid)
        return control_fail(
            c, E_INVALID,
            "expected a public key such as 'ssh-ed25519 AAAA...' (Ed25519, ECDSA, or RSA of 2048 bits or more)");
    return E_OK;
}

err_t enrolment_add_key(struct control *c, const struct identity *who, const char *line,
                        char fingerprint_out[DIGEST_TEXT_BYTES])
{
    char digest[DIGEST_TEXT_BYTES];
    if (is_asking(who))
        return ask_for_change(c, who, SELF_ADD_KEY, line, fingerprint_out);
    const err_t err = enrolment_parse_key(c, line, digest);
    if (err)
        return err;
    if (who->is_self_service && is_configured_key(digest))
        return control_fail(c, E_CONFLICT, KEY_IS_TAKEN);
    fingerprint_text(digest, fingerprint_out);
    return store(c, "ssh", digest, who);
}

static err_t store_new_token(struct control *c, const struct identity *who, char token_out[DIGEST_TEXT_BYTES])
{
    char digest[DIGEST_TEXT_BYTES], bits[DIGEST_TEXT_BYTES];
    if (!token_generate(bits))
        return control_fail(c, E_IO, "this node has no entropy source");
    strlcpy(token_out, who->expires_s ? LINK_PREFIX : "", DIGEST_TEXT_BYTES);
    strlcat(token_out, bits, DIGEST_TEXT_BYTES); /* a link keeps 236 bits */
    if (!text_digest(token_out, digest))
        return control_fail(c, E_NO_MEMORY, "out of memory");
    return store(c, who->expires_s ? "link" : "token", digest, who);
}

err_t enrolment_add_token(struct control *c, const struct identity *who, char token_out[DIGEST_TEXT_BYTES])
{
    if (is_asking(who))
        return ask_for_change(c, who, SELF_ADD_TOKEN, "", token_out);
    return store_new_token(c, who, token_out);
}

err_t enrolment_add_link(struct control *c, const struct identity *who, char token_out[DIGEST_TEXT_BYTES])
{
    struct identity link = *who;
    link.expires_s = (uint64_t)time(NULL) + LINK_HOURS * 3600ull;
    if (is_asking(who))
        return ask_for_change(c, who, SELF_ADD_LINK, "", token_out);
    return store_new_token(c, &link, token_out);
}

enum match { BY_NAME, BY_CREDENTIAL };

/* Revokes all that have `text` as their name, or as their credential in a listing, and all of `account` unless it
 * is 0. A renamed account can have a credential under its earlier name. */
static err_t revoke_all(struct control *c, enum match match, const char *text, uint32_t account)
{
    struct shoal_keys keys;
    struct shoal_key key;
    struct identity who;
    bool found = false;
    err_t err = shoal_keys_begin(&keys, c->cluster, CREDENTIAL_PREFIX);
    while (!err) {
        err = enrolment_next(c, &keys, &key, &who);
        if (err)
            break;
        char shown[DIGEST_TEXT_BYTES];
        if (strcmp(match == BY_NAME ? who.name : enrolment_show(key.name, shown), text) != 0 &&
            !(account && who.account == account))
            continue;
        found = true;
        err = shoal_delete(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key.name, SHOAL_ANY_REVISION);
        if (err == E_NOT_FOUND)
            err = E_OK;
    }
    if (err != E_NOT_FOUND)
        return enrolment_result(c, err);
    return found ? E_OK : E_NOT_FOUND;
}

err_t enrolment_revoke(struct control *c, const struct identity *caller, const char *credential)
{
    if (is_asking(caller))
        return ask_for_change(c, caller, SELF_REVOKE, credential, (char[DIGEST_TEXT_BYTES]){0});
    err_t err;
    if (caller->is_self_service)
        err = holdings_revoke(c, caller, credential);
    else
        err = revoke_all(c, BY_CREDENTIAL, credential, 0);
    if (err != E_NOT_FOUND)
        return err;
    return control_fail(c, err, "no such credential: '%.64s'; see `access list`", credential);
}

/* An account without credentials may still have work, so a removal can be repeated. */
err_t enrolment_remove(struct control *c, const char *name, bool stops)
{
    uint32_t account;
    bool had_work = false;
    err_t err = account_find(c, name, &account);
    if (!err && account)
        err = holdings_freeze(c, account);
    if (err) /* or it could add a key behind the revocation */
        return err;
    err = revoke_all(c, BY_NAME, name, account);
    if (err && err != E_NOT_FOUND)
        return err;
    const bool had_credentials = !err;
    err = E_OK;
    if (account && stops)
        err = account_end_work(c, name, account, &had_work);
    else if (account && had_credentials)
        err = account_close(c, name, account);
    if (err || had_credentials || had_work)
        return err;
    return control_fail(c, E_NOT_FOUND, NO_CREDENTIAL, name);
}

err_t enrolment_each(struct control *c, const struct identity *caller, enrolment_visit *visit, void *context)
{
    static const struct identity configured = {.role = ROLE_ADMIN, .name = "(shoal.conf)"};
    struct shoal_keys keys;
    struct shoal_key key;
    struct identity who;
    if (is_asking(caller))
        return ask_for_list(c, caller, visit, context);
    if (getenv("ssh_key"))
        visit(&configured, "ssh_key", context);
    if (getenv("api_token_sha256"))
        visit(&configured, "api_token_sha256", context);
    err_t err = shoal_keys_begin(&keys, c->cluster, CREDENTIAL_PREFIX);
    while (!err) {
        err = enrolment_next(c, &keys, &key, &who);
        if (err)
            break;
        if (!identity_has_expired(&who))
            visit(&who, enrolment_show(key.name, (char[DIGEST_TEXT_BYTES]){0}), context);
    }
    return enrolment_result(c, err == E_NOT_FOUND ? E_OK : err);
}

struct listing {
    handle_t cluster;
    struct json *json;
};

static void credential_json(const struct identity *who, const char *credential, void *context)
{
    const struct listing *listing = context;
    struct json *j = listing->json;
    struct site_user site;
    json_object(j, NULL);
    json_string(j, "name", who->name);
    json_string(j, "role", role_name(who->role));
    json_string(j, "credential", credential);
    if (who->account && os_site_user(listing->cluster, who->account, &site) == E_OK) {
        json_uint(j, "site_uid", site.uid);
        json_uint(j, "site_gid", site.gid);
    }
    json_end(j);
}

err_t enrolment_write(struct control *c, const struct identity *caller, struct json *j)
{
    json_array(j, NULL);
    err_t err = enrolment_each(c, caller, credential_json, &(struct listing){c->cluster, j});
    if (!err)
        json_end(j);
    return err;
}
