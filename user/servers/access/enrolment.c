/* Adds, lists and revokes SSH keys and API tokens. */
#include "enrolment.h"
#include "accounts.h"

#include <os/log.h>
#include <stdlib.h>
#include <string.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@-"
#define NO_CREDENTIAL   "%s has no key or token; see `access list`"

static err_t result(struct control *c, err_t err)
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
static err_t next_credential(struct control *c, struct shoal_keys *keys, struct shoal_key *key,
                             struct identity *who_out)
{
    for (;;) {
        err_t err = shoal_keys_next(keys, shoal_in_ms(CLUSTER_LIMIT_MS), key);
        if (err || (err = read_identity(c, key->name, who_out)) != E_NOT_FOUND)
            return err;
    }
}

static err_t store(struct control *c, const char *kind, const char *digest, const struct identity *who)
{
    char key[SHOAL_KEY_MAX + 1], record[ACCOUNT_NAME_MAX + 24];
    uint32_t account = 0;
    OS_ASSERT(who->role != ROLE_NONE && who->name[0]);
    err_t err = who->role == ROLE_ACCOUNT ? account_obtain(c, who->name, &account) : E_OK;
    if (err)
        return err;
    snprintf(key, sizeof key, CREDENTIAL_PREFIX "%s/%s", kind, digest);
    if (account)
        snprintf(record, sizeof record, "account %s %u", who->name, account);
    else
        snprintf(record, sizeof record, "%s %s", role_name(who->role), who->name);
    err = shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, record, strlen(record), SHOAL_ABSENT, NULL);
    struct identity known = *who;
    if (err == E_CONFLICT)
        err = read_identity(c, key, &known);
    if (!err && (known.role != who->role || strcmp(known.name, who->name) != 0))
        return control_fail(c, E_CONFLICT, "this key already belongs to %s (%s); run `access remove %s` first",
                            known.name, role_name(known.role), known.name);
    return result(c, err);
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

err_t enrolment_add_key(struct control *c, const struct identity *who, const char *line,
                        char fingerprint_out[DIGEST_TEXT_BYTES])
{
    char digest[DIGEST_TEXT_BYTES];
    const char *after = line + strcspn(line, "\r\n");
    if (strstr(line, "PRIVATE KEY"))
        return control_fail(c, E_INVALID, "this is a private key; give the .pub file");
    if (strstr(line, "BEGIN SSH2 PUBLIC KEY"))
        return control_fail(c, E_INVALID, "this key is in PuTTY's format; convert it with `ssh-keygen -i -f FILE`");
    if (after[strspn(after, " \t\r\n")])
        return control_fail(c, E_INVALID, "the input has several lines; add one key at a time");
    ssh_key key = public_key_parse(line);
    bool valid = key && public_key_digest(key, digest);
    ssh_key_free(key);
    if (!valid)
        return control_fail(
            c, E_INVALID,
            "expected a public key such as 'ssh-ed25519 AAAA...' (Ed25519, ECDSA, or RSA of 2048 bits or more)");
    fingerprint_text(digest, fingerprint_out);
    return store(c, "ssh", digest, who);
}

err_t enrolment_add_token(struct control *c, const struct identity *who, char token_out[DIGEST_TEXT_BYTES])
{
    char digest[DIGEST_TEXT_BYTES];
    if (!token_generate(token_out))
        return control_fail(c, E_IO, "this node has no entropy source");
    text_digest(token_out, digest);
    return store(c, "token", digest, who);
}

static err_t revoke_all(struct control *c, const char *name)
{
    struct shoal_keys keys;
    struct shoal_key key;
    struct identity who;
    bool found = false;
    err_t err = shoal_keys_begin(&keys, c->cluster, CREDENTIAL_PREFIX);
    while (!err && !(err = next_credential(c, &keys, &key, &who))) {
        if (strcmp(who.name, name) != 0)
            continue;
        found = true;
        err = shoal_delete(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key.name, SHOAL_ANY_REVISION);
        err = err == E_NOT_FOUND ? E_OK : err;
    }
    if (err != E_NOT_FOUND)
        return result(c, err);
    return found ? E_OK : control_fail(c, E_NOT_FOUND, NO_CREDENTIAL, name);
}

/* An account without credentials may still have work, so a removal can be repeated. */
err_t enrolment_remove(struct control *c, const char *name, bool stops)
{
    uint32_t account;
    bool had_work = false;
    err_t err = revoke_all(c, name);
    if (err && err != E_NOT_FOUND)
        return err;
    const bool had_credentials = !err;
    err = account_find(c, name, &account);
    if (!err && account && stops)
        err = account_end_work(c, name, account, &had_work);
    else if (!err && account && had_credentials)
        err = account_close(c, name, account);
    return err || had_credentials || had_work ? err : control_fail(c, E_NOT_FOUND, NO_CREDENTIAL, name);
}

err_t enrolment_each(struct control *c, enrolment_visit *visit, void *context)
{
    static const struct identity configured = {.role = ROLE_ADMIN, .name = "(shoal.conf)"};
    struct shoal_keys keys;
    struct shoal_key key;
    struct identity who;
    if (getenv("ssh_key"))
        visit(&configured, "ssh_key", context);
    if (getenv("api_token_sha256"))
        visit(&configured, "api_token_sha256", context);
    err_t err = shoal_keys_begin(&keys, c->cluster, CREDENTIAL_PREFIX);
    while (!err && !(err = next_credential(c, &keys, &key, &who))) {
        const char *credential = key.name + strlen(CREDENTIAL_PREFIX);
        char shown[DIGEST_TEXT_BYTES];
        if (strncmp(credential, "ssh/", strlen("ssh/")) == 0)
            fingerprint_text(credential + strlen("ssh/"), shown);
        else
            snprintf(shown, sizeof shown, "%.22s", credential);
        visit(&who, shown, context);
    }
    return result(c, err == E_NOT_FOUND ? E_OK : err);
}

static void credential_json(const struct identity *who, const char *credential, void *j)
{
    json_object(j, NULL);
    json_string(j, "name", who->name);
    json_string(j, "role", role_name(who->role));
    json_string(j, "credential", credential);
    json_end(j);
}

err_t enrolment_write(struct control *c, struct json *j)
{
    json_array(j, NULL);
    err_t err = enrolment_each(c, credential_json, j);
    if (!err)
        json_end(j);
    return err;
}
