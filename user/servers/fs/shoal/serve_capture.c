/* capture.msg: an open file is saved as its inode, so it can be renamed meanwhile. */
#include "shoal/server.h"

#include <abi/saved.h>
#include <os/capture.h>

#include "heal/heal.h"

static bool holds_lock(const struct opener *o)
{
    EACH (const struct range_lock, held, o->file->locks) {
        if (held->opener == o->id)
            return true;
    }
    return false;
}

/* Blocks. It commits without file.sync, which would take the report of a failure from the program. */
static err_t on_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    struct saved_file *saved = request_scratch(r);
    struct file_attributes attributes;
    if (!capture_is_permitted(in->authority) || !r->badge || badge_user(r->badge))
        return E_NO_RIGHT;
    struct opener *o = badge_opener(r->badge);
    mutex_lock(&o->file->mutex);
    if (o->flags & OPEN_WRITE)
        file_commit(o->file);
    mutex_unlock(&o->file->mutex);
    TRY(opener_attributes(o, &attributes));
    if (holds_lock(o))
        return CAPTURE_REFUSE(out, "holds a lock on a file in /data");
    if (!attributes.links)
        return CAPTURE_REFUSE(out, "has a file in /data open that was removed");
    if (o->flags & OPEN_WRITE && o->failures_told_to_sync != o->file->failures)
        return CAPTURE_REFUSE(out, "has written to /data, and has not learned yet that this failed");
    *saved = (struct saved_file){
        .kind = SAVED_AS_INODE, .flags = o->flags, .user = o->user, .node = o->file->id, .position = o->position};
    CAPTURE_RECORD(out, saved);
    return E_OK;
}

/* Blocks. */
static err_t take_back(struct file *file, uint64_t from, uint64_t to)
{
    mutex_lock(&file->mutex);
    const err_t err = file_take_back(file, from, to);
    if (!err && file->mirrors)
        file->mirror_ops->resized(file);
    mutex_unlock(&file->mutex);
    return err;
}

/* Blocks. E_NO_ENTRY: the file has been deleted. */
static err_t on_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    const struct saved_file *saved = in->record;
    struct inode inode;
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (in->what == SAVED_LENGTH && in->record_length == sizeof(uint64_t) && r->badge && !badge_user(r->badge))
        return take_back(badge_opener(r->badge)->file, *(const uint64_t *)in->record, in->subject);
    if (in->what != SAVED_FILE || in->record_length != sizeof *saved)
        return E_BAD_MESSAGE;
    TRY(volume_open(&the_fs));
    const err_t err = inode_read(&the_fs, saved->node, &inode);
    if (err)
        return err == E_GONE ? E_NO_ENTRY : err;
    struct file *file = file_acquire(&the_fs, &inode);
    value_drop(inode.value);
    struct opener opener = {file,           fs_token(&the_fs), saved->position, saved->flags,
                            file->failures, file->failures,    saved->user};
    out->made_give = true;
    return badge_create(&opener, &out->made);
}

const struct capture_server capture_handlers = {.save = on_save, .load = on_load};
