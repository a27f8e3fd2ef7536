/* Saves and loads the entries of a root, for checkpoints. Its stored files go with the task's other files.
 * For a directory, `stored` is the file that holds its extended attributes. */
#include "server.h"

#include <abi/mounts.h>
#include <abi/saved.h>
#include <base/try.h>
#include <os/capture.h>
#include <string.h>

#define ENTRIES_PER_ANSWER (CAPTURE_SAVE_RECORD_MAX / sizeof(struct saved_entry))

const struct entry *next_entry(const struct entry *e, uint32_t *depth)
{
    if (e->first) {
        ++*depth;
        return e->first;
    }
    for (; e->parent && !e->next; e = e->parent)
        --*depth;
    return e->next;
}

static err_t save_entries(struct layer *l, uint64_t index, struct saved_entry *rows, struct capture_save_out *out)
{
    struct layer_cursor start = {.entry = l->root};
    if (index && l->saving.entry && l->saving.index == index)
        start = l->saving;
    uint32_t depth = start.depth, count = 0;
    const struct entry *e = start.entry;
    for (out->next = start.index; e && count < ENTRIES_PER_ANSWER; e = next_entry(e, &depth)) {
        if ((!e->changed && !e->first) || out->next++ < index)
            continue;
        rows[count] = (struct saved_entry){e->attributes, e->sequence, e->stored | e->xattrs, depth, e->changed,
                                           e->shadows,    e->removed,  e->mount_point,        ""};
        strlcpy(rows[count++].name, e->name ? e->name : "", sizeof rows->name);
    }
    l->saving = (struct layer_cursor){e, depth, out->next};
    out->record = (const void *)rows;
    out->record_length = count * (uint32_t)sizeof *rows;
    return count ? E_OK : E_NOT_FOUND;
}

static err_t save_file(const struct object *file, struct saved_file *saved, struct capture_save_out *out)
{
    char buffer[LAYER_PATH_BYTES];
    const char *path = entry_path(file->layer, file->entry, buffer);
    if (!path || file->entry->stored)
        return CAPTURE_REFUSE(out, "has a file of its image open that was removed or rewritten since");
    *saved = (struct saved_file){
        .kind = SAVED_AS_PATH, .flags = file->flags, .node = file->layer->number, .position = file->position};
    strlcpy(saved->path, path, sizeof saved->path);
    CAPTURE_RECORD(out, saved);
    return E_OK;
}

/* SAVED_FILE on a root gives E_NOT_FOUND. */
static err_t serve_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    const struct object *o = worker_of(r)->object;
    void *scratch = worker_of(r)->scratch;
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (o->layer->environment)
        return CAPTURE_REFUSE(out, "uses the environment of a login");
    if (layer_is_build(o->layer))
        return CAPTURE_REFUSE(out, "is building an image");
    if (in->what == SAVED_FILE) {
        if (!o->entry)
            return E_NOT_FOUND;
        return save_file(o, scratch, out);
    }
    if (in->what == SAVED_ENTRY)
        return save_entries(o->layer, in->index, scratch, out);
    struct saved_layer *saved = scratch;
    *saved = (struct saved_layer){o->layer->number, o->layer->sequence, ""};
    strlcpy(saved->hash, o->layer->content->hash, sizeof saved->hash);
    CAPTURE_RECORD(out, saved);
    return in->what == SAVED_LAYER ? E_OK : E_BAD_MESSAGE;
}

/* The root comes first. Its number tells those that the image's files had, which earlier releases chose on each node.
 */
static void adopt_inode_base(struct layer *l, uint64_t root_inode)
{
    if (root_inode >> 32 && root_inode < LAYER_NEW_INODES)
        l->inode_base = root_inode >> 32 << 32;
    l->root->attributes.inode = layer_inode_number(l, (uint32_t)l->root->attributes.inode);
}

/* Its parent is the entry of that depth that was loaded last. */
static err_t load_entry(struct layer *l, const struct saved_entry *saved)
{
    struct entry *e = l->root;
    for (uint32_t depth = 1; e && depth < saved->depth; depth++)
        e = e->last;
    if (!e || !memchr(saved->name, 0, sizeof saved->name))
        return E_BAD_MESSAGE;
    if (saved->depth && (e->attributes.kind != FILE_DIRECTORY || e->removed || entry_known(l, e, saved->name)))
        return E_BAD_MESSAGE;
    if (saved->depth)
        TRY(entry_restore(l, e, saved->name, saved->attributes.inode, &e));
    else
        adopt_inode_base(l, saved->attributes.inode);
    const uint64_t inode = e->attributes.inode;
    e->attributes = saved->attributes;
    e->attributes.inode = inode;
    e->sequence = saved->sequence;
    *(e->attributes.kind == FILE_DIRECTORY ? &e->xattrs : &e->stored) = saved->stored;
    e->changed = saved->changed;
    e->shadows = saved->shadows;
    e->removed = saved->removed;
    e->mount_point = saved->mount_point;
    known_change_restored(l, e);
    return E_OK;
}

static err_t serve_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    struct layer *l = layer_of(r);
    if (!capture_is_permitted(in->authority) || l->badges > 1 || l->environment)
        return E_NO_RIGHT;
    if (in->what == SAVED_ENTRY && in->record_length == sizeof(struct saved_entry))
        return load_entry(l, in->record);
    if (in->what != SAVED_LAYER || in->record_length != sizeof(struct saved_layer))
        return E_BAD_MESSAGE;
    layer_clear(l);
    l->sequence = ((const struct saved_layer *)in->record)->sequence;
    out->number = l->number;
    return E_OK;
}

const struct capture_server capture_handlers = {.save = serve_save, .load = serve_load};
