/* The server's side of abi/known_paths.h: a layer's changes, the entries of the table, and opening a known file.
 *
 * A changed name hides all that lies below it from the table. So nothing below it needs a mark, and a directory with
 * many changed names counts as one. That keeps the filter sparse, and the recalls few. */
#include "server.h"

#include <abi/mounts.h>
#include <base/assert.h>
#include <base/crc32c.h>
#include <base/try.h>
#include <string.h>

#define MARKED_NAMES_MAX 32u /* in one directory */

static bool is_of_image(const struct entry *e)
{
    return e->attributes.inode && e->attributes.inode < LAYER_NEW_INODES;
}

static uint32_t number_of(const struct entry *e)
{
    return (uint32_t)e->attributes.inode;
}

/* No name is empty, so that stands for the file itself. */
static uint32_t mark_of(const struct entry *file, const char *name)
{
    const uint32_t number = number_of(file);
    return crc32c(crc32c(0, &number, sizeof number), name, strlen(name));
}

/* ---- changes ---- */

static void add_change(const struct layer *l, uint32_t mark)
{
    struct known_changes *changes = &l->known->changes;
    if (known_mark_is_changed(changes, mark))
        return;
    for (uint32_t which = 0; which < 2; which++)
        changes->words[known_bit_of(mark, which) / 64] |= 1ull << known_bit_of(mark, which) % 64;
    if (l->known->is_used && l->content)
        content_recall(l->content);
}

static bool is_hidden(const struct entry *e)
{
    while (e && !e->has_changed_name)
        e = e->parent;
    return e != NULL;
}

void known_change_file(const struct layer *l, struct entry *e)
{
    e->changed = true;
    if (is_of_image(e) && !is_hidden(e))
        add_change(l, mark_of(e, ""));
}

void known_change_name(const struct layer *l, struct entry *e)
{
    struct entry *directory = e->parent;
    ASSERT(directory);
    e->has_changed_name = true;
    if (is_hidden(directory))
        return;
    add_change(l, mark_of(directory, e->name));
    if (++directory->marked_names > MARKED_NAMES_MAX && directory->parent)
        known_change_name(l, directory);
}

void known_change_restored(const struct layer *l, struct entry *e)
{
    uint64_t inode;
    if (!e->changed)
        return;
    const bool is_in_place =
        !e->parent || (is_of_image(e) && !e->mount_point &&
                       !erofs_lookup(&l->content->fs, &e->parent->data, e->name, &inode) && inode == number_of(e));
    if (is_in_place)
        known_change_file(l, e);
    else
        known_change_name(l, e);
}

/* ---- the table ---- */

/* A watch must see each use, and a build's files have nominal owners. */
static bool uses_table(const struct layer *l)
{
    return !l->space && !layer_is_build(l);
}

err_t serve_known_paths(struct request *r, const struct images_known_paths_in *in, struct images_known_paths_out *out)
{
    const struct layer *l = layer_of(r);
    if (!uses_table(l) || content_grant(l->content, r->reply))
        return E_NOT_SUPPORTED;
    l->known->is_used = true;
    *out = (struct images_known_paths_out){
        .table_at = l->content->table_at,
        .buckets = 1,
        .inode_base = layer_inode_number(l, 0),
        .user = l->user,
        .changes = memcpy(worker_of(r)->scratch, &l->known->changes, sizeof l->known->changes),
        .changes_length = sizeof l->known->changes};
    return E_OK;
}

err_t serve_table(struct request *r, const struct images_table_in *in, struct images_table_out *out)
{
    const struct layer *l = layer_of(r);
    struct images_known_paths_out known;
    TRY(serve_known_paths(r, &(struct images_known_paths_in){0}, &known));
    *out = (struct images_table_out){
        .inode_base = known.inode_base, .changes = known.changes, .changes_length = known.changes_length};
    out->ticket = content_lend_table(l->content, l->user, r->reply, &out->buckets);
    return out->ticket ? E_OK : E_NOT_SUPPORTED;
}

static void add_mark(struct known_path *path, uint32_t mark)
{
    if (path->mark_count < KNOWN_MARKS_MAX)
        path->marks[path->mark_count] = mark;
    path->mark_count++;
}

void known_note_lookup(const struct layer *l, const struct entry *directory, const char *name)
{
    if (l->known->walk)
        add_mark(l->known->walk, mark_of(directory, name));
}

static void describe(struct known_path *path, const struct entry *e)
{
    add_mark(path, mark_of(e, ""));
    path->attributes = e->attributes;
    path->attributes.inode = number_of(e);
    path->run_at = e->data.run_at;
    path->run_bytes = e->data.run_bytes;
    path->tail_at = e->data.tail_at;
}

err_t serve_look_up(struct request *r, const struct images_look_up_in *in, struct images_look_up_out *out)
{
    struct layer *l = layer_of(r);
    const struct vfs v = layer_vfs(l, NULL);
    struct known_path *path = (void *)worker_of(r)->scratch;
    struct vfs_place p;
    if (in->path[0] != '/')
        return E_INVALID;
    *path = (struct known_path){.user = l->user};
    *out = (struct images_look_up_out){path, sizeof *path};
    l->known->walk = path;
    const err_t err = vfs_find(&v, &(struct vfs_path){.start = VFS_ROOT, .text = in->path}, &p);
    l->known->walk = NULL;
    if (err && err != E_NO_ENTRY)
        return err;
    if (!err)
        describe(path, entry_of(&p.node));
    if (uses_table(l) && known_path_applies(path, &l->known->changes)) {
        struct lookup_entry entry = {in->path_length, DEADLINE_NEVER, .found = *path};
        memcpy(entry.path, in->path, in->path_length);
        content_add_known(l->content, l->user, &entry);
        return err;
    }
    path->mark_count = 0;
    if (err)
        return err;
    return entry_attributes(l, entry_of(&p.node), &path->attributes);
}

/* ---- opening ---- */

static struct entry *find_at(struct layer *l, const struct entry *start, const char *text, uint32_t number)
{
    const struct vfs v = layer_vfs(l, NULL);
    struct vfs_place p;
    if (vfs_find(&v, &(struct vfs_path){.start = (uintptr_t)start, .text = text}, &p))
        return NULL;
    struct entry *e = entry_of(&p.node);
    return is_of_image(e) && number_of(e) == number ? e : NULL;
}

/* The file, or a directory on its path, may have another name now. */
static struct entry *find_moved(struct layer *l, const char *path, uint32_t number)
{
    uint32_t depth = 0;
    for (const struct entry *e = l->root; e; e = next_entry(e, &depth)) {
        if (!e->has_changed_name || !is_of_image(e))
            continue;
        if (number_of(e) == number)
            return (struct entry *)e;
        for (const char *slash = path; e->attributes.kind == FILE_DIRECTORY;) {
            slash = strchr(slash + 1, '/');
            if (!slash)
                break;
            struct entry *found = find_at(l, e, slash + 1, number);
            if (found)
                return found;
        }
    }
    return NULL;
}

err_t serve_open_known(struct request *r, const struct images_open_known_in *in, struct images_open_known_out *out)
{
    struct layer *l = layer_of(r);
    if (in->path[0] != '/')
        return E_INVALID;
    struct entry *e = find_at(l, l->root, in->path, in->inode);
    if (!e)
        e = find_moved(l, in->path, in->inode);
    if (!e)
        TRY(entry_of_removed(l, in->inode, &e));
    e->opens++;
    out->file_give = true;
    err_t err;
    if (e->attributes.kind == FILE_REGULAR)
        err = object_create(l, e, OPEN_READ | OBJECT_KNOWN, &out->file);
    else
        err = E_INVALID;
    entry_close(e);
    return err;
}
