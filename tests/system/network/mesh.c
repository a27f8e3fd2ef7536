/* mesh listen | mesh ADDRESS: each of a full node's ranks connects to the ranks of two other nodes, as in MPI_Alltoall.
 * No rank ends before every peer has heard from all ranks, so all connections exist at once. */
#include <arpa/inet.h>
#include <err.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { RANKS = 128, PEERS = 256, FIRST_PORT = 2000 };

#define MUST(condition)                                                                                                \
    do {                                                                                                               \
        if (!(condition))                                                                                              \
            err(1, "%s", #condition);                                                                                  \
    } while (0)

static struct sockaddr_in address_of(in_addr_t ip, int port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = ip};
}

static int serve(int listener, int peer)
{
    int sockets[RANKS], rank;
    for (int i = 0; i < RANKS; i++) {
        sockets[i] = accept(listener, NULL, NULL);
        MUST(sockets[i] >= 0);
    }
    for (int i = 0; i < RANKS; i++) {
        MUST(read(sockets[i], &rank, sizeof rank) == sizeof rank);
        const int answer = rank * PEERS + peer;
        MUST(write(sockets[i], &answer, sizeof answer) == sizeof answer);
    }
    for (int i = 0; i < RANKS; i++)
        MUST(read(sockets[i], &rank, sizeof rank) == 0);
    return 0;
}

/* Open MPI binds port 0 first, and MPICH does not. */
static int run_rank(in_addr_t ip, int rank)
{
    int sockets[PEERS], answer;
    for (int i = 0; i < PEERS; i++) {
        const int peer = (rank + i) % PEERS;
        const struct sockaddr_in any = address_of(INADDR_ANY, 0), to = address_of(ip, FIRST_PORT + peer);
        sockets[peer] = socket(AF_INET, SOCK_STREAM, 0);
        MUST(rank % 8 == 0 || bind(sockets[peer], (const void *)&any, sizeof any) == 0);
        MUST(connect(sockets[peer], (const void *)&to, sizeof to) == 0);
        MUST(write(sockets[peer], &rank, sizeof rank) == sizeof rank);
    }
    for (int peer = 0; peer < PEERS; peer++)
        MUST(read(sockets[peer], &answer, sizeof answer) == sizeof answer && answer == rank * PEERS + peer);
    return 0;
}

static int count_successes(void)
{
    int count = 0;
    for (int status; wait(&status) > 0; count++)
        MUST(status == 0);
    return count;
}

static int start_peers(void)
{
    for (int peer = 0; peer < PEERS; peer++) {
        const struct sockaddr_in own = address_of(INADDR_ANY, FIRST_PORT + peer);
        const int listener = socket(AF_INET, SOCK_STREAM, 0);
        MUST(bind(listener, (const void *)&own, sizeof own) == 0 && listen(listener, RANKS) == 0);
        if (fork() == 0)
            return serve(listener, peer);
        close(listener);
    }
    MUST(write(STDOUT_FILENO, "\n", 1) == 1);
    return count_successes() != PEERS;
}

int main(int argc, char **argv)
{
    MUST(argc == 2);
    if (strcmp(argv[1], "listen") == 0)
        return start_peers();
    MUST(getchar() == '\n');
    for (int rank = 0; rank < RANKS; rank++)
        if (fork() == 0)
            return run_rank(inet_addr(argv[1]), rank);
    printf("%d connections\n", count_successes() * PEERS);
    return 0;
}
