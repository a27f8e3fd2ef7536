/* --volume. This program has its caller's role, so a volume shows only what the caller could open outside. */
#define _GNU_SOURCE
#include "command.h"

#include <abi/mounts.h>
#include <abi/net_mounts.h>
#include <base/vector.h>
#include <fcntl.h>
#include <idl/images.h>
#include <os/log.h>
#include <shoal/net_mounts.h>
#include <shoal/volumes.h>
#include <sys/stat.h>

#define BINDS_VARIABLE "SHOAL_VOLUMES" /* a line for each */
#define AWAIT_US       50000u

static _Noreturn void refuse(const struct sched_volume *v, const char *path, const char *why)
{
    errx(STATUS_CANNOT_RUN, "cannot mount the volume at %s: %s: %s", v->target, path, why);
}

/* ---- the list ---- */

static const char *key_of(const struct sched_volume *v)
{
    return strcmp(v->target, MOUNT_DATA) == 0 ? "" : v->target;
}

const char *binds_add(struct binds *b, const char *text)
{
    struct sched_volume v;
    char buffer[sizeof v];
    uint32_t at = 0;
    text = shoal_net_path_of(text, buffer, sizeof buffer);
    const char *why = b->count < SCHED_VOLUMES_MAX ? sched_volume_read(text, &v) : "there are too many volumes";
    if (why)
        return why;
    while (at < b->count && strcmp(key_of(&b->list[at]), key_of(&v)) < 0)
        at++;
    if (at < b->count && strcmp(b->list[at].target, v.target) == 0)
        return "another volume has the same second path";
    if (!GROW_ARRAY(&b->list, b->count, 1, realloc))
        return "out of memory";
    memmove(b->list + at + 1, b->list + at, (b->count++ - at) * sizeof v);
    b->list[at] = v;
    return NULL;
}

/* A --volume with the same target goes first. */
void binds_inherit(struct binds *b)
{
    const char *lines = getenv(BINDS_VARIABLE);
    char *copy = strdup(lines ? lines : "");
    if (!copy)
        err(STATUS_CANNOT_RUN, "volumes");
    for (char *rest = copy; rest && *rest;)
        (void)binds_add(b, strsep(&rest, "\n"));
    free(copy);
}

bool binds_replace_data(const struct binds *b)
{
    return b->count && !key_of(b->list)[0];
}

static void export(const char *name, const char *value)
{
    bool failed;
    if (value[0])
        failed = setenv(name, value, 1);
    else
        failed = unsetenv(name);
    if (failed)
        err(STATUS_CANNOT_RUN, "%s", name);
}

bool binds_export(const struct binds *b)
{
    char folder[VOLUME_PATH_BYTES] = MOUNT_DATA, *lines = calloc(b->count + 1, sizeof *b->list + sizeof ":ro"),
         *end = lines;
    if (!lines)
        err(STATUS_CANNOT_RUN, "volumes");
    for (uint32_t i = 0; i < b->count; i++)
        end += sprintf(end, "%s:%s%s\n", b->list[i].source, b->list[i].target, b->list[i].is_read_only ? ":ro" : "");
    export(BINDS_VARIABLE, lines);
    free(lines);
    (void)shoal_root_volume(0, folder);
    const bool is_replaced = strcmp(folder, MOUNT_DATA) != 0;
    export(VOLUME_VARIABLE, is_replaced && !binds_replace_data(b) ? folder : "");
    return is_replaced;
}

/* ---- sources ---- */

/* Returns whether it is a single file. */
static bool prepare(struct sched_volume *v, const char *user)
{
    struct stat status;
    if (!v->is_read_only && stat(v->source, &status) != 0 && errno == ENOENT) {
        const int error = make_directories(v->source);
        if (error)
            refuse(v, v->source, strerror(error));
        volume_give(v->source, user);
    }
    char buffer[sizeof v->source], *resolved = realpath(v->source, NULL);
    if (!resolved || stat(resolved, &status) != 0)
        refuse(v, v->source, strerror(errno));
    const char *real = shoal_net_path_of(resolved, buffer, sizeof buffer);
    if (!sched_path_is_shared(real) || strpbrk(real, ":\n") || strlen(real) >= sizeof v->source)
        refuse(v, v->source,
               "a link leads out of " MOUNT_DATA " and " NET_DIRECTORY ", or to a path that --volume does not take");
    strcpy(v->source, real);
    free(resolved);
    return !S_ISDIR(status.st_mode);
}

/* A program that `allow` starts with fewer rights runs, and cannot open the volume. */
void binds_prepare(struct binds *b, const char *user, bool are_inherited)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (!are_inherited || access(b->list[i].source, F_OK) == 0 || errno != EACCES)
            b->is_file[i] = prepare(&b->list[i], user);
}

/* ---- targets ---- */

static int make_target(const struct sched_volume *v, bool is_file)
{
    char path[sizeof v->target];
    strcpy(path, v->target);
    if (is_file)
        *strrchr(path, '/') = 0;
    const int error = make_directories(path);
    if (error || !is_file)
        return error;
    const int fd = open(v->target, O_RDONLY | O_CREAT, 0644);
    return fd < 0 || close(fd) != 0 ? errno : 0;
}

static void attach(uint32_t number, const struct sched_volume *v, bool is_file)
{
    struct stat status;
    int error = 0;
    if (stat(v->target, &status) != 0)
        error = make_target(v, is_file);
    char *target = error ? NULL : realpath(v->target, NULL);
    if (!target || stat(target, &status) != 0) {
        if (!error)
            error = errno;
        refuse(v, v->target, strerror(error));
    }
    if (S_ISDIR(status.st_mode) == is_file)
        refuse(v, v->source,
               is_file ? "it is a file, and the image has a directory" : "it is a directory, and the image has a file");
    if (sched_volume_check_target(target))
        refuse(v, target, sched_volume_check_target(target));
    const bool is_nested = number && file_device_is_shared(status.st_dev);
    const uint32_t flags =
        (v->is_read_only ? VOLUME_READ_ONLY : 0) | (is_file ? VOLUME_FILE : 0) | (is_nested ? VOLUME_NESTED : 0);
    err_t failure = is_nested ? E_OK : images_mount_point(shoal_root(), DEADLINE_NEVER, true, target);
    if (!failure)
        failure = shoal_root_add_volume(number, v->source, target, flags);
    if (failure)
        refuse(v, target, os_error_text(failure));
    free(target);
}

/* A target below /data lies in the image's own /data, so that the cluster's gets no mount points. */
static void choose_data(const struct binds *b)
{
    bool is_images = false;
    for (uint32_t i = 0; i < b->count; i++)
        is_images |= sched_path_is_under(b->list[i].target, MOUNT_DATA);
    err_t failure = images_mount_point(shoal_root(), DEADLINE_NEVER, !is_images, MOUNT_DATA);
    if (!failure)
        failure = shoal_root_add_volume(0, is_images ? "" : MOUNT_DATA, MOUNT_DATA, 0);
    if (failure)
        refuse(b->list, MOUNT_DATA, os_error_text(failure));
}

void binds_attach(const struct binds *b, bool has_data)
{
    const uint32_t first = !binds_replace_data(b);
    if (b->count && first && !has_data)
        choose_data(b);
    for (uint32_t i = 0; i < b->count; i++)
        attach(first + i, &b->list[i], b->is_file[i]);
}

void binds_await(const struct binds *b)
{
    while (shoal_root_volume(b->count - binds_replace_data(b), (char[VOLUME_PATH_BYTES]){0}) == E_NO_ENTRY)
        usleep(AWAIT_US);
}
