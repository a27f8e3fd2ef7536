/* proc_files.c lists the files, and directories follow from their patterns. An id is a row of that table, and the
 * length of the beginning of its pattern that is the node's. A directory has the first row that lies in it. */
#include "proc_nodes.h"

#include <base/assert.h>
#include <base/fnv.h>
#include <base/try.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "topology.h"

static uint64_t id_of(const struct proc_file *file, size_t bytes)
{
    return (uint64_t)(file - proc_files) << 8 | bytes;
}

static size_t bytes_of(uint64_t id)
{
    return id & 0xff;
}

const struct proc_file *node_file(uint64_t id)
{
    return &proc_files[id >> 8];
}

static bool is_wildcard(char c)
{
    return c == '%' || c == '#';
}

static bool lies_in(const struct proc_file *file, uint64_t directory)
{
    return file->path && strncmp(file->path, node_file(directory)->path, bytes_of(directory) + 1) == 0;
}

bool node_ends_with(uint64_t id, const char *ending)
{
    const size_t bytes = strlen(ending);
    return bytes <= bytes_of(id) && memcmp(node_file(id)->path + bytes_of(id) - bytes, ending, bytes) == 0;
}

struct proc_subject node_subject(const struct proc_tree *tree, uint64_t id)
{
    struct proc_subject s = {0};
    const int *number = tree->numbers;
    for (size_t i = 0; i < bytes_of(id); i++) {
        if (node_file(id)->path[i] == '%')
            s.pid = *number++;
        else if (node_file(id)->path[i] == '#')
            s = (struct proc_subject){s.pid, *number++, s.number};
    }
    return s;
}

void node_path(const struct proc_tree *tree, uint64_t id, char path_out[PROC_PATH_BYTES])
{
    const int *number = tree->numbers;
    size_t used = 0;
    for (size_t i = 0; i < bytes_of(id); i++) {
        if (is_wildcard(node_file(id)->path[i]))
            used += (size_t)snprintf(path_out + used, PROC_PATH_BYTES - used, "%d", *number++);
        else
            path_out[used++] = node_file(id)->path[i];
        ASSERT(used < PROC_PATH_BYTES);
    }
    path_out[used] = 0;
}

uint64_t inode_of_path(const char *path)
{
    return fnv1a_32(path, strlen(path)) | 1;
}

/* The lowest number from `least` on for the wildcard with which the node ends, or -1. */
static int next_number(uint64_t id, struct proc_subject parent, int least)
{
    if (node_ends_with(id, "%"))
        return proc_next_process(least);
    if (node_ends_with(id, "/task/#"))
        return proc_next_thread(parent.pid, least);
    if (parent.pid)
        return proc_next_descriptor(parent.pid, least);
    return topology_next_number(node_file(id)->path, bytes_of(id), parent.number, least);
}

/* ---- the back end ---- */

static err_t describe(const struct vfs *v, uint64_t id, struct vfs_node *node_out)
{
    const struct proc_tree *tree = v->tree;
    const struct proc_file *file = node_file(id);
    *node_out = (struct vfs_node){id, FILE_REGULAR, 0444, .traits = VFS_FIXED | VFS_CLOSED | VFS_READ_ONLY};
    if (memchr(file->path, '%', bytes_of(id))) {
        node_out->user = tree->user;
        node_out->group = tree->group;
    }
    if (file->path[bytes_of(id)]) {
        node_out->kind = FILE_DIRECTORY;
        node_out->mode = 0555;
        node_out->traits |= id == VFS_ROOT ? VFS_MOUNT_POINT : 0;
    } else if (file->is_link) {
        node_out->kind = FILE_SYMLINK;
        node_out->mode = 0777;
    } else if (file->is_memory || (file->set && tree->numbers[0] == getpid())) {
        node_out->mode = file->is_memory ? 0600 : 0644;
        node_out->traits &= ~(uint32_t)VFS_READ_ONLY;
    }
    return E_OK;
}

/* -1 unless it is a number without leading zeros. */
static int number_in(const char *text, size_t bytes)
{
    long number = 0;
    for (size_t i = 0; i < bytes; i++) {
        if (text[i] < '0' || text[i] > '9' || (i && !number))
            return -1;
        number = number * 10 + text[i] - '0';
        if (number > INT32_MAX)
            return -1;
    }
    return bytes ? (int)number : -1;
}

static err_t take_number(struct proc_tree *tree, uint64_t directory, uint64_t id, int number)
{
    struct process_details process = {.user.effective = geteuid(), .user_group.effective = getegid()};
    size_t before = 0;
    for (size_t i = 0; i < bytes_of(directory); i++)
        if (is_wildcard(node_file(id)->path[i]))
            before++;
    ASSERT(before < COUNT_OF(tree->numbers));
    tree->numbers[before] = number;
    if (tree->is_checked)
        return E_OK;
    if (!node_ends_with(id, "%")) {
        const struct proc_subject parent = node_subject(tree, directory);
        if (next_number(id, parent, number) == number)
            return E_OK;
        return parent.pid && !node_ends_with(id, "/task/#") && !proc_shows_files(parent.pid) ? E_ACCESS : E_NO_ENTRY;
    }
    if (!number || (number != getpid() && shoal_process_details(number, &process)))
        return E_NO_ENTRY;
    tree->user = process.user.effective;
    tree->group = process.user_group.effective;
    return E_OK;
}

static err_t lookup(const struct vfs *v, const struct vfs_step *step, struct vfs_node *node_out)
{
    const uint64_t directory = step->directory->id;
    const size_t start = bytes_of(directory) + 1;
    for (const struct proc_file *file = node_file(directory); lies_in(file, directory); file++) {
        const char *name = file->path + start;
        size_t same = 0;
        while (same < step->bytes && name[same] == step->name[same] && !is_wildcard(name[same]))
            same++;
        if (same == step->bytes && (!name[same] || name[same] == '/'))
            return describe(v, id_of(file, start + same), node_out);
        const int number = is_wildcard(name[same]) ? number_in(step->name + same, step->bytes - same) : -1;
        if (number < 0)
            continue;
        const uint64_t id = id_of(file, start + same + 1);
        TRY(take_number(v->tree, directory, id, number));
        return describe(v, id, node_out);
    }
    return E_NO_ENTRY;
}

static err_t parent(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *node_out)
{
    const struct proc_file *file = node_file(directory->id);
    const char *slash = memrchr(file->path, '/', bytes_of(directory->id));
    const size_t bytes = slash ? (size_t)(slash - file->path) : 0;
    while (file > proc_files && lies_in(file - 1, id_of(file, bytes)))
        file--;
    return describe(v, id_of(file, bytes), node_out);
}

/* For following a link. One that leads to an open file has "." as its target. */
static err_t read_link(const struct vfs *v, const struct vfs_node *link, char target_out[VFS_TARGET_BYTES])
{
    struct proc_tree *tree = v->tree;
    const struct proc_file *file = node_file(link->id);
    const struct proc_subject subject = node_subject(tree, link->id);
    *target_out = 0;
    const err_t err = file->follow && !tree->linked.handle
                          ? file->follow(&subject, (struct proc_link){&tree->linked, target_out})
                          : E_OK;
    if (tree->linked.handle)
        strcpy(target_out, ".");
    if (err || *target_out)
        return err;
    return proc_link_text(file, &subject, target_out);
}

/* The process server decides what a role may see, so modes restrict nobody. */
struct vfs proc_vfs(struct proc_tree *tree)
{
    static const struct vfs_ops ops = {.describe = describe, .lookup = lookup, .parent = parent, .readlink = read_link};
    return (struct vfs){.ops = &ops, .tree = tree};
}

/* ---- listing ---- */

static bool name_entry(struct dirent *entry, const char *name, size_t length, int number, unsigned char type)
{
    const bool numbered = is_wildcard(name[length - 1]);
    entry->d_namlen = (unsigned char)snprintf(entry->d_name, sizeof entry->d_name, numbered ? "%.*s%d" : "%.*s",
                                              (int)(numbered ? length - 1 : length), name, number);
    entry->d_ino = inode_of_path(entry->d_name);
    entry->d_type = type;
    return true;
}

/* A position is a row of the table and the number for its #, so descriptors may be closed while they are listed. */
#define POSITION(row, number) ((long)((row) + 1) << 32 | (number))

bool proc_list(const char *path, long *position, struct dirent *entry)
{
    struct proc_tree tree = {.is_checked = true};
    const struct vfs v = proc_vfs(&tree);
    const char *previous = "";
    struct vfs_place place;
    if (*position < 2)
        return name_entry(entry, "..", (size_t)++*position, 0, DT_DIR);
    const err_t err = vfs_find(&v, &(struct vfs_path){.text = path}, &place);
    ASSERT(!err);
    const uint64_t directory = place.node.id;
    for (const struct proc_file *file = node_file(directory); lies_in(file, directory); file++) {
        const char *name = file->path + bytes_of(directory) + 1;
        const size_t length = strcspn(name, "/");
        const unsigned char type = file->is_link ? DT_LNK : DT_REG;
        const bool numbered = is_wildcard(name[length - 1]), repeats = strncmp(previous, name, length + 1) == 0;
        const long first = POSITION(file - proc_files, 0), least = MAX(*position - first, 0);
        previous = name;
        if (repeats || least > (numbered ? INT32_MAX : 0))
            continue;
        const uint64_t id = id_of(file, bytes_of(directory) + 1 + length);
        const int number = numbered ? next_number(id, node_subject(&tree, directory), (int)least) : 0;
        if (number < 0)
            continue;
        *position = first + number + 1;
        return name_entry(entry, name, length, number, name[length] ? DT_DIR : type);
    }
    errno = 0;
    return false;
}
