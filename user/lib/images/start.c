#include <images/start.h>

#include <abi/file.h>
#include <base/try.h>
#include <errno.h>
#include <idl/images.h>
#include <idl/names.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <stdlib.h>
#include <string.h>

#define OWN_WORDS_MAX 18u /* with the final NULL */
#define HOLD_TRIES    5u

static const char *next_item(const struct sched_spec *spec, char tag, const char *item)
{
    return spec ? sched_item_next(spec, tag, item) : NULL;
}

/* Options of `image run`; each may be NULL. */
struct run_options {
    const char *directory, *job, *check, *task;
    bool joins, keeps_volumes;
    bool is_rank; /* of an MPI job; it is no option */
};

static const char **add_option(const char **at, const char *name, const char *value)
{
    if (!value)
        return at;
    at[0] = name;
    at[1] = value;
    return at + 2;
}

static char **make_command(const char *hash, enum image_start start, const struct sched_spec *spec,
                           struct run_options options, char *const *words)
{
    size_t count = 0;
    while (words[count])
        count++;
    size_t capacity = count + OWN_WORDS_MAX;
    for (const char *item = next_item(spec, 0, NULL); item; item = next_item(spec, 0, item))
        capacity += sched_item_tag(item) == SCHED_FILE ? 0 : 2;
    const char **command = calloc(capacity, sizeof *command), **at = command;
    if (!command)
        return NULL;
    if (options.is_rank)
        *at++ = RANK_PROGRAM;
    if (!hash) {
        memcpy(at, words, count * sizeof *at);
        return (char **)command;
    }
    *at++ = IMAGE_PROGRAM;
    *at++ = "run";
    if (start != IMAGE_FRESH)
        *at++ = start == IMAGE_INHERITED ? "--inherit" : "--entrypoint=";
    for (const char *variable = NULL;;) {
        variable = next_item(spec, SCHED_ENV, variable);
        if (!variable)
            break;
        at = add_option(at, "--env", variable);
    }
    for (const char *volume = NULL;;) {
        volume = next_item(spec, SCHED_VOLUME, volume);
        if (!volume)
            break;
        at = add_option(at, "--volume", volume);
    }
    if (options.joins)
        *at++ = "--join";
    if (options.keeps_volumes)
        *at++ = "--keep-volumes";
    at = add_option(at, "--task", options.task);
    at = add_option(at, "--directory", options.directory);
    at = add_option(at, "--job", options.job);
    at = add_option(at, "--check", options.check);
    *at++ = hash;
    *at++ = "--";
    memcpy(at, words, count * sizeof *at);
    return (char **)command;
}

char **image_command(const char *hash, enum image_start start, const struct sched_spec *spec, char *const *words)
{
    const char *directory = spec ? sched_item_next(spec, SCHED_GIVEN_DIRECTORY, NULL) : NULL;
    return make_command(hash, start, spec, (struct run_options){.directory = directory}, words);
}

/* An image without a name is the one that the submitter ran in. */
char **image_task_command(const struct sched_spec *spec, const char *scratch, bool is_check, const char *directory,
                          char *const *words)
{
    const char *item = sched_item_next(spec, SCHED_IMAGE, NULL);
    const bool is_named = item && item[IMAGE_HASH_CHARS];
    const bool has_words = sched_item_next(spec, SCHED_ARG, NULL) || sched_item_next(spec, SCHED_FILE_ARG, NULL);
    struct run_options options = {.directory = sched_item_next(spec, SCHED_GIVEN_DIRECTORY, NULL) ? directory : NULL,
                                  .job = spec->named ? sched_item_next(spec, SCHED_NAME, NULL) : NULL,
                                  .is_rank = spec->mpi && !spec->allocation && !is_check,
                                  .task = is_check ? NULL : scratch,
                                  .joins = is_check,
                                  .keeps_volumes = spec->from_image & SCHED_VOLUMES_FROM_IMAGE};
    if (is_check && is_named)
        options.check = has_words ? IMAGE_OF_WORDS : IMAGE_OF_DEFAULT;
    return make_command(item, is_named && !is_check ? IMAGE_FRESH : IMAGE_NO_ENTRY_POINT, spec, options, words);
}

char **image_holder_command(const struct sched_spec *spec, const char *scratch, const char *directory,
                            char *const *words)
{
    const struct run_options options = {.directory = next_item(spec, SCHED_GIVEN_DIRECTORY, NULL) ? directory : NULL,
                                        .task = scratch};
    return make_command(next_item(spec, SCHED_IMAGE, NULL), IMAGE_NO_ENTRY_POINT, spec, options, words);
}

err_t image_reach_server(handle_t *service_out, handle_t *names_out)
{
    if (process_names(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, names_out))
        return E_NO_DEVICE;
    if (!names_open(*names_out, DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, "/svc/images", service_out, NULL, NULL))
        return E_OK;
    os_handle_close(*names_out);
    return E_NO_DEVICE;
}

/* A root that nobody enters. The image server pins the images of its roots. */
err_t image_mount(const char *hash, handle_t *root_out)
{
    handle_t names, service;
    err_t err = image_reach_server(&service, &names);
    if (err)
        return err;
    err = images_mount(service, DEADLINE_NEVER, hash, names, root_out);
    os_handle_close(service);
    os_handle_close(names);
    return err;
}

int image_hold(uint32_t user, const char *name, image_hash hash_out, handle_t *hold_out)
{
    for (uint32_t tries = 0, store; tries < HOLD_TRIES; tries++) {
        const int error = image_resolve(user, name, hash_out, &store);
        const bool can_mount = !error && (store == OWNER_ADMIN || user == os_account());
        err_t err = E_IO;
        if (can_mount)
            err = image_mount(hash_out, hold_out);
        if (err)
            *hold_out = HANDLE_NONE;
        if (err != E_NO_ENTRY) /* otherwise the name was replaced meanwhile */
            return error;
    }
    return ENOENT;
}

err_t image_own_store_make(uint32_t store)
{
    handle_t names, service;
    TRY(image_reach_server(&service, &names));
    err_t err;
    if (id_is_group(store))
        err = images_make_group_store(service, DEADLINE_NEVER, store, names);
    else
        err = images_make_store(service, DEADLINE_NEVER, names);
    os_handle_close(service);
    os_handle_close(names);
    return err;
}

bool image_current(image_hash hash_out)
{
    return shoal_root() && images_identity(shoal_root(), DEADLINE_NEVER, hash_out) == E_OK;
}

bool image_spec_hash(const struct sched_spec *spec, image_hash hash_out)
{
    const char *item = sched_item_next(spec, SCHED_IMAGE, NULL);
    if (item)
        strlcpy(hash_out, item, sizeof(image_hash));
    return item != NULL;
}
