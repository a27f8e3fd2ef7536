/* A task's handles to the clients of NFS mounts. A client's own endpoint is saved by the mount's number. An open file
 * refuses the checkpoint, because its locks and unstable writes belong to this node's client. */
#include <abi/net_mounts.h>
#include <abi/roles.h>
#include <idl/file.h>
#include <idl/net_mounts.h>
#include <os/service.h>
#include <unistd.h>

#include "mover.h"

#define NAME_MS  1000u /* the NFS server may be dead */
#define START_MS 15000u
#define PAUSE_US 10000u

static _Noreturn void refuse_open_file(const struct object *o, const char *mount)
{
    char path[FILE_NAME_PATH_MAX + 1];
    if (file_name(o->copy, os_deadline_ms(NAME_MS), NULL, NULL, path) || !path[0])
        snprintf(path, sizeof path, "a file in " NET_DIRECTORY "/%s", mount);
    refuse("uses %.80s, and an open file, mapping or working directory on NFS cannot be saved", path);
}

bool net_mount_save(const struct object *o)
{
    char name[NET_MOUNTS_IDENTIFY_NAME_MAX + 1];
    const uint64_t badge = o->info.endpoint.badge;
    uint32_t number, flags;
    if (o->info.traits & TRAIT_REMOTE ||
        net_mounts_identify(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, o->copy, &number, &flags, name))
        return false;
    if (badge && !(badge & BADGE_USER_ROLE))
        refuse_open_file(o, name);
    if (mover.journaled && !(flags & NET_MOUNT_READ_ONLY))
        refuse("has used " NET_DIRECTORY "/%s, where its changes could not be undone after a loss", name);
    IMAGE_ADD(RECORD_ENDPOINT, o->id, (&(struct endpoint_record){TO_FIRST_MOUNT + number, true, badge}));
    return true;
}

handle_t net_mount_restore(uint32_t number, uint32_t user)
{
    handle_t client = HANDLE_NONE;
    for (const uint64_t deadline = os_deadline_ms(START_MS); !client; usleep(PAUSE_US)) {
        const err_t err =
            net_mounts_attach(server_for(TO_NAMES, user), DEADLINE_NEVER, number, "", NULL, NULL, &client);
        if (err == E_NO_ENTRY || err == E_NOT_FOUND) /* the mount was removed */
            return make_ended(&(struct captured_object){.type = OBJECT_ENDPOINT});
        must(!err && !client && os_deadline_ms(0) >= deadline ? E_TIMED_OUT : err, "start the client of an NFS mount");
    }
    return client;
}
