/* tcp_mirror ADDRESS PORT: connects as soon as it can, reads to the end, and sends all of it back. */
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    static char data[4 << 20];
    struct addrinfo *peer;
    if (argc != 3 || getaddrinfo(argv[1], argv[2], &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &peer) != 0)
        return 2;
    int fd = socket(peer->ai_family, SOCK_STREAM, 0);
    while (connect(fd, peer->ai_addr, peer->ai_addrlen) != 0) {
        close(fd);
        usleep(100000);
        fd = socket(peer->ai_family, SOCK_STREAM, 0);
    }
    const ssize_t bytes = recv(fd, data, sizeof data, MSG_WAITALL);
    return bytes < 0 || send(fd, data, (size_t)bytes, 0) != bytes;
}
