#include "own_output.h"

#include <abi/net_mounts.h>
#include <fcntl.h>
#include <idl/file.h>
#include <jobs/output_access.h>
#include <jobs/store.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WRITING (O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_NOFOLLOW)

/* An earlier attempt may still run on a node that was paused or cut off. It cannot write to a new file. */
static int replace(int directory, const char *name)
{
    struct output_access access;
    const int old = openat(directory, name, O_WRONLY | O_NOFOLLOW);
    if (old < 0)
        return -1;
    const err_t err = output_access_read(shoal_fd_handle(old), DEADLINE_NEVER, &access);
    close(old);
    if (err || unlinkat(directory, name, 0) != 0)
        return -1;
    const int fd = openat(directory, name, WRITING, access.mode);
    if (fd >= 0)
        (void)output_access_give(shoal_fd_handle(fd), DEADLINE_NEVER, &access); /* some servers refuse any change */
    return fd;
}

static int open_in(int directory, const char *name, bool follows_an_attempt)
{
    struct stat status;
    if (fstat(directory, &status) != 0 || !file_device_is_net(status.st_dev))
        return -1;
    const bool exists = fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0;
    if (exists && (!S_ISREG(status.st_mode) || status.st_nlink > 1))
        return -1;
    if (file_flags(shoal_fd_handle(directory), DEADLINE_NEVER, OPEN_TASK_OUTPUT, OPEN_TASK_OUTPUT, NULL))
        return -1;
    if (exists && follows_an_attempt)
        return replace(directory, name);
    return openat(directory, name, WRITING, 0666);
}

int own_output_open(const char *path, bool follows_an_attempt)
{
    char above[STORE_PATH_MAX];
    const char *slash = strrchr(path, '/');
    if (!slash)
        return -1;
    strlcpy(above, path, (size_t)(slash - path) + 1);
    const int directory = open(above, O_PATH | O_DIRECTORY);
    if (directory < 0)
        return -1;
    const int fd = open_in(directory, slash + 1, follows_an_attempt);
    close(directory);
    return fd;
}
