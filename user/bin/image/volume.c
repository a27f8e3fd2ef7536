/* An image that declares /data as a volume takes all that is there for its own, and may `chown` or delete it. So its
 * entry point and default command get a folder of the cluster's /data in that place. The folder depends only on the
 * owner, a name and the rank, so a task finds its files again on any node. */
#define _GNU_SOURCE
#include "command.h"

#include <abi/info.h>
#include <abi/mounts.h>
#include <os/log.h>
#include <os/owners.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <pwd.h>
#include <shoal/mounts.h>
#include <sys/stat.h>

#define ADMINS_VOLUMES MOUNT_DATA "/volumes"
#define USERS_VOLUMES  MOUNT_DATA "/user-volumes"

static uint32_t own_user(void)
{
    struct handle_info role = {0};
    (void)os_handle_info(os_startup_handle(STARTUP_CONTROL), &role);
    return badge_user(role.badge);
}

static _Noreturn void refuse(const char *folder, const char *why)
{
    errx(STATUS_CANNOT_RUN, "no folder for the image's volume: %s: %s; --env " VOLUME_VARIABLE "=PATH names another",
         folder, why);
}

/* False: it exists. */
static bool make_folder(const char *path, mode_t mode)
{
    const bool is_new = mkdir(path, mode) == 0;
    if (!is_new && errno != EEXIST)
        refuse(path, strerror(errno));
    return is_new;
}

/* Other roles' files already appear to be that user's. An id of an account or of the user role would give the folder
 * away. */
void volume_give(const char *folder, const char *user)
{
    const uint32_t id = user && own_user() == OWNER_ADMIN ? user_id(user) : 0;
    if (id && !user_is_account(id) && id != OWNER_USER_ROLE && chown(folder, id, (gid_t)-1) != 0)
        warn("cannot give %s to %s", folder, user);
}

/* Anybody can take a name in /data. */
static void make_owners_folder(char path[VOLUME_PATH_BYTES])
{
    struct stat status;
    const uint32_t user = own_user();
    const struct passwd *account = user_is_account(user) ? getpwuid(user) : NULL;
    if (user_is_account(user) && !account)
        refuse(ACCOUNT_HOMES, "the account's name cannot be read");
    if (account)
        snprintf(path, VOLUME_PATH_BYTES, ACCOUNT_HOMES "/%s/volumes", account->pw_name);
    else
        strcpy(path, user == OWNER_ADMIN ? ADMINS_VOLUMES : USERS_VOLUMES);
    make_folder(path, 0700);
    if (lstat(path, &status) != 0)
        refuse(path, strerror(errno));
    if (owners_distrust(user, status.st_uid))
        refuse(path, "it belongs to another user");
}

/* Neither kind of name can contain a '+'. */
static void choose_folder(const struct volume *v, char path[VOLUME_PATH_BYTES])
{
    const char *rank = getenv("SHOAL_RANK");
    const unsigned long number = rank ? strtoul(rank, NULL, 10) : 0;
    make_owners_folder(path);
    size_t used = strlen(path);
    used += (size_t)snprintf(path + used, VOLUME_PATH_BYTES - used, "/%s-%.64s", v->job ? "job" : "image",
                             v->job ? v->job : v->image);
    if (number && used < VOLUME_PATH_BYTES)
        snprintf(path + used, VOLUME_PATH_BYTES - used, "+%lu", number);
}

void volume_attach(const char *folder)
{
    const err_t failure = shoal_root_set_volume(folder);
    if (failure)
        refuse(folder, os_error_text(failure));
}

void volume_make(const struct volume *v)
{
    char chosen[VOLUME_PATH_BYTES];
    struct stat status;
    if (!v->folder)
        choose_folder(v, chosen);
    const char *path = v->folder ? v->folder : chosen;
    if (!sched_path_is_under(path, MOUNT_DATA))
        refuse(path, "it is not in " MOUNT_DATA);
    if (make_folder(path, 0755))
        volume_give(path, v->user);
    char *folder = realpath(path, NULL);
    if (!folder || stat(folder, &status) != 0)
        refuse(path, strerror(errno));
    if (!S_ISDIR(status.st_mode) || !sched_path_is_under(folder, MOUNT_DATA))
        refuse(path, "it is not a directory in " MOUNT_DATA);
    volume_attach(folder);
    if (strcmp(folder, MOUNT_DATA) != 0 && !v->is_quiet)
        warnx("%s declares " MOUNT_DATA " as a volume, and gets %s there; all of " MOUNT_DATA
              " is at " MOUNT_OUTSIDE MOUNT_DATA,
              v->image, folder);
    free(folder);
}
