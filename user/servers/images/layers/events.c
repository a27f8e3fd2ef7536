/* Reports a layer's changes to the node's name space, which has the watches.
 *
 * - A stored file is watched as a file of the name space, which sees its use and its links. In a watched directory it
 *   has a label there, so that those events also reach the directory's watches.
 * - A watched entry counts as changed. So it stays in the layer, and a checkpoint has its path. */
#include "layer_events.h"

#include <base/try.h>
#include <os/startup.h>
#include <string.h>

static handle_t name_space(void)
{
    return os_startup_handle(STARTUP_NAMES);
}

static struct file_key own_key(const struct layer *l, const struct entry *e)
{
    return e && !e->stored ? (struct file_key){l->space, e->attributes.inode} : (struct file_key){0};
}

/* Also labels a stored file. Zero: that is gone. */
static struct file_key key_of(const struct layer *l, const struct entry *e)
{
    char path[STORED_PATH_BYTES];
    uint64_t id;
    if (!e->stored)
        return own_key(l, e);
    stored_path(l, e->stored, path);
    const err_t err = inotify_label(name_space(), DEADLINE_NEVER, l->space, own_key(l, e->parent).id,
                                    e->watched ? e->attributes.inode : 0, e->name, path, &id);
    return err ? (struct file_key){0} : (struct file_key){SPACE_NAMES, id};
}

static uint32_t mask_around(const struct entry *e)
{
    return e->watched | (e->parent ? e->parent->watched : 0);
}

static void set_name(struct file_name *name, const struct layer *l, const struct entry *e)
{
    name->directory = own_key(l, e->parent);
    strlcpy(name->text, e->parent ? e->name : "", sizeof name->text);
}

/* A layer is private, so its modes hide nothing. */
static struct file_event event_of(const struct layer *l, const struct entry *e, uint32_t mask)
{
    struct file_event event = {mask | vfs_mask_of_kind(e->attributes.kind), 0444, .file = own_key(l, e)};
    set_name(&event.name, l, e);
    return event;
}

static void report(const struct file_event *event)
{
    (void)inotify_report(name_space(), DEADLINE_NEVER, event, sizeof *event);
}

void events_label(const struct layer *l, const struct entry *e)
{
    if (mask_around(e))
        (void)key_of(l, e);
}

void events_of_entry(const struct layer *l, const struct entry *e, uint32_t mask)
{
    if (!(mask_around(e) & mask))
        return;
    const struct file_event event = event_of(l, e, mask);
    report(&event);
}

err_t events_change(const struct layer *l, struct entry *e, uint32_t which, struct file_attributes values,
                    const struct file_ids *ids)
{
    struct file_attributes file = {0};
    if (ids)
        TRY(entry_attributes(l, e, &file));
    TRY(vfs_ids_check_change(ids, &file, &which, &values));
    err_t err = entry_change(l, e, which, &values);
    if (!err && !e->stored)
        events_of_entry(l, e, vfs_mask_of_change(which));
    return err;
}

err_t events_remove(struct layer *l, struct entry *e)
{
    if (!mask_around(e))
        return entry_remove(l, e);
    const struct file_event event = event_of(l, e, IN_DELETE | IN_DELETE_SELF);
    const err_t err = entry_remove(l, e);
    if (!err)
        report(&event);
    return err;
}

static void report_move(const struct layer *l, const struct vfs_place *from, struct file_key replaced)
{
    const struct entry *e = entry_of(&from->node);
    if (!l->space)
        return;
    struct file_event event = {IN_MOVE | IN_DELETE_SELF | vfs_mask_of_kind(from->node.kind), .file = key_of(l, e),
                               .replaced = replaced, .name.directory = own_key(l, entry_of(&from->directory))};
    strlcpy(event.name.text, from->name, sizeof event.name.text);
    set_name(&event.new_name, l, e);
    report(&event);
}

err_t events_rename(struct layer *l, const struct vfs_pair *pair, bool exchanges)
{
    struct entry *e = entry_of(&pair->from.node);
    if (exchanges) {
        entry_exchange(l, e, entry_of(&pair->to.node));
        report_move(l, &pair->from, (struct file_key){0});
        report_move(l, &pair->to, (struct file_key){0});
        return E_OK;
    }
    const struct file_key replaced = own_key(l, pair->to.exists ? entry_of(&pair->to.node) : NULL);
    const err_t err = entry_move(l, e, entry_of(&pair->to.directory), pair->to.name);
    if (!err)
        report_move(l, &pair->from, replaced);
    return err;
}

/* A restarted server uses the numbers of layers again, but has another endpoint. */
err_t events_watch(struct layer *l, struct entry *e, const struct inotify_watch_at_in *in, uint32_t *watch_out)
{
    struct handle_info own;
    uint32_t mask = in->mask;
    TRY(vfs_watch_check(0, &(struct vfs_node){.kind = e->attributes.kind}, &mask));
    TRY(os_handle_info(server_endpoint, &own));
    if (!l->space) /* reads without a request give no events */
        content_recall(l->content);
    l->space = own.serial << 32 | (SPACE_LAYERS + l->number);
    for (const struct entry *child = e->watched ? NULL : e->first; child; child = child->next)
        (void)key_of(l, child);
    const struct file_key key = key_of(l, e);
    TRY(inotify_attach(name_space(), DEADLINE_NEVER, mask, in->wanted, key.space, key.id, in->queue, watch_out));
    e->watched |= mask | IN_IGNORED;
    e->changed = true;
    return E_OK;
}
