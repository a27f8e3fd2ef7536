/* Files in /tmp that are so large that their readers copy the bytes themselves. */
#include "test.h"

#include <sys/statvfs.h>
#ifdef __shoal__
#include <idl/direct_read.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#endif

enum { PAGE = 4096, BLOCK = 65536, BLOCKS = 24, BYTES = BLOCKS * BLOCK, ROUNDS = 300 };

static int file;
static unsigned char block[BLOCK], got[BYTES + 1];
static int *shared;

static bool is_all(const unsigned char *at, size_t bytes, int value)
{
    return !bytes || (at[0] == value && memcmp(at, at + 1, bytes - 1) == 0);
}

static void put_block(int index, int value)
{
    CHECK(pwrite(file, memset(block, value, BLOCK), BLOCK, (off_t)index * BLOCK) == BLOCK);
}

/* Block i holds i + 1. */
static void begin(void)
{
    unlink("file");
    file = open("file", O_CREAT | O_RDWR, 0600);
    for (int i = 0; i < BLOCKS; i++)
        put_block(i, i + 1);
    shared = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
}

static void direct_reads_follow_the_file(void)
{
    begin();
    const int reader = open("file", O_RDONLY);
    const unsigned char *text = mmap(NULL, BYTES, PROT_READ, MAP_PRIVATE, file, 0);
    CHECK(unlink("file") == 0 && read(reader, got, sizeof got) == BYTES && memcmp(got, text, BYTES) == 0);
    for (size_t i = 0; i < BLOCKS; i++)
        CHECK(is_all(got + i * BLOCK, BLOCK, (int)i + 1));
    CHECK(read(reader, got, BLOCK) == 0 && pwrite(file, "abc", 3, BYTES) == 3);
    CHECK(read(dup(reader), got, BLOCK) == 3 && memcmp(got, "abc\1", 4) == 0);
    CHECK(ftruncate(file, BLOCK + 5) == 0 && read(reader, got, BLOCK) == 0 && lseek(reader, 0, SEEK_CUR) == BYTES + 3);
    CHECK(ftruncate(file, BYTES) == 0 && pread(reader, got, BLOCK, BLOCK + 1) == BLOCK);
    CHECK(is_all(got, 4, 2) && is_all(got + 4, BLOCK - 4, 0));
    CHECK(ftruncate(file, 0) == 0 && write(file, "d", 1) == 1 && pread(reader, got, BLOCK, 0) == 1 && got[0] == 'd');
}

static void direct_reads_leave_holes(void)
{
    struct stat before, after;
    begin();
    put_block(2 * BLOCKS, 7);
    memset(got, 1, sizeof got);
    CHECK(fstat(file, &before) == 0 && pread(file, got, sizeof got, BYTES) == sizeof got && fstat(file, &after) == 0);
    CHECK(is_all(got, BYTES, 0) && got[BYTES] == 7 && after.st_blocks == before.st_blocks);
}

static void count_blocks(void)
{
    while (read(file, got, BLOCK / 4) == BLOCK / 4) {
        CHECK(is_all(got, BLOCK / 4, got[0]));
        __atomic_fetch_add(&shared[got[0]], 1, __ATOMIC_RELAXED);
    }
}

static void direct_reads_share_an_offset(void)
{
    begin();
    const pid_t child = in_child(count_blocks);
    count_blocks();
    CHECK(status_of(child, 0) == 0);
    for (int i = 1; i <= BLOCKS; i++)
        CHECK(shared[i] == 4);
}

#ifdef __shoal__
static void change_second_block(void)
{
    for (int i = 0; i < ROUNDS; i++) {
        put_block(1, 1 + i % 200);
        CHECK(i % 2 || ftruncate(file, BLOCK + 100) == 0);
    }
    __atomic_store_n(shared, 1, __ATOMIC_RELAXED);
}

/* Linux lets a read see half of a write. */
static void direct_reads_are_atomic(void)
{
    begin();
    const pid_t child = in_child(change_second_block);
    while (!__atomic_load_n(shared, __ATOMIC_RELAXED)) {
        CHECK(lseek(file, BLOCK, SEEK_SET) == BLOCK);
        const ssize_t count = read(file, got, BLOCK);
        CHECK((count == BLOCK || count == 100) && got[0] && is_all(got, (size_t)count, got[0]));
        CHECK(lseek(file, 0, SEEK_CUR) == BLOCK + count);
    }
    CHECK(status_of(child, 0) == 0);
}

static uint64_t granted_at;

static err_t ask(int fd)
{
    return direct_read_begin(shoal_fd_handle(fd), DEADLINE_NEVER, 0, BLOCK, NULL, &granted_at, NULL);
}

static err_t copy(void *at, uint64_t bytes, enum ipc_lend direction)
{
    uint64_t done;
    return os_memory_rw(HANDLE_NONE, granted_at, at, bytes, direction, &done);
}

static void expect_no_grant(void)
{
    CHECK(copy(got, BLOCK, IPC_LEND_IN) == E_BAD_HANDLE);
}

static void get_grant(void)
{
    CHECK(ask(file) == E_OK);
}

static void grant_is_for_one_read(void)
{
    begin();
    const int writer = open("file", O_WRONLY);
    CHECK(ask(writer) == E_NOT_SUPPORTED && close(writer) == 0);
    expect_no_grant();
    get_grant();
    put_block(BLOCKS, 9);
    CHECK(status_of(in_child(expect_no_grant), 0) == 0 && status_of(in_child(get_grant), 0) == 0);
    CHECK(copy(got, BLOCK, IPC_LEND_OUT) == E_BAD_HANDLE);
    CHECK(copy(got, BLOCK, IPC_LEND_IN) == E_OK && is_all(got, BLOCK, 1));
    expect_no_grant();
    CHECK(ask(file) == E_OK && copy(NULL, BLOCK, IPC_LEND_IN) == E_BAD_POINTER);
    CHECK(ask(file) == E_OK && copy(got, 2ull * BYTES, IPC_LEND_IN) == E_RANGE);
    CHECK(ask(file) == E_OK && write(file, "x", 1) == 1);
    expect_no_grant();
    CHECK(ask(file) == E_OK && ftruncate(file, BYTES) == 0);
    expect_no_grant();
    CHECK(ask(file) == E_OK && close(file) == 0 && unlink("file") == 0);
    expect_no_grant();
}

static void file_that_fills_tmp_leaves_pipes_working(void)
{
    struct statvfs before, after;
    int ends[2];
    unlink("file");
    CHECK(statvfs(".", &before) == 0);
    begin();
    CHECK(lseek(file, BLOCK, SEEK_END) > 0);
    while (write(file, block, BLOCK) > 0)
        continue;
    CHECK(errno == ENOSPC && statvfs(".", &after) == 0 && after.f_bavail == 0);
    FAILS(pwrite(file, "x", 1, BYTES), ENOSPC);
    put_block(0, 9);
    CHECK(pread(file, got, BLOCK, 0) == BLOCK && is_all(got, BLOCK, 9));
    for (int i = 0; i < 16; i++)
        CHECK(pipe2(ends, O_NONBLOCK) == 0 && write(ends[1], block, BLOCK) == BLOCK);
    for (int fd = ends[1]; fd > file; fd--)
        CHECK(fcntl(fd, F_GETFD) == FD_CLOEXEC || close(fd) == 0);
    CHECK(ftruncate(file, 0) == 0 && statvfs(".", &after) == 0 && after.f_bavail == before.f_bavail);
}
#endif

const struct test_case direct_read_cases[] = {CASE(direct_reads_follow_the_file),
                                              CASE(direct_reads_leave_holes),
                                              CASE(direct_reads_share_an_offset),
#ifdef __shoal__
                                              CASE(direct_reads_are_atomic),
                                              CASE(grant_is_for_one_read),
                                              CASE(file_that_fills_tmp_leaves_pipes_working),
#endif
                                              {0}};
