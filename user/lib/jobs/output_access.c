#include <abi/file.h>
#include <base/try.h>
#include <idl/file.h>
#include <jobs/output_access.h>
#include <string.h>

#define NAME_BYTES ((uint32_t)sizeof XATTR_ACCESS_ACL)

err_t output_access_read(handle_t file, uint64_t deadline, struct output_access *out)
{
    struct file_attributes a;
    uint32_t bytes = 0;
    TRY(file_attributes(file, deadline, &a, sizeof a, NULL));
    const err_t err = file_xattr(file, deadline, XATTR_ACTION_GET, XATTR_ACCESS_ACL, NAME_BYTES, out->acl + NAME_BYTES,
                                 sizeof out->acl - NAME_BYTES, &bytes);
    if (err && err != E_NOT_FOUND && err != E_NOT_SUPPORTED)
        return err;
    memcpy(out->acl, XATTR_ACCESS_ACL, NAME_BYTES);
    out->acl_bytes = NAME_BYTES + (err ? 0 : bytes);
    out->group = a.group;
    out->mode = a.mode & 0777;
    return E_OK;
}

/* An empty value removes an ACL. */
err_t output_access_give(handle_t file, uint64_t deadline, const struct output_access *wanted)
{
    struct output_access now;
    TRY(output_access_read(file, deadline, &now));
    const bool has_acl = now.acl_bytes == wanted->acl_bytes && memcmp(now.acl, wanted->acl, now.acl_bytes) == 0;
    err_t err = E_OK;
    if (now.group != wanted->group)
        err = file_change(file, deadline, CHANGE_GROUP, 0, 0, wanted->group, 0, 0);
    if (!err && !has_acl)
        err = file_xattr(file, deadline, XATTR_ACTION_SET, wanted->acl, wanted->acl_bytes, NULL, 0, NULL);
    if (!err && has_acl && now.mode == wanted->mode)
        return E_OK;
    return file_change(file, deadline, CHANGE_MODE, err ? 0600 : wanted->mode, 0, 0, 0, 0);
}
