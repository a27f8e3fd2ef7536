/* Tells flock whether its lock has lasted. After a restart of the file's server, every call gives EIO. Once the lock
 * has passed to another holder, a read gives EPERM. Locking again would be no test, since the command may have
 * unlocked. */
#include <errno.h>
#include <hooks.h>
#include <sys/stat.h>
#include <unistd.h>

int shell_check_lock(int fd)
{
    struct stat status;
    char byte;
    if (fstat(fd, &status) == 0 && (!S_ISREG(status.st_mode) || pread(fd, &byte, 1, status.st_size) >= 0))
        return 0;
    return errno == EIO || errno == EPERM ? -1 : 0;
}
