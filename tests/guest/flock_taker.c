/* Takes a flock, and makes no further call on its file. Its command does not get the descriptor.
 *
 *   flock_taker shared|exclusive FILE COMMAND */
#include <err.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

int main(int argc, char **argv)
{
    if (argc != 4)
        errx(2, "usage: flock_taker shared|exclusive FILE COMMAND");
    const int fd = open(argv[2], O_RDONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0 || flock(fd, strcmp(argv[1], "shared") == 0 ? LOCK_SH : LOCK_EX) != 0)
        err(1, "%s", argv[2]);
    return system(argv[3]) == 0 ? 0 : 1;
}
