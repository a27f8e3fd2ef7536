#include <abi/roles.h>
#include <base/try.h>
#include <cli/home.h>
#include <errno.h>
#include <sys/stat.h>

/* Anybody can take a name in /data. */
static int make_admins_directory(const char *path, mode_t mode)
{
    struct stat status;
    if (lstat(path, &status) == 0)
        return status.st_uid == OWNER_ADMIN ? 0 : EPERM;
    if (errno != ENOENT)
        return errno;
    if (mkdir(path, mode) == 0)
        return chmod(path, mode) == 0 ? 0 : errno;
    if (errno != EEXIST || lstat(path, &status) != 0)
        return errno;
    return status.st_uid == OWNER_ADMIN ? 0 : EPERM;
}

int admin_home_make(void)
{
    TRY(make_admins_directory(ACCOUNT_HOMES, 0755));
    return make_admins_directory(ADMIN_HOME, 0700);
}
