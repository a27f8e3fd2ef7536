/* signal_count receive FILE: holds a UDP port until FILE exists, and then prints how many signals it has got.
 * signal_count send PID: queues signals until that process is gone, and prints how many were accepted and refused. */
#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PAUSE_US = 20000, PORT = 7311 };

static volatile sig_atomic_t received;

static void count(int number)
{
    received++;
}

static int receive(const char *stop)
{
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) ||
        sigaction(SIGRTMIN, &(struct sigaction){.sa_handler = count}, NULL))
        return 1;
    printf("ready %d\n", getpid());
    fflush(stdout);
    while (access(stop, F_OK))
        usleep(10 * PAUSE_US);
    printf("%d\n", received);
    return 0;
}

static int send_to(pid_t pid)
{
    int accepted = 0, refused = 0;
    for (;; usleep(PAUSE_US)) {
        if (sigqueue(pid, SIGRTMIN, (union sigval){0}) == 0)
            accepted++;
        else if (errno == EAGAIN)
            refused++;
        else
            break;
    }
    printf("%d %d\n", accepted, refused);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc != 3)
        return 2;
    if (strcmp(argv[1], "send") == 0)
        return send_to((pid_t)strtol(argv[2], NULL, 10));
    return receive(argv[2]);
}
