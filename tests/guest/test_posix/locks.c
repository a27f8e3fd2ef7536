/* Record locks between processes. */
#include "test.h"

static int lock(int fd, int command, short type, off_t start, off_t length)
{
    return fcntl(fd, command, &(struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = start, .l_len = length});
}

/* Whether another process finds that this process holds this lock over the byte. */
static bool seen(int fd, off_t byte, short type, off_t start, off_t length)
{
    pid_t holder = getpid(), child = fork();
    if (child != 0)
        return status_of(child) == 0;
    struct flock found = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
    if (fcntl(fd, F_GETLK, &found) || found.l_type != type)
        _exit(1);
    if (type == F_UNLCK)
        _exit(lock(fd, F_SETLK, F_WRLCK, byte, 1) != 0);
    _exit(found.l_start != start || found.l_len != length || found.l_pid != holder ||
          lock(fd, F_SETLK, F_WRLCK, byte, 1) == 0);
}

static void lock_ranges(void)
{
    int fd = create("f", "");
    CHECK(lock(fd, F_SETLK, F_WRLCK, 10, 0) == 0 && seen(fd, 9, F_UNLCK, 0, 0) && seen(fd, 1000, F_WRLCK, 10, 0));
    CHECK(lock(fd, F_SETLK, F_RDLCK, 30, -10) == 0 && seen(fd, 19, F_WRLCK, 10, 10) && seen(fd, 29, F_RDLCK, 20, 10));
    CHECK(lock(fd, F_SETLK, F_WRLCK, 20, 10) == 0 && seen(fd, 25, F_WRLCK, 10, 0));
    CHECK(lock(fd, F_SETLK, F_WRLCK, 9, 1) == 0); /* the first child's lock ended with it */
    FAILS(lock(fd, F_SETLK, F_WRLCK, 5, -6), EINVAL);
    FAILS(lock(fd, F_SETLK, 77, 0, 1), EINVAL);
    CHECK(close(open("f", O_RDONLY)) == 0 && seen(fd, 25, F_UNLCK, 0, 0));
    close(fd);
}

/* Whichever process asks last is refused. When it releases its byte, the other is granted. */
static void lock_deadlock(void)
{
    int fd = create("f", ""), ready[2];
    char byte;
    CHECK(pipe(ready) == 0 && lock(fd, F_SETLK, F_WRLCK, 0, 1) == 0);
    pid_t child = fork();
    if (child == 0)
        _exit(lock(fd, F_SETLK, F_WRLCK, 1, 1) || write(ready[1], "x", 1) != 1 || lock(fd, F_SETLKW, F_WRLCK, 0, 1)
                  ? errno
                  : 0);
    close(ready[1]);
    CHECK(read(ready[0], &byte, 1) == 1);
    int error = lock(fd, F_SETLKW, F_WRLCK, 1, 1) ? errno : 0;
    close(fd);
    close(ready[0]);
    CHECK(error + status_of(child) == EDEADLK);
}

const struct test lock_tests[] = {{"lock_ranges", lock_ranges}, {"lock_deadlock", lock_deadlock}, {0}};
