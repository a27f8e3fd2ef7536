/* Named pipes and sockets. /data stores their names and attributes, and each node's name space has its own pipe or
 * socket for them. All handlers block. */
#include "server/name_space.h"

handle_t name_space(bool has_restarted)
{
    static handle_t known;
    if (has_restarted)
        os_handle_close(known);
    if ((has_restarted || !known) && os_find_for("names", OWNER_ADMIN, &known))
        known = HANDLE_NONE;
    return known;
}

static err_t proxy_of(const struct inode *inode, uint32_t user, handle_t socket, handle_t *proxy_out)
{
    const struct file_attributes a = inode_attributes(inode);
    return NAMES_CALL(special_proxy, user, &a, sizeof a, socket, proxy_out);
}

/* Also for a caller that has gone. */
static void take_back(struct caller caller, const char *path)
{
    caller.reply = (struct awaited_reply){0};
    (void)path_remove(&the_fs, &caller, path, false);
}

err_t special_make(const struct caller *caller, const char *path, const struct directory_make_at_in *in)
{
    struct inode inode = {0};
    handle_t proxy;
    err_t err = path_create(&the_fs, caller, path, in->kind, in->mode, NO_BYTES, &inode);
    if (!err && in->kind == FILE_SOCKET && in->endpoint) {
        err = proxy_of(&inode, caller->user, in->endpoint, &proxy);
        if (err)
            take_back(*caller, path);
        else
            os_handle_close(proxy);
    }
    value_drop(inode.value);
    return err;
}

/* The caller itself must wait for the other end of a pipe. */
err_t special_redirect(struct opener *o, struct directory_open_at_out *out)
{
    handle_t proxy;
    err_t err = E_NODE_BOUND;
    if (out->kind != FILE_PIPE)
        err = proxy_of(&o->file->inode, o->user, HANDLE_NONE, &proxy);
    if (!err) {
        err = special_open(proxy, os_deadline_ms(NAMES_CALL_MS), o->flags, &out->file, NULL, NULL);
        os_handle_close(proxy);
    }
    (void)opener_close(o);
    return err == E_GONE ? E_NO_DEVICE : err;
}

static err_t on_find(struct request *r, const struct special_find_at_in *in, struct special_find_at_out *out)
{
    struct inode inode;
    TRY(request_look_up_at(r, in->directory, in->path, in->follow, &inode));
    const bool is_pipe = inode.fields.header.type == FILE_PIPE;
    err_t err = E_NODE_BOUND;
    if (is_pipe)
        err = proxy_of(&inode, badge_user(r->badge), HANDLE_NONE, &out->proxy);
    value_drop(inode.value);
    out->proxy_give = true;
    return err;
}

const struct special_server special_handlers = {.find_at = on_find};
