/* Measures how everyday operations scale when all CPUs of a machine do them at once.
 *
 * It uses only POSIX, so that the same file measures Linux on that machine: cc -O2 nodebench.c -o nodebench */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define USAGE "usage: nodebench [-n TASKS] [-s SECONDS] DIRECTORY [COMMAND...]\n"

enum { SMALL_BYTES = 8192, PIECE_BYTES = 65536, LARGE_PIECES = 32, OUTPUT_PIECES = 64, OUTPUT_PIECE_BYTES = 4096 };
enum { TASKS_MAX = 4096, SECONDS_MAX = 3600, NAME_BYTES = 32 };

struct operation {
    const char *name;
    bool (*run)(void); /* false: errno has the cause, or is 0 if a command has failed */
};

static char folder[PATH_MAX - NAME_BYTES], small[PATH_MAX], large[PATH_MAX], missing[PATH_MAX];
static char output[PATH_MAX]; /* of this task */
static char data[PIECE_BYTES];
static char **command;
static double seconds = 2;

static double now_s(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* ---- the operations ---- */

/* Keeps errno if the file's use has failed. */
static bool close_after(int fd, bool is_good)
{
    const int error = errno;
    if (fd >= 0 && close(fd) != 0)
        return false;
    errno = error;
    return is_good;
}

static bool write_file(const char *path, int pieces, size_t piece_bytes)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    bool is_good = fd >= 0;
    for (int i = 0; is_good && i < pieces; i++) {
        errno = ENOSPC; /* which a short count means */
        is_good = write(fd, data, piece_bytes) == (ssize_t)piece_bytes;
    }
    return close_after(fd, is_good);
}

static bool stat_file(void)
{
    struct stat status;
    return stat(small, &status) == 0;
}

static bool stat_missing(void)
{
    struct stat status;
    errno = EEXIST;
    return stat(missing, &status) != 0 && errno == ENOENT;
}

static bool read_small(void)
{
    struct stat status;
    const int fd = open(small, O_RDONLY);
    return close_after(fd, fd >= 0 && fstat(fd, &status) == 0 && read(fd, data, sizeof data) == SMALL_BYTES);
}

static bool read_piece(void)
{
    static int fd = -1;
    static off_t piece;
    if (fd < 0)
        fd = open(large, O_RDONLY);
    return fd >= 0 && pread(fd, data, PIECE_BYTES, piece++ % LARGE_PIECES * PIECE_BYTES) == PIECE_BYTES;
}

static bool write_output(void)
{
    return write_file(output, OUTPUT_PIECES, OUTPUT_PIECE_BYTES);
}

static bool run_command(void)
{
    pid_t child;
    int status;
    errno = posix_spawnp(&child, command[0], NULL, NULL, command, environ);
    if (errno || waitpid(child, &status, 0) != child)
        return false;
    errno = 0;
    return status == 0;
}

/* ---- measuring ---- */

static void name_output(long task)
{
    snprintf(output, sizeof output, "%s/output-%ld", folder, task);
}

static void report_failure(const char *what)
{
    fprintf(stderr, "nodebench: %s: %s\n", what, errno ? strerror(errno) : "the command has failed");
}

/* Begins when `start` is closed, and sends its rate. */
static _Noreturn void run_task(const struct operation *operation, long task, int start, int results)
{
    char number[NAME_BYTES];
    long rounds = 0;
    name_output(task);
    snprintf(number, sizeof number, "%ld", task);
    if (setenv("NODEBENCH_TASK", number, 1) != 0 || read(start, number, 1) != 0)
        _exit(1);
    const double began = now_s();
    double elapsed = 0;
    for (long batch = 1; elapsed < seconds;) {
        for (const long end = rounds + batch; rounds < end; rounds++) {
            if (!operation->run()) {
                report_failure(operation->name);
                _exit(1);
            }
        }
        elapsed = now_s() - began;
        if (elapsed < seconds / 100) /* so that reading the clock does not count */
            batch *= 2;
    }
    const double rate = (double)rounds / elapsed;
    _exit(write(results, &rate, sizeof rate) != sizeof rate);
}

/* Operations per second of all tasks together. Negative after a failure, which has been reported. */
static double measure(const struct operation *operation, long tasks)
{
    int start[2], results[2];
    long started = 0, finished = 0;
    double sum = 0, rate;
    if (pipe2(start, O_CLOEXEC) != 0 || pipe2(results, O_CLOEXEC) != 0) {
        report_failure("pipe");
        return -1;
    }
    for (; started < tasks; started++) {
        const pid_t child = fork();
        if (child < 0) {
            report_failure("fork");
            break;
        }
        if (!child) {
            close(start[1]);
            run_task(operation, started, start[0], results[1]);
        }
    }
    close(start[0]);
    close(start[1]);
    close(results[1]);
    for (; read(results[0], &rate, sizeof rate) == sizeof rate; finished++)
        sum += rate;
    close(results[0]);
    for (int status; wait(&status) > 0;)
        if (WIFSIGNALED(status))
            fprintf(stderr, "nodebench: %s: signal %d ended a task\n", operation->name, WTERMSIG(status));
    return finished == tasks ? sum : -1;
}

/* The first run fills the caches. */
static bool report(const struct operation *operation, long tasks)
{
    if (measure(operation, 1) < 0)
        return false;
    const double alone = measure(operation, 1);
    if (alone < 0)
        return false;
    const double together = measure(operation, tasks);
    if (together < 0)
        return false;
    printf("%-24s %14.1f %14.1f %9.1f\n", operation->name, alone, together, together / alone);
    return fflush(stdout) == 0;
}

/* ---- the command line ---- */

static bool prepare(const char *directory)
{
    char absolute[PATH_MAX];
    if (!realpath(directory, absolute))
        return false;
    errno = ENAMETOOLONG;
    if ((size_t)snprintf(folder, sizeof folder, "%s/nodebench-XXXXXX", absolute) >= sizeof folder || !mkdtemp(folder))
        return false;
    snprintf(small, sizeof small, "%s/small", folder);
    snprintf(large, sizeof large, "%s/large", folder);
    snprintf(missing, sizeof missing, "%s/missing", folder);
    return write_file(small, 1, SMALL_BYTES) && write_file(large, LARGE_PIECES, PIECE_BYTES);
}

static void clean_up(long tasks)
{
    if (!small[0])
        return;
    for (long task = 0; task < tasks; task++) {
        name_output(task);
        unlink(output);
    }
    unlink(small);
    unlink(large);
    rmdir(folder);
}

static double number_of(int option, double least, double most)
{
    char *end;
    const double number = strtod(optarg, &end);
    if (!*end && number >= least && number <= most)
        return number;
    fprintf(stderr, "nodebench: -%c takes a number from %g to %g\n", option, least, most);
    exit(2);
}

int main(int argc, char **argv)
{
    static const struct operation built_in[] = {{"stat", stat_file},
                                                {"stat of a missing file", stat_missing},
                                                {"reading a small file", read_small},
                                                {"read of 64 KiB", read_piece},
                                                {"writing 256 KiB", write_output},
                                                {"starting a process", run_command}};
    long tasks = sysconf(_SC_NPROCESSORS_ONLN);
    int option = getopt(argc, argv, "+n:s:");
    for (; option == 'n' || option == 's'; option = getopt(argc, argv, "+n:s:")) {
        if (option == 'n')
            tasks = (long)number_of(option, 1, TASKS_MAX);
        else
            seconds = number_of(option, 0.01, SECONDS_MAX);
    }
    if (option != -1 || optind == argc) {
        fputs(USAGE, stderr);
        return 2;
    }
    bool is_good = prepare(argv[optind]);
    if (is_good)
        printf("%-24s %14s %8ld tasks %9s\n", "per second", "1 task", tasks, "speed-up");
    else
        report_failure(argv[optind]);
    fflush(stdout);
    if (optind + 1 < argc) {
        command = argv + optind + 1;
        is_good = is_good && report(&(struct operation){command[0], run_command}, tasks);
    } else {
        command = (char *[]){"true", NULL};
        for (size_t i = 0; is_good && i < sizeof built_in / sizeof *built_in; i++)
            is_good = report(&built_in[i], tasks);
    }
    clean_up(tasks);
    return !is_good;
}
