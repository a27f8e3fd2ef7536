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
        node_changed(name.directory, err ? &(wcc_data){0} : change, call);
    return err;
}

static bool leads_to(struct name name, const struct node *node, const struct identity *who)
{
    struct node *found = NULL;
    (void)names_ask_server(name.directory, name.text, who, &found);
    const bool is_same = found == node;
    node_release(found);
    return is_same;
}

/* ---- attributes ---- */

static err_t set_attributes(struct node *node, const struct identity *who, const sattr3 *values)
{
    SCOPED_CALL call = NULL;
    SETATTR3res result;
    writes_collect_stores(node);
    TRY(writes_commit(node));
    SETATTR3args arguments = {.object = handle_of(node), .new_attributes = *values};
    struct call_text text = node_call_text(node, who, &nfs_SETATTR, &arguments);
    if (values->gid.set_it)
        text.group = values->gid.set_gid3_u.gid;
    err_t err = rpc_call(&the_mount.link, &text, &call, &result);
    if (!err)
        err = error_of_status(result.status);
    if (call)
        node_changed(node, err ? &(wcc_data){0} : &result.SETATTR3res_u.resok.obj_wcc, call);
    if (values->mode.set_it || values->uid.set_it || values->gid.set_it)
        memset(node->permissions, 0, sizeof node->permissions);
    if (!err && values->size.set_it) {
        node->version++;
        reads_forget(node);
        reads_spoil(node, 0, UINT64_MAX);
        reads_clear_tail(node, values->size.set_size3_u.size);
        node_set_bytes(node, values->size.set_size3_u.size);
    }
    node->is_stale |= err == E_STALE;
    return err;
}

err_t changes_set_attributes(struct node *node, const struct identity *who, const sattr3 *values)
{
    TRY(appends_settle(node));
    TRY(gate_enter(&node->gate));
    const err_t err = set_attributes(node, who, values);
    gate_leave(&node->gate);
    return err;
}

/* ---- new names ---- */

/* CREATE, MKDIR, SYMLINK and MKNOD have the same result. `node_out` may be NULL. */
static err_t call_to_make(struct name name, const struct identity *who, const struct procedure *procedure,
                          void *arguments, struct node **node_out)
{
    SCOPED_CALL call = NULL;
    CREATE3res result;
    ASSERT(procedure->result_bytes == sizeof result);
    const CREATE3resok *ok = &result.CREATE3res_u.resok;
    const uint64_t changes = name.directory->changes + 1;
    const err_t err = node_call(name.directory, who, procedure, arguments, &call, &result);
    TRY(settle(name, &ok->dir_wcc, call, err));
    struct node *node = NULL;
    if (ok->obj.handle_follows == TRUE && ok->obj_attributes.attributes_follow == TRUE)
        node = node_find(&ok->obj.post_op_fh3_u.handle, &ok->obj_attributes.post_op_attr_u.attributes, call->number);
    if (!node) {
        if (node_out)
            return names_ask_server(name.directory, name.text, who, node_out);
        return E_OK;
    }
    names_note(name.directory, name.text, node, changes);
    if (procedure == &nfs_MKDIR)
        acls_inherit(node, name.directory);
    if (node_out)
        *node_out = node;
    else
        node_release(node);
    return E_OK;
}

static sattr3 with_mode(uint32_t mode)
{
    return (sattr3){.mode = {TRUE, {mode}}};
}

err_t changes_make(struct name name, const struct identity *who, uint32_t kind, uint32_t mode, const char *target,
                   struct node **node_out)
{
    const sattr3 values = with_mode(mode);
    if (kind == FILE_DIRECTORY)
        return call_to_make(name, who, &nfs_MKDIR, &(MKDIR3args){place_of(name), values}, node_out);
    if (kind == FILE_SYMLINK)
        return call_to_make(name, who, &nfs_SYMLINK, &(SYMLINK3args){place_of(name), {values, (char *)target}},
                            node_out);
    MKNOD3args arguments = {place_of(name), {kind == FILE_PIPE ? NF3FIFO : NF3SOCK, {.pipe_attributes = values}}};
    return call_to_make(name, who, &nfs_MKNOD, &arguments, node_out);
}

/* The server keeps the verifier in the file's times, and so recognises a repeated call even after a restart. */
static err_t create_exclusively(struct name name, const struct identity *who, uint32_t mode, struct node **node_out)
{
    CREATE3args arguments = {place_of(name), {.mode = EXCLUSIVE}};
    sattr3 values = with_mode(mode);
    values.atime.set_it = values.mtime.set_it = SET_TO_SERVER_TIME;
    host_random(arguments.how.createhow3_u.verf, NFS3_CREATEVERFSIZE);
    TRY(call_to_make(name, who, &nfs_CREATE, &arguments, node_out));
    const struct caller *caller = client_work_for(NULL); /* the file has no mode yet */
    const err_t err = changes_set_attributes(*node_out, who, &values);
    client_work_for(caller);
    if (err)
        node_release(*node_out);
    return err;
}

err_t changes_create(struct name name, const struct identity *who, uint32_t mode, bool is_exclusive,
                     struct node **node_out)
{
    err_t err = E_NOT_SUPPORTED;
    if (is_exclusive)
        err = create_exclusively(name, who, mode, node_out);
    if (err != E_NOT_SUPPORTED)
        return err;
    CREATE3args arguments = {place_of(name), {GUARDED, {.g_obj_attributes = with_mode(mode)}}};
    return call_to_make(name, who, &nfs_CREATE, &arguments, node_out);
}

err_t changes_link(struct node *node, struct name name, const struct identity *who)
{
    SCOPED_CALL call = NULL;
    LINK3res result;
    const err_t err =
        node_call(name.directory, who, &nfs_LINK, &(LINK3args){handle_of(node), place_of(name)}, &call, &result);
    node_expire(node);
    (void)settle(name, &result.LINK3res_u.resok.linkdir_wcc, call, err);
    return err == E_EXISTS && rpc_was_repeated(call) && leads_to(name, node, who) ? E_OK : err;
}

/* ---- lost names ---- */

static void note_loss(struct node *node)
{
    node_expire(node);
    if (node_is_directory(node))
        node_mark_removed(node);
    else if (node->attributes.nlink <= 1 && !node->uses)
        reads_drop_pages(node);
}

err_t changes_remove(struct name name, struct node *node, const struct identity *who)
{
    SCOPED_CALL call = NULL;
    REMOVE3res result; /* RMDIR has the same messages */
    const uint64_t changes = name.directory->changes + 1;
    const err_t err = node_call(name.directory, who, node_is_directory(node) ? &nfs_RMDIR : &nfs_REMOVE,
                                &(REMOVE3args){place_of(name)}, &call, &result);
    if (settle(name, &result.REMOVE3res_u.resok.dir_wcc, call, err) && !(err == E_NO_ENTRY && rpc_was_repeated(call)))
        return err == E_EXISTS ? E_NOT_EMPTY : err;
    names_note(name.directory, name.text, NULL, changes);
    note_loss(node);
    return E_OK;
}

err_t changes_rename(struct name from, struct node *node, struct name to, struct node *replaced,
                     const struct identity *who)
{
    SCOPED_CALL call = NULL;
    RENAME3res result;
    const RENAME3resok *ok = &result.RENAME3res_u.resok;
    const uint64_t changes = to.directory->changes + 1;
    const err_t err =
        node_call(to.directory, who, &nfs_RENAME, &(RENAME3args){place_of(from), place_of(to)}, &call, &result);
    node_expire(node);
    names_forget(from.directory, from.text);
    if (from.directory != to.directory)
        (void)settle(from, &ok->fromdir_wcc, call, err);
    if (settle(to, &ok->todir_wcc, call, err) &&
        !(err == E_NO_ENTRY && rpc_was_repeated(call) && leads_to(to, node, who)))
        return err == E_EXISTS ? E_NOT_EMPTY : err;
    if (replaced)
        note_loss(replaced);
    names_place(node, to.directory, to.text);
    names_note(to.directory, to.text, node, changes);
    return E_OK;
}
