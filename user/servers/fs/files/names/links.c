/* Changes an inode's links together with their entries. */
#include "files/names/links.h"
#include "files/history/referrers.h"
#include "files/history/versions.h"
#include "quorum/ids.h"

#include <base/format.h>

/* An intent holds a register's old and new value, and must fit in one message. */
#define TRANSACTION_INODE_BYTES_MAX (BODY_BYTES_MAX / 2 - 1024)
#define HOLDS_MAX                   32u /* of one file, so that thousands of tasks can share an input */

static_assert(2ull * TRANSACTION_INODE_BYTES_MAX + FS_SNAPSHOTS_MAX * sizeof(struct version) +
                      sizeof(struct paxos_history) + 192 <=
                  BODY_BYTES_MAX,
              "with its versions, a new link and the headers");

struct hold {
    uint64_t inode, directory;
};

struct sought {
    uint64_t inode, link;
};

struct release {
    uint64_t directory, position, next;
};

struct hidden_name hidden_name_of(uint64_t number)
{
    struct hidden_name name;
    base_format(name.text, sizeof name.text, "%llx", (unsigned long long)number);
    return name;
}

bool links_fit_transaction(const struct inode *inode)
{
    return inode->value->payload.bytes <= TRANSACTION_INODE_BYTES_MAX;
}

void links_move(struct view *view, const struct slot *slot, struct inode *inode, uint64_t replaced, uint64_t id)
{
    const struct link link = directory_set(view, slot, inode->value->id, inode->fields.header.type, id);
    const struct link *old = inode_find_link(inode, replaced);
    view_splice(view, &inode->links, old ? SLICE_OF(*old) : (struct slice){inode->links.at, 0}, SLICE_OF(link));
    if (replaced || !(id & LINK_HIDDEN))
        inode_mark_changed(inode);
    view_mark_changed(inode);
}

bool links_remove(struct view *view, struct inode *inode, uint64_t id)
{
    const struct link *link = inode_find_link(inode, id);
    if (!link || inode->links.bytes == sizeof *link || !links_fit_transaction(inode))
        return false;
    view_splice(view, &inode->links, SLICE_OF(*link), NO_BYTES);
    if (!(id & LINK_HIDDEN))
        inode_mark_changed(inode);
    view_mark_changed(inode);
    return true;
}

/* For an inode with too many links and locks for a transaction: it gains the new link before the entries change, and
 * loses the old one afterwards. As for a new inode, that comes after the shard was read. */
static err_t commit_in_steps(struct view *view, struct inode *inode, struct link link, uint64_t replaced)
{
    struct garbage unused = {GARBAGE_LINK, inode->value->id, link.id};
    view_splice(view, &inode->links, (struct slice){inode->links.at, 0}, SLICE_OF(link));
    inode_mark_changed(inode);
    TRY(view_validate(view));
    TRY(inode_swap(view->fs, inode, (struct conditions){.lease = view->lease}, NULL));
    err_t err = view_commit(view);
    if (!err)
        unused.detail = replaced;
    if ((!err || !view->committed) && unused.detail && links_drop(view->fs, unused, true) != E_OK)
        reaper_add(view->fs, unused);
    return err;
}

err_t links_commit(struct view *view, const struct slot *slot, struct inode *inode, uint64_t replaced, uint64_t id)
{
    if (!links_fit_transaction(inode))
        return commit_in_steps(view, inode, directory_set(view, slot, inode->value->id, inode->fields.header.type, id),
                               replaced);
    links_move(view, slot, inode, replaced, id);
    return view_commit(view);
}

static err_t require_step(struct view *view, void *context)
{
    const struct sought *s = context;
    struct inode *inode;
    struct slot slot;
    TRY(view_get_named(view, s->inode, &inode));
    const struct link *link = inode_find_link(inode, s->link);
    TRY(link ? directory_find_link(view, link, &slot) : E_NO_ENTRY);
    return slot.entry ? E_OK : E_NO_ENTRY;
}

err_t links_require(struct fs *fs, uint64_t inode, uint64_t link)
{
    return view_run(fs, require_step, &(struct sought){inode, link});
}

/* ---- hidden links ---- */

err_t links_find_hidden(struct view *view, uint64_t directory, const struct hidden_name *name, struct slot *slot)
{
    struct inode *inode;
    TRY(view_get_named(view, directory, &inode));
    TRY(directory_find(view, inode, (struct slice){name->text, strlen(name->text)}, slot));
    return directory_make_room(view, slot);
}

static err_t hold_step(struct view *view, void *context)
{
    const struct hold *h = context;
    const struct hidden_name name = hidden_name_of(h->inode);
    struct inode *inode;
    struct slot slot;
    TRY(view_get_named(view, h->inode, &inode));
    const uint32_t visible = inode_visible_links(inode);
    EACH (const struct link, link, inode->links) {
        if (link->directory == h->directory)
            return E_OK;
    }
    if (visible && (inode->links.bytes / sizeof(struct link) >= visible + HOLDS_MAX || !links_fit_transaction(inode)))
        return E_OK;
    TRY(links_find_hidden(view, h->directory, &name, &slot));
    if (slot.entry)
        return E_OK;
    return links_commit(view, &slot, inode, 0, fs_token(view->fs) | LINK_HIDDEN);
}

err_t links_hold(struct fs *fs, uint64_t inode, uint64_t directory)
{
    return view_run(fs, hold_step, &(struct hold){inode, directory});
}

/* A link may outlast its directory. */
static err_t require_parent(struct fs *fs, uint64_t directory, uint64_t parent)
{
    struct inode inode;
    struct link link = {0};
    const err_t err = inode_read(fs, directory, &inode);
    if (err)
        return err == E_GONE ? E_OK : err;
    (void)slice_get(inode.links, &link, sizeof link);
    value_drop(inode.value);
    return link.directory == parent ? E_OK : E_EXISTS;
}

err_t links_require_hidden_below(struct fs *fs, uint64_t id, uint64_t parent)
{
    struct inode inode;
    err_t err = inode_read(fs, id, &inode);
    TRY(err == E_GONE ? E_NO_ENTRY : err);
    EACH (const struct link, link, inode.links) {
        if (!err && link->id & LINK_HIDDEN)
            err = require_parent(fs, link->directory, parent);
    }
    value_drop(inode.value);
    return err;
}

/* Empties one shard. */
static err_t release_step(struct view *view, void *context)
{
    struct release *r = context;
    struct inode *shard;
    TRY(directory_shard_at(view, r->directory, r->position, &shard, &r->next));
    if (!shard || !shard->data.bytes)
        return E_OK;
    const struct inode before = *shard;
    for (const struct entry *e = directory_next_entry(&before, NULL); e; e = directory_next_entry(&before, e))
        if (!(e->link & LINK_HIDDEN))
            return E_NOT_EMPTY;
    shard->data = NO_BYTES;
    view_mark_changed(shard);
    TRY(view_commit(view));
    for (const struct entry *e = directory_next_entry(&before, NULL); e; e = directory_next_entry(&before, e))
        reaper_add(view->fs, (struct garbage){GARBAGE_LINK, e->inode, e->link});
    return E_OK;
}

err_t links_release(struct fs *fs, uint64_t directory)
{
    for (struct release r = {directory, 0, 0}; r.position < DIRECTORY_END; r.position = r.next) {
        TRY(view_run(fs, release_step, &r));
        reaper_throttle(fs);
    }
    return E_OK;
}

/* A repeated restore creates the same inodes and links again, maybe since they were queued. That changes the inode, so
 * the answer holds for a swap of the value that was read before. */
err_t links_confirm_unlinked(struct fs *fs, uint64_t inode, uint64_t link)
{
    err_t err = E_NO_ENTRY;
    if (link && fs_is_restored_id(fs, inode))
        err = links_require(fs, inode, link);
    if (!err)
        return E_EXISTS;
    return err == E_NO_ENTRY ? E_OK : err;
}

static err_t try_drop_link(struct fs *fs, struct inode *inode, uint64_t dropped, bool is_open)
{
    struct array links = {0};
    TRY(links_confirm_unlinked(fs, inode->value->id, dropped));
    EACH (const struct link, link, inode->links) {
        if (link->id != dropped)
            array_add(&links, SLICE_OF(*link));
    }
    bool changed = links.bytes != inode->links.bytes, unlinked = !links.bytes, deletes = unlinked && !is_open;
    inode->links = array_slice(&links);
    if (!(dropped & LINK_HIDDEN))
        inode_mark_changed(inode);
    if (deletes)
        inode->fields.header.type = RECORD_NONE;
    struct value *written = NULL;
    err_t err = E_OK;
    if (changed || deletes)
        err = inode_swap(fs, inode, HOUSEKEEPING, &written);
    array_free(&links);
    TRY(err);
    if (deletes) {
        referrers_delete_contents(fs, inode, written);
        register_forget(fs, inode->value->id);
    }
    value_drop(written);
    return unlinked && is_open ? E_BUSY : E_OK;
}

err_t links_drop(struct fs *fs, struct garbage link, bool is_open)
{
    struct retry retry = WHILE_CONFLICTS;
    err_t err;
    do {
        struct inode inode;
        TRY(inode_read(fs, link.id, &inode));
        err = try_drop_link(fs, &inode, link.detail, is_open);
        value_drop(inode.value);
    } while (err == E_CONFLICT && retry_again(&retry));
    return err;
}
