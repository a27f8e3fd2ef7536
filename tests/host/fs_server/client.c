/* Running a test, and its whole-file operations. */
#include "machine.h"

#include "sim.h"

#include <os/syscall.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#define NOT_CORRECT 129 /* as tools/check/mutants.py expects */

bool any_failed;
handle_t data;
uint32_t user;
void (*after_check)(void), (*before_serving)(void);
static void (*running_test)(void);
static uint64_t running_seed;

void fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "seed %lu at %.3f s: ", running_seed, (double)host_now() / NS_PER_S);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    fflush(stdout);
    _exit(NOT_CORRECT);
}

void expect_error(err_t actual, err_t expected, const char *file, int line)
{
    if (actual != expected)
        fail("%s:%d: error %u instead of %u", file, line, actual, expected);
}

/* Like the simulator, it leaves without a check for leaks. */
static void run_test(struct fs *unused)
{
    start_cluster(3, 16u << 20, false);
    OK(make_directory(on(2), "/.jobs"));
    OK(make_directory(on(2), "/.jobs/checkpoints"));
    server_start(1);
    act_as(OWNER_ADMIN);
    running_test();
    fflush(stdout);
    _exit(0);
}

bool machine_boot(const char *name, void (*test)(void), uint64_t seed)
{
    int status;
    fflush(stdout);
    running_test = test;
    running_seed = seed;
    const pid_t child = fork();
    if (!child)
        run_tasks(seed, run_test);
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    if (status)
        printf("FAILED seed %lu: %s (status %d)%s; replay with --seed %lu --trace\n", seed, name, WEXITSTATUS(status),
               WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "", seed);
    any_failed |= status != 0;
    return status == 0;
}

void act_as(uint32_t id)
{
    user = id;
    data = server_endpoint(id);
}

handle_t open_file(const char *path, uint32_t flags)
{
    handle_t file;
    OK(names_open(data, NEVER, flags, 0644, path, &file, NULL, NULL));
    return file;
}

void write_text(handle_t file, uint64_t offset, const char *text)
{
    OK(file_write(file, NEVER, offset, text, (uint32_t)strlen(text), NULL));
}

err_t put(const char *path, uint32_t flags, const char *text)
{
    handle_t file;
    TRY(names_open(data, NEVER, OPEN_WRITE | flags, 0644, path, &file, NULL, NULL));
    err_t err = file_write(file, NEVER, FILE_OFFSET_OWN, text, (uint32_t)strlen(text), NULL);
    if (!err)
        err = file_sync(file, NEVER);
    os_handle_close(file);
    return err;
}

void check_text(const char *path, const char *text)
{
    struct file_attributes attributes;
    path += strlen("/data");
    if (text)
        expect_file(on(2), path, (struct slice){text, strlen(text)});
    else
        EXPECT_ERROR(path_describe(on(2), path, &attributes), E_NO_ENTRY);
}
