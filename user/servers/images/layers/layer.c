/* The tree of a layer's entries. */
#include "layer.h"

#include <abi/mounts.h>
#include <base/assert.h>
#include <base/crc32c.h>
#include <base/try.h>
#include <os/inodes.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>

#define BUCKETS_FIRST     256u
#define LOOKED_UP_MAX     4096u
#define ENTRIES_SHARE     64u /* a layer's entries take at most about 1/64 of the node's memory */
#define ALL_ENTRIES_SHARE 16u /* and those of all layers 1/16, so that the server stays within its limit */
#define ENTRIES_MIN       (2 * LOOKED_UP_MAX)
#define ADDED_POSITIONS   (1ull << 40) /* of a listing: the image's names come first, then the added ones by sequence */

#define IMAGE_BASES (1ull << 20) /* so the numbers of an image's files are below 2^53, and exact in JavaScript */

static uint64_t all_entries; /* atomic */

/* It is the same on every node. */
static uint64_t inode_base_of(const struct content *c)
{
    return (IMAGE_BASES + crc32c(0, c->hash, strlen(c->hash)) % IMAGE_BASES) << 32;
}

static uint64_t new_inode(void)
{
    static uint64_t count;
    return LAYER_NEW_INODES + os_inode_next(&count);
}

uint64_t layer_inode_number(const struct layer *l, uint64_t in_image)
{
    return l->inode_base | in_image;
}

/* ---- the hash table and the lists of children ---- */

static uint32_t hash_of(const struct entry *directory, const char *name)
{
    const uintptr_t address = (uintptr_t)directory;
    return crc32c(crc32c(0, &address, sizeof address), name, strlen(name));
}

static struct entry *entry_of(struct hash_link *link)
{
    return HASH_ITEM(link, struct entry, link);
}

/* Without memory for a larger table, the chains get longer. */
static void grow_table(struct layer *l, size_t bucket_count)
{
    struct hash_link **larger = calloc(bucket_count, sizeof(struct hash_link *));
    if (larger)
        free(hash_resize(&l->entries, larger, bucket_count));
}

static void attach(struct layer *l, struct entry *e, struct entry *directory)
{
    ASSERT(!e->parent && e != directory);
    if (l->entries.count >= l->entries.bucket_count)
        grow_table(l, 2 * l->entries.bucket_count);
    l->saving.entry = NULL;
    e->parent = directory;
    e->sequence = ++l->sequence;
    e->next = NULL;
    e->previous = directory->last;
    *(directory->last ? &directory->last->next : &directory->first) = e;
    directory->last = e;
    hash_insert(&l->entries, &e->link, hash_of(directory, e->name));
}

static void detach(struct layer *l, struct entry *e)
{
    ASSERT(e->parent);
    l->saving.entry = NULL;
    hash_remove(&l->entries, &e->link);
    *(e->previous ? &e->previous->next : &e->parent->first) = e->next;
    *(e->next ? &e->next->previous : &e->parent->last) = e->previous;
    e->parent = NULL;
}

static void entry_free(struct entry *e)
{
    ASSERT(!e->opens);
    __atomic_sub_fetch(&all_entries, 1, __ATOMIC_RELAXED);
    free(e->name);
    free(e);
}

/* An open entry is freed when it is closed. */
static void discard(struct layer *l, struct entry *e)
{
    ASSERT(!e->first);
    detach(l, e);
    if (!e->opens)
        entry_free(e);
}

void entry_close(struct entry *e)
{
    ASSERT(e->opens > 0);
    if (--e->opens == 0 && !e->parent && e->name)
        entry_free(e);
}

static struct entry *entry_new(const char *name)
{
    struct entry *e = calloc(1, sizeof *e);
    if (e) {
        e->name = strdup(name);
        if (e->name) {
            __atomic_add_fetch(&all_entries, 1, __ATOMIC_RELAXED);
            return e;
        }
    }
    free(e);
    return NULL;
}

struct entry *entry_known(const struct layer *l, const struct entry *directory, const char *name)
{
    struct entry *e = entry_of(hash_find(&l->entries, hash_of(directory, name)));
    while (e && (e->parent != directory || strcmp(e->name, name) != 0))
        e = entry_of(hash_find_next(&e->link));
    return e;
}

/* ---- looking up ---- */

static err_t read_inode(const struct layer *l, uint64_t inode, struct entry *e)
{
    err_t err = erofs_inode(&l->content->fs, inode, &e->attributes, &e->data);
    e->attributes.device = FILE_DEVICE_IMAGE;
    e->attributes.inode = layer_inode_number(l, inode);
    return err;
}

err_t entry_child(struct layer *l, struct entry *directory, const char *name, struct entry **entry_out)
{
    uint64_t inode;
    struct entry *e = *entry_out = entry_known(l, directory, name);
    if (e)
        return e->removed ? E_NO_ENTRY : E_OK;
    err_t err = erofs_lookup(&l->content->fs, &directory->data, name, &inode);
    if (err)
        return err;
    e = entry_new(name);
    if (!e)
        return E_NO_MEMORY;
    err = read_inode(l, inode, e);
    if (err) {
        entry_free(e);
        return err;
    }
    e->shadows = true;
    attach(l, e, directory);
    l->looked_up++;
    *entry_out = e;
    return E_OK;
}

static void release_forgotten(struct layer *l)
{
    for (struct entry *e = l->forgotten; e; e = l->forgotten) {
        l->forgotten = e->next;
        entry_close(e);
    }
}

void layer_trim(struct layer *l)
{
    release_forgotten(l);
    if (l->looked_up < LOOKED_UP_MAX)
        return;
    l->looked_up = 0;
    for (struct entry *e = entry_of(hash_after(&l->entries, NULL)), *next; e; e = next) {
        next = entry_of(hash_after(&l->entries, &e->link));
        if (!e->changed && !e->opens && !e->first)
            discard(l, e);
    }
}

const char *entry_path(const struct layer *l, const struct entry *e, char buffer[LAYER_PATH_BYTES])
{
    char *at = &buffer[LAYER_PATH_BYTES - 1];
    for (*at = 0; e != l->root; e = e->parent) {
        size_t length = strlen(e->name);
        if (!e->parent || (size_t)(at - buffer) <= length)
            return NULL;
        at = memcpy(at - length, e->name, length);
        *--at = '/';
    }
    return *at ? at : "/";
}

/* ---- listing ---- */

/* MOUNT_JOBS may not exist on its server. */
static bool is_listed(const struct layer *l, const struct entry *e)
{
    return !e->removed && (!e->mount_point || e->parent == l->root || strcmp(e->name, ".jobs") != 0);
}

static err_t describe(const struct layer *l, const struct entry *e, struct erofs_entry *out)
{
    struct file_attributes attributes;
    out->kind = e->attributes.kind;
    out->inode = entry_attributes(l, e, &attributes) == E_OK ? attributes.inode : LAYER_NEW_INODES;
    strcpy(out->name, e->name);
    return E_OK;
}

/* *hint is NULL, or what the previous call of this request left there. */
err_t entry_next(struct layer *l, const struct entry *directory, uint64_t *position, const struct entry **hint,
                 struct erofs_entry *out)
{
    while (*position < ADDED_POSITIONS) {
        err_t err = erofs_next(&l->content->fs, &directory->data, position, out);
        if (err == E_NO_ENTRY) {
            *position = ADDED_POSITIONS;
            break;
        }
        const struct entry *e = err ? NULL : entry_known(l, directory, out->name);
        if (!e) {
            out->inode = layer_inode_number(l, out->inode);
            return err;
        }
        if (is_listed(l, e))
            return describe(l, e, out);
    }
    for (const struct entry *e = *hint ? *hint : directory->first; e; e = e->next) {
        if (e->shadows || !is_listed(l, e) || e->sequence < *position - ADDED_POSITIONS)
            continue;
        *position = ADDED_POSITIONS + e->sequence + 1;
        *hint = e;
        return describe(l, e, out);
    }
    return E_NO_ENTRY;
}

/* ---- changing ---- */

static void mark_modified(const struct layer *l, struct entry *e)
{
    e->attributes.modified_ns = e->attributes.changed_ns = os_clock(CLOCK_ID_REALTIME_NS);
    known_change_file(l, e);
}

/* A directory for which the image has a count of 1 keeps it: that tells `find` that subdirectories are not counted. */
static void count_link(struct entry *directory, const struct entry *child, int change)
{
    if (child->attributes.kind == FILE_DIRECTORY && directory->attributes.links >= 2)
        directory->attributes.links += (uint32_t)change;
}

/* Gives a detached entry its place. The name is free there, or only hidden. */
static void place(struct layer *l, struct entry *e, struct entry *directory)
{
    struct entry *hiding = entry_known(l, directory, e->name);
    ASSERT(!hiding || hiding->removed);
    e->shadows = hiding && hiding->shadows;
    e->hides_ns = hiding ? hiding->hides_ns : 0;
    e->generated_ns = 0;
    e->changed = true;
    if (hiding)
        discard(l, hiding);
    attach(l, e, directory);
    known_change_name(l, e);
    count_link(directory, e, 1);
    mark_modified(l, directory);
}

/* A small layer can always grow, so that one program cannot stop the others. */
static bool has_capacity(const struct layer *l)
{
    const uint64_t fitting = content_node_bytes / sizeof(struct entry);
    return l->entries.count < ENTRIES_MIN ||
           (l->entries.count < fitting / ENTRIES_SHARE &&
            __atomic_load_n(&all_entries, __ATOMIC_RELAXED) < fitting / ALL_ENTRIES_SHARE);
}

err_t entry_create(struct layer *l, struct entry *directory, const char *name, uint32_t kind, uint32_t mode,
                   struct entry **entry_out)
{
    struct entry *e = *entry_out = has_capacity(l) ? entry_new(name) : NULL;
    if (!e)
        return E_FULL;
    e->attributes = (struct file_attributes){.kind = kind,
                                             .mode = mode & 07777,
                                             .links = kind == FILE_DIRECTORY ? 2 : 1,
                                             .device = FILE_DEVICE_IMAGE,
                                             .inode = new_inode()};
    mark_modified(l, e);
    e->attributes.accessed_ns = e->attributes.modified_ns;
    place(l, e, directory);
    return E_OK;
}

void entry_withdraw(struct layer *l, struct entry *e)
{
    ASSERT(!e->opens && e->attributes.kind != FILE_DIRECTORY);
    stored_drop_copy(l, e);
    e->attributes = (struct file_attributes){0};
    e->removed = true;
    if (!e->shadows && !e->hides_ns)
        discard(l, e);
}

/* Prepares what must take the entry's place when it leaves, so that leaving cannot fail. */
static err_t prepare_leaving(const struct entry *e, struct entry **hiding_out)
{
    *hiding_out = NULL;
    if (!e->parent || e->mount_point)
        return E_BUSY;
    if (e->shadows || e->hides_ns) {
        *hiding_out = entry_new(e->name);
        if (!*hiding_out)
            return E_NO_MEMORY;
    }
    return E_OK;
}

static void leave(struct layer *l, struct entry *e, struct entry *hiding)
{
    struct entry *directory = e->parent;
    known_change_name(l, e);
    detach(l, e);
    count_link(directory, e, -1);
    mark_modified(l, directory);
    if (!hiding)
        return;
    hiding->changed = hiding->removed = true;
    hiding->shadows = e->shadows;
    hiding->hides_ns = e->hides_ns;
    attach(l, hiding, directory);
}

static err_t require_empty(struct layer *l, const struct entry *directory)
{
    struct erofs_entry first;
    const struct entry *hint = NULL;
    uint64_t position = 0;
    for (const struct entry *child = directory->first; child; child = child->next)
        if (child->first) /* a mount point is not listed, and takes names once its directory has moved */
            return E_NOT_EMPTY;
    err_t err = entry_next(l, directory, &position, &hint, &first);
    if (err == E_NO_ENTRY)
        return E_OK;
    if (err)
        return err;
    return E_NOT_EMPTY;
}

err_t entry_remove(struct layer *l, struct entry *e)
{
    struct entry *hiding;
    if (e->attributes.kind == FILE_DIRECTORY)
        TRY(require_empty(l, e));
    TRY(prepare_leaving(e, &hiding));
    for (struct entry *child = e->first, *next; child; child = next) {
        next = child->next;
        discard(l, child);
    }
    leave(l, e, hiding);
    if (e->stored)
        stored_unlink(l, e->stored);
    stored_drop_xattrs(l, e);
    e->stored = e->attributes.links = 0;
    if (e->attributes.kind == FILE_DIRECTORY)
        e->data = (struct erofs_data){0};
    if (!e->opens)
        entry_free(e);
    return E_OK;
}

err_t entry_forget(struct layer *l, struct entry *e)
{
    struct entry *hiding;
    ASSERT(e->offered && !e->first);
    e->hides_ns = 0;
    const err_t err = prepare_leaving(e, &hiding);
    if (err)
        return err;
    leave(l, e, hiding);
    if (e->stored)
        stored_drop_copy(l, e);
    e->opens++;
    e->next = l->forgotten;
    l->forgotten = e;
    return E_OK;
}

void entry_revert(struct layer *l, struct entry *e)
{
    for (const struct entry *above = e->parent; e != above;) {
        while (e->first)
            e = e->first;
        struct entry *parent = e->parent;
        if (e->stored)
            stored_drop_copy(l, e);
        stored_drop_xattrs(l, e);
        if (e->attributes.kind == FILE_DIRECTORY) /* it may be open, and must get no children again */
            e->data = (struct erofs_data){0};
        discard(l, e);
        e = parent;
    }
}

err_t entry_move(struct layer *l, struct entry *e, struct entry *directory, const char *name)
{
    struct entry *hiding, *replaced;
    ASSERT(entry_known(l, directory, name) != e);
    char *new_name = strdup(name);
    err_t err = prepare_leaving(e, &hiding);
    if (!err && !new_name)
        err = E_NO_MEMORY;
    if (!err)
        err = entry_child(l, directory, name, &replaced);
    if (!err)
        err = entry_remove(l, replaced);
    if (err && err != E_NO_ENTRY) {
        if (hiding)
            entry_free(hiding);
        free(new_name);
        return err;
    }
    leave(l, e, hiding);
    free(e->name);
    e->name = new_name;
    place(l, e, directory);
    return E_OK;
}

void entry_exchange(struct layer *l, struct entry *a, struct entry *b)
{
    const struct entry was[] = {*a, *b};
    struct entry *const both[] = {a, b};
    leave(l, a, NULL);
    leave(l, b, NULL);
    for (int i = 0; i < 2; i++) {
        both[i]->name = was[!i].name;
        place(l, both[i], was[!i].parent);
        both[i]->shadows = was[!i].shadows;
        both[i]->hides_ns = was[!i].hides_ns;
    }
}

err_t entry_restore(struct layer *l, struct entry *directory, const char *name, uint64_t inode,
                    struct entry **entry_out)
{
    struct entry *e = *entry_out = has_capacity(l) ? entry_new(name) : NULL;
    if (!e)
        return E_FULL;
    attach(l, e, directory);
    e->attributes.inode = inode;
    if (inode && inode < LAYER_NEW_INODES)
        return read_inode(l, (uint32_t)inode, e);
    return E_OK;
}

err_t entry_of_removed(const struct layer *l, uint32_t in_image, struct entry **entry_out)
{
    struct entry *e = *entry_out = entry_new("");
    if (!e)
        return E_NO_MEMORY;
    const err_t err = read_inode(l, in_image, e);
    e->attributes.links = 0;
    if (err)
        entry_free(e);
    return err;
}

/* ---- the layer ---- */

void layer_clear(struct layer *l)
{
    for (struct entry *e = l->root->first; e; e = l->root->first) {
        while (e->first)
            e = e->first;
        if (e->stored)
            stored_unlink(l, e->stored);
        discard(l, e);
    }
}

void layer_suspend(struct layer *l)
{
    ASSERT(!l->badges && l->content);
    const struct entry *tmp = entry_known(l, l->root, "tmp");
    for (struct entry *e = tmp ? tmp->first : NULL, *next; e; e = next) {
        next = e->next;
        if (e->offered)
            (void)entry_forget(l, e);
    }
    l->looked_up = LOOKED_UP_MAX;
    layer_trim(l);
    content_close(l->content);
    l->content = NULL;
}

void layer_resume(struct layer *l, struct content *content, handle_t names)
{
    os_handle_close(l->names);
    l->names = names;
    if (l->content)
        content_close(content);
    else
        l->content = content;
}

err_t layer_create(struct content *content, handle_t names, uint32_t user, struct layer **layer_out)
{
    return layer_create_for(NULL, content, names, user, layer_out);
}

err_t layer_create_for(struct environment *environment, struct content *content, handle_t names, uint32_t user,
                       struct layer **layer_out)
{
    struct layer *l = *layer_out = calloc(1, sizeof *l);
    if (!l) {
        content_close(content);
        os_handle_close(names);
        return E_NO_MEMORY;
    }
    l->content = content;
    l->inode_base = inode_base_of(content);
    l->names = names;
    l->user = user;
    l->environment = environment;
    l->root = calloc(1, sizeof *l->root);
    l->known = calloc(1, sizeof *l->known);
    grow_table(l, BUCKETS_FIRST);
    err_t err = E_NO_MEMORY;
    if (l->root && l->known && l->entries.buckets)
        err = read_inode(l, content->fs.root, l->root);
    if (!err)
        err = stored_begin(l);
    if (!err)
        err = layer_furnish(l);
    if (err)
        layer_destroy(l);
    return err;
}

void layer_destroy(struct layer *l)
{
    ASSERT(!l->badges);
    stored_end(l);
    release_forgotten(l);
    for (struct entry *e = entry_of(hash_after(&l->entries, NULL)), *next; e; e = next) {
        next = entry_of(hash_after(&l->entries, &e->link));
        entry_free(e);
    }
    if (l->content)
        content_close(l->content);
    free(l->entries.buckets);
    layer_forget_site_paths(l);
    free(l->furnished);
    free(l->known);
    free(l->root);
    free(l);
}
