/* Finds a file by the handle that another node's client has had for it. The handle decides which file it is. Its path
 * is only a hint, because others may have renamed the file or its directories since. */
#include <stdio.h>
#include <string.h>
#include <vfs/vfs.h>

#include "names.h"

#define DEPTH_MAX 1024u /* ends the search if a server's ".." never leads to the root */

static err_t fetch(struct node *near, const nfs_fh3 *handle, const struct identity *who, struct node **node_out)
{
    SCOPED_CALL call = NULL;
    GETATTR3res result;
    const struct call_text text = node_call_text(near, who, &nfs_GETATTR, &(GETATTR3args){*handle});
    TRY(rpc_call(&the_mount.link, &text, &call, &result));
    TRY(error_of_status(result.status));
    *node_out = node_find(handle, &result.GETATTR3res_u.resok.obj_attributes, call->number);
    return *node_out ? E_OK : E_NO_MEMORY;
}

/* Each lookup places the node that it finds. E_NO_ENTRY: the path leads elsewhere now. A file that is no directory is
 * then placed where the walk has ended, since its place serves only as its name. */
static err_t follow_path(struct node *node, const char *path, const struct identity *who)
{
    char name[VFS_NAME_MAX + 1] = "";
    struct node *directory = node_hold(the_mount.root), *next = NULL;
    err_t err = E_OK;
    while (!err && *path == '/') {
        const size_t bytes = strcspn(++path, "/");
        snprintf(name, sizeof name, "%.*s", (int)bytes, path);
        path += bytes;
        if (next && !node_is_directory(next))
            break;
        if (next) {
            node_release(directory);
            directory = next;
            next = NULL;
        }
        err = names_ask_server(directory, name, who, &next);
    }
    if (!node->parent && !node_is_directory(node) && name[0])
        names_place(node, directory, name);
    const bool is_found = next == node;
    node_release(next);
    node_release(directory);
    if (err == E_INTERRUPTED || err == E_NO_MEMORY)
        return err;
    return is_found ? E_OK : E_NO_ENTRY;
}

static err_t fetch_parent(struct node *directory, const struct identity *who, struct node **parent_out)
{
    SCOPED_CALL call = NULL;
    LOOKUP3res result;
    TRY(node_call(directory, who, &nfs_LOOKUP, &(LOOKUP3args){{handle_of(directory), (char *)".."}}, &call, &result));
    return fetch(directory, &result.LOOKUP3res_u.resok.object, who, parent_out);
}

/* Places the directory under the name by which its parent lists it. */
static err_t find_name(struct node *directory, struct node *parent, const struct identity *who, struct listing *listing)
{
    const uint64_t inode = inode_of(directory->attributes.fsid, directory->attributes.fileid);
    for (uint64_t position = 0;;) {
        const struct listed *entries;
        uint32_t count;
        TRY(listing_read(listing, parent, who, position, &entries, &count));
        if (!count)
            return E_STALE;
        for (const struct listed *e = entries; e < entries + count; e++) {
            if (e->inode == inode) {
                names_place(directory, parent, e->name);
                return E_OK;
            }
        }
        position = entries[count - 1].cookie;
    }
}

/* A directory needs its true place, for ".." and for its path. This finds it upwards, as `getcwd` once did. */
static err_t climb(struct node *start, const struct identity *who)
{
    struct node *directory = node_hold(start);
    err_t err = E_OK;
    for (uint32_t depth = 0; !err && directory != the_mount.root; depth++) {
        struct listing listing = {0};
        struct node *parent = NULL;
        err = E_STALE;
        if (depth < DEPTH_MAX)
            err = fetch_parent(directory, who, &parent);
        if (!err)
            err = find_name(directory, parent, who, &listing);
        listing_clear(&listing);
        node_release(directory);
        directory = parent;
    }
    node_release(directory);
    return err;
}

static err_t place(struct node *node, const char *path, const struct identity *who)
{
    if (node->parent && !node_is_directory(node))
        return E_OK;
    const err_t err = follow_path(node, path, who);
    if (err != E_NO_ENTRY)
        return err;
    if (node_is_directory(node))
        return climb(node, who);
    return E_OK;
}

err_t handles_find(const nfs_fh3 *handle, const char *path, const struct identity *who, struct node **node_out)
{
    TRY(fetch(the_mount.root, handle, who, node_out));
    const err_t err = place(*node_out, path, who);
    if (err)
        node_release(*node_out);
    return err;
}
