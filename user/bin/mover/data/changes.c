#include "changes.h"

#include <abi/xattr.h>
#include <base/crc32c.h>
#include <string.h>

static bool is_valid_name(const struct change_name *name, uint64_t bytes)
{
    return bytes >= sizeof *name && bytes == sizeof *name + name->from_bytes + name->to_bytes &&
           (name->from.link || name->to.link) && !memchr(name + 1, 0, bytes - sizeof *name);
}

bool change_record_is_valid(const struct change_record *r)
{
    if (r->version != CHANGES_VERSION ||
        r->checksum != crc32c(0, &r->version, sizeof *r + r->bytes - sizeof r->checksum))
        return false;
    switch (r->kind) {
    case CHANGE_BEGUN:
        return r->bytes == sizeof(struct change_begun);
    case CHANGE_ABANDONED:
    case CHANGE_UNDOING:
        return memchr(r + 1, 0, r->bytes);
    case CHANGE_NAME:
        return is_valid_name((const void *)(r + 1), r->bytes);
    case CHANGE_CLAIM:
        return r->bytes >= sizeof(struct change_claim) &&
               (r->bytes - sizeof(struct change_claim)) % sizeof(struct change_place) == 0;
    case CHANGE_BYTES:
    case CHANGE_CUT:
        return r->bytes >= sizeof(uint64_t);
    case CHANGE_CREATING:
        return r->bytes == sizeof(struct change_links);
    case CHANGE_XATTRS:
        return r->bytes <= XATTR_SET_MAX;
    default:
        return r->kind == CHANGE_FAILED || r->kind == CHANGE_UNDONE || r->kind == CHANGE_LOCKED;
    }
}
