/* Takes the ids of abi/file_ids.h off a request, so that its handler sees the plain op. */
#include <idl/file.h>
#include <idl/file_codec.h>
#include <idl/inotify.h>
#include <vfs/serve.h>

#include "private.h"

/* A server may reserve ops for some callers by their numbers, before it dispatches. None of those takes ids, so the
 * mark opens no way around that. */
static bool takes_ids(uint32_t op)
{
    switch (op) {
    case NAMES_OP_OPEN:
    case NAMES_OP_ATTRIBUTES:
    case NAMES_OP_MKDIR:
    case NAMES_OP_SYMLINK:
    case NAMES_OP_MKNOD:
    case NAMES_OP_UNLINK:
    case NAMES_OP_RENAME:
    case NAMES_OP_LINK:
    case NAMES_OP_CHANGE:
    case NAMES_OP_READLINK:
    case FILE_OP_ATTRIBUTES:
    case FILE_OP_CHANGE:
    case INOTIFY_OP_WATCH_AT:
        return true;
    default:
        return (op & 0xff00) == DIRECTORY_SERVICE;
    }
}

static err_t detach_ids(struct msg *m)
{
    const uint32_t bytes = TAG_BYTES(m->tag), least = sizeof(struct file_ids) + sizeof(uint64_t);
    uint64_t offset;
    if (bytes < least || bytes % 8)
        return E_BAD_MESSAGE;
    __builtin_memcpy(&offset, m->bytes + bytes - sizeof offset, sizeof offset);
    if (offset > bytes - least || offset % 8)
        return E_BAD_MESSAGE;
    const struct file_ids *ids = (const void *)(m->bytes + offset);
    const uint64_t room = bytes - sizeof offset - offset - offsetof(struct file_ids, groups);
    if (ids->group_count > FILE_IDS_GROUPS_MAX || ids->group_count * sizeof *ids->groups > room)
        return E_BAD_MESSAGE;
    m->tag = (m->tag & ~TAG(FILE_IDS_OP, 0, 0, 0xffff)) | TAG(0, 0, 0, offset) | VFS_TAG_HAS_IDS;
    return E_OK;
}

/* An open file has no walk that could check what the request wants of it. */
static err_t check_described(const struct request *r)
{
    struct file_attributes_out answer;
    struct file_attributes file;
    TRY(file_attributes_out_decode(&r->answer, &answer));
    ASSERT(answer.attributes_length >= sizeof file);
    __builtin_memcpy(&file, answer.attributes, sizeof file);
    return vfs_ids_check_file(vfs_ids_of(r), &file);
}

err_t vfs_dispatch_with_ids(const struct service *service, struct request *r)
{
    if (takes_ids(TAG_OP(r->in.tag) & ~FILE_IDS_OP))
        TRY(detach_ids(&r->in));
    TRY(service->dispatch(service->handlers, r));
    if (TAG_OP(r->in.tag) == FILE_OP_ATTRIBUTES)
        return check_described(r);
    return E_OK;
}
