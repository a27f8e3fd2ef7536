/* Extended attributes, with Linux's rules for names that begin with "user.":
 *
 * - Only regular files and directories have them.
 * - A value needs the permission to read or to write the file. The list of names needs none.
 * - Only its owner changes those of a sticky directory, and here every directory counts as sticky. */
#include <base/mem.h>
#include <os/owners.h>
#include <vfs/xattr.h>

#include "private.h"

struct span {
    const char *at;
    size_t bytes;
};

struct attribute {
    struct span name, value; /* the name includes its zero byte */
};

static struct span take(struct span *rest, size_t bytes)
{
    ASSERT(bytes <= rest->bytes);
    const struct span taken = {rest->at, bytes};
    *rest = (struct span){rest->at + bytes, rest->bytes - bytes};
    return taken;
}

static err_t take_name(struct span *rest, struct span *name_out)
{
    const size_t prefix = sizeof XATTR_PREFIX - 1;
    size_t length = 0;
    while (length < rest->bytes && rest->at[length])
        length++;
    if (length == rest->bytes || length >= XATTR_NAME_BYTES)
        return E_INVALID;
    if (length < prefix || memcmp(rest->at, XATTR_PREFIX, prefix) != 0)
        return E_NOT_SUPPORTED;
    *name_out = take(rest, length + 1);
    return length > prefix ? E_OK : E_INVALID;
}

static err_t take_attribute(struct span *set, struct attribute *a)
{
    uint16_t value_bytes;
    if (set->bytes < sizeof value_bytes)
        return E_CORRUPT;
    memcpy(&value_bytes, take(set, sizeof value_bytes).at, sizeof value_bytes);
    if (take_name(set, &a->name) || value_bytes > set->bytes)
        return E_CORRUPT;
    a->value = take(set, value_bytes);
    return E_OK;
}

static bool is_named(const struct attribute *a, struct span name)
{
    return a->name.bytes == name.bytes && memcmp(a->name.at, name.at, name.bytes) == 0;
}

static err_t find(struct span set, struct span name, struct attribute *a)
{
    while (set.bytes) {
        TRY(take_attribute(&set, a));
        if (is_named(a, name))
            return E_OK;
    }
    return E_NOT_FOUND;
}

static err_t put(struct vfs_xattr_call *call, struct span part)
{
    if (part.bytes > XATTR_SET_MAX - call->result_bytes)
        return E_FULL;
    if (part.bytes)
        memcpy(call->result + call->result_bytes, part.at, part.bytes);
    call->result_bytes += (uint32_t)part.bytes;
    return E_OK;
}

static err_t put_attribute(struct vfs_xattr_call *call, const struct attribute *a)
{
    const uint16_t value_bytes = (uint16_t)a->value.bytes;
    TRY(put(call, (struct span){(const char *)&value_bytes, sizeof value_bytes}));
    TRY(put(call, a->name));
    return put(call, a->value);
}

/* ---- the actions ---- */

static err_t list(struct vfs_xattr_call *call, struct span set)
{
    for (struct attribute a; set.bytes;) {
        TRY(take_attribute(&set, &a));
        TRY(put(call, a.name));
    }
    return E_OK;
}

static err_t load(struct vfs_xattr_call *call, struct span set)
{
    for (struct attribute a, duplicate; set.bytes;) {
        if (take_attribute(&set, &a) || find(set, a.name, &duplicate) != E_NOT_FOUND)
            return E_INVALID;
        TRY(put_attribute(call, &a));
    }
    return E_OK;
}

static err_t act_on_name(struct vfs_xattr_call *call, struct span set, struct span argument)
{
    struct attribute given = {.value = argument}, a = {0};
    TRY(take_name(&given.value, &given.name));
    const err_t err = find(set, given.name, &a);
    if (err == E_NOT_FOUND && (call->action == XATTR_ACTION_SET || call->action == XATTR_ACTION_CREATE)) {
        TRY(put(call, set));
        return put_attribute(call, &given);
    }
    TRY(err);
    if (call->action == XATTR_ACTION_GET)
        return put(call, a.value);
    if (call->action == XATTR_ACTION_CREATE)
        return E_EXISTS;
    while (set.bytes) {
        TRY(take_attribute(&set, &a));
        if (!is_named(&a, given.name))
            TRY(put_attribute(call, &a));
        else if (call->action != XATTR_ACTION_REMOVE)
            TRY(put_attribute(call, &given));
    }
    return E_OK;
}

static err_t check_access(const struct vfs_xattr_call *call, const struct vfs_node *file)
{
    const bool changes = vfs_xattr_changes(call->action);
    if (changes && file->traits & VFS_READ_ONLY)
        return E_READ_ONLY;
    if (file->kind != FILE_REGULAR && file->kind != FILE_DIRECTORY)
        return changes ? E_NOT_PERMITTED : E_NOT_FOUND;
    if (changes && file->kind == FILE_DIRECTORY && call->user && call->user != file->user)
        return E_NOT_PERMITTED;
    const uint32_t wanted = changes ? MAY_WRITE : MAY_READ;
    return vfs_permits(call->user, file, wanted) ? E_OK : E_ACCESS;
}

err_t vfs_xattr(struct vfs_xattr_call *call, const struct vfs_node *file, const void *set, size_t set_bytes)
{
    const struct span stored = {set, set_bytes}, argument = {call->argument, call->argument_bytes};
    call->result_bytes = 0;
    if (call->action < XATTR_ACTION_GET || call->action > XATTR_ACTION_LOAD)
        return E_INVALID;
    if (call->action == XATTR_ACTION_LIST)
        return list(call, stored);
    TRY(check_access(call, file));
    if (call->action == XATTR_ACTION_SAVE)
        return put(call, stored);
    if (call->action == XATTR_ACTION_LOAD)
        return load(call, argument);
    return act_on_name(call, stored, argument);
}
