/* Takes shared flocks until one is refused, and runs a command meanwhile.
 *
 *   flock_hoard FILE COMMAND
 *
 * The refused call must leave no lock, and closed files must make room again. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define MUST(condition) ((condition) ? (void)0 : err(1, "%s", #condition))

static int open_file(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0644);
    MUST(fd >= 0);
    return fd;
}

int main(int argc, char **argv)
{
    MUST(argc == 3);
    const int first = open_file(argv[1]);
    int refused = first;
    while (flock(refused, LOCK_SH) == 0)
        refused = open_file(argv[1]);
    MUST(errno == ENOLCK && refused > first);
    MUST(system(argv[2]) == 0);
    for (int fd = first; fd < refused; fd++)
        MUST(close(fd) == 0);
    MUST(flock(open_file(argv[1]), LOCK_EX | LOCK_NB) == 0);
    return 0;
}
