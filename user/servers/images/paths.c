/* names.msg on a root. Unlike other file servers this one follows links among the directories of a path, which saves
 * libc many calls. It answers E_SYMLINK where that would lead to another server. */
#include "server.h"

#include <abi/roles.h>
#include <string.h>

#define LINKS_MAX 8u /* libc follows longer chains */

/* Where a path leads. */
struct place {
    struct entry *directory; /* NULL for "/" */
    struct entry *entry;     /* NULL: the last name does not exist */
    char name[EROFS_NAME_MAX + 1];
};

static err_t walk(struct layer *l, struct entry *from, const char *path, uint32_t *links, struct place *p);

/* Makes p->entry the directory that it is, or that it leads to. */
static err_t enter(struct layer *l, uint32_t *links, struct place *p)
{
    while (p->entry && p->entry->attributes.kind == FILE_SYMLINK) {
        char target[LAYER_PATH_BYTES];
        err_t err = ++*links > LINKS_MAX ? E_SYMLINK : entry_readlink(l, p->entry, target);
        if (err || (err = walk(l, p->directory, target, links, p)))
            return err;
    }
    if (!p->entry)
        return E_NO_ENTRY;
    if (p->entry->mount_point && *links)
        return E_SYMLINK;
    return p->entry->attributes.kind == FILE_DIRECTORY ? E_OK : E_NOT_DIRECTORY;
}

static err_t step(struct layer *l, const char *name, size_t length, struct place *p)
{
    if (length > EROFS_NAME_MAX)
        return E_TOO_LONG;
    memcpy(p->name, name, length);
    p->name[length] = 0;
    if (name[0] == '.' && length <= 2 && name[length - 1] == '.') {
        if (length == 2 && p->entry->parent)
            p->entry = p->entry->parent;
        p->directory = p->entry->parent;
        return E_OK;
    }
    p->directory = p->entry;
    err_t err = entry_child(l, p->directory, p->name, &p->entry);
    if (err)
        p->entry = NULL;
    return err == E_NO_ENTRY ? E_OK : err;
}

static err_t walk(struct layer *l, struct entry *from, const char *path, uint32_t *links, struct place *p)
{
    p->entry = path[0] == '/' ? l->root : from;
    p->directory = p->entry->parent;
    for (;;) {
        while (*path == '/')
            path++;
        const char *name = path;
        while (*path && *path != '/')
            path++;
        if (path == name)
            return E_OK;
        err_t err = enter(l, links, p);
        if (err || (err = step(l, name, (size_t)(path - name), p)))
            return err;
    }
}

static err_t find_place(const struct request *r, const char *path, struct place *p)
{
    uint32_t links = 0;
    err_t err = path[0] == '/' ? walk(layer_of(r), NULL, path, &links, p) : E_INVALID;
    return !err && links && p->entry && p->entry->mount_point ? E_SYMLINK : err;
}

static err_t find(const struct request *r, const char *path, struct entry **entry_out)
{
    struct place p;
    err_t err = find_place(r, path, &p);
    return err ? err : (*entry_out = p.entry) ? E_OK : E_NO_ENTRY;
}

/* ---- creating ---- */

/* A new name, and the path at which the caller is to store its file. */
struct creation {
    struct entry *entry;
    char path[STORED_PATH_BYTES];
};

static err_t begin_at(struct layer *l, const struct place *p, uint32_t kind, struct creation *c)
{
    err_t err = p->entry ? E_EXISTS : entry_create(l, p->directory, p->name, kind, 0, &c->entry);
    if (err)
        return err;
    c->entry->stored = ++l->sequence;
    stored_path(l, c->entry->stored, c->path);
    return E_OK;
}

static err_t begin_creation(const struct request *r, const char *path, uint32_t kind, struct creation *c)
{
    struct place p;
    err_t err = find_place(r, path, &p);
    return err ? err : begin_at(layer_of(r), &p, kind, c);
}

static err_t end_creation(struct layer *l, const struct creation *c, err_t err)
{
    if (err)
        entry_withdraw(l, c->entry);
    return err;
}

static err_t serve_mkdir(struct request *r, const struct names_mkdir_in *in, struct names_mkdir_out *out)
{
    struct place p;
    err_t err = find_place(r, in->path, &p);
    if (err || p.entry)
        return err ? err : E_EXISTS;
    err = entry_create(layer_of(r), p.directory, p.name, FILE_DIRECTORY, in->mode, &p.entry);
    if (!err && user_is_account(layer_of(r)->user)) /* programs of the user role take themselves for root */
        p.entry->attributes.user = p.entry->attributes.group = layer_of(r)->user;
    return err;
}

static err_t serve_symlink(struct request *r, const struct names_symlink_in *in, struct names_symlink_out *out)
{
    struct creation c;
    struct layer *l = layer_of(r);
    err_t err = begin_creation(r, in->path, FILE_SYMLINK, &c);
    return err ? err : end_creation(l, &c, names_symlink(l->names, DEADLINE_NEVER, in->target, c.path));
}

static err_t serve_mknod(struct request *r, const struct names_mknod_in *in, struct names_mknod_out *out)
{
    struct creation c;
    struct layer *l = layer_of(r);
    err_t err =
        in->kind == FILE_PIPE || in->kind == FILE_SOCKET ? begin_creation(r, in->path, in->kind, &c) : E_INVALID;
    return err ? err
               : end_creation(l, &c, names_mknod(l->names, DEADLINE_NEVER, in->kind, in->mode, c.path, in->endpoint));
}

static err_t serve_link(struct request *r, const struct names_link_in *in, struct names_link_out *out)
{
    char from[STORED_PATH_BYTES];
    struct creation c;
    struct entry *e;
    struct layer *l = layer_of(r);
    err_t err = find(r, in->from, &e);
    if (err || (err = stored_copy_up(l, e, false)) || (err = begin_creation(r, in->to, e->attributes.kind, &c)))
        return err;
    stored_path(l, e->stored, from);
    return end_creation(l, &c, names_link(l->names, DEADLINE_NEVER, from, c.path));
}

/* ---- opening ---- */

static err_t open_stored(const struct layer *l, const char *path, const struct names_open_in *in, uint32_t flags,
                         struct names_open_out *out)
{
    /* OPEN_NO_WAIT: a worker must not wait, even if somebody has put a named pipe in the file's place. */
    return names_open(l->names, DEADLINE_NEVER, flags | OPEN_NO_WAIT, in->mode, path, &out->file, &out->kind,
                      &out->bytes);
}

static err_t open_existing(struct layer *l, struct entry *e, const struct names_open_in *in, struct names_open_out *out)
{
    char path[STORED_PATH_BYTES];
    const uint32_t kind = e->attributes.kind;
    const bool writes = in->flags & (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND);
    if (in->flags & OPEN_CREATE && in->flags & OPEN_EXCLUSIVE)
        return E_EXISTS;
    if (kind == FILE_SYMLINK)
        return E_SYMLINK;
    if (kind == FILE_DIRECTORY ? writes : in->flags & OPEN_DIRECTORY)
        return kind == FILE_DIRECTORY ? E_IS_DIRECTORY : E_NOT_DIRECTORY;
    if (kind == FILE_PIPE)
        return E_NODE_BOUND; /* the caller itself must wait for the other end: images.locate */
    if (!e->stored && kind != FILE_REGULAR && kind != FILE_DIRECTORY)
        return E_NO_DEVICE;
    const bool copies = writes && !e->stored;
    err_t err = copies ? stored_copy_up(l, e, in->flags & OPEN_TRUNCATE) : E_OK;
    if (err)
        return err;
    if (e->stored) {
        stored_path(l, e->stored, path);
        err = open_stored(l, path, in, in->flags & ~(uint32_t)(OPEN_CREATE | OPEN_EXCLUSIVE), out);
        if (err && copies) /* the copy may be empty */
            stored_drop_copy(l, e);
        return err == E_GONE && kind == FILE_SOCKET ? E_NO_DEVICE : err;
    }
    out->kind = kind;
    out->bytes = e->attributes.bytes;
    return object_create(l, e, in->flags, &out->file);
}

static err_t serve_open(struct request *r, const struct names_open_in *in, struct names_open_out *out)
{
    struct creation c;
    struct place p;
    struct layer *l = layer_of(r);
    err_t err = in->flags & OPEN_TRUNCATE && !(in->flags & OPEN_WRITE) ? E_INVALID : find_place(r, in->path, &p);
    if (err)
        return err;
    out->file_give = true;
    if (p.entry)
        return open_existing(l, p.entry, in, out);
    if (!(in->flags & OPEN_CREATE) || in->flags & OPEN_DIRECTORY)
        return E_NO_ENTRY;
    err = begin_at(l, &p, FILE_REGULAR, &c);
    return err ? err : end_creation(l, &c, open_stored(l, c.path, in, in->flags | OPEN_EXCLUSIVE, out));
}

err_t serve_locate(struct request *r, const struct images_locate_in *in, struct images_locate_out *out)
{
    struct entry *e;
    char *path = worker_of(r)->scratch;
    err_t err = find(r, in->path, &e);
    if (err || (err = stored_copy_up(layer_of(r), e, false)))
        return err;
    stored_path(layer_of(r), e->stored, path);
    *out = (struct images_locate_out){path, (uint32_t)strlen(path)};
    return E_OK;
}

/* ---- removing and renaming ---- */

static err_t check_kind(const struct entry *e, bool directory)
{
    if ((e->attributes.kind == FILE_DIRECTORY) == directory)
        return E_OK;
    return directory ? E_NOT_DIRECTORY : E_IS_DIRECTORY;
}

static err_t serve_unlink(struct request *r, const struct names_unlink_in *in, struct names_unlink_out *out)
{
    struct entry *e;
    err_t err = find(r, in->path, &e);
    if (!err)
        err = check_kind(e, in->directory);
    return err ? err : entry_remove(layer_of(r), e);
}

/* A name whose stored file was deleted from outside can still be replaced. */
static err_t compare_files(const struct layer *l, const struct entry *a, const struct entry *b, bool *is_same_out)
{
    struct file_attributes of_a, of_b = {0};
    err_t err = entry_attributes(l, a, &of_a);
    if (!err)
        err = entry_attributes(l, b, &of_b);
    *is_same_out = a == b || (!err && of_a.inode == of_b.inode && of_a.device == of_b.device);
    return err == E_NO_ENTRY ? E_OK : err;
}

static err_t serve_rename(struct request *r, const struct names_rename_in *in, struct names_rename_out *out)
{
    struct entry *e;
    struct place to;
    bool is_same = false;
    err_t err = find(r, in->from, &e);
    if (err || (err = find_place(r, in->to, &to)))
        return err;
    if (to.entry && ((err = compare_files(layer_of(r), e, to.entry, &is_same)) || is_same))
        return err;
    for (const struct entry *above = to.directory; above; above = above->parent)
        if (above == e)
            return E_INVALID;
    if (!to.entry)
        return entry_move(layer_of(r), e, to.directory, to.name);
    err = to.directory ? check_kind(to.entry, e->attributes.kind == FILE_DIRECTORY) : E_BUSY;
    return err ? err : entry_move(layer_of(r), e, to.directory, strcpy(to.name, to.entry->name));
}

/* ---- attributes ---- */

static err_t serve_attributes(struct request *r, const struct names_attributes_in *in, struct names_attributes_out *out)
{
    struct entry *e;
    void *attributes = worker_of(r)->scratch;
    *out = (struct names_attributes_out){attributes, sizeof(struct file_attributes)};
    err_t err = find(r, in->path, &e);
    return err ? err : entry_attributes(layer_of(r), e, attributes);
}

static err_t serve_change(struct request *r, const struct names_change_in *in, struct names_change_out *out)
{
    const struct file_change_in change = {in->which, in->mode, in->user, in->group, in->accessed_ns, in->modified_ns};
    struct entry *e;
    err_t err = find(r, in->path, &e);
    if (!err && e->attributes.kind == FILE_SYMLINK && !(in->which & CHANGE_LINK))
        err = E_SYMLINK;
    return err ? err : entry_change(layer_of(r), e, &change);
}

static err_t serve_readlink(struct request *r, const struct names_readlink_in *in, struct names_readlink_out *out)
{
    struct entry *e;
    char *target = worker_of(r)->scratch;
    err_t err = find(r, in->path, &e);
    if (err || (err = entry_readlink(layer_of(r), e, target)))
        return err;
    *out = (struct names_readlink_out){target, (uint32_t)strlen(target)};
    return E_OK;
}

/* What can be written is what the name space has left. */
static err_t serve_space(struct request *r, const struct names_space_in *in, struct names_space_out *out)
{
    return names_space(layer_of(r)->names, DEADLINE_NEVER, "/tmp", &out->total_bytes, &out->free_bytes,
                       &out->total_files, &out->free_files, &out->read_only);
}

const struct names_server path_handlers = {.open = serve_open,
                                           .unlink = serve_unlink,
                                           .mkdir = serve_mkdir,
                                           .rename = serve_rename,
                                           .attributes = serve_attributes,
                                           .change = serve_change,
                                           .link = serve_link,
                                           .symlink = serve_symlink,
                                           .readlink = serve_readlink,
                                           .space = serve_space,
                                           .mknod = serve_mknod};
