/* Extended attributes. */
#include <abi/xattr.h>
#include <string.h>
#include <sys/xattr.h>

#include "files.h"

/* `ls -l` asks for other names for every file, so they fail before the path is looked at. */
static bool is_foreign(const char *name)
{
    return *guest_string(name) && strncmp(name, XATTR_PREFIX, sizeof XATTR_PREFIX - 1) != 0 && !xattr_is_acl(name);
}

/* libc touches no more of a buffer. */
static size_t used(size_t size)
{
    return size < XATTR_SET_MAX ? size : XATTR_SET_MAX;
}

LINUX_CALL(fgetxattr, int fd, const char *name, void *value, size_t size)
{
    return result(fgetxattr(fd, guest_string(name), writable(value, used(size)), size));
}

static long get_at(const char *path, unsigned link, const char *name, void *value, size_t size)
{
    if (is_foreign(name))
        return -ENOTSUP;
    return result(
        (link ? lgetxattr : getxattr)(guest_string(path), guest_string(name), writable(value, used(size)), size));
}

LINUX_CALL(getxattr, const char *path, const char *name, void *value, size_t size)
{
    return get_at(path, 0, name, value, size);
}

LINUX_CALL(lgetxattr, const char *path, const char *name, void *value, size_t size)
{
    return get_at(path, LINUX_AT_SYMLINK_NOFOLLOW, name, value, size);
}

LINUX_CALL(flistxattr, int fd, char *list, size_t size)
{
    return result(flistxattr(fd, writable(list, used(size)), size));
}

static long list_at(const char *path, unsigned link, char *list, size_t size)
{
    return result((link ? llistxattr : listxattr)(guest_string(path), writable(list, used(size)), size));
}

LINUX_CALL(listxattr, const char *path, char *list, size_t size)
{
    return list_at(path, 0, list, size);
}

LINUX_CALL(llistxattr, const char *path, char *list, size_t size)
{
    return list_at(path, LINUX_AT_SYMLINK_NOFOLLOW, list, size);
}

LINUX_CALL(fsetxattr, int fd, const char *name, const void *value, size_t size, int flags)
{
    return result(fsetxattr(fd, guest_string(name), readable(value, used(size)), size, flags));
}

static long set_at(const char *path, unsigned link, const char *name, const void *value, size_t size, int flags)
{
    return result((link ? lsetxattr : setxattr)(guest_string(path), guest_string(name), readable(value, used(size)),
                                                size, flags));
}

LINUX_CALL(setxattr, const char *path, const char *name, const void *value, size_t size, int flags)
{
    return set_at(path, 0, name, value, size, flags);
}

LINUX_CALL(lsetxattr, const char *path, const char *name, const void *value, size_t size, int flags)
{
    return set_at(path, LINUX_AT_SYMLINK_NOFOLLOW, name, value, size, flags);
}

LINUX_CALL(fremovexattr, int fd, const char *name)
{
    return result(fremovexattr(fd, guest_string(name)));
}

static long remove_at(const char *path, unsigned link, const char *name)
{
    return result((link ? lremovexattr : removexattr)(guest_string(path), guest_string(name)));
}

LINUX_CALL(removexattr, const char *path, const char *name)
{
    return remove_at(path, 0, name);
}

LINUX_CALL(lremovexattr, const char *path, const char *name)
{
    return remove_at(path, LINUX_AT_SYMLINK_NOFOLLOW, name);
}
