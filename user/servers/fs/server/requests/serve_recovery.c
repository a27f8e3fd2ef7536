/* recovery.msg. All handlers block. */
#include "files/names/links.h"
#include "files/names/nodes.h"
#include "files/uses.h"
#include "heal/heal.h"
#include "journal/journal.h"
#include "server/server.h"

#include <abi/saved.h>
#include <os/capture.h>

#define USE_PATIENCE (5 * NS_PER_S) /* for which an undo waits until another program is done with a file */

static bool is_on_file(const struct request *r)
{
    return r->badge && !badge_user(r->badge);
}

static err_t admit(handle_t authority)
{
    if (!capture_is_permitted(authority))
        return E_NO_RIGHT;
    return volume_open(&the_fs);
}

static err_t admit_on_file(const struct request *r, handle_t authority, struct opener **o)
{
    if (!capture_is_permitted(authority) || !is_on_file(r))
        return E_NO_RIGHT;
    *o = badge_opener(r->badge);
    return E_OK;
}

static err_t find_path(uint64_t inode, char to[DATA_PATH_BYTES])
{
    struct array path = {0};
    const err_t err = path_of_inode(&the_fs, inode, &path);
    if (!err && !path.bytes)
        to[0] = '/';
    if (!err && path.bytes < DATA_PATH_BYTES)
        memcpy(to, array_slice(&path).at, path.bytes);
    array_free(&path);
    return err == E_NO_ENTRY || err == E_TOO_LONG ? E_OK : err;
}

static err_t read_inode(uint64_t id, struct inode *inode)
{
    const err_t err = inode_read(&the_fs, id, inode);
    if (!err && inode->fields.header.type != RECORD_SHARD)
        return E_OK;
    value_drop(inode->value);
    return !err || err == E_GONE || err == E_NOT_SUPPORTED ? E_NO_ENTRY : err;
}

/* ---- for an undo ---- */

static err_t on_volume(struct request *r, const struct recovery_volume_in *in, struct recovery_volume_out *out)
{
    TRY(admit(in->authority));
    out->volume = the_fs.roster->volume;
    return E_OK;
}

static err_t on_describe(struct request *r, const struct recovery_describe_in *in, struct recovery_describe_out *out)
{
    struct data_inode *row = request_scratch(r);
    struct inode inode;
    TRY(admit(in->authority));
    TRY(read_inode(in->inode, &inode));
    *row = (struct data_inode){inode_attributes(&inode),
                               inode_tenure(&inode).token,
                               inode_digest(&inode),
                               locks_count(&inode).count,
                               locks_count(&inode).task,
                               inode_is_removed(&inode),
                               ""};
    value_drop(inode.value);
    *out = (struct recovery_describe_out){(const void *)row, sizeof *row};
    if (in->with_path)
        return find_path(in->inode, row->path);
    return E_OK;
}

static err_t on_find(struct request *r, const struct recovery_find_in *in, struct recovery_find_out *out)
{
    TRY(admit(in->authority));
    return entry_find(&the_fs, in->directory, in->name, &out->inode, &out->link);
}

static err_t on_move(struct request *r, const struct recovery_move_in *in, struct recovery_move_out *out)
{
    const struct entry_move move = {in->directory, in->link, in->token, in->name, in->to_directory, in->to_name};
    TRY(admit(in->authority));
    if (!in->link || (in->to_directory && (!in->to_name[0] || strchr(in->to_name, '/'))))
        return E_INVALID;
    return entry_move(&the_fs, (struct writer){in->task, in->journal, 0}, &move);
}

static err_t on_seal(struct request *r, const struct recovery_seal_in *in, struct recovery_seal_out *out)
{
    TRY(admit(in->authority));
    return journal_seal(&the_fs, in->inode);
}

static err_t on_begin(struct request *r, const struct recovery_begin_in *in, struct recovery_begin_out *out)
{
    TRY(admit(in->authority));
    return journal_begin_watched(&the_fs, (struct writer){in->task, in->journal, 0}, in->attempt);
}

static err_t on_abandon(struct request *r, const struct recovery_abandon_in *in, struct recovery_abandon_out *out)
{
    TRY(admit(in->authority));
    return journal_abandon_for(&the_fs, (struct writer){in->task, in->journal, 0}, NULL);
}

static err_t on_has_link(struct request *r, const struct recovery_has_link_in *in, struct recovery_has_link_out *out)
{
    TRY(admit(in->authority));
    return links_require(&the_fs, in->inode, in->link);
}

static err_t on_guard(struct request *r, const struct recovery_guard_in *in, struct recovery_guard_out *out)
{
    struct file *file;
    err_t err = E_AGAIN;
    TRY(admit(in->authority));
    if (in->own_directory)
        TRY(links_require_hidden_below(&the_fs, in->inode, in->own_directory));
    TRY(file_acquire_id(&the_fs, in->inode, &file));
    for (struct retry retry = retry_for(USE_PATIENCE); err == E_AGAIN && retry_again(&retry);) {
        mutex_lock(&file->mutex);
        err = locks_guard(file, in->token, in->task, in->anchor);
        mutex_unlock(&file->mutex);
    }
    file_put(file);
    return err;
}

static err_t on_find_used(struct request *r, const struct recovery_find_used_in *in, struct recovery_find_used_out *out)
{
    const enum open_query query = in->retires ? QUERY_USED_OR_RETIRE : QUERY_USED;
    const struct slice inodes = {in->inodes, in->inodes_length - in->inodes_length % sizeof(uint64_t)};
    err_t err = E_IO;
    TRY(admit(in->authority));
    for (struct retry retry = retry_for(USE_PATIENCE); (err || out->inode) && retry_again(&retry);)
        err = uses_find(&the_fs, query, in->task, inodes, &out->inode);
    return err;
}

static err_t on_skip_holes(struct request *r, const struct recovery_skip_holes_in *in,
                           struct recovery_skip_holes_out *out)
{
    struct opener *o;
    uint64_t index = in->offset / CHUNK_BYTES;
    TRY(admit_on_file(r, in->authority, &o));
    mutex_lock(&o->file->mutex);
    const err_t err = blocks_skip_holes(o->file, &index);
    mutex_unlock(&o->file->mutex);
    out->data_offset = index == UINT64_MAX ? UINT64_MAX : larger(in->offset, index * CHUNK_BYTES);
    return err == E_NOT_FOUND ? E_IO : err;
}

/* ---- open files ---- */

/* A program can still have it as its working directory. */
static err_t removed_directory(uint64_t id, struct inode *inode)
{
    struct value *value;
    TRY(record_read(&the_fs, id, &value));
    *inode = inode_new(FILE_DIRECTORY, 0755);
    inode->value = value;
    if (!value->payload.bytes)
        return E_OK;
    value_drop(value);
    return E_NO_ENTRY;
}

static bool may_reopen(const struct inode *inode, uint32_t user, uint32_t flags)
{
    const struct vfs_node node = nodes_describe(inode);
    uint32_t wanted = flags & OPEN_WRITE ? MAY_WRITE : 0;
    if (flags & OPEN_READ)
        wanted |= MAY_READ;
    return node.user == user || vfs_permits(user, &node, wanted);
}

static err_t on_open(struct request *r, const struct recovery_open_in *in, struct recovery_open_out *out)
{
    struct inode inode;
    TRY(admit(in->authority));
    err_t err = read_inode(in->inode, &inode);
    if (err == E_NO_ENTRY && in->flags & OPEN_DIRECTORY)
        err = removed_directory(in->inode, &inode);
    TRY(err);
    struct file *file = may_reopen(&inode, in->user, in->flags) ? file_acquire(&the_fs, &inode) : NULL;
    value_drop(inode.value);
    if (!file)
        return E_ACCESS;
    struct opener opener = opener_of_file(file, in->flags, in->user, in->task);
    opener.position = in->position;
    opener.undone_token = in->token;
    opener.is_limited &= !in->token; /* an undo must not stop halfway */
    out->file_give = true;
    return badge_create(&opener, &out->file);
}

static err_t on_commit(struct request *r, const struct recovery_commit_in *in, struct recovery_commit_out *out)
{
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (!in->task)
        return E_INVALID;
    return files_commit_all(&the_fs, in->task);
}

static err_t on_settle(struct request *r, const struct recovery_settle_in *in, struct recovery_settle_out *out)
{
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    workers_await_abandoned(r);
    return files_commit_all(&the_fs, 0);
}

static const struct range_lock *lock_of(const struct opener *o, uint64_t index)
{
    EACH (const struct range_lock, held, o->file->locks) {
        if (held->opener == o->id && index-- == 0)
            return held;
    }
    return NULL;
}

/* It commits without file.sync, which would take the report of a failure from the program. */
static err_t on_save(struct request *r, const struct recovery_save_in *in, struct recovery_save_out *out)
{
    struct data_file *saved = request_scratch(r);
    struct opener *o;
    TRY(admit_on_file(r, in->authority, &o));
    struct file *file = o->file;
    (void)opener_settle_position(o); /* the next append needs no position */
    *saved = (struct data_file){
        .volume = the_fs.roster->volume, .position = o->position, .flags = o->flags, .user = o->user};
    mutex_lock(&file->mutex);
    const bool has_stores_left = o->flags & OPEN_WRITE && file_commit_both(file) != E_OK;
    mirror_describe(file, saved);
    mutex_unlock(&file->mutex);
    if (has_stores_left || opener_owes_error(o)) /* the next call would take the error from the task */
        return E_AGAIN;
    TRY(opener_attributes(o, &saved->attributes));
    saved->has_locks = lock_of(o, 0) != NULL;
    if (opener_owes_error(o) || locks_lost_by(file, o->id))
        return E_AGAIN;
    *out = (struct recovery_save_out){(const void *)saved, sizeof *saved};
    if (in->with_path)
        return find_path(file->id, saved->path);
    return E_OK;
}

static err_t on_save_lock(struct request *r, const struct recovery_save_lock_in *in, struct recovery_save_lock_out *out)
{
    struct saved_lock *saved = request_scratch(r);
    struct opener *o;
    TRY(admit_on_file(r, in->authority, &o));
    const struct range_lock *held = lock_of(o, in->index);
    if (!held)
        return E_NOT_FOUND;
    *saved = (struct saved_lock){held->owner, held->first, held->last, held->type};
    *out = (struct recovery_save_lock_out){(const void *)saved, sizeof *saved};
    return E_OK;
}

static err_t on_hold(struct request *r, const struct recovery_hold_in *in, struct recovery_hold_out *out)
{
    struct opener *o;
    TRY(admit_on_file(r, in->authority, &o));
    struct file *file = o->file;
    if (file->inode.fields.header.type == FILE_REGULAR && !file->inode.value->snapshot)
        TRY(links_hold(&the_fs, file->id, in->directory));
    mutex_lock(&file->mutex);
    err_t err = E_OK;
    if (lock_of(o, 0))
        err = locks_save(file, o->id, in->task, in->anchor);
    out->lock_count = locks_count(&file->inode).count;
    mutex_unlock(&file->mutex);
    return err;
}

static err_t on_lock(struct request *r, const struct recovery_lock_in *in, struct recovery_lock_out *out)
{
    struct saved_lock saved;
    struct opener *o;
    TRY(admit_on_file(r, in->authority, &o));
    if (!slice_get((struct slice){in->row, in->row_length}, &saved, sizeof saved) || saved.type > FILE_LOCK_EXCLUSIVE)
        return E_INVALID;
    struct range_lock lock = {
        .owner = saved.owner, .first = saved.first, .last = saved.last, .type = (uint8_t)saved.type};
    TRY(badge_note_lock(o->id, &lock));
    return opener_lock(o, &lock, LOCK_TRY, in->task);
}

static err_t on_map(struct request *r, const struct recovery_map_in *in, struct recovery_map_out *out)
{
    const struct file_memory_in request = {FILE_MAP_SHARED | (in->stores ? FILE_MAP_STORES : 0), in->low,
                                           in->high - in->low};
    struct file_memory_out answer;
    struct opener *o;
    TRY(admit_on_file(r, in->authority, &o));
    TRY(mirror_map(o, &request, (struct origin){.writer = {in->task, in->journal, 0}}, in->is_alone, &answer));
    *out = (struct recovery_map_out){.memory = answer.memory, .memory_give = true};
    return E_OK;
}

const struct recovery_server recovery_handlers = {.volume = on_volume,
                                                  .describe = on_describe,
                                                  .find = on_find,
                                                  .move = on_move,
                                                  .open = on_open,
                                                  .seal = on_seal,
                                                  .begin = on_begin,
                                                  .abandon = on_abandon,
                                                  .commit = on_commit,
                                                  .save = on_save,
                                                  .save_lock = on_save_lock,
                                                  .hold = on_hold,
                                                  .lock = on_lock,
                                                  .map = on_map,
                                                  .has_link = on_has_link,
                                                  .guard = on_guard,
                                                  .find_used = on_find_used,
                                                  .skip_holes = on_skip_holes,
                                                  .settle = on_settle};
