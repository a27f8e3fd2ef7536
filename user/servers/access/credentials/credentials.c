/* Finds who a public key or token belongs to, in the node's configuration and in the cluster's keys. */
#define SSH_SUPPRESS_DEPRECATED /* libssh 0.11 lacks the successor of ssh_pki_generate() */
#include "credentials.h"

#include <base/assert.h>
#include <fcntl.h>
#include <idl/cluster.h>
#include <openssl/evp.h>
#include <os/log.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { DIGEST_BYTES = 32, READ_LIMIT_MS = 2000, RSA_BITS_MIN = 2048, RSA_2048_BASE64_BYTES = 368, PATH_BYTES = 48 };
#define TEMPORARY_PREFIX "/tmp/.access-" /* only admins can create such names */

static const struct identity configured_admin = {.role = ROLE_ADMIN, .name = "shoal.conf"};

bool has_quorum(void)
{
    struct cluster_status status;
    return shoal_cluster_status(shoal_cluster(), shoal_in_ms(READ_LIMIT_MS), &status) == E_OK && status.quorum;
}

err_t secret_read(const char *cluster_key, char text[SECRET_BYTES])
{
    uint32_t bytes = 0;
    err_t err = E_NOT_DELIVERED;
    if (has_quorum())
        err =
            cluster_get(shoal_cluster(), shoal_in_ms(READ_LIMIT_MS), cluster_key, NULL, text, SHOAL_VALUE_MAX, &bytes);
    if (err && err != E_NOT_FOUND)
        err = cluster_get_local(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), cluster_key, NULL, text,
                                SHOAL_VALUE_MAX, &bytes);
    text[err ? 0 : bytes] = 0;
    return err;
}

static void temporary_path(const char *cluster_key, char path[PATH_BYTES])
{
    ASSERT(strncmp(cluster_key, ACCESS_PREFIX, strlen(ACCESS_PREFIX)) == 0);
    snprintf(path, PATH_BYTES, TEMPORARY_PREFIX "%s", cluster_key + strlen(ACCESS_PREFIX));
}

static bool temporary_read(const char *path, char text[SECRET_BYTES])
{
    int fd = open(path, O_RDONLY | O_NOFOLLOW);
    if (fd < 0)
        return false;
    ssize_t bytes = read(fd, text, SHOAL_VALUE_MAX);
    close(fd);
    if (bytes > 0)
        text[bytes] = 0;
    return bytes > 0;
}

/* Of several servers the first one wins, and the others take its secret. With a full /tmp each keeps its own. */
static void temporary_keep(const char *path, char text[SECRET_BYTES])
{
    char draft[PATH_BYTES + 8];
    snprintf(draft, sizeof draft, "%s.XXXXXX", path);
    int fd = mkstemp(draft);
    if (fd < 0)
        return;
    if (write(fd, text, strlen(text)) == (ssize_t)strlen(text) && link(draft, path) != 0)
        temporary_read(path, text);
    close(fd);
    unlink(draft);
}

enum secret_state secret_obtain(const char *cluster_key, bool (*generate)(char text[SECRET_BYTES]),
                                char text[SECRET_BYTES])
{
    char path[PATH_BYTES];
    temporary_path(cluster_key, path);
    if (secret_read(cluster_key, text) == E_OK) {
        unlink(path);
        return SECRET_STORED;
    }
    const bool kept = temporary_read(path, text);
    if (!kept && !generate(text))
        return SECRET_FAILED;
    err_t err = E_OK;
    if (!kept)
        err = shoal_cluster_wait(shoal_cluster(), shoal_in_ms(READ_LIMIT_MS));
    if (!err && !has_quorum())
        err = E_NOT_DELIVERED;
    if (!err)
        err = shoal_put(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), cluster_key, text, strlen(text), SHOAL_ABSENT,
                        NULL);
    if (!err || err == E_CONFLICT)
        unlink(path);
    if (err == E_CONFLICT) /* another server was first */
        return secret_read(cluster_key, text) ? SECRET_FAILED : SECRET_STORED;
    if (err && !kept) {
        os_log_error("access: cannot store %s (%s); using a temporary one", cluster_key, os_error_text(err));
        temporary_keep(path, text);
    }
    return err ? SECRET_TEMPORARY : SECRET_STORED;
}

static bool generate_host_key(char text[SECRET_BYTES])
{
    ssh_key key = NULL;
    char *exported = NULL;
    bool made = ssh_pki_generate(SSH_KEYTYPE_ED25519, 0, &key) == SSH_OK &&
                ssh_pki_export_privkey_base64(key, NULL, NULL, NULL, &exported) == SSH_OK;
    if (made)
        strlcpy(text, exported, SECRET_BYTES);
    free(exported);
    ssh_key_free(key);
    return made;
}

enum secret_state host_key_obtain(ssh_key *key_out)
{
    char text[SECRET_BYTES];
    enum secret_state state = secret_obtain(SECRET_HOST_KEY, generate_host_key, text);
    if (state == SECRET_FAILED || ssh_pki_import_privkey_base64(text, NULL, NULL, NULL, key_out) != SSH_OK)
        return SECRET_FAILED;
    return state;
}

static void to_hex(const unsigned char bytes[DIGEST_BYTES], char text[DIGEST_TEXT_BYTES])
{
    for (size_t i = 0; i < DIGEST_BYTES; i++)
        snprintf(text + 2 * i, 3, "%02x", bytes[i]);
}

ssh_key public_key_parse(const char *line)
{
    char type[64], base64[3000];
    ssh_key key = NULL;
    if (sscanf(line, "%63s %2999s", type, base64) != 2 || strstr(type, "-cert-"))
        return NULL;
    enum ssh_keytypes_e kind = ssh_key_type_from_name(type);
    if (kind == SSH_KEYTYPE_UNKNOWN || (kind == SSH_KEYTYPE_RSA && strlen(base64) < RSA_2048_BASE64_BYTES))
        return NULL;
    return ssh_pki_import_pubkey_base64(base64, kind, &key) == SSH_OK ? key : NULL;
}

int ssh_key_size(ssh_key key); /* libssh's */

bool public_key_is_short(ssh_key key)
{
    return ssh_key_type(key) == SSH_KEYTYPE_RSA && ssh_key_size(key) < RSA_BITS_MIN;
}

bool public_key_digest(ssh_key key, char digest[DIGEST_TEXT_BYTES])
{
    unsigned char *hash;
    size_t bytes;
    if (ssh_get_publickey_hash(key, SSH_PUBLICKEY_HASH_SHA256, &hash, &bytes) != SSH_OK)
        return false;
    to_hex(hash, digest);
    ssh_clean_pubkey_hash(&hash);
    return true;
}

bool text_digest(const char *text, char digest[DIGEST_TEXT_BYTES])
{
    unsigned char hash[DIGEST_BYTES];
    if (!EVP_Digest(text, strlen(text), hash, NULL, EVP_sha256(), NULL))
        return false;
    to_hex(hash, digest);
    return true;
}

bool token_generate(char token[DIGEST_TEXT_BYTES])
{
    unsigned char bits[DIGEST_BYTES];
    if (getentropy(bits, sizeof bits))
        return false;
    to_hex(bits, token);
    return true;
}

struct identity identity_parse(const char *record)
{
    struct identity who = {.role = ROLE_NONE};
    char role[8];
    unsigned is_self_service = 0;
    if (sscanf(record, "%7s %63s %u %u %lu", role, who.name, &who.account, &is_self_service, &who.expires_s) >= 2)
        who.role = role_parse(role);
    who.is_self_service = is_self_service;
    if ((who.role == ROLE_ACCOUNT) != user_is_account(who.account))
        who.role = ROLE_NONE;
    return who;
}

bool identity_has_expired(const struct identity *who)
{
    return who->expires_s && (uint64_t)time(NULL) >= who->expires_s;
}

bool login_is_rescue(const char *login_name)
{
    const char *plus = strchr(login_name, '+');
    return strcmp(plus ? plus + 1 : login_name, "rescue") == 0;
}

bool credential_is_of_kind(const char *cluster_key, const char *kind)
{
    return strncmp(cluster_key + strlen(CREDENTIAL_PREFIX), kind, strlen(kind)) == 0;
}

static struct identity identity_stored(const char *kind, const char *digest)
{
    char cluster_key[SHOAL_KEY_MAX + 1], record[SECRET_BYTES];
    snprintf(cluster_key, sizeof cluster_key, CREDENTIAL_PREFIX "%s/%s", kind, digest);
    const err_t err = secret_read(cluster_key, record);
    return err && err != E_NOT_FOUND ? (struct identity){.role = ROLE_NONE, .read_error = err} : identity_parse(record);
}

static bool key_matches(const char *entry, const char *digest)
{
    char own[DIGEST_TEXT_BYTES];
    ssh_key key = public_key_parse(entry);
    if (!key)
        os_log_warning("access: shoal.conf: ssh_key: '%.24s' is not a supported OpenSSH public key", entry);
    bool same = key && public_key_digest(key, own) && strcmp(own, digest) == 0;
    ssh_key_free(key);
    return same;
}

bool is_configured_key(const char *digest)
{
    const char *value = getenv("ssh_key");
    char *entries = value ? strdup(value) : NULL, *rest = entries;
    bool found = false;
    while (rest && !found)
        found = key_matches(strsep(&rest, ","), digest);
    free(entries);
    return found;
}

struct identity identity_of_ssh_key(ssh_key key, const char *login_name)
{
    char digest[DIGEST_TEXT_BYTES], claim[DIGEST_TEXT_BYTES + 1 + ACCOUNT_NAME_MAX];
    if (!public_key_digest(key, digest))
        return (struct identity){.role = ROLE_NONE};
    const struct identity who = is_configured_key(digest) ? configured_admin : identity_stored("ssh", digest);
    const size_t name_bytes = strcspn(login_name, "+");
    if (who.role != ROLE_NONE || who.read_error || name_bytes > ACCOUNT_NAME_MAX)
        return who;
    snprintf(claim, sizeof claim, "%s/%.*s", digest, (int)name_bytes, login_name);
    return identity_stored("ssh", claim);
}

static bool is_configured_token(const char *digest)
{
    const char *configured = getenv("api_token_sha256");
    return configured && strcasecmp(configured, digest) == 0;
}

/* Links have keys of their own, because earlier releases would ignore their expiry. */
static const char *kind_of_token(const char *token)
{
    return strncmp(token, LINK_PREFIX, strlen(LINK_PREFIX)) == 0 ? "link" : "token";
}

struct identity identity_of_token(const char *token)
{
    char digest[DIGEST_TEXT_BYTES];
    if (!text_digest(token, digest))
        return (struct identity){.role = ROLE_NONE, .read_error = E_NO_MEMORY};
    const struct identity who =
        is_configured_token(digest) ? configured_admin : identity_stored(kind_of_token(token), digest);
    return identity_has_expired(&who) ? (struct identity){.role = ROLE_NONE} : who;
}

err_t link_revoke(const char *token)
{
    char digest[DIGEST_TEXT_BYTES], cluster_key[SHOAL_KEY_MAX + 1];
    if (!text_digest(token, digest))
        return E_NO_MEMORY;
    snprintf(cluster_key, sizeof cluster_key, CREDENTIAL_PREFIX "link/%s", digest);
    const err_t err = shoal_delete(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), cluster_key, SHOAL_ANY_REVISION);
    return err == E_NOT_FOUND ? E_OK : err;
}

bool token_is_plausible(const char *token)
{
    char digest[DIGEST_TEXT_BYTES], cluster_key[SHOAL_KEY_MAX + 1], record[SECRET_BYTES];
    if (!text_digest(token, digest))
        return false;
    snprintf(cluster_key, sizeof cluster_key, CREDENTIAL_PREFIX "%s/%s", kind_of_token(token), digest);
    return is_configured_token(digest) || cluster_get_local(shoal_cluster(), shoal_in_ms(READ_LIMIT_MS), cluster_key,
                                                            NULL, record, SHOAL_VALUE_MAX, NULL) == E_OK;
}
