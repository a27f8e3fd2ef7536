/* test_posix [DIRECTORY [TEST...]] */
#include "test.h"

#include <ftw.h>
#include <sys/wait.h>

static int checks, failures;

void check(bool good, const char *text, const char *file, int line)
{
    checks++;
    if (!good)
        failures++;
    if (!good)
        fprintf(stderr, "%s:%d: failed: %s (errno: %s)\n", file, line, text, strerror(errno));
}

int create(const char *path, const char *text)
{
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0666);
    CHECK(write(fd, text, strlen(text)) == (ssize_t)strlen(text));
    return fd;
}

bool holds(const char *path, const char *text)
{
    char bytes[100] = "";
    int fd = open(path, O_RDONLY);
    return read(fd, bytes, sizeof bytes - 1) >= 0 && close(fd) == 0 && strcmp(bytes, text) == 0;
}

int status_of(pid_t child)
{
    int status;
    return waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *position)
{
    return remove(path);
}

static void run(const struct test *test)
{
    char directory[] = "posixXXXXXX";
    if (!mkdtemp(directory) || chdir(directory)) {
        perror("test_posix: working directory");
        exit(2);
    }
    test->run();
    CHECK(chdir("..") == 0 && nftw(directory, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

static bool selected(const char *name, int argc, char **argv)
{
    for (int i = 2; i < argc; i++)
        if (strcmp(argv[i], name) == 0)
            return true;
    return argc <= 2;
}

int main(int argc, char **argv)
{
    const struct test *groups[] = {file_tests,     stream_tests,  lock_tests,    text_tests,
                                   argument_tests, library_tests, runtime_tests, thread_tests,
                                   stdio_tests,    path_tests,    NULL};
    umask(022);
    CHECK(chdir(argc > 1 ? argv[1] : "/tmp") == 0);
    for (const struct test **group = groups; *group; group++)
        for (const struct test *test = *group; test->name; test++)
            if (selected(test->name, argc, argv))
                run(test);
    printf("test_posix: %d passed, %d failed\n", checks - failures, failures);
    return failures != 0;
}
