/* What every task of a full node does at once. It runs in an image with Python and numpy.
 *   size-node             in the image, /data and scratch space
 *   size-node /net/NAME   in that mount
 *   size-node build       in an image with gcc and make instead */
#include "measure.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <spawn.h>
#include <sys/stat.h>

enum { ROUNDS = 500, LARGE_BYTES = 65536, LARGE_PIECES = 32, WRITERS = 128, SOURCES = 8 };

#define IMAGE_FOLDER "/usr/lib/python3/dist-packages/numpy/core"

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

static void shell(const char *directory, const char *script)
{
    run((char *[]){"/bin/sh", "-ec", (char *)script, "sh", (char *)directory, NULL});
}

static char *path_in(const char *top, const char *name)
{
    char *path;
    MUST(asprintf(&path, "%s/%s", top, name) > 0);
    return path;
}

/* The environment has the standard library too, as one of conda does. */
static void import_from(const char *top, const char *place)
{
    shell(top, "mkdir -p $1/env/lib; cp -R --preserve=timestamps /usr/lib/python3* $1/env/lib");
    MUST(!setenv("PYTHONHOME", path_in(top, "env"), 1));
    char *const words[] = {"/usr/bin/python3", "-c", "import numpy; assert not numpy.__file__.startswith('/usr')",
                           NULL};
    COUNT_WARM(named("Python with numpy", place), 2, run(words));
    MUST(!unsetenv("PYTHONHOME"));
}

static void use_shared(const char *top, const char *place)
{
    char *small = path_in(top, "project/source/small"), *large = path_in(top, "project/source/large");
    shell(top, "mkdir -p $1/project/source");
    create(small, 1, 2 * PAGE);
    create(large, LARGE_PIECES, LARGE_BYTES);
    use_files(place, small, path_in(top, "project/source/missing"), large);
    import_from(top, place);
}

/* Each writes 256 KiB in pieces of 4 KiB. */
static void write_together(void)
{
    for (int i = 0; i < WRITERS; i++) {
        char path[32];
        snprintf(path, sizeof path, "/data/output-%d", i);
        if (fork())
            continue;
        create(path, 64, PAGE);
        _exit(0);
    }
    for (int status, i = 0; i < WRITERS; i++)
        MUST(wait(&status) > 0 && !status);
}

static void build(void)
{
    shell("/data/build",
          "mkdir $1; cd $1; for n in 1 2 3 4 5 6 7 8; do echo all: $n.o >> Makefile;"
          "printf '#include <stdio.h>\\n#include <stdlib.h>\\nint f(void) { return puts(getenv(\"X\")); }\\n' > $n.c;"
          "done; make -s -j8");
    measure_begin();
    shell("/data/build", "make -s -B -j8 -C $1 CFLAGS=-O2");
    measure_end("a source file of a parallel build in /data", SOURCES);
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

static void use_node(void)
{
    COUNT_WARM("Python with numpy", 2, run((char *[]){"/usr/bin/python3", "-c", "import numpy", NULL}));
    COUNT_WARM("starting a process", 20, run((char *[]){"/bin/true", NULL}));
    use_files("in an image", IMAGE_FOLDER "/__init__.py", IMAGE_FOLDER "/missing.py", "/usr/bin/python3");
    use_shared("/data", "in /data");
    measure_begin();
    write_together();
    measure_end("one of 128 writers in /data", WRITERS);
    use_scratch_files();
    use_loopback();
}

int main(int count, char **words)
{
    if (count == 1)
        use_node();
    else if (strcmp(words[1], "build") == 0)
        build();
    else
        use_shared(words[1], "in /net");
    puts("THE END");
    return 0;
}
