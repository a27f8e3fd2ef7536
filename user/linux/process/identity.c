/* User and group ids, and capabilities. */
#include <grp.h>
#include <shoal/process_state.h>
#include <unistd.h>

#include "../linux.h"

LINUX_CALL(getuid, void)
{
    return getuid();
}

LINUX_CALL(geteuid, void)
{
    return geteuid();
}

LINUX_CALL(getgid, void)
{
    return getgid();
}

LINUX_CALL(getegid, void)
{
    return getegid();
}

LINUX_CALL(getresuid, uid_t *real, uid_t *effective, uid_t *saved)
{
    return getresuid(OUT(real), OUT(effective), OUT(saved));
}

LINUX_CALL(setuid, uid_t id)
{
    return result(setuid(id));
}

LINUX_CALL(setreuid, uid_t real, uid_t effective)
{
    return result(setreuid(real, effective));
}

LINUX_CALL(setresuid, uid_t real, uid_t effective, uid_t saved)
{
    return result(setresuid(real, effective, saved));
}

LINUX_CALL(getresgid, gid_t *real, gid_t *effective, gid_t *saved)
{
    return getresgid(OUT(real), OUT(effective), OUT(saved));
}

LINUX_CALL(setgid, gid_t id)
{
    return result(setgid(id));
}

LINUX_CALL(setregid, gid_t real, gid_t effective)
{
    return result(setregid(real, effective));
}

LINUX_CALL(setresgid, gid_t real, gid_t effective, gid_t saved)
{
    return result(setresgid(real, effective, saved));
}

LINUX_CALL(setfsuid, uid_t id)
{
    return (uid_t)setfsuid(id);
}

LINUX_CALL(setfsgid, gid_t id)
{
    return (gid_t)setfsgid(id);
}

LINUX_CALL(getgroups, int capacity, gid_t *groups)
{
    const int count = getgroups(0, NULL);
    if (capacity < count)
        return capacity ? -EINVAL : count;
    return result(getgroups(count, writable(groups, (size_t)count * sizeof *groups)));
}

LINUX_CALL(setgroups, int count, const gid_t *groups)
{
    if (!shoal_capable(CAP_SETGID))
        return -EPERM;
    if ((unsigned)count > SHOAL_GROUPS_MAX)
        return -EINVAL;
    return result(setgroups(count, readable(groups, (size_t)count * sizeof *groups)));
}

/* A header with an unknown version is written. */
static size_t set_bytes(struct __user_cap_header_struct *header)
{
    if (IN(header)->version == _LINUX_CAPABILITY_VERSION_1)
        return sizeof(struct __user_cap_data_struct);
    if (header->version == _LINUX_CAPABILITY_VERSION_2 || header->version == _LINUX_CAPABILITY_VERSION_3)
        return 2 * sizeof(struct __user_cap_data_struct);
    OUT(header);
    return 0;
}

LINUX_CALL(capset, void *header, const void *sets)
{
    return result(capset(header, readable(sets, set_bytes(header))));
}

LINUX_CALL(capget, void *header, void *sets)
{
    const size_t bytes = set_bytes(header);
    return result(capget(header, sets ? writable(sets, bytes) : NULL));
}
