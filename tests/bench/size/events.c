/* size-events: two processes talk through pipes and over loopback. They wait in blocking calls, in poll or in epoll. */
#include "measure.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>

enum { WARM_ROUNDS = 400, ROUNDS = 2000, MESSAGE = 64, WARM_MIB = 4, STREAM_MIB = 16 };
enum style { BLOCKING, POLL, EPOLL, EDGES, STYLES };
static const char *const style_names[STYLES] = {"blocking", "poll", "epoll", "edges"};

static char data[65536];
static enum style style;
static int input, output, set;
static struct pollfd subscribed;

static void subscribe(int fd, short events)
{
    subscribed = (struct pollfd){.fd = fd, .events = events};
    if (style != BLOCKING)
        MUST(!fcntl(input, F_SETFL, O_NONBLOCK) && !fcntl(output, F_SETFL, O_NONBLOCK));
    set = epoll_create1(0);
    struct epoll_event event = {.events = (uint32_t)events | (style == EDGES ? EPOLLET : 0)};
    if (style >= EPOLL)
        MUST(!epoll_ctl(set, EPOLL_CTL_ADD, fd, &event));
}

static void await(void)
{
    if (style == POLL)
        MUST(poll(&subscribed, 1, -1) == 1);
    else if (style != BLOCKING)
        MUST(epoll_wait(set, &(struct epoll_event){0}, 1, -1) == 1);
}

static void exchange(bool asks)
{
    MUST(!asks || write(output, data, MESSAGE) == MESSAGE);
    await();
    MUST(read(input, data, sizeof data) == MESSAGE);
    MUST(asks || write(output, data, MESSAGE) == MESSAGE);
}

static void pass_mib(bool reads)
{
    for (size_t left = MIB; left;) {
        const size_t most = left < sizeof data ? left : sizeof data;
        const ssize_t done = reads ? read(input, data, most) : write(output, data, most);
        MUST(done > 0 || (done < 0 && errno == EAGAIN));
        if (done > 0)
            left -= (size_t)done;
        else
            await();
    }
}

/* Each process has an input and an output. */
static void join_by_pipes(int ends[2][2])
{
    int there[2], back[2];
    MUST(!pipe(there) && !pipe(back));
    memcpy(ends, (int[2][2]){{back[0], there[1]}, {there[0], back[1]}}, sizeof(int[2][2]));
}

static void join_by_loopback(int ends[2][2])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    MUST(!bind(listener, (void *)&address, length) && !listen(listener, 1));
    MUST(!getsockname(listener, (void *)&address, &length));
    ends[0][0] = ends[0][1] = socket(AF_INET, SOCK_STREAM, 0);
    MUST(!connect(ends[0][0], (void *)&address, length));
    ends[1][0] = ends[1][1] = accept(listener, NULL, NULL);
    for (int i = 0; i < 2; i++)
        MUST(!setsockopt(ends[i][0], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
}

static void measure(const char *channel, void (*join)(int ends[2][2]), bool streams)
{
    void (*const step)(bool is_parent) = streams ? pass_mib : exchange;
    char name[64];
    int ends[2][2];
    snprintf(name, sizeof name, "%s %s, %s", channel, streams ? "MiB" : "round trip", style_names[style]);
    join(ends);
    const pid_t child = fork();
    MUST(child >= 0);
    input = ends[!child][0];
    output = ends[!child][1];
    if (streams && !child)
        subscribe(output, POLLOUT);
    else
        subscribe(input, POLLIN);
    if (!child)
        for (;;)
            step(false);
    for (int i = 0; i < (streams ? WARM_MIB : WARM_ROUNDS); i++)
        step(true);
    COUNT(name, streams ? STREAM_MIB : ROUNDS, step(true));
    MUST(!kill(child, SIGKILL) && waitpid(child, NULL, 0) == child);
    for (int fd = set; fd > STDERR_FILENO; fd--)
        close(fd);
}

int main(void)
{
    for (int streams = 0; streams < 2; streams++)
        for (style = BLOCKING; style < STYLES; style++) {
            measure("pipe", join_by_pipes, streams);
            measure("loopback", join_by_loopback, streams);
        }
    return 0;
}
