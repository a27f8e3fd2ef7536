/* datagram PORT: prints an empty line when it listens, read()s one datagram that comes to that port, and prints it. */
#include <err.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    static char data[65536];
    if (argc != 2)
        errx(2, "usage: datagram PORT");
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(argv[1]))};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&at, sizeof at) != 0)
        err(1, "socket");
    putchar('\n');
    fflush(stdout);
    ssize_t bytes = read(fd, data, sizeof data);
    if (bytes < 0)
        err(1, "read");
    fwrite(data, 1, (size_t)bytes, stdout);
    return 0;
}
