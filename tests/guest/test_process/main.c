/* Runs all cases, or those that match a pattern. */
#include "test.h"

#include <fnmatch.h>

char *self = "/bin/test_process";
volatile sig_atomic_t seen[NSIG];
static int report;

void check_failed(const char *what, const char *file, int line)
{
    dprintf(report ? report : STDOUT_FILENO, "  %s:%d: %s (errno %d)\n", file, line, what, errno);
    _exit(1);
}

static void count(int number)
{
    seen[number]++;
}

void count_signal(int number, int flags)
{
    struct sigaction action = {.sa_handler = count, .sa_flags = flags};
    CHECK(sigaction(number, &action, NULL) == 0);
}

pid_t in_child(void (*run)(void))
{
    pid_t pid = fork();
    CHECK(pid >= 0);
    if (pid)
        return pid;
    run();
    _exit(0);
}

int status_of(pid_t pid, int options)
{
    int status;
    while (waitpid(pid, &status, options) < 0)
        CHECK(errno == EINTR);
    return status;
}

void idle(void)
{
    for (;;)
        pause();
}

void write_file(const char *path, const char *text, mode_t mode)
{
    unlink(path);
    int fd = open(path, O_WRONLY | O_CREAT, mode);
    CHECK(write(fd, text, strlen(text)) == (ssize_t)strlen(text) && close(fd) == 0);
}

int main(int argc, char **argv)
{
    static const struct test_case *const groups[] = {
        process_cases,     signal_cases,         terminal_cases,    memory_cases, thread_cases,
        mapping_cases,     large_cases,          readiness_cases,   race_cases,   busy_pipe_cases,
        busy_socket_cases, busy_event_cases,     direct_read_cases,
#ifdef __shoal__
        tree_cases,        fragmented_tmp_cases,
#endif
    };
    char scratch[] = "/tmp/process-XXXXXX";
    int passed = 0, failed = 0;
    if (argc > 1 && argv[1][0] == '-')
        return act(argc, argv);
    if (argv[0][0] == '/')
        self = argv[0];
    for (int number = 1; number < NSIG; number++)
        signal(number, SIG_DFL);
    report = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 20);
    CHECK(mkdtemp(scratch) && chdir(scratch) == 0);
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++) {
        for (const struct test_case *c = groups[i]; c->name; c++) {
            if (argc > 1 && fnmatch(argv[1], c->name, 0) != 0)
                continue;
            int status = status_of(in_child(c->run), 0);
            dprintf(report, status ? "FAILED %s: status %#x\n" : "ok %s\n", c->name, status);
            if (status == 0)
                passed++;
            if (status != 0)
                failed++;
        }
    }
    unlink("file");
    rmdir(scratch);
    printf("test_process: %d passed, %d failed\n", passed, failed);
    return failed || !passed;
}
