/* What the name space has from the start, and the names that stand for devices, services and bound endpoints. */
#include "events/memory_events.h"
#include "proxies.h"

#include <abi/mounts.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <string.h>

static err_t link_take(const char *service, handle_t endpoint, uint32_t *link_out)
{
    for (uint32_t i = 0; i < NAMES_LINKS_MAX; i++) {
        struct link *link = &names.links[i];
        if (link->used)
            continue;
        *link = (struct link){.used = true, .endpoint = endpoint};
        strncpy(link->service, service, sizeof link->service - 1);
        *link_out = i;
        return E_OK;
    }
    return E_FULL;
}

/* The tag of a socket is the handle of its endpoint, and that of a binding is its link. */
static void release_tag(const struct memfs_node *node)
{
    events_freed(node);
    proxies_freed(node);
    if (node->kind == FILE_SOCKET && node->tag)
        os_handle_close(node->tag);
    if (node->kind == FILE_ENDPOINT) {
        os_handle_close(names.links[node->tag].endpoint);
        names.links[node->tag].used = false;
    }
}

/* Only in /dev and /svc, where no permission is needed for it. */
static err_t add_link(const char *path, const char *service, handle_t endpoint, enum file_kind kind, uint32_t *node_out)
{
    const struct vfs v = {&nodes_ops, &names.nodes, .user = names.user};
    struct vfs_place p;
    uint32_t link;
    err_t err = path[0] == '/' ? vfs_walk(&v, &(struct vfs_path){.text = path}, &p) : E_INVALID;
    if (err || p.exists)
        return err ? err : E_EXISTS;
    uint64_t top = p.directory.id;
    while (node_is_in_memory(top) && names.fs.nodes[top].parent != MEMFS_ROOT)
        top = names.fs.nodes[top].parent;
    if (top != names.devices && top != names.services)
        return E_READ_ONLY;
    if ((err = link_take(service, endpoint, &link)))
        return err;
    p.node = (struct vfs_node){.kind = kind, .mode = 0666, .user = names.user, .group = names.user};
    if ((err = tree_store(&p, node_out)))
        names.links[link].used = false;
    else
        names.fs.nodes[*node_out].tag = link;
    return err;
}

void devices_add_service(const char *path, const char *service)
{
    const bool is_terminal = strncmp(path, MOUNT_DEVICES "/", sizeof MOUNT_DEVICES) == 0;
    uint32_t n;
    if (add_link(path, service, HANDLE_NONE, is_terminal ? FILE_TERMINAL : FILE_ENDPOINT, &n))
        return;
    names.fs.nodes[n].traits = VFS_FIXED;
    if (is_terminal) /* an admin types secrets there */
        names.fs.nodes[n].mode = 0600;
}

err_t devices_bind(struct request *r, const struct names_bind_in *in, struct names_bind_out *out)
{
    uint32_t n;
    const err_t err = add_link(in->path, "", in->endpoint, FILE_ENDPOINT, &n);
    if (!err)
        request_take(r, in->endpoint);
    return err;
}

static uint32_t add_node(uint32_t directory, const char *name, enum file_kind kind, uint32_t mode, uint32_t traits)
{
    struct vfs_place p = {.node = {.kind = kind, .mode = mode}, .directory.id = directory};
    uint32_t n;
    strcpy(p.name, name);
    if (tree_store(&p, &n))
        os_panic("names: no memory for %s", name);
    names.fs.nodes[n].traits = (uint16_t)(traits | VFS_FIXED);
    return n;
}

void devices_init(void)
{
    static const char *const devices[] = {"null", "zero", "full", "random", "urandom"}; /* in the order of their tags */
    names.fs.freed = release_tag;
    names.nodes = (struct nodes){&names.fs, &names.bundle, tree_redirect};
    names.tmp = add_node(MEMFS_ROOT, "tmp", FILE_DIRECTORY, 01777, LAYOUT_ADMINS_HOME | VFS_REDIRECTS);
    names.devices = add_node(MEMFS_ROOT, "dev", FILE_DIRECTORY, 0755, VFS_CLOSED | VFS_MOUNT_POINT);
    names.services = add_node(MEMFS_ROOT, "svc", FILE_DIRECTORY, 0755, VFS_CLOSED);
    for (uint32_t i = 0; i < sizeof devices / sizeof *devices; i++)
        names.fs.nodes[add_node(names.devices, devices[i], FILE_ENDPOINT, 0666, 0)].tag = TAG_NULL_DEVICE + i;
    names.shared_memory = add_node(names.devices, "shm", FILE_DIRECTORY, 01777, 0);
    add_node(names.devices, "pts", FILE_DIRECTORY, 0755, VFS_CLOSED); /* the C library resolves its entries */
    add_node(MEMFS_ROOT, "data", FILE_DIRECTORY, 0555, VFS_CLOSED | VFS_MOUNT_POINT);
    const uint32_t usr = add_node(MEMFS_ROOT, "usr", FILE_DIRECTORY, 0555, VFS_CLOSED);
    (void)tree_store_target(add_node(usr, "bin", FILE_SYMLINK, 0777, 0), "/bin");
}

static err_t open_link(const struct memfs_node *node, struct directory_open_at_out *out)
{
    const struct link *link = &names.links[node->tag];
    out->kind = node->kind;
    out->file = link->endpoint;
    if (link->endpoint)
        return E_OK;
    out->file_give = true;
    err_t err = os_find_for(link->service, names.user, &out->file);
    if (err == E_ACCESS && names.user != OWNER_ADMIN) /* everybody uses the same endpoint */
        err = os_find_for(link->service, OWNER_ADMIN, &out->file);
    return err == E_NOT_FOUND || err == E_ACCESS ? E_NO_ENTRY : err;
}

err_t devices_open(const struct memfs_node *node, uint32_t flags, struct directory_open_at_out *out)
{
    if (node->kind == FILE_SOCKET) {
        *out = (struct directory_open_at_out){.file = node->tag, .kind = FILE_SOCKET};
        return node->tag ? E_OK : E_NO_DEVICE;
    }
    if (node->tag < NAMES_LINKS_MAX)
        return open_link(node, out);
    out->kind = FILE_ENDPOINT;
    out->file_give = true;
    return open_make(OPEN_DEVICE, node->content, flags, &out->file, NULL);
}
