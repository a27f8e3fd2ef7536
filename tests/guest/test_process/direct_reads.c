/* Files in /tmp that are so large that their readers copy the bytes themselves. */
#include "test.h"

#include <pthread.h>
#include <sys/inotify.h>
#include <sys/socket.h>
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

/* Pages that were only read, and pages shared with a child, both have to be replaced first. */
static void busy_reader_fills_any_buffer(void)
{
    enum { SKIP = 100 };
    begin();
    for (int i = 0; i < BLOCKS; i++)
        CHECK(pread(file, got, BLOCK, 0) == BLOCK);
    unsigned char *to = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(is_all(to + BLOCK, BYTES / 2, 0));
    to[2 * BLOCK] = 1;
    CHECK(status_of(in_child(begin), 0) == 0);
    CHECK(pread(file, to + SKIP, BYTES - BLOCK, 0) == BYTES - BLOCK);
    for (int i = 0; i < BLOCKS - 1; i++)
        CHECK(is_all(to + SKIP + i * BLOCK, BLOCK, i + 1));
    CHECK(is_all(to, SKIP, 0) && is_all(to + SKIP + BYTES - BLOCK, BLOCK - SKIP, 0));
}

/* The new pages have held another file's bytes. */
static void writes_into_holes_show_no_old_bytes(void)
{
    begin();
    CHECK(ftruncate(file, 0) == 0);
    memset(block, 7, BLOCK);
    for (off_t at = 0; at < BYTES; at += BLOCK)
        CHECK(pwrite(file, block, 1, at + 2 * PAGE) == 1 && pwrite(file, block, 5 * PAGE + 1, at) == 5 * PAGE + 1);
    CHECK(ftruncate(file, BYTES) == 0 && pread(file, got, BYTES, 0) == BYTES);
    for (int at = 0; at < BYTES; at += BLOCK)
        CHECK(is_all(got + at, 5 * PAGE + 1, 7) && is_all(got + at + 5 * PAGE + 1, BLOCK - 5 * PAGE - 1, 0));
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

/* So many small reads that the process holds the position, and copies without asking. */
static int busy_reader(void)
{
    const int reader = open("file", O_RDONLY);
    for (int i = 0; i < BLOCK / PAGE; i++)
        CHECK(read(reader, got, PAGE) == PAGE && is_all(got, PAGE, 1));
    return reader;
}

static void busy_reader_sees_each_change(void)
{
    begin();
    const int reader = busy_reader();
    put_block(1, 77);
    CHECK(read(reader, got, 10) == 10 && is_all(got, 10, 77) && lseek(reader, 0, SEEK_CUR) == BLOCK + 10);
    CHECK(lseek(reader, BYTES - 2, SEEK_SET) == BYTES - 2 && read(reader, got, PAGE) == 2 && read(reader, got, 1) == 0);
    CHECK(pwrite(file, "abc", 3, BYTES) == 3 && read(reader, got, PAGE) == 3 && memcmp(got, "abc", 3) == 0);
    CHECK(lseek(reader, BLOCK, SEEK_SET) == BLOCK && ftruncate(file, BLOCK + 5) == 0 && read(reader, got, PAGE) == 5);
    FAILS(lseek(reader, -2 * BLOCK, SEEK_CUR), EINVAL);
    CHECK(lseek(reader, 0, SEEK_CUR) == BLOCK + 5 && lseek(reader, -1, SEEK_END) == BLOCK + 4);
}

static void busy_reader_writes_at_its_position(void)
{
    begin();
    CHECK(lseek(file, 0, SEEK_SET) == 0);
    for (int i = 0; i < 100; i++)
        CHECK(read(file, got, 10) == 10);
    CHECK(write(file, "x", 1) == 1 && pread(file, got, 3, 999) == 3 && memcmp(got, "\1x\1", 3) == 0);
    CHECK(lseek(file, 0, SEEK_CUR) == 1001);
}

static void read_second_block(void)
{
    for (int i = 0; i < BLOCK / PAGE; i++)
        CHECK(read(file, got, PAGE) == PAGE && is_all(got, PAGE, 2));
}

static void busy_reader_shares_its_position(void)
{
    begin();
    file = busy_reader();
    CHECK(status_of(in_child(read_second_block), 0) == 0);
    for (int i = 0; i < BLOCK / PAGE; i++)
        CHECK(read(file, got, PAGE) == PAGE && is_all(got, PAGE, 3));
    const int reader = busy_reader(), copy = dup(reader);
    CHECK(read(copy, got, BLOCK) == BLOCK && got[0] == 2 && read(reader, got, 1) == 1 && got[0] == 3);
}

static void busy_reader_passes_its_position(void)
{
    int ends[2], passed;
    _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof passed)];
    struct msghdr m = {
        .msg_iov = &(struct iovec){got, 1}, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof space};
    begin();
    const int reader = busy_reader();
    *CMSG_FIRSTHDR(&m) =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof reader), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(CMSG_FIRSTHDR(&m)), &reader, sizeof reader);
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 && sendmsg(ends[0], &m, 0) == 1);
    CHECK(recvmsg(ends[1], &m, 0) == 1);
    memcpy(&passed, CMSG_DATA(CMSG_FIRSTHDR(&m)), sizeof passed);
    file = reader;
    read_second_block();
    CHECK(lseek(passed, 0, SEEK_CUR) == 2 * BLOCK);
}

static void *count_pages(void *unused)
{
    unsigned char page[PAGE];
    for (int n = 0; read(file, page, PAGE) == PAGE; n++) {
        CHECK(is_all(page, PAGE, page[0]));
        __atomic_fetch_add(&shared[page[0]], 1, __ATOMIC_RELAXED);
        CHECK(n % 50 || fcntl(file, F_GETFL) >= 0);
    }
    return NULL;
}

static void busy_threads_read_each_byte_once(void)
{
    pthread_t threads[3];
    begin();
    file = busy_reader();
    for (int i = 0; i < 3; i++)
        CHECK(pthread_create(&threads[i], NULL, count_pages, NULL) == 0);
    for (int i = 0; i < 3; i++)
        CHECK(pthread_join(threads[i], NULL) == 0);
    for (int i = 2; i <= BLOCKS; i++)
        CHECK(shared[i] == BLOCK / PAGE);
}

static void new_watch_sees_a_busy_reader(void)
{
    static const char *const watched[] = {"file", "."};
    begin();
    for (int i = 0; i < 2; i++) {
        const int reader = busy_reader(), queue = inotify_init1(IN_NONBLOCK);
        const int watch = inotify_add_watch(queue, watched[i], IN_ACCESS);
        CHECK(watch >= 0 && read(reader, got, PAGE) == PAGE && read(queue, got, PAGE) > 0);
        CHECK(inotify_rm_watch(queue, watch) == 0);
    }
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

static err_t read_standing(uint64_t offset, void *to, uint64_t bytes, uint64_t *done_out)
{
    return os_memory_rw(HANDLE_NONE, granted_at + offset, to, bytes, IPC_READ_STANDING, done_out);
}

static void standing_grant_lasts_until_a_change(void)
{
    uint64_t done;
    begin();
    memset(got, 0, sizeof got);
    CHECK(ask(file) == E_OK && read_standing(0, got, 1, &done) == E_BAD_HANDLE);
    CHECK(direct_read_stand(shoal_fd_handle(file), DEADLINE_NEVER, &granted_at, NULL, NULL, NULL) == E_OK);
    for (uint64_t i = 0; i < BLOCKS; i++)
        CHECK(read_standing(i * BLOCK, got, 100, &done) == E_OK && done == 100 && is_all(got, 100, (int)i + 1));
    CHECK(read_standing(BYTES, got, 1, &done) == E_OK && done == 0);
    CHECK(read_standing(-granted_at - 1, got, UINT64_MAX, &done) == E_OK && done == 0);
    CHECK(read_standing(0, NULL, 1, &done) == E_OK && done == 0);
    CHECK(read_standing(0, (void *)-(intptr_t)BLOCK, 1, &done) == E_OK && done == 0);
    CHECK(status_of(in_child(expect_no_grant), 0) == 0);
    put_block(0, 9);
    CHECK(read_standing(0, got, 1, &done) == E_BAD_HANDLE);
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
                                              CASE(busy_reader_fills_any_buffer),
                                              CASE(writes_into_holes_show_no_old_bytes),
                                              CASE(direct_reads_share_an_offset),
                                              CASE(busy_reader_sees_each_change),
                                              CASE(busy_reader_writes_at_its_position),
                                              CASE(busy_reader_shares_its_position),
                                              CASE(busy_reader_passes_its_position),
                                              CASE(busy_threads_read_each_byte_once),
                                              CASE(new_watch_sees_a_busy_reader),
#ifdef __shoal__
                                              CASE(direct_reads_are_atomic),
                                              CASE(standing_grant_lasts_until_a_change),
                                              CASE(grant_is_for_one_read),
                                              CASE(file_that_fills_tmp_leaves_pipes_working),
#endif
                                              {0}};
