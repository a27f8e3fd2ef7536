/* ring STEPS HOST...: one task of `srun` on each host. With 0 steps, it runs slowly until the file `stop` exists.
 *
 * In each step, a task sends a block to the next one and mixes the block of the previous one into its state. It adds
 * that to its own slot of the file `sums`, and appends it to `trace.RANK`. So a byte that a stream loses or repeats
 * changes all later results, and so does a write that is not taken back. A slow task sleeps with full streams. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define PORT     5000
#define WORDS    40000u
#define PAUSE_US 200000u

static struct block {
    uint64_t steps; /* 0: task 0 has not decided yet */
    uint64_t words[WORDS];
} sent, received;
static int next, previous;

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    perror(what);
    exit(1);
}

static void join_ring(const char *next_host)
{
    const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    const struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    struct addrinfo *peer;
    const int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    require(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0, "setsockopt");
    require(bind(listener, (const struct sockaddr *)&own, sizeof own) == 0 && listen(listener, 1) == 0, "listen");
    require(getaddrinfo(next_host, NULL, &hints, &peer) == 0, next_host);
    ((struct sockaddr_in *)peer->ai_addr)->sin_port = htons(PORT);
    for (;; usleep(PAUSE_US)) {
        next = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(next, peer->ai_addr, peer->ai_addrlen) == 0)
            break;
        close(next);
    }
    freeaddrinfo(peer);
    previous = accept(listener, NULL, NULL);
    require(previous >= 0, "accept");
}

static size_t progress(ssize_t count, const char *what)
{
    if (count < 0 && errno == EAGAIN)
        return 0;
    require(count > 0, what);
    return (size_t)count;
}

static void exchange(bool is_slow)
{
    size_t out = progress(send(next, &sent, sizeof sent, MSG_DONTWAIT), "send"), in = 0;
    if (is_slow)
        usleep(PAUSE_US);
    while (out < sizeof sent || in < sizeof received) {
        struct pollfd ends[] = {{out < sizeof sent ? next : -1, POLLOUT, 0},
                                {in < sizeof received ? previous : -1, POLLIN, 0}};
        require(poll(ends, 2, -1) > 0, "poll");
        if (ends[0].revents)
            out += progress(send(next, (char *)&sent + out, sizeof sent - out, MSG_DONTWAIT), "send");
        if (ends[1].revents)
            in += progress(recv(previous, (char *)&received + in, sizeof received - in, MSG_DONTWAIT), "recv");
    }
}

static uint64_t mix(uint64_t state, uint64_t word)
{
    return ((state ^ state >> 29) + word) * 0x9e3779b97f4a7c15;
}

static void add_to_slot(int fd, int rank, uint64_t state)
{
    uint64_t sum = 0;
    const off_t slot = rank * (off_t)sizeof sum;
    require(pread(fd, &sum, sizeof sum, slot) >= 0, "sums");
    sum += state;
    require(pwrite(fd, &sum, sizeof sum, slot) == sizeof sum && fsync(fd) == 0, "sums");
}

int main(int argc, char **argv)
{
    char name[32];
    const char *task = getenv("SLURM_PROCID");
    if (argc < 3 || !task)
        return 2;
    const int rank = atoi(task), count = argc - 2;
    const bool is_slow = atoi(argv[1]) == 0;
    snprintf(name, sizeof name, "trace.%d", rank);
    const int sums = open("sums", O_RDWR | O_CREAT, 0644), trace = open(name, O_WRONLY | O_CREAT | O_APPEND, 0644);
    require(sums >= 0 && trace >= 0, "open");
    join_ring(argv[2 + (rank + 1) % count]);
    sent.steps = (uint64_t)atoi(argv[1]);
    for (uint64_t step = 1, state = (uint64_t)rank; !sent.steps || step <= sent.steps; step++) {
        if (rank == 0 && !sent.steps && access("stop", F_OK) == 0)
            sent.steps = step + (uint64_t)count;
        for (uint32_t i = 0; i < WORDS; i++)
            sent.words[i] = mix(state, i);
        exchange(is_slow);
        if (received.steps)
            sent.steps = received.steps;
        for (uint32_t i = 0; i < WORDS; i++)
            state = mix(state, received.words[i]);
        add_to_slot(sums, rank, state);
        require(dprintf(trace, "%llx\n", (unsigned long long)state) > 0, name);
        if (rank == 0)
            dprintf(STDOUT_FILENO, "step %llu: %llx\n", (unsigned long long)step, (unsigned long long)state);
    }
    return 0;
}
