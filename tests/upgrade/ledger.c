/* ledger INPUT PREFIX: appends INPUT to PREFIX.copy in three parts, through descriptors that stay open. It waits for
 * the file PREFIX.2 before the second part and for PREFIX.3 before the third, and creates PREFIX.made with the second.
 * Its first and last line have the time of its start, which shows whether it has continued or started again. */
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define PART_BYTES 5000

static const char *path_of(const char *prefix, const char *suffix)
{
    static char path[200];
    snprintf(path, sizeof path, "%s.%s", prefix, suffix);
    return path;
}

static void await_file(const char *path)
{
    while (access(path, F_OK) != 0)
        usleep(500000);
}

static void copy_part(int input, int output)
{
    static char part[PART_BYTES];
    const ssize_t count = read(input, part, sizeof part);
    assert(count == PART_BYTES);
    const ssize_t written = write(output, part, sizeof part);
    assert(written == PART_BYTES);
    const int synced = fsync(output);
    assert(synced == 0);
}

static void create(const char *path)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL, 0644);
    const ssize_t written = write(fd, "made\n", 5);
    const int closed = close(fd);
    assert(written == 5 && closed == 0);
}

int main(int argc, char **argv)
{
    assert(argc == 3);
    const long long began = time(NULL);
    const int input = open(argv[1], O_RDONLY);
    const int output = open(path_of(argv[2], "copy"), O_WRONLY | O_CREAT | O_APPEND, 0644);
    setvbuf(stdout, NULL, _IOLBF, 0);
    copy_part(input, output);
    printf("began at %lld\n", began);

    await_file(path_of(argv[2], "2"));
    copy_part(input, output);
    create(path_of(argv[2], "made"));
    puts("second part");

    await_file(path_of(argv[2], "3"));
    copy_part(input, output);
    printf("began at %lld\n", began);
    return 0;
}
