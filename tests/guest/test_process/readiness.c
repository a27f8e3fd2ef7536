/* epoll, eventfd and timerfd. */
#include "test.h"

#include <netinet/in.h>
#include <poll.h>
#include <pty.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <time.h>

#define FOREVER (-1)

static int change(int epoll, int operation, int fd, uint32_t events)
{
    return epoll_ctl(epoll, operation, fd, &(struct epoll_event){events, {.fd = fd}});
}

static int watching(int fd, uint32_t events)
{
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    CHECK(epoll >= 0 && change(epoll, EPOLL_CTL_ADD, fd, events) == 0);
    return epoll;
}

/* The events of the one descriptor that may be ready. */
static uint32_t events_of(int epoll, int fd, int timeout_ms)
{
    struct epoll_event events[2];
    int count = epoll_wait(epoll, events, 2, timeout_ms);
    CHECK(count == 0 || (count == 1 && events[0].data.fd == fd));
    return count ? events[0].events : 0;
}

static void epoll_levels_edges_and_one_shots(void)
{
    int ends[2];
    char byte;
    CHECK(pipe(ends) == 0);
    int level = watching(ends[0], EPOLLIN), edge = watching(ends[0], EPOLLIN | EPOLLET);
    int once = watching(ends[0], EPOLLIN | EPOLLONESHOT);
    struct pollfd outer = {level, POLLIN, 0};
    CHECK(!events_of(level, ends[0], 10) && poll(&outer, 1, 0) == 0);
    for (int round = 0; round < 2; round++) {
        CHECK(write(ends[1], "x", 1) == 1 && poll(&outer, 1, FOREVER) == 1);
        CHECK(events_of(level, ends[0], 0) == EPOLLIN && events_of(level, ends[0], 0) == EPOLLIN);
        CHECK(events_of(edge, ends[0], 0) == EPOLLIN && !events_of(edge, ends[0], 0));
        CHECK(events_of(once, ends[0], 0) == (round ? 0 : EPOLLIN));
    }
    CHECK(change(once, EPOLL_CTL_MOD, ends[0], EPOLLIN | EPOLLONESHOT) == 0 && events_of(once, ends[0], 0) == EPOLLIN);
    CHECK(read(ends[0], &byte, 1) == 1 && !events_of(edge, ends[0], 0) && read(ends[0], &byte, 1) == 1);
    CHECK(!events_of(level, ends[0], 0) && close(ends[1]) == 0 && events_of(edge, ends[0], FOREVER) == EPOLLHUP);
#ifdef __shoal__ /* programs of the SDK may rely on POLLIN */
    struct pollfd end = {ends[0], POLLIN, 0};
    CHECK(poll(&end, 1, 0) == 1 && end.revents == (POLLIN | POLLHUP));
#endif
}

static void epoll_refuses_and_forgets(void)
{
    struct epoll_event event;
    int fd = eventfd(1, 0), epoll = watching(fd, EPOLLIN), other = eventfd(0, 0);
    write_file("file", "", 0644);
    FAILS(change(epoll, EPOLL_CTL_ADD, fd, EPOLLIN), EEXIST);
    FAILS(change(epoll, EPOLL_CTL_MOD, other, EPOLLIN), ENOENT);
    FAILS(change(epoll, EPOLL_CTL_DEL, other, 0), ENOENT);
    FAILS(change(epoll, EPOLL_CTL_ADD, open("file", O_RDONLY), EPOLLIN), EPERM);
    FAILS(change(epoll, EPOLL_CTL_ADD, epoll, EPOLLIN), EINVAL);
    FAILS(change(epoll, EPOLL_CTL_ADD, 999, EPOLLIN), EBADF);
    FAILS(epoll_wait(other, &event, 1, 0), EINVAL);
    int copy = dup(fd);
    CHECK(close(fd) == 0 && events_of(epoll, fd, 0) == EPOLLIN && close(copy) == 0 && !events_of(epoll, fd, 0));
    CHECK(eventfd(1, 0) == fd && change(epoll, EPOLL_CTL_ADD, fd, EPOLLIN) == 0);
    CHECK(change(epoll, EPOLL_CTL_DEL, fd, 0) == 0 && !events_of(epoll, fd, 0));
}

static void epoll_holds_other_instances(void)
{
    eventfd_t value;
    const int fd = eventfd(0, 0), inner = watching(fd, EPOLLIN), middle = watching(inner, EPOLLIN);
    const int outer = watching(middle, EPOLLIN | EPOLLONESHOT);
    FAILS(change(inner, EPOLL_CTL_ADD, outer, EPOLLIN), ELOOP);
    FAILS(change(outer, EPOLL_CTL_ADD, middle, EPOLLIN), EEXIST);
    FAILS(change(outer, EPOLL_CTL_DEL, inner, 0), ENOENT);
    FAILS(change(outer, EPOLL_CTL_ADD, inner, EPOLLIN | EPOLLEXCLUSIVE), EINVAL);
    CHECK(!events_of(outer, middle, 0));
    const pid_t pid = fork();
    if (pid == 0)
        _exit(poll(NULL, 0, 20) || eventfd_write(fd, 1));
    CHECK(events_of(outer, middle, FOREVER) == EPOLLIN && status_of(pid, 0) == 0 && !events_of(outer, middle, 0));
    CHECK(change(outer, EPOLL_CTL_MOD, middle, EPOLLIN) == 0 && events_of(outer, middle, 0) == EPOLLIN);
    CHECK(poll(&(struct pollfd){outer, POLLIN, 0}, 1, 0) == 1 && events_of(inner, fd, 0) == EPOLLIN);
    CHECK(eventfd_read(fd, &value) == 0 && !events_of(outer, middle, 0));
    CHECK(eventfd_write(fd, 1) == 0 && close(inner) == 0 && !events_of(outer, middle, 0));
}

static void epoll_sees_each_write_to_an_eventfd(void)
{
    eventfd_t value;
    int fd = eventfd(0, EFD_NONBLOCK), epoll = watching(fd, EPOLLIN | EPOLLET);
    FAILS(eventfd_read(fd, &value), EAGAIN);
    for (int i = 0; i < 2; i++)
        CHECK(eventfd_write(fd, 2) == 0 && events_of(epoll, fd, 0) == EPOLLIN && !events_of(epoll, fd, 0));
    FAILS(eventfd_write(fd, UINT64_MAX - 2), EAGAIN);
    FAILS(eventfd_write(fd, UINT64_MAX), EINVAL);
    FAILS(read(fd, &value, 4), EINVAL);
    CHECK(eventfd_read(fd, &value) == 0 && value == 4);
}

static void eventfd_is_shared_with_children(void)
{
    eventfd_t value;
    const int fds[] = {eventfd(1, EFD_SEMAPHORE), eventfd(0, EFD_SEMAPHORE)};
    pid_t pid = fork();
    for (int i = 0; i < 50; i++)
        CHECK(eventfd_read(fds[!pid], &value) == 0 && value == 1 && eventfd_write(fds[!!pid], 1) == 0);
    CHECK(!pid || status_of(pid, 0) == 0);
}

static void timerfd_counts_expirations(void)
{
    uint64_t count;
    struct itimerspec setting = {.it_value = {100, 0}}, before;
    int fd = timerfd_create(CLOCK_MONOTONIC, 0), epoll = watching(fd, EPOLLIN);
    CHECK(timerfd_settime(fd, 0, &setting, NULL) == 0 && !events_of(epoll, fd, 0));
    CHECK(timerfd_settime(fd, 0, &(struct itimerspec){{0, 1000000}, {0, 1000000}}, &before) == 0);
    CHECK(before.it_value.tv_sec > 50 && before.it_value.tv_sec <= 100 && events_of(epoll, fd, FOREVER) == EPOLLIN);
    CHECK(usleep(10000) == 0 && read(fd, &count, 8) == 8 && count >= 10 && read(fd, &count, 8) == 8 && count >= 1);
    CHECK(timerfd_settime(fd, 0, &(struct itimerspec){0}, NULL) == 0 && !events_of(epoll, fd, 5));
    fd = timerfd_create(CLOCK_REALTIME, TFD_CLOEXEC);
    CHECK(clock_gettime(CLOCK_REALTIME, &setting.it_value) == 0);
    CHECK(timerfd_settime(fd, TFD_TIMER_ABSTIME, &setting, NULL) == 0 && read(fd, &count, 8) == 8 && count == 1);
    CHECK(timerfd_gettime(fd, &before) == 0 && !before.it_value.tv_sec && !before.it_value.tv_nsec);
}

static void connected_pair(int ends[2])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(bind(listener, (void *)&address, length) == 0 && listen(listener, 1) == 0);
    CHECK(getsockname(listener, (void *)&address, &length) == 0);
    int epoll = watching(listener, EPOLLIN | EPOLLET);
    ends[0] = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(connect(ends[0], (void *)&address, length) == 0 && events_of(epoll, listener, FOREVER) == EPOLLIN);
    CHECK((ends[1] = accept(listener, NULL, NULL)) >= 0);
}

/* As Go's runtime: it waits only after EAGAIN, and a lost edge would hang it. */
static void send_by_edges(int ends[2])
{
    enum { BYTES = 3 << 20 };
    static char data[40000];
    pid_t pid = fork();
    int fd = ends[!pid], epoll = watching(fd, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET);
    CHECK(close(ends[!!pid]) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
    for (size_t left = BYTES; left;) {
        size_t part = left < sizeof data ? left : sizeof data;
        ssize_t count = pid ? read(fd, data, part) : write(fd, data, part);
        CHECK(count > 0 || (count < 0 && errno == EAGAIN && events_of(epoll, fd, FOREVER)));
        left -= count > 0 ? (size_t)count : 0;
    }
    if (!pid)
        _exit(0);
    CHECK(status_of(pid, 0) == 0 && change(epoll, EPOLL_CTL_MOD, fd, EPOLLRDHUP | EPOLLET) == 0);
    CHECK(events_of(epoll, fd, FOREVER) & (EPOLLRDHUP | EPOLLHUP));
    CHECK(!events_of(epoll, fd, 20)); /* then silence */
}

static void epoll_loses_no_edge_of_a_stream(void)
{
    int ends[2];
    CHECK(pipe(ends) == 0);
    send_by_edges(ends);
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    send_by_edges(ends);
    connected_pair(ends);
    send_by_edges(ends);
}

static void *add_a_ready_socket(void *epoll)
{
    int ends[2];
    usleep(20000);
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 &&
          change(*(int *)epoll, EPOLL_CTL_ADD, ends[0], EPOLLOUT) == 0);
    return NULL;
}

static void epoll_wakes_for_what_another_thread_adds(void)
{
    pthread_t thread;
    struct epoll_event event;
    int epoll = epoll_create(1);
    CHECK(pthread_create(&thread, NULL, add_a_ready_socket, &epoll) == 0);
    CHECK(epoll_wait(epoll, &event, 1, FOREVER) == 1 && event.events == EPOLLOUT && pthread_join(thread, NULL) == 0);
}

static void epoll_sees_what_a_child_adds(void)
{
    int ends[2];
    connected_pair(ends);
    const int epoll = watching(ends[0], EPOLLIN), fd = eventfd(1, 0);
    CHECK(!events_of(epoll, fd, 0));
    const pid_t pid = fork();
    if (pid == 0)
        _exit(change(epoll, EPOLL_CTL_ADD, fd, EPOLLIN));
    CHECK(status_of(pid, 0) == 0 && events_of(epoll, fd, 0) == EPOLLIN);
}

static void epoll_is_not_ready_after_an_empty_wait(void)
{
    int ends[2];
    struct pollfd instance = {epoll_create1(0), POLLIN, 0};
    CHECK(poll(&instance, 1, 1) == 0);
    connected_pair(ends);
    CHECK(change(instance.fd, EPOLL_CTL_ADD, ends[0], EPOLLIN) == 0);
    CHECK(!events_of(instance.fd, ends[0], 0) && poll(&instance, 1, 0) == 0);
}

static void epoll_is_fair_to_many_descriptors(void)
{
    enum { COUNT = 600, BATCH = 100 };
    static bool reported[2 * COUNT];
    struct epoll_event events[BATCH];
    int epoll = epoll_create1(0);
    for (int i = 0; i < COUNT; i++)
        CHECK(change(epoll, EPOLL_CTL_ADD, eventfd(1, 0), EPOLLIN) == 0);
    for (int round = 0; round < COUNT / BATCH; round++) {
        CHECK(epoll_wait(epoll, events, BATCH, 0) == BATCH);
        for (int i = 0; i < BATCH; i++) {
            CHECK(!reported[events[i].data.fd]);
            reported[events[i].data.fd] = true;
        }
    }
}

static void epoll_watches_a_terminal(void)
{
    int master, slave;
    CHECK(openpty(&master, &slave, NULL, NULL, NULL) == 0);
    int again = open(ttyname(slave), O_RDONLY | O_NOCTTY), epoll = watching(again, EPOLLIN);
    CHECK(!events_of(epoll, again, 0) && write(master, "x\n", 2) == 2 && events_of(epoll, again, FOREVER) == EPOLLIN);
    CHECK(close(again) == 0 && !events_of(epoll, again, 0));
}

static void epoll_is_interrupted_by_a_signal(void)
{
    sigset_t alarm_only, none;
    struct epoll_event event;
    count_signal(SIGALRM, SA_RESTART);
    sigemptyset(&none);
    sigemptyset(&alarm_only);
    sigaddset(&alarm_only, SIGALRM);
    CHECK(sigprocmask(SIG_BLOCK, &alarm_only, NULL) == 0 && raise(SIGALRM) == 0);
    FAILS(epoll_pwait(epoll_create1(0), &event, 1, FOREVER, &none), EINTR);
    CHECK(seen[SIGALRM] == 1);
}

static int contested, wake_count;

/* Returns non-null if the instance has reported `contested`. */
static void *await_contested(void *epoll)
{
    struct epoll_event events[2] = {0};
    CHECK(epoll_wait(*(int *)epoll, events, 2, FOREVER) > 0 && eventfd_write(wake_count, 1) == 0);
    return events[0].data.fd == contested || events[1].data.fd == contested ? epoll : NULL;
}

/* The first instance has given up waiting, and must not use up the event. */
static int count_exclusive_wake_ups(int head_start_ms)
{
    enum { WAITERS = 3 };
    pthread_t threads[WAITERS];
    int ends[2], epolls[WAITERS], count = 0;
    CHECK(pipe(ends) == 0);
    contested = ends[0];
    wake_count = eventfd(0, 0);
    const int absent = watching(contested, EPOLLIN | EPOLLEXCLUSIVE), plain = watching(contested, EPOLLIN);
    for (int i = 0; i < WAITERS; i++) {
        epolls[i] = watching(contested, EPOLLIN | EPOLLEXCLUSIVE);
        CHECK(!change(epolls[i], EPOLL_CTL_ADD, wake_count, EPOLLIN));
        CHECK(!pthread_create(&threads[i], NULL, await_contested, &epolls[i]));
    }
    CHECK(!events_of(absent, contested, head_start_ms) && write(ends[1], "x", 1) == 1);
    for (int i = 0; i < WAITERS; i++) {
        void *reported;
        CHECK(!pthread_join(threads[i], &reported));
        if (reported != NULL)
            count++;
    }
    CHECK(count > 0 && events_of(plain, contested, 0) == EPOLLIN);
    return count;
}

/* An instance gets the event too if its thread has not begun to wait, which the test cannot see. */
static void epoll_wakes_one_exclusive_waiter(void)
{
    for (int head_start_ms = 1; count_exclusive_wake_ups(head_start_ms) > 1; head_start_ms *= 2)
        CHECK(head_start_ms < 10000);
}

static void epoll_reports_what_a_short_read_leaves(void)
{
    static char data[256 * 1024];
    int ends[2];
    ssize_t left = sizeof data - 1;
    CHECK(pipe(ends) == 0 && fcntl(ends[1], F_SETPIPE_SZ, (int)sizeof data) > 0);
    const int epoll = watching(ends[0], EPOLLIN | EPOLLET);
    CHECK(write(ends[1], data, (size_t)left) == left);
    for (ssize_t count; left > 0; left -= count) {
        CHECK(events_of(epoll, ends[0], 0) == EPOLLIN);
        count = read(ends[0], data, sizeof data);
        CHECK(count > 0);
    }
}

const struct test_case readiness_cases[] = {
    CASE(epoll_levels_edges_and_one_shots),
    CASE(epoll_reports_what_a_short_read_leaves),
    CASE(epoll_refuses_and_forgets),
    CASE(epoll_holds_other_instances),
    CASE(epoll_sees_each_write_to_an_eventfd),
    CASE(eventfd_is_shared_with_children),
    CASE(timerfd_counts_expirations),
    CASE(epoll_loses_no_edge_of_a_stream),
    CASE(epoll_wakes_for_what_another_thread_adds),
    CASE(epoll_is_fair_to_many_descriptors),
    CASE(epoll_watches_a_terminal),
    CASE(epoll_wakes_one_exclusive_waiter),
    CASE(epoll_is_interrupted_by_a_signal),
    CASE(epoll_sees_what_a_child_adds),
    CASE(epoll_is_not_ready_after_an_empty_wait),
    {0},
};
