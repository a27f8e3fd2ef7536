/* The user and group databases: root, the cluster's accounts, each with a group of its own, and their groups. Authority
 * comes from handles, not from user ids, so a process of the user role is root too. */
#include <abi/info.h>
#include <grp.h>
#include <os/account.h>
#include <os/account_site.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "files/files.h"

#define HOME_BYTES (ACCOUNT_HOME_BYTES + ACCOUNT_NAME_MAX + 1)
#define NO_USER    ((uid_t) - 1)

static char *no_members[] = {NULL};
static struct passwd root_user = {.pw_name = "root",
                                  .pw_passwd = "*",
                                  .pw_comment = "",
                                  .pw_gecos = "root",
                                  .pw_dir = ROLES_HOME,
                                  .pw_shell = "/bin/sh"};
static struct group root_group = {.gr_name = "root", .gr_passwd = "*", .gr_mem = no_members};
static bool user_listed, group_listed;

static uid_t id_of(const char *name)
{
    uint32_t account;
    if (strcmp(name, root_user.pw_name) == 0)
        return 0;
    return os_account_id(os_startup_handle(STARTUP_CLUSTER), name, &account) ? NO_USER : account;
}

/* The user role has the id 0 too. */
static bool is_admin(void)
{
    struct handle_info role = {0};
    (void)os_handle_info(os_startup_handle(STARTUP_CONTROL), &role);
    return badge_user(role.badge) == OWNER_ADMIN;
}

/* The buffer gets an account's home and its name. */
int getpwuid_r(uid_t user, struct passwd *entry, char *buffer, size_t room, struct passwd **result)
{
    char name[ACCOUNT_NAME_MAX + 1] = UNMAPPED_NAME, home[ACCOUNT_HOME_BYTES] = "/";
    *entry = root_user;
    *result = user == 0 ? entry : NULL;
    if (user == 0 && is_admin())
        entry->pw_dir = ADMIN_HOME;
    if (user != OWNER_UNMAPPED) {
        if (user == 0 || os_account_name(os_startup_handle(STARTUP_CLUSTER), user, name))
            return 0;
        os_account_home(os_startup_handle(STARTUP_CLUSTER), user, name, home);
    }
    const size_t home_bytes = strlen(home) + 1;
    if (home_bytes + strlen(name) >= room)
        return ERANGE;
    entry->pw_uid = entry->pw_gid = user;
    entry->pw_dir = strcpy(buffer, home);
    entry->pw_name = entry->pw_gecos = strcpy(buffer + home_bytes, name);
    *result = entry;
    return 0;
}

int getpwnam_r(const char *name, struct passwd *entry, char *buffer, size_t room, struct passwd **result)
{
    return getpwuid_r(id_of(name), entry, buffer, room, result);
}

struct passwd *getpwuid(uid_t user)
{
    static struct passwd entry;
    static char buffer[HOME_BYTES];
    struct passwd *result;
    getpwuid_r(user, &entry, buffer, sizeof buffer, &result);
    return result;
}

struct passwd *getpwnam(const char *name)
{
    return getpwuid(id_of(name));
}

struct passwd *getpwent(void)
{
    struct passwd *next = user_listed ? NULL : &root_user;
    user_listed = true;
    return next;
}

void setpwent(void)
{
    user_listed = false;
}

void endpwent(void)
{
    setpwent();
}

static gid_t group_id_of(const char *name)
{
    uint32_t group;
    const gid_t of_user = id_of(name);
    return of_user != NO_USER || os_group_id(os_startup_handle(STARTUP_CLUSTER), name, &group) ? of_user : group;
}

/* It lists no members, since that would need a quorum. */
static int describe_group(gid_t group, struct group *entry, char *buffer, size_t room, struct group **result)
{
    char name[ACCOUNT_NAME_MAX + 1];
    *result = NULL;
    if (os_group_name(os_startup_handle(STARTUP_CLUSTER), group, name))
        return 0;
    if (strlcpy(buffer, name, room) >= room)
        return ERANGE;
    *entry = (struct group){.gr_name = buffer, .gr_passwd = "*", .gr_gid = group, .gr_mem = no_members};
    *result = entry;
    return 0;
}

int getgrgid_r(gid_t group, struct group *entry, char *buffer, size_t room, struct group **result)
{
    struct passwd user, *found;
    if (id_is_group(group))
        return describe_group(group, entry, buffer, room, result);
    int error = getpwuid_r(group, &user, buffer, room, &found);
    *entry = (struct group){.gr_name = user.pw_name, .gr_passwd = "*", .gr_gid = user.pw_gid, .gr_mem = no_members};
    *result = found ? entry : NULL;
    return error;
}

int getgrnam_r(const char *name, struct group *entry, char *buffer, size_t room, struct group **result)
{
    return getgrgid_r(group_id_of(name), entry, buffer, room, result);
}

struct group *getgrgid(gid_t group)
{
    static struct group entry;
    static char buffer[HOME_BYTES];
    struct group *result;
    getgrgid_r(group, &entry, buffer, sizeof buffer, &result);
    return result;
}

struct group *getgrnam(const char *name)
{
    return getgrgid(group_id_of(name));
}

struct group *getgrent(void)
{
    struct group *next = group_listed ? NULL : &root_group;
    group_listed = true;
    return next;
}

void setgrent(void)
{
    group_listed = false;
}

void endgrent(void)
{
    setgrent();
}

char *getlogin(void)
{
    const struct passwd *user = getpwuid(getuid());
    return user ? user->pw_name : NULL;
}

int getlogin_r(char *name, size_t room)
{
    char buffer[HOME_BYTES];
    struct passwd entry, *user;
    getpwuid_r(getuid(), &entry, buffer, sizeof buffer, &user);
    if (!user)
        return ENOENT;
    return strlcpy(name, user->pw_name, room) < room ? 0 : ERANGE;
}

int getgrouplist(const char *user, gid_t group, gid_t *groups, int *count)
{
    struct group_list list;
    int room = *count;
    (void)os_groups_of(os_startup_handle(STARTUP_CLUSTER), id_of(user), &list);
    *count = 1;
    if (room >= 1)
        groups[0] = group;
    for (uint32_t i = 0; i < list.count; i++)
        if (list.ids[i] != group && ++*count <= room)
            groups[*count - 1] = list.ids[i];
    return *count <= room ? *count : -1;
}
