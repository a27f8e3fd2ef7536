#include "events.h"

#include <base/fnv.h>
#include <stdlib.h>
#include <string.h>

#include "host.h"

struct watched {
    struct hash_link by_id;
    uint32_t mask, repeated_mask; /* both have IN_IGNORED, which stands for the file's end */
};

static struct hash_table watched;

struct file_key events_key(const struct inode *inode)
{
    return (struct file_key){file_space_of_mount(the_mount.device), fnv1a_64(inode->handle, inode->handle_bytes)};
}

/* ---- the watched files ---- */

static struct watched *find(uint64_t id)
{
    return HASH_ITEM(hash_find(&watched, id), struct watched, by_id);
}

static bool make_space(void)
{
    if (watched.count < watched.bucket_count)
        return true;
    const size_t count = 2 * watched.bucket_count + 31;
    struct hash_link **buckets = calloc(count, sizeof *buckets);
    if (buckets)
        free(hash_resize(&watched, buckets, count));
    return buckets != NULL;
}

bool events_want(uint64_t id, uint32_t mask)
{
    struct watched *w = find(id);
    if (!w) {
        w = make_space() ? calloc(1, sizeof *w) : NULL;
        if (!w)
            return false;
        hash_insert(&watched, &w->by_id, id);
    }
    w->mask |= mask | IN_IGNORED;
    w->repeated_mask |= mask | IN_IGNORED;
    return true;
}

void events_begin_sweep(void)
{
    for (struct hash_link *link = hash_after(&watched, NULL); link; link = hash_after(&watched, link))
        HASH_ITEM(link, struct watched, by_id)->repeated_mask = 0;
}

void events_end_sweep(void)
{
    for (struct hash_link *link = hash_after(&watched, NULL), *next; link; link = next) {
        struct watched *w = HASH_ITEM(link, struct watched, by_id);
        next = hash_after(&watched, link);
        w->mask = w->repeated_mask;
        if (w->mask)
            continue;
        hash_remove(&watched, link);
        free(w);
    }
}

static uint32_t mask_of(const struct inode *inode)
{
    const struct watched *w = inode && watched.count ? find(events_key(inode).id) : NULL;
    return w ? w->mask : 0;
}

/* ---- reports ---- */

static void set_name(struct file_name *to, struct name name)
{
    ASSERT(strlen(name.text) < sizeof to->text);
    to->directory = events_key(name.directory);
    strcpy(to->text, name.text);
}

static uint32_t mask_of_kind(const struct inode *inode)
{
    return vfs_mask_of_kind(kind_of_type(inode->attributes.type));
}

/* The mode hides nothing from a directory's watch, since only the server knows who may read the file. */
bool events_are_wanted(const struct inode *inode)
{
    return mask_of(inode) || mask_of(inode->parent);
}

void events_of_use(const struct inode *inode, uint32_t mask)
{
    struct inode *directory = inode->orphan || inode->is_removed ? NULL : inode->parent;
    if (!((mask_of(inode) | mask_of(directory)) & mask))
        return;
    struct file_event e = {mask | mask_of_kind(inode), 0444, .file = events_key(inode)};
    if (directory)
        set_name(&e.name, (struct name){directory, inode->name});
    host_report_event(&e);
}

void events_of_end(const struct inode *inode)
{
    if (mask_of(inode))
        host_report_event(&(struct file_event){IN_DELETE_SELF, .file = events_key(inode)});
}

void events_of_new_name(struct name name, uint32_t kind, const struct inode *linked)
{
    if (!mask_of(name.directory) && !mask_of(linked))
        return;
    struct file_event e = {.mask = IN_CREATE | vfs_mask_of_kind(kind)};
    if (linked)
        e.file = events_key(linked);
    set_name(&e.name, name);
    host_report_event(&e);
}

err_t events_before_loss(struct inode *inode, const struct identity *who)
{
    if (mask_of(inode))
        return inode_refresh(inode, who);
    return E_OK;
}

/* The inode's attributes are still those from before the loss of the name. */
static uint32_t mask_of_loss(const struct inode *inode)
{
    const bool was_last = inode_is_directory(inode) || inode->attributes.nlink <= 1;
    return was_last && !inode->uses && !inode->orphan ? IN_DELETE_SELF : 0;
}

void events_of_removal(struct name name, const struct inode *inode)
{
    if (!mask_of(name.directory) && !mask_of(inode))
        return;
    struct file_event e = {IN_DELETE | mask_of_kind(inode) | mask_of_loss(inode), .file = events_key(inode)};
    set_name(&e.name, name);
    host_report_event(&e);
}

void events_of_rename(struct name from, const struct inode *inode, struct name to, const struct inode *replaced)
{
    if (!mask_of(from.directory) && !mask_of(to.directory) && !mask_of(inode) && !mask_of(replaced))
        return;
    struct file_event e = {IN_MOVE | mask_of_kind(inode), .file = events_key(inode)};
    if (replaced) {
        e.mask |= mask_of_loss(replaced);
        e.replaced = events_key(replaced);
    }
    set_name(&e.name, from);
    set_name(&e.new_name, to);
    host_report_event(&e);
}
