/* For `cp`, which writes into an existing target. */
#include <errno.h>
#include <fcntl.h>
#include <hooks.h>
#include <sys/stat.h>
#include <unistd.h>

/* The classes that may read the target, but not the source. */
static mode_t unwanted_readers(const struct stat *target, const struct stat *source)
{
    if (!S_ISREG(target->st_mode) || !S_ISREG(source->st_mode) || source->st_mode & S_IROTH)
        return 0;
    if (target->st_gid == source->st_gid && source->st_mode & S_IRGRP)
        return target->st_mode & S_IROTH;
    const bool is_foreign = target->st_uid != source->st_uid && target->st_uid != geteuid();
    return target->st_mode & (S_IROTH | S_IRGRP | (is_foreign ? S_IRUSR : 0));
}

/* `cp -p` sets the mode only after the copy, so the target of a private source is closed to others first. */
int shell_open_target(const char *path, unsigned mode, const struct stat *preserved)
{
    struct stat target;
    if (stat(path, &target) != 0) /* a link to nothing */
        return -1;
    const mode_t excess = preserved ? unwanted_readers(&target, preserved) : 0;
    if (excess && geteuid() != 0 && geteuid() != target.st_uid) {
        errno = EPERM;
        return -1;
    }
    /* With O_CREAT, a task that shares /tmp gets a file of its own, as with `>`. */
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, mode);
    if (fd < 0 || !excess || fchmod(fd, target.st_mode & ACCESSPERMS & ~excess) == 0)
        return fd;
    const int error = errno;
    close(fd);
    errno = error;
    return -1;
}
