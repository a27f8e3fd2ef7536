/* The private folders in /data that have an owner's volumes, and the files that the owner's tasks have left. */
#include "command.h"

#include <abi/info.h>
#include <abi/mounts.h>
#include <base/try.h>
#include <cli/home.h>
#include <os/owners.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <pwd.h>
#include <sys/stat.h>

static const struct {
    const char *in_home, *admins, *user_roles;
} places[] = {
    [FOLDER_OF_VOLUMES] = {"volumes", MOUNT_DATA "/volumes", MOUNT_DATA "/user-volumes"},
    [FOLDER_OF_RESULTS] = {"job-results", ADMIN_HOME "/job-results", MOUNT_DATA "/user-job-results"},
};

uint32_t own_user(void)
{
    struct handle_info role = {0};
    (void)os_handle_info(os_startup_handle(STARTUP_CONTROL), &role);
    return badge_user(role.badge);
}

int folder_name(enum owners_folder kind, char path_out[FOLDER_PATH_BYTES])
{
    const uint32_t user = own_user();
    if (!user_is_account(user)) {
        strcpy(path_out, user == OWNER_ADMIN ? places[kind].admins : places[kind].user_roles);
        return 0;
    }
    const struct passwd *account = getpwuid(user);
    snprintf(path_out, FOLDER_PATH_BYTES, ACCOUNT_HOMES "/%s/%s", account ? account->pw_name : "?",
             places[kind].in_home);
    return account ? 0 : EIO;
}

/* Anybody can take a name in /data. */
int folder_make(enum owners_folder kind, char path_out[FOLDER_PATH_BYTES])
{
    struct stat status;
    TRY(folder_name(kind, path_out));
    if (sched_path_is_under(path_out, ADMIN_HOME))
        TRY(admin_home_make());
    if ((mkdir(path_out, 0700) != 0 && errno != EEXIST) || lstat(path_out, &status) != 0)
        return errno;
    return owners_distrust(own_user(), status.st_uid) ? EPERM : 0;
}

const char *folder_error(int error)
{
    return error == EPERM ? "it belongs to another user" : strerror(error);
}
