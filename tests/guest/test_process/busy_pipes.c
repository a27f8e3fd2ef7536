/* Pipes with enough traffic for a shared ring, and everything that takes the ring away again. */
#include "test.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/time.h>
#ifdef __shoal__
#include <idl/file.h>
#include <idl/pipe_ring.h>
#include <os/memory.h>
#include <os/pipe_ring.h>
#include <shoal/fd.h>
#endif

enum { PAGE = 4096, PERIOD = 251, MOST = 100000, STREAM = 3000000, RECORD = 4090, RECORDS = 600, WRITERS = 3 };

static int ends[2];
static unsigned char pattern[MOST + PERIOD], got[MOST];
static size_t sent, received;

static void put(size_t bytes)
{
    CHECK(write(ends[1], pattern + sent % PERIOD, bytes) == (ssize_t)bytes);
    sent += bytes;
}

static size_t take(size_t most)
{
    const ssize_t count = read(ends[0], got, most);
    CHECK(count >= 0 && memcmp(got, pattern + received % PERIOD, (size_t)count) == 0);
    received += (size_t)count;
    return (size_t)count;
}

static void begin(void)
{
    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (unsigned char)(i % PERIOD);
    sent = received = 0;
    CHECK(pipe(ends) == 0);
}

static void make_busy(void)
{
    for (int i = 0; i < 150; i++) {
        put(1001);
        CHECK(take(1001) == 1001);
    }
}

static void busy_pipe_shows_its_state(void)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    const int set = epoll_create1(0);
    int filled;
    begin();
    put(50000);
    make_busy();
    CHECK(ioctl(ends[0], FIONREAD, &filled) == 0 && filled == 50000);
    make_busy();
    CHECK(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, 0) == 1);
    make_busy();
    CHECK(fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0 && take(MOST) == 50000);
    FAILS(read(ends[0], got, 1), EAGAIN);
    CHECK(fcntl(ends[0], F_SETFL, 0) == 0);
    make_busy();
    CHECK(epoll_ctl(set, EPOLL_CTL_ADD, ends[0], &event) == 0);
    make_busy();
    CHECK(epoll_wait(set, &event, 1, 0) == 0);
    put(1);
    CHECK(epoll_wait(set, &event, 1, -1) == 1);
}

static void busy_pipe_ends(void)
{
    begin();
    make_busy();
    put(60000);
    CHECK(close(ends[1]) == 0 && take(MOST) == 60000 && take(1) == 0);
    begin();
    make_busy();
    count_signal(SIGPIPE, 0);
    CHECK(close(ends[0]) == 0);
    FAILS(write(ends[1], "x", 1), EPIPE);
    CHECK(seen[SIGPIPE] == 1);
}

static void busy_pipe_is_interrupted(void)
{
    begin();
    make_busy();
    count_signal(SIGALRM, 0);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){{0, 20000}, {0, 20000}}, NULL) == 0);
    FAILS(read(ends[0], got, 1), EINTR);
    for (;;) {
        const ssize_t count = write(ends[1], pattern + sent % PERIOD, MOST);
        if (count <= 0)
            break;
        sent += (size_t)count;
    }
    CHECK(errno == EINTR && signal(SIGALRM, SIG_IGN) != SIG_ERR && close(ends[1]) == 0);
    while (take(MOST))
        continue;
    CHECK(received == sent);
}

static void put_forever(void)
{
    close(ends[0]);
    for (size_t i = 0;; i++)
        put(1 + i * 7919 % (i % 16 ? PAGE : MOST));
}

static void take_stream(void)
{
    for (size_t i = 0, end = received + STREAM; received < end; i++) {
        CHECK(take(1 + i * 4999 % 9000) > 0);
        if (i % 300 == 299)
            CHECK(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, -1) == 1);
    }
}

static void busy_pipe_outlives_its_writer(void)
{
    begin();
    make_busy();
    const pid_t writer = in_child(put_forever);
    close(ends[1]);
    take_stream();
    CHECK(kill(writer, SIGSTOP) == 0 && WIFSTOPPED(status_of(writer, WUNTRACED)));
    while (poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, 0))
        take(MOST);
    CHECK(kill(writer, SIGCONT) == 0);
    take_stream();
    CHECK(kill(writer, SIGKILL) == 0);
    while (take(MOST))
        continue;
    CHECK(WTERMSIG(status_of(writer, 0)) == SIGKILL);
}

static void busy_pipe_outlives_its_reader(void)
{
    begin();
    const pid_t writer = in_child(put_forever), reader = in_child(take_stream);
    close(ends[0]);
    CHECK(status_of(reader, 0) == 0 && WTERMSIG(status_of(writer, 0)) == SIGPIPE);
}

static void *put_records(void *writer)
{
    unsigned char record[RECORD];
    for (size_t i = 0; i < RECORDS; i++) {
        memset(record, (int)(i % 64 * WRITERS + (size_t)writer), RECORD);
        CHECK(write(ends[1], record, RECORD) == RECORD);
    }
    return NULL;
}

static void put_records_as_first(void)
{
    put_records(NULL);
}

static void busy_pipe_keeps_records_whole(void)
{
    size_t counts[WRITERS] = {0};
    pthread_t thread;
    begin();
    make_busy();
    const pid_t child = in_child(put_records_as_first);
    for (size_t writer = 1; writer < WRITERS; writer++)
        CHECK(pthread_create(&thread, NULL, put_records, (void *)writer) == 0);
    for (int i = 0; i < WRITERS * RECORDS; i++) {
        CHECK(read(ends[0], got, 100) == 100 && read(ends[0], got + 100, RECORD - 100) == RECORD - 100);
        CHECK(memcmp(got, got + 1, RECORD - 1) == 0);
        CHECK(got[0] / WRITERS == counts[got[0] % WRITERS]++ % 64);
    }
    CHECK(status_of(child, 0) == 0);
}

static void *put_stream(void *unused)
{
    for (size_t i = 0; sent < 2 * (size_t)STREAM; i++) {
        const ssize_t count = write(ends[1], pattern + sent % PERIOD, 1 + i * 7919 % (i % 16 ? PAGE : MOST));
        CHECK(count > 0);
        sent += (size_t)count;
    }
    CHECK(close(ends[1]) == 0);
    return NULL;
}

static void busy_pipe_survives_signals_and_forks(void)
{
    pthread_t writer;
    begin();
    count_signal(SIGALRM, SA_RESTART);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){{0, 3000}, {0, 3000}}, NULL) == 0);
    CHECK(pthread_create(&writer, NULL, put_stream, NULL) == 0);
    for (size_t i = 1; take(1 + i * 4999 % 9000); i++) {
        if (i % 150 == 0)
            CHECK(status_of(in_child(begin), 0) == 0);
        if (i % 400 == 0)
            CHECK(fstat(ends[0], &(struct stat){0}) == 0);
    }
    CHECK(pthread_join(writer, NULL) == 0 && received == sent);
}

/* The ring may still give the bytes that it holds. Then a read must neither hang nor report the end of the file. */
int outlive_names(void)
{
    const int file = open("/tmp/large", O_CREAT | O_RDWR, 0600);
    begin();
    for (int i = 0; i < 5; i++)
        CHECK(write(file, pattern, MOST) == MOST && pread(file, got, MOST, 0) == MOST);
    make_busy();
    put(10);
    CHECK(system("service stop names") != -1);
    while (pread(file, got, MOST, 0) == MOST)
        CHECK(memcmp(got, pattern, MOST) == 0);
    CHECK(pread(file, got, MOST, 0) == -1);
    const ssize_t count = read(ends[0], got, MOST);
    CHECK(count == -1 || (count == 10 && memcmp(got, pattern + received % PERIOD, 10) == 0));
    CHECK(read(ends[0], got, MOST) == -1 && signal(SIGPIPE, SIG_IGN) != SIG_ERR && write(ends[1], "x", 1) == -1);
    return puts("both have failed") < 0;
}

#ifdef __shoal__
/* The test is the writer by hand. Its ring begins only when the bytes of the writer before it are gone. */
static void corrupt_ring_is_contained(void)
{
    uint64_t ticket;
    uint32_t count;
    handle_t handle;
    struct os_memory memory;
    bool writes;
    begin();
    const handle_t end = shoal_fd_handle(ends[1]);
    CHECK(pipe_ring_ticket(end, DEADLINE_NEVER, &ticket, &writes) == E_OK && writes);
    put(40000);
    for (; file_write(end, DEADLINE_NEVER, ticket, pattern + sent % PERIOD, 1000, &count) == E_OK; sent += count)
        CHECK(take(1000) == 1000 && received < MOST);
    CHECK(received >= 40000 && pipe_ring_attach(end, DEADLINE_NEVER, ticket ^ 1, &handle, &count) == E_NOT_FOUND);
    CHECK(pipe_ring_attach(end, DEADLINE_NEVER, ticket, &handle, &count) == E_OK);
    CHECK(os_memory_attach(handle, VM_READ | VM_WRITE, &memory) == E_OK);
    struct pipe_ring *ring = memory.at;
    CHECK(take(MOST) == 40000 && ring->taken == 40000);
    ring->written = PIPE_RING_POSITION;
    put(10);
    CHECK(ring->taken & PIPE_RING_CLOSED);
    *ring = (struct pipe_ring){.written = count + 1};
    CHECK(take(MOST) == 10);
}
#endif

const struct test_case busy_pipe_cases[] = {CASE(busy_pipe_shows_its_state),
                                            CASE(busy_pipe_ends),
                                            CASE(busy_pipe_is_interrupted),
                                            CASE(busy_pipe_outlives_its_writer),
                                            CASE(busy_pipe_outlives_its_reader),
                                            CASE(busy_pipe_keeps_records_whole),
                                            CASE(busy_pipe_survives_signals_and_forks),
#ifdef __shoal__
                                            CASE(corrupt_ring_is_contained),
#endif
                                            {0}};
