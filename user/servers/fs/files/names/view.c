/* Runs, validates and commits optimistic operations. */
#include "files/names/view.h"
#include "files/file.h"
#include "files/history/frozen.h"
#include "files/names/touches.h"
#include "quorum/handover.h"
#include "quorum/ids.h"
#include "quorum/lease.h"
#include "quorum/queues.h"

#define DANGLING_ATTEMPTS  6u  /* a reference to a missing inode is a race at first, then damage */
#define COMMIT_ROUND_TRIPS 12u /* that a commit can take after conflicts */
#define SHORT_PATH_ITEMS   12u
#define SPARE_ITEMS        8u

struct view_item {
    struct inode inode;     /* first, so that it leads back to the item */
    struct view_item *next; /* ordered by id, so that transactions rarely abort each other */
    bool validated, changed, touched, is_admitted, is_spare;
};

static bool needs_validation(const struct view_item *item)
{
    return !item->validated && !item->changed; /* the commit compares changed ones */
}

/* `ids` and `values` have room for every item that needs validation, and for `extra`. */
static err_t read_again(struct view *view, uint64_t *ids, struct value **values, uint64_t extra,
                        struct value **extra_value)
{
    size_t count = 0, at = 0;
    for (struct view_item *item = view->items; item; item = item->next)
        if (needs_validation(item))
            ids[count++] = item->inode.value->id;
    if (extra)
        ids[count++] = extra;
    err_t err = register_read_leased(view->fs, ids, count, values);
    for (struct view_item *item = view->items; item && !err; item = item->next) {
        if (needs_validation(item)) {
            item->validated = value_same(item->inode.value, values[at++]);
            err = item->validated ? E_OK : E_CONFLICT;
        }
    }
    if (!err && extra)
        *extra_value = value_hold(values[at]);
    for (size_t i = 0; i < count; i++)
        value_drop(values[i]);
    return err;
}

/* Also reads `extra`, unless that is 0, in the same round trip. Every lookup comes here, so short paths need no heap.
 */
static err_t validate_and_read(struct view *view, uint64_t extra, struct value **extra_value)
{
    size_t count = extra != 0;
    for (struct view_item *item = view->items; item; item = item->next)
        count += needs_validation(item);
    if (!count)
        return E_OK;
    if (count <= SHORT_PATH_ITEMS) {
        uint64_t ids[SHORT_PATH_ITEMS];
        struct value *values[SHORT_PATH_ITEMS];
        return read_again(view, ids, values, extra, extra_value);
    }
    uint64_t *ids = allocate(count * sizeof *ids);
    struct value **values = allocate(count * sizeof(struct value *));
    const err_t err = read_again(view, ids, values, extra, extra_value);
    release(values);
    release(ids);
    return err;
}

err_t view_validate(struct view *view)
{
    return validate_and_read(view, 0, NULL);
}

static err_t fetch(struct view *view, uint64_t id, struct value **value, bool *fresh)
{
    *value = view->uncached ? NULL : register_cached(view->fs, id);
    *fresh = !*value;
    if (!*value)
        TRY(validate_and_read(view, id, value));
    if (record_type(*value) != RECORD_INTENT)
        return E_OK;
    value_drop(*value);
    *fresh = true;
    return record_read_queued(view->fs, id, view->places, value);
}

static void free_item(struct view_item *item)
{
    value_drop(item->inode.value);
    if (!item->is_spare)
        release(item);
}

/* Takes the value. */
static err_t add_item(struct view *view, struct view_item **link, struct value *value, bool is_validated)
{
    const bool is_spare = view->spares_taken < SPARE_ITEMS;
    struct view_item *item = is_spare ? &view->spare[view->spares_taken++] : host_resize(NULL, sizeof *item);
    item->is_spare = is_spare;
    const err_t err = inode_decode(value, &item->inode);
    if (err) {
        free_item(item);
        return err;
    }
    const struct inode_fields *fields = &item->inode.fields;
    if (fields->header.type == RECORD_SHARD || fields->header.type == FILE_DIRECTORY)
        register_keep(view->fs, value->id);
    /* A split shard changes only when its children are deleted, which their validation shows. */
    item->validated = is_validated || (fields->header.type == RECORD_SHARD && fields->children);
    item->changed = item->touched = item->is_admitted = false;
    item->next = *link;
    *link = item;
    return E_OK;
}

/* Not inlined, because a walk finds half of its items in the view. */
__attribute__((noinline)) static err_t load_item(struct view *view, uint32_t snapshot, uint64_t id,
                                                 struct view_item **link, struct inode **inode)
{
    struct value *value;
    bool is_validated = true;
    if (snapshot)
        TRY(frozen_read(view->fs, snapshot, id, &value));
    else if (id_is_alias(id))
        TRY(frozen_read_alias(view->fs, id, &value));
    else
        TRY(fetch(view, id, &value, &is_validated));
    TRY(add_item(view, link, value, is_validated));
    *inode = &(*link)->inode;
    return E_OK;
}

err_t view_get_in(struct view *view, uint32_t snapshot, uint64_t id, struct inode **inode)
{
    const uint64_t alias = snapshot ? alias_of(snapshot, id) : id;
    struct view_item **link = &view->items;
    while (*link && (*link)->inode.value->id < alias)
        link = &(*link)->next;
    if (!*link || (*link)->inode.value->id != alias)
        return load_item(view, snapshot, id, link, inode);
    *inode = &(*link)->inode;
    return E_OK;
}

err_t view_get(struct view *view, uint64_t id, struct inode **inode)
{
    return view_get_in(view, 0, id, inode);
}

err_t view_get_named(struct view *view, uint64_t id, struct inode **inode)
{
    const err_t err = view_get(view, id, inode);
    return err == E_GONE && view->uncached ? E_NO_ENTRY : err;
}

struct inode *view_next(const struct view *view, const struct inode *inode)
{
    struct view_item *next = inode ? ((const struct view_item *)inode)->next : view->items;
    return next ? &next->inode : NULL;
}

void view_mark_changed(struct inode *inode)
{
    ((struct view_item *)inode)->changed = true;
}

void view_delete(struct inode *inode)
{
    inode->fields.header.type = RECORD_NONE;
    view_mark_changed(inode);
}

void view_touch_later(struct inode *inode)
{
    ((struct view_item *)inode)->touched = true;
}

void view_splice(struct view *view, struct slice *part, struct slice removed, struct slice inserted)
{
    size_t offset = (size_t)((const uint8_t *)removed.at - (const uint8_t *)part->at);
    struct array spliced = {0};
    ASSERT(offset + removed.bytes <= part->bytes);
    array_add(&spliced, (struct slice){part->at, offset});
    array_add(&spliced, inserted);
    array_add(&spliced, slice_from(*part, offset + removed.bytes));
    array_add(&view->buffers, SLICE_OF(spliced));
    *part = array_slice(&spliced);
}

static err_t write_changes(const struct view *view, struct slice writes, struct swap *other)
{
    const struct record_write *write = writes.at;
    if (!other)
        return records_swap(view->fs, writes, (struct conditions){.lease = view->lease});
    ASSERT(writes.bytes == sizeof *write);
    const struct swap change = {.expected = write->expected,
                                .payload = buffer_slice(write->payload),
                                .conditions = {.growth = other->conditions.growth, .lease = view->lease}};
    return record_swap(view->fs, change, other, NULL);
}

/* Other nodes wait for a recalled commit, and each change of the inode would make it start again. */
static void yield_to_recall(struct fs *fs, uint64_t id)
{
    const struct file *file = file_find(fs, id);
    if (!file || !file->permits.recallers.first)
        return;
    struct retry retry = retry_for(COMMIT_ROUND_TRIPS * rpc_quorum_peak(fs, id));
    while (file && file->permits.recallers.first && retry_again(&retry))
        file = file_find(fs, id);
}

/* The only writer of a file has mostly finished long ago. */
err_t view_queue_for(struct view *view, struct inode *inode)
{
    struct view_item *item = (struct view_item *)inode;
    const bool is_shared = inode->fields.header.type == RECORD_SHARD || inode->fields.header.type == FILE_DIRECTORY;
    if (item->is_admitted || (!is_shared && inode->value->history.count < 2))
        return E_OK;
    TRY(fs_reserve_ids(view->fs)); /* or it would wait for them at the front */
    TRY(queues_admit(view->fs, view->places, inode->value));
    item->is_admitted = true;
    return E_OK;
}

/* An attempt that ends here has cost no flush. */
static err_t queue_for_changed(struct view *view)
{
    for (struct view_item *item = view->items; item; item = item->next)
        if (item->changed)
            yield_to_recall(view->fs, item->inode.value->id);
    for (struct view_item *item = view->items; item; item = item->next)
        if (item->changed)
            TRY(view_queue_for(view, &item->inode));
    return E_OK;
}

static bool touch_at_once(struct fs *fs, struct inode *directory)
{
    if (host_calendar_time() / NS_PER_S == directory->fields.modified_ns / NS_PER_S)
        return false;
    if (handover_request(fs, directory->value) != E_OK)
        return false;
    inode_mark_modified(directory);
    return inode_swap(fs, directory, HOUSEKEEPING, NULL) == E_OK;
}

err_t view_commit(struct view *view)
{
    return view_commit_beside(view, NULL);
}

err_t view_commit_beside(struct view *view, struct swap *other)
{
    struct array writes = {0};
    TRY(fs_reserve_ids(view->fs));
    TRY(view_validate(view));
    TRY(queue_for_changed(view));
    for (struct view_item *item = view->items; item; item = item->next) {
        if (item->changed) {
            struct record_write write = {item->inode.value, inode_encode(&item->inode)};
            array_add(&writes, SLICE_OF(write));
        }
    }
    err_t err = write_changes(view, array_slice(&writes), other);
    EACH (struct record_write, write, writes) {
        buffer_drop(write->payload);
    }
    array_free(&writes);
    view->committed = err != E_CONFLICT;
    for (struct view_item *item = view->items; item && !err; item = item->next) {
        if (item->touched && !item->changed && !touch_at_once(view->fs, &item->inode))
            touches_add(view->fs, item->inode.value->id);
    }
    return err;
}

/* An answer that was not committed holds only if everything that it rests on is current. */
static err_t confirm(struct view *view, err_t answer)
{
    if (view->committed || answer == E_CONFLICT || answer == E_IO)
        return answer;
    for (struct view_item *item = view->items; item; item = item->next)
        item->changed = false;
    TRY(view_validate(view));
    return answer;
}

static void view_end(struct view *view)
{
    for (struct view_item *item = view->items, *next; item; item = next) {
        next = item->next;
        free_item(item);
    }
    EACH (struct array, buffer, view->buffers) {
        array_free(buffer);
    }
    array_free(&view->buffers);
}

static err_t repeat(struct fs *fs, struct queue_places *places, struct awaited_reply reply,
                    err_t (*operation)(struct view *, void *), void *context)
{
    uint32_t lease = fs->lease->tenure;
    struct retry retry = WHILE_CONFLICTS;
    struct view_item spare[SPARE_ITEMS];
    for (uint32_t dangling = 0; dangling < DANGLING_ATTEMPTS;) {
        struct view view = {.fs = fs, .lease = lease, .places = places, .spare = spare, .uncached = retry.attempts > 0};
        err_t err = confirm(&view, operation(&view, context));
        view_end(&view);
        if (err != E_CONFLICT && err != E_GONE)
            return err;
        if (reply.is_wanted && !reply.is_wanted(reply.handle))
            return E_INTERRUPTED;
        if (err == E_GONE)
            dangling++;
        if (view.committed) /* a preparatory step, such as a split, has met no rival */
            retry = WHILE_CONFLICTS;
        else
            (void)retry_again(&retry);
    }
    return E_CORRUPT;
}

/* Blocks. A long wait for the roster is part of the time without a majority. */
static err_t await_volume(struct fs *fs)
{
    if (fs->roster)
        return E_OK;
    const uint64_t began_at = host_now();
    TRY(volume_open(fs));
    struct retry retry = {.deadline = began_at + PATIENCE};
    while (host_now() > began_at + RPC_PATIENCE && !register_reaches_majority(fs, ROOT_INODE))
        if (!retry_again(&retry))
            return E_IO;
    return E_OK;
}

err_t view_run(struct fs *fs, err_t (*operation)(struct view *, void *), void *context)
{
    return view_run_for(fs, (struct awaited_reply){0}, operation, context);
}

err_t view_run_for(struct fs *fs, struct awaited_reply reply, err_t (*operation)(struct view *, void *), void *context)
{
    struct queue_places places = {0};
    TRY(await_volume(fs));
    const err_t err = repeat(fs, &places, reply, operation, context);
    queues_leave(fs, &places);
    return err;
}
