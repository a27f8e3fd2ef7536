/* Extended attributes for mv and cp -p. */
#include <abi/xattr.h>
#include <errno.h>
#include <hooks.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

int shell_copy_xattrs(const char *source, const char *copy)
{
    char names[XATTR_SET_MAX], value[XATTR_SET_MAX];
    struct stat status;
    const ssize_t listed = listxattr(source, names, sizeof names);
    if (listed <= 0)
        return listed && errno != ENOTSUP ? -1 : 0;
    if (stat(copy, &status))
        return -1;
    if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))
        return 0;
    if (!(status.st_mode & S_IWUSR) && chmod(copy, status.st_mode | S_IWUSR))
        return -1;
    for (const char *name = names; name < names + listed; name += strlen(name) + 1) {
        const ssize_t bytes = getxattr(source, name, value, sizeof value);
        if (bytes < 0)
            return -1;
        if (setxattr(copy, name, value, (size_t)bytes, 0) &&
            !(errno == ENOTSUP && xattr_is_acl(name))) /* only mounts have ACLs */
            return -1;
    }
    return 0;
}
