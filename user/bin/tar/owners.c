/* Translates between the names and the ids of owners. Each account has a group with its name and id, so the table of
 * groups serves for both. A lookup asks the cluster, so the last answer is kept. */
#include "tar_command.h"

#include <abi/roles.h>
#include <grp.h>
#include <os/account_groups.h>

#define USTAR_NAME_BYTES 31 /* a header may have only the start of a name */

struct answer {
    bool is_valid;
    uid_t id, id_here;
    char name[ACCOUNT_NAME_MAX + 1];
};

static const char *name_of(struct answer *last, uid_t id)
{
    if (last->is_valid && last->id == id)
        return last->name;
    const struct group *account = getgrgid(id);
    *last = (struct answer){.is_valid = true, .id = id};
    if (account)
        snprintf(last->name, sizeof last->name, "%s", account->gr_name);
    else
        snprintf(last->name, sizeof last->name, "%u", (unsigned)id);
    return last->name;
}

void owner_add_names(struct archive_entry *entry)
{
    static struct answer user, group;
    archive_entry_copy_uname(entry, name_of(&user, (uid_t)archive_entry_uid(entry)));
    archive_entry_copy_gname(entry, name_of(&group, (uid_t)archive_entry_gid(entry)));
}

/* No file goes to an account that only has the id of the file's owner. */
static uid_t look_up(const char *path, const char *name, uid_t id, bool is_group)
{
    const struct group *account = getgrnam(name);
    const bool is_known = account && (is_group || !id_is_group(account->gr_gid));
    const uid_t by_name = is_known ? account->gr_gid : id;
    account = user_is_account(id) || id_is_group(id) ? getgrgid(id) : NULL;
    if (account && strlen(name) == USTAR_NAME_BYTES && strncmp(account->gr_name, name, USTAR_NAME_BYTES) == 0)
        return id;
    if (is_known || !account)
        return by_name;
    warnx("%s: %s is no account here, and %s has the id %u; using root", path, name, account->gr_name, (unsigned)id);
    return 0;
}

static uid_t id_here(struct answer *last, const char *path, const char *name, la_int64_t stored, bool is_group)
{
    const uid_t id = (uid_t)stored;
    if (stored < INT32_MIN || stored > UINT32_MAX) { /* some systems call nobody -2 */
        complain("%s: the id %lld is out of range; using root", path, (long long)stored);
        return 0;
    }
    if (settings.numeric_owner || !name || !*name)
        return id;
    if (!last->is_valid || last->id != id || strcmp(last->name, name) != 0) {
        *last = (struct answer){.id = id, .id_here = look_up(path, name, id, is_group)};
        last->is_valid = snprintf(last->name, sizeof last->name, "%s", name) < (int)sizeof last->name;
    }
    return last->id_here;
}

void owner_find(struct archive_entry *entry, uid_t *user_out, gid_t *group_out)
{
    static struct answer user, group;
    const char *path = archive_entry_pathname(entry);
    *user_out = id_here(&user, path, archive_entry_uname(entry), archive_entry_uid(entry), false);
    *group_out = id_here(&group, path, archive_entry_gname(entry), archive_entry_gid(entry), true);
}
