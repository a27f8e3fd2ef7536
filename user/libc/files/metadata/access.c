/* access() and faccessat(). The file's server answers for the process's ids. What it would allow the role follows from
 * the attributes, by the servers' own rule in os/owners.h. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <idl/file.h>
#include <os/account_groups.h>
#include <os/owners.h>
#include <shoal/files.h>
#include <shoal/mounts.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files/paths/request_ids.h"
#include "files/paths/volumes.h"

/* A layer is private, and its files may lie in the node's name space. */
static bool role_allows(const struct file_attributes *file, int wanted)
{
    const bool is_shared = file->device == FILE_DEVICE_DATA || (file->device == FILE_DEVICE_MEMORY && !shoal_root());
    return ids_owner() == OWNER_ADMIN || !is_shared || owners_permit(ids_owner(), file, (uint32_t)wanted) ||
           (file->user != ids_owner() && group_is_granted(file->group, file->mode, (uint32_t)wanted) &&
            ids_may_be_member(file->group));
}

/* The name of a descriptor opens with the rights of that descriptor. */
static bool may_access(struct path_at path, const struct file_attributes *file, int wanted)
{
    return role_allows(file, wanted) || file_descriptor_named(path.text) >= 0 ||
           (file->user != ids_owner() && shoal_path_descriptor(path.directory, path.text) >= 0);
}

int faccessat(int directory, const char *path, int wanted, int flags)
{
    struct file_attributes file;
    if (wanted & ~(R_OK | W_OK | X_OK))
        return libc_fail(EINVAL);
    const uint32_t needs = NEEDS_ACCESS | (uint32_t)wanted | (flags & AT_EACCESS ? 0 : NEEDS_REAL_IDS);
    if (attributes_at(directory, path, flags & ~AT_EACCESS, needs, &file))
        return -1;
    if (!wanted)
        return 0;
    const struct path_at at = {directory, path, flags & AT_SYMLINK_NOFOLLOW ? FINAL_LINK : FINAL_TARGET};
    if ((wanted & X_OK && file.kind != FILE_DIRECTORY && !(file.mode & 0111)) ||
        (wanted & W_OK && file.device == FILE_DEVICE_PROC && !(file.mode & S_IWUSR)) || !may_access(at, &file, wanted))
        return libc_fail(EACCES);
    if (wanted & W_OK && file_device_is_shared(file.device) && volumes_forbid_changes(at))
        return libc_fail(EROFS);
    return wanted & W_OK && file.device == FILE_DEVICE_BUNDLE ? libc_fail(EROFS) : 0;
}

int access(const char *path, int wanted)
{
    return faccessat(AT_FDCWD, path, wanted, 0);
}
