/* inotify.msg, and the reports of this node's changes. A change is reported before its request is answered. */
#include "files/history/frozen.h"
#include "files/names/directory.h"
#include "server/name_space.h"

struct name_search {
    const struct link *link;
    char *text;
};

static uint32_t mask_of(uint64_t inode)
{
    const struct watched *w = watched_find(inode);
    return w ? w->mask : 0;
}

void events_of_name(const struct name_change *change)
{
    struct file_event e = change->event;
    const uint64_t lost = e.mask & IN_MOVE ? e.replaced.id : e.file.id;
    struct watched *w = change->is_last_link ? watched_find(lost) : NULL;
    watched_set_name(&e.name, e.mask & IN_CREATE ? e.file.id : 0, change->kind);
    watched_set_name(&e.new_name, e.file.id, change->kind);
    e.mask |= vfs_mask_of_kind(change->kind) | (w && !file_find(&the_fs, lost) ? IN_DELETE_SELF : 0);
    if (w)
        w->is_removed = true;
    if (mask_of(e.file.id) || mask_of(lost) || mask_of(e.name.directory.id) || mask_of(e.new_name.directory.id))
        watched_report(&e);
}

void events_closed(uint64_t inode)
{
    const struct watched *w = watched_find(inode);
    if (w && w->is_removed && !file_find(&the_fs, inode))
        watched_report(&(struct file_event){IN_DELETE_SELF, .file = {SPACE_DATA, inode}});
}

static err_t name_step(struct view *view, void *context)
{
    const struct name_search *s = context;
    struct slot slot = {0};
    TRY(directory_find_link(view, s->link, &slot));
    if (!slot.entry)
        return E_NO_ENTRY;
    memcpy(s->text, slot.entry->name, slot.entry->name_bytes);
    s->text[slot.entry->name_bytes] = 0;
    return E_OK;
}

static bool find_name(const struct link *link, uint64_t inode, struct file_name *name)
{
    const char *known = watched_name(watched_find(link->directory), link->name_hash, inode);
    name->directory = (struct file_key){SPACE_DATA, link->directory};
    if (known)
        strcpy(name->text, known);
    return known || view_run(&the_fs, name_step, &(struct name_search){link, name->text}) == E_OK;
}

/* An open file does not know by which name it was opened, so each of its names has the event. */
void events_report_use(const struct file *file, uint32_t mask)
{
    struct inode inode;
    struct value *value = register_cached(&the_fs, file->id); /* link and rename bypass the open file */
    if (!value || value->history.version < file->inode.value->history.version || inode_decode(value, &inode)) {
        value_drop(value);
        inode = file->inode;
        value = value_hold(inode.value);
    }
    const struct inode_fields *f = &inode.fields;
    struct file_event e = {
        .mask = mask | vfs_mask_of_kind(f->header.type), .mode = f->mode, .user = f->user, .group = f->group};
    EACH (const struct link, link, inode.links) {
        if (!value->snapshot && !(link->id & LINK_HIDDEN) && mask_of(link->directory) & mask &&
            find_name(link, file->id, &e.name))
            watched_report(&e);
    }
    if (mask_of(file->id) & mask)
        watched_report(&(struct file_event){e.mask, .file = {SPACE_DATA, file->id}});
    value_drop(value);
}

void events_of_change(const struct file *file, uint32_t which)
{
    events_report_use(file, vfs_mask_of_change(which));
}

/* Blocks. Nothing in a snapshot changes. */
static err_t on_watch(struct request *r, const struct inotify_watch_at_in *in, struct inotify_watch_at_out *out)
{
    struct inode inode;
    struct watched *w = NULL;
    uint32_t mask = in->mask;
    TRY(request_look_up_at(r, in->directory, in->path, in->follow, &inode));
    const struct file_attributes a = inode_attributes(&inode);
    value_drop(inode.value);
    TRY(vfs_watch_check(badge_user(r->badge), &(struct vfs_node){a.inode, a.kind, a.mode, a.user, a.group, 0}, &mask));
    if (!id_is_alias(a.inode))
        TRY(watched_add(a.inode, &w));
    TRY(NAMES_CALL(inotify_attach, mask, in->wanted, SPACE_DATA, a.inode, in->queue, &out->watch));
    if (w)
        w->mask |= mask | IN_IGNORED;
    return E_OK;
}

static err_t on_resume(struct request *r, const struct inotify_resume_in *in, struct inotify_resume_out *out)
{
    if (r->badge)
        return E_NO_RIGHT;
    watched_resume(false);
    return E_OK;
}

const struct inotify_server inotify_handlers = {.watch_at = on_watch, .resume = on_resume};
