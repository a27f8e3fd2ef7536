/* An account is two cluster keys and a home directory. Its id is never given to another name, because files keep it.
 * Restored files can be newer than the restored keys, so /data/home also tells which ids are taken.
 * Each step can be repeated, and the credential is stored last. */
#include "accounts.h"
#include "credentials/credentials.h"
#include "credentials/enrolment.h"

#include <base/try.h>
#include <control/cluster.h>
#include <dirent.h>
#include <errno.h>
#include <idl/cluster.h>
#include <os/account.h>
#include <os/account_groups.h>
#include <shoal/txn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TAKEN_IDS ACCOUNT_HOMES "/.ids" /* has an entry for each id, which outlasts the home */

static err_t result(struct control *c, err_t err)
{
    char text[CONTROL_TEXT_BYTES];
    if (err)
        return control_fail(c, err, "cannot change the account: %s", control_error_text(c->cluster, err, text));
    return E_OK;
}

/* 0 for both if the key is absent. */
static err_t read_number(struct control *c, const char *key, uint32_t *number_out, uint64_t *revision_out)
{
    char digits[16] = "";
    uint32_t bytes;
    err_t err =
        cluster_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, revision_out, digits, sizeof digits - 1, &bytes);
    *number_out = (uint32_t)strtoul(digits, NULL, 10);
    if (err)
        *revision_out = 0;
    return result(c, err == E_NOT_FOUND ? E_OK : err);
}

static void put_number(struct shoal_txn *txn, const char *key, uint32_t number)
{
    char digits[16];
    shoal_txn_put(txn, SHOAL_THEN, key, digits, (size_t)snprintf(digits, sizeof digits, "%u", number));
}

/* Sets a bit for each id that an entry of the directory has as its name, or else as its owner. */
static err_t mark_ids(struct control *c, const char *path, bool by_name, uint8_t *taken)
{
    char child[sizeof TAKEN_IDS + 256];
    DIR *directory = opendir(path);
    int error = directory || errno == ENOENT ? 0 : errno;
    while (directory && !error) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        error = entry ? 0 : errno;
        if (!entry)
            break;
        struct stat status = {0};
        snprintf(child, sizeof child, "%s/%s", path, entry->d_name);
        if (!by_name && lstat(child, &status) != 0 && errno != ENOENT)
            error = errno;
        const uint32_t id = by_name ? (uint32_t)strtoul(entry->d_name, NULL, 10) : status.st_uid;
        if (user_is_account(id))
            taken[id / 8] |= 1u << id % 8;
    }
    if (directory)
        closedir(directory);
    if (error)
        return control_fail(c, E_IO, "cannot read %s: %s", path, strerror(error));
    return E_OK;
}

static err_t read_taken_ids(struct control *c, struct taken_ids *taken)
{
    if (taken->is_read)
        return E_OK;
    err_t err = mark_ids(c, ACCOUNT_HOMES, false, taken->bits);
    if (!err)
        err = mark_ids(c, TAKEN_IDS, true, taken->bits);
    taken->is_read = !err;
    return err;
}

/* The name is empty if no account has the id. */
static err_t read_name(struct control *c, uint32_t id, char name_out[ACCOUNT_NAME_MAX + 1])
{
    char key[sizeof ACCOUNT_NAME_KEYS + 16];
    uint64_t revision;
    uint32_t bytes;
    snprintf(key, sizeof key, ACCOUNT_NAME_KEYS "%u", id);
    const err_t err =
        cluster_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, &revision, name_out, ACCOUNT_NAME_MAX, &bytes);
    name_out[err ? 0 : bytes] = 0;
    return result(c, err == E_NOT_FOUND ? E_OK : err);
}

static err_t has_name(struct control *c, uint32_t id, bool *has_name_out)
{
    char name[ACCOUNT_NAME_MAX + 1];
    const err_t err = read_name(c, id, name);
    *has_name_out = name[0];
    return err;
}

static err_t refuse_former_name(struct control *c, const char *name, uint32_t id)
{
    char present[ACCOUNT_NAME_MAX + 1];
    const err_t err = read_name(c, id, present);
    if (!err && present[0] && strcmp(present, name) != 0)
        return control_fail(c, E_CONFLICT, "the account %s was renamed to %s", name, present);
    return err;
}

/* An account whose home was restored without its keys gets its id back. Any other advances `next`. */
static err_t choose_id(struct control *c, struct taken_ids *taken, const char *home, uint32_t *next, uint32_t *id_out)
{
    struct stat status = {0};
    bool is_taken = true;
    if (lstat(home, &status) != 0 && errno != ENOENT)
        return control_fail(c, E_IO, "cannot read %s: %s", home, strerror(errno));
    *id_out = status.st_uid;
    err_t err = read_taken_ids(c, taken);
    if (!err && user_is_account(*id_out))
        err = has_name(c, *id_out, &is_taken);
    while (!err && is_taken) {
        *id_out = (*next)++;
        if (!user_is_account(*id_out))
            return control_fail(c, E_CONFLICT, "a cluster has at most %u accounts",
                                OWNER_ACCOUNT_LAST - OWNER_ACCOUNT_FIRST + 1);
        if (!(taken->bits[*id_out / 8] >> *id_out % 8 & 1))
            err = has_name(c, *id_out, &is_taken);
    }
    return err;
}

/* Does nothing if another account is created at the same time. */
static err_t try_create(struct control *c, struct taken_ids *taken, const char *name, const char *id_key,
                        const char *home)
{
    char name_key[sizeof ACCOUNT_NAME_KEYS + 16], group_key[GROUP_KEY_BYTES];
    struct shoal_txn txn;
    uint64_t revision;
    uint32_t id = 0, next;
    bool created;
    snprintf(group_key, sizeof group_key, GROUP_ID_KEYS "%s", name);
    TRY(read_number(c, group_key, &id, &revision));
    if (revision)
        return control_fail(c, E_CONFLICT, "%s is already the name of a group", name);
    err_t err = read_number(c, ACCOUNT_NEXT_ID_KEY, &next, &revision);
    if (!revision)
        next = OWNER_ACCOUNT_FIRST;
    if (!err)
        err = choose_id(c, taken, home, &next, &id);
    if (err)
        return err;
    snprintf(name_key, sizeof name_key, ACCOUNT_NAME_KEYS "%u", id);
    shoal_txn_begin(&txn);
    if (revision)
        shoal_txn_if_revision(&txn, ACCOUNT_NEXT_ID_KEY, revision);
    else
        shoal_txn_if_absent(&txn, ACCOUNT_NEXT_ID_KEY);
    shoal_txn_if_absent(&txn, id_key);
    shoal_txn_if_absent(&txn, group_key);
    put_number(&txn, ACCOUNT_NEXT_ID_KEY, next);
    put_number(&txn, id_key, id);
    shoal_txn_put(&txn, SHOAL_THEN, name_key, name, strlen(name));
    return result(c, shoal_txn_commit(&txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &created, NULL));
}

/* Anybody can create a name in /data, and the owner of a directory can replace what is in it. */
err_t account_make_directory(struct control *c, const char *path, mode_t mode, uid_t owner)
{
    struct stat status;
    if ((mkdir(path, mode) != 0 && errno != EEXIST) || lstat(path, &status) != 0)
        return control_fail(c, E_IO, "cannot create %s: %s", path, strerror(errno));
    if (!S_ISDIR(status.st_mode) || (status.st_uid != OWNER_ADMIN && status.st_uid != owner))
        return control_fail(c, E_CONFLICT, "%s exists and is not an admin's directory; move it away first", path);
    if (status.st_uid != owner && chown(path, owner, owner) != 0)
        return control_fail(c, E_IO, "cannot give %s to the account: %s", path, strerror(errno));
    return E_OK;
}

static err_t mark_taken(struct control *c, uint32_t id)
{
    char path[sizeof TAKEN_IDS + 16];
    snprintf(path, sizeof path, TAKEN_IDS "/%u", id);
    TRY(account_make_directory(c, TAKEN_IDS, 0755, OWNER_ADMIN));
    return account_make_directory(c, path, 0755, OWNER_ADMIN);
}

bool account_name_is_reserved(const char *name)
{
    return name[0] == '.' || !name[strspn(name, "0123456789")] || strcmp(name, "root") == 0 ||
           role_parse(name) == ROLE_ADMIN || role_parse(name) == ROLE_USER;
}

static err_t may_create(struct control *c, const char *name)
{
    if (account_name_is_reserved(name))
        return control_fail(c, E_INVALID,
                            "an account's name cannot be root, admin, user or a number, or begin with a dot");
    return enrolment_require_finalized(c);
}

err_t account_find(struct control *c, const char *name, uint32_t *id_out)
{
    char key[sizeof ACCOUNT_ID_KEYS + SHOAL_KEY_MAX];
    uint64_t revision;
    *id_out = 0;
    snprintf(key, sizeof key, ACCOUNT_ID_KEYS "%s", name);
    err_t err = E_OK;
    if (strlen(name) <= ACCOUNT_NAME_MAX)
        err = read_number(c, key, id_out, &revision);
    if (!user_is_account(*id_out))
        *id_out = 0;
    if (err || !*id_out)
        return err;
    return refuse_former_name(c, name, *id_out);
}

static err_t unmark_removed(struct control *c, uint32_t id)
{
    char key[ACCOUNT_REMOVED_KEY_BYTES];
    const err_t err =
        shoal_delete(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), os_account_removed_key(id, key), SHOAL_ANY_REVISION);
    return result(c, err == E_NOT_FOUND ? E_OK : err);
}

err_t account_create(struct control *c, struct taken_ids *taken, const char *name, uint32_t *id_out)
{
    char id_key[sizeof ACCOUNT_ID_KEYS + ACCOUNT_NAME_MAX], home[sizeof ACCOUNT_HOMES + 1 + ACCOUNT_NAME_MAX];
    uint64_t revision;
    umask(022);
    err_t err = may_create(c, name);
    if (!err)
        err = account_make_directory(c, ACCOUNT_HOMES, 0755, OWNER_ADMIN);
    snprintf(id_key, sizeof id_key, ACCOUNT_ID_KEYS "%s", name);
    snprintf(home, sizeof home, ACCOUNT_HOMES "/%s", name);
    while (!err) {
        err = read_number(c, id_key, id_out, &revision);
        if (err || revision)
            break;
        err = try_create(c, taken, name, id_key, home);
    }
    if (!err && !user_is_account(*id_out))
        err = control_fail(c, E_CONFLICT, "the key %s holds no account's id", id_key);
    if (!err)
        err = refuse_former_name(c, name, *id_out);
    if (!err)
        err = mark_taken(c, *id_out);
    if (err)
        return err;
    return account_make_directory(c, home, 0700, *id_out);
}

err_t account_obtain(struct control *c, const char *name, uint32_t *id_out)
{
    TRY(account_create(c, &(struct taken_ids){0}, name, id_out));
    return unmark_removed(c, *id_out);
}
