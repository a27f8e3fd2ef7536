/* flock, record locks and leases. */
#include "probes.h"

#include <sys/file.h>

static int lock(int fd, int command, short type, off_t start, off_t bytes)
{
    return fcntl(fd, command, &(struct flock){.l_type = type, .l_start = start, .l_len = bytes});
}

/* What another process finds. */
static void say_conflict(const char *what, off_t start)
{
    if (!MUST(fork())) {
        struct flock found = {.l_type = F_WRLCK, .l_start = start, .l_len = 1};
        MUST(fcntl(MUST(open("file", O_RDWR)), F_GETLK, &found));
        say(what, "type %d from %ld for %ld, %s", found.l_type, found.l_start, found.l_len,
            found.l_pid == getppid() ? "the holder's pid" : "no pid");
        _exit(0);
    }
    MUST(wait(NULL));
}

static void whole_files(void)
{
    const int fd = new_file("file", 0644), second = MUST(open("file", O_RDWR));
    say_outcome("flock", flock(fd, LOCK_EX));
    say_outcome("flock through a second open file", flock(second, LOCK_SH | LOCK_NB));
    say_outcome("flock through a duplicate", flock(dup(fd), LOCK_EX | LOCK_NB));
    say_outcome("A record lock beside flock", lock(second, F_SETLK, F_WRLCK, 0, 1));
    MUST(lock(second, F_SETLK, F_UNLCK, 0, 0));
    MUST(flock(fd, LOCK_SH));
    say_outcome("Two shared flocks", flock(second, LOCK_SH | LOCK_NB));
    say_outcome("Upgrading one of them", flock(second, LOCK_EX | LOCK_NB));
    new_file("other", 0644);
    say_outcome("An exclusive flock on a file that is open for reading", flock(open("other", O_RDONLY), LOCK_EX));
    new_file("third", 0644);
    say_outcome("A shared flock on a file that is open for writing", flock(open("third", O_WRONLY), LOCK_SH));
    say_outcome("flock on a directory", flock(open(".", O_RDONLY), LOCK_EX));
    say_outcome("A second flock on that directory", flock(open(".", O_RDONLY), LOCK_EX | LOCK_NB));
    MUST(mkfifo("pipe", 0600));
    say_outcome("flock on a named pipe", flock(open("pipe", O_RDWR), LOCK_EX));
}

static void records(void)
{
    const int fd = new_file("file", 0644);
    say_outcome("A record lock", lock(fd, F_SETLK, F_WRLCK, 10, 30));
    say_conflict("F_GETLK", 15);
    MUST(lock(fd, F_SETLK, F_RDLCK, 20, 5));
    say_conflict("F_GETLK in the middle of a split lock", 22);
    say_conflict("F_GETLK at the end of a split lock", 30);
    say_conflict("F_GETLK beside a lock", 40);
    say_outcome("An open file's lock beside the process's", lock(fd, F_OFD_SETLK, F_WRLCK, 10, 1));
    MUST(close(MUST(open("file", O_RDONLY))));
    say_conflict("F_GETLK after closing another descriptor", 15);
    say_outcome("An open file's lock", lock(fd, F_OFD_SETLK, F_WRLCK, 100, 0));
    struct flock found = {.l_type = F_WRLCK, .l_start = 200};
    MUST(fcntl(fd, F_GETLK, &found));
    say_number("The start of that lock for F_GETLK", found.l_start);
    if (found.l_pid == getpid())
        say("The pid that F_GETLK gives for an open file's lock", "the holder's");
    else
        say("The pid that F_GETLK gives for an open file's lock", "%d", found.l_pid);
    say_outcome("A write lock on a file that is open for reading",
                lock(open("file", O_RDONLY), F_SETLK, F_WRLCK, 0, 1));
    say_outcome("A lease", fcntl(fd, F_SETLEASE, F_WRLCK));
}

probe *const lock_probes[] = {whole_files, records, NULL};
