/* Reads of a file that has a Memory. The server decides which bytes a read gets, and the reader copies them in its own
 * time. Before bytes below the file's end change, or the file leaves its Memory, mapping.c recalls the grants.
 *
 * A read at a given offset gets a standing grant, unless the file is watched. The server itself copies for readers on
 * other nodes, and for programs of release 0.4 or earlier. */
#include "events/events.h"
#include "files/files.h"
#include "memory.h"

#include <abi/mounts.h>
#include <os/syscall.h>

/* NULL: the caller must read by messages. */
static struct memfs_node *node_to_grant(const struct request *r, const struct open_file *file)
{
    if (!file || file->kind != OPEN_MEMORY || !(file->flags & OPEN_READ) || r->remote)
        return NULL;
    struct memfs_node *node = &memfs.nodes[file->index];
    return node->memory && !node->blocks ? node : NULL;
}

static err_t serve_begin(struct request *r, const struct direct_read_begin_in *in, struct direct_read_begin_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    struct memfs_node *node = node_to_grant(r, file);
    if (!node)
        return E_NOT_SUPPORTED;
    const bool own = in->offset == FILE_OFFSET_OWN;
    out->position = own ? file->position : in->offset;
    out->at = MOUNT_MEMORY_OFFSET + out->position;
    const uint64_t left = out->position < node->bytes ? node->bytes - out->position : 0;
    out->count = in->most < left ? in->most : (uint32_t)left;
    if (out->count && os_control(r->reply, OP_REPLY_GRANT, node->memory, 0, 0, 0).err)
        return E_NOT_SUPPORTED;
    node->granted = true;
    if (out->count)
        events_of_file(file, IN_ACCESS);
    if (own)
        file->position += out->count;
    return E_OK;
}

/* Such reads give no events. So the change events recall the grants of a file that may get a watcher. */
static err_t serve_stand(struct request *r, const struct direct_read_stand_in *in, struct direct_read_stand_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    struct memfs_node *node = node_to_grant(r, file);
    if (!node || events_may_watch(file) || os_control(r->reply, OP_REPLY_GRANT, node->memory, true, 0, 0).err)
        return E_NOT_SUPPORTED;
    node->granted = true;
    *out = (struct direct_read_stand_out){MOUNT_MEMORY_OFFSET, node->bytes, node->bytes, file->position};
    return E_OK;
}

const struct direct_read_server direct_read_handlers = {.begin = serve_begin, .stand = serve_stand};
