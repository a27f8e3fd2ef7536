/* Finds a file by the handle that another node's client has had for it. The handle decides which file it is. Its path
 * is only a hint, because others may have renamed the file or its directories since. */
#include <stdio.h>
#include <string.h>
#include <vfs/vfs.h>

#include "names.h"

#define DEPTH_MAX 1024u /* ends the search if a server's ".." never leads to the root */

static err_t fetch(struct inode *near, const nfs_fh3 *handle, const struct identity *who, struct inode **inode_out)
{
    SCOPED_CALL call = NULL;
    GETATTR3res result;
    const struct call_text text = inode_call_text(near, who, &nfs_GETATTR, &(GETATTR3args){*handle});
    TRY(rpc_call(&the_mount.link, &text, &call, &result));
    TRY(error_of_status(result.status));
    *inode_out = inode_find(handle, &result.GETATTR3res_u.resok.obj_attributes, call->number);
    return *inode_out ? E_OK : E_NO_MEMORY;
}

/* Each lookup places the inode that it finds. E_NO_ENTRY: the path leads elsewhere now. A file that is no directory is
 * then placed where the walk has ended, since its place serves only as its name. */
static err_t follow_path(struct inode *inode, const char *path, const struct identity *who)
{
    char name[VFS_NAME_MAX + 1] = "";
    struct inode *directory = inode_hold(the_mount.root), *next = NULL;
    err_t err = E_OK;
    while (!err && *path == '/') {
        const size_t bytes = strcspn(++path, "/");
        snprintf(name, sizeof name, "%.*s", (int)bytes, path);
        path += bytes;
        if (next && !inode_is_directory(next))
            break;
        if (next) {
            inode_release(directory);
            directory = next;
            next = NULL;
        }
        err = names_ask_server(directory, name, who, &next);
    }
    if (!inode->parent && !inode_is_directory(inode) && name[0])
        names_place(inode, directory, name);
    const bool is_found = next == inode;
    inode_release(next);
    inode_release(directory);
    if (err == E_INTERRUPTED || err == E_NO_MEMORY)
        return err;
    return is_found ? E_OK : E_NO_ENTRY;
}

static err_t fetch_parent(struct inode *directory, const struct identity *who, struct inode **parent_out)
{
    SCOPED_CALL call = NULL;
    LOOKUP3res result;
    TRY(inode_call(directory, who, &nfs_LOOKUP, &(LOOKUP3args){{handle_of(directory), (char *)".."}}, &call, &result));
    return fetch(directory, &result.LOOKUP3res_u.resok.object, who, parent_out);
}

/* Places the directory under the name by which its parent lists it. */
static err_t find_name(struct inode *directory, struct inode *parent, const struct identity *who,
                       struct listing *listing)
{
    const uint64_t number = inode_number_of(directory->attributes.fsid, directory->attributes.fileid);
    for (uint64_t position = 0;;) {
        const struct listed *entries;
        uint32_t count;
        TRY(listing_read(listing, parent, who, position, &entries, &count));
        if (!count)
            return E_STALE;
        for (const struct listed *e = entries; e < entries + count; e++) {
            if (e->inode == number) {
                names_place(directory, parent, e->name);
                return E_OK;
            }
        }
        position = entries[count - 1].cookie;
    }
}

/* A directory needs its true place, for ".." and for its path. This finds it upwards, as `getcwd` once did. */
static err_t climb(struct inode *start, const struct identity *who)
{
    struct inode *directory = inode_hold(start);
    err_t err = E_OK;
    for (uint32_t depth = 0; !err && directory != the_mount.root; depth++) {
        struct listing listing = {0};
        struct inode *parent = NULL;
        err = E_STALE;
        if (depth < DEPTH_MAX)
            err = fetch_parent(directory, who, &parent);
        if (!err)
            err = find_name(directory, parent, who, &listing);
        listing_clear(&listing);
        inode_release(directory);
        directory = parent;
    }
    inode_release(directory);
    return err;
}

static err_t place(struct inode *inode, const char *path, const struct identity *who)
{
    if (inode->parent && !inode_is_directory(inode))
        return E_OK;
    const err_t err = follow_path(inode, path, who);
    if (err != E_NO_ENTRY)
        return err;
    if (inode_is_directory(inode))
        return climb(inode, who);
    return E_OK;
}

err_t handles_find(const nfs_fh3 *handle, const char *path, const struct identity *who, struct inode **inode_out)
{
    TRY(fetch(the_mount.root, handle, who, inode_out));
    const err_t err = place(*inode_out, path, who);
    if (err)
        inode_release(*inode_out);
    return err;
}
