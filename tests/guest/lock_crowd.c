/* Many processes wait for one lock, and each of them gets it.
 *
 *   lock_crowd FILE PROCESSES flock|shared|fcntl
 *
 * Every tenth process is killed while it waits. The others each add one to a counter in the file, unless they share it.
 */
#include <err.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#define MUST(condition) ((condition) ? (void)0 : err(1, "%s", #condition))

static bool uses_ranges, is_shared;

static int lock(int fd, int how)
{
    if (uses_ranges)
        return fcntl(fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK});
    return flock(fd, how);
}

static int counter(int fd)
{
    int value = 0;
    MUST(pread(fd, &value, sizeof value, 0) >= 0);
    return value;
}

static _Noreturn void take_turn(const char *path, int ready)
{
    const int fd = open(path, O_RDWR);
    MUST(write(ready, "", 1) == 1);
    MUST(lock(fd, is_shared ? LOCK_SH : LOCK_EX) == 0);
    const int next = counter(fd) + 1;
    MUST(is_shared || pwrite(fd, &next, sizeof next, 0) == sizeof next);
    MUST(close(fd) == 0);
    _exit(0);
}

int main(int argc, char **argv)
{
    MUST(argc == 4);
    uses_ranges = !strcmp(argv[3], "fcntl");
    is_shared = !strcmp(argv[3], "shared");
    const int count = (int)strtol(argv[2], NULL, 10), fd = open(argv[1], O_RDWR | O_CREAT | O_TRUNC, 0644);
    pid_t *children = calloc((size_t)count, sizeof *children);
    int ready[2], survivors = count, status;
    MUST(children && pipe(ready) == 0 && lock(fd, LOCK_EX) == 0);
    for (int i = 0; i < count; i++) {
        children[i] = fork();
        MUST(children[i] >= 0);
        if (!children[i]) {
            close(fd);
            take_turn(argv[1], ready[1]);
        }
        MUST(read(ready[0], &status, 1) == 1);
    }
    for (int i = 0; i < count; i += 10, survivors--)
        MUST(kill(children[i], SIGKILL) == 0 && waitpid(children[i], &status, 0) > 0 && WIFSIGNALED(status));
    free(children);
    MUST(counter(fd) == 0 && close(fd) == 0);
    for (int i = 0; i < survivors; i++)
        MUST(wait(&status) > 0 && status == 0);
    MUST(counter(open(argv[1], O_RDONLY)) == (is_shared ? 0 : survivors));
    return 0;
}
