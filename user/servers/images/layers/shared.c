/* The /tmp of an environment gets copies of what its user owns in the node's /tmp, where SFTP puts new files.
 *
 * - Such a name first appears as an *offered* entry directly in /tmp. That is empty, but has its final inode number,
 * and shows the attributes of the node's file. Each lookup and each listing asks the name space for them again.
 * - Its first use copies the file, or the directory with all that is in it. So an upload that is only used through
 *   /shoal/tmp takes no further space, and leaves nothing behind.
 * - From then on it is an entry like any other. Only the next upload replaces it, once that is complete.
 * - `hides_ns` stays with the name. So a name that was removed is not offered again until the node's file changes.
 * - The node's files are only read, with the rights of the layer's user. */
#include "layer_events.h"

#include <abi/saved.h>
#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <string.h>

/* A file in the node's /tmp. */
struct source {
    char path[LAYER_PATH_BYTES];
    struct file_attributes attributes;
};

bool shared_is_top(const struct layer *l, const struct entry *directory)
{
    return l->environment && directory->parent == l->root && strcmp(directory->name, "tmp") == 0;
}

/* E_NO_ENTRY. E_ACCESS: it is not the user's. */
static err_t find_source(const struct layer *l, const struct entry *directory, const char *name, struct source *s)
{
    char buffer[LAYER_PATH_BYTES];
    const char *parent = entry_path(l, directory, buffer);
    if (!parent || (size_t)base_format(s->path, sizeof s->path, "%s/%s", parent, name) >= sizeof s->path)
        return E_TOO_LONG;
    const err_t err = stored_attributes(l, s->path, &s->attributes);
    if (err)
        return err == E_NOT_DIRECTORY || err == E_SYMLINK ? E_NO_ENTRY : err;
    const bool is_own = s->attributes.user == l->user && strcmp(s->path, LAYERS_DIRECTORY) != 0;
    return is_own || !shared_is_top(l, directory) ? E_OK : E_ACCESS;
}

static bool is_absent(err_t err)
{
    return err == E_NO_ENTRY || err == E_ACCESS;
}

static bool hides(const struct entry *e, const struct source *s)
{
    return e && e->hides_ns && e->hides_ns == s->attributes.changed_ns;
}

static void follow(struct entry *e, const struct source *s)
{
    const struct file_attributes own = e->attributes;
    e->attributes = s->attributes;
    e->attributes.device = own.device;
    e->attributes.inode = own.inode;
    e->attributes.links = own.links;
    e->hides_ns = s->attributes.changed_ns;
}

typedef err_t name_visitor(struct layer *l, struct entry *directory, const char *name);

static err_t visit_answer(struct layer *l, struct entry *directory, const char *answer, uint32_t bytes,
                          name_visitor *visit)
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
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            err = visit(l, directory, name);
    }
    return err;
}

/* Visits the names that the node has in the same directory. */
static err_t visit_sources(struct layer *l, struct entry *directory, name_visitor *visit)
{
    char buffer[LAYER_PATH_BYTES], answer[FILE_READDIR_ENTRIES_MAX];
    handle_t opened;
    const char *path = entry_path(l, directory, buffer);
    ASSERT(path);
    err_t err = names_open(l->names, DEADLINE_NEVER, OPEN_READ | OPEN_DIRECTORY, 0, path, &opened, NULL, NULL);
    if (err)
        return is_absent(err) ? E_OK : err;
    uint64_t position = 0;
    for (uint32_t bytes = 1; !err && bytes;) {
        err = file_readdir(opened, DEADLINE_NEVER, position, &position, answer, sizeof answer, &bytes);
        if (!err)
            err = visit_answer(l, directory, answer, bytes, visit);
    }
    os_handle_close(opened);
    return err;
}

/* ---- copying ---- */

/* Gives a free name or a file the source's place. A directory stays empty. */
static err_t add_entry(struct layer *l, struct entry *directory, const char *name, const struct source *s, bool fills,
                       struct entry **entry_out)
{
    const uint32_t kind = s->attributes.kind;
    uint64_t number = 0;
    err_t err = E_OK;
    if (kind != FILE_DIRECTORY)
        err = stored_begin_import(l, s->path, kind, &number);
    if (err)
        return err;
    if (fills)
        err = stored_import(l, s->path, &s->attributes, number);
    struct entry *old = entry_known(l, directory, name);
    if (!err && old && !old->removed)
        err = events_remove(l, old);
    if (!err)
        err = entry_create(l, directory, name, kind, 0, entry_out);
    if (err) {
        if (number)
            stored_unlink(l, number);
        return err;
    }
    (*entry_out)->stored = number;
    follow(*entry_out, s);
    events_label(l, *entry_out);
    return E_OK;
}

static err_t copy_name(struct layer *l, struct entry *directory, const char *name)
{
    struct source s;
    if (entry_known(l, directory, name)) /* the node's directory has changed during the listing */
        return E_OK;
    err_t err = find_source(l, directory, name, &s);
    if (!err)
        err = add_entry(l, directory, name, &s, true, &(struct entry *){NULL});
    return is_absent(err) ? E_OK : err;
}

/* Fills an empty directory, or leaves it empty. */
static err_t copy_tree(struct layer *l, struct entry *top)
{
    err_t err = E_OK;
    uint32_t depth = 0;
    struct entry *e = top;
    do {
        const uint64_t modified_ns = e->attributes.modified_ns, changed_ns = e->attributes.changed_ns;
        if (e->attributes.kind == FILE_DIRECTORY)
            err = visit_sources(l, e, copy_name);
        e->attributes.modified_ns = modified_ns;
        e->attributes.changed_ns = changed_ns;
        if (err)
            break;
        e = (struct entry *)next_entry(e, &depth);
    } while (e && (int32_t)depth > 0);
    if (!err)
        return E_OK;
    while (top->first)
        entry_revert(l, top->first);
    top->attributes.links = 2;
    return err;
}

err_t shared_copy(struct layer *l, struct entry *e, bool empty)
{
    char buffer[LAYER_PATH_BYTES];
    if (!e->offered)
        return E_OK;
    const char *path = entry_path(l, e, buffer);
    if (!path) /* the node's file has gone during this request */
        return E_NO_ENTRY;
    if (empty)
        e->attributes.bytes = 0;
    err_t err;
    if (e->stored)
        err = stored_import(l, path, &e->attributes, e->stored);
    else
        err = copy_tree(l, e);
    e->offered = err != E_OK;
    return err;
}

/* ---- offering ---- */

/* Only files and directories get their contents later. An offer that carry.c has passed over needs a new number. */
static bool is_still_valid(const struct layer *l, const struct entry *e, const struct source *s)
{
    const uint32_t kind = e->attributes.kind;
    return kind == s->attributes.kind && entry_is_uncarried(l, e) &&
           (kind == FILE_REGULAR || kind == FILE_DIRECTORY || hides(e, s));
}

err_t shared_child(struct layer *l, struct entry *directory, const char *name, struct entry **entry_out)
{
    struct source s;
    TRY(shared_copy(l, directory, false));
    err_t err = entry_child(l, directory, name, entry_out);
    const bool may_appear = err == E_NO_ENTRY && shared_is_top(l, directory);
    if (!may_appear && (err || !(*entry_out)->offered))
        return err;
    const err_t outside = find_source(l, directory, name, &s);
    if (outside && !is_absent(outside))
        return outside;
    if (!outside && may_appear && hides(entry_known(l, directory, name), &s))
        return E_NO_ENTRY;
    if (!outside && !may_appear && is_still_valid(l, *entry_out, &s)) {
        follow(*entry_out, &s);
        return E_OK;
    }
    if (!may_appear)
        TRY(entry_forget(l, *entry_out));
    if (outside)
        return E_NO_ENTRY;
    err = add_entry(l, directory, name, &s, false, entry_out);
    if (!err)
        (*entry_out)->offered = true;
    return err;
}

/* The servers' own directories in /tmp begin with a dot. A full layer must still list its own names. */
static err_t offer_name(struct layer *l, struct entry *directory, const char *name)
{
    if (name[0] == '.' && !entry_known(l, directory, name))
        return E_OK;
    const err_t err = shared_child(l, directory, name, &(struct entry *){NULL});
    return err == E_NO_ENTRY || err == E_FULL ? E_OK : err;
}

err_t shared_list(struct layer *l, struct entry *directory)
{
    struct source s;
    if (!shared_is_top(l, directory))
        return E_OK;
    for (struct entry *e = directory->first, *next; e; e = next) {
        next = e->next;
        if (e->offered && is_absent(find_source(l, directory, e->name, &s)))
            (void)entry_forget(l, e); /* or its next lookup does */
    }
    return visit_sources(l, directory, offer_name);
}

/* ---- for SFTP. The layer may be suspended. ---- */

/* The layer's own entries along a path. */
struct trail {
    struct entry *top;           /* the one directly in /tmp, or NULL */
    struct entry *last;          /* the deepest, or /tmp */
    char name[VFS_NAME_MAX + 1]; /* the first name without an entry; empty if there is none */
};

static struct trail trace(const struct layer *l, const char *path)
{
    struct trail t = {.last = entry_known(l, l->root, "tmp")};
    for (size_t length; t.last; path += length + (path[length] == '/')) {
        length = strcspn(path, "/");
        if (!length)
            break;
        strlcpy(t.name, path, length < sizeof t.name ? length + 1 : sizeof t.name);
        struct entry *e = entry_known(l, t.last, t.name);
        if (!e || e->removed || e->offered || e->mount_point || (!t.top && !entry_is_uncarried(l, e)))
            break;
        t = (struct trail){t.top ? t.top : e, e, ""};
    }
    return t;
}

enum image_temporary shared_compare(const struct layer *l, const char *path)
{
    struct source s;
    struct file_attributes own;
    const struct trail t = trace(l, path);
    if (!t.top)
        return path[0] ? TEMPORARY_ABSENT : TEMPORARY_SAME;
    const err_t err = find_source(l, t.top->parent, t.top->name, &s);
    if (err == E_ACCESS || (err && !t.top->hides_ns))
        return TEMPORARY_PRIVATE;
    if (find_source(l, t.last->parent, t.last->name, &s))
        return TEMPORARY_NEWER;
    const struct file_attributes *a = &s.attributes;
    if (a->kind == FILE_DIRECTORY && t.last->attributes.kind == FILE_DIRECTORY)
        return t.name[0] ? TEMPORARY_ABSENT : TEMPORARY_SAME;
    if (!hides(t.last, &s) || entry_attributes(l, t.last, &own))
        return TEMPORARY_OLDER;
    const bool is_same = own.modified_ns == a->modified_ns && own.bytes == a->bytes && own.mode == a->mode;
    return is_same ? TEMPORARY_SAME : TEMPORARY_NEWER;
}

/* As on one file system, a file keeps the mode that a command gave it, unless the upload brings a new one. */
static err_t renew(struct layer *l, struct entry *directory, const char *name)
{
    struct source s;
    struct file_attributes own;
    struct entry *e = entry_known(l, directory, name);
    err_t err = find_source(l, directory, name, &s);
    if (err)
        return is_absent(err) ? E_OK : err;
    const uint32_t mode = s.attributes.mode, kind = s.attributes.kind;
    if (e && (e->mount_point || e->attributes.kind == FILE_DIRECTORY))
        return E_OK;
    if (e && e->stored && e->attributes.mode == mode && !entry_attributes(l, e, &own) && own.kind == kind)
        s.attributes.mode = own.mode;
    err = add_entry(l, directory, name, &s, true, &e);
    if (err)
        return is_absent(err) ? E_OK : err;
    e->attributes.mode = mode;
    events_of_entry(l, e, IN_CREATE);
    if (kind == FILE_DIRECTORY)
        return copy_tree(l, e);
    return E_OK;
}

err_t shared_update(struct layer *l, const char *path, bool copies)
{
    struct source s;
    struct trail t = trace(l, path);
    if (!t.top) {
        struct entry *e = t.last ? entry_known(l, t.last, t.name) : NULL;
        if (copies && e && e->removed)
            e->hides_ns = 0;
        return E_OK;
    }
    if (!copies) {
        if (!t.name[0] && !find_source(l, t.last->parent, t.last->name, &s))
            t.last->hides_ns = s.attributes.changed_ns;
        return E_OK;
    }
    if (strcmp(t.name, ".") == 0 || strcmp(t.name, "..") == 0)
        return E_INVALID;
    if (t.name[0]) {
        if (t.last->attributes.kind == FILE_DIRECTORY)
            return renew(l, t.last, t.name);
        return E_OK;
    }
    strlcpy(t.name, t.last->name, sizeof t.name); /* the entry is about to be freed */
    return renew(l, t.last->parent, t.name);
}
