/* pair PREFIX HOST: the two tasks of an `srun`, of which the first runs on HOST. Each sends the other the time of its
 * start, and leaves the other's unread until the end. Like ledger.c, it waits for the files PREFIX.2 and PREFIX.3.
 * It appends a line to PREFIX.rankRANK before each wait, and then all that it has received. */
#include <assert.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define PORT     5000
#define PAUSE_US 500000

static int accept_peer(void)
{
    const struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    const int bound = bind(listener, (const struct sockaddr *)&own, sizeof own);
    const int listens = listen(listener, 1);
    assert(bound == 0 && listens == 0);
    return accept(listener, NULL, NULL);
}

static int connect_to(const char *host)
{
    const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    const int resolved = getaddrinfo(host, NULL, &hints, &found);
    assert(resolved == 0);
    struct sockaddr_in address = *(const struct sockaddr_in *)found->ai_addr;
    address.sin_port = htons(PORT);
    freeaddrinfo(found);
    for (;; usleep(PAUSE_US)) {
        const int fd = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(fd, (const struct sockaddr *)&address, sizeof address) == 0)
            return fd;
        close(fd);
    }
}

static void sync_and_await(int output, const char *prefix, int part)
{
    const int synced = fsync(output);
    assert(synced == 0);
    char path[200];
    snprintf(path, sizeof path, "%s.%d", prefix, part);
    while (access(path, F_OK) != 0)
        usleep(PAUSE_US);
}

int main(int argc, char **argv)
{
    const char *rank = getenv("SLURM_PROCID");
    assert(argc == 3 && rank);
    char text[200];
    snprintf(text, sizeof text, "%s.rank%s", argv[1], rank);
    const int output = open(text, O_WRONLY | O_CREAT | O_APPEND, 0644);
    const int peer = *rank == '0' ? accept_peer() : connect_to(argv[2]);
    assert(output >= 0 && peer >= 0);

    const long long began = time(NULL);
    dprintf(peer, "%s began at %lld\n", rank, began);
    dprintf(output, "%s began at %lld\n", rank, began);
    sync_and_await(output, argv[1], 2);
    dprintf(output, "second part\n");
    sync_and_await(output, argv[1], 3);

    dprintf(peer, "goodbye\n");
    shutdown(peer, SHUT_WR);
    for (;;) {
        const ssize_t count = read(peer, text, sizeof text);
        assert(count >= 0);
        if (count == 0)
            return close(output);
        dprintf(output, "%.*s", (int)count, text);
    }
}
