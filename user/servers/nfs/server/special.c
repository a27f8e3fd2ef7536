/* Named pipes and sockets. As with Linux's client, the NFS server stores the name and decides the permissions, and the
 * pipe or the socket is local to the node. The node's name space has it, behind a proxy; see special.msg.
 *
 * The name space never waits for this process, so calls to it keep the global mutex. */
#include <base/crc32c.h>
#include <os/service.h>

#include "server.h"

/* A server gives the inode number of a removed file to a new one at once, but not its file handle. */
static uint64_t identity_of(const struct inode *inode)
{
    return crc32c(0, inode->handle, inode->handle_bytes);
}

static err_t get_proxy(const struct walk *w, const struct inode *inode, uint32_t granted, handle_t socket,
                       handle_t *proxy_out)
{
    const struct file_attributes a = inode_describe(inode);
    return special_granted_proxy(name_space(), os_deadline_ms(NAMES_CALL_MS), w->client.user, granted,
                                 identity_of(inode), &a, sizeof a, socket, proxy_out);
}

/* Adds `flag` to *granted if the server allows the access. */
static err_t ask_server(const struct walk *w, struct inode *inode, uint32_t access, uint32_t flag, uint32_t *granted)
{
    const err_t err = inode_permits(inode, w->client.who, access);
    if (!err)
        *granted |= flag;
    return err == E_ACCESS ? E_OK : err;
}

err_t special_proxy_of(const struct walk *w, struct inode *inode, handle_t *proxy_out)
{
    uint32_t granted = 0;
    TRY(ask_server(w, inode, ACCESS3_READ, OPEN_READ, &granted));
    TRY(ask_server(w, inode, ACCESS3_MODIFY, OPEN_WRITE, &granted));
    return get_proxy(w, inode, granted, HANDLE_NONE, proxy_out);
}

err_t special_open_socket(const struct walk *w, struct inode *inode, handle_t *socket_out)
{
    handle_t proxy;
    TRY(special_proxy_of(w, inode, &proxy));
    const err_t err = special_open(proxy, os_deadline_ms(NAMES_CALL_MS), OPEN_WRITE, socket_out, NULL, NULL);
    os_handle_close(proxy);
    return err;
}

err_t special_bind(struct walk *w, const struct vfs_path *path, uint32_t mode, handle_t socket)
{
    struct inode *inode;
    handle_t proxy;
    TRY(paths_make_socket(w, path, mode, &inode));
    const bool is_replaced = inode->attributes.type != NF3SOCK; /* by another client */
    err_t err = E_EXISTS;
    if (!is_replaced)
        err = get_proxy(w, inode, 0, socket, &proxy);
    inode_release(inode);
    if (!err)
        os_handle_close(proxy);
    else if (!is_replaced)
        (void)paths_remove(w, path, false);
    return err;
}
