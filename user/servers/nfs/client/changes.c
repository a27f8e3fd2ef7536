/* The calls that change names and attributes.
 *
 * A restarted server has forgotten which calls it has carried out, so a repeated one can fail because of its own first
 * attempt. Such an error is dropped where the wanted state can be told from another client's work. */
#include <stdlib.h>
#include <string.h>

#include "acls.h"
#include "host.h"

static diropargs3 place_of(struct name name)
{
    return (diropargs3){handle_of(name.directory), (char *)name.text};
}

/* Any error may mean that the cache was wrong, or that the call has taken effect. */
static err_t settle(struct name name, const wcc_data *change, const struct call *call, err_t err)
{
    names_forget(name.directory, name.text);
    if (call)
        inode_changed(name.directory, err ? &(wcc_data){0} : change, call);
    return err;
}

static bool leads_to(struct name name, const struct inode *inode, const struct identity *who)
{
    struct inode *found = NULL;
    (void)names_ask_server(name.directory, name.text, who, &found);
    const bool is_same = found == inode;
    inode_release(found);
    return is_same;
}

/* ---- attributes ---- */

static err_t set_attributes(struct inode *inode, const struct identity *who, const sattr3 *values)
{
    SCOPED_CALL call = NULL;
    SETATTR3res result;
    writes_collect_stores(inode);
    TRY(writes_commit(inode));
    SETATTR3args arguments = {.object = handle_of(inode), .new_attributes = *values};
    struct call_text text = inode_call_text(inode, who, &nfs_SETATTR, &arguments);
    if (values->gid.set_it)
        text.group = values->gid.set_gid3_u.gid;
    err_t err = rpc_call(&the_mount.link, &text, &call, &result);
    if (!err)
        err = error_of_status(result.status);
    if (call)
        inode_changed(inode, err ? &(wcc_data){0} : &result.SETATTR3res_u.resok.obj_wcc, call);
    if (values->mode.set_it || values->uid.set_it || values->gid.set_it)
        memset(inode->permissions, 0, sizeof inode->permissions);
    if (!err && values->size.set_it) {
        inode->version++;
        reads_forget(inode);
        reads_spoil(inode, 0, UINT64_MAX);
        reads_clear_tail(inode, values->size.set_size3_u.size);
        inode_set_bytes(inode, values->size.set_size3_u.size);
    }
    inode->is_stale |= err == E_STALE;
    return err;
}

err_t changes_set_attributes(struct inode *inode, const struct identity *who, const sattr3 *values)
{
    TRY(appends_settle(inode));
    TRY(mutex_lock(&inode->mutex));
    const err_t err = set_attributes(inode, who, values);
    mutex_unlock(&inode->mutex);
    return err;
}

/* ---- new names ---- */

/* CREATE, MKDIR, SYMLINK and MKNOD have the same result. `node_out` may be NULL. */
static err_t call_to_make(struct name name, const struct identity *who, const struct procedure *procedure,
                          void *arguments, struct inode **inode_out)
{
    SCOPED_CALL call = NULL;
    CREATE3res result;
    ASSERT(procedure->result_bytes == sizeof result);
    const CREATE3resok *ok = &result.CREATE3res_u.resok;
    const uint64_t changes = name.directory->changes + 1;
    const err_t err = inode_call(name.directory, who, procedure, arguments, &call, &result);
    TRY(settle(name, &ok->dir_wcc, call, err));
    struct inode *inode = NULL;
    if (ok->obj.handle_follows == TRUE && ok->obj_attributes.attributes_follow == TRUE)
        inode = inode_find(&ok->obj.post_op_fh3_u.handle, &ok->obj_attributes.post_op_attr_u.attributes, call->number);
    if (!inode) {
        if (inode_out)
            return names_ask_server(name.directory, name.text, who, inode_out);
        return E_OK;
    }
    names_note(name.directory, name.text, inode, changes);
    if (procedure == &nfs_MKDIR)
        acls_inherit(inode, name.directory);
    if (inode_out)
        *inode_out = inode;
    else
        inode_release(inode);
    return E_OK;
}

static sattr3 with_mode(uint32_t mode)
{
    return (sattr3){.mode = {TRUE, {mode}}};
}

err_t changes_make(struct name name, const struct identity *who, uint32_t kind, uint32_t mode, const char *target,
                   struct inode **inode_out)
{
    const sattr3 values = with_mode(mode);
    if (kind == FILE_DIRECTORY)
        return call_to_make(name, who, &nfs_MKDIR, &(MKDIR3args){place_of(name), values}, inode_out);
    if (kind == FILE_SYMLINK)
        return call_to_make(name, who, &nfs_SYMLINK, &(SYMLINK3args){place_of(name), {values, (char *)target}},
                            inode_out);
    MKNOD3args arguments = {place_of(name), {kind == FILE_PIPE ? NF3FIFO : NF3SOCK, {.pipe_attributes = values}}};
    return call_to_make(name, who, &nfs_MKNOD, &arguments, inode_out);
}

/* The server keeps the verifier in the file's times, and so recognises a repeated call even after a restart. */
static err_t create_exclusively(struct name name, const struct identity *who, uint32_t mode, struct inode **inode_out)
{
    CREATE3args arguments = {place_of(name), {.mode = EXCLUSIVE}};
    sattr3 values = with_mode(mode);
    values.atime.set_it = values.mtime.set_it = SET_TO_SERVER_TIME;
    host_random(arguments.how.createhow3_u.verf, NFS3_CREATEVERFSIZE);
    TRY(call_to_make(name, who, &nfs_CREATE, &arguments, inode_out));
    const struct caller *caller = client_work_for(NULL); /* the file has no mode yet */
    const err_t err = changes_set_attributes(*inode_out, who, &values);
    client_work_for(caller);
    if (err)
        inode_release(*inode_out);
    return err;
}

err_t changes_create(struct name name, const struct identity *who, uint32_t mode, bool is_exclusive,
                     struct inode **inode_out)
{
    err_t err = E_NOT_SUPPORTED;
    if (is_exclusive)
        err = create_exclusively(name, who, mode, inode_out);
    if (err != E_NOT_SUPPORTED)
        return err;
    CREATE3args arguments = {place_of(name), {GUARDED, {.g_obj_attributes = with_mode(mode)}}};
    return call_to_make(name, who, &nfs_CREATE, &arguments, inode_out);
}

err_t changes_link(struct inode *inode, struct name name, const struct identity *who)
{
    SCOPED_CALL call = NULL;
    LINK3res result;
    const err_t err =
        inode_call(name.directory, who, &nfs_LINK, &(LINK3args){handle_of(inode), place_of(name)}, &call, &result);
    inode_expire(inode);
    (void)settle(name, &result.LINK3res_u.resok.linkdir_wcc, call, err);
    return err == E_EXISTS && rpc_was_repeated(call) && leads_to(name, inode, who) ? E_OK : err;
}

/* ---- lost names ---- */

static void note_loss(struct inode *inode)
{
    inode_expire(inode);
    if (inode_is_directory(inode))
        inode_mark_removed(inode);
    else if (inode->attributes.nlink <= 1 && !inode->uses)
        reads_drop_pages(inode);
}

err_t changes_remove(struct name name, struct inode *inode, const struct identity *who)
{
    SCOPED_CALL call = NULL;
    REMOVE3res result; /* RMDIR has the same messages */
    const uint64_t changes = name.directory->changes + 1;
    const err_t err = inode_call(name.directory, who, inode_is_directory(inode) ? &nfs_RMDIR : &nfs_REMOVE,
                                 &(REMOVE3args){place_of(name)}, &call, &result);
    if (settle(name, &result.REMOVE3res_u.resok.dir_wcc, call, err) && !(err == E_NO_ENTRY && rpc_was_repeated(call)))
        return err == E_EXISTS ? E_NOT_EMPTY : err;
    names_note(name.directory, name.text, NULL, changes);
    note_loss(inode);
    return E_OK;
}

err_t changes_rename(struct name from, struct inode *inode, struct name to, struct inode *replaced,
                     const struct identity *who)
{
    SCOPED_CALL call = NULL;
    RENAME3res result;
    const RENAME3resok *ok = &result.RENAME3res_u.resok;
    const uint64_t changes = to.directory->changes + 1;
    const err_t err =
        inode_call(to.directory, who, &nfs_RENAME, &(RENAME3args){place_of(from), place_of(to)}, &call, &result);
    inode_expire(inode);
    names_forget(from.directory, from.text);
    if (from.directory != to.directory)
        (void)settle(from, &ok->fromdir_wcc, call, err);
    if (settle(to, &ok->todir_wcc, call, err) &&
        !(err == E_NO_ENTRY && rpc_was_repeated(call) && leads_to(to, inode, who)))
        return err == E_EXISTS ? E_NOT_EMPTY : err;
    if (replaced)
        note_loss(replaced);
    names_place(inode, to.directory, to.text);
    names_note(to.directory, to.text, inode, changes);
    return E_OK;
}
