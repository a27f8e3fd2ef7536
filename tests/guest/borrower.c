/* Checks lookups and reads under timed grants, in /data or /net.
 *   borrower local DIRECTORY    compares them with each kind of change on this node
 *   borrower warm PATH          uses the path until the table has it
 *   borrower has PATH           says whether the user's table has the path, without asking for it
 *   borrower follow FILE STOP   reads a file of equal lines until STOP exists, and prints each new line
 *   borrower paused FILE        reads it until the machine was paused, and prints what it sees next */
#define _GNU_SOURCE
#include <abi/hardware_clock.h>
#include <abi/lookups.h>
#include <abi/timed_grants.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/direct_read.h>
#include <idl/images.h>
#include <idl/lookups.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))

enum { LARGE_BYTES = 300001, PIECE_BYTES = 4099, TRIES = 1000, MANY_FILES = 3 * TIMED_GRANTS_MAX };

static char expected[LARGE_BYTES], got[LARGE_BYTES + 1];
static const char *top;

static const char *at(const char *name)
{
    static char paths[2][256];
    static int turn;
    snprintf(paths[turn ^= 1], sizeof *paths, "%s/%s", top, name);
    return paths[turn];
}

static bool copy_lent(uint64_t ticket, uint64_t offset, void *to, size_t bytes)
{
    memset(to, 0, bytes);
    const struct sys_result copied = os_syscall(SYS_memory_rw, ticket, offset, (uint64_t)to, bytes, IPC_READ_TIMED, 0);
    return !copied.err && copied.value == bytes;
}

/* Of /data, or else of the image. */
static bool table_has(const char *path)
{
    struct lookup_bucket bucket;
    uint64_t ticket = 0, buckets;
    handle_t data;
    if (strncmp(path, "/data/", strlen("/data/")) == 0) {
        CHECK(!shoal_data_service(&data));
        CHECK(!lookups_look_up(data, DEADLINE_NEVER, false, "/data", &ticket, &buckets, NULL, got, 128, NULL));
        os_handle_close(data);
    } else {
        CHECK(!images_table(shoal_root(), DEADLINE_NEVER, &ticket, &buckets, NULL, got, 512, NULL));
    }
    return ticket &&
           copy_lent(ticket, lookup_hash(path, strlen(path)) % buckets * sizeof bucket, &bucket, sizeof bucket) &&
           lookup_bucket_find(&bucket, path, strlen(path)) < LOOKUP_BUCKET_ENTRIES;
}

/* -1 if it is missing. */
static off_t size_at(const char *path)
{
    struct stat status;
    if (!stat(path, &status))
        return status.st_size;
    CHECK(errno == ENOENT);
    return -1;
}

static off_t size_of(int fd)
{
    struct stat status;
    CHECK(!fstat(fd, &status));
    return status.st_size;
}

/* An entry for /net lasts only for a moment, so nothing waits for it. */
static void warm(const char *path)
{
    for (int tries = 0; tries < 20 || (strncmp(path, "/net/", strlen("/net/")) != 0 && !table_has(path)); tries++) {
        CHECK(tries < TRIES);
        (void)size_at(path);
        usleep(tries < 20 ? 0 : 20000);
    }
}

static void put(const char *path, const char *text, size_t bytes)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0644);
    CHECK(write(fd, text, bytes) == (ssize_t)bytes && !close(fd));
}

static bool is_cached(const char *path)
{
    uint64_t ticket;
    char attributes[128];
    const int fd = open(path, O_RDONLY);
    CHECK(pread(fd, got, 1, 0) == 1 && pread(fd, got, 1, 0) == 1);
    const bool is_lent =
        !direct_read_lend(shoal_fd_handle(fd), DEADLINE_NEVER, &ticket, NULL, attributes, sizeof attributes, NULL);
    CHECK(!close(fd));
    return is_lent && copy_lent(ticket, 0, got, 1);
}

/* Returns a reader whose grant serves it. */
static int begin(void)
{
    put(at("file"), "first", 5);
    for (int tries = 0; !is_cached(at("file")); tries++) {
        CHECK(tries < TRIES);
        usleep(20000);
    }
    warm(at("file"));
    return open(at("file"), O_RDONLY);
}

static void expect(int reader, const char *text)
{
    const ssize_t bytes = (ssize_t)strlen(text);
    CHECK(pread(reader, got, sizeof got, 0) == bytes && !memcmp(got, text, (size_t)bytes));
    CHECK(size_of(reader) == bytes && size_at(at("file")) == bytes);
}

static void changes_of_contents(void)
{
    int reader = begin(), writer = open(at("file"), O_RDWR);
    expect(reader, "first");
    CHECK(pwrite(writer, "second", 6, 0) == 6);
    expect(reader, "second");
    CHECK(!ftruncate(writer, 3) && !close(writer));
    expect(reader, "sec");
    CHECK(!close(reader));
    reader = begin();
    CHECK(!truncate(at("file"), 2));
    expect(reader, "fi");
    CHECK(!close(reader));
    reader = begin();
    writer = open(at("file"), O_WRONLY | O_APPEND);
    CHECK(write(writer, "!", 1) == 1);
    expect(reader, "first!");
    CHECK(!close(writer) && !close(reader));
}

/* The mapping outlasts its descriptor, and keeps the file from being lent for a while. */
static void stores_to_a_mapping(void)
{
    const int reader = begin(), writer = open(at("file"), O_RDWR);
    char *mapped = mmap(NULL, 5, PROT_READ | PROT_WRITE, MAP_SHARED, writer, 0);
    CHECK(mapped != MAP_FAILED && !close(writer));
    for (int i = 0; i < 200; i++) {
        char text[] = "first";
        mapped[0] = text[0] = (char)('a' + i % 26);
        expect(reader, text);
    }
    CHECK(!munmap(mapped, 5) && !close(reader) && !unlink(at("file")));
}

static void changes_of_names(void)
{
    struct stat status;
    const int reader = begin();
    warm(at("other"));
    CHECK(!link(at("file"), at("other")) && size_at(at("other")) == 5);
    CHECK(!fstat(reader, &status) && status.st_nlink == 2 && !stat(at("file"), &status) && status.st_nlink == 2);
    warm(at("other"));
    CHECK(!chmod(at("file"), 0600) && !stat(at("other"), &status) && (status.st_mode & 0777) == 0600);
    CHECK(!fstat(reader, &status) && (status.st_mode & 0777) == 0600);
    CHECK(!unlink(at("other")) && !unlink(at("file")) && size_at(at("file")) < 0 && size_at(at("other")) < 0);
    CHECK(read(reader, got, sizeof got) == 5 && !fstat(reader, &status) && !status.st_nlink && !close(reader));
    CHECK(!mkdir(at("a"), 0755));
    put(at("a/inner"), "x", 1);
    warm(at("a/inner"));
    warm(at("b/inner"));
    CHECK(!rename(at("a"), at("b")) && size_at(at("a/inner")) < 0 && size_at(at("b/inner")) == 1);
}

static void a_new_watch_sees_reads(void)
{
    const int reader = begin(), queue = inotify_init1(IN_NONBLOCK);
    expect(reader, "first");
    CHECK(inotify_add_watch(queue, top, IN_ACCESS) >= 0 && read(reader, got, 1) == 1);
    CHECK(read(queue, got, sizeof got) > 0 && !close(queue) && !close(reader));
}

static void a_child_shares_the_position(void)
{
    int status;
    const int reader = begin();
    CHECK(read(reader, got, 1) == 1 && lseek(reader, 1, SEEK_CUR) == 2);
    if (!fork())
        _exit(read(reader, got, 1) != 1 || *got != 'r');
    CHECK(wait(&status) > 0 && !status && read(reader, got, 9) == 2 && !memcmp(got, "st", 2));
    CHECK(!flock(reader, LOCK_SH) && lseek(reader, -1, SEEK_END) == 4 && !close(reader));
}

static void large_and_many_files(void)
{
    int readers[MANY_FILES];
    for (int i = 0; i < LARGE_BYTES; i++)
        expected[i] = (char)(i * 7 + i / 251);
    put(at("large"), expected, LARGE_BYTES);
    for (int pass = 0; pass < 4; pass++) {
        const int fd = open(at("large"), O_RDONLY);
        ssize_t done = 0;
        for (ssize_t count = 1; count; done += count)
            CHECK((count = read(fd, got + done, pass == 2 ? sizeof got - (size_t)done : PIECE_BYTES)) >= 0);
        CHECK(done == LARGE_BYTES && !memcmp(got, expected, LARGE_BYTES) && !close(fd));
    }
    for (int i = 0; i < MANY_FILES; i++) {
        const char name[] = {(char)('A' + i), 0};
        put(at(name), expected + i, 100);
        readers[i] = open(at(name), O_RDONLY);
    }
    for (int i = 0; i < 5 * MANY_FILES; i++)
        CHECK(read(readers[i % MANY_FILES], got, 1) == 1 && *got == expected[i % MANY_FILES + i / MANY_FILES]);
}

static void follow(const char *path, const char *stop)
{
    char last[64] = "";
    const int fd = open(path, O_RDONLY);
    for (bool is_last = false; !is_last; usleep(1000)) {
        is_last = size_at(stop) >= 0;
        const off_t position = lseek(fd, 0, SEEK_CUR);
        const ssize_t count = read(fd, got, 4);
        CHECK(count == 4 || (count == 0 && position == size_of(fd) && !lseek(fd, 0, SEEK_SET)));
        CHECK(!count || (got[3] == '\n' && lseek(fd, 0, SEEK_CUR) == position + 4));
        CHECK(size_at(path) == size_of(fd) && pread(fd, got, 4, 0) == 4);
        if (memcmp(last, got, 4) != 0)
            CHECK(write(STDOUT_FILENO, memcpy(last, got, 4), 4) == 4);
    }
}

static uint64_t hardware_lead_s(void)
{
    return os_syscall(SYS_clock, CLOCK_ID_HARDWARE_S, 0, 0, 0, 0, 0).value -
           os_clock(CLOCK_ID_MONOTONIC_NS) / 1000000000;
}

static void read_after_pause(const char *path)
{
    const int fd = open(path, O_RDONLY);
    const uint64_t lead_s = hardware_lead_s();
    warm(path);
    CHECK(is_cached(path) && puts("ready") >= 0 && !fflush(stdout));
    for (bool was_paused = false; !was_paused;) {
        was_paused = (int64_t)(hardware_lead_s() - lead_s) >= 2;
        const off_t size = size_at(path);
        const ssize_t count = pread(fd, got, 100, 0);
        if (was_paused)
            printf("%lld %.*s", (long long)size, (int)count, got);
    }
}

int main(int count, char **words)
{
    CHECK(count >= 3);
    top = words[2];
    if (!strcmp(words[1], "warm")) {
        warm(top);
    } else if (!strcmp(words[1], "has")) {
        puts(table_has(top) ? "yes" : "no");
    } else if (!strcmp(words[1], "follow")) {
        follow(top, words[3]);
    } else if (!strcmp(words[1], "paused")) {
        read_after_pause(top);
    } else {
        CHECK(!mkdir(top, 0755));
        changes_of_contents();
        changes_of_names();
        a_child_shares_the_position();
        large_and_many_files();
        stores_to_a_mapping();
        a_new_watch_sees_reads();
        puts("intact");
    }
    return 0;
}
