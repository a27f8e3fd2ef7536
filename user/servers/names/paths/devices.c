/* What the name space has from the start, and the names that stand for devices, services and bound endpoints. */
#include "events/events.h"
#include "files/files.h"
#include "memory/memory.h"
#include "private.h"

#include <abi/devices.h>
#include <abi/mounts.h>
#include <base/assert.h>
#include <base/try.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <string.h>

#define LINKS_MAX 64u

/* Tags of memfs nodes of kind FILE_ENDPOINT that are built in; others are link numbers. */
#define TAG_NULL_DEVICE    1000u
#define TAG_ZERO_DEVICE    1001u
#define TAG_FULL_DEVICE    1002u
#define TAG_RANDOM_DEVICE  1003u
#define TAG_URANDOM_DEVICE 1004u

/* What a node of kind service or terminal stands for: a bound endpoint, or a service that is asked for when opened. */
struct link {
    bool used;
    handle_t endpoint;
    char service[32];
};

static struct link links[LINKS_MAX];

static err_t link_take(const char *service, handle_t endpoint, uint32_t *link_out)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct link *link = &links[i];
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
        os_handle_close(links[node->tag].endpoint);
        links[node->tag].used = false;
    }
}

/* Only in /dev and /svc, where no permission is needed for it. */
static err_t add_link(const char *path, const char *service, handle_t endpoint, enum file_kind kind, uint32_t *node_out)
{
    const struct vfs v = {&nodes_ops, (void *)&name_space, .user = names.user};
    struct vfs_place p;
    uint32_t link;
    if (path[0] != '/')
        return E_INVALID;
    TRY(vfs_walk(&v, &(struct vfs_path){.text = path}, &p));
    if (p.exists)
        return E_EXISTS;
    uint64_t top = p.directory.id;
    while (node_is_in_memory(top) && memfs.nodes[top].parent != MEMFS_ROOT)
        top = memfs.nodes[top].parent;
    if (top != paths.devices && top != paths.services)
        return E_READ_ONLY;
    TRY(link_take(service, endpoint, &link));
    p.node = (struct vfs_node){.kind = kind, .mode = 0666, .user = names.user, .group = names.user};
    err_t err = tree_store(&p, node_out);
    if (err)
        links[link].used = false;
    else
        memfs.nodes[*node_out].tag = link;
    return err;
}

void devices_add_service(const char *path, const char *service)
{
    const bool is_terminal = strncmp(path, MOUNT_DEVICES "/", sizeof MOUNT_DEVICES) == 0;
    uint32_t n;
    if (add_link(path, service, HANDLE_NONE, is_terminal ? FILE_TERMINAL : FILE_ENDPOINT, &n))
        return;
    memfs.nodes[n].traits = VFS_FIXED;
    if (is_terminal) /* an admin types secrets there */
        memfs.nodes[n].mode = 0600;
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
    memfs.nodes[n].traits = (uint16_t)(traits | VFS_FIXED);
    return n;
}

void devices_init(void)
{
    static const char *const devices[] = {"null", "zero", "full", "random", "urandom"}; /* in the order of their tags */
    memfs.freed = release_tag;
    paths.tmp = add_node(MEMFS_ROOT, "tmp", FILE_DIRECTORY, 01777, LAYOUT_ADMINS_HOME | VFS_REDIRECTS);
    paths.devices = add_node(MEMFS_ROOT, "dev", FILE_DIRECTORY, 0755, VFS_CLOSED | VFS_MOUNT_POINT);
    paths.services = add_node(MEMFS_ROOT, "svc", FILE_DIRECTORY, 0755, VFS_CLOSED);
    for (uint32_t i = 0; i < sizeof devices / sizeof *devices; i++)
        memfs.nodes[add_node(paths.devices, devices[i], FILE_ENDPOINT, 0666, 0)].tag = TAG_NULL_DEVICE + i;
    paths.shared_memory = add_node(paths.devices, "shm", FILE_DIRECTORY, 01777, 0);
    add_node(paths.devices, "pts", FILE_DIRECTORY, 0755, VFS_CLOSED); /* the C library resolves its entries */
    add_node(MEMFS_ROOT, "data", FILE_DIRECTORY, 0555, VFS_CLOSED | VFS_MOUNT_POINT);
    paths.net = add_node(MEMFS_ROOT, "net", FILE_DIRECTORY, 0555, VFS_CLOSED | VFS_MOUNT_POINT);
    const uint32_t usr = add_node(MEMFS_ROOT, "usr", FILE_DIRECTORY, 0555, VFS_CLOSED);
    (void)tree_store_target(add_node(usr, "bin", FILE_SYMLINK, 0777, 0), "/bin");
}

static err_t open_link(const struct memfs_node *node, struct directory_open_at_out *out)
{
    const struct link *link = &links[node->tag];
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
    if (node->tag < LINKS_MAX)
        return open_link(node, out);
    out->kind = FILE_ENDPOINT;
    out->file_give = true;
    return open_make(OPEN_DEVICE, node->content, flags, &out->file, NULL);
}

/* ---- the built-in devices ---- */

static uint32_t tag_of(const struct open_file *file)
{
    const uint32_t tag = memfs.nodes[file->index].tag;
    ASSERT(file->kind == OPEN_DEVICE && tag >= TAG_NULL_DEVICE && tag <= TAG_URANDOM_DEVICE);
    return tag;
}

err_t devices_read(const struct open_file *file, uint8_t *to, uint32_t count, uint32_t *done_out)
{
    enum { RANDOM_BYTES_MAX = 256 };
    const uint32_t tag = tag_of(file);
    err_t err = E_OK;
    *done_out = tag == TAG_NULL_DEVICE ? 0 : count;
    memset(to, 0, *done_out);
    for (uint32_t at = 0; tag >= TAG_RANDOM_DEVICE && !err && at < count; at += RANDOM_BYTES_MAX) {
        uint32_t bytes = count - at < RANDOM_BYTES_MAX ? count - at : RANDOM_BYTES_MAX;
        err = os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)(to + at), bytes, 0, 0).err;
    }
    return err;
}

err_t devices_write(const struct open_file *file)
{
    return tag_of(file) == TAG_FULL_DEVICE ? E_FULL : E_OK;
}

uint64_t devices_inode(const struct memfs_node *node)
{
    static const uint32_t devices[] = {DEVICE_NULL, DEVICE_ZERO, DEVICE_FULL, DEVICE_RANDOM, DEVICE_URANDOM};
    const bool is_device = node->kind == FILE_ENDPOINT && node->tag >= TAG_NULL_DEVICE;
    return is_device ? DEVICE_INODES + devices[node->tag - TAG_NULL_DEVICE] : node->inode;
}
