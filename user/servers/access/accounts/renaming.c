/* Gives an account a new name. The key of the old name stays, so nobody else gets that name or its path in /data/home,
 * which running jobs and stored scripts may still use. */
#include "accounts.h"
#include "credentials/enrolment.h"

#include <errno.h>
#include <os/account_groups.h>
#include <shoal/txn.h>
#include <sys/stat.h>
#include <unistd.h>

#define HOME_BYTES (sizeof ACCOUNT_HOMES + 1 + ACCOUNT_NAME_MAX)

/* The mode is 0 if there is no such file. */
static bool read_mode(const char *path, mode_t *mode_out)
{
    struct stat status;
    const bool exists = lstat(path, &status) == 0;
    *mode_out = exists ? status.st_mode : 0;
    return exists || errno == ENOENT;
}

err_t account_move_home(struct control *c, const char *old_name, const char *name)
{
    char from[HOME_BYTES], to[HOME_BYTES];
    mode_t old, present;
    snprintf(from, sizeof from, ACCOUNT_HOMES "/%s", old_name);
    snprintf(to, sizeof to, ACCOUNT_HOMES "/%s", name);
    bool is_done = read_mode(from, &old) && read_mode(to, &present);
    if (is_done && S_ISDIR(old)) {
        if (present && !S_ISLNK(present)) /* a link is left from an earlier name */
            return control_fail(c, E_CONFLICT, "%s exists; move it away first", to);
        is_done = (!present || unlink(to) == 0) && rename(from, to) == 0;
    }
    if (is_done && !S_ISLNK(old))
        is_done = symlink(name, from) == 0;
    if (is_done)
        return E_OK;
    return control_fail(c, E_IO, "cannot move %s to %s: %s", from, to, strerror(errno));
}

err_t account_rename(struct control *c, uint32_t id, const char *old_name, const char *name)
{
    char name_key[sizeof ACCOUNT_NAME_KEYS + 10], id_key[sizeof ACCOUNT_ID_KEYS + ACCOUNT_NAME_MAX];
    char group_key[GROUP_KEY_BYTES], holder[sizeof "4294967295"] = "";
    struct shoal_txn txn;
    bool is_done = false;
    snprintf(name_key, sizeof name_key, ACCOUNT_NAME_KEYS "%u", id);
    snprintf(id_key, sizeof id_key, ACCOUNT_ID_KEYS "%s", name);
    snprintf(group_key, sizeof group_key, GROUP_ID_KEYS "%s", name);
    const char *digits = name_key + strlen(ACCOUNT_NAME_KEYS);
    err_t err = shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), id_key, holder, sizeof holder - 1, NULL, NULL);
    if (err && err != E_NOT_FOUND)
        return enrolment_result(c, err);
    shoal_txn_begin(&txn);
    if (strcmp(holder, digits) != 0) /* else it returns to an earlier name */
        shoal_txn_if_absent(&txn, id_key);
    shoal_txn_if_absent(&txn, group_key);
    shoal_txn_if_value(&txn, name_key, old_name, strlen(old_name));
    shoal_txn_put(&txn, SHOAL_THEN, id_key, digits, strlen(digits));
    shoal_txn_put(&txn, SHOAL_THEN, name_key, name, strlen(name));
    err = shoal_txn_commit(&txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &is_done, NULL);
    if (err || is_done)
        return enrolment_result(c, err);
    return control_fail(c, E_CONFLICT, "the name was taken meanwhile");
}
