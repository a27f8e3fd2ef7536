/* Reading and writing files, pipes and devices. */
#include "test.h"

#include <pthread.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>

static void regular_files(void)
{
    static char large[200000];
    int fd = create("f", "old"), read_only = open("f", O_RDONLY);
    CHECK(lseek(fd, 0, SEEK_SET) == 0 && fcntl(fd, F_SETFL, O_APPEND) == 0 && write(fd, "new", 3) == 3 &&
          holds("f", "oldnew"));
    CHECK(!(fcntl(fd, F_GETFL) & (O_CREAT | O_TRUNC)));
    FAILS(write(read_only, "x", 1), EBADF);
    FAILS(ftruncate(read_only, 0), EINVAL);
    FAILS(lseek(fd, -1, SEEK_SET), EINVAL);
    CHECK(ftruncate(fd, sizeof large) == 0 && read(read_only, large, sizeof large) == sizeof large);
    CHECK(flock(fd, LOCK_SH) == 0 && flock(read_only, LOCK_SH) == 0 && flock(read_only, LOCK_UN) == 0);
    FAILS(flock(read_only, LOCK_EX | LOCK_NB), EWOULDBLOCK);
    FAILS(lockf(read_only, F_TLOCK, 1), EBADF);
    CHECK(lockf(fd, F_TLOCK, 1) == 0 && close(fd) == 0 && flock(read_only, LOCK_EX) == 0 && close(read_only) == 0);
}

static void pipes(void)
{
    int ends[2] = {-1, -1};
    char head[4], body[4];
    struct iovec in[] = {{head, 4}, {body, 4}}, out[] = {{"ab", 2}, {"", 0}, {"cdef", 4}};
    FAILS(pipe2(ends, O_APPEND), EINVAL);
    CHECK(pipe2(ends, O_CLOEXEC) == 0 && fcntl(ends[1], F_GETFD) == FD_CLOEXEC);
    CHECK(write(ends[1], "abcd", 4) == 4 && readv(ends[0], in, 2) == 4);
    CHECK(writev(ends[1], out, 3) == 6 && readv(ends[0], in, 2) == 6 && memcmp(body, "ef", 2) == 0);
    FAILS(pread(ends[0], head, 1, 0), ESPIPE);
    FAILS(read(ends[1], head, 1), EBADF);
    FAILS(fsync(ends[1]), EINVAL);
    CHECK(close(ends[0]) == 0 && close(ends[1]) == 0);
}

static void *write_to_fifo(void *path)
{
    int fd = open(path, O_WRONLY);
    return write(fd, "through", 7) == 7 && close(fd) == 0 ? path : NULL;
}

static void named_pipes(void)
{
    struct stat s;
    pthread_t writer;
    void *written = NULL;
    CHECK(mkfifo("p", 0666) == 0 && stat("p", &s) == 0 && s.st_mode == (S_IFIFO | 0644));
    FAILS(open("p", O_WRONLY | O_NONBLOCK), ENXIO);
    CHECK(pthread_create(&writer, NULL, write_to_fifo, "p") == 0 && holds("p", "through"));
    CHECK(pthread_join(writer, &written) == 0 && written);
}

static void a_pipe_belongs_to_its_file(void)
{
    struct stat named, opened;
    char byte;
    CHECK(mkfifo("p", 0600) == 0 && link("p", "second") == 0 && stat("p", &named) == 0);
    const int old = open("p", O_RDWR | O_NONBLOCK), linked = open("second", O_WRONLY | O_CREAT | O_TRUNC, 0600);
    CHECK(fstat(old, &opened) == 0 && opened.st_dev == named.st_dev && opened.st_ino == named.st_ino);
    CHECK(write(linked, "x", 1) == 1 && unlink("p") == 0 && unlink("second") == 0 && mkfifo("p", 0600) == 0);
    const int anew = open("p", O_RDWR | O_NONBLOCK);
    FAILS(read(anew, &byte, 1), EAGAIN);
    CHECK(read(old, &byte, 1) == 1 && byte == 'x');
    CHECK(close(old) == 0 && close(linked) == 0 && close(anew) == 0);
}

static void named_sockets(void)
{
    const struct sockaddr_un name = {.sun_family = AF_UNIX, .sun_path = "s"};
    const struct sockaddr *address = (const struct sockaddr *)&name;
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    const int late = socket(AF_UNIX, SOCK_STREAM, 0);
    struct stat s;
    char byte;
    CHECK(bind(listener, address, sizeof name) == 0 && listen(listener, 1) == 0);
    CHECK(stat("s", &s) == 0 && s.st_mode == (S_IFSOCK | 0755));
    FAILS(bind(late, address, sizeof name), EADDRINUSE);
    FAILS(open("s", O_RDWR), ENXIO);
    const int served = connect(client, address, sizeof name) == 0 ? accept(listener, NULL, NULL) : -1;
    CHECK(write(client, "x", 1) == 1 && read(served, &byte, 1) == 1 && byte == 'x');
    CHECK(unlink("s") == 0 && mknod("s", S_IFSOCK | 0600, 0) == 0);
    FAILS(connect(late, address, sizeof name), ECONNREFUSED);
    CHECK(close(listener) == 0 && close(client) == 0 && close(served) == 0 && close(late) == 0);
}

static void devices(void)
{
    static char first[1000], second[1000];
    struct stat s;
    int noise = open("/dev/urandom", O_RDONLY), full = open("/dev/full", O_WRONLY);
    CHECK(read(noise, first, sizeof first) == sizeof first && memcmp(first + 980, second + 980, 20) != 0);
    CHECK(getrandom(second, sizeof second, 0) == sizeof second && memcmp(first, second, sizeof first) != 0);
    FAILS(write(full, "x", 1), ENOSPC);
    CHECK(stat("/dev/null", &s) == 0 && S_ISCHR(s.st_mode) && !isatty(full));
    FILE *stream = fdopen(full, "w");
    CHECK(fputs("lost", stream) >= 0);
    FAILS(fclose(stream), ENOSPC);
    close(noise);
}

enum { RECORD_BYTES = 9000, RECORDS_EACH = 40, APPENDERS = 4 };

static void *append_records(void *letter)
{
    char record[RECORD_BYTES];
    memset(record, *(char *)letter, sizeof record);
    int fd = open("log", O_WRONLY | O_APPEND), done = 0;
    while (done < RECORDS_EACH && write(fd, record, sizeof record) == sizeof record)
        done++;
    return close(fd) == 0 && done == RECORDS_EACH ? letter : NULL;
}

static void appends_of_threads(void)
{
    static char letters[APPENDERS] = {'a', 'b', 'c', 'd'}, record[RECORD_BYTES];
    pthread_t threads[APPENDERS];
    void *result = NULL;
    int fd = create("log", ""), whole = 0;
    for (int i = 0; i < APPENDERS; i++)
        CHECK(pthread_create(&threads[i], NULL, append_records, &letters[i]) == 0);
    for (int i = 0; i < APPENDERS; i++)
        CHECK(pthread_join(threads[i], &result) == 0 && result);
    while (read(fd, record, sizeof record) == sizeof record)
        if (memcmp(record, record + 1, sizeof record - 1) == 0)
            whole++;
    CHECK(whole == APPENDERS * RECORDS_EACH && close(fd) == 0);
}

static void append_mode_reads_from_the_start(void)
{
    char line[16] = "";
    CHECK(close(create("list", "first\n")) == 0);
    FILE *list = fopen("list", "a+");
    CHECK(fgets(line, sizeof line, list) && strcmp(line, "first\n") == 0);
    CHECK(fseek(list, 0, SEEK_SET) == 0 && fputs("second\n", list) >= 0 && fclose(list) == 0);
    CHECK(holds("list", "first\nsecond\n"));
    list = fopen("list", "a");
    CHECK(ftell(list) == 13 && fclose(list) == 0);
}

static void a_write_sets_the_time_once(void)
{
    struct stat written = {0}, later = {0}, closed = {0};
    int fd = create("file", "text");
    CHECK(fstat(fd, &written) == 0 && usleep(20000) == 0 && stat("file", &later) == 0);
    CHECK(close(fd) == 0 && stat("file", &closed) == 0);
    CHECK(memcmp(&written.st_mtim, &later.st_mtim, sizeof later.st_mtim) == 0);
    CHECK(memcmp(&written.st_mtim, &closed.st_mtim, sizeof closed.st_mtim) == 0);
}

const struct test stream_tests[] = {{"regular_files", regular_files},
                                    {"pipes", pipes},
                                    {"named_pipes", named_pipes},
                                    {"pipe_identity", a_pipe_belongs_to_its_file},
                                    {"named_sockets", named_sockets},
                                    {"devices", devices},
                                    {"appends_of_threads", appends_of_threads},
                                    {"append_mode", append_mode_reads_from_the_start},
                                    {"write_time", a_write_sets_the_time_once},
                                    {0}};
