/* The names that Shoal reserves in /tmp and /data, for vfs_ops.traits_of_name.
 *
 * - /tmp is the admin's home directory, where programs read start-up files, and jobs' inputs are staged in /tmp/.jobs.
 *   So its names with a dot are the admin's, except those of libc's named semaphores and shared memory.
 * - Only the admin role adds images to /data/.images, because they run with the role of whoever uses them.
 * - A file named /data/.snapshots would hide the snapshots.
 * - The job servers use /data/.jobs with the admin role, so no user owns it. Submitters may create it and its `blobs`,
 *   and add regular files there, which the job servers check against their hash. They need a path through /data. */
#pragma once

#include <vfs/vfs.h>

/* The traits of /tmp and /data. */
enum { LAYOUT_ADMINS_HOME = VFS_FIRST_OWN_TRAIT, LAYOUT_DATA_ROOT = 2 * VFS_FIRST_OWN_TRAIT };

static inline bool layout_begins_with(const struct vfs_step *step, const char *text)
{
    return step->bytes >= __builtin_strlen(text) && __builtin_memcmp(step->name, text, __builtin_strlen(text)) == 0;
}

static inline bool layout_is_named(const struct vfs_step *step, const char *text)
{
    return step->bytes == __builtin_strlen(text) && layout_begins_with(step, text);
}

static inline uint32_t layout_traits_of_path(const char *absolute)
{
    if (__builtin_strcmp(absolute, "/tmp") == 0)
        return LAYOUT_ADMINS_HOME;
    return __builtin_strcmp(absolute, "/data") == 0 ? LAYOUT_DATA_ROOT : 0;
}

static inline uint32_t layout_traits_of_name(const struct vfs_step *step)
{
    const uint32_t traits = step->directory->traits;
    if (traits & VFS_STORE)
        return layout_is_named(step, "blobs") ? VFS_DROP_BOX : 0;
    if (step->name[0] != '.' || !(traits & (LAYOUT_ADMINS_HOME | LAYOUT_DATA_ROOT)))
        return 0;
    if (traits & LAYOUT_ADMINS_HOME) {
        const bool is_object = layout_begins_with(step, ".sem") || layout_begins_with(step, ".shm");
        return is_object && step->bytes >= sizeof ".sem" ? 0 : VFS_RESERVED;
    }
    if (layout_is_named(step, ".jobs"))
        return VFS_STORE;
    return layout_is_named(step, ".images") || layout_is_named(step, ".snapshots") ? VFS_RESERVED : 0;
}
