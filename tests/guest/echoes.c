/* echoes PORT: an echo server, with a process for each connection.
 * echoes PORT ADDRESS COUNT KIB: checks that many streams through one at once.
 * Both keep changing the size and the kind of their calls, so that rings and views come and go. */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : (perror(#condition), _exit(1)))

enum { PERIOD = 65521, MOST = 70000, CALLS_PER_STYLE = 300 };
enum style { POLLS, USES_EPOLL, BLOCKS, STYLES = BLOCKS + 3 /* most of them block */ };

/* One direction of `connection`. */
struct end {
    bool writes;
    unsigned seed, calls, style, most;
    int set;
};

static char pattern[PERIOD + MOST], got[MOST];
static size_t total;
static int connection;

static struct end end_for(bool writes)
{
    return (struct end){.writes = writes, .seed = (unsigned)getpid() * 2 + (writes ? 1 : 0), .set = epoll_create1(0)};
}

static void change_style(struct end *e)
{
    static const unsigned sizes[] = {100, 2000, 20000, MOST};
    struct epoll_event event = {.events = e->writes ? EPOLLOUT : EPOLLIN};
    CHECK(e->style != USES_EPOLL || !epoll_ctl(e->set, EPOLL_CTL_DEL, connection, NULL));
    e->style = (unsigned)rand_r(&e->seed) % STYLES;
    e->most = sizes[rand_r(&e->seed) % 4];
    event.events |= rand_r(&e->seed) % 2 ? EPOLLET : 0;
    CHECK(e->style != USES_EPOLL || !epoll_ctl(e->set, EPOLL_CTL_ADD, connection, &event));
}

static size_t move(struct end *e, char *data, size_t most)
{
    if (e->calls++ % CALLS_PER_STYLE == 0)
        change_style(e);
    const size_t wanted = 1 + (unsigned)rand_r(&e->seed) % e->most, bytes = MIN(wanted, most);
    const int flags = e->style >= BLOCKS ? 0 : MSG_DONTWAIT;
    for (;;) {
        const ssize_t count = e->writes ? send(connection, data, bytes, flags) : recv(connection, data, bytes, flags);
        if (count >= 0)
            return (size_t)count;
        CHECK(flags && errno == EAGAIN);
        if (e->style == POLLS)
            CHECK(poll(&(struct pollfd){.fd = connection, .events = e->writes ? POLLOUT : POLLIN}, 1, -1) == 1);
        else
            CHECK(epoll_wait(e->set, &(struct epoll_event){0}, 1, -1) == 1);
    }
}

static _Noreturn void echo(void)
{
    struct end in = end_for(false), out = end_for(true);
    for (size_t count = move(&in, got, sizeof got); count; count = move(&in, got, sizeof got))
        for (size_t done = 0; done < count;)
            done += move(&out, got + done, count - done);
    _exit(0);
}

static _Noreturn void serve(const struct sockaddr_in *address)
{
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(listener, (const struct sockaddr *)address, sizeof *address) && !listen(listener, SOMAXCONN));
    CHECK(puts("ready") >= 0 && !fflush(stdout));
    for (;; close(connection)) {
        CHECK((connection = accept(listener, NULL, NULL)) >= 0);
        while (waitpid(-1, NULL, WNOHANG) > 0)
            continue;
        if (fork() == 0)
            echo();
    }
}

static void *write_stream(void *unused)
{
    struct end out = end_for(true);
    for (size_t done = 0; done < total;)
        done += move(&out, pattern + done % PERIOD, total - done);
    CHECK(!shutdown(connection, SHUT_WR));
    return NULL;
}

static _Noreturn void check_stream(const struct sockaddr_in *address)
{
    struct end in = end_for(false);
    pthread_t writer;
    size_t done = 0;
    connection = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!connect(connection, (const struct sockaddr *)address, sizeof *address));
    CHECK(!pthread_create(&writer, NULL, write_stream, NULL));
    for (size_t count = move(&in, got, sizeof got); count; count = move(&in, got, sizeof got)) {
        CHECK(memcmp(got, pattern + done % PERIOD, count) == 0);
        done += count;
    }
    CHECK(done == total);
    _exit(0);
}

int main(int argc, char **argv)
{
    CHECK(argc == 2 || argc == 5);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)strtoul(argv[1], NULL, 10))};
    if (argc == 2)
        serve(&address);
    address.sin_addr.s_addr = inet_addr(argv[2]);
    total = strtoul(argv[4], NULL, 10) * 1024;
    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (char)(i % PERIOD + i % PERIOD / 251);
    for (unsigned long count = strtoul(argv[3], NULL, 10); count > 0; count--)
        if (fork() == 0)
            check_stream(&address);
    int intact = 0;
    for (int status; wait(&status) > 0;)
        if (status == 0)
            intact++;
    printf("%d intact\n", intact);
    return 0;
}
