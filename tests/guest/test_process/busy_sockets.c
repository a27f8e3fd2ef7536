/* Sockets with enough traffic for a view or a ring, and everything that changes them behind those. */
#include "test.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#ifdef __shoal__
#include <abi/paging.h>
#include <abi/pipe_ring.h>
#include <abi/socket_view.h>
#include <os/startup.h>
#include <os/syscall.h>
#endif

enum { PERIOD = 251, MOST = 100000, STREAM = 6000000, NUMBERS = 3000, ROUNDS = 200 };

static int reader, writer, set;
static unsigned char pattern[MOST + PERIOD], got[MOST];
static size_t sent, received;

static void put(size_t bytes)
{
    CHECK(write(writer, pattern + sent % PERIOD, bytes) == (ssize_t)bytes);
    sent += bytes;
}

static ssize_t take(size_t most, int flags)
{
    const ssize_t count = recv(reader, got, most, flags);
    CHECK(count <= 0 || memcmp(got, pattern + received % PERIOD, (size_t)count) == 0);
    received += count > 0 ? (size_t)count : 0;
    return count;
}

static void begin(int family)
{
    int ends[2];
    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (unsigned char)(i % PERIOD);
    sent = received = 0;
    if (family == AF_UNIX) {
        CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
        reader = ends[0], writer = ends[1];
        return;
    }
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    writer = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(listener, (struct sockaddr *)&address, length) && !listen(listener, 1));
    CHECK(!getsockname(listener, (struct sockaddr *)&address, &length));
    CHECK(!setsockopt(writer, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
    CHECK(!connect(writer, (struct sockaddr *)&address, length));
    CHECK((reader = accept(listener, NULL, NULL)) >= 0 && !close(listener));
}

static void subscribe(int operation, uint32_t events, uint32_t data)
{
    CHECK(epoll_ctl(set, operation, reader, &(struct epoll_event){events, {.u32 = data}}) == 0);
}

/* The data of the one event, or 0. */
static uint32_t collected(void)
{
    struct epoll_event events[2] = {0};
    const int count = epoll_wait(set, events, 2, 0);
    CHECK(count == 0 || count == 1);
    return events[0].data.u32;
}

static int polled(void)
{
    struct pollfd p = {.fd = reader, .events = POLLIN};
    CHECK(poll(&p, 1, 0) >= 0);
    return p.revents;
}

static void begin_with_views(int family)
{
    begin(family);
    set = epoll_create1(0);
    subscribe(EPOLL_CTL_ADD, EPOLLIN, 1);
    for (int i = 0; i < ROUNDS; i++)
        CHECK(!polled() && !collected());
}

static void begin_with_ring(int family)
{
    begin(family);
    for (int i = 0; i < ROUNDS; i++) {
        put(1001);
        CHECK(take(MOST, 0) == 1001);
    }
}

static void busy_socket_is_ready_at_once(void)
{
    begin_with_views(AF_UNIX);
    for (int i = 0, unread; i < ROUNDS; i++) {
        put(2 + (size_t)i * 20);
        CHECK(collected() == 1 && polled() == POLLIN && take(1, MSG_DONTWAIT) == 1 && collected() == 1);
        CHECK(i % 3 || (ioctl(reader, FIONREAD, &unread) == 0 && unread == 1 + i * 20));
        put((size_t)i % 2);
        CHECK(take(MOST, MSG_DONTWAIT) > 0 && received == sent && !collected() && !polled());
        FAILS(take(1, MSG_DONTWAIT), EAGAIN);
    }
    CHECK(!close(writer) && collected() == 1 && (polled() & POLLHUP) && take(1, MSG_DONTWAIT) == 0);
}

static void busy_socket_follows_its_subscription(void)
{
    begin_with_views(AF_UNIX);
    put(1);
    subscribe(EPOLL_CTL_MOD, EPOLLIN | EPOLLET, 2);
    CHECK(collected() == 2 && !collected() && take(1, 0) == 1);
    put(1);
    CHECK(collected() == 2);
    subscribe(EPOLL_CTL_MOD, EPOLLIN | EPOLLONESHOT, 3);
    CHECK(collected() == 3 && !collected());
    subscribe(EPOLL_CTL_MOD, EPOLLIN, 4);
    const int copy = dup(reader);
    CHECK(dup2(writer, reader) == reader); /* the subscription stays with the open file */
    for (int i = 0; i < ROUNDS; i++)
        CHECK(!polled() && collected() == 4);
    CHECK(!close(copy) && !collected());
}

static void pass_the_reader_to_itself(void)
{
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
    struct cmsghdr *header = (struct cmsghdr *)control;
    struct msghdr message = {
        .msg_iov = &(struct iovec){got, 1}, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    *header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), &reader, sizeof reader);
    put(5);
    CHECK(sendmsg(writer, &message, 0) == 1 && take(5, 0) == 5);
    CHECK(recvmsg(reader, &message, 0) == 1 && message.msg_controllen > 0);
    int readers[2] = {reader};
    memcpy(&readers[1], CMSG_DATA(header), sizeof reader);
    put(ROUNDS);
    for (int i = 0; i < ROUNDS; i++) {
        reader = readers[i % 2];
        CHECK(take(1, MSG_DONTWAIT) == 1);
    }
}

static void busy_socket_is_passed(void)
{
    begin_with_views(AF_UNIX);
    pass_the_reader_to_itself();
    begin_with_ring(AF_UNIX);
    pass_the_reader_to_itself();
}

static unsigned char *times_read;
static int read_flags;

static void *read_numbers(void *unused)
{
    uint32_t number;
    for (;; sched_yield()) {
        const ssize_t count = recv(reader, &number, sizeof number, read_flags);
        if (count == 0)
            break;
        CHECK(count < 0 ? errno == EAGAIN : count == sizeof number && number < NUMBERS);
        if (count > 0)
            __atomic_add_fetch(&times_read[number], 1, __ATOMIC_RELAXED);
    }
    return NULL;
}

static void read_in_two_threads(void)
{
    pthread_t thread;
    CHECK(!pthread_create(&thread, NULL, read_numbers, NULL) && !read_numbers(NULL) && !pthread_join(thread, NULL));
}

static void check_each_number_is_read_once(int flags)
{
    read_flags = flags;
    times_read = mmap(NULL, NUMBERS, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    const pid_t first = in_child(read_in_two_threads), second = in_child(read_in_two_threads);
    for (uint32_t number = 0; number < NUMBERS; number++)
        CHECK(write(writer, &number, sizeof number) == sizeof number && (number % 100 || !sched_yield()));
    CHECK(!shutdown(writer, SHUT_WR) && !status_of(first, 0) && !status_of(second, 0));
    for (uint32_t number = 0; number < NUMBERS; number++)
        CHECK(times_read[number] == 1);
}

static void busy_socket_has_many_readers(void)
{
    begin_with_views(AF_UNIX);
    check_each_number_is_read_once(MSG_DONTWAIT);
    begin_with_ring(AF_UNIX);
    check_each_number_is_read_once(0);
}

static void write_and_die(void)
{
    while (sent < STREAM)
        put(STREAM / 200);
    raise(SIGKILL);
}

static void busy_socket_outlives_its_writer(void)
{
    begin(AF_INET);
    const pid_t child = in_child(write_and_die);
    CHECK(!close(writer));
    while (take(MOST, 0) > 0)
        continue;
    const int status = status_of(child, 0);
    CHECK(received == STREAM && WIFSIGNALED(status));
}

static void busy_socket_holds_more_than_its_ring(void)
{
    begin_with_ring(AF_UNIX);
    put(MOST);
    CHECK(take(MOST, MSG_WAITALL) == MOST);
    begin_with_ring(AF_UNIX);
    put(7);
    CHECK(polled() == POLLIN && take(MOST, 0) == 7);
}

static void busy_socket_resets_only_with_unread_input(void)
{
    for (size_t unread = 0; unread < 2; unread++)
        for (int has_ring = 0; has_ring < 2; has_ring++) {
            (has_ring ? begin_with_ring : begin_with_views)(AF_INET);
            put(3 + unread);
            CHECK(take(3, 0) == 3 && !close(reader));
            CHECK(unread ? read(writer, got, 1) < 0 && errno == ECONNRESET : read(writer, got, 1) == 0);
        }
}

static void busy_socket_reports_a_reset_after_a_short_read(void)
{
    begin_with_ring(AF_INET);
    put(3);
    CHECK(!setsockopt(writer, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)) && !close(writer));
    CHECK(take(MOST, MSG_WAITALL) == 3);
    FAILS(take(MOST, MSG_WAITALL), ECONNRESET);
}

static void *reset_at_the_first_byte(void *unused)
{
    char byte;
    CHECK(read(reader, &byte, 1) == 1 && !close(reader));
    return unused;
}

static void busy_socket_reports_a_reset_after_a_short_write(void)
{
    enum { PIECES = 400 };
    static struct iovec pieces[PIECES];
    pthread_t thread;
    begin(AF_INET);
    for (size_t i = 0; i < PIECES; i++)
        pieces[i] = (struct iovec){pattern, MOST};
    CHECK(!pthread_create(&thread, NULL, reset_at_the_first_byte, NULL));
    const ssize_t count = sendmsg(writer, &(struct msghdr){.msg_iov = pieces, .msg_iovlen = PIECES}, 0);
    CHECK(count > 0 && count < (ssize_t)PIECES * MOST && !pthread_join(thread, NULL));
    FAILS(read(writer, got, 1), ECONNRESET);
}

#ifdef __shoal__
/* A mapping of shared Memory with that size. */
static void *find_shared(uint64_t bytes)
{
    struct region_info r = {0};
    do
        CHECK(os_control(os_process(), OP_PROCESS_REGION, r.end, (uint64_t)&r, 0, 0).err == E_OK);
    while (r.end - r.start != bytes || r.memory_flags != MEMORY_SHARED);
    return (void *)r.start;
}

/* Each message about the socket would raise the view's sequence number. */
static void socket_view_spares_the_server(void)
{
    begin(AF_INET);
    for (int i = 0; i < ROUNDS; i++)
        CHECK(!polled());
    volatile union socket_view_state *state = find_shared(PAGE_BYTES);
    set = epoll_create1(0);
    subscribe(EPOLL_CTL_ADD, EPOLLIN, 1);
    put(1);
    for (uint32_t i = 0; i < SOCKET_VIEW_BYTES; i++)
        CHECK(collected() == 1 && polled() == POLLIN);
    CHECK(take(1, MSG_DONTWAIT) == 1);
    for (uint32_t i = 0; i < SOCKET_VIEW_BYTES; i++)
        CHECK(!collected() && !polled() && take(1, MSG_DONTWAIT) < 0);
    union socket_view_state shown;
    for (shown.word = state->word; !shown.word; shown.word = state->word)
        sched_yield();
    CHECK(shown.sequence < SOCKET_VIEW_BYTES / 2);
    put(10);
    state->count = UINT16_MAX;
    CHECK(take(MOST, 0) == 10);
}

static void socket_ring_spares_the_server(void)
{
    begin_with_ring(AF_INET);
    struct pipe_ring *ring = find_shared(PAGE_BYTES + 64 * 1024);
    CHECK(ring->written > ROUNDS / 2 * 1001 && ring->written == ring->taken && !(ring->taken & PIPE_RING_CLOSED));
    ring->written = PIPE_RING_POSITION;
    put(10);
    CHECK(take(MOST, 0) == 10);
}
#endif

const struct test_case busy_socket_cases[] = {CASE(busy_socket_is_ready_at_once),
                                              CASE(busy_socket_follows_its_subscription),
                                              CASE(busy_socket_is_passed),
                                              CASE(busy_socket_has_many_readers),
                                              CASE(busy_socket_outlives_its_writer),
                                              CASE(busy_socket_holds_more_than_its_ring),
                                              CASE(busy_socket_resets_only_with_unread_input),
                                              CASE(busy_socket_reports_a_reset_after_a_short_read),
                                              CASE(busy_socket_reports_a_reset_after_a_short_write),
#ifdef __shoal__
                                              CASE(socket_view_spares_the_server),
                                              CASE(socket_ring_spares_the_server),
#endif
                                              {0}};
