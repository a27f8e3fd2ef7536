/* User and group ids. They are nominal: they change by Linux's rules and own the files that the program creates, but
 * grant and deny nothing. What a process may do is decided by its role. */
#include <string.h>

#include "linux.h"

#define UNCHANGED UINT32_MAX

struct inherited_user *user(void)
{
    return shoal_inherited_user();
}

static bool is_root(void)
{
    return user()->user.effective == 0;
}

static bool may_take(const struct inherited_ids *ids, uint32_t id)
{
    return id == UNCHANGED || is_root() || id == ids->real || id == ids->effective || id == ids->saved;
}

/* A C library repeats each change on all of its threads, which here share one set of ids. A repetition changes nothing
 * and is allowed. */
static long set_all(struct inherited_ids *ids, uint32_t real, uint32_t effective, uint32_t saved)
{
    if (!may_take(ids, real) || !may_take(ids, effective) || !may_take(ids, saved))
        return -EPERM;
    *ids = (struct inherited_ids){real == UNCHANGED ? ids->real : real,
                                  effective == UNCHANGED ? ids->effective : effective,
                                  saved == UNCHANGED ? ids->saved : saved};
    return 0;
}

static long set_one(struct inherited_ids *ids, uint32_t id)
{
    if (id == UNCHANGED)
        return -EINVAL;
    return is_root() ? set_all(ids, id, id, id) : set_all(ids, UNCHANGED, id, UNCHANGED);
}

static long set_two(struct inherited_ids *ids, uint32_t real, uint32_t effective)
{
    const bool saves = real != UNCHANGED || (effective != UNCHANGED && effective != ids->real);
    return set_all(ids, real, effective, !saves ? UNCHANGED : effective == UNCHANGED ? ids->effective : effective);
}

static long get_all(const struct inherited_ids *ids, uint32_t *real, uint32_t *effective, uint32_t *saved)
{
    *OUT(real) = ids->real;
    *OUT(effective) = ids->effective;
    *OUT(saved) = ids->saved;
    return 0;
}

LINUX_CALL(getuid, void)
{
    return user()->user.real;
}

LINUX_CALL(geteuid, void)
{
    return user()->user.effective;
}

LINUX_CALL(getgid, void)
{
    return user()->group.real;
}

LINUX_CALL(getegid, void)
{
    return user()->group.effective;
}

LINUX_CALL(getresuid, uid_t *real, uid_t *effective, uid_t *saved)
{
    return get_all(&user()->user, real, effective, saved);
}

LINUX_CALL(getresgid, gid_t *real, gid_t *effective, gid_t *saved)
{
    return get_all(&user()->group, real, effective, saved);
}

LINUX_CALL(setuid, uid_t id)
{
    return set_one(&user()->user, id);
}

LINUX_CALL(setgid, gid_t id)
{
    return set_one(&user()->group, id);
}

LINUX_CALL(setreuid, uid_t real, uid_t effective)
{
    return set_two(&user()->user, real, effective);
}

LINUX_CALL(setregid, gid_t real, gid_t effective)
{
    return set_two(&user()->group, real, effective);
}

LINUX_CALL(setresuid, uid_t real, uid_t effective, uid_t saved)
{
    return set_all(&user()->user, real, effective, saved);
}

LINUX_CALL(setresgid, gid_t real, gid_t effective, gid_t saved)
{
    return set_all(&user()->group, real, effective, saved);
}

LINUX_CALL(getgroups, int capacity, gid_t *groups)
{
    const size_t count = user()->group_count;
    if (capacity < 0 || (capacity && (size_t)capacity < count))
        return -EINVAL;
    if (capacity)
        memcpy(writable(groups, count * sizeof *groups), user()->groups, count * sizeof *groups);
    return (long)count;
}

LINUX_CALL(setgroups, int count, const gid_t *groups)
{
    if (!is_root())
        return -EPERM;
    if (count < 0 || (size_t)count > COUNT_OF(user()->groups))
        return unsupported(EINVAL, "count", (unsigned)count);
    memcpy(user()->groups, readable(groups, (size_t)count * sizeof *groups), (size_t)count * sizeof *groups);
    user()->group_count = (uint32_t)count;
    return 0;
}

/* No process has a capability. */
LINUX_CALL(capget, uint32_t *header, void *sets)
{
    enum { VERSION_1 = 0x19980330, VERSION_2 = 0x20071026, VERSION_3 = 0x20080522, SET_BYTES = 12 };
    const uint32_t version = *OUT(header);
    const size_t bytes = version == VERSION_1 ? SET_BYTES : 2 * SET_BYTES;
    if (version != VERSION_1 && version != VERSION_2 && version != VERSION_3) {
        *header = VERSION_3;
        return sets ? -EINVAL : 0;
    }
    if (sets)
        memset(writable(sets, bytes), 0, bytes);
    return 0;
}
