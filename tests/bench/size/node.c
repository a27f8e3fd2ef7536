/* size-node: what every task of a full node does at once. It runs in an image with Python and numpy. */
#include "measure.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <spawn.h>
#include <sys/stat.h>

enum { ROUNDS = 500, LARGE_BYTES = 65536, LARGE_PIECES = 32 };

#define IMAGE_FOLDER "/usr/lib/python3/dist-packages/numpy/core"
#define DATA_FOLDER  "/data/project/source"

static char data[LARGE_BYTES];

static void run(char *const words[])
{
    pid_t child;
    int status;
    MUST(!(errno = posix_spawn(&child, words[0], NULL, NULL, words, environ)));
    MUST(waitpid(child, &status, 0) == child && status == 0);
}

static void create(const char *path, int pieces, size_t piece_bytes)
{
    const int file = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    for (int i = 0; i < pieces; i++)
        MUST(write(file, data, piece_bytes) == (ssize_t)piece_bytes);
    MUST(!close(file));
}

static void read_small(const char *path)
{
    struct stat status;
    const int file = open(path, O_RDONLY);
    MUST(!fstat(file, &status) && read(file, data, sizeof(data)) == status.st_size && !close(file));
}

static const char *named(const char *operation, const char *place)
{
    static char name[64];
    snprintf(name, sizeof(name), "%s %s", operation, place);
    return name;
}

/* The first rounds fill the caches. */
#define COUNT_WARM(name, rounds, statement)                                                                            \
    do {                                                                                                               \
        for (long i = 0; i < (rounds); i++)                                                                            \
            statement;                                                                                                 \
        COUNT(name, rounds, statement);                                                                                \
    } while (0)

static void use_files(const char *place, const char *small, const char *missing, const char *large)
{
    struct stat status;
    COUNT_WARM(named("stat", place), ROUNDS, MUST(!stat(small, &status)));
    COUNT_WARM(named("stat of a missing file", place), ROUNDS, MUST(stat(missing, &status) && errno == ENOENT));
    COUNT_WARM(named("open and close", place), ROUNDS, MUST(!close(open(small, O_RDONLY))));
    COUNT_WARM(named("reading a small file", place), ROUNDS, read_small(small));
    const int file = open(large, O_RDONLY);
    COUNT_WARM(named("read of 64 KiB", place), 4 * LARGE_PIECES,
               MUST(pread(file, data, LARGE_BYTES, i % LARGE_PIECES * LARGE_BYTES) == LARGE_BYTES));
    MUST(!close(file));
}

static void use_data(void)
{
    MUST(!mkdir("/data/project", 0700) && !mkdir(DATA_FOLDER, 0700));
    create(DATA_FOLDER "/small", 1, 2 * PAGE);
    create(DATA_FOLDER "/large", LARGE_PIECES, LARGE_BYTES);
    use_files("in /data", DATA_FOLDER "/small", DATA_FOLDER "/missing", DATA_FOLDER "/large");
}

static void write_scratch_file(int pieces, size_t piece_bytes)
{
    create("/tmp/scratch", pieces, piece_bytes);
    MUST(!unlink("/tmp/scratch"));
}

static void read_to_end(const char *path)
{
    const int file = open(path, O_RDONLY);
    for (ssize_t count; (count = read(file, data, LARGE_BYTES));)
        MUST(count > 0);
    MUST(!close(file));
}

static void use_scratch_files(void)
{
    COUNT_WARM("small scratch file", 100, write_scratch_file(1, PAGE));
    COUNT_WARM("scratch file of 8 MiB", 2, write_scratch_file(128, LARGE_BYTES));
    create("/tmp/scratch", 1024, LARGE_BYTES);
    COUNT_WARM("reading a scratch file of 64 MiB", 2, read_to_end("/tmp/scratch"));
}

static void pass_byte(int from, int to)
{
    MUST(write(from, data, 1) == 1 && read(to, data, 1) == 1);
}

static void use_loopback(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(5001), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    MUST(!bind(listener, (void *)&address, sizeof(address)) && !listen(listener, 1));
    const pid_t child = fork();
    const int s = child ? accept(listener, NULL, NULL) : socket(AF_INET, SOCK_STREAM, 0);
    MUST(child || !connect(s, (void *)&address, sizeof(address)));
    MUST(!setsockopt(s, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
    while (!child)
        if (read(s, data, 1) != 1 || write(s, data, 1) != 1)
            _exit(0);
    COUNT_WARM("round trip over loopback", ROUNDS, pass_byte(s, s));
    MUST(!close(s) && !close(listener) && waitpid(child, NULL, 0) == child);
}

int main(void)
{
    COUNT_WARM("Python with numpy", 2, run((char *[]){"/usr/bin/python3", "-c", "import numpy", NULL}));
    COUNT_WARM("starting a process", 20, run((char *[]){"/bin/true", NULL}));
    use_files("in an image", IMAGE_FOLDER "/__init__.py", IMAGE_FOLDER "/missing.py", "/usr/bin/python3");
    use_data();
    use_scratch_files();
    use_loopback();
    puts("THE END");
    return 0;
}
