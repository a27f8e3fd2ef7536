/* Lists directories: those in memory, views, /net, and those of the boot bundle. */
#include "files/files.h"
#include "memory/memory.h"
#include "private.h"

#include <base/assert.h>
#include <base/format.h>
#include <string.h>

/* False if it does not fit. */
static bool add_entry(struct listing *l, enum file_kind kind, const char *name, uint64_t inode)
{
    const uint32_t head[2] = {kind, (uint32_t)strlen(name)}, padded = (head[1] + 3) & ~3u;
    const uint32_t inode_bytes = l->with_inodes ? sizeof inode : 0;
    uint8_t *to = (uint8_t *)names_bulk + l->used;
    if (l->used + sizeof head + padded + inode_bytes > FILE_READDIR_ENTRIES_MAX)
        return false;
    memcpy(to, head, sizeof head);
    memset(to + sizeof head, 0, padded);
    memcpy(to + sizeof head, name, head[1]);
    memcpy(to + sizeof head + padded, &inode, inode_bytes);
    l->used += (uint32_t)sizeof head + padded + inode_bytes;
    return true;
}

/* False if not all fit. No position lies between names with the same sequence, so one answer has all or none of them.
 */
static bool list_memory(uint32_t dir, uint64_t base, struct listing *l)
{
    static_assert(MEMFS_TWINS_MAX * (PATH_PART_MAX + 1 + 2 * sizeof(uint64_t)) <= FILE_READDIR_ENTRIES_MAX);
    const struct memfs_node *nodes = memfs.nodes;
    uint32_t used_at_position = l->used;
    for (uint32_t n = memfs_entry(&memfs, dir, l->position - base); n != MEMFS_NONE; n = nodes[n].next) {
        const uint32_t shown = nodes[dir].view == VIEW_BESIDE ? views_listed(dir, n) : n;
        if (shown != MEMFS_NONE &&
            !add_entry(l, nodes[shown].kind, nodes[shown].name, nodes[memfs_content(&memfs, shown)].inode)) {
            l->used = used_at_position;
            return false;
        }
        if (nodes[n].next == MEMFS_NONE || nodes[nodes[n].next].sequence != nodes[n].sequence) {
            l->position = base + nodes[n].sequence + 1;
            used_at_position = l->used;
        }
    }
    return true;
}

/* A view lists its scratch directory, then its names in /tmp. */
#define VIEW_TMP_BASE (1ull << 48)

static void list_directory(uint32_t dir, struct listing *l)
{
    const uint32_t scratch = views_scratch(dir);
    if (scratch == dir) {
        list_memory(dir, 0, l);
        return;
    }
    if (l->position < VIEW_TMP_BASE && list_memory(scratch, 0, l))
        l->position = VIEW_TMP_BASE;
    if (l->position >= VIEW_TMP_BASE)
        list_memory(dir, VIEW_TMP_BASE, l);
}

/* A position is a mount's number, so a change of the table repeats or skips no other mount. */
static void list_mounts(struct listing *l)
{
    static struct mount_record record;
    const struct mount_table *table = net_table();
    for (; l->position < NET_MOUNTS_MAX; l->position++)
        for (uint32_t at = 0; mount_table_next(table, &at, &record);)
            if (record.number == l->position && !add_entry(l, FILE_DIRECTORY, record.name, mount_device(&record)))
                return;
}

/* The root lists the bundle's directories, then those in memory. */
#define ROOT_MEMORY_BASE (1ull << 32)

static uint64_t bundle_inode(const char *directory, const char *name)
{
    char path[2 * BUNDLE_NAME_MAX + 2];
    base_format(path, sizeof path, "%s/%s", directory[1] ? directory : "", name);
    const struct bundle_part *part = bundle_tree_find(name_space.bundle, path);
    return (part ? attributes_of_part(part) : attributes_of_bundle_directory(path)).inode;
}

static void list_bundle(const struct open_file *file, struct listing *l)
{
    struct bundle_tree_entry entry;
    if (!file->path[1])
        site_paths_update();
    while (l->position < ROOT_MEMORY_BASE) {
        uint64_t next = l->position;
        if (!bundle_tree_entry(name_space.bundle, file->path, &next, &entry))
            break;
        bool hidden =
            file->path[1] == 0 && memfs_child(&memfs, MEMFS_ROOT, entry.name, strlen(entry.name)) != MEMFS_NONE;
        if (!hidden && !add_entry(l, entry.directory ? FILE_DIRECTORY : FILE_REGULAR, entry.name,
                                  bundle_inode(file->path, entry.name)))
            return;
        l->position = next;
    }
    if (file->path[1] != 0)
        return;
    if (l->position < ROOT_MEMORY_BASE)
        l->position = ROOT_MEMORY_BASE;
    list_memory(MEMFS_ROOT, ROOT_MEMORY_BASE, l);
}

void listing_fill(const struct open_file *directory, struct listing *l)
{
    ASSERT(directory->kind == OPEN_MEMORY || directory->kind == OPEN_BUNDLE_LIST);
    if (directory->kind == OPEN_MEMORY && directory->index == paths.net)
        list_mounts(l);
    else if (directory->kind == OPEN_MEMORY)
        list_directory(directory->index, l);
    else
        list_bundle(directory, l);
}
