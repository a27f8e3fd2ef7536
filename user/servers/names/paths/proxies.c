/* special.msg. A named pipe or a socket in /data or in an NFS mount has a *proxy* on each node that uses it: a node
 * without a name, which has the file's inode number and the attributes that its server gave last.
 *
 * A proxy lasts while it is open or has a socket. Any node may remove a socket's name, and nobody reports that a socket
 * has closed. So closed sockets are collected whenever the number of bound ones has doubled. */
#include "files/files.h"
#include "memory/memory.h"
#include "pipes/pipes.h"
#include "private.h"

#include <abi/net_mounts.h>
#include <abi/saved_net.h>
#include <base/try.h>
#include <idl/socket.h>
#include <os/capture.h>
#include <os/ration.h>
#include <os/service.h>
#include <string.h>

#define BUCKETS     1021u
#define SOCKETS_MIN 16u
#define COLLECT_MS  200u

static_assert(FILE_DEVICE_NET_FIRST + NET_MOUNTS_MAX <= UINT8_MAX, "a node can hold each device");

static struct hash_link *buckets[BUCKETS];
static struct hash_table proxies = {buckets, BUCKETS, 0}; /* by identity, through the unused link of their names */
static uint32_t sockets, sockets_kept;

static struct memfs_node *next_proxy(const struct memfs_node *node)
{
    return HASH_ITEM(hash_after(&proxies, node ? &node->by_name : NULL), struct memfs_node, by_name);
}

static bool is_bound(const struct memfs_node *node)
{
    return node->kind == FILE_SOCKET && node->tag;
}

static void unbind(struct memfs_node *node)
{
    os_handle_close(node->tag);
    node->tag = HANDLE_NONE;
    sockets--;
    memfs_release(&memfs, node->content);
}

static void collect_sockets(void)
{
    const uint64_t deadline = os_deadline_ms(COLLECT_MS);
    for (struct memfs_node *node = next_proxy(NULL), *next; node; node = next) {
        err_t err = E_OK;
        if (is_bound(node))
            err = socket_token(node->tag, deadline, NULL);
        next = next_proxy(node);
        if (err == E_CONN_REFUSED || err == E_GONE)
            unbind(node);
    }
    sockets_kept = sockets;
}

/* This server calls a reference, so it must be the network server's. */
static bool is_reference(handle_t endpoint)
{
    struct handle_info given, of_net;
    handle_t net;
    if (os_find_for("net", OWNER_ADMIN, &net))
        return false;
    const bool is_known = !os_handle_info(endpoint, &given) && !os_handle_info(net, &of_net);
    os_handle_close(net);
    return is_known && !given.remote && given.serial == of_net.serial && given.rights & RIGHT_CALL &&
           given.badge & REFERENCE_BITS;
}

static void bind(struct memfs_node *node, handle_t reference)
{
    memfs_hold(&memfs, node->content);
    if (is_bound(node))
        unbind(node);
    if (sockets >= 2 * sockets_kept + SOCKETS_MIN)
        collect_sockets();
    node->tag = reference;
    sockets++;
}

static struct memfs_node *find_proxy(const struct file_attributes *a, uint64_t identity)
{
    for (struct hash_link *link = hash_find(&proxies, identity); link; link = hash_find_next(link)) {
        struct memfs_node *node = HASH_ITEM(link, struct memfs_node, by_name);
        if (node->device == a->device && node->inode == a->inode && node->kind == a->kind)
            return node;
    }
    return NULL;
}

/* The caller releases it. NULL: there is no space. */
static struct memfs_node *hold_proxy(const struct file_attributes *a, uint64_t identity)
{
    struct memfs_node *node = find_proxy(a, identity);
    uint32_t n;
    if (node) {
        memfs_hold(&memfs, node->content);
        return node;
    }
    if (memfs_create_unnamed(&memfs, MEMFS_ROOT, 0, a->user, 0, &n))
        return NULL;
    node = &memfs.nodes[n];
    node->kind = (uint8_t)a->kind;
    node->is_proxy = true;
    node->inode = a->inode;
    node->device = (uint8_t)a->device;
    hash_insert(&proxies, &node->by_name, identity);
    return node;
}

void proxies_freed(const struct memfs_node *node)
{
    if (node->is_proxy)
        hash_remove(&proxies, &memfs.nodes[node->content].by_name);
}

static err_t read_attributes(const struct request *r, const void *from, uint32_t bytes, struct file_attributes *a_out)
{
    if (r->badge)
        return E_NO_RIGHT;
    if (bytes != sizeof *a_out)
        return E_BAD_MESSAGE;
    memcpy(a_out, from, sizeof *a_out);
    return a_out->kind == FILE_PIPE || a_out->kind == FILE_SOCKET ? E_OK : E_INVALID;
}

static err_t give_proxy(struct request *r, const struct special_granted_proxy_in *in, struct file_attributes a,
                        handle_t *proxy_out)
{
    struct open_file *file;
    if (in->endpoint && !is_reference(in->endpoint))
        return E_INVALID;
    struct memfs_node *node = hold_proxy(&a, in->identity);
    if (!node)
        return E_FULL;
    node->mode = (uint16_t)a.mode;
    memfs_set_owner(&memfs, node->content, a.user);
    node->group = a.group;
    node->accessed_ns = a.accessed_ns;
    node->modified_ns = a.modified_ns;
    node->changed_ns = a.changed_ns;
    if (in->endpoint && node->kind == FILE_SOCKET)
        bind(node, request_take(r, in->endpoint));
    ration_serves(r);
    names.user = in->user;
    const err_t err = open_make(OPEN_MEMORY, node->content, OPEN_NAME_ONLY, proxy_out, &file);
    if (!err)
        file->granted = in->granted;
    memfs_release(&memfs, node->content);
    return err;
}

static err_t serve_proxy(struct request *r, const struct special_proxy_in *in, struct special_proxy_out *out)
{
    struct file_attributes a;
    TRY(read_attributes(r, in->attributes, in->attributes_length, &a));
    const struct special_granted_proxy_in wanted = {.user = in->user, .identity = a.inode, .endpoint = in->endpoint};
    a.device = FILE_DEVICE_DATA;
    out->proxy_give = true;
    return give_proxy(r, &wanted, a, &out->proxy);
}

static err_t serve_granted_proxy(struct request *r, const struct special_granted_proxy_in *in,
                                 struct special_granted_proxy_out *out)
{
    struct file_attributes a;
    TRY(read_attributes(r, in->attributes, in->attributes_length, &a));
    if (!file_device_is_net(a.device))
        return E_INVALID;
    out->proxy_give = true;
    return give_proxy(r, in, a, &out->proxy);
}

/* The mode of a file in a mount decides nothing, since the NFS server may know other ids, groups and ACLs. */
static bool may_open(const struct open_file *file, const struct vfs_node *node, uint32_t flags)
{
    if (!file_device_is_net(memfs.nodes[file->index].device))
        return vfs_may_open(file->user, node, flags);
    uint32_t needed = flags & (OPEN_READ | OPEN_WRITE);
    if (node->kind == FILE_SOCKET)
        needed = OPEN_WRITE;
    return (file->granted & needed) == needed;
}

/* A waiting caller gets the answer of names.open, which has the same fields. */
static err_t serve_open(struct request *r, const struct special_open_in *in, struct special_open_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    const uint32_t flags = in->flags & (OPEN_READ | OPEN_WRITE | OPEN_APPEND | OPEN_NO_WAIT);
    struct directory_open_at_out opened = {0};
    if (!file || file->kind != OPEN_MEMORY)
        return E_INVALID;
    const struct vfs_node node = nodes_describe(&name_space, file->index);
    if (node.kind != FILE_PIPE && node.kind != FILE_SOCKET)
        return E_INVALID;
    if (!may_open(file, &node, flags))
        return E_ACCESS;
    names.user = file->user;
    err_t err;
    if (node.kind == FILE_PIPE)
        err = pipes_open_named(file->index, flags, r, &opened);
    else
        err = devices_open(&memfs.nodes[file->index], flags, &opened);
    *out = (struct special_open_out){.file = opened.file, .file_give = opened.file_give, .kind = opened.kind};
    return err;
}

const struct special_server special_handlers = {
    .open = serve_open, .proxy = serve_proxy, .granted_proxy = serve_granted_proxy};

/* ---- for the mover ---- */

static const struct memfs_node *proxy_of_file(const struct open_file *file)
{
    if (file->kind != OPEN_PIPE && file->kind != OPEN_MEMORY)
        return NULL;
    const uint32_t n = file->kind == OPEN_PIPE ? pipes_node(file) : file->index;
    return n != MEMFS_NONE && memfs.nodes[n].is_proxy ? &memfs.nodes[n] : NULL;
}

static const struct memfs_node *proxy_of_socket(uint64_t badge)
{
    struct handle_info info;
    for (const struct memfs_node *node = next_proxy(NULL); node; node = next_proxy(node))
        if (is_bound(node) && !os_handle_info(node->tag, &info) && (info.badge & ~REFERENCE_BITS) == badge)
            return node;
    return NULL;
}

err_t proxies_save(const struct open_file *file, uint64_t socket, struct capture_save_out *out)
{
    static struct saved_net_proxy saved;
    const struct memfs_node *node = file ? proxy_of_file(file) : proxy_of_socket(socket);
    if (!node)
        return E_NOT_FOUND;
    saved = (struct saved_net_proxy){.attributes = attributes_of_node(node->content), .identity = node->by_name.hash};
    if (file && file->kind == OPEN_MEMORY)
        saved.granted = file->granted;
    if (file_device_is_net(node->device))
        CAPTURE_RECORD(out, &saved);
    else
        CAPTURE_RECORD(out, &saved.attributes);
    return E_OK;
}
