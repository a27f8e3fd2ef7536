/* The way to the clients of NFS mounts. A checkpoint knows a client by its mount's number. */
#include <abi/roles.h>
#include <idl/inotify.h>
#include <idl/net_mounts.h>
#include <string.h>
#include <unistd.h>

#include "nfs.h"

#define START_MS       15000u
#define PAUSE_US       10000u
#define PATH_TEXT_MOST 60u /* bytes below the mount's root */

static char names[NET_MOUNTS_MAX][NET_MOUNTS_ATTACH_NAME_MAX + 1];

bool nfs_identify(handle_t handle, struct nfs_mount *mount_out)
{
    char name[NET_MOUNTS_IDENTIFY_NAME_MAX + 1];
    if (net_mounts_identify(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, handle, &mount_out->number,
                            &mount_out->flags, name))
        return false;
    strlcpy(names[mount_out->number], name, sizeof *names);
    return true;
}

bool nfs_serves(handle_t handle)
{
    return nfs_identify(handle, &(struct nfs_mount){0});
}

static handle_t attach(uint32_t number, uint32_t user)
{
    for (const uint64_t deadline = os_deadline_ms(START_MS);; usleep(PAUSE_US)) {
        char name[NET_MOUNTS_ATTACH_NAME_MAX + 1];
        handle_t client = HANDLE_NONE;
        const err_t err =
            net_mounts_attach(server_for(TO_NAMES, user), DEADLINE_NEVER, number, "", NULL, name, &client);
        if (err == E_NO_ENTRY || err == E_NOT_FOUND)
            return HANDLE_NONE;
        must(!err && !client && os_deadline_ms(0) >= deadline ? E_TIMED_OUT : err, "start the client of an NFS mount");
        strlcpy(names[number], name, sizeof *names);
        if (client)
            return client;
    }
}

handle_t nfs_client(uint32_t number, uint32_t user)
{
    static struct map known;
    if (!map_get(&known, number, user))
        map_set(&known, number, user, 1ull << 32 | attach(number, user));
    return (handle_t)map_get(&known, number, user);
}

const char *nfs_name(uint32_t number)
{
    return names[number];
}

void nfs_each_client(void (*visit)(uint32_t number, handle_t client))
{
    uint32_t numbers;
    must(net_mounts_started(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, &numbers), "list the NFS mounts");
    for (uint32_t number = 0; number < NET_MOUNTS_MAX; number++)
        if (numbers & 1u << number && nfs_client(number, OWNER_ADMIN))
            visit(number, nfs_client(number, OWNER_ADMIN));
}

handle_t nfs_client_restore(uint32_t number, uint32_t user)
{
    const handle_t client = nfs_client(number, user);
    if (client)
        return client;
    return make_ended(&(struct captured_object){.type = OBJECT_ENDPOINT});
}

static void resume_watches(uint32_t number, handle_t client)
{
    must(inotify_resume(client, os_deadline_ms(ANSWER_MS)), "restore an inotify watch");
}

void nfs_watches_resume(void)
{
    nfs_each_client(resume_watches);
}

/* Only an admin's task can have had the rights of another user. */
uint32_t nfs_user_of(const struct saved_net_file *file)
{
    return mover.owner == OWNER_ADMIN ? file->user : mover.owner;
}

err_t nfs_load(uint32_t number, enum saved_net_kind what, const struct saved_net_file *file, handle_t *file_out)
{
    const handle_t client = nfs_client(number, nfs_user_of(file));
    if (!client)
        return E_NO_ENTRY;
    return capture_load(client, os_deadline_ms(ANSWER_MS), what, 0, file, sizeof *file, mover.authority, HANDLE_NONE,
                        NULL, file_out);
}

const char *nfs_loss_text(err_t err)
{
    if (err == E_NO_ENTRY)
        return "has been removed or replaced";
    if (err == E_ACCESS || err == E_NOT_PERMITTED)
        return "is closed to its owner now";
    return NULL;
}

bool nfs_is_silent(err_t err)
{
    return err == E_TIMED_OUT || err == E_UNKNOWN || err == E_UNREACHABLE;
}

const char *nfs_path_text(uint32_t number, const struct saved_net_file *file)
{
    static char text[sizeof NET_DIRECTORY + sizeof *names + sizeof "/..." + PATH_TEXT_MOST];
    const size_t bytes = strlen(file->path);
    const char *name = names[number][0] ? names[number] : "?";
    if (bytes > PATH_TEXT_MOST)
        snprintf(text, sizeof text, NET_DIRECTORY "/%s/...%s", name, file->path + bytes - PATH_TEXT_MOST);
    else if (!bytes && file->kind != FILE_DIRECTORY)
        snprintf(text, sizeof text, "a file in " NET_DIRECTORY "/%s", name);
    else
        snprintf(text, sizeof text, NET_DIRECTORY "/%s%s", name, file->path);
    return text;
}
