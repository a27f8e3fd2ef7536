/* capture.msg: saves and reopens the files of a movable task. abi/saved_net.h has the requests.
 *
 * An NFS server keeps no state for an open file, so any node can continue from the file's handle and the position.
 * What belongs to this client refuses the checkpoint: locks, removed files, and errors that it has yet to report. */
#include <abi/roles.h>
#include <abi/saved_net.h>
#include <base/crc32c.h>
#include <os/capture.h>
#include <string.h>

#include "server.h"

static_assert(SAVED_NET_HANDLE_BYTES == NFS3_FHSIZE, "a record holds any handle");

/* A later mount can have this one's number, and its server may take this one's handles for other files. */
static uint32_t own_source(void)
{
    const char *const parts[] = {the_record->name, the_record->host, the_record->export};
    uint32_t sum = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        sum = crc32c(sum, parts[i], strlen(parts[i]) + 1);
    return sum;
}

/* ---- saving ---- */

static void describe(const struct opened *o, struct saved_net_file *out)
{
    const struct inode *inode = o->inode;
    *out = (struct saved_net_file){
        .id = {.inode = inode->attributes.fileid, .source = own_source(), .handle_bytes = inode->handle_bytes},
        .position = o->position,
        .bytes = inode->bytes,
        .memory = mappings_shared_serial(inode),
        .kind = kind_of_type(inode->attributes.type),
        .flags = o->flags,
        .user = o->user};
    memcpy(out->id.handle, inode->handle, inode->handle_bytes);
    memcpy(out->verifier, o->listing.verifier, sizeof out->verifier);
    (void)names_append_path(inode, out->path, sizeof out->path);
}

static const char *obstacle_of(const struct opened *o)
{
    if (locks_are_held(o))
        return "on which it holds a lock";
    if (o->inode->orphan || o->inode->is_removed)
        return "which has been removed";
    if (o->flags & OPEN_WRITE && o->errors_at_sync != o->inode->write_errors)
        return "where a write has failed without its knowledge";
    return "";
}

static err_t save_file(struct request *r, bool flushes, struct capture_save_out *out)
{
    struct saved_net_file *saved = (void *)worker_of(r)->scratch;
    struct opened *o = opened_hold(r->badge);
    if (!o)
        return E_BAD_HANDLE;
    err_t err = E_OK;
    if (flushes && o->flags & OPEN_WRITE)
        err = writes_flush(o->inode);
    if (flushes && !err && o->flags & OPEN_WRITE && o->own_bytes != o->inode->bytes)
        o->flags &= ~OPEN_TASK_OUTPUT;
    describe(o, saved);
    CAPTURE_RECORD(out, saved);
    out->refusal = obstacle_of(o);
    out->refusal_length = (uint32_t)strlen(out->refusal);
    opened_release(o);
    return err;
}

/* Any answer will do. */
static err_t await_server(void)
{
    const struct identity *who;
    TRY(site_identity(OWNER_ADMIN, &who));
    struct inode *root = inode_hold(the_mount.root);
    const err_t err = inode_fetch_attributes(root, who);
    inode_release(root);
    return err == E_INTERRUPTED ? err : E_OK;
}

static err_t on_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    switch (in->what) {
    case SAVED_NET_FILE:
        return save_file(r, in->subject, out);
    case SAVED_NET_WRITES:
        return opened_await_closed(in->subject);
    case SAVED_NET_PAGES:
        if (!mappings_have(in->subject))
            return E_NOT_FOUND;
        return await_server();
    default:
        return E_BAD_SYSCALL;
    }
}

/* ---- loading ---- */

/* A server lets a file's owner write whatever the mode says, since a program may have created a read-only file and
 * still have it open. Reads need the server's permission, because all users share the cache. */
static err_t check_access(struct inode *inode, const struct identity *who, uint32_t flags)
{
    if (flags & OPEN_NAME_ONLY)
        return E_OK;
    if (flags & OPEN_READ || !(flags & OPEN_WRITE))
        TRY(inode_permits(inode, who, ACCESS3_READ));
    if (!(flags & OPEN_WRITE))
        return E_OK;
    if (the_record->flags & NET_MOUNT_READ_ONLY)
        return E_ACCESS;
    if (inode->attributes.uid == who->uid)
        return E_OK;
    return inode_permits(inode, who, ACCESS3_MODIFY | ACCESS3_EXTEND);
}

static err_t check_file(struct inode *inode, const struct identity *who, const struct saved_net_file *saved)
{
    if (inode->attributes.fileid != saved->id.inode || kind_of_type(inode->attributes.type) != saved->kind)
        return E_STALE;
    return check_access(inode, who, saved->flags);
}

static err_t give_file(struct inode *inode, const struct client *client, const struct saved_net_file *saved,
                       struct capture_load_out *out)
{
    struct opened *o = opened_create(inode, client, saved->flags);
    if (!o)
        return E_NO_MEMORY;
    o->position = saved->position;
    o->own_bytes = saved->bytes;
    o->errors_at_sync = inode->write_errors;
    memcpy(o->listing.verifier, saved->verifier, sizeof saved->verifier);
    out->made_give = true;
    return opened_give(o, &out->made);
}

static err_t load_file(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    struct saved_net_file saved;
    struct client client = {.user = badge_user(r->badge)};
    struct inode *inode;
    if (in->record_length != sizeof saved || (r->badge && !(r->badge & BADGE_USER_ROLE)))
        return E_BAD_MESSAGE;
    memcpy(&saved, in->record, sizeof saved);
    if (saved.id.handle_bytes > NFS3_FHSIZE || !memchr(saved.path, 0, sizeof saved.path))
        return E_BAD_MESSAGE;
    if (saved.id.source != own_source())
        return E_STALE;
    if (mount_await())
        return E_UNREACHABLE;
    TRY(site_identity(client.user, &client.who));
    TRY(handles_find(&(nfs_fh3){{saved.id.handle_bytes, (char *)saved.id.handle}}, saved.path, client.who, &inode));
    err_t err = check_file(inode, client.who, &saved);
    if (!err && in->what == SAVED_NET_FILE)
        err = give_file(inode, &client, &saved, out);
    inode_release(inode);
    return err;
}

static err_t on_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (in->what == SAVED_NET_ARRIVAL) {
        host_withdraw(NULL);
        the_mount.expired_ns = host_now();
        return E_OK;
    }
    if (in->what != SAVED_NET_FILE && in->what != SAVED_NET_TRIAL)
        return E_BAD_SYSCALL;
    const err_t err = load_file(r, in, out);
    return err == E_STALE ? E_NO_ENTRY : err;
}

const struct capture_server capture_handlers = {.save = on_save, .load = on_load};
