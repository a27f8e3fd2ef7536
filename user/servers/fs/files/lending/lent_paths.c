/* Fills the users' tables of lookups, and keeps them usable.
 *
 * An entry depends on what each directory and shard on its way says about one name, so other changes there leave it
 * alone. It depends on all of its last inode. The walk of an absolute path passes no symbolic link. All tables share
 * one deadline: the earliest end of a lifetime that the server relies on. No request waits for a renewal, or for a
 * doubt to end. */
#include "files/lending/lending.h"
#include "files/names/directory.h"
#include "files/names/nodes.h"

#include <os/owners.h>

#define SETTLINGS_MAX 32u       /* in one task, so that the doubts of other users get their turn */
#define CLAIM_POLL    NS_PER_MS /* while this server changes the directory itself */

struct step {
    struct vfs_node directory;
    struct inode *inode, *shard;
    uint32_t name_bytes;
    char name[NAME_BYTES_MAX];
};

struct walk {
    struct nodes nodes; /* first, for the back end */
    const struct vfs_ops *back_end;
    uint32_t user;
    const char *path;
    struct array steps, conditions;
    struct lookup_entry entry;
};

/* What a walk reads in a directory or a shard. The name is empty for a directory whose entries are in shards. */
static uint64_t digest_of(void *shard, const char *name, uint32_t name_bytes)
{
    const struct inode *inode = shard;
    const struct inode_fields *f = &inode->fields;
    const struct link *link = inode_first_visible_link(inode);
    const struct entry *e = directory_next_entry(inode, NULL);
    while (e && !slices_equal((struct slice){e->name, e->name_bytes}, (struct slice){name, name_bytes}))
        e = directory_next_entry(inode, e);
    const uint64_t facts[] = {
        f->header.type,          f->mode,         f->user, f->group, f->children, link ? link->directory : 0,
        inode_is_removed(inode), e ? e->inode : 0};
    return checksum(SLICE_OF(facts), inode->value->id);
}

/* ---- new entries ---- */

/* The catalog of snapshots rests on no lease. */
static err_t note_step(const struct vfs *v, const struct vfs_step *asked, struct vfs_node *node_out)
{
    struct walk *w = v->tree;
    struct step step = {.directory = *asked->directory, .name_bytes = (uint32_t)asked->bytes};
    const struct slice name = {asked->name, asked->bytes};
    struct slot slot;
    if (slices_equal(name, (struct slice){FS_SNAPSHOTS_NAME, strlen(FS_SNAPSHOTS_NAME)}))
        return E_NOT_SUPPORTED;
    TRY(view_get(w->nodes.view, asked->directory->id, &step.inode));
    TRY(directory_find(w->nodes.view, step.inode, name, &slot));
    step.shard = slot.shard;
    ASSERT(name.bytes <= sizeof step.name); /* directory_find() refuses longer ones */
    memcpy(step.name, name.at, name.bytes);
    array_add(&w->steps, SLICE_OF(step));
    return w->back_end->lookup(v, asked, node_out);
}

static void depend_on_name(struct walk *w, struct inode *inode, const char *name, uint32_t name_bytes)
{
    const struct lookup_condition condition = {inode->value->id, name, name_bytes, digest_of(inode, name, name_bytes)};
    array_add(&w->conditions, SLICE_OF(condition));
}

static void depend_on_all_of(struct walk *w, const struct inode *inode)
{
    const struct lookup_condition condition = {.source = inode->value->id};
    array_add(&w->conditions, SLICE_OF(condition));
}

/* A split shard changes only when its children are deleted, and the view does not read it again. */
static bool is_split(const struct inode *inode)
{
    return inode->fields.header.type == RECORD_SHARD && inode->fields.children;
}

/* Blocks. The link count of a directory rests on its shards. */
static err_t describe(struct walk *w, uint64_t id)
{
    struct view *view = w->nodes.view;
    struct file_attributes *attributes = &w->entry.found.attributes;
    struct inode *inode, *shard;
    TRY(view_get(view, id, &inode));
    *attributes = inode_attributes(inode);
    depend_on_all_of(w, inode);
    if (attributes->kind != FILE_DIRECTORY)
        return E_OK;
    for (uint32_t i = 0; inode->fields.children && i < SHARD_FANOUT; i++) {
        TRY(view_get(view, inode->fields.children + i, &shard));
        depend_on_all_of(w, shard);
    }
    attributes->links = directory_count_links(view->fs, inode);
    return E_OK;
}

/* A membership of a group is known only for a moment. */
static uint64_t may_search_until(uint32_t user, const struct vfs_node *d)
{
    const struct file_attributes a = {.kind = d->kind, .mode = d->mode, .user = d->user, .group = d->group};
    return user == OWNER_ADMIN || owners_permit(user, &a, MAY_SEARCH) ? DEADLINE_NEVER
                                                                      : host_member_until(d->group, user);
}

/* Does not block. */
static void publish(struct walk *w)
{
    const struct view *view = w->nodes.view;
    struct fs *fs = view->fs;
    for (const struct inode *inode = view_next(view, NULL); inode; inode = view_next(view, inode))
        if (!is_split(inode) && !lending_allows(fs, inode->value))
            return;
    for (const struct inode *inode = view_next(view, NULL); inode; inode = view_next(view, inode))
        if (!is_split(inode))
            (void)lending_rely_on(fs, inode->value);
    w->entry.until_ns = DEADLINE_NEVER;
    EACH (const struct step, step, w->steps) {
        if (step->shard != step->inode)
            depend_on_name(w, step->inode, "", 0);
        depend_on_name(w, step->shard, step->name, step->name_bytes);
        w->entry.until_ns = smaller(w->entry.until_ns, may_search_until(w->user, &step->directory));
    }
    lookups_add(&fs->lending->lookups, w->user, &w->entry, w->conditions.at,
                w->conditions.bytes / sizeof(struct lookup_condition));
}

static err_t walk_step(struct view *view, void *context)
{
    struct walk *w = context;
    struct vfs_place place;
    w->nodes = (struct nodes){.view = view};
    w->steps.bytes = w->conditions.bytes = 0;
    w->entry.found.attributes = (struct file_attributes){0};
    struct vfs v = nodes_vfs(&w->nodes, w->user, NULL);
    struct vfs_ops ops = *v.ops;
    ops.lookup = note_step;
    w->back_end = v.ops;
    v.ops = &ops;
    err_t err = vfs_find(&v, &(struct vfs_path){.start = VFS_ROOT, .text = w->path}, &place);
    if (!err)
        err = describe(w, place.node.id);
    if (!err || err == E_NO_ENTRY)
        publish(w);
    view->committed = true; /* nobody waits for the answer, so nothing is to confirm it */
    return E_OK;
}

/* ---- keeping a table usable ---- */

/* Blocks. A directory that is still changing loses its entries. */
static void settle(struct fs *fs, uint32_t user, uint64_t id)
{
    struct value *value = NULL;
    struct inode inode;
    const bool is_known = register_read_leased(fs, &id, 1, &value) == E_OK && lending_allows(fs, value) &&
                          inode_decode(value, &inode) == E_OK;
    if (is_known)
        (void)lending_rely_on(fs, value);
    lookups_settle(&fs->lending->lookups, user, id, is_known ? digest_of : NULL, &inode);
    value_drop(value);
}

static void tend_task(struct fs *fs, void *argument)
{
    const uint32_t user = (uint32_t)(uintptr_t)argument;
    uint64_t id;
    uint32_t ended;
    ASSERT(fs->lending->is_tending);
    for (uint32_t rounds = 0; rounds < SETTLINGS_MAX && lookups_next_doubt(&fs->lending->lookups, user, &id);
         rounds++) {
        if (!register_is_claimed(fs, id))
            settle(fs, user, id);
        else
            pause_for(CLAIM_POLL);
    }
    (void)leases_relied_end(fs, &ended);
    if (ended)
        leases_renew_relied(fs);
    fs->lending->lapsed_requests = 0;
    fs->lending->is_tending = false;
}

/* False if the user's table cannot be used now. A renewal costs a message for each grantor, so it waits until as many
 * requests would have gained from it. */
static bool tend(struct fs *fs, uint32_t user, struct grant_deadline *end_out)
{
    struct lending *lending = fs->lending;
    uint64_t doubt;
    uint32_t ended;
    *end_out = leases_relied_end(fs, &ended);
    const bool has_doubt = lookups_next_doubt(&lending->lookups, user, &doubt);
    const bool needs_renewal = ended && ++lending->lapsed_requests >= ended;
    if (!lending->is_tending && (needs_renewal || has_doubt)) {
        lending->is_tending = true;
        host_spawn(fs, tend_task, (void *)(uintptr_t)user);
    }
    return !ended && !has_doubt;
}

/* ---- requests ---- */

/* Without leases, a second walk would only cost round trips. */
static bool is_root_leased(struct fs *fs)
{
    struct value *root = register_cached(fs, ROOT_INODE);
    const bool is_leased = root && leases_confirm(fs, root);
    value_drop(root);
    return is_leased;
}

void lent_paths_note(struct fs *fs, uint32_t user, const char *absolute, const char *path)
{
    const size_t bytes = strlen(absolute);
    if (bytes > LOOKUP_PATH_BYTES || !lookups_wants(&fs->lending->lookups, user, absolute, bytes) || !*path ||
        !tend(fs, user, &(struct grant_deadline){0}) || !is_root_leased(fs))
        return;
    struct walk w = {.user = user, .path = path, .entry.path_bytes = bytes};
    memcpy(w.entry.path, absolute, bytes);
    (void)view_run(fs, walk_step, &w);
    array_free(&w.steps);
    array_free(&w.conditions);
}

uint64_t lent_paths_file(struct fs *fs, uint32_t user, const char *absolute)
{
    const uint64_t id = lookups_file(&fs->lending->lookups, user, absolute, strlen(absolute), host_now());
    return id && tend(fs, user, &(struct grant_deadline){0}) ? id : 0;
}

uint64_t lent_paths_grant(struct fs *fs, uint32_t user, handle_t reply, uint64_t *buckets_out)
{
    struct grant_deadline end;
    return tend(fs, user, &end) ? lookups_lend(&fs->lending->lookups, user, reply, end, buckets_out) : 0;
}
