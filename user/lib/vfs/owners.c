/* The checks of <os/owners.h>, for file servers that were written with the SDK and describe their files by path.
 * An id is the length of a path in `walked`. */
#include <base/mem.h>
#include <idl/names.h>
#include <idl/names_codec.h>
#include <layout/reserved.h>
#include <os/owners.h>

#include "private.h"

struct described {
    struct owners_tree tree;
    char walked[NAMES_OPEN_PATH_MAX + 1];
};

static err_t describe_root(const struct vfs *v, uint64_t id, struct vfs_node *node_out)
{
    *node_out = (struct vfs_node){.id = VFS_ROOT, .kind = FILE_DIRECTORY, .mode = 0555};
    return E_OK;
}

static err_t lookup(const struct vfs *v, const struct vfs_step *step, struct vfs_node *node_out)
{
    struct described *d = v->tree;
    struct file_attributes a;
    const size_t start = step->directory->id, end = start + 1 + step->bytes;
    if (end >= sizeof d->walked)
        return E_TOO_LONG;
    d->walked[start] = '/';
    memcpy(d->walked + start + 1, step->name, step->bytes);
    d->walked[end] = 0;
    TRY(d->tree.describe(d->tree.context, d->walked, &a));
    *node_out = (struct vfs_node){end, a.kind, a.mode, a.user, a.group, layout_traits_of_path(d->walked)};
    return E_OK;
}

static err_t no_parent(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *node_out)
{
    return E_INVALID;
}

/* The server finds that out when it renames. */
static err_t unrelated(const struct vfs *v, const struct vfs_node *a, const struct vfs_node *b, bool *answer_out)
{
    *answer_out = false;
    return E_OK;
}

static const struct vfs_ops ops = {.describe = describe_root,
                                   .lookup = lookup,
                                   .parent = no_parent,
                                   .is_same = unrelated,
                                   .contains = unrelated,
                                   .traits_of_name = layout_traits_of_name};

#define PATH(name) (&(struct vfs_path){.text = (name)})

err_t owners_check_search(const char *path, uint32_t user, struct owners_tree tree)
{
    const struct vfs v = {.ops = &ops, .tree = &(struct described){.tree = tree}, .user = user};
    if (!user)
        return E_OK;
    if (path[0] != '/')
        return E_INVALID;
    return vfs_walk(&v, PATH(path), &(struct vfs_place){0});
}

/* The server then calls owners_check_change. */
static err_t check_change(const struct vfs *v, const struct names_change_in *in, struct vfs_place *p)
{
    return vfs_find(v, &(struct vfs_path){.text = in->path, .follow = !(in->which & CHANGE_LINK)}, p);
}

#define CHECK(OP, op, path, verdict)                                                                                   \
    case NAMES_OP_##OP: {                                                                                              \
        struct names_##op##_in in;                                                                                     \
        err_t err = names_##op##_in_decode(request, &in);                                                              \
        TRY(err);                                                                                                      \
        return (path)[0] == '/' ? (verdict) : E_INVALID;                                                               \
    }

err_t owners_check_request(const struct msg *request, uint32_t user, struct owners_tree tree)
{
    const struct vfs v = {.ops = &ops, .tree = &(struct described){.tree = tree}, .user = user};
    struct vfs_pair pair;
    struct vfs_place *p = &pair.from;
    if (!user)
        return E_OK;
    switch (TAG_OP(request->tag)) {
        CHECK(OPEN, open, in.path, vfs_open(&v, PATH(in.path), in.flags, 0, p))
        CHECK(UNLINK, unlink, in.path, vfs_remove(&v, PATH(in.path), in.directory != 0, p))
        CHECK(MKDIR, mkdir, in.path, vfs_create(&v, PATH(in.path), FILE_DIRECTORY, 0, p))
        CHECK(MKNOD, mknod, in.path, vfs_create(&v, PATH(in.path), FILE_PIPE, 0, p))
        CHECK(SYMLINK, symlink, in.path, vfs_create(&v, PATH(in.path), FILE_SYMLINK, 0, p))
        CHECK(RENAME, rename, in.from, vfs_rename(&v, PATH(in.from), PATH(in.to), 0, &pair))
        CHECK(LINK, link, in.from, vfs_link(&v, PATH(in.from), PATH(in.to), &pair))
        CHECK(CHANGE, change, in.path, check_change(&v, &in, p))
        CHECK(STAT, stat, in.path, vfs_walk(&v, PATH(in.path), p))
        CHECK(ATTRIBUTES, attributes, in.path, vfs_walk(&v, PATH(in.path), p))
        CHECK(READLINK, readlink, in.path, vfs_walk(&v, PATH(in.path), p))
        CHECK(SPACE, space, in.path, vfs_walk(&v, PATH(in.path), p))
    case NAMES_OP_PIPE:
    case NAMES_OP_OLD_MEMORY: /* needs a file that is open already */
    case NAMES_OP_COUNTER:
    case NAMES_OP_BIND: /* only adds a name under /dev or /svc */
        return E_OK;
    default:
        return E_BAD_SYSCALL;
    }
}

static err_t describe_any_directory(void *unused, const char *path, struct file_attributes *attributes_out)
{
    *attributes_out = (struct file_attributes){.kind = FILE_DIRECTORY};
    return E_OK;
}

uint32_t owners_of_new_file(uint32_t user, const char *path, uint32_t *mode)
{
    struct vfs v = {.ops = &ops, .tree = &(struct described){.tree.describe = describe_any_directory}, .owner = user};
    struct vfs_place p;
    if (!user || vfs_walk(&v, PATH(path), &p) || !(p.node.traits & (VFS_STORE | VFS_DROP_BOX)))
        return user;
    v.user = user;
    vfs_describe_new(&v, &p, FILE_DIRECTORY, *mode);
    *mode = p.node.mode;
    return p.node.user;
}

static err_t describe_without_context(void *describe, const char *path, struct file_attributes *attributes_out)
{
    return ((owners_describe *)describe)(path, attributes_out);
}

err_t owners_check(const struct msg *request, owners_describe *describe)
{
    return owners_check_request(request, OWNER_USER_ROLE,
                                (struct owners_tree){describe_without_context, (void *)describe});
}

uint32_t owners_new_mode(uint64_t badge, const char *path, uint32_t mode)
{
    mode &= ~MODE_USER_OWNS;
    const uint32_t owner = owners_of_new_file(badge & BADGE_USER_ROLE ? OWNER_USER_ROLE : 0, path, &mode);
    return owner ? mode | MODE_USER_OWNS : mode;
}
