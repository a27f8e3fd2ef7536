/* tracing-checks [TEST] runs tests. `--hold` prints its pid and waits. `--try PID` prints the routes that reach it.
 * `--await FILE` prints its pid, and removes the file once it exists. `--stop PID` keeps a process stopped.
 * `--kill-debuggers` prints the stages at which the end of a debugger changes its program's result. */
#include "tracing_checks.h"

#include <stdarg.h>
#include <stddef.h>
#include <sys/user.h>

#define HANG_S 120

static long held = 42; /* the program is linked at a fixed address */

void failed(const char *text, const char *file, int line)
{
    printf("%s:%d: %s (errno %d)\n", file, line, text, errno);
    _exit(1);
}

pid_t start(void (*prepare)(void), void (*body)(void))
{
    int ready[2];
    CHECK(pipe(ready) == 0);
    const pid_t pid = fork();
    if (pid == 0 && prepare)
        prepare();
    close(ready[1]);
    CHECK(pid == 0 || read(ready[0], &(char){0}, 1) == 0);
    close(ready[0]);
    if (pid)
        return pid;
    while (!body)
        pause();
    body();
    _exit(0);
}

int status_of(pid_t id)
{
    int status;
    CHECK(waitpid(id, &status, __WALL) == id);
    return status;
}

int open_proc(pid_t id, const char *name, int flags)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/%s", id, name);
    return open(path, flags);
}

bool status_has(pid_t id, const char *format, ...)
{
    char text[4096] = "", wanted[64];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(wanted, sizeof wanted, format, arguments);
    va_end(arguments);
    const int fd = open_proc(id, "status", O_RDONLY);
    CHECK(fd >= 0 && read(fd, text, sizeof text - 1) > 0 && close(fd) == 0);
    return strstr(text, wanted);
}

ssize_t read_from(pid_t pid, const volatile void *address, void *to, size_t bytes)
{
    return process_vm_readv(pid, &(struct iovec){to, bytes}, 1, &(struct iovec){(void *)address, bytes}, 1, 0);
}

ssize_t write_to(pid_t pid, const volatile void *address, const void *from, size_t bytes)
{
    return process_vm_writev(pid, &(struct iovec){(void *)from, bytes}, 1, &(struct iovec){(void *)address, bytes}, 1,
                             0);
}

void drop_ids(void)
{
    CHECK(getuid() || (setgid(NOBODY) == 0 && setuid(NOBODY) == 0 && prctl(PR_SET_DUMPABLE, 1) == 0));
}

static void report(const char *route, long outcome, int refusal)
{
    CHECK(outcome >= 0 || errno == refusal);
    if (outcome >= 0)
        puts(route);
}

static int try_routes(pid_t pid)
{
    report("readv", read_from(pid, &held, &(long){0}, sizeof held), EPERM);
    report("writev", write_to(pid, &held, &held, sizeof held), EPERM);
    report("mem", open_proc(pid, "mem", O_RDONLY), EACCES);
    report("auxv", open_proc(pid, "auxv", O_RDONLY), EACCES);
    const long attached = ptrace(PTRACE_ATTACH, pid, 0, 0);
    report("attach", attached, EPERM);
    CHECK(attached || WIFSTOPPED(status_of(pid)));
    report("poke", ptrace(PTRACE_POKEDATA, pid, &held, held), ESRCH);
    report("watch", ptrace(PTRACE_POKEUSER, pid, offsetof(struct user, u_debugreg), &held), ESRCH);
    report("detach", ptrace(PTRACE_DETACH, pid, 0, 0), ESRCH);
    report("seize", ptrace(PTRACE_SEIZE, pid, 0, 0), EPERM);
    return 0;
}

static int keep_stopped(pid_t pid)
{
    CHECK(ptrace(PTRACE_ATTACH, pid, 0, 0) == 0 && WIFSTOPPED(status_of(pid)) && tgkill(pid, pid, SIGSTOP) == 0);
    puts("stopped");
    return pause();
}

/* Linux checks only when a trace begins or a file is opened. */
static int lose_rights(void)
{
    const pid_t pid = start(NULL, NULL);
    const int memory = open_proc(pid, "mem", O_RDONLY);
    CHECK(memory >= 0 && ptrace(PTRACE_ATTACH, pid, 0, 0) == 0 && WIFSTOPPED(status_of(pid)) && seteuid(NOBODY) == 0);
    FAILS(pread(memory, &(char){0}, 1, (off_t)&held), EPERM);
    FAILS(ptrace(PTRACE_PEEKUSER, pid, 0, 0), EPERM);
    CHECK(seteuid(0) == 0 && kill(pid, SIGTERM) == 0 && status_of(pid) == SIGTERM);
    return 0;
}

static int await_file(const char *path)
{
    printf("%d\n", getpid());
    while (access(path, F_OK))
        CHECK(usleep(20000) == 0);
    return unlink(path);
}

static bool passes(const struct test *test)
{
    const pid_t pid = fork();
    if (pid == 0) {
        setpgid(0, 0);
        alarm(HANG_S);
        test->run();
        _exit(0);
    }
    const int status = status_of(pid);
    kill(-pid, SIGKILL);
    if (status)
        printf("%s failed with status %#x\n", test->name, status);
    return !status;
}

int main(int argc, char **argv)
{
    const struct test *const tables[] = {memory_tests, maps_tests, ptrace_tests, watch_tests};
    int count = 0, failures = 0;
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc == 2 && strcmp(argv[1], "--exit") == 0)
        return 7;
    if (argc == 3 && strcmp(argv[1], "--try") == 0)
        return try_routes(atoi(argv[2]));
    if (argc == 3 && strcmp(argv[1], "--stop") == 0)
        return keep_stopped(atoi(argv[2]));
    if (argc == 3 && strcmp(argv[1], "--await") == 0)
        return await_file(argv[2]);
    if (argc == 2 && strcmp(argv[1], "--kill-debuggers") == 0)
        return kill_debuggers();
    if (argc == 2 && strcmp(argv[1], "--lose-rights") == 0)
        return lose_rights();
    if (argc >= 2 && strcmp(argv[1], "--hold") == 0) {
        prctl(PR_SET_DUMPABLE, argc == 2);
        printf("%d\n", getpid());
        return pause();
    }
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++)
        for (const struct test *test = tables[i]; test->name; test++)
            if (argc == 1 || strcmp(argv[1], test->name) == 0) {
                count++;
                if (!passes(test))
                    failures++;
            }
    printf("%d tests, %d failed\n", count, failures);
    return failures != 0;
}
