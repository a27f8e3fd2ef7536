/* Non-blocking pipes and sockets with enough traffic for rings, under poll and epoll. */
#include "test.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#ifdef __shoal__
#include <abi/paging.h>
#include <os/pipe_ring.h>
#include <os/startup.h>
#endif

enum { PERIOD = 251, MOST = 100000, WARM = 100, ROUNDS = 300, CROWD = 4, THREADS = 3 };
enum kind { PIPE, UNIX, TCP, KINDS };
enum style { POLL, LEVEL, EDGES, STYLES };

static int ends[2], set;
static unsigned char pattern[MOST + PERIOD], got[MOST];

static void join_by_tcp(int fds[2])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(listener, (struct sockaddr *)&address, length) && !listen(listener, 1));
    CHECK(!getsockname(listener, (struct sockaddr *)&address, &length));
    fds[1] = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!connect(fds[1], (struct sockaddr *)&address, length));
    CHECK((fds[0] = accept(listener, NULL, NULL)) >= 0 && !close(listener));
    for (int i = 0; i < 2; i++)
        CHECK(!setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
}

static void join(enum kind kind, int fds[2])
{
    if (kind == TCP)
        join_by_tcp(fds);
    else
        CHECK(!(kind == PIPE ? pipe(fds) : socketpair(AF_UNIX, SOCK_STREAM, 0, fds)));
    CHECK(!fcntl(fds[0], F_SETFL, O_NONBLOCK) && !fcntl(fds[1], F_SETFL, O_NONBLOCK));
}

static void subscribe(int instance, int operation, int fd, uint32_t events)
{
    CHECK(!epoll_ctl(instance, operation, fd, &(struct epoll_event){events, {.fd = fd}}));
}

/* Of the reader, which is the only one that may have any. */
static uint32_t events_within(int timeout_ms)
{
    struct epoll_event events[2] = {0};
    const int count = epoll_wait(set, events, 2, timeout_ms);
    CHECK(count == 0 || (count == 1 && events[0].data.fd == ends[0]));
    return events[0].events;
}

static void put_byte(void)
{
    CHECK(write(ends[1], "x", 1) == 1);
}

static void take_byte(void)
{
    CHECK(events_within(-1) == EPOLLIN && read(ends[0], got, MOST) == 1);
}

static void add_busy(enum kind kind, uint32_t events)
{
    join(kind, ends);
    subscribe(set, EPOLL_CTL_ADD, ends[0], events);
    for (int i = 0; i < WARM; i++) {
        put_byte();
        take_byte();
    }
}

static void begin(enum kind kind, uint32_t events)
{
    for (int fd = set; set && fd < set + 8; fd++)
        close(fd);
    set = epoll_create1(0);
    add_busy(kind, events);
}

static void busy_events_follow_their_subscription(void)
{
    for (enum kind kind = PIPE; kind < KINDS; kind++) {
        begin(kind, EPOLLIN | EPOLLET);
        for (int i = 0; i < 3; i++) {
            put_byte();
            CHECK(events_within(-1) == EPOLLIN);
        }
        subscribe(set, EPOLL_CTL_MOD, ends[0], EPOLLIN | EPOLLONESHOT);
        CHECK(events_within(0) == EPOLLIN && !events_within(0) && read(ends[0], got, MOST) == 3);
        begin(kind, EPOLLIN);
        CHECK(!events_within(0) && !events_within(1));
        put_byte();
        CHECK(events_within(-1) == EPOLLIN && events_within(0) == EPOLLIN);
        subscribe(set, EPOLL_CTL_DEL, ends[0], 0);
        CHECK(!events_within(0) && read(ends[0], got, MOST) == 1);
    }
}

static void busy_events_end_with_either_end(void)
{
    for (enum kind kind = PIPE; kind < KINDS; kind++) {
        begin(kind, EPOLLIN | EPOLLRDHUP | EPOLLET);
        FAILS(read(ends[0], got, 1), EAGAIN);
        CHECK(!close(ends[1]) && events_within(-1) & (EPOLLHUP | EPOLLRDHUP) && read(ends[0], got, 1) == 0);
        begin(kind, EPOLLIN);
        put_byte();
        const int copy = dup(ends[0]);
        CHECK(!close(ends[0]) && events_within(-1) == EPOLLIN && !close(copy) && !events_within(0));
    }
}

static void busy_events_reach_other_watchers(void)
{
    for (enum kind kind = PIPE; kind < KINDS; kind++) {
        begin(kind, EPOLLIN);
        const int second = epoll_create1(0);
        subscribe(second, EPOLL_CTL_ADD, ends[0], EPOLLIN | EPOLLET);
        for (int i = 0; i < 20; i++) {
            put_byte();
            CHECK(epoll_wait(second, &(struct epoll_event){0}, 1, -1) == 1);
            take_byte();
        }
        put_byte();
        CHECK(poll(&(struct pollfd){set, POLLIN, 0}, 1, -1) == 1);
        begin(kind, EPOLLIN);
        const pid_t child = in_child(take_byte);
        put_byte();
        CHECK(!status_of(child, 0) && !events_within(0));
    }
}

static void busy_events_take_turns(void)
{
    int writers[CROWD];
    uint64_t reported = 0;
    set = epoll_create1(0);
    for (int i = 0; i < CROWD; i++) {
        add_busy(i % 2 ? PIPE : UNIX, EPOLLIN);
        writers[i] = ends[1];
    }
    for (int i = 0; i < CROWD; i++)
        CHECK(write(writers[i], "x", 1) == 1);
    subscribe(set, EPOLL_CTL_ADD, eventfd(1, 0), EPOLLIN);
    struct epoll_event events[2 * CROWD];
    for (int i = 0; i < 10 * CROWD; i++) {
        CHECK(epoll_wait(set, events, 1, -1) == 1);
        reported |= 1ull << events[0].data.fd;
    }
    CHECK(__builtin_popcountll(reported) == CROWD + 1);
    for (int i = 0; i < 3; i++)
        CHECK(epoll_wait(set, events, 2 * CROWD, -1) == CROWD + 1);
}

static void *await_level(void *unused)
{
    CHECK(events_within(-1) == EPOLLIN);
    return unused;
}

static void busy_events_wake_every_thread(void)
{
    pthread_t threads[THREADS];
    begin(UNIX, EPOLLIN);
    for (int round = 0; round < 20; round++) {
        if (round == 10) /* the server takes over */
            CHECK(!fstat(ends[0], &(struct stat){0}));
        for (int i = 0; i < THREADS; i++)
            CHECK(!pthread_create(&threads[i], NULL, await_level, NULL));
        CHECK(!events_within(round % 3));
        put_byte();
        for (int i = 0; i < THREADS; i++)
            CHECK(!pthread_join(threads[i], NULL));
        take_byte();
    }
}

/* ---- conversations between two processes ---- */

struct talker {
    int fds[2], sets[2]; /* for input and output */
    enum style style;
};

/* With edges, one subscription has both directions, as in Go and nginx. */
static struct talker talker_of(int input, int output, enum style style)
{
    struct talker t = {{input, output}, {epoll_create1(0), -1}, style};
    t.sets[1] = style == EDGES ? dup(t.sets[0]) : epoll_create1(0);
    for (int i = 0; i < 2; i++) {
        if (style == LEVEL)
            subscribe(t.sets[i], EPOLL_CTL_ADD, t.fds[i], i ? EPOLLOUT : EPOLLIN);
        else if (style == EDGES && (!i || input != output))
            subscribe(t.sets[i], EPOLL_CTL_ADD, t.fds[i], EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET);
    }
    return t;
}

static void transfer(const struct talker *t, bool writes, size_t round, size_t bytes)
{
    const unsigned char *expected = pattern + round % PERIOD;
    for (size_t done = 0; done < bytes;) {
        const ssize_t count =
            writes ? write(t->fds[1], expected + done, bytes - done) : read(t->fds[0], got + done, bytes - done);
        CHECK(count > 0 || (count < 0 && errno == EAGAIN));
        if (count > 0)
            done += (size_t)count;
        else if (t->style == POLL)
            CHECK(poll(&(struct pollfd){t->fds[writes], writes ? POLLOUT : POLLIN, 0}, 1, -1) == 1);
        else
            CHECK(epoll_wait(t->sets[writes], &(struct epoll_event){0}, 1, -1) == 1);
    }
    CHECK(writes || memcmp(got, expected, bytes) == 0);
}

static void fill_pattern(void)
{
    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (unsigned char)(i % PERIOD);
}

/* It goes on until `stop_path` exists. */
static void converse(enum kind kind, enum style style, const char *stop_path)
{
    int there[2], back[2];
    join(kind, there);
    back[0] = there[1], back[1] = there[0];
    if (kind == PIPE)
        join(kind, back);
    const pid_t child = fork();
    const struct talker t = child ? talker_of(back[0], there[1], style) : talker_of(there[0], back[1], style);
    for (size_t round = 1; !child || round % ROUNDS || access(stop_path, F_OK); round++) {
        const size_t bytes = 1 + round * 7919 % (round % 16 ? 500 : MOST);
        transfer(&t, child != 0, round, bytes);
        transfer(&t, child == 0, round, bytes);
    }
    CHECK(child > 0 && !kill(child, SIGKILL) && WTERMSIG(status_of(child, 0)) == SIGKILL);
}

static pid_t start_conversation(int number, const char *stop_path)
{
    const pid_t pid = fork();
    CHECK(pid >= 0);
    if (pid)
        return pid;
    converse(number % KINDS, number / KINDS, stop_path);
    _exit(0);
}

static void busy_events_carry_conversations(void)
{
    fill_pattern();
    for (int i = 0; i < KINDS * STYLES; i++)
        CHECK(!status_of(start_conversation(i, "/"), 0));
}

int converse_until(const char *stop_path)
{
    pid_t pids[KINDS * STYLES];
    fill_pattern();
    for (int i = 0; i < KINDS * STYLES; i++)
        pids[i] = start_conversation(i, stop_path);
    CHECK(!status_of(start_conversation(0, "/"), 0)); /* the others have become busy meanwhile */
    CHECK(puts("ready") >= 0 && !fflush(stdout));
    for (int i = 0; i < KINDS * STYLES; i++)
        CHECK(!status_of(pids[i], 0));
    return puts("intact") < 0;
}

static void busy_events_let_a_socket_hold_more_than_its_ring(void)
{
    fill_pattern();
    for (enum style style = POLL; style < STYLES; style++) {
        begin(UNIX, EPOLLIN);
        const struct talker t = talker_of(ends[0], ends[1], style);
        transfer(&t, true, 0, MOST);
        transfer(&t, false, 0, MOST);
    }
}

static void busy_events_carry_pieces(void)
{
    struct iovec from[] = {{pattern, 3}, {pattern, 0}, {pattern + 3, 5000}}, to[] = {{got, 4000}, {got + 4000, 2000}};
    fill_pattern();
    begin(UNIX, EPOLLIN);
    for (int i = 0; i < 20; i++) {
        CHECK(sendmsg(ends[1], &(struct msghdr){.msg_iov = from, .msg_iovlen = 3}, 0) == 5003);
        CHECK(recvmsg(ends[0], &(struct msghdr){.msg_iov = to, .msg_iovlen = 2}, 0) == 5003);
        CHECK(memcmp(got, pattern, 5003) == 0);
    }
}

#ifdef __shoal__
static struct pipe_ring *find_ring(void)
{
    struct region_info r = {0};
    do
        CHECK(os_control(os_process(), OP_PROCESS_REGION, r.end, (uint64_t)&r, 0, 0).err == E_OK);
    while (r.end - r.start != PAGE_BYTES + 64 * 1024 || r.memory_flags != MEMORY_SHARED);
    return (void *)r.start;
}

/* A writer that is killed after its commit leaves just this. An exclusive subscription is never claimed. */
static void unreported_commit_wakes_epoll(void)
{
    begin(PIPE, EPOLLIN | EPOLLEXCLUSIVE);
    CHECK(!events_within(0));
    find_ring()->written++;
    take_byte();
}

static void claimed_rings_spare_the_server(void)
{
    for (enum kind kind = PIPE; kind < KINDS; kind++) {
        begin(kind, EPOLLIN | EPOLLET);
        struct pipe_ring *ring = find_ring();
        const struct pipe_ring_waiters *waiters = pipe_ring_waiters(ring, false);
        CHECK(!pipe_ring_is_closed(ring) && ring->taken > WARM / 4 && waiters->bits && !waiters->server_wants_edges);
        put_byte();
        CHECK(events_within(0) == EPOLLIN && !events_within(0));
        CHECK(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, 0) == 1 && !pipe_ring_is_closed(ring));
    }
}
#endif

const struct test_case busy_event_cases[] = {CASE(busy_events_follow_their_subscription),
                                             CASE(busy_events_end_with_either_end),
                                             CASE(busy_events_reach_other_watchers),
                                             CASE(busy_events_take_turns),
                                             CASE(busy_events_wake_every_thread),
                                             CASE(busy_events_carry_conversations),
                                             CASE(busy_events_let_a_socket_hold_more_than_its_ring),
                                             CASE(busy_events_carry_pieces),
#ifdef __shoal__
                                             CASE(claimed_rings_spare_the_server),
                                             CASE(unreported_commit_wakes_epoll),
#endif
                                             {0}};
