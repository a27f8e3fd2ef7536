/* Attributes of files in memory, in the boot bundle and of pipes. */
#include "files.h"
#include "memory/memory.h"
#include "paths/paths.h"
#include "pipes/pipes.h"

#include <abi/roles.h>
#include <os/syscall.h>
#include <string.h>

/* The server's own nodes count from 1, and the bundle uses 1 << 32 and 2 << 32. All else has names_new_inode. */
#define PART_INODES (1ull << 32)

/* A directory's own name, its ".", and the ".." of each subdirectory. */
static uint32_t directory_links(uint32_t subdirectories)
{
    return 2 + subdirectories;
}

/* The root's are partly in memory, and one there hides its namesake in the bundle. */
static uint32_t count_subdirectories(const char *path)
{
    struct bundle_tree_entry entry;
    uint32_t count = path[1] ? 0 : memfs.nodes[MEMFS_ROOT].subdirectories;
    for (uint64_t position = 0; bundle_tree_entry(name_space.bundle, path, &position, &entry);)
        if (entry.directory &&
            (path[1] || memfs_child(&memfs, MEMFS_ROOT, entry.name, strlen(entry.name)) == MEMFS_NONE))
            count++;
    return count;
}

/* Counting is slow, and the result never changes. */
static uint32_t bundle_subdirectories(const char *path)
{
    static struct known {
        uint64_t key;
        uint32_t count;
    } known[61];
    const uint64_t key = bundle_tree_inode(name_space.bundle, path) + 1;
    struct known *entry = &known[key % (sizeof known / sizeof *known)];
    if (entry->key != key)
        *entry = (struct known){key, count_subdirectories(path)};
    return entry->count;
}

static uint32_t links_of(uint32_t n, const struct memfs_node *node)
{
    if (node->kind != FILE_DIRECTORY || !node->links)
        return node->links + node->is_proxy;
    return directory_links(n == MEMFS_ROOT ? bundle_subdirectories("/") : node->subdirectories);
}

struct file_attributes attributes_of_node(uint32_t n)
{
    struct memfs_node *node = &memfs.nodes[memfs_content(&memfs, n)];
    uint64_t data_pages = (node->bytes + PAGE_BYTES - 1) / PAGE_BYTES; /* page_count includes index pages */
    mapping_note_stores(node);
    const uint64_t stored_pages = node->page_count < data_pages ? node->page_count : data_pages;
    return (struct file_attributes){.kind = node->kind,
                                    .mode = node->mode,
                                    .links = links_of(n, node),
                                    .user = node->user,
                                    .group = node->group,
                                    .device = node->is_proxy ? node->device : FILE_DEVICE_MEMORY,
                                    .inode = devices_inode(node),
                                    .bytes = node->bytes,
                                    .allocated_bytes =
                                        (node->memory ? mapping_resident_bytes(node) : stored_pages * PAGE_BYTES) +
                                        (uint64_t)node->spilled_pages * PAGE_BYTES,
                                    .accessed_ns = node->accessed_ns,
                                    .modified_ns = node->modified_ns,
                                    .changed_ns = node->changed_ns};
}

struct file_attributes attributes_seen_by(uint32_t user, uint32_t n)
{
    const struct memfs_node *node = &memfs.nodes[memfs_content(&memfs, n)];
    struct file_attributes a = attributes_of_node(n);
    if (memfs_is_nominal(node, user)) {
        a.user = node->nominal_user;
        a.group = node->nominal_group;
    }
    return a;
}

struct file_attributes attributes_of_part(const struct bundle_part *part)
{
    return (struct file_attributes){.kind = FILE_REGULAR,
                                    .mode = part->mode,
                                    .links = 1,
                                    .device = FILE_DEVICE_BUNDLE,
                                    .inode = PART_INODES + (uint64_t)(part - name_space.bundle->parts),
                                    .bytes = part->bytes,
                                    .allocated_bytes = part->bytes};
}

struct file_attributes attributes_of_bundle_directory(const char *path)
{
    return (struct file_attributes){.kind = FILE_DIRECTORY,
                                    .mode = 0555,
                                    .links = directory_links(bundle_subdirectories(path)),
                                    .device = FILE_DEVICE_BUNDLE,
                                    .inode = bundle_tree_inode(name_space.bundle, path)};
}

struct file_attributes attributes_of_file(const struct open_file *file)
{
    if (file->kind == OPEN_PART)
        return attributes_of_part(&name_space.bundle->parts[file->index]);
    if (file->kind == OPEN_BUNDLE_LIST)
        return attributes_of_bundle_directory(file->path);
    if (file->kind == OPEN_COUNTER)
        return (struct file_attributes){
            .kind = FILE_COUNTER, .mode = 0600, .links = 1, .device = FILE_DEVICE_PIPES, .inode = counters_inode(file)};
    if (file->kind != OPEN_PIPE)
        return attributes_of_node(file->index);
    struct file_attributes attributes = {
        .kind = FILE_PIPE, .mode = 0666, .links = 1, .device = FILE_DEVICE_PIPES, .inode = pipes_inode(file)};
    if (pipes_node(file) != MEMFS_NONE)
        attributes = attributes_of_node(pipes_node(file));
    attributes.bytes = pipes_filled(file);
    return attributes;
}

void attributes_before_write(uint32_t content, uint32_t user)
{
    struct memfs_node *node = &memfs.nodes[content];
    if (user && !memfs_is_nominal(node, user))
        node->mode = (uint16_t)vfs_without_set_ids(node->mode);
}

err_t attributes_change(uint32_t n, uint32_t which, struct file_attributes values, uint32_t user,
                        const struct file_ids *ids)
{
    struct memfs_node *node = &memfs.nodes[memfs_content(&memfs, n)];
    const bool is_nominal = memfs_is_nominal(node, user);
    /* This notes stores, which would later overwrite a time that is set. */
    struct file_attributes a = attributes_seen_by(user, n);
    const err_t refusal = vfs_ids_check_change(ids, &a, &which, &values);
    if (refusal)
        return refusal;
    if (is_nominal)
        user = OWNER_ADMIN;
    err_t err = E_NOT_SUPPORTED;
    if (!node->is_proxy)
        err = vfs_change(user, which, &values, os_clock(CLOCK_ID_REALTIME_NS), &a);
    node->mode = (uint16_t)a.mode;
    if (is_nominal)
        node->nominal_user = a.user;
    else
        memfs_set_owner(&memfs, node->content, a.user);
    *(is_nominal ? &node->nominal_group : &node->group) = a.group;
    node->accessed_ns = a.accessed_ns;
    node->modified_ns = a.modified_ns;
    node->changed_ns = a.changed_ns;
    return err;
}
