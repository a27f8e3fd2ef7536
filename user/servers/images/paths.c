/* Requests for the paths of a root. */
#include "layers/layer_events.h"

#include <base/try.h>
#include <stdlib.h>
#include <string.h>

#define SET_GROUP_ID 02000u

static err_t find(const struct request *r, handle_t directory, const char *text, bool follow, struct entry **entry_out)
{
    const struct vfs v = layer_vfs(layer_of(r), vfs_ids_of(r));
    struct vfs_path path;
    struct vfs_place p;
    err_t err = vfs_path_of(r, directory, text, follow, &path);
    if (!err)
        err = vfs_find(&v, &path, &p);
    if (!err)
        *entry_out = entry_of(&p.node);
    return err;
}

/* For a request that needs more than the attributes. */
static err_t find_to_use(const struct request *r, handle_t directory, const char *text, bool follow,
                         struct entry **entry_out)
{
    TRY(find(r, directory, text, follow, entry_out));
    return shared_copy(layer_of(r), *entry_out, false);
}

/* ---- creating ---- */

/* A new name, and the path at which the caller is to store its file. */
struct creation {
    struct entry *entry;
    char path[STORED_PATH_BYTES];
};

static err_t begin_creation(struct layer *l, const struct vfs_place *p, uint32_t kind, struct creation *c)
{
    err_t err = entry_create(l, entry_of(&p->directory), p->name, kind, 0, &c->entry);
    if (err)
        return err;
    c->entry->stored = ++l->sequence;
    stored_path(l, c->entry->stored, c->path);
    return E_OK;
}

static err_t end_creation(struct layer *l, const struct creation *c, err_t err)
{
    if (err) {
        entry_withdraw(l, c->entry);
        return err;
    }
    events_label(l, c->entry);
    events_of_entry(l, c->entry, IN_CREATE);
    return E_OK;
}

/* The name space gives a stored file to the layer's user. Returns the attributes that must then be set, if any. The
 * layer's mutex hides the file until they are. */
static uint32_t owners_to_set(const struct layer *l, const struct vfs_place *p)
{
    if (layer_keeps_owners(l) && (p->node.user || p->node.group))
        return CHANGE_MODE | CHANGE_USER | CHANGE_GROUP;
    return p->directory.mode & SET_GROUP_ID ? CHANGE_MODE | CHANGE_GROUP : 0;
}

static err_t set_owners(const struct layer *l, const struct vfs_place *p, const struct creation *c)
{
    const struct file_attributes values = {.mode = p->node.mode, .user = p->node.user, .group = p->node.group};
    const uint32_t which = owners_to_set(l, p);
    if (which)
        return entry_change(l, c->entry, which, &values);
    return E_OK;
}

static err_t make_directory(struct layer *l, const struct vfs_place *p)
{
    struct entry *e;
    const err_t err = entry_create(l, entry_of(&p->directory), p->name, FILE_DIRECTORY, p->node.mode, &e);
    if (err)
        return err;
    e->attributes.user = p->node.user;
    e->attributes.group = p->node.group;
    events_of_entry(l, e, IN_CREATE);
    return E_OK;
}

static err_t serve_make(struct request *r, const struct directory_make_at_in *in, struct directory_make_at_out *out)
{
    struct layer *l = layer_of(r);
    const struct vfs v = layer_vfs(l, vfs_ids_of(r));
    struct vfs_path path;
    struct vfs_place p;
    struct creation c;
    TRY(vfs_check_make(in));
    TRY(vfs_path_of(r, in->directory, in->path, false, &path));
    TRY(vfs_create(&v, &path, in->kind, in->mode, &p));
    if (in->kind == FILE_DIRECTORY)
        return make_directory(l, &p);
    TRY(begin_creation(l, &p, in->kind, &c));
    err_t err;
    if (in->kind == FILE_SYMLINK)
        err = names_symlink(l->names, DEADLINE_NEVER, in->target, c.path);
    else
        err = names_mknod(l->names, DEADLINE_NEVER, in->kind, in->mode, c.path, in->endpoint);
    if (!err)
        err = set_owners(l, &p, &c);
    return end_creation(l, &c, err);
}

static err_t link_entry(struct layer *l, struct entry *e, const struct vfs_place *to)
{
    char stored[STORED_PATH_BYTES];
    struct creation c;
    TRY(shared_copy(l, e, false));
    TRY(stored_copy_up(l, e, false));
    TRY(begin_creation(l, to, e->attributes.kind, &c));
    events_label(l, e);
    stored_path(l, e->stored, stored);
    return end_creation(l, &c, names_link(l->names, DEADLINE_NEVER, stored, c.path));
}

static err_t serve_link(struct request *r, const struct directory_link_at_in *in, struct directory_link_at_out *out)
{
    struct layer *l = layer_of(r);
    const struct vfs v = layer_vfs(l, vfs_ids_of(r));
    struct vfs_path from, to;
    struct vfs_pair pair;
    TRY(vfs_path_of(r, in->from_directory, in->from, in->follow, &from));
    TRY(vfs_path_of(r, in->to_directory, in->to, false, &to));
    TRY(vfs_link(&v, &from, &to, &pair));
    return link_entry(l, entry_of(&pair.from.node), &pair.to);
}

/* The name space checks a handle that is not this layer's. Only then is it safe to ask for the file's kind. */
static err_t link_stored(struct layer *l, handle_t file, const struct vfs_place *to)
{
    struct file_attributes a = {0};
    struct creation c;
    TRY(begin_creation(l, to, FILE_REGULAR, &c));
    err_t err = directory_link_file(l->names, DEADLINE_NEVER, c.path, file, l->names);
    if (!err)
        err = entry_attributes(l, c.entry, &a);
    if (!err)
        c.entry->attributes.kind = a.kind;
    return end_creation(l, &c, err);
}

static err_t serve_link_file(struct request *r, const struct directory_link_file_in *in,
                             struct directory_link_file_out *out)
{
    struct layer *l = layer_of(r);
    const struct vfs v = layer_vfs(l, vfs_ids_of(r));
    struct entry *e = entry_of_badge(r, vfs_badge_of(r, in->file));
    const struct vfs_node node = {.kind = e ? e->attributes.kind : FILE_REGULAR};
    struct vfs_path path;
    struct vfs_place to;
    TRY(vfs_path_of(r, in->directory, in->path, false, &path));
    TRY(vfs_link_file(&v, &node, !e || e->parent, 0, &path, &to));
    if (e)
        return link_entry(l, e, &to);
    return link_stored(l, in->file, &to);
}

/* ---- opening ---- */

static err_t open_stored(const struct layer *l, const char *path, uint32_t flags, uint32_t mode,
                         struct directory_open_at_out *out)
{
    /* OPEN_NO_WAIT: a worker must not wait, even if somebody has put a named pipe in the file's place. */
    return names_open(l->names, DEADLINE_NEVER, flags | OPEN_NO_WAIT, mode, path, &out->file, &out->kind, &out->bytes);
}

static err_t open_existing(struct layer *l, struct entry *e, uint32_t flags, const struct file_ids *ids,
                           struct directory_open_at_out *out)
{
    char path[STORED_PATH_BYTES];
    const uint32_t kind = e->attributes.kind;
    const bool is_special = !(flags & OPEN_NAME_ONLY) && kind != FILE_REGULAR && kind != FILE_DIRECTORY;
    if (is_special && kind == FILE_PIPE)
        return E_NODE_BOUND; /* the caller itself must wait for the other end: special.find_at */
    if (is_special && !e->stored)
        return E_NO_DEVICE;
    const bool copies = flags & (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND) && !e->stored;
    if (copies)
        TRY(stored_copy_up(l, e, flags & OPEN_TRUNCATE));
    err_t err;
    if (copies && vfs_ids_take_over(ids, &e->attributes)) {
        err = entry_change(l, e, CHANGE_USER, &(struct file_attributes){.user = ids->user});
        if (err) {
            stored_drop_copy(l, e);
            return err;
        }
    }
    if (copies)
        events_label(l, e);
    if (e->stored) {
        stored_path(l, e->stored, path);
        err = open_stored(l, path, flags & ~(uint32_t)(OPEN_CREATE | OPEN_EXCLUSIVE), 0, out);
        if (err && copies) /* the copy may be empty */
            stored_drop_copy(l, e);
        return err == E_GONE && kind == FILE_SOCKET ? E_NO_DEVICE : err;
    }
    out->kind = kind;
    out->bytes = e->attributes.bytes;
    return object_create(l, e, flags, &out->file);
}

static err_t open_new(struct layer *l, const struct vfs_place *p, uint32_t flags, struct directory_open_at_out *out)
{
    struct creation c;
    TRY(begin_creation(l, p, FILE_REGULAR, &c));
    err_t err = open_stored(l, c.path, flags | OPEN_EXCLUSIVE, p->node.mode, out);
    if (!err) {
        err = set_owners(l, p, &c);
        if (err) {
            os_handle_close(out->file);
            out->file = HANDLE_NONE;
        }
    }
    err = end_creation(l, &c, err);
    if (!err)
        events_of_entry(l, c.entry, IN_OPEN);
    return err;
}

static err_t open_unnamed(const struct layer *l, const struct vfs_place *p, uint32_t flags,
                          struct directory_open_at_out *out)
{
    char path[STORED_PATH_BYTES];
    stored_directory(l, path);
    const uint32_t which = owners_to_set(l, p);
    err_t err = open_stored(l, path, flags, p->node.mode, out);
    if (err || !which)
        return err;
    err = file_change(out->file, DEADLINE_NEVER, which, p->node.mode, p->node.user, p->node.group, 0, 0);
    if (!err || !(which & CHANGE_USER)) /* if only its directory's group is refused, it keeps its creator's */
        return E_OK;
    os_handle_close(out->file);
    out->file = HANDLE_NONE;
    return err;
}

static err_t serve_open(struct request *r, const struct directory_open_at_in *in, struct directory_open_at_out *out)
{
    struct layer *l = layer_of(r);
    const struct vfs v = layer_vfs(l, vfs_ids_of(r));
    struct vfs_path path;
    struct vfs_place p;
    TRY(vfs_path_of(r, in->directory, in->path, in->follow, &path));
    TRY(vfs_open(&v, &path, in->flags, in->mode, &p));
    out->file_give = true;
    if (in->flags & OPEN_UNNAMED)
        return open_unnamed(l, &p, in->flags, out);
    if (p.exists)
        TRY(shared_copy(l, entry_of(&p.node), in->flags & OPEN_TRUNCATE));
    if (!p.exists)
        return open_new(l, &p, in->flags, out);
    const uint32_t visit = worker_of(r)->object->is_visit && p.node.kind == FILE_DIRECTORY ? OBJECT_VISIT : 0;
    return open_existing(l, entry_of(&p.node), in->flags | visit, v.ids, out);
}

/* The request's handle keeps the object. A file that was removed cannot be copied into the layer. */
static err_t serve_reopen(struct request *r, const struct directory_reopen_in *in, struct directory_reopen_out *out)
{
    struct layer *l = layer_of(r);
    const struct vfs v = layer_vfs(l, vfs_ids_of(r));
    struct directory_open_at_out anew = {0};
    struct vfs_place p;
    struct object *o = object_hold(vfs_badge_of(r, in->opened));
    if (!o)
        return E_SYMLINK;
    struct entry *e = o->layer == l ? o->entry : NULL;
    object_release(o);
    if (!e)
        return E_SYMLINK;
    if (e->attributes.kind != FILE_REGULAR)
        return E_NOT_SUPPORTED;
    if (!e->parent && in->flags & (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND))
        return E_READ_ONLY;
    err_t err = vfs_open(&v, &(struct vfs_path){.start = (uintptr_t)e, .text = ""}, in->flags, 0, &p);
    if (!err)
        err = open_existing(l, e, in->flags, v.ids, &anew);
    *out = (struct directory_reopen_out){.file = anew.file, .file_give = true, .kind = anew.kind, .bytes = anew.bytes};
    return err;
}

/* A rename to another mount shows only as this request. `mv /tmp/x /shoal/tmp/x` then deletes its target before it
 * reads its source, so an offered file is copied now. A directory with files in it cannot be deleted that way. */
err_t directory_walk(struct request *r, struct vfs_path *path, uint64_t top, struct vfs_stop *stop_out)
{
    const struct vfs v = layer_vfs(layer_of(r), vfs_ids_of(r));
    stop_out->head = worker_of(r)->scratch;
    struct vfs_place p;
    const err_t err = vfs_advance(&v, path, top, stop_out);
    if (!err)
        layer_name_mount(layer_of(r), stop_out);
    if (err || !layer_of(r)->environment || vfs_find(&v, path, &p) || p.node.kind == FILE_DIRECTORY)
        return err;
    return shared_copy(layer_of(r), entry_of(&p.node), false);
}

err_t directory_handle(struct request *r, uint64_t id, handle_t *handle_out)
{
    struct entry *e = entry_of(&(struct vfs_node){.id = id});
    TRY(shared_copy(layer_of(r), e, false));
    return object_create(layer_of(r), e, OPEN_NAME_ONLY, handle_out);
}

static err_t serve_find(struct request *r, const struct special_find_at_in *in, struct special_find_at_out *out)
{
    char path[STORED_PATH_BYTES];
    struct layer *l = layer_of(r);
    struct entry *e;
    TRY(find(r, in->directory, in->path, in->follow, &e));
    if (e->attributes.kind != FILE_PIPE)
        return E_NODE_BOUND;
    TRY(stored_copy_up(l, e, false));
    events_label(l, e);
    stored_path(l, e->stored, path);
    out->proxy_give = true;
    return names_open(l->names, DEADLINE_NEVER, OPEN_NAME_ONLY, 0, path, &out->proxy, NULL, NULL);
}

/* Released programs open a named pipe by this path. */
err_t serve_locate(struct request *r, const struct images_locate_in *in, struct images_locate_out *out)
{
    struct entry *e;
    char *path = worker_of(r)->scratch;
    TRY(find_to_use(r, HANDLE_NONE, in->path, false, &e));
    TRY(stored_copy_up(layer_of(r), e, false));
    stored_path(layer_of(r), e->stored, path);
    *out = (struct images_locate_out){path, (uint32_t)strlen(path)};
    return E_OK;
}

err_t serve_stored_name(struct request *r, const struct images_name_in *in, struct images_name_out *out)
{
    char stored[STORED_PATH_BYTES];
    const struct layer *l = layer_of(r);
    const char *slash = strrchr(in->stored, '/');
    const uint64_t number = slash ? strtoull(slash + 1, NULL, 10) : 0;
    stored_path(l, number, stored);
    const struct entry *e = number && strcmp(stored, in->stored) == 0 ? l->root : NULL;
    for (uint32_t depth = 0; e && e->stored != number;)
        e = next_entry(e, &depth);
    if (!e)
        return E_NO_ENTRY;
    out->path = entry_path(l, e, worker_of(r)->scratch);
    if (!out->path)
        return E_NO_ENTRY;
    out->path_length = (uint32_t)strlen(out->path);
    return E_OK;
}

/* ---- removing and renaming ---- */

static err_t serve_remove(struct request *r, const struct directory_remove_at_in *in,
                          struct directory_remove_at_out *out)
{
    const struct vfs v = layer_vfs(layer_of(r), vfs_ids_of(r));
    struct vfs_path path;
    struct vfs_place p;
    TRY(vfs_path_of(r, in->directory, in->path, false, &path));
    /* An offer must not be in the way of `mv /shoal/tmp/x /tmp`, and BusyBox clears any target with unlink. */
    err_t err = vfs_remove(&v, &path, in->is_directory, &p);
    if (err == E_IS_DIRECTORY && !vfs_remove(&v, &path, true, &p) && entry_of(&p.node)->offered)
        err = E_OK;
    if (err)
        return err;
    return events_remove(layer_of(r), entry_of(&p.node));
}

/* A volume stays at its path, so files that are written at the new path would end with the layer. */
static bool holds_volume(const struct entry *e)
{
    for (uint32_t depth = 0;;) {
        e = next_entry(e, &depth);
        if (!e || (int32_t)depth <= 0)
            break;
        if (e->mount_point && strcmp(e->name, ".jobs") != 0)
            return true;
    }
    return false;
}

static err_t serve_rename(struct request *r, const struct directory_rename_at_in *in,
                          struct directory_rename_at_out *out)
{
    struct layer *l = layer_of(r);
    const struct vfs v = layer_vfs(l, vfs_ids_of(r));
    struct vfs_path from, to;
    struct vfs_pair pair = {0};
    err_t err = vfs_path_of(r, in->from_directory, in->from, false, &from);
    if (!err)
        err = vfs_path_of(r, in->to_directory, in->to, false, &to);
    if (!err)
        err = vfs_rename(&v, &from, &to, in->flags, &pair);
    if (err || pair.is_same)
        return err;
    struct entry *e = entry_of(&pair.from.node), *other = pair.to.exists ? entry_of(&pair.to.node) : e;
    const bool exchanges = in->flags & RENAME_FLAG_EXCHANGE;
    TRY(shared_copy(l, e, false));
    if (exchanges)
        TRY(shared_copy(l, other, false));
    if (holds_volume(e) || holds_volume(other) || shared_is_top(l, e) || shared_is_top(l, other))
        return E_BUSY;
    return events_rename(l, &pair, exchanges);
}

/* ---- attributes ---- */

static err_t serve_attributes(struct request *r, const struct directory_attributes_at_in *in,
                              struct directory_attributes_at_out *out)
{
    struct entry *e;
    void *attributes = worker_of(r)->scratch;
    *out = (struct directory_attributes_at_out){attributes, sizeof(struct file_attributes)};
    err_t err = find(r, in->directory, in->path, in->follow, &e);
    if (!err)
        err = entry_attributes(layer_of(r), e, attributes);
    if (!err)
        object_show_attributes(worker_of(r)->object, attributes);
    return err;
}

static err_t serve_change(struct request *r, const struct directory_change_at_in *in,
                          struct directory_change_at_out *out)
{
    struct entry *e;
    TRY(find_to_use(r, in->directory, in->path, !(in->which & CHANGE_LINK), &e));
    return events_change(layer_of(r), e, in->which, VFS_VALUES_OF(in), vfs_ids_of(r));
}

static err_t serve_xattr(struct request *r, const struct directory_xattr_at_in *in, struct directory_xattr_at_out *out)
{
    struct entry *e;
    TRY(find(r, in->directory, in->path, in->follow, &e));
    return xattrs_read(r, e, in, out);
}

static err_t serve_readlink(struct request *r, const struct directory_readlink_at_in *in,
                            struct directory_readlink_at_out *out)
{
    struct entry *e;
    char *target = worker_of(r)->scratch;
    TRY(find(r, in->directory, in->path, false, &e));
    TRY(entry_readlink(layer_of(r), e, target));
    *out = (struct directory_readlink_at_out){target, (uint32_t)strlen(target)};
    return E_OK;
}

/* What can be written is what the name space has left. */
static err_t serve_space(struct request *r, const struct names_space_in *in, struct names_space_out *out)
{
    char path[STORED_PATH_BYTES];
    stored_directory(layer_of(r), path);
    return names_space(layer_of(r)->names, DEADLINE_NEVER, path, &out->total_bytes, &out->free_bytes, &out->total_files,
                       &out->free_files, &out->read_only);
}

const struct directory_server directory_handlers = {.open_at = serve_open,
                                                    .reopen = serve_reopen,
                                                    .attributes_at = serve_attributes,
                                                    .make_at = serve_make,
                                                    .remove_at = serve_remove,
                                                    .rename_at = serve_rename,
                                                    .link_at = serve_link,
                                                    .link_file = serve_link_file,
                                                    .xattr_at = serve_xattr,
                                                    .change_at = serve_change,
                                                    .readlink_at = serve_readlink,
                                                    .advance = vfs_serve_advance};

const struct names_server path_handlers = {VFS_NAMES_HANDLERS, .space = serve_space};

static err_t serve_watch(struct request *r, const struct inotify_watch_at_in *in, struct inotify_watch_at_out *out)
{
    struct entry *e;
    TRY(find_to_use(r, in->directory, in->path, in->follow, &e));
    return events_watch(layer_of(r), e, in, &out->watch);
}

const struct inotify_server inotify_handlers = {.watch_at = serve_watch};
const struct special_server special_handlers = {.find_at = serve_find};
