/* The table of open inodes. */
#include "files/file.h"
#include "files/history/frozen.h"

struct range_request {
    uint64_t offset;
    void *to;
    size_t bytes;
};

struct file *file_find(struct fs *fs, uint64_t id)
{
    return HASH_ITEM(hash_find(&fs->files->open, id), struct file, link);
}

struct file *file_after(const struct fs *fs, const struct file *file)
{
    return HASH_ITEM(hash_after(&fs->files->open, file ? &file->link : NULL), struct file, link);
}

/* A commit of this node can also arrive by a read, if its outcome was unknown. */
static bool has_foreign_edit(const struct file *file, const struct inode *inode)
{
    const struct paxos_history *history = &inode->value->history;
    if (history->version == file->inode.value->history.version + 1 && history->changes[0].writer == file->fs->node)
        return false;
    return inode->fields.modified_ns != file->inode.fields.modified_ns || !inode_has_contents_of(&file->inode, inode);
}

/* Takes over the inode's reference to its value. */
static void replace_inode(struct file *file, const struct inode *inode)
{
    if (has_foreign_edit(file, inode))
        file->foreign_edits++;
    if (!inode_has_contents_of(&file->inode, inode))
        file->overtaken++;
    permits_note_inode(file, inode);
    value_drop(file->inode.value);
    file->inode = *inode;
}

void file_adopt(struct file *file, struct value *value)
{
    struct inode inode;
    const bool is_unread = !file->inode.value->payload.bytes && value->payload.bytes;
    if ((is_unread || value->history.version > file->inode.value->history.version) &&
        inode_decode(value, &inode) == E_OK) {
        value_hold(value);
        replace_inode(file, &inode);
    }
}

struct file *file_acquire(struct fs *fs, const struct inode *inode)
{
    struct file *file = file_find(fs, inode->value->id);
    if (!file) {
        file = host_resize(NULL, sizeof *file);
        *file = (struct file){.fs = fs, .id = inode->value->id, .inode = *inode, .refs = 1};
        value_hold(inode->value);
        list_init(&file->activity);
        hash_add(&fs->files->open, &file->link, file->id);
        return file;
    }
    file->refs++;
    mutex_lock(&file->mutex);
    file_adopt(file, inode->value);
    mutex_unlock(&file->mutex);
    return file;
}

err_t file_acquire_id(struct fs *fs, uint64_t id, struct file **file)
{
    struct inode inode;
    struct value *cached = register_cached(fs, id);
    if (!cached || inode_decode(cached, &inode) != E_OK) {
        value_drop(cached);
        const err_t err = inode_read(fs, id, &inode);
        TRY(err == E_GONE ? E_NO_ENTRY : err);
    }
    *file = file_acquire(fs, &inode);
    value_drop(inode.value);
    return E_OK;
}

struct file *file_acquire_unread(struct fs *fs, uint64_t id, uint32_t snapshot)
{
    struct inode inode = inode_new(FILE_REGULAR, 0);
    inode.value = value_of_bytes(NO_BYTES);
    inode.value->id = id;
    inode.value->snapshot = snapshot;
    struct file *file = file_acquire(fs, &inode);
    value_drop(inode.value);
    return file;
}

/* A file with work left stays for the write-back task. */
void file_put(struct file *file)
{
    if (--file->refs || file->commit_at || file->locks_unpublished)
        return;
    hash_remove(&file->fs->files->open, &file->link);
    list_remove(&file->activity);
    permits_close(file);
    value_drop(file->inode.value);
    ASSERT(!file->grants.bytes && !file->blocks.bytes && !file->reservation.opener && !file->outcome);
    array_free(&file->locks);
    array_free(&file->grants);
    array_free(&file->uses);
    release(file->saved_pieces);
    release(file);
}

err_t file_end_step(struct file *file, uint64_t began_at, err_t err)
{
    if (err == E_IO && file->mutex.held && host_now() >= began_at + PATIENCE)
        mutex_fail(&file->mutex);
    return err;
}

err_t file_refresh(struct file *file)
{
    struct inode inode;
    const uint64_t began_at = host_now();
    if (file->mutex.has_failed)
        return E_IO;
    const err_t err = file_end_step(file, began_at, inode_read(file->fs, file->id, &inode));
    TRY(err == E_GONE ? E_NO_ENTRY : err);
    replace_inode(file, &inode);
    return E_OK;
}

err_t file_follow(struct file *file)
{
    struct value *value = NULL;
    if (id_is_alias(file->id) && file->inode.value->payload.bytes) /* nothing changes in a snapshot */
        return E_OK;
    const uint64_t began_at = host_now();
    if (file->mutex.has_failed)
        return E_IO;
    if (!id_is_alias(file->id))
        TRY(file_end_step(file, began_at, register_read_leased(file->fs, &file->id, 1, &value)));
    if (value)
        file_adopt(file, value);
    const bool is_current = value && value_same(value, file->inode.value); /* not so for an intent */
    value_drop(value);
    err_t err = E_OK;
    if (!is_current)
        err = file_refresh(file);
    return err == E_NO_ENTRY ? E_OK : err;
}

uint64_t file_size(const struct file *file, const struct inode *committed)
{
    return larger(committed->fields.bytes + file->appended.bytes, file->end);
}

/* One conflict shows no rival, since the inode may have been old. After the second, the change queues. A chunk of a
 * current inode that a majority lacks is awaited, since the silent replica may have it. */
static err_t repeat(struct file *file, err_t (*attempt)(struct file *, void *), void *context)
{
    const uint64_t chunks_awaited_until = host_now() + PATIENCE;
    for (struct retry retry = WHILE_CONFLICTS;;) {
        const uint64_t began_at = host_now();
        if (file->mutex.has_failed)
            return E_IO;
        const err_t err = file_end_step(file, began_at, attempt(file, context));
        if (!err || err == E_IO || err == E_FULL)
            return err;
        uint64_t version = file->inode.value->history.version;
        if (err == E_AGAIN && retry.attempts)
            return err;
        if (err == E_CONFLICT && retry.attempts && queues_await_front(file->fs, &file->places, file->id))
            retry.attempts = 0; /* a pause at the front would delay the others */
        (void)retry_again(&retry);
        TRY(file_refresh(file));
        if (err == E_NOT_FOUND && host_now() < chunks_awaited_until)
            continue;
        if (err != E_CONFLICT && version == file->inode.value->history.version)
            return err == E_NOT_FOUND ? E_IO : err;
    }
}

err_t file_retry(struct file *file, err_t (*attempt)(struct file *, void *), void *context)
{
    const err_t err = repeat(file, attempt, context);
    queues_leave(file->fs, &file->places);
    return err;
}

err_t file_swap(struct file *file, const struct inode *next, struct conditions conditions)
{
    struct value *written;
    TRY(inode_swap(file->fs, next, conditions, &written));
    uint32_t overtaken = file->overtaken;
    file_adopt(file, written);
    file->overtaken = overtaken;
    value_drop(written);
    return E_OK;
}

static err_t try_read_range(struct file *file, void *context)
{
    const struct range_request *r = context;
    if (locks_lost(file))
        return E_STALE_FENCE;
    return blocks_read(file, r->offset, r->to, r->bytes);
}

err_t file_read_range(struct file *file, uint64_t offset, void *to, size_t bytes)
{
    TRY(file_retry(file, try_read_range, &(struct range_request){offset, to, bytes}));
    blocks_read_ahead(file, offset, bytes);
    return E_OK;
}

void file_activate(struct file *file)
{
    if (!list_linked(&file->activity))
        list_prepend(&file->fs->files->active, &file->activity);
    host_wake(&file->fs->files->dirtied);
}

void files_visit_active(struct fs *fs, void (*visit)(struct file *, void *), void *context)
{
    struct array ids = {0};
    list_for_each_safe(node, &fs->files->active)
    {
        const struct file *file = container_of(node, struct file, activity);
        if (file->commit_at || file->reservation.opener || file->mapping || file->locks_unpublished)
            array_add(&ids, SLICE_OF(file->id));
        else
            list_remove(node);
    }
    EACH (const uint64_t, id, ids) {
        struct file *file = file_find(fs, *id);
        if (!file)
            continue;
        file->refs++;
        visit(file, context);
        file_put(file);
    }
    array_free(&ids);
}
