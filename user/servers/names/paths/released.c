/* Named shared memory and semaphores of programs that were built with the SDK of release 0.2.
 *
 * Such a program looks for them in /tmp, asks the process server for their Memory, and expects a header in front of
 * their pages. Under the header's lock it compares each page with a checksum there, and copies the page to or from the
 * file. Here that Memory is the file's own, so a copy in either direction would undo the stores of other programs:
 *   - Each round begins with file.stat, which spoils the checksums. So every page counts as changed and none is read.
 *   - What the program writes while the lock is held is dropped.
 *   - Another program's round may set a checksum in between. The read that follows gets E_BAD_SYSCALL, which ends the
 *     round as a success. */
#include "files/files.h"
#include "memory/memory.h"
#include "private.h"

#include <os/syscall.h>
#include <string.h>

#define SUMS_OFFSET 8u /* behind the lock */

/* /tmp/.shm.NAME is /dev/shm/NAME, and /tmp/.sem.NAME keeps its name there. */
bool old_shm_redirect(struct vfs_step *step)
{
    enum { PREFIX = sizeof ".shm." - 1 };
    if (!step->is_last || step->name[0] != '.' || step->bytes <= PREFIX)
        return false;
    const bool is_memory = memcmp(step->name, ".shm.", PREFIX) == 0;
    const size_t bytes = step->bytes - PREFIX;
    if ((!is_memory && memcmp(step->name, ".sem.", PREFIX) != 0) ||
        (bytes <= 2 && memcmp(step->name + PREFIX, "..", bytes) == 0))
        return false;
    if (is_memory) {
        step->name += PREFIX;
        step->bytes = bytes;
    }
    *step->directory = nodes_describe(&name_space, paths.shared_memory);
    paths.uses_old_name = true;
    return true;
}

/* The Memory is always writable, so the caller's user must have the file open for writing. */
err_t old_shm_memory(struct request *r, const struct names_old_memory_in *in, struct names_old_memory_out *out)
{
    for (const struct open_file *file = open_next(NULL); !r->remote && file; file = open_next(file)) {
        if (file->kind != OPEN_MEMORY || !file->by_old_name || file->user != names.user ||
            (file->flags & (OPEN_READ | OPEN_WRITE | OPEN_APPEND)) != (OPEN_READ | OPEN_WRITE))
            continue;
        struct memfs_node *node = &memfs.nodes[file->index];
        if (node->inode != in->inode || node->kind != FILE_REGULAR)
            continue;
        const err_t err = mapping_widen(node);
        out->memory = node->memory;
        return err;
    }
    return E_NO_ENTRY;
}

static const struct memfs_node *widened_node(const struct open_file *file)
{
    return file->by_old_name && memfs.nodes[file->index].widened ? &memfs.nodes[file->index] : NULL;
}

void old_shm_spoil_sums(const struct open_file *file)
{
    const struct memfs_node *node = widened_node(file);
    uint64_t spoiled[64], done;
    const uint64_t bytes = node ? (node->bytes / PAGE_BYTES + 1) * sizeof *spoiled : 0;
    memset(spoiled, 0xff, sizeof spoiled);
    for (uint64_t at = 0; at < bytes; at += sizeof spoiled)
        os_memory_rw(node->memory, SUMS_OFFSET + at, spoiled, sizeof spoiled, IPC_LEND_OUT, &done);
}

bool old_shm_is_copying(const struct open_file *file)
{
    const struct memfs_node *node = widened_node(file);
    uint32_t lock = 0;
    uint64_t done;
    if (node)
        os_memory_rw(node->memory, 0, &lock, sizeof lock, IPC_LEND_IN, &done);
    return lock != 0;
}
