/* Change events of a layer. All functions need its mutex, and block if it has watches. */
#pragma once

#include "server.h"

#include <idl/inotify.h>
#include <vfs/change_events.h>

err_t events_watch(struct layer *l, struct entry *e, const struct inotify_watch_at_in *in, uint32_t *watch_out);
/* After the entry has got a stored file or another name. */
void events_label(const struct layer *l, const struct entry *e);
/* IN_CREATE, or a use that the name space does not see. */
void events_of_entry(const struct layer *l, const struct entry *e, uint32_t mask);
/* As entry_change, entry_remove, and entry_move or entry_exchange. */
err_t events_change(const struct layer *l, struct entry *e, uint32_t which, struct file_attributes values,
                    const struct file_ids *ids);
err_t events_remove(struct layer *l, struct entry *e);
err_t events_rename(struct layer *l, const struct vfs_pair *pair, bool exchanges);

static inline void events_of_object(const struct object *o, uint32_t mask)
{
    if (o->layer->space && o->entry && !(o->flags & OPEN_NAME_ONLY))
        events_of_entry(o->layer, o->entry, mask);
}
