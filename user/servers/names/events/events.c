/* Reports the changes of files in memory.
 *
 * A layer's stored file is read and written here, but has its real name in the image server. While that layer has
 * watches, a *label* holds the name. */
#include "memory/memory.h"
#include "paths/paths.h"
#include "private.h"

#include <base/assert.h>
#include <base/try.h>
#include <os/memory.h>
#include <string.h>

static struct file_name *labels; /* by node */

static bool events_are_wanted(void)
{
    return events && events->by_file.count;
}

static struct file_key key_of(uint32_t n)
{
    const struct memfs_node *node = &memfs.nodes[n];
    if (node->is_proxy && node->device == FILE_DEVICE_DATA)
        return (struct file_key){SPACE_DATA, node->inode};
    return (struct file_key){SPACE_NAMES, node->content};
}

static void set_name(struct file_name *name, struct file_key directory, const char *text)
{
    name->directory = directory;
    strcpy(name->text, text);
}

static struct file_event event_of_name(uint32_t name, uint32_t mask)
{
    const struct memfs_node *node = &memfs.nodes[name];
    struct file_event e = {.mask = mask | vfs_mask_of_kind(node->kind), .file = key_of(name)};
    set_name(&e.name, key_of(node->parent), node->name);
    return e;
}

static void recall_readers(uint32_t name)
{
    mapping_recall_grants(&memfs.nodes[memfs_content(&memfs, name)]);
}

void events_before_watch(uint32_t n)
{
    recall_readers(n);
    for (uint32_t child = memfs.nodes[n].first_child; child != MEMFS_NONE; child = memfs.nodes[child].next)
        recall_readers(child);
}

bool events_may_watch(const struct open_file *file)
{
    const struct memfs_node *link = &memfs.nodes[file->name];
    if (link->has_label)
        return true;
    return events_are_wanted() && (vfs_is_watched(events, key_of(file->index)) ||
                                   (link->linked && file->name && vfs_is_watched(events, key_of(link->parent))));
}

err_t events_label(struct request *r, const struct inotify_label_in *in, struct inotify_label_out *out)
{
    uint32_t n;
    if (in->space < SPACE_LAYERS)
        return E_INVALID;
    TRY(tree_find_node(in->path, E_NO_ENTRY, &n));
    if (!labels && os_pages(memfs.node_limit * sizeof *labels, (void **)&labels))
        return E_FULL;
    set_name(&labels[n], (struct file_key){in->space, in->directory}, in->name);
    memfs.nodes[n].has_label = true;
    recall_readers(n);
    if (events)
        vfs_watches_move(events, (struct file_key){in->space, in->original}, key_of(n));
    out->id = key_of(n).id;
    return E_OK;
}

/* The name may have been removed since the file was opened. */
static void report_use(uint32_t content, uint32_t name, uint32_t mask)
{
    const struct memfs_node *file = &memfs.nodes[content], *link = &memfs.nodes[name];
    struct file_key directory = {0};
    ASSERT(labels || !link->has_label);
    if (link->linked && link->content == content)
        directory = link->has_label ? labels[name].directory : key_of(link->parent);
    if (!vfs_is_watched(events, directory) && !vfs_is_watched(events, key_of(content)))
        return;
    struct file_event e = {mask | vfs_mask_of_kind(file->kind), file->mode, file->user, file->group,
                           .file = key_of(content)};
    set_name(&e.name, directory, link->has_label ? labels[name].text : link->name);
    vfs_report(events, &e);
}

void events_of_node(uint32_t name, uint32_t mask)
{
    if (events_are_wanted() && name != MEMFS_NONE)
        report_use(memfs_content(&memfs, name), name, mask);
}

void events_of_file(const struct open_file *file, uint32_t mask)
{
    if (events_are_wanted() && file->kind == OPEN_MEMORY && file->name && !(file->flags & OPEN_NAME_ONLY))
        report_use(file->index, file->name, mask);
}

void events_of_xattrs(const struct open_file *file)
{
    if (events_are_wanted() && file->name)
        report_use(file->index, file->name, IN_ATTRIB);
}

void events_created(uint32_t name)
{
    if (!events_are_wanted())
        return;
    const struct file_event e = event_of_name(name, IN_CREATE);
    vfs_report(events, &e);
}

void events_removing(uint32_t name)
{
    if (!events_are_wanted() || memfs.nodes[name].first_child != MEMFS_NONE)
        return;
    const struct memfs_node *file = &memfs.nodes[memfs_content(&memfs, name)];
    const struct file_event e =
        event_of_name(name, IN_DELETE | (file->links == 1 && !file->holds ? IN_DELETE_SELF : 0));
    vfs_report(events, &e);
}

void events_renaming(uint32_t name, const struct vfs_place *to, uint32_t replaced)
{
    if (!events_are_wanted() || (replaced != MEMFS_NONE && memfs.nodes[replaced].first_child != MEMFS_NONE))
        return;
    recall_readers(name);
    struct file_event e = event_of_name(name, IN_MOVE);
    set_name(&e.new_name, key_of((uint32_t)to->directory.id), to->name);
    if (replaced != MEMFS_NONE)
        e.replaced = key_of(replaced);
    vfs_report(events, &e);
}

void events_freed(const struct memfs_node *node)
{
    if (events_are_wanted())
        vfs_report(events, &(struct file_event){IN_DELETE_SELF, .file = {SPACE_NAMES, (uint64_t)(node - memfs.nodes)}});
}
