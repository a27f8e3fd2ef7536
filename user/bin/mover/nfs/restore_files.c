/* Opens a task's files on NFS again, by their handles and with its owner's rights. As in /data, the task follows a
 * file that was renamed, and sees what others have written to it. */
#include <abi/roles.h>
#include <idl/special.h>

#include "nfs.h"

/* This node may have cached what the files were like before the task changed them on another. */
static void expire_attributes(uint32_t number, handle_t client)
{
    must(server_load(client, (enum saved_kind)SAVED_NET_ARRIVAL, 0, NULL, 0, HANDLE_NONE, NULL, NULL),
         "reach the client of an NFS mount");
}

static uint32_t number_of(const struct saved_net_file *saved)
{
    const struct endpoint_record *endpoint = image_find(RECORD_ENDPOINT, record_of(saved)->owner);
    if (!endpoint || endpoint->server < TO_FIRST_MOUNT)
        fail(MOVER_DAMAGED, "its image lacks the mount of a file");
    return endpoint->server - TO_FIRST_MOUNT;
}

handle_t nfs_reopen(uint32_t number, const struct saved_net_file *saved)
{
    handle_t file = HANDLE_NONE;
    const err_t err = nfs_load(number, SAVED_NET_FILE, saved, &file);
    if (err && !nfs_name(number)[0])
        fail(MOVER_CANNOT_UNDO, "an NFS mount that it used has been removed");
    if (nfs_loss_text(err))
        fail(MOVER_CANNOT_UNDO, "%s, which it had open, %s", nfs_path_text(number, saved), nfs_loss_text(err));
    if (nfs_is_silent(err))
        fail(MOVER_FAILED, "it uses " NET_DIRECTORY "/%s, whose server does not answer", nfs_name(number));
    must(err, "open a file on NFS again");
    return file;
}

void nfs_files_restore(void)
{
    nfs_each_client(expire_attributes);
    IMAGE_EACH (const struct saved_net_file, saved, RECORD_NET_FILE, ANY_OWNER)
        if (!mover.is_exact && saved->kind == FILE_REGULAR && saved->flags & OPEN_TASK_OUTPUT)
            nfs_output_copy(number_of(saved), saved);
    IMAGE_EACH (const struct saved_net_file, saved, RECORD_NET_FILE, ANY_OWNER)
        restored_set(record_of(saved)->owner, nfs_reopen(number_of(saved), saved));
}

handle_t nfs_memory_restore(uint64_t serial)
{
    IMAGE_EACH (const struct saved_net_file, saved, RECORD_NET_FILE, ANY_OWNER) {
        handle_t memory;
        if (saved->memory != serial || !(saved->flags & OPEN_READ))
            continue;
        must(file_memory(restored(record_of(saved)->owner), os_deadline_ms(ANSWER_MS), FILE_MAP_SHARED, 0, 0, &memory,
                         NULL, NULL),
             "map a file on NFS again");
        return memory;
    }
    fail(MOVER_DAMAGED, "its image lacks a file");
}

handle_t nfs_proxy_restore(const struct saved_net_proxy *saved, bool is_open, handle_t reference)
{
    const uint32_t granted = is_open ? OPEN_READ | OPEN_WRITE : saved->granted;
    handle_t proxy;
    must(special_granted_proxy(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, mover.owner, granted, saved->identity,
                               &saved->attributes, sizeof saved->attributes, reference, &proxy),
         "restore a named pipe or socket on NFS");
    return proxy;
}
