/* fork, exec, posix_spawn, wait and limits. */
#include "test.h"

#include <spawn.h>

static int ends[2];

static void fork_copies_small_and_large_memory(void)
{
    enum { BYTES = 2 << 20 };
    static volatile int global = 1;
    volatile char *heap = memset(malloc(BYTES), 'a', BYTES);
    pid_t parent = getpid(), pid = fork();
    char own = pid ? 'p' : 'c';
    CHECK(global++ == 1 && (pid ? getpid() : getppid()) == parent);
    for (int at = 0; at < BYTES; at += 4096) {
        CHECK(heap[at] == 'a');
        heap[at] = own;
    }
    CHECK(!pid || status_of(pid, 0) == 0);
    for (int at = 0; at < BYTES; at += 4096)
        CHECK(heap[at] == own);
    FAILS(wait(NULL), ECHILD);
}

static void *exec_with_state(void *unused)
{
    char pid[16];
    snprintf(pid, sizeof pid, "%d", (int)getpid());
    for (int fd = 99; fd < 700; fd++)
        CHECK(dup3(ends[1], fd, fd == 99 ? O_CLOEXEC : 0) == fd);
    umask(027);
    signal(SIGUSR1, SIG_IGN);
    count_signal(SIGUSR2, 0);
    alarm(1000);
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){900, 900}) == 0 && kill(getpid(), SIGTERM) == 0);
    execle(self, "x", "--inherited", pid, (char *)NULL, (char *[]){"COLOUR=blue", NULL});
    abort();
}

static void exec_from_second_thread(void)
{
    pthread_t thread;
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigprocmask(SIG_BLOCK, &set, NULL);
    CHECK(pthread_create(&thread, NULL, exec_with_state, NULL) == 0);
    idle();
}

static void exec_keeps_pid_descriptors_and_signals(void)
{
    char bytes[2];
    CHECK(pipe(ends) == 0 && status_of(in_child(exec_from_second_thread), 0) == 0 && close(ends[1]) == 0);
    CHECK(read(ends[0], bytes, 2) == 1);
    CHECK(read(ends[0], bytes, 2) == 0);
}

static void exec_reports_errors(void)
{
    static char huge[200000];
    char *argv[] = {"x", NULL};
    FAILS(execv("/no/such", argv), ENOENT);
    FAILS(execv("/tmp", argv), EACCES);
    write_file("file", "text\n", 0644);
    FAILS(execv("file", argv), EACCES);
    write_file("file", "text\n", 0755);
    FAILS(execv("file", argv), ENOEXEC);
    write_file("file", "#!./file\n", 0755);
    FAILS(execv("file", argv), ELOOP);
    argv[0] = memset(huge, 'x', sizeof huge - 1);
    FAILS(execv(self, argv), E2BIG);
}

static void exec_script(void)
{
    execl("./file", "ignored", "a b", (char *)NULL);
}

static void scripts_name_their_interpreter(void)
{
    char text[512];
    snprintf(text, sizeof text, "#! %s --script two words \nrest\n", self);
    write_file("file", text, 0755);
    CHECK(status_of(in_child(exec_script), 0) == 42 << 8);
#ifdef __shoal__
    write_file("file", "\xef\xbb\xbf#!/usr/bin/test_process --script two words\r\nrest\r\n", 0755);
    CHECK(status_of(in_child(exec_script), 0) == 42 << 8);
#endif
}

static void spawn_applies_actions_and_attributes(void)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    struct stat status;
    pid_t pid;
    CHECK(posix_spawn_file_actions_init(&actions) == 0 && posix_spawnattr_init(&attributes) == 0);
    CHECK(posix_spawn_file_actions_addclose(&actions, -1) == EBADF);
    posix_spawn_file_actions_addopen(&actions, 30, "file", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    posix_spawn_file_actions_adddup2(&actions, 30, 9);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    CHECK(posix_spawn(&pid, self, &actions, &attributes, (char *[]){"x", "--leader", NULL}, environ) == 0);
    CHECK(status_of(-pid, 0) == 0 && stat("file", &status) == 0 && status.st_size == 1);
    CHECK(posix_spawn(&pid, "/no/such", NULL, NULL, (char *[]){"x", NULL}, environ) == ENOENT);
    FAILS(wait(NULL), ECHILD);
}

static void wait_sees_stops_and_groups(void)
{
    siginfo_t info;
    pid_t first = in_child(idle), second = in_child(idle);
    CHECK(setpgid(first, 0) == 0 && setpgid(second, first) == 0 && getpgid(second) == first);
    CHECK(waitpid(-1, NULL, WNOHANG) == 0 && kill(first, SIGSTOP) == 0);
    CHECK(status_of(first, WUNTRACED) == (SIGSTOP << 8 | 0x7f));
    CHECK(kill(first, SIGCONT) == 0 && status_of(first, WCONTINUED) == 0xffff);
    CHECK(killpg(first, SIGTERM) == 0 && waitid(P_PID, (id_t)second, &info, WEXITED | WNOWAIT) == 0);
    CHECK(info.si_pid == second && info.si_code == CLD_KILLED && info.si_status == SIGTERM);
    CHECK(status_of(-first, 0) == SIGTERM && status_of(-first, 0) == SIGTERM);
    FAILS(kill(first, 0), ESRCH);
    CHECK(setsid() == getpid() && getsid(0) == getpid());
    FAILS(setsid(), EPERM);
    signal(SIGCHLD, SIG_IGN);
    kill(in_child(idle), SIGKILL);
    FAILS(wait(NULL), ECHILD);
}

static void limits_are_enforced(void)
{
    int fd = open("file", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)fd + 1, 100}) == 0);
    FAILS(dup(fd), EMFILE);
    count_signal(SIGXCPU, 0);
    CHECK(setrlimit(RLIMIT_CPU, &(struct rlimit){1, 100}) == 0);
    while (!seen[SIGXCPU]) {
    }
    CHECK(setrlimit(RLIMIT_AS, &(struct rlimit){16 << 20, 16 << 20}) == 0);
    FAILS(mmap(NULL, 20 << 20, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), ENOMEM);
    count_signal(SIGXFSZ, 0);
    CHECK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){3, 3}) == 0 && write(fd, "hello", 5) == 3);
    FAILS(write(fd, "lo", 2), EFBIG);
    CHECK(seen[SIGXFSZ] == 1);
}

const struct test_case process_cases[] = {
    CASE(fork_copies_small_and_large_memory),
    CASE(exec_keeps_pid_descriptors_and_signals),
    CASE(exec_reports_errors),
    CASE(scripts_name_their_interpreter),
    CASE(spawn_applies_actions_and_attributes),
    CASE(wait_sees_stops_and_groups),
    CASE(limits_are_enforced),
    {0},
};
