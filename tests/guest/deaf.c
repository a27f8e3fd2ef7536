/* deaf PORT...: listens for datagrams at these ports, says so, and never reads. */
#include <err.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(argv[i]))};
        int fd = socket(AF_INET, SOCK_DGRAM, 0);
        if (fd < 0 || bind(fd, (struct sockaddr *)&at, sizeof at) != 0)
            err(1, "port %s", argv[i]);
    }
    puts("listening");
    fflush(stdout);
    for (;;)
        sleep(3600);
}
