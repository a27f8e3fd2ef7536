/* The permissions of the user role and of accounts in a file server. `user` is a user id; 0, the admin role, may do
 * anything with any file. */
#pragma once

#include <abi/file.h>
#include <abi/roles.h>

enum { MAY_SEARCH = 1, MAY_WRITE = 2, MAY_READ = 4 };

/* Programs of the user role take themselves for root, so the owner's bits bind only an account. */
static inline bool owners_permit(uint32_t user, const struct file_attributes *file, uint32_t wanted)
{
    if (file->user == user)
        return !user_is_account(user) || file->kind == FILE_ENDPOINT || (file->mode >> 6 & wanted) == wanted;
    return ((file->mode | (file->group == user ? file->mode >> 3 : 0)) & wanted) == wanted;
}

/* The protocol has no word for "now": the C library sends its own clock, which may be another node's. */
static inline bool owners_is_touch(uint32_t which, const struct file_attributes *values, uint64_t now_ns)
{
    const uint64_t tolerance_ns = 10000000000;
    return (which & ~(uint32_t)CHANGE_LINK) == (CHANGE_ACCESSED | CHANGE_MODIFIED) &&
           values->accessed_ns == values->modified_ns && values->modified_ns - now_ns + tolerance_ns < 2 * tolerance_ns;
}

/* Whether the user may set the attributes that `which` selects. Who may write a file may set its times to the present.
 * No user gives a file away. To the user role, 0 is its own id. */
static inline err_t owners_check_change(uint32_t user, const struct file_attributes *file,
                                        const struct file_attributes *values, uint64_t now_ns, uint32_t *which)
{
    if (!user)
        return E_OK;
    if (user != file->user && owners_is_touch(*which, values, now_ns))
        return owners_permit(user, file, MAY_WRITE) ? E_OK : E_ACCESS;
    bool gives_away = *which & CHANGE_USER && values->user != file->user && (values->user || user != OWNER_USER_ROLE);
    *which &= ~(uint32_t)CHANGE_USER;
    return user != file->user || gives_away ? E_NOT_PERMITTED : E_OK;
}

/* Whether a file of that owner, in a directory that all share, could be a trap. Who means to create a file there must
 * not get one that another user can change. */
static inline bool owners_distrust(uint32_t user, uint32_t owner)
{
    return owner != user && (owner == OWNER_USER_ROLE || user_is_account(owner));
}
