/* Unusual flags and arguments of system interfaces: each works or fails with the right errno. */
#include "test.h"

#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <pty.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <termios.h>
#include <time.h>

static void open_flags(void)
{
    struct stat s;
    int fd = open("/bin/sh", O_RDONLY | O_APPEND);
    CHECK(fd >= 0 && close(fd) == 0);
    FAILS(open(".", O_RDONLY | O_CREAT, 0600), EISDIR);
    FAILS(open("/dev/fd/999", O_RDONLY), ENOENT);
    FAILS(stat("/dev/fd/999", &s), ENOENT);
    FAILS(open("/dev/stdout", O_WRONLY | O_CREAT | O_EXCL, 0600), EEXIST);
    FAILS(open("/dev/tty", O_RDONLY | O_DIRECTORY), ENOTDIR);
    CHECK(stat("/dev/tty", &s) == 0 && S_ISCHR(s.st_mode));
    FAILS(symlink("target", "new/"), ENOENT);
    FAILS(mkfifo("new/", 0600), ENOENT);
    FAILS(symlink("target", "./"), EEXIST);
}

static void empty_transfers(void)
{
    int ends[2] = {-1, -1}, pair[2] = {-1, -1};
    char byte = 0;
    CHECK(pipe(ends) == 0 && read(ends[0], &byte, 0) == 0);
    FAILS(write(ends[0], &byte, 0), EBADF);
    FAILS(read(ends[1], &byte, 0), EBADF);
    CHECK(socketpair(AF_UNIX, SOCK_DGRAM, 0, pair) == 0 && read(pair[0], &byte, 0) == 0);
    CHECK(write(pair[1], "x", 1) == 1 && read(pair[0], &byte, 0) == 0 && read(pair[0], &byte, 1) == 1);
    CHECK(close(ends[0]) == 0 && close(ends[1]) == 0 && close(pair[0]) == 0 && close(pair[1]) == 0);
}

static void positions_and_sizes(void)
{
    char text[3] = "";
    struct rlimit before;
    int fd = create("f", "abcdef");
    CHECK(pwritev(fd, (struct iovec[]){{"X", 1}, {"Y", 1}}, 2, 2) == 2 && holds("f", "abXYef"));
    CHECK(preadv(fd, &(struct iovec){text, 2}, 1, 3) == 2 && strcmp(text, "Ye") == 0 && lseek(fd, 0, SEEK_CUR) == 6);
    CHECK(getrlimit(RLIMIT_FSIZE, &before) == 0 && signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    CHECK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){100, before.rlim_max}) == 0);
    bool refused = ftruncate(fd, 101) == -1 && errno == EFBIG;
    CHECK(setrlimit(RLIMIT_FSIZE, &before) == 0 && refused && close(fd) == 0);
}

static int events_of(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLIN | POLLOUT};
    return poll(&p, 1, 0) < 0 ? -1 : p.revents;
}

static void polling_pipes(void)
{
    char byte = 0;
    CHECK(mkfifo("p", 0600) == 0);
    int reader = open("p", O_RDONLY | O_NONBLOCK);
    CHECK(events_of(reader) == 0 && read(reader, &byte, 1) == 0);
    int writer = open("p", O_WRONLY);
    FAILS(read(reader, &byte, 1), EAGAIN);
    CHECK(close(writer) == 0 && events_of(reader) & POLLHUP);
    writer = open("p", O_WRONLY);
    CHECK(close(reader) == 0 && events_of(writer) == (POLLOUT | POLLERR) && close(writer) == 0);
}

static void *poll_briefly(void *fd)
{
    return poll(&(struct pollfd){.fd = *(int *)fd, .events = POLLIN}, 1, 1) == 0 ? fd : NULL;
}

/* More threads than a server has entries for their polls. */
static void polls_that_time_out(void)
{
    enum { ROUNDS = 70, THREADS = 16 };
    int master = -1, slave = -1, quiet = 0;
    CHECK(openpty(&master, &slave, NULL, NULL, NULL) == 0);
    for (int round = 0; round < ROUNDS; round++) {
        pthread_t threads[THREADS];
        int made = 0;
        while (made < THREADS && pthread_create(&threads[made], NULL, poll_briefly, &slave) == 0)
            made++;
        for (void *result = NULL; made > 0;)
            if (pthread_join(threads[--made], &result) == 0 && result)
                quiet++;
    }
    CHECK(quiet == ROUNDS * THREADS && close(master) == 0 && close(slave) == 0);
}

static void large_sets(void)
{
    enum { HIGH = 1000 };
    static fd_set sets[16]; /* room for any count that Linux may look at */
    int fd = create("f", "");
    CHECK(dup2(fd, HIGH) == HIGH && FD_SETSIZE >= 1024);
    FD_SET(HIGH, sets);
    CHECK(select(4096, sets, NULL, NULL, NULL) == 1 && FD_ISSET(HIGH, sets) && close(HIGH) == 0 && close(fd) == 0);
    FAILS(select(HIGH + 1, sets, NULL, NULL, NULL), EBADF);
}

static void terminals(void)
{
    struct stat by_name, by_descriptor;
    int master = -1, slave = -1;
    char name[64] = "";
    CHECK(openpty(&master, &slave, name, NULL, NULL) == 0 && write(slave, "x", 1) == 1 && tcdrain(slave) == 0);
    CHECK(stat(name, &by_name) == 0 && fstat(slave, &by_descriptor) == 0 && by_name.st_ino == by_descriptor.st_ino);
    CHECK(read(slave, name, 0) == 0);
    int reading = open(name, O_RDONLY | O_NOCTTY), file = create("f", "");
    FAILS(write(reading, "x", 1), EBADF);
    FAILS(tcdrain(file), ENOTTY);
    CHECK(close(reading) == 0 && close(file) == 0 && close(slave) == 0 && close(master) == 0);
    FAILS(tcdrain(master), EBADF);
}

static void clocks(void)
{
    struct timespec now, none = {0};
    CHECK(clock_gettime(CLOCK_MONOTONIC_RAW, &now) == 0 && clock_gettime(CLOCK_BOOTTIME, &now) == 0);
    CHECK(clock_gettime(CLOCK_REALTIME_COARSE, &now) == 0 && labs(now.tv_sec - time(NULL)) < 600);
    CHECK(clock_nanosleep(1234, 0, &none, NULL) == EINVAL);
    CHECK(clock_nanosleep(CLOCK_THREAD_CPUTIME_ID, 0, &none, NULL) == EINVAL);
    FAILS(clock_gettime(1234, &now), EINVAL);
}

static void options_and_limits(void)
{
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    CHECK(setsockopt(fd, IPPROTO_IP, IP_TTL, &(int){-1}, sizeof(int)) == 0 && close(fd) == 0);
    CHECK(sysconf(_SC_THREAD_KEYS_MAX) >= 128 && sysconf(_SC_BARRIERS) > 0);
    errno = 0;
    CHECK(sysconf(_SC_TRACE) == -1 && errno == 0);
    FAILS(sysconf(100000), EINVAL);
    FAILS(pathconf(".", 100000), EINVAL);
    CHECK(popen("true", "rw") == NULL && errno == EINVAL); /* NOLINT(cert-env33-c) */
}

/* The shell has to wait for a child of its own, which it could not if it kept SA_NOCLDWAIT. */
static void child_flags_end_at_exec(void)
{
    char *words[] = {"sh", "-c", "(exit 7); echo $?", NULL}, answer[8] = "";
    int ends[2] = {-1, -1};
    CHECK(sigaction(SIGCHLD, &(struct sigaction){.sa_handler = SIG_DFL, .sa_flags = SA_NOCLDWAIT}, NULL) == 0);
    CHECK(pipe(ends) == 0);
    if (fork() == 0) {
        dup2(ends[1], STDOUT_FILENO);
        _exit(execv("/bin/sh", words));
    }
    CHECK(close(ends[1]) == 0 && read(ends[0], answer, sizeof answer - 1) > 0 && strcmp(answer, "7\n") == 0);
    FAILS(wait(NULL), ECHILD);
    CHECK(signal(SIGCHLD, SIG_DFL) != SIG_ERR && close(ends[0]) == 0);
}

const struct test argument_tests[] = {{"open_flags", open_flags},
                                      {"empty_transfers", empty_transfers},
                                      {"positions_and_sizes", positions_and_sizes},
                                      {"polling_pipes", polling_pipes},
                                      {"polls_that_time_out", polls_that_time_out},
                                      {"large_sets", large_sets},
                                      {"terminals", terminals},
                                      {"clocks", clocks},
                                      {"options_and_limits", options_and_limits},
                                      {"child_flags_end_at_exec", child_flags_end_at_exec},
                                      {0}};
