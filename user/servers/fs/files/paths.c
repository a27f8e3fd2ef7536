/* Operations on names. An inode gets a link before, or together with, its directory entry, and loses it afterwards.
 * A crash can therefore leave a link without an entry, which garbage collection removes, but never the reverse.
 * The exception is the newest inode of a shard; see birth.c. */
#include "files/paths.h"
#include "files/birth.h"
#include "files/file.h"
#include "files/links.h"
#include "heal/heal.h"
#include "journal/journal.h"

#define LINKS_MAX   1000u
#define NESTING_MAX 4096u

struct path_request {
    const struct caller *caller;
    const char *path, *to;
    bool directory;
    struct inode prototype;
    struct value *found;
    uint64_t rejected;             /* an inode whose entry was rejected for lack of space, and may still appear */
    struct garbage unlinked;       /* a link whose entry was removed */
    bool unlink_visible;           /* somebody can still see that inode's link count */
    uint64_t not_empty;            /* the directory that could not be removed for its entries */
    const struct entry_move *move; /* not NULL: it has the paths' directories, and each path is one name */
    uint64_t link;                 /* of the entry that was looked up */
    struct naming change;
};

struct ancestry {
    uint64_t inode;
    struct array *path;
};

static struct slice next_name(const char **path)
{
    *path += strspn(*path, "/");
    struct slice name = {*path, strcspn(*path, "/")};
    *path += name.bytes;
    return name;
}

/* The root gets an entry, but no shard. */
static err_t walk(struct view *view, const char *path, struct slot *slot)
{
    static const struct entry root = {.inode = ROOT_INODE, .kind = FILE_DIRECTORY};
    *slot = (struct slot){.entry = &root};
    for (struct slice name; (name = next_name(&path)).bytes;) {
        struct inode *directory;
        if (!slot->entry)
            return E_NO_ENTRY;
        if (slot->entry->kind != FILE_DIRECTORY)
            return slot->entry->kind == FILE_SYMLINK ? E_SYMLINK : E_NOT_DIRECTORY;
        if (name.bytes <= 2 && !memcmp(name.at, "..", name.bytes))
            return E_INVALID; /* libc resolves "." and ".." */
        TRY(birth_get(view, slot->shard, slot->entry->inode, &directory));
        TRY(directory_find(view, directory, name, slot));
    }
    return E_OK;
}

static err_t inode_at(struct view *view, const struct slot *slot, struct inode **inode)
{
    return slot->entry ? birth_get(view, slot->shard, slot->entry->inode, inode) : E_NO_ENTRY;
}

err_t path_attributes_in(struct view *view, const char *path, struct file_attributes *attributes)
{
    struct slot slot;
    struct inode *inode;
    TRY(walk(view, path, &slot));
    TRY(inode_at(view, &slot, &inode));
    *attributes = inode_attributes(inode);
    return E_OK;
}

static err_t find_in(struct view *view, uint64_t directory, const char *name, struct slot *slot)
{
    struct inode *inode;
    TRY(view_get_named(view, directory, &inode));
    if (inode->fields.header.type != FILE_DIRECTORY || inode_is_removed(inode))
        return E_NO_ENTRY;
    return directory_find(view, inode, (struct slice){name, strlen(name)}, slot);
}

static err_t find_moved(struct view *view, const struct entry_move *move, struct slot *slot)
{
    struct inode *inode;
    TRY(find_in(view, move->directory, move->name, slot));
    if (!move->link)
        return E_OK;
    if (!slot->entry || slot->entry->link != move->link)
        return E_BUSY;
    TRY(inode_at(view, slot, &inode));
    return !move->token || inode_tenure(inode).token == move->token ? E_OK : E_BUSY;
}

/* Every step finds its first path with this. */
static err_t check_and_walk(struct view *view, const struct path_request *r, struct slot *slot)
{
    if (r->caller->permit)
        TRY(r->caller->permit(r->caller, view));
    return r->move ? find_moved(view, r->move, slot) : walk(view, r->path, slot);
}

static err_t take_found(struct view *view, const struct slot *slot, struct path_request *r)
{
    struct inode *inode;
    TRY(inode_at(view, slot, &inode));
    TRY(view_validate(view));
    r->found = value_hold(inode->value);
    r->link = slot->entry->link;
    return E_OK;
}

static err_t lookup_step(struct view *view, void *context)
{
    struct slot slot;
    TRY(check_and_walk(view, context, &slot));
    return take_found(view, &slot, context);
}

/* The inode is written after the shard was read. Garbage collection relies on that order: it changes the shard before
 * it deletes an inode that has no entry, which makes this commit fail. */
static err_t create_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct slot slot;
    struct value *created = NULL;
    TRY(check_and_walk(view, r, &slot));
    if (slot.entry) {
        TRY(take_found(view, &slot, r));
        return slot.entry->inode == r->rejected ? E_OK : E_EXISTS;
    }
    bool one_step = fs_has_level(view->fs, LEVEL_BIRTHS);
    TRY(naming_begin(view, &r->change));
    TRY(directory_make_room(view, &slot));
    if (one_step)
        TRY(birth_end(view, slot.shard));
    struct inode inode = r->prototype;
    struct tenure tenure;
    TRY(naming_create(&r->change, &slot, &inode, &tenure));
    TRY(naming_record(&r->change));
    TRY(fs_reserve_ids(view->fs));
    uint64_t id = fs_take_ids(view->fs, 1);
    struct link link = directory_set(view, &slot, id, inode.fields.header.type, naming_link_id(view->fs, &r->change));
    inode.links = SLICE_OF(link);
    TRY(view_validate(view));
    err_t err =
        one_step ? birth_commit(view, slot.shard, id, &inode, &created) : inode_create(view->fs, id, &inode, &created);
    if (!err && !one_step)
        err = view_commit(view);
    if (err == E_FULL)
        r->rejected = id;
    if (!view->committed)
        reaper_add(view->fs, (struct garbage){GARBAGE_REGISTER, id, 0});
    r->found = err ? NULL : value_hold(created);
    value_drop(created);
    return err;
}

/* Prepares the removal of the inode that the slot names. An entry whose inode was lost can still be removed. */
static err_t detach(struct view *view, const struct slot *slot, bool directory, struct path_request *r)
{
    struct inode *inode;
    if ((slot->entry->kind == FILE_DIRECTORY) != directory)
        return directory ? E_NOT_DIRECTORY : E_IS_DIRECTORY;
    if (!slot->shard)
        return E_BUSY;
    err_t err = inode_at(view, slot, &inode);
    if (err)
        return err == E_GONE && view->uncached ? E_OK : err;
    err = directory ? directory_require_empty(view, inode) : E_OK;
    r->not_empty = err == E_NOT_EMPTY ? slot->entry->inode : 0;
    TRY(err);
    bool is_kept;
    TRY(naming_remove(view, &r->change, slot, inode, &is_kept));
    if (is_kept)
        return E_OK;
    if (directory) {
        view_delete(inode);
    } else {
        r->unlinked = (struct garbage){GARBAGE_LINK, slot->entry->inode, slot->entry->link};
        r->unlink_visible = inode->links.bytes > sizeof(struct link) || file_find(view->fs, slot->entry->inode);
    }
    return E_OK;
}

static err_t remove_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct slot slot;
    r->unlinked.id = 0;
    TRY(check_and_walk(view, r, &slot));
    TRY(slot.entry ? naming_begin(view, &r->change) : E_NO_ENTRY);
    TRY(detach(view, &slot, r->move ? slot.entry->kind == FILE_DIRECTORY : r->directory, r));
    TRY(naming_record(&r->change));
    directory_remove(view, &slot);
    return view_commit(view);
}

static err_t link_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct slot from, to;
    struct inode *inode;
    TRY(check_and_walk(view, r, &from));
    TRY(inode_at(view, &from, &inode));
    TRY(walk(view, r->to, &to));
    if (to.entry)
        return E_EXISTS;
    if (from.entry->kind == FILE_DIRECTORY)
        return E_NOT_PERMITTED;
    if (inode_visible_links(inode) >= LINKS_MAX)
        return E_FULL;
    TRY(naming_begin(view, &r->change));
    TRY(directory_make_room(view, &to));
    TRY(naming_link(view, &r->change, &to, inode));
    TRY(naming_record(&r->change));
    return links_commit(view, &to, inode, 0, naming_link_id(view->fs, &r->change));
}

static err_t reject_cycle(struct view *view, const struct inode *moved, struct inode *ancestor)
{
    for (uint32_t depth = 0; ancestor->links.bytes; depth++) {
        if (ancestor == moved)
            return E_INVALID;
        if (depth == NESTING_MAX)
            return E_CONFLICT;
        TRY(view_get(view, ((const struct link *)ancestor->links.at)->directory, &ancestor));
    }
    return E_OK;
}

/* Moves of directories all change RENAME_REGISTER, having read it before the paths. Two concurrent ones therefore
 * cannot form a cycle. */
static err_t rename_step(struct view *view, void *context)
{
    struct path_request *r = context;
    struct slot from, to;
    struct inode *inode, *order = NULL;
    r->unlinked.id = 0;
    if (r->directory)
        TRY(view_get(view, RENAME_REGISTER, &order));
    TRY(check_and_walk(view, r, &from));
    TRY(r->move ? find_in(view, r->move->to_directory, r->to, &to) : walk(view, r->to, &to));
    TRY(inode_at(view, &from, &inode));
    if (r->move && to.entry)
        return E_EXISTS;
    if (!from.shard || !to.shard)
        return E_BUSY;
    if (to.entry && to.entry->inode == from.entry->inode)
        return E_OK;
    r->directory = from.entry->kind == FILE_DIRECTORY && from.directory != to.directory;
    if (r->directory)
        TRY(order && view->uncached ? reject_cycle(view, inode, to.directory) : E_CONFLICT);
    TRY(naming_begin(view, &r->change));
    TRY(directory_make_room(view, &to));
    if (to.entry)
        TRY(detach(view, &to, from.entry->kind == FILE_DIRECTORY, r));
    TRY(naming_rename(view, &r->change, &from, &to, inode));
    TRY(naming_record(&r->change));
    if (order)
        view_mark_changed(order);
    directory_remove(view, &from);
    return links_commit(view, &to, inode, from.entry->link, naming_link_id(view->fs, &r->change));
}

static err_t run(struct fs *fs, err_t (*step)(struct view *, void *), struct path_request *r, struct inode *inode)
{
    r->change = (struct naming){r->caller->writer, r->move != NULL, .path = r->path, .to = r->to};
    err_t err = view_run(fs, step, r);
    naming_end(&r->change, err, !err && step == create_step ? r->found->id : 0);
    if (r->found && inode)
        inode_decode(r->found, inode);
    else
        value_drop(r->found);
    if (!err && r->unlinked.id) {
        if (r->unlink_visible)
            reaper_drop_link(fs, r->unlinked, true);
        reaper_add(fs, r->unlinked);
        reaper_throttle(fs);
    }
    return err;
}

err_t path_lookup(struct fs *fs, const struct caller *caller, const char *path, struct inode *inode)
{
    return run(fs, lookup_step, &(struct path_request){caller, .path = path}, inode);
}

err_t path_create(struct fs *fs, const struct caller *caller, const char *path, uint32_t kind, uint32_t mode,
                  struct slice data, struct inode *inode)
{
    struct path_request r = {caller, .path = path, .prototype = inode_new(kind, mode)};
    r.prototype.fields.user = r.prototype.fields.group = caller->owner;
    inode_mark_modified(&r.prototype);
    r.prototype.fields.accessed_ns = r.prototype.fields.modified_ns;
    r.prototype.fields.bytes = data.bytes;
    r.prototype.data = data;
    err_t err = run(fs, create_step, &r, inode);
    if (err != E_FULL)
        return err;
    reaper_flush(fs);
    return run(fs, create_step, &r, inode);
}

err_t path_remove(struct fs *fs, const struct caller *caller, const char *path, bool directory)
{
    struct path_request r = {caller, .path = path, .directory = directory};
    err_t err = run(fs, remove_step, &r, NULL);
    if (err == E_NOT_EMPTY && !caller->user && links_release(fs, r.not_empty) == E_OK)
        err = run(fs, remove_step, &r, NULL);
    return err ? err : journal_watch_space(fs, caller->writer, 0, 0);
}

err_t path_link(struct fs *fs, const struct caller *caller, const char *from, const char *to)
{
    return run(fs, link_step, &(struct path_request){caller, .path = from, .to = to}, NULL);
}

err_t path_rename(struct fs *fs, const struct caller *caller, const char *from, const char *to)
{
    return run(fs, rename_step, &(struct path_request){caller, .path = from, .to = to}, NULL);
}

err_t entry_find(struct fs *fs, uint64_t directory, const char *name, uint64_t *inode, uint64_t *link)
{
    struct path_request r = {ADMIN, .move = &(struct entry_move){directory, .name = name}};
    struct inode found;
    TRY(run(fs, lookup_step, &r, &found));
    *inode = found.value->id;
    *link = r.link;
    value_drop(found.value);
    return E_OK;
}

err_t entry_move(struct fs *fs, struct writer writer, const struct entry_move *move)
{
    struct path_request r = {&(struct caller){.writer = writer}, move->name, .move = move};
    ASSERT(move->link);
    r.to = move->to_directory ? move->to_name : NULL;
    return run(fs, move->to_directory ? rename_step : remove_step, &r, NULL);
}

static const struct link *first_visible_link(const struct inode *inode)
{
    EACH (const struct link, link, inode->links) {
        if (!(link->id & LINK_HIDDEN))
            return link;
    }
    return NULL;
}

static err_t ancestry_step(struct view *view, void *context)
{
    const struct ancestry *a = context;
    struct inode *inode;
    struct slot slot;
    a->path->bytes = 0;
    TRY(view_get_named(view, a->inode, &inode));
    for (; inode->value->id != ROOT_INODE; inode = slot.directory) {
        if (inode_is_removed(inode))
            return E_NO_ENTRY;
        TRY(directory_find_link(view, first_visible_link(inode), &slot));
        if (!slot.entry) /* a file loses its link after its entry */
            return inode->fields.header.type == FILE_DIRECTORY ? E_GONE : E_NO_ENTRY;
        if (a->path->bytes > NESTING_MAX)
            return E_TOO_LONG;
        array_insert(a->path, 0, (struct slice){slot.entry->name, slot.entry->name_bytes});
        array_insert(a->path, 0, (struct slice){"/", 1});
    }
    return E_OK;
}

err_t path_of_inode(struct fs *fs, uint64_t inode, struct array *path)
{
    return view_run(fs, ancestry_step, &(struct ancestry){inode, path});
}
