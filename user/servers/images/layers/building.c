/* A root from which `image build` makes an image.
 *
 * - Its files have nominal owners, as if root had written them. The name space still keeps them as the account's.
 * - It has the image's own users and groups, which packages may change. No site path of an NFS mount covers its /home.
 * - At the end, the image's own entries replace all that was furnished or mounted, and /tmp. */
#include "server.h"

#include <base/try.h>
#include <idl/scratch.h>
#include <os/startup.h>
#include <stdlib.h>
#include <string.h>

#define FURNISHED_BYTES_MAX 4096u /* a root with more stored files is not new */

/* A path that no longer leads to a directory has nothing to revert. */
static err_t revert(struct layer *l, const char *path)
{
    const struct vfs v = layer_vfs(l, NULL);
    struct vfs_place p;
    const err_t err = vfs_walk(&v, &(struct vfs_path){.start = VFS_ROOT, .text = path}, &p);
    struct entry *e = err ? NULL : entry_known(l, entry_of(&p.directory), p.name);
    if (e)
        entry_revert(l, e);
    return err == E_NO_ENTRY || err == E_NOT_DIRECTORY || err == E_SYMLINK ? E_OK : err;
}

/* In a new layer, these are the stored files. Returns the size of the list. `to` may be NULL. */
static size_t list_furnished(const struct layer *l, char *to)
{
    char buffer[LAYER_PATH_BYTES];
    size_t bytes = 0;
    uint32_t depth = 0;
    for (const struct entry *e = l->root; e; e = next_entry(e, &depth)) {
        const char *path = e->stored ? entry_path(l, e, buffer) : NULL;
        if (path && to)
            strcpy(to + bytes, path);
        bytes += path ? strlen(path) + 1 : 0;
    }
    return bytes + 1;
}

err_t serve_begin_build(struct request *r, const struct images_begin_build_in *in, struct images_begin_build_out *out)
{
    char path[STORED_PATH_BYTES];
    struct layer *l = layer_of(r);
    if (layer_is_build(l) || l->environment)
        return E_INVALID;
    stored_directory(l, path);
    if (l->user != OWNER_ADMIN)
        TRY(scratch_nominal(os_startup_handle(STARTUP_NAMES), DEADLINE_NEVER, path));
    layer_revert_site_paths(l);
    TRY(revert(l, "/etc/passwd"));
    TRY(revert(l, "/etc/group"));
    const size_t bytes = list_furnished(l, NULL);
    if (bytes > FURNISHED_BYTES_MAX)
        return E_INVALID;
    l->furnished = calloc(1, bytes);
    if (!l->furnished)
        return E_NO_MEMORY;
    (void)list_furnished(l, l->furnished);
    return E_OK;
}

static void revert_mount_points(struct layer *l)
{
    uint32_t depth = 0;
    for (const struct entry *e = l->root; e; e = next_entry(e, &depth)) {
        for (struct entry *child = e->first, *next; child; child = next) {
            next = child->next;
            if (child->mount_point)
                entry_revert(l, child);
        }
    }
}

err_t serve_end_build(struct request *r, const struct images_end_build_in *in, struct images_end_build_out *out)
{
    struct layer *l = layer_of(r);
    if (!layer_is_build(l))
        return E_INVALID;
    revert_mount_points(l);
    err_t err = revert(l, "/tmp");
    for (const char *path = l->furnished; !err && *path; path += strlen(path) + 1)
        err = revert(l, path);
    return err;
}
