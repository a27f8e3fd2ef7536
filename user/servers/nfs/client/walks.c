/* The back end for user/lib/vfs. The walk runs as the admin role, so its own checks refuse nothing. Each step asks the
 * server instead, or uses an answer that the server has given to this user.
 *
 * A call carries at most 16 groups. The file's group is among them if the user has it. */
#include <base/vector.h>
#include <stdlib.h>
#include <string.h>

#include "paths.h"

void paths_end(struct walk *w)
{
    while (w->held_count)
        inode_release(w->held[--w->held_count]);
    free(w->held);
    w->held = NULL;
}

/* Takes the reference over. */
static err_t meet(const struct vfs *v, struct inode *inode, struct vfs_node *out)
{
    struct walk *w = v->tree;
    if (!GROW_ARRAY(&w->held, w->held_count, 1, realloc)) {
        inode_release(inode);
        return E_NO_MEMORY;
    }
    w->held[w->held_count++] = inode;
    *out = (struct vfs_node){.id = id_of_inode(inode),
                             .kind = kind_of_type(inode->attributes.type),
                             .mode = inode->attributes.mode & 07777,
                             .traits = inode->is_removed ? VFS_REMOVED : 0};
    return E_OK;
}

static err_t describe(const struct vfs *v, uint64_t id, struct vfs_node *inode_out)
{
    return meet(v, inode_hold(inode_of_id(id)), inode_out);
}

static err_t lookup(const struct vfs *v, const struct vfs_step *step, struct vfs_node *inode_out)
{
    struct walk *w = v->tree;
    struct inode *directory = inode_of_id(step->directory->id), *inode;
    char name[VFS_NAME_MAX + 1];
    memcpy(name, step->name, step->bytes);
    name[step->bytes] = 0;
    const enum freshness freshness = step->is_last || w->freshness == ALL_FRESH ? w->freshness : FROM_CACHE;
    const enum known_name known = freshness == FROM_CACHE ? NAME_UNKNOWN : names_peek(directory, name);
    if (freshness == GUESS_MISSING && known != NAME_PRESENT && step->name[step->bytes] != '/')
        return E_NO_ENTRY;
    const bool uses_cache = freshness == FROM_CACHE || (freshness == FOR_OPENING && known == NAME_MISSING);
    TRY((uses_cache ? names_look_up : names_ask_server)(directory, name, w->client.who, &inode));
    w->looked_up = uses_cache ? NULL : inode;
    if (!inode_is_directory(inode)) /* of a file's names, events carry the one that was used last */
        names_place(inode, directory, name);
    return meet(v, inode, inode_out);
}

static err_t parent(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *inode_out)
{
    const struct walk *w = v->tree;
    struct inode *inode = inode_of_id(directory->id);
    if (!inode->parent)
        return E_SYMLINK;
    TRY(inode_permits(inode, w->client.who, ACCESS3_LOOKUP));
    return meet(v, inode_hold(inode->parent), inode_out);
}

err_t walk_read_link(struct walk *w, struct inode *link, char target_out[VFS_TARGET_BYTES])
{
    SCOPED_CALL call = NULL;
    READLINK3res result;
    const char *target = link->target;
    if (!target) {
        TRY(inode_call(link, w->client.who, &nfs_READLINK, &(READLINK3args){handle_of(link)}, &call, &result));
        target = result.READLINK3res_u.resok.data;
    }
    const size_t bytes = strlen(target) + 1;
    if (bytes > VFS_TARGET_BYTES)
        return E_TOO_LONG;
    memcpy(target_out, target, bytes);
    if (!link->target)
        link->target = strdup(target);
    return E_OK;
}

static err_t read_link(const struct vfs *v, const struct vfs_node *link, char target_out[VFS_TARGET_BYTES])
{
    return walk_read_link(v->tree, inode_of_id(link->id), target_out);
}

static err_t is_same(const struct vfs *v, const struct vfs_node *a, const struct vfs_node *b, bool *is_same_out)
{
    *is_same_out = a->id == b->id;
    return E_OK;
}

static err_t contains(const struct vfs *v, const struct vfs_node *outer, const struct vfs_node *inner,
                      bool *contains_out)
{
    *contains_out = names_is_below(inode_of_id(inner->id), inode_of_id(outer->id));
    return E_OK;
}

static err_t attributes(const struct vfs *v, const struct vfs_node *inode, struct file_attributes *attributes_out)
{
    *attributes_out = inode_describe(inode_of_id(inode->id));
    return E_OK;
}

struct vfs walk_vfs(struct walk *w)
{
    static const struct vfs_ops ops = {.describe = describe,
                                       .lookup = lookup,
                                       .parent = parent,
                                       .readlink = read_link,
                                       .is_same = is_same,
                                       .contains = contains,
                                       .attributes = attributes,
                                       .opens_programs = true};
    w->looked_up = NULL;
    return (struct vfs){.ops = &ops, .tree = w, .ids = w->client.ids};
}

bool walk_retries(struct walk *w, err_t err)
{
    if (!err || err == E_INTERRUPTED || err == E_SYMLINK || w->freshness == ALL_FRESH)
        return false;
    if (err != E_STALE && w->freshness != GUESS_MISSING)
        return false;
    w->freshness = err == E_STALE ? ALL_FRESH : LAST_FRESH;
    return err != E_STALE || !mount_await();
}
