/* The folders in /data for the volumes that an image declares. A task's folders depend only on its owner, its job and
 * its rank, so it finds its files again on any node.
 *
 * An image that declares /data takes all that is there for its own, and may `chown` or delete it. So its entry point
 * and default command get a folder in that place too. */
#define _GNU_SOURCE
#include "command.h"
#include "copy.h"

#include <abi/mounts.h>
#include <jobs/store.h>
#include <os/log.h>
#include <os/startup.h>
#include <shoal/mounts.h>
#include <sys/stat.h>
#include <time.h>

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

/* Adds the job's or the image's name, and the rank, to the owner's folder. Neither kind of name can contain a '+'. */
static void add_name(char path[VOLUME_PATH_BYTES], const char *kind, const char *name)
{
    const char *rank = getenv("SHOAL_RANK");
    const unsigned long number = rank ? strtoul(rank, NULL, 10) : 0;
    size_t used = strlen(path);
    used += (size_t)snprintf(path + used, VOLUME_PATH_BYTES - used, "/%s-%.64s", kind, name);
    if (number && used < VOLUME_PATH_BYTES)
        snprintf(path + used, VOLUME_PATH_BYTES - used, "+%lu", number);
}

static void choose_folder(const struct volume *v, char path[VOLUME_PATH_BYTES])
{
    static_assert(FOLDER_PATH_BYTES <= VOLUME_PATH_BYTES, "a volume's folder is in the owner's");
    const int error = folder_make(FOLDER_OF_VOLUMES, path);
    if (error)
        refuse(path, folder_error(error));
    if (v->job)
        add_name(path, "job", v->job);
    else
        add_name(path, "image", v->image);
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

/* ---- the other declared volumes ---- */

static _Noreturn void refuse_declared(const char *target, const char *path, const char *why)
{
    errx(STATUS_CANNOT_RUN, "no folder for the image's volume %s: %s: %s; give a --volume for it", target, path, why);
}

/* Two instances must not share a database by chance, so only a job's name leads to the folders of an earlier one. */
static void add_instance(const struct volume *v, char path[VOLUME_PATH_BYTES])
{
    char date[sizeof "YYYYMMDD-HHMMSS"], name[64];
    const char *id = getenv("SHOAL_JOB");
    if (v->is_of_task && (v->job || id)) {
        add_name(path, "job", v->job ? v->job : id);
    } else {
        strftime(date, sizeof date, "%Y%m%d-%H%M%S", gmtime(&(time_t){time(NULL)}));
        snprintf(name, sizeof name, "%s-%u.%d", date, PROCESS_ID_NODE(os_startup()->process_id), (int)getpid());
        add_name(path, "run", name);
    }
    strlcat(path, "+volumes", VOLUME_PATH_BYTES);
}

/* As in Docker, a new volume begins with what the image has there. It gets its name only once it is complete. */
static void fill(const struct volume *v, const char *source, const char *target)
{
    static struct copy c;
    struct stat status;
    if (stat(source, &status) == 0)
        return;
    if (errno != ENOENT)
        refuse_declared(target, source, strerror(errno));
    char *in_image = realpath(target, NULL);
    if (!in_image) /* it is created empty, like the folder of a --volume */
        return;
    c = (struct copy){.keeps_owners = own_user() == OWNER_ADMIN};
    strlcpy(c.from, in_image, sizeof c.from);
    free(in_image);
    snprintf(c.to, sizeof c.to, "%s+incomplete", source);
    copy_fail(&c, c.to, store_remove_tree(c.to));
    if (!c.error)
        copy_tree(&c);
    if (!c.error && stat(c.from, &status) == 0 && !status.st_uid)
        volume_give(c.to, v->user);
    if (!c.error && rename(c.to, source) != 0)
        copy_fail(&c, source, errno);
    if (c.error)
        refuse_declared(target, c.failed, strerror(c.error));
}

/* A link can lead to a place that has its own files, such as /run. */
static bool can_be_volume(const char *target)
{
    char *real = realpath(target, NULL);
    const bool can = !real || (!image_path_is_temporary(real) && !sched_volume_check_target(real));
    free(real);
    return can;
}

void volumes_add_declared(const struct volume *v, const struct image_settings *settings, struct binds *b)
{
    char folder[VOLUME_PATH_BYTES] = "", text[2 * COPY_PATH_BYTES];
    for (const char *target = NULL;;) {
        target = image_next_own_volume(settings, b->list, b->count, target);
        if (!target)
            return;
        if (!can_be_volume(target))
            continue;
        if (!folder[0]) {
            const int error = (v->is_joined ? folder_name : folder_make)(FOLDER_OF_VOLUMES, folder);
            if (error)
                refuse_declared(target, folder, folder_error(error));
            add_instance(v, folder);
        }
        snprintf(text, sizeof text, "%s%s:%s", folder, target, target);
        const char *why = binds_add(b, text);
        if (why)
            refuse_declared(target, folder, why);
        if (v->is_joined)
            continue;
        *strchr(text, ':') = 0;
        fill(v, text, target);
        if (!v->is_quiet)
            warnx("%s declares %s as a volume, and gets %s there", v->image, target, text);
    }
}
