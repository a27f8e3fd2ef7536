#include "events.h"

#include <stdlib.h>
#include <string.h>

#include "host.h"

struct watched {
    struct hash_link by_id;
    uint32_t mask, repeated_mask; /* both have IN_IGNORED, which stands for the file's end */
};

static struct hash_table watched;

/* FNV-1a. */
struct file_key events_key(const struct node *node)
{
    uint64_t hash = 0xcbf29ce484222325;
    for (uint32_t i = 0; i < node->handle_bytes; i++)
        hash = (hash ^ (uint8_t)node->handle[i]) * 0x100000001b3;
    return (struct file_key){file_space_of_mount(the_mount.device), hash};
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

static uint32_t mask_of(const struct node *node)
{
    const struct watched *w = node && watched.count ? find(events_key(node).id) : NULL;
    return w ? w->mask : 0;
}

/* ---- reports ---- */

static void set_name(struct file_name *to, struct name name)
{
    ASSERT(strlen(name.text) < sizeof to->text);
    to->directory = events_key(name.directory);
    strcpy(to->text, name.text);
}

static uint32_t mask_of_kind(const struct node *node)
{
    return vfs_mask_of_kind(kind_of_type(node->attributes.type));
}

/* The mode hides nothing from a directory's watch, since only the server knows who may read the file. */
bool events_are_wanted(const struct node *node)
{
    return mask_of(node) || mask_of(node->parent);
}

void events_of_use(const struct node *node, uint32_t mask)
{
    struct node *directory = node->orphan || node->is_removed ? NULL : node->parent;
    if (!((mask_of(node) | mask_of(directory)) & mask))
        return;
    struct file_event e = {mask | mask_of_kind(node), 0444, .file = events_key(node)};
    if (directory)
        set_name(&e.name, (struct name){directory, node->name});
    host_report_event(&e);
}

void events_of_end(const struct node *node)
{
    if (mask_of(node))
        host_report_event(&(struct file_event){IN_DELETE_SELF, .file = events_key(node)});
}

void events_of_new_name(struct name name, uint32_t kind, const struct node *linked)
{
    if (!mask_of(name.directory) && !mask_of(linked))
        return;
    struct file_event e = {.mask = IN_CREATE | vfs_mask_of_kind(kind)};
    if (linked)
        e.file = events_key(linked);
    set_name(&e.name, name);
    host_report_event(&e);
}

err_t events_before_loss(struct node *node, const struct identity *who)
{
    if (mask_of(node))
        return node_refresh(node, who);
    return E_OK;
}

/* The node's attributes are still those from before the loss of the name. */
static uint32_t mask_of_loss(const struct node *node)
{
    const bool was_last = node_is_directory(node) || node->attributes.nlink <= 1;
    return was_last && !node->uses && !node->orphan ? IN_DELETE_SELF : 0;
}

void events_of_removal(struct name name, const struct node *node)
{
    if (!mask_of(name.directory) && !mask_of(node))
        return;
    struct file_event e = {IN_DELETE | mask_of_kind(node) | mask_of_loss(node), .file = events_key(node)};
    set_name(&e.name, name);
    host_report_event(&e);
}

void events_of_rename(struct name from, const struct node *node, struct name to, const struct node *replaced)
{
    if (!mask_of(from.directory) && !mask_of(to.directory) && !mask_of(node) && !mask_of(replaced))
        return;
    struct file_event e = {IN_MOVE | mask_of_kind(node), .file = events_key(node)};
    if (replaced) {
        e.mask |= mask_of_loss(replaced);
        e.replaced = events_key(replaced);
    }
    set_name(&e.name, from);
    set_name(&e.new_name, to);
    host_report_event(&e);
}
