/* The back end for user/lib/vfs. The walk runs as the admin role, so its own checks refuse nothing. Each step asks the
 * server instead, or uses an answer that the server has given to this user.
 *
 * A call carries at most 16 groups. The file's group is among them if the user has it. */
#include <stdlib.h>
#include <string.h>

#include "paths.h"

void paths_end(struct walk *w)
{
    while (w->held_count)
        node_release(w->held[--w->held_count]);
    free(w->held);
    w->held = NULL;
}

/* Takes the reference over. */
static err_t meet(const struct vfs *v, struct node *node, struct vfs_node *out)
{
    enum { STEP = 16 };
    struct walk *w = v->tree;
    if (w->held_count % STEP == 0) {
        struct node **more = realloc(w->held, (w->held_count + STEP) * sizeof *more);
        if (!more) {
            node_release(node);
            return E_NO_MEMORY;
        }
        w->held = more;
    }
    w->held[w->held_count++] = node;
    *out = (struct vfs_node){.id = id_of_node(node),
                             .kind = kind_of_type(node->attributes.type),
                             .mode = node->attributes.mode & 07777,
                             .traits = node->is_removed ? VFS_REMOVED : 0};
    return E_OK;
}

static err_t describe(const struct vfs *v, uint64_t id, struct vfs_node *node_out)
{
    return meet(v, node_hold(node_of_id(id)), node_out);
}

static err_t lookup(const struct vfs *v, const struct vfs_step *step, struct vfs_node *node_out)
{
    struct walk *w = v->tree;
    struct node *directory = node_of_id(step->directory->id), *node;
    char name[VFS_NAME_MAX + 1];
    memcpy(name, step->name, step->bytes);
    name[step->bytes] = 0;
    const enum freshness freshness = step->is_last || w->freshness == ALL_FRESH ? w->freshness : FROM_CACHE;
    const enum known_name known = freshness == FROM_CACHE ? NAME_UNKNOWN : names_peek(directory, name);
    if (freshness == GUESS_MISSING && known != NAME_PRESENT && step->name[step->bytes] != '/')
        return E_NO_ENTRY;
    const bool uses_cache = freshness == FROM_CACHE || (freshness == FOR_OPENING && known == NAME_MISSING);
    TRY((uses_cache ? names_look_up : names_ask_server)(directory, name, w->client.who, &node));
    w->looked_up = uses_cache ? NULL : node;
    if (!node_is_directory(node)) /* of a file's names, events carry the one that was used last */
        names_place(node, directory, name);
    return meet(v, node, node_out);
}

static err_t parent(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *node_out)
{
    const struct walk *w = v->tree;
    struct node *node = node_of_id(directory->id);
    if (!node->parent)
        return E_SYMLINK;
    TRY(node_permits(node, w->client.who, ACCESS3_LOOKUP));
    return meet(v, node_hold(node->parent), node_out);
}

err_t walk_read_link(struct walk *w, struct node *link, char target_out[VFS_TARGET_BYTES])
{
    SCOPED_CALL call = NULL;
    READLINK3res result;
    const char *target = link->target;
    if (!target) {
        TRY(node_call(link, w->client.who, &nfs_READLINK, &(READLINK3args){handle_of(link)}, &call, &result));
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
    return walk_read_link(v->tree, node_of_id(link->id), target_out);
}

static err_t is_same(const struct vfs *v, const struct vfs_node *a, const struct vfs_node *b, bool *is_same_out)
{
    *is_same_out = a->id == b->id;
    return E_OK;
}

static err_t contains(const struct vfs *v, const struct vfs_node *outer, const struct vfs_node *inner,
                      bool *contains_out)
{
    *contains_out = names_is_below(node_of_id(inner->id), node_of_id(outer->id));
    return E_OK;
}

static err_t attributes(const struct vfs *v, const struct vfs_node *node, struct file_attributes *attributes_out)
{
    *attributes_out = node_describe(node_of_id(node->id));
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
