/* The site paths of NFS mounts, such as /home or /nfs/lab/projects, as empty directories in memory.
 *
 * - A walk never enters the last directory of a site path. It stops there, and directory.advance names the mount.
 * - The directories follow the mount records whenever the root is listed, or a name in it is not one of Shoal's own. A
 *   walk holds only the root at that moment. */
#include "memory/memory.h"
#include "private.h"

#include <os/syscall.h>
#include <string.h>

/* By the mount's number. */
static struct site {
    uint32_t node; /* the last directory; MEMFS_ROOT: the mount has none */
    char path[NET_SITE_PATH_MAX + 1], top[NET_MOUNT_PATH_BYTES];
} sites[NET_MOUNTS_MAX];

static size_t bytes_of_name(const char *path)
{
    const char *slash = strchr(path, '/');
    return slash ? (size_t)(slash - path) : strlen(path);
}

static const struct site *site_at(uint32_t node)
{
    for (const struct site *s = sites; s < sites + NET_MOUNTS_MAX; s++)
        if (s->node == node)
            return s;
    return NULL;
}

/* Removes the directory and those above it, as far as they are empty. */
static void remove_directories(uint32_t node)
{
    while (node != MEMFS_ROOT && !site_at(node)) {
        const uint32_t parent = memfs.nodes[node].parent;
        if (memfs_unlink(&memfs, node, os_clock(CLOCK_ID_REALTIME_NS)))
            return;
        node = parent;
    }
}

static err_t provide_directory(uint32_t parent, const char *name, uint32_t *node_out)
{
    *node_out = memfs_child(&memfs, parent, name, strlen(name));
    if (*node_out != MEMFS_NONE)
        return memfs.nodes[*node_out].traits & NODE_OF_SITE_PATH ? E_OK : E_EXISTS;
    const err_t err =
        memfs_create(&memfs, parent, name, FILE_DIRECTORY, 0555, OWNER_ADMIN, os_clock(CLOCK_ID_REALTIME_NS), node_out);
    if (!err)
        memfs.nodes[*node_out].traits = NODE_OF_SITE_PATH | VFS_READ_ONLY | VFS_FIXED | VFS_CLOSED;
    return err;
}

/* After a failure, the next update tries again. */
static void add_site(const struct mount_record *record)
{
    struct site *s = &sites[record->number];
    uint32_t node = MEMFS_ROOT;
    for (const char *at = record->site_path; *at;) {
        char name[NET_SITE_PATH_MAX + 1] = "";
        const size_t bytes = bytes_of_name(at + 1);
        const uint32_t parent = node;
        if (provide_directory(parent, memcpy(name, at + 1, bytes), &node)) {
            remove_directories(parent);
            return;
        }
        at += 1 + bytes;
    }
    s->node = node;
    strcpy(s->path, record->site_path);
    mount_record_path(record, s->top);
}

static void remove_site(struct site *s)
{
    const uint32_t node = s->node;
    s->node = MEMFS_ROOT;
    remove_directories(node);
}

void site_paths_update(void)
{
    static struct mount_record record;
    const struct mount_table *table = net_table();
    char top[NET_MOUNT_PATH_BYTES];
    uint32_t kept = 0, wanted = 0;
    for (uint32_t at = 0; mount_table_next(table, &at, &record);) {
        const struct site *s = &sites[record.number];
        if (record.site_path[0])
            wanted |= 1u << record.number;
        if (s->node != MEMFS_ROOT && strcmp(s->path, record.site_path) == 0 &&
            strcmp(s->top, mount_record_path(&record, top)) == 0)
            kept |= 1u << record.number;
    }
    for (uint32_t number = 0; number < NET_MOUNTS_MAX; number++)
        if (!(kept & 1u << number))
            remove_site(&sites[number]);
    for (uint32_t at = 0; wanted != kept && mount_table_next(table, &at, &record);)
        if (wanted & ~kept & 1u << record.number)
            add_site(&record);
}

err_t site_paths_look_up(const struct vfs_step *step, uint32_t *node_out)
{
    if (step->directory->id == VFS_ROOT)
        site_paths_update();
    *node_out = memfs_child(&memfs, (uint32_t)step->directory->id, step->name, step->bytes);
    if (*node_out == MEMFS_NONE)
        return E_NO_ENTRY;
    return site_at(*node_out) ? E_SYMLINK : E_OK;
}

void site_paths_name_mount(struct vfs_stop *stop)
{
    if (stop->kind != PATH_STOP_MOUNT || stop->directory >= NODE_BUNDLE)
        return;
    const size_t bytes = bytes_of_name(stop->rest);
    const struct site *s = site_at(memfs_child(&memfs, (uint32_t)stop->directory, stop->rest, bytes));
    if (s)
        *stop =
            (struct vfs_stop){.kind = PATH_STOP_SITE, .head = strcpy(stop->head, s->top), .rest = stop->rest + bytes};
}
