/* Running a test, and its whole-file operations. */
#include "machine.h"

#include "sim.h"

#include <os/syscall.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

bool any_failed;
handle_t data;
uint32_t user;
static void (*running_test)(void);

void fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    exit(1);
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
    server_start();
    act_as(OWNER_ADMIN);
    running_test();
    _exit(0);
}

void machine_boot(const char *name, void (*test)(void))
{
    int status;
    printf("run %s\n", name);
    fflush(stdout);
    running_test = test;
    const pid_t child = fork();
    if (!child)
        run_tasks(1, run_test);
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    if (status)
        printf("FAILED %s\n", name);
    any_failed |= status != 0;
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
