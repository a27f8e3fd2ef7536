/* An account is two cluster keys and a home directory. Its id is never given to another name, because files keep it.
 * Each step can be repeated, and the credential is stored last. */
#include "accounts.h"
#include "credentials.h"

#include <control/cluster.h>
#include <err.h>
#include <errno.h>
#include <idl/cluster.h>
#include <shoal/txn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ACCOUNTS_LEVEL 4u
#define NEXT_ID_KEY    ".shoal/accounts/next"

static void check(err_t error)
{
    char text[CONTROL_TEXT_BYTES];
    if (error)
        errx(1, "cannot create the account: %s", control_error_text(shoal_cluster(), error, text));
}

/* 0 for both if the key is absent. */
static uint32_t read_number(const char *key, uint64_t *revision_out)
{
    char digits[16] = "";
    uint32_t bytes;
    err_t error = cluster_get(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), key, revision_out, digits,
                              sizeof digits - 1, &bytes);
    if (error == E_NOT_FOUND)
        return *revision_out = 0;
    check(error);
    return (uint32_t)strtoul(digits, NULL, 10);
}

static void put_number(struct shoal_txn *txn, const char *key, uint32_t number)
{
    char digits[16];
    shoal_txn_put(txn, SHOAL_THEN, key, digits, (size_t)snprintf(digits, sizeof digits, "%u", number));
}

/* Does nothing if another account is created at the same time. */
static void try_create(const char *name, const char *id_key)
{
    char name_key[sizeof ACCOUNT_NAME_KEYS + 16];
    struct shoal_txn txn;
    uint64_t revision;
    bool created;
    uint32_t id = read_number(NEXT_ID_KEY, &revision);
    id = revision ? id : OWNER_ACCOUNT_FIRST;
    if (!user_is_account(id))
        errx(1, "a cluster has at most %u accounts", OWNER_ACCOUNT_LAST - OWNER_ACCOUNT_FIRST + 1);
    snprintf(name_key, sizeof name_key, ACCOUNT_NAME_KEYS "%u", id);
    shoal_txn_begin(&txn);
    if (revision)
        shoal_txn_if_revision(&txn, NEXT_ID_KEY, revision);
    else
        shoal_txn_if_absent(&txn, NEXT_ID_KEY);
    shoal_txn_if_absent(&txn, id_key);
    put_number(&txn, NEXT_ID_KEY, id + 1);
    put_number(&txn, id_key, id);
    shoal_txn_put(&txn, SHOAL_THEN, name_key, name, strlen(name));
    check(shoal_txn_commit(&txn, shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), &created, NULL));
}

/* Anybody can create a name in /data, and the owner of a directory can replace what is in it. */
static void make_directory(const char *path, mode_t mode, uid_t owner)
{
    struct stat status;
    if ((mkdir(path, mode) != 0 && errno != EEXIST) || lstat(path, &status) != 0)
        err(1, "cannot create %s", path);
    if (!S_ISDIR(status.st_mode) || (status.st_uid != OWNER_ADMIN && status.st_uid != owner))
        errx(1, "%s exists and is not an admin's directory; move it away first", path);
    if (status.st_uid != owner && chown(path, owner, owner) != 0)
        err(1, "cannot give %s to the account", path);
}

uint32_t account_obtain(const char *name)
{
    static struct control_versions versions;
    char id_key[sizeof ACCOUNT_ID_KEYS + ACCOUNT_NAME_MAX], home[sizeof ACCOUNT_HOMES + 1 + ACCOUNT_NAME_MAX];
    uint64_t revision;
    uint32_t id;
    if (name[0] == '.' || !name[strspn(name, "0123456789")] || strcmp(name, "root") == 0 ||
        role_parse(name) == ROLE_ADMIN || role_parse(name) == ROLE_USER)
        errx(2, "an account's name cannot be root, admin, user or a number, or begin with a dot");
    check(control_versions_read(shoal_cluster(), &versions));
    if (versions.level < ACCOUNTS_LEVEL)
        errx(1, "accounts need format level %u; run `upgrade finalize` first", ACCOUNTS_LEVEL);
    umask(022);
    make_directory(ACCOUNT_HOMES, 0755, OWNER_ADMIN);
    snprintf(id_key, sizeof id_key, ACCOUNT_ID_KEYS "%s", name);
    while (id = read_number(id_key, &revision), !revision)
        try_create(name, id_key);
    if (!user_is_account(id))
        errx(1, "the key %s holds no account's id", id_key);
    snprintf(home, sizeof home, ACCOUNT_HOMES "/%s", name);
    make_directory(home, 0700, id);
    return id;
}
