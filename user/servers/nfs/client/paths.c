/* Each request is tried with the caches first. If it meets a stale handle, or has guessed that a name is missing and
 * fails, it is made again; see walk_retries. */
#include "paths.h"

#include <os/owners.h>

#include "acls.h"

#define CREATE_RACES_MAX 8u

#define RETURN_AFTER_RETRIES(w, first, attempt)                                                                        \
    for ((w)->freshness = (first);;) {                                                                                 \
        const err_t attempted = (attempt);                                                                             \
        if (!walk_retries((w), attempted))                                                                             \
            return attempted;                                                                                          \
    }

static struct inode *inode_at(const struct vfs_place *p)
{
    return inode_of_id(p->node.id);
}

static struct name name_at(const struct vfs_place *p)
{
    return (struct name){inode_of_id(p->directory.id), p->name};
}

static err_t check_writable(const struct walk *w)
{
    return w->is_read_only ? E_READ_ONLY : E_OK;
}

/* Precedes each change. */
static err_t begin_change(const struct walk *w)
{
    TRY(check_writable(w));
    return client_announce_change(w->freshness == GUESS_MISSING);
}

/* No lookup follows a last ".", but it needs the same permission. */
static err_t check_ending(struct walk *w, const struct vfs_place *p)
{
    if (p->ending == VFS_ENDS_IN_DOT)
        return inode_permits(inode_at(p), w->client.who, ACCESS3_LOOKUP);
    return E_OK;
}

static uint32_t access_for(const struct inode *inode, uint32_t wanted)
{
    const uint32_t to_search = inode_is_directory(inode) ? ACCESS3_LOOKUP : ACCESS3_EXECUTE;
    return (wanted & MAY_READ ? ACCESS3_READ : 0) | (wanted & MAY_WRITE ? ACCESS3_MODIFY | ACCESS3_EXTEND : 0) |
           (wanted & MAY_SEARCH ? to_search : 0);
}

static bool is_local(const struct inode *inode)
{
    return inode->attributes.type == NF3FIFO || inode->attributes.type == NF3SOCK;
}

/* `requested` is the request's mode. */
static err_t choose_mode(struct walk *w, struct vfs_place *p, uint32_t requested)
{
    return acls_apply_default(name_at(p).directory, w->client.who, requested >> MODE_MASKED_SHIFT & 0777,
                              &p->node.mode);
}

/* ---- opening ---- */

/* An NFS server lets those read a file who may execute it. */
static err_t require_program(struct walk *w, struct inode *inode)
{
    char head[VFS_PROGRAM_HEAD_BYTES];
    uint32_t bytes = 0;
    TRY(appends_settle(inode));
    TRY(reads_copy(inode, w->client.who, &(struct reader){0}, 0, head, sizeof head, &bytes));
    return vfs_check_program(head, bytes);
}

/* Close-to-open consistency: the attributes come from the server, and they decide whether the cache is still valid. */
static err_t open_existing(struct walk *w, struct inode *inode, uint32_t flags)
{
    const bool writes = flags & (OPEN_WRITE | OPEN_APPEND | OPEN_TRUNCATE);
    if (flags & OPEN_NAME_ONLY || is_local(inode))
        return E_OK;
    if (inode->attributes.type != NF3REG && !inode_is_directory(inode))
        return E_NO_DEVICE;
    if (flags & OPEN_TRUNCATE)
        TRY(begin_change(w));
    else if (writes)
        TRY(check_writable(w));
    inode->is_expired |= w->looked_up != inode;
    const uint32_t wanted = (writes ? MAY_WRITE : 0) | (flags & OPEN_READ || !writes ? MAY_READ : 0);
    TRY(inode_permits(inode, w->client.who, access_for(inode, flags & OPEN_PROGRAM ? MAY_SEARCH : wanted)));
    TRY(inode_refresh(inode, w->client.who));
    if (flags & OPEN_PROGRAM)
        return require_program(w, inode);
    w->has_truncated = flags & OPEN_TRUNCATE;
    if (w->has_truncated)
        return changes_set_attributes(inode, w->client.who, &(sattr3){.size = {TRUE, {0}}});
    return E_OK;
}

static err_t create(struct walk *w, struct vfs_place *p, uint32_t flags, uint32_t mode, struct inode **inode_out)
{
    struct vfs_node made;
    TRY(begin_change(w));
    if (flags & OPEN_UNNAMED)
        return E_NOT_SUPPORTED;
    TRY(choose_mode(w, p, mode));
    TRY(changes_create(name_at(p), w->client.who, p->node.mode, flags & OPEN_EXCLUSIVE, inode_out));
    events_of_new_name(name_at(p), FILE_REGULAR, NULL);
    const struct vfs v = walk_vfs(w);
    const err_t err = v.ops->describe(&v, id_of_inode(*inode_out), &made);
    inode_release(*inode_out);
    return !err && made.kind != FILE_REGULAR ? E_EXISTS : err;
}

static err_t try_open(struct walk *w, const struct vfs_path *path, uint32_t flags, uint32_t mode,
                      struct inode **inode_out)
{
    for (uint32_t races = 0;; races++) {
        const struct vfs v = walk_vfs(w);
        struct vfs_place p;
        TRY(vfs_open(&v, path, flags, mode, &p));
        if (p.exists) {
            TRY(check_ending(w, &p));
            return open_existing(w, *inode_out = inode_at(&p), flags);
        }
        const err_t err = create(w, &p, flags, mode, inode_out);
        if (err != E_EXISTS || flags & OPEN_EXCLUSIVE || w->freshness == GUESS_MISSING || races == CREATE_RACES_MAX)
            return err;
    }
}

err_t paths_open(struct walk *w, const struct vfs_path *path, uint32_t flags, uint32_t mode, struct inode **inode_out)
{
    enum freshness first = flags & OPEN_NAME_ONLY ? FROM_CACHE : FOR_OPENING;
    if (flags & OPEN_CREATE)
        first = GUESS_MISSING;
    RETURN_AFTER_RETRIES(w, first, try_open(w, path, flags, mode, inode_out))
}

err_t paths_reopen(struct walk *w, struct inode *inode, uint32_t flags)
{
    const struct vfs v = walk_vfs(w);
    struct vfs_place p;
    TRY(vfs_open(&v, &(struct vfs_path){.start = id_of_inode(inode), .text = ""}, flags, 0, &p));
    return open_existing(w, inode, flags);
}

/* ---- looking ---- */

static err_t try_find(struct walk *w, const struct vfs_path *path, struct inode **inode_out)
{
    const struct vfs v = walk_vfs(w);
    struct vfs_place p;
    TRY(vfs_find(&v, path, &p));
    *inode_out = inode_at(&p);
    return check_ending(w, &p);
}

err_t paths_find(struct walk *w, const struct vfs_path *path, struct inode **inode_out)
{
    RETURN_AFTER_RETRIES(w, FROM_CACHE, try_find(w, path, inode_out))
}

static err_t try_describe(struct walk *w, const struct vfs_path *path, struct file_attributes *attributes_out)
{
    const uint32_t wanted = w->client.ids ? w->client.ids->flags & FILE_IDS_WANT_MODE : 0;
    struct inode *inode;
    TRY(try_find(w, path, &inode));
    if (wanted && inode->attributes.type != NF3LNK) {
        TRY(wanted & MAY_WRITE && !is_local(inode) ? check_writable(w) : E_OK);
        TRY(inode_permits(inode, w->client.who, access_for(inode, wanted)));
    }
    return file_describe(inode, &w->client, attributes_out);
}

err_t paths_describe(struct walk *w, const struct vfs_path *path, struct file_attributes *attributes_out)
{
    RETURN_AFTER_RETRIES(w, FROM_CACHE, try_describe(w, path, attributes_out))
}

static err_t try_read_link(struct walk *w, const struct vfs_path *path, char target_out[VFS_TARGET_BYTES])
{
    struct inode *inode;
    TRY(try_find(w, path, &inode));
    if (inode->attributes.type != NF3LNK)
        return E_INVALID;
    return walk_read_link(w, inode, target_out);
}

err_t paths_read_link(struct walk *w, const struct vfs_path *path, char target_out[VFS_TARGET_BYTES]){
    RETURN_AFTER_RETRIES(w, FROM_CACHE, try_read_link(w, path, target_out))}

err_t paths_advance(struct walk *w, const struct vfs_path *path, uint64_t top, struct vfs_stop *stop)
{
    const struct vfs v = walk_vfs(w);
    RETURN_AFTER_RETRIES(w, FROM_CACHE, vfs_advance(&v, path, top, stop))
}

/* ---- changing ---- */

static err_t try_make(struct walk *w, const struct vfs_path *path, uint32_t kind, uint32_t mode, const char *target,
                      struct inode **inode_out)
{
    const struct vfs v = walk_vfs(w);
    struct vfs_place p;
    TRY(vfs_create(&v, path, kind, mode, &p));
    TRY(begin_change(w));
    if (kind != FILE_SYMLINK)
        TRY(choose_mode(w, &p, mode));
    TRY(changes_make(name_at(&p), w->client.who, kind, p.node.mode, target, inode_out));
    events_of_new_name(name_at(&p), kind, NULL);
    return E_OK;
}

err_t paths_make(struct walk *w, const struct vfs_path *path, uint32_t kind, uint32_t mode, const char *target){
    RETURN_AFTER_RETRIES(w, GUESS_MISSING, try_make(w, path, kind, mode, target, NULL))}

err_t paths_make_socket(struct walk *w, const struct vfs_path *path, uint32_t mode, struct inode **inode_out)
{
    RETURN_AFTER_RETRIES(w, GUESS_MISSING, try_make(w, path, FILE_SOCKET, mode, NULL, inode_out))
}

static err_t try_remove(struct walk *w, const struct vfs_path *path, bool is_directory)
{
    const struct vfs v = walk_vfs(w);
    struct vfs_place p;
    bool is_renamed;
    TRY(vfs_remove(&v, path, is_directory, &p));
    TRY(begin_change(w));
    TRY(events_before_loss(inode_at(&p), w->client.who));
    TRY(orphans_adopt(name_at(&p), inode_at(&p), w->client.who, &is_renamed));
    if (!is_renamed)
        TRY(changes_remove(name_at(&p), inode_at(&p), w->client.who));
    events_of_removal(name_at(&p), inode_at(&p));
    return E_OK;
}

err_t paths_remove(struct walk *w, const struct vfs_path *path, bool is_directory)
{
    RETURN_AFTER_RETRIES(w, FROM_CACHE, try_remove(w, path, is_directory))
}

/* The server cannot refuse to replace a name, nor exchange two. Programs fall back after EINVAL, as on Linux. */
static err_t try_rename(struct walk *w, const struct vfs_path *from, const struct vfs_path *to, uint32_t flags)
{
    const struct vfs v = walk_vfs(w);
    struct vfs_pair pair;
    bool is_renamed = false;
    TRY(vfs_rename(&v, from, to, flags, &pair));
    TRY(begin_change(w));
    if (flags)
        return E_INVALID;
    if (pair.is_same)
        return E_OK;
    struct inode *inode = inode_at(&pair.from), *replaced = pair.to.exists ? inode_at(&pair.to) : NULL;
    if (inode->orphan)
        return E_BUSY;
    err_t err = E_OK;
    if (replaced) {
        TRY(events_before_loss(replaced, w->client.who));
        err = orphans_adopt(name_at(&pair.to), replaced, w->client.who, &is_renamed);
    }
    if (err && err != E_NO_ENTRY)
        return err;
    err = changes_rename(name_at(&pair.from), inode, name_at(&pair.to), is_renamed ? NULL : replaced, w->client.who);
    if (err && is_renamed)
        orphans_restore(replaced, name_at(&pair.to));
    if (!err)
        events_of_rename(name_at(&pair.from), inode, name_at(&pair.to), replaced);
    return err;
}

/* A wrong guess about the old name would put the wrong file under the new one in the cache. */
err_t paths_rename(struct walk *w, const struct vfs_path *from, const struct vfs_path *to, uint32_t flags)
{
    RETURN_AFTER_RETRIES(w, FOR_OPENING, try_rename(w, from, to, flags))
}

/* The server leaves this to its clients, which apply it as Linux does with fs.protected_hardlinks. */
static err_t check_link_source(const struct walk *w, struct inode *inode)
{
    const fattr3 *a = &inode->attributes;
    if (w->client.user == OWNER_ADMIN || a->uid == w->client.who->uid)
        return E_OK;
    if (a->type != NF3REG || vfs_without_set_ids(a->mode) != a->mode)
        return E_NOT_PERMITTED;
    const err_t err = inode_permits(inode, w->client.who, access_for(inode, MAY_READ | MAY_WRITE));
    return err == E_ACCESS ? E_NOT_PERMITTED : err;
}

static err_t add_link(struct walk *w, struct inode *inode, const struct vfs_place *to)
{
    TRY(begin_change(w));
    TRY(check_link_source(w, inode));
    TRY(writes_flush(inode));
    TRY(changes_link(inode, name_at(to), w->client.who));
    events_of_new_name(name_at(to), FILE_REGULAR, inode);
    return E_OK;
}

static err_t try_link(struct walk *w, const struct vfs_path *from, const struct vfs_path *to)
{
    const struct vfs v = walk_vfs(w);
    struct vfs_pair pair;
    TRY(vfs_link(&v, from, to, &pair));
    return add_link(w, inode_at(&pair.from), &pair.to);
}

err_t paths_link(struct walk *w, const struct vfs_path *from,
                 const struct vfs_path *to){RETURN_AFTER_RETRIES(w, FOR_OPENING, try_link(w, from, to))}

err_t paths_link_file(struct walk *w, const struct opened *file, const struct vfs_path *to)
{
    const struct vfs v = walk_vfs(w);
    struct vfs_node inode;
    struct vfs_place p;
    w->freshness = LAST_FRESH;
    if (!file)
        return vfs_link_foreign(&v, to);
    TRY(v.ops->describe(&v, id_of_inode(file->inode), &inode));
    TRY(vfs_link_file(&v, &inode, !file->inode->orphan, file->flags, to, &p));
    return add_link(w, file->inode, &p);
}

static err_t try_change(struct walk *w, const struct vfs_path *path, uint32_t which, struct file_attributes values)
{
    struct inode *inode;
    TRY(try_find(w, path, &inode));
    TRY(begin_change(w));
    return file_change_attributes(inode, &w->client, which, values);
}

err_t paths_change(struct walk *w, const struct vfs_path *path, uint32_t which, struct file_attributes values)
{
    RETURN_AFTER_RETRIES(w, FROM_CACHE, try_change(w, path, which, values))
}
