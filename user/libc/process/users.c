/* The user and group databases. Shoal has one user, root; authority comes from handles, not from user ids. */
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "files/files.h"

static char *no_members[] = {NULL};
static struct passwd root_user = {
    .pw_name = "root", .pw_passwd = "*", .pw_comment = "", .pw_gecos = "root", .pw_dir = "/", .pw_shell = "/bin/sh"};
static struct group root_group = {.gr_name = "root", .gr_passwd = "*", .gr_mem = no_members};
static bool user_listed, group_listed;

struct passwd *getpwuid(uid_t user)
{
    return user == 0 ? &root_user : NULL;
}

struct passwd *getpwnam(const char *name)
{
    return strcmp(name, root_user.pw_name) == 0 ? &root_user : NULL;
}

/* The strings are constants, so the reentrant functions need none of the caller's buffer. */
int getpwuid_r(uid_t user, struct passwd *entry, char *buffer, size_t room, struct passwd **result)
{
    *entry = root_user;
    *result = user == 0 ? entry : NULL;
    return 0;
}

int getpwnam_r(const char *name, struct passwd *entry, char *buffer, size_t room, struct passwd **result)
{
    return getpwuid_r(getpwnam(name) ? 0 : (uid_t)-1, entry, buffer, room, result);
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

struct group *getgrgid(gid_t group)
{
    return group == 0 ? &root_group : NULL;
}

struct group *getgrnam(const char *name)
{
    return strcmp(name, root_group.gr_name) == 0 ? &root_group : NULL;
}

int getgrgid_r(gid_t group, struct group *entry, char *buffer, size_t room, struct group **result)
{
    *entry = root_group;
    *result = group == 0 ? entry : NULL;
    return 0;
}

int getgrnam_r(const char *name, struct group *entry, char *buffer, size_t room, struct group **result)
{
    return getgrgid_r(getgrnam(name) ? 0 : (gid_t)-1, entry, buffer, room, result);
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
    return root_user.pw_name;
}

int getlogin_r(char *name, size_t room)
{
    return strlcpy(name, getlogin(), room) < room ? 0 : ERANGE;
}

int getgroups(int room, gid_t groups[])
{
    return room < 0 ? libc_fail(EINVAL) : 0;
}

int getgrouplist(const char *user, gid_t group, gid_t *groups, int *count)
{
    int room = *count;
    *count = 1;
    if (room < 1)
        return -1;
    groups[0] = group;
    return 1;
}

/* Changing to another id fails: a program must not believe that it has dropped privileges. */
int setuid(uid_t user)
{
    return user == 0 ? 0 : libc_fail(EINVAL);
}

int seteuid(uid_t user)
{
    return setuid(user);
}

int setgid(gid_t group)
{
    return setuid(group);
}

int setegid(gid_t group)
{
    return setuid(group);
}

int setreuid(uid_t real, uid_t effective)
{
    return setuid((real == (uid_t)-1 ? 0 : real) | (effective == (uid_t)-1 ? 0 : effective));
}

int setregid(gid_t real, gid_t effective)
{
    return setreuid(real, effective);
}

int setgroups(int count, const gid_t *groups)
{
    return count == 0 || (count == 1 && groups[0] == 0) ? 0 : libc_fail(EINVAL);
}

int initgroups(const char *user, gid_t group)
{
    return setgroups(1, &group);
}

/* No program runs with another user's id. */
int issetugid(void)
{
    return 0;
}
