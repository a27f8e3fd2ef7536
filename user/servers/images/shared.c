/* The /tmp of an environment also shows what its user owns in the node's /tmp, where SFTP puts new files.
 *
 * - A shared entry stands for the file or directory that has the same path in the node's name space.
 * - All entries below a shared directory are shared. Directly in /tmp, the layer's own entry goes first, and a new name
 *   is the layer's own.
 * - Other programs change the name space at any time. So each lookup and each listing asks it again.
 * - A change is made in the name space first, with the rights of the layer's user. The entries then follow.
 * - Scripts for release 0.5 run `sort /shoal/tmp/x >/tmp/x`. So truncating a file directly in /tmp splits it: the layer
 *   gets a new file. The node's file is hidden until it changes, even if the new one is removed. */
#include "layer_events.h"

#include <abi/roles.h>
#include <abi/saved.h>
#include <base/format.h>
#include <string.h>

static bool is_top(const struct layer *l, const struct entry *directory)
{
    return l->environment && directory->parent == l->root && strcmp(directory->name, "tmp") == 0;
}

static err_t path_in(const struct layer *l, const struct entry *directory, const char *name,
                     char path_out[STORED_PATH_BYTES])
{
    char buffer[LAYER_PATH_BYTES];
    const char *parent = entry_path(l, directory, buffer);
    if (!parent)
        return E_NO_ENTRY;
    return (size_t)base_format(path_out, STORED_PATH_BYTES, "%s/%s", parent, name) < STORED_PATH_BYTES ? E_OK
                                                                                                       : E_TOO_LONG;
}

static err_t ask_name_space(const struct layer *l, const struct entry *directory, const char *name,
                            struct file_attributes *attributes_out)
{
    char path[STORED_PATH_BYTES];
    err_t err = path_in(l, directory, name, path);
    if (err || (err = stored_attributes(l, path, attributes_out)))
        return err == E_NOT_DIRECTORY || err == E_SYMLINK ? E_NO_ENTRY : err;
    const bool is_own = attributes_out->user == l->user && strcmp(path, LAYERS_DIRECTORY) != 0;
    return is_own || entry_is_shared(directory) ? E_OK : E_NO_ENTRY;
}

static bool hides(const struct entry *e, const struct file_attributes *outside)
{
    return e && e->hides_ns && e->hides_ns == outside->changed_ns;
}

err_t shared_child(struct layer *l, struct entry *directory, const char *name, struct entry **entry_out)
{
    struct file_attributes now;
    err_t err = entry_child(l, directory, name, entry_out);
    const bool may_appear = err == E_NO_ENTRY && (entry_is_shared(directory) || is_top(l, directory));
    if (!may_appear && (err || !entry_is_shared(*entry_out)))
        return err;
    const err_t outside = ask_name_space(l, directory, name, &now);
    if (outside && outside != E_NO_ENTRY)
        return outside;
    if (!outside && may_appear && hides(entry_known(l, directory, name), &now))
        return E_NO_ENTRY;
    const bool is_stale = !may_appear && (outside || now.kind != (*entry_out)->attributes.kind);
    if (is_stale && (err = entry_forget(l, *entry_out)))
        return err;
    if (outside)
        return outside;
    if ((may_appear || is_stale) && (err = entry_create(l, directory, name, now.kind, 0, entry_out)))
        return err;
    (*entry_out)->stored = STORED_SHARED;
    (*entry_out)->attributes = now;
    return E_OK;
}

/* ---- one name with two files ---- */

err_t shared_split(struct layer *l, struct entry *e)
{
    char path[STORED_PATH_BYTES];
    handle_t file;
    const struct file_attributes *a = &e->attributes;
    if (!entry_is_shared(e) || !e->parent || !is_top(l, e->parent) || a->kind != FILE_REGULAR || !a->bytes ||
        !(a->mode & 0200 || l->user == OWNER_ADMIN))
        return E_OK;
    const uint64_t number = ++l->sequence;
    stored_path(l, number, path);
    const err_t err = names_open(l->names, DEADLINE_NEVER, OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, a->mode, path,
                                 &file, NULL, NULL);
    if (err)
        return err;
    os_handle_close(file);
    e->stored = number;
    e->hides_ns = a->changed_ns;
    (void)entry_change(l, e, CHANGE_GROUP, a); /* the user may have left that group */
    events_label(l, e);
    return E_OK;
}

bool shared_prefers_layer(struct layer *l, struct entry *e, bool writes)
{
    char own[STORED_PATH_BYTES], outside[STORED_PATH_BYTES];
    struct file_attributes now;
    const bool has_both = ask_name_space(l, e->parent, e->name, &now) == E_OK;
    const bool is_preferred = !has_both || hides(e, &now);
    const bool has_counterpart = has_both ? now.kind == FILE_REGULAR : e->hides_ns != 0;
    if (!writes || !has_counterpart || !e->stored || e->attributes.kind != FILE_REGULAR)
        return is_preferred;
    entry_file(l, e, own);
    if (!is_preferred)
        stored_unlink(l, e->stored);
    else if (path_in(l, e->parent, e->name, outside) || names_rename(l->names, DEADLINE_NEVER, own, outside))
        return true;
    e->stored = STORED_SHARED;
    e->hides_ns = 0;
    return false;
}

/* ---- listing ---- */

static err_t update_name(struct layer *l, struct entry *directory, const char *name)
{
    const err_t err = shared_child(l, directory, name, &(struct entry *){NULL});
    return err == E_NO_ENTRY ? E_OK : err;
}

/* The servers' own directories in /tmp begin with a dot. An admin who empties /tmp must not reach them. */
static bool is_listed(const struct entry *directory, const char *name)
{
    return name[0] != '.' || (entry_is_shared(directory) && strcmp(name, ".") != 0 && strcmp(name, "..") != 0);
}

static err_t add_names(struct layer *l, struct entry *directory, const char *answer, uint32_t bytes)
{
    struct {
        uint32_t kind, length;
    } head;
    err_t err = E_OK;
    for (size_t at = 0; !err && at + sizeof head < bytes; at += sizeof head + ((head.length + 3) & ~3u)) {
        char name[VFS_NAME_MAX + 1] = "";
        memcpy(&head, answer + at, sizeof head);
        if (head.length > VFS_NAME_MAX || at + sizeof head + head.length > bytes)
            return E_BAD_MESSAGE;
        memcpy(name, answer + at + sizeof head, head.length);
        if (is_listed(directory, name))
            err = update_name(l, directory, name);
    }
    return err;
}

err_t shared_list(struct layer *l, struct entry *directory)
{
    char buffer[LAYER_PATH_BYTES], answer[FILE_READDIR_ENTRIES_MAX];
    handle_t opened;
    err_t err = E_OK;
    const char *path = entry_is_shared(directory) || is_top(l, directory) ? entry_path(l, directory, buffer) : NULL;
    if (!path)
        return E_OK;
    for (const struct entry *e = directory->first, *next; e && !err; e = next) {
        next = e->next;
        if (entry_is_shared(e))
            err = update_name(l, directory, e->name);
    }
    if (err || (err = names_open(l->names, DEADLINE_NEVER, OPEN_READ | OPEN_DIRECTORY, 0, path, &opened, NULL, NULL)))
        return err;
    uint64_t position = 0;
    for (uint32_t bytes = 1; !err && bytes;)
        if (!(err = file_readdir(opened, DEADLINE_NEVER, position, &position, answer, sizeof answer, &bytes)))
            err = add_names(l, directory, answer, bytes);
    os_handle_close(opened);
    return err;
}

/* ---- changing ---- */

err_t shared_make_directory(const struct layer *l, const struct vfs_place *p)
{
    char path[STORED_PATH_BYTES];
    const err_t err = path_in(l, entry_of(&p->directory), p->name, path);
    return err ? err : names_mkdir(l->names, DEADLINE_NEVER, p->node.mode, path);
}

err_t shared_remove(struct layer *l, struct entry *e)
{
    char path[STORED_PATH_BYTES];
    entry_file(l, e, path);
    const err_t err = names_unlink(l->names, DEADLINE_NEVER, e->attributes.kind == FILE_DIRECTORY, path);
    if (err)
        return err;
    events_of_entry(l, e, IN_DELETE);
    (void)entry_forget(l, e); /* or the next lookup does */
    return E_OK;
}

/* A replaced name stays where it is. Only admins may add a name with a leading dot to the node's /tmp. */
static bool ends_shared(const struct layer *l, const struct vfs_pair *pair)
{
    const struct entry *directory = entry_of(&pair->to.directory);
    if (!is_top(l, directory))
        return entry_is_shared(directory);
    if (pair->to.exists)
        return entry_is_shared(entry_of(&pair->to.node));
    return entry_is_shared(entry_of(&pair->from.node)) && (pair->to.name[0] != '.' || l->user == OWNER_ADMIN);
}

static err_t move_into_layer(struct layer *l, const struct vfs_pair *pair, const char *from)
{
    char to[STORED_PATH_BYTES];
    struct entry *e = entry_of(&pair->from.node);
    const uint64_t number = ++l->sequence;
    stored_path(l, number, to);
    err_t err = names_rename(l->names, DEADLINE_NEVER, from, to);
    if (err)
        return err;
    e->stored = number;
    if ((err = events_rename(l, pair, false)) && names_rename(l->names, DEADLINE_NEVER, to, from) == E_OK)
        e->stored = STORED_SHARED;
    return err;
}

static err_t move_in_name_space(struct layer *l, const struct vfs_pair *pair, const char *from, bool exchanges)
{
    char to[STORED_PATH_BYTES];
    err_t err = path_in(l, entry_of(&pair->to.directory), pair->to.name, to);
    const uint32_t flags = exchanges ? RENAME_FLAG_EXCHANGE : 0;
    if (err || (err = directory_rename_at(l->names, DEADLINE_NEVER, flags, from, to, l->names, l->names)))
        return err;
    entry_of(&pair->from.node)->stored = STORED_SHARED;
    (void)events_rename(l, pair, exchanges); /* or the next lookups correct the entries */
    return E_OK;
}

err_t shared_rename(struct layer *l, const struct vfs_pair *pair, bool exchanges)
{
    char from[STORED_PATH_BYTES];
    struct entry *e = entry_of(&pair->from.node);
    const bool was_shared = entry_is_shared(e), is_shared = ends_shared(l, pair);
    if (is_top(l, e) || (pair->to.exists && is_top(l, entry_of(&pair->to.node))))
        return E_BUSY;
    if (!was_shared && !is_shared)
        return events_rename(l, pair, exchanges);
    if (was_shared != is_shared && (exchanges || e->attributes.kind == FILE_DIRECTORY))
        return E_CROSS_DEVICE;
    const err_t err = stored_copy_up(l, e, false);
    if (err)
        return err;
    entry_file(l, e, from);
    return is_shared ? move_in_name_space(l, pair, from, exchanges) : move_into_layer(l, pair, from);
}
