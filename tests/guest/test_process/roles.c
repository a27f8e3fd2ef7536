/* What this program does when a test or benchmark starts it with --ROLE. */
#include "test.h"

#include <time.h>

static int check_inherited(const char *pid)
{
    struct rlimit limit;
    sigset_t pending;
    CHECK(getpid() == atoi(pid) && umask(0) == 027 && strcmp(getenv("COLOUR"), "blue") == 0);
    CHECK(signal(SIGUSR1, SIG_DFL) == SIG_IGN && signal(SIGUSR2, SIG_DFL) == SIG_DFL);
    CHECK(sigpending(&pending) == 0 && sigismember(&pending, SIGTERM) && alarm(0) > 0);
    CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur == 900);
    FAILS(fcntl(99, F_GETFD), EBADF);
    for (int fd = 100; fd < 700; fd++)
        CHECK((fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY);
    return write(699, "x", 1) != 1;
}

static void touch_megabytes(long count)
{
    for (; count > 0; count--) {
        volatile char *block = sbrk(1 << 20);
        for (int at = 0; at < 1 << 20; at += 4096)
            block[at] = 1;
    }
}

static void touch_six_and_idle(void)
{
    touch_megabytes(6);
    idle();
}

static void spin(void)
{
    for (volatile unsigned n = 0;; n++) {
    }
}

static void tick(void)
{
    setsid();
    while (write(STDOUT_FILENO, "x", 1) == 1)
        usleep(20000);
}

static int await_signal(void)
{
    sigset_t set;
    siginfo_t info;
    sigfillset(&set);
    sigprocmask(SIG_BLOCK, &set, NULL);
    dprintf(STDOUT_FILENO, "pid %d\n", (int)getpid());
    printf("signal %d\n", sigwaitinfo(&set, &info));
    return 0;
}

static void exec_true(void)
{
    execl("/bin/true", "true", (char *)NULL);
    _exit(127);
}

static int time_forks(long count)
{
    struct timespec start, end;
    clock_gettime(CLOCK_MONOTONIC, &start);
    for (long i = 0; i < count; i++)
        CHECK(status_of(in_child(exec_true), 0) == 0);
    clock_gettime(CLOCK_MONOTONIC, &end);
    printf("%ld ns each\n", ((end.tv_sec - start.tv_sec) * 1000000000 + end.tv_nsec - start.tv_nsec) / count);
    return 0;
}

static int run_two(void (*run)(void))
{
    in_child(run);
    in_child(run);
    return status_of(-1, 0) >> 16;
}

/* Eight children read 6 MiB of their parent's, and one copies it. Returns how that one ended. */
static int share_six(void)
{
    volatile char *heap = sbrk(0);
    touch_megabytes(6);
    for (int child = 0; child <= 8; child++) {
        pid_t pid = fork();
        for (int at = 0; !pid && at < 6 << 20; at += 4096)
            CHECK((child < 8 ? heap[at] : heap[at]++) == 1);
        if (!pid)
            raise(SIGSTOP);
        int status = status_of(pid, WUNTRACED);
        if (!WIFSTOPPED(status))
            return child == 8 && waitpid(-1, NULL, WNOHANG) == 0 ? status >> 16 : 1;
    }
    return 0;
}

int act(int argc, char **argv)
{
    const char *role = argv[1];
    if (strcmp(role, "--inherited") == 0)
        return check_inherited(argv[2]);
    if (strcmp(role, "--script two words") == 0)
        return argc == 4 && strcmp(argv[2], "./file") == 0 && strcmp(argv[3], "a b") == 0 ? 42 : 1;
    if (strcmp(role, "--leader") == 0)
        return getpgrp() != getpid() || write(9, "x", 1) != 1;
    if (strcmp(role, "--two-large") == 0)
        return run_two(touch_six_and_idle);
    if (strcmp(role, "--share") == 0)
        return share_six();
    if (strcmp(role, "--two-spinning") == 0)
        return run_two(spin);
    if (strcmp(role, "--two-ticking") == 0)
        return run_two(tick);
    if (strcmp(role, "--store-around") == 0)
        return store_around(argv[2]);
    if (strcmp(role, "--store-and-die") == 0)
        return store_and_die();
    if (strcmp(role, "--store-when-full") == 0)
        return store_when_full(argv[2]);
    if (strcmp(role, "--outlive-names") == 0)
        return outlive_names();
    if (strcmp(role, "--converse") == 0)
        return converse_until(argv[2]);
    if (strcmp(role, "--lines") == 0)
        return read_lines();
    if (strcmp(role, "--await") == 0)
        return await_signal();
    if (strcmp(role, "--kill") == 0)
        return kill(atoi(argv[2]), SIGUSR1) != 0;
    if (strcmp(role, "--forks") == 0)
        return time_forks(atol(argv[2]));
#ifdef __shoal__
    if (strcmp(role, "--leaks") == 0)
        return report_leaks(atol(argv[2]));
#endif
    CHECK(strcmp(role, "--touch") == 0);
    touch_megabytes(atol(argv[2]));
    return 0;
}
