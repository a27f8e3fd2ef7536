#include "accounts.h"
#include "../shoal.h"

#include <dirent.h>
#include <errno.h>
#include <os/account.h>
#include <os/account_site.h>
#include <shoal/keys.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static bool lacks_home[OWNER_ACCOUNT_LAST - OWNER_ACCOUNT_FIRST + 1], any_lacks_home;
static char message[512];

static uint32_t owner_of_home(const char *name, size_t bytes)
{
    char path[sizeof ACCOUNT_HOMES + 256];
    struct stat status;
    snprintf(path, sizeof path, ACCOUNT_HOMES "/%.*s", (int)bytes, name);
    return stat(path, &status) == 0 ? status.st_uid : OWNER_ADMIN;
}

/* Accounts and groups share their names. `value` NULL: the name must be free under that prefix. */
static const char *check_name(const char *prefix, const char *name, const void *value, size_t bytes)
{
    char key[SHOAL_KEY_MAX + 1], here[ACCOUNT_NAME_MAX + 1] = "";
    snprintf(key, sizeof key, "%s%s", prefix, name);
    const err_t err = shoal_get(shoal_cluster(), soon(), key, here, sizeof here - 1, NULL, NULL);
    if (err)
        return err == E_NOT_FOUND ? NULL : words_for(err);
    if (value && strlen(here) == bytes && memcmp(here, value, bytes) == 0)
        return NULL;
    snprintf(message, sizeof message,
             "%s is another group or account here than in the backup. Restore into a cluster without that name", name);
    return message;
}

static const char *check_groups(const char *key, const void *value, size_t bytes)
{
    if (strncmp(key, ACCOUNT_ID_KEYS, strlen(ACCOUNT_ID_KEYS)) == 0)
        return check_name(GROUP_ID_KEYS, key + strlen(ACCOUNT_ID_KEYS), NULL, 0);
    if (strncmp(key, GROUP_ID_KEYS, strlen(GROUP_ID_KEYS)) != 0)
        return NULL;
    const char *name = key + strlen(GROUP_ID_KEYS), *error = check_name(ACCOUNT_ID_KEYS, name, NULL, 0);
    if (error)
        return error;
    return check_name(GROUP_ID_KEYS, name, value, bytes);
}

/* Each of these values begins with an id. If one were overwritten, two accounts or groups could share a site id. */
static const char *check_site_id(const char *key, const void *value, size_t bytes)
{
    char here[SITE_RECORD_BYTES] = "", there[SITE_RECORD_BYTES];
    const err_t err = shoal_get(shoal_cluster(), soon(), key, here, sizeof here - 1, NULL, NULL);
    if (err)
        return err == E_NOT_FOUND ? NULL : words_for(err);
    snprintf(there, sizeof there, "%.*s", (int)bytes, (const char *)value);
    if (strtoul(here, NULL, 10) == strtoul(there, NULL, 10))
        return NULL;
    snprintf(message, sizeof message,
             "the backup has other site ids than this cluster, in the key %s. Run `access site clear` for those that "
             "have changed",
             key);
    return message;
}

const char *accounts_check_key(void *context, const char *key, const void *value, size_t bytes)
{
    char here[ACCOUNT_NAME_MAX + 1] = "";
    if (strncmp(key, SITE_KEYS, strlen(SITE_KEYS)) == 0)
        return check_site_id(key, value, bytes);
    const char *conflict = check_groups(key, value, bytes);
    if (conflict)
        return conflict;
    const bool is_name = strncmp(key, ACCOUNT_NAME_KEYS, strlen(ACCOUNT_NAME_KEYS)) == 0;
    if (!is_name && strncmp(key, ACCOUNT_ID_KEYS, strlen(ACCOUNT_ID_KEYS)) != 0)
        return NULL;
    const char *subject = strrchr(key, '/') + 1;
    const err_t err = shoal_get(shoal_cluster(), soon(), key, here, sizeof here - 1, NULL, NULL);
    if (err && err != E_NOT_FOUND)
        return words_for(err);
    if (!err && (strlen(here) != bytes || memcmp(here, value, bytes) != 0)) {
        snprintf(message, sizeof message,
                 "the account %s is %.*s in the backup, and %s here. Restore into a cluster without accounts", subject,
                 (int)bytes, (const char *)value, here);
        return message;
    }
    const uint32_t id = is_name ? (uint32_t)strtoul(subject, NULL, 10) : 0;
    if (err && user_is_account(id) && owner_of_home(value, bytes) != id)
        any_lacks_home = lacks_home[id - OWNER_ACCOUNT_FIRST] = true;
    return NULL;
}

const char *accounts_check_homes(void)
{
    DIR *homes = any_lacks_home ? opendir(ACCOUNT_HOMES) : NULL;
    if (!homes)
        return !any_lacks_home || errno == ENOENT ? NULL : "cannot read " ACCOUNT_HOMES "; see `fs status`";
    message[0] = 0;
    while (!message[0]) {
        const struct dirent *entry = readdir(homes);
        if (!entry)
            break;
        const uint32_t id = owner_of_home(entry->d_name, strlen(entry->d_name));
        if (user_is_account(id) && lacks_home[id - OWNER_ACCOUNT_FIRST])
            snprintf(message, sizeof message,
                     "the id %u owns " ACCOUNT_HOMES "/%s, but is another account's in the backup. Give its files to "
                     "root first, or move that directory away if they are that account's",
                     id, entry->d_name);
    }
    closedir(homes);
    return message[0] ? message : NULL;
}
