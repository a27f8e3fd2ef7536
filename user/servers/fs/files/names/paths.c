/* Operations on names. An inode gets a link before, or together with, its directory entry, and loses it afterwards.
 * A crash can therefore leave a link without an entry, which garbage collection removes, but never the reverse.
 * The exception is the newest inode of a shard; see birth.c. */
#include "files/names/paths.h"
#include "files/accounts/quota.h"
#include "files/accounts/removals.h"
#include "files/accounts/reserve.h"
#include "files/history/frozen.h"
#include "files/journaling.h"
#include "files/names/birth.h"
#include "files/names/links.h"
#include "files/names/nodes.h"
#include "files/names/observer.h"
#include "files/uses.h"
#include "quorum/ids.h"

#define LINKS_MAX   1000u
#define NESTING_MAX 4096u

struct path_request {
    const struct caller *caller;
    const char *path, *to;
    bool directory;   /* it removes one */
    bool wants_order; /* it renames one; see rename_step */
    bool is_new;      /* `found` was created */
    uint32_t flags;   /* of an open */
    uint32_t kind, mode;
    struct slice data;
    struct value *found;
    uint64_t rejected; /* an inode whose entry was rejected for lack of space, and may still appear */
    struct removal_payers unlinked_payers;
    struct garbage unlinked;       /* a link whose entry was removed */
    bool unlink_visible;           /* somebody can still see that inode's link count */
    uint64_t not_empty;            /* the directory that could not be removed for its entries */
    const struct entry_move *move; /* not NULL: it has the paths' directories, and each path is one name */
    uint64_t link;                 /* of the entry that was looked up */
    struct opening *opening;       /* NULL unless it is an open */
    struct naming change;
    struct array ancestors;
    uint64_t linked;              /* the open file that is to get a name */
    struct name_change *observed; /* NULL: nothing is watched */
};

struct ancestry {
    uint64_t inode;
    struct array *path;
};

static err_t inode_at(struct view *view, const struct slot *slot, struct inode **inode)
{
    if (!slot->entry)
        return E_NO_ENTRY;
    return birth_get(view, slot->shard, slot->entry->inode, inode);
}

#define VFS_OF(view, r)                                                                                                \
    ((struct vfs[]){nodes_vfs(&(struct nodes){.view = (view)}, (r)->caller->user, (r)->caller->ids)})
#define FIRST_PATH(r)                                                                                                  \
    (&(struct vfs_path){(r)->caller->start, (r)->path, (r)->caller->follows, 0, (r)->caller->is_confined})
#define SECOND_PATH(r) (&(struct vfs_path){(r)->caller->to_start, (r)->to, false, 0, (r)->caller->to_is_confined})

static void copy_name(struct file_name *name, const struct vfs_place *place)
{
    name->directory = (struct file_key){SPACE_DATA, place->directory.id};
    memcpy(name->text, place->name, place->name_bytes + 1);
}

/* Describes the change that this attempt is about to make. `to` may be NULL. */
static void observe(struct path_request *r, uint32_t mask, const struct vfs_node *file, const struct vfs_place *at,
                    const struct vfs_place *to)
{
    if (!r->observed)
        return;
    *r->observed = (struct name_change){.event = {mask, .file = {SPACE_DATA, file->id}}, .kind = file->kind};
    copy_name(&r->observed->event.name, at);
    if (to)
        copy_name(&r->observed->event.new_name, to);
    if (to && to->exists)
        r->observed->event.replaced = (struct file_key){SPACE_DATA, to->node.id};
}

static err_t find_moved(struct view *view, const struct entry_move *move, struct slot *slot)
{
    struct inode *inode;
    TRY(view_get_named(view, move->directory, &inode));
    if (inode->fields.header.type != FILE_DIRECTORY || inode_is_removed(inode))
        return E_NO_ENTRY;
    TRY(directory_find(view, inode, (struct slice){move->name, strlen(move->name)}, slot));
    if (!move->link)
        return E_OK;
    if (!slot->entry || slot->entry->link != move->link)
        return E_BUSY;
    TRY(inode_at(view, slot, &inode));
    return !move->token || inode_tenure(inode).token == move->token ? E_OK : E_BUSY;
}

static err_t take_found(struct view *view, uint64_t id, struct path_request *r)
{
    struct inode *inode;
    TRY(view_get(view, id, &inode));
    TRY(view_validate(view));
    r->found = value_hold(inode->value);
    return E_OK;
}

static err_t lookup_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct vfs_place place;
    TRY(vfs_find(VFS_OF(view, r), FIRST_PATH(r), &place));
    return take_found(view, place.node.id, r);
}

struct advance {
    const struct caller *caller;
    const struct vfs_path *path;
    uint64_t top;
    struct vfs_stop *stop;
};

static err_t advance_step(struct view *view, void *context)
{
    const struct advance *a = context;
    const struct vfs v = nodes_vfs(&(struct nodes){.view = view}, a->caller->user, a->caller->ids);
    TRY(vfs_advance(&v, a->path, a->top, a->stop));
    return view_validate(view);
}

err_t path_advance(struct fs *fs, const struct caller *caller, const struct vfs_path *path, uint64_t top,
                   struct vfs_stop *stop)
{
    return view_run_for(fs, caller->reply, advance_step, &(struct advance){caller, path, top, stop});
}

static err_t entry_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct slot slot;
    struct inode *inode;
    TRY(find_moved(view, r->move, &slot));
    TRY(inode_at(view, &slot, &inode));
    r->link = slot.entry->link;
    return take_found(view, slot.entry->inode, r);
}

/* Blocks. */
static struct inode new_inode(struct fs *fs, const struct vfs_node *node, struct slice data)
{
    struct inode inode = inode_new(node->kind, node->mode);
    inode.fields.user = node->user;
    inode.fields.group = node->group;
    inode_mark_modified(&inode);
    inode.fields.accessed_ns = inode.fields.modified_ns;
    inode.fields.bytes = data.bytes;
    inode.data = data;
    if (node->kind == FILE_REGULAR)
        inode.arbiter = SLICE_OF(fs->runs->own);
    return inode;
}

/* The inode is written after the shard was read. Garbage collection relies on that order: it changes the shard before
 * it deletes an inode that has no entry, which makes this commit fail. */
static err_t create_at(struct view *view, const struct vfs_place *place, struct path_request *r)
{
    struct slot slot;
    struct value *created = NULL;
    TRY(nodes_slot(view, place, &slot));
    if (r->caller->user)
        TRY(quota_admit_inode(view->fs, place->node.user, place->node.group, r->data.bytes));
    TRY(view->fs->naming->begin(view, &r->change));
    TRY(directory_make_room(view, &slot));
    TRY(birth_end(view, slot.shard));
    if (slot.shard->value->history.count > 1) /* other nodes write here, and a commit that fails costs flushes */
        TRY(view_validate(view));
    struct inode inode = new_inode(view->fs, &place->node, r->data);
    struct tenure tenure;
    TRY(view->fs->naming->create(&r->change, &slot, &inode, &tenure));
    TRY(view->fs->naming->record(&r->change));
    TRY(view_queue_for(view, slot.shard));
    TRY(fs_reserve_ids(view->fs));
    uint64_t id = fs_take_ids(view->fs, 1);
    if (r->opening)
        r->opening->created = id;
    struct link link =
        directory_set(view, &slot, id, inode.fields.header.type, view->fs->naming->link_id(view->fs, &r->change));
    inode.links = SLICE_OF(link);
    TRY(view_validate(view));
    const err_t err = birth_commit(view, slot.shard, id, &inode, &created);
    if (err == E_FULL)
        r->rejected = id;
    if (!view->committed)
        reaper_add(view->fs, (struct garbage){GARBAGE_REGISTER, id, 0});
    r->found = err ? NULL : value_hold(created);
    value_drop(created);
    return err;
}

/* Like a removed file, it stays while it is open. */
static err_t create_unnamed(struct view *view, const struct vfs_node *node, struct path_request *r)
{
    struct inode inode = new_inode(view->fs, node, NO_BYTES);
    struct tenure tenure;
    struct value *created;
    TRY(view_validate(view));
    if (r->caller->user)
        TRY(quota_admit_inode(view->fs, node->user, node->group, 0));
    TRY(view->fs->naming->create_unnamed(view->fs, r->caller->writer, &inode, &tenure));
    TRY(fs_reserve_ids(view->fs));
    r->opening->created = fs_take_ids(view->fs, 1);
    TRY(inode_create(view->fs, r->opening->created, &inode, &created));
    r->found = created;
    return E_OK;
}

/* An open has no `kind`. */
static err_t create_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct vfs_place place = {.exists = false};
    err_t err;
    if (r->kind)
        err = vfs_create(VFS_OF(view, r), FIRST_PATH(r), r->kind, r->mode, &place);
    else
        err = vfs_open(VFS_OF(view, r), FIRST_PATH(r), r->flags, r->mode, &place);
    r->is_new = !place.exists || (r->rejected && place.node.id == r->rejected);
    if (!err && r->flags & OPEN_UNNAMED)
        return create_unnamed(view, &place.node, r);
    if (r->is_new && (!err || place.exists))
        observe(r, IN_CREATE, &place.node, &place, NULL);
    else if (r->observed)
        r->observed->event.mask = 0;
    if (!place.exists) {
        if (err)
            return err;
        return create_at(view, &place, r);
    }
    if (r->is_new)
        err = E_OK;
    if (!err || (err == E_EXISTS && r->kind))
        TRY(take_found(view, place.node.id, r));
    return err;
}

/* Prepares the removal of the inode that the slot names. An entry whose inode was lost can still be removed. */
static err_t detach(struct view *view, const struct slot *slot, struct path_request *r)
{
    struct inode *inode;
    const bool directory = slot->entry->kind == FILE_DIRECTORY;
    err_t err = inode_at(view, slot, &inode);
    if (err)
        return err == E_GONE && view->uncached ? E_OK : err;
    if (directory)
        err = directory_require_empty(view, inode);
    else
        err = E_OK;
    r->not_empty = err == E_NOT_EMPTY ? slot->entry->inode : 0;
    TRY(err);
    if (r->observed)
        r->observed->is_last_link = inode_visible_links(inode) <= 1;
    bool is_kept;
    TRY(view->fs->naming->remove(view, &r->change, slot, inode, &is_kept));
    if (is_kept)
        return E_OK;
    if (directory) {
        view_delete(inode);
    } else if (!links_remove(view, inode, slot->entry->link)) {
        r->unlinked = (struct garbage){GARBAGE_LINK, slot->entry->inode, slot->entry->link};
        r->unlinked_payers =
            (struct removal_payers){payer_of(inode->fields.user, inode->fields.group), inode->fields.group};
        r->unlink_visible = inode->links.bytes > sizeof(struct link) || file_find(view->fs, slot->entry->inode);
    }
    return E_OK;
}

static err_t remove_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct slot slot;
    struct vfs_place place;
    r->unlinked.id = 0;
    if (r->move) {
        TRY(find_moved(view, r->move, &slot));
    } else {
        TRY(vfs_remove(VFS_OF(view, r), FIRST_PATH(r), r->directory, &place));
        TRY(nodes_slot(view, &place, &slot));
        observe(r, IN_DELETE, &place.node, &place, NULL);
    }
    TRY(view->fs->naming->begin(view, &r->change));
    TRY(detach(view, &slot, r));
    TRY(view->fs->naming->record(&r->change));
    directory_remove(view, &slot);
    return view_commit(view);
}

static err_t check_file_link(struct view *view, const struct path_request *r, struct vfs_pair *pair)
{
    struct inode *inode;
    if (!r->linked)
        return vfs_link_foreign(VFS_OF(view, r), SECOND_PATH(r));
    TRY(view_get_named(view, r->linked, &inode));
    pair->from.node = nodes_describe(inode);
    return vfs_link_file(VFS_OF(view, r), &pair->from.node, inode_visible_links(inode), r->flags, SECOND_PATH(r),
                         &pair->to);
}

static err_t link_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct vfs_pair pair = {0};
    struct slot to;
    struct inode *inode;
    TRY(r->path ? vfs_link(VFS_OF(view, r), FIRST_PATH(r), SECOND_PATH(r), &pair) : check_file_link(view, r, &pair));
    TRY(view_get(view, pair.from.node.id, &inode));
    TRY(nodes_slot(view, &pair.to, &to));
    observe(r, IN_CREATE, &pair.from.node, &pair.to, NULL);
    if (inode_visible_links(inode) >= LINKS_MAX)
        return E_FULL;
    if (r->caller->user)
        TRY(reserve_check(view->fs));
    TRY(view->fs->naming->begin(view, &r->change));
    TRY(directory_make_room(view, &to));
    TRY(view->fs->naming->link(view, &r->change, &to, inode));
    TRY(view->fs->naming->record(&r->change));
    return links_commit(view, &to, inode, 0, view->fs->naming->link_id(view->fs, &r->change));
}

/* Moves of directories all change RENAME_REGISTER, having read it before the paths. Two concurrent ones therefore
 * cannot form a cycle. */
static err_t rename_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct nodes tree = {view, r->wants_order, r->wants_order, &r->ancestors};
    const struct vfs v = nodes_vfs(&tree, r->caller->user, r->caller->ids);
    struct vfs_pair pair;
    struct slot from, to;
    struct inode *inode, *order = NULL;
    r->unlinked.id = 0;
    if (r->wants_order)
        TRY(view_get(view, RENAME_REGISTER, &order));
    if (r->move)
        TRY(find_moved(view, r->move, &from));
    const err_t err =
        vfs_rename(&v, FIRST_PATH(r), SECOND_PATH(r), r->caller->keeps_target ? RENAME_FLAG_NO_REPLACE : 0, &pair);
    r->wants_order = tree.wants_order;
    if (!err)
        observe(r, pair.is_same ? 0 : IN_MOVE, &pair.from.node, &pair.from, &pair.to);
    if (err || pair.is_same)
        return err;
    TRY(nodes_slot(view, &pair.from, &from));
    TRY(nodes_slot(view, &pair.to, &to));
    TRY(inode_at(view, &from, &inode));
    TRY(view->fs->naming->begin(view, &r->change));
    TRY(directory_make_room(view, &to));
    if (to.entry)
        TRY(detach(view, &to, r));
    TRY(view->fs->naming->rename(view, &r->change, &from, &to, inode));
    TRY(view->fs->naming->record(&r->change));
    if (order)
        view_mark_changed(order);
    directory_remove(view, &from);
    return links_commit(view, &to, inode, from.entry->link, view->fs->naming->link_id(view->fs, &r->change));
}

static err_t run_observed(struct fs *fs, err_t (*step)(struct view *, void *), struct path_request *r)
{
    struct name_change change = {0};
    r->observed = &change;
    const err_t err = view_run_for(fs, r->caller->reply, step, r);
    r->observed = NULL;
    if (!err && r->is_new)
        change.event.file.id = r->found->id;
    if (!err && change.event.mask && fs->observer)
        fs->observer->name_changed(&change);
    return err;
}

static err_t run(struct fs *fs, err_t (*step)(struct view *, void *), struct path_request *r, struct inode *inode)
{
    r->change = (struct naming){r->caller->writer, .undoes = r->move != NULL};
    err_t err;
    if (fs->observer && !r->move)
        err = run_observed(fs, step, r);
    else
        err = view_run_for(fs, r->caller->reply, step, r);
    array_free(&r->ancestors);
    fs->naming->end(&r->change, err);
    if (r->found && inode)
        inode_decode(r->found, inode);
    else
        value_drop(r->found);
    if (!err && r->unlinked.id) {
        if (r->unlink_visible)
            links_drop(fs, r->unlinked, true);
        reaper_add(fs, r->unlinked);
        removals_note(fs, r->unlinked_payers);
        reaper_throttle(fs);
    }
    return err;
}

err_t path_lookup(struct fs *fs, const struct caller *caller, const char *path, struct inode *inode)
{
    return run(fs, lookup_step, &(struct path_request){caller, .path = path}, inode);
}

static err_t run_creation(struct fs *fs, struct path_request *r, struct inode *inode)
{
    const err_t err = run(fs, create_step, r, inode);
    const bool has_freed =
        (err == E_FULL || err == E_QUOTA) && r->caller->user && fs->journaling->give_way(fs, r->caller->writer, err);
    if (err != E_FULL && !has_freed)
        return err;
    reaper_flush(fs);
    return run(fs, create_step, r, inode);
}

err_t path_create(struct fs *fs, const struct caller *caller, const char *path, uint32_t kind, uint32_t mode,
                  struct slice data, struct inode *inode)
{
    return run_creation(fs, &(struct path_request){caller, .path = path, .kind = kind, .mode = mode, .data = data},
                        inode);
}

err_t path_open(struct fs *fs, const struct caller *caller, const char *path, uint32_t flags, uint32_t mode,
                struct inode *inode, bool *is_new)
{
    for (;;) {
        struct opening opening;
        struct path_request r = {caller, .path = path, .flags = flags, .mode = mode, .opening = &opening};
        opening_begin(fs, &opening);
        const err_t err = run_creation(fs, &r, inode);
        *is_new = r.is_new;
        if (opening_end(fs, &opening, err ? 0 : inode->value->id) || err || r.is_new)
            return err;
        value_drop(inode->value);
    }
}

err_t path_remove(struct fs *fs, const struct caller *caller, const char *path, bool directory)
{
    struct path_request r = {caller, .path = path, .directory = directory};
    err_t err = run(fs, remove_step, &r, NULL);
    if (err == E_NOT_EMPTY && r.not_empty && !caller->user && links_release(fs, r.not_empty) == E_OK)
        err = run(fs, remove_step, &r, NULL);
    if (err)
        return err;
    return fs->journaling->watch_space(fs, caller->writer, 0, 0);
}

err_t path_link(struct fs *fs, const struct caller *caller, const char *from, const char *to)
{
    return run(fs, link_step, &(struct path_request){caller, .path = from, .to = to}, NULL);
}

err_t path_link_inode(struct fs *fs, const struct caller *caller, uint64_t inode, uint32_t flags, const char *to)
{
    return run(fs, link_step, &(struct path_request){caller, .to = to, .flags = flags, .linked = inode}, NULL);
}

err_t path_rename(struct fs *fs, const struct caller *caller, const char *from, const char *to)
{
    return run(fs, rename_step, &(struct path_request){caller, .path = from, .to = to}, NULL);
}

err_t entry_find(struct fs *fs, uint64_t directory, const char *name, uint64_t *inode, uint64_t *link)
{
    struct path_request r = {ADMIN, .move = &(struct entry_move){directory, .name = name}};
    struct inode found;
    TRY(run(fs, entry_step, &r, &found));
    *inode = found.value->id;
    *link = r.link;
    value_drop(found.value);
    return E_OK;
}

err_t entry_move(struct fs *fs, struct writer writer, const struct entry_move *move)
{
    const struct caller undo = {
        .start = move->directory, .to_start = move->to_directory, .keeps_target = true, .writer = writer};
    struct path_request r = {&undo, move->name, .move = move};
    ASSERT(move->link);
    r.to = move->to_directory ? move->to_name : NULL;
    return run(fs, move->to_directory ? rename_step : remove_step, &r, NULL);
}

static void prepend(struct array *path, const char *name, size_t bytes)
{
    array_insert(path, 0, (struct slice){name, bytes});
    array_insert(path, 0, (struct slice){"/", 1});
}

static err_t prepend_snapshot(const struct roster *roster, uint32_t epoch, struct array *path)
{
    const struct fs_snapshot *snapshot = roster_snapshot(roster, epoch);
    if (snapshot)
        prepend(path, snapshot->name, strlen(snapshot->name));
    prepend(path, FS_SNAPSHOTS_NAME, strlen(FS_SNAPSHOTS_NAME));
    return snapshot || epoch == CATALOG ? E_OK : E_NO_ENTRY;
}

static err_t ancestry_step(struct view *view, void *context)
{
    const struct ancestry *a = context;
    struct inode *inode;
    struct slot slot;
    a->path->bytes = 0;
    TRY(view_get_named(view, a->inode, &inode));
    const uint32_t snapshot = inode->value->snapshot;
    for (; value_register(inode->value) != ROOT_INODE; inode = slot.directory) {
        if (inode_is_removed(inode))
            return E_NO_ENTRY;
        struct link link = *inode_first_visible_link(inode);
        if (snapshot) {
            TRY(view_get_in(view, snapshot, link.directory, &slot.directory));
            link.directory = slot.directory->value->id;
        }
        TRY(directory_find_link(view, &link, &slot));
        if (!slot.entry) /* a file loses its link after its entry */
            return inode->fields.header.type == FILE_DIRECTORY ? E_GONE : E_NO_ENTRY;
        if (a->path->bytes > NESTING_MAX)
            return E_TOO_LONG;
        prepend(a->path, slot.entry->name, slot.entry->name_bytes);
    }
    if (snapshot)
        return prepend_snapshot(view->fs->roster, snapshot, a->path);
    return E_OK;
}

err_t path_of_inode(struct fs *fs, uint64_t inode, struct array *path)
{
    return view_run(fs, ancestry_step, &(struct ancestry){inode, path});
}
